/** A database holds a folder's head and file parts, and commits by compare-and-swap on the head. `SPEC.md` has the rules. */

/** A folder's writer and its last transaction. Each transaction replaces it. */
export interface Head {
  /** Rises with each takeover. */
  readonly epoch: number;
  /** Rises with each transaction. */
  readonly number: number;
  /**
   * Begins with random digits, since two replicas may try to take the same epoch. Then, after hyphens: the numbers at which the
   * last few epochs began, newest first (E5). They may be missing.
   */
  readonly writer: string;
  /** For display: the writer's id and host. */
  readonly replica: string;
  /** Where the writer serves; empty if it does not. */
  readonly address: string;
  /** A standby takes over once it has seen this head unchanged for this long. */
  readonly leaseMs: number;
  /** The current generation of files; 0: none yet. `restore` and `recover` write a new one, then switch to it here. */
  readonly generation: number;
  /** Why the folder is stopped for all replicas; empty if it is not. */
  readonly stopped: string;
  /** The writer has keys, so all later ones need them, too. */
  readonly hasKeys: boolean;
}

export type PartKey = readonly [file: number, part: number];

/** One write to a file: `length` bytes from `at` on, which are `bytes` and then zeros. The `bytes` of part 0 are the file's path. */
export interface Part {
  readonly file: number;
  readonly part: number;
  readonly at: number;
  readonly length: number;
  readonly bytes: Uint8Array;
}

/** No part is both put and deleted, or put twice. */
export interface Transaction {
  readonly head: Head;
  readonly puts: readonly Part[];
  /** From the first key to the second, both included. */
  readonly deletes: readonly (readonly [PartKey, PartKey])[];
}

/** Calls reject with `CANNOT_CONNECT` if a retry may help, and otherwise with `DENIED`, `DISK_FULL` or `DATA_CORRUPT`. */
export interface Engine {
  /** The URL without its secrets. */
  readonly name: string;
  /** What fits into a transaction. */
  readonly limits: { readonly bytes: number; readonly operations: number };
  head(): Promise<Head | undefined>;
  /** Commits atomically if the head is as expected, else resolves to false. If it rejects, the outcome is unknown. */
  commit(expected: Head | "none" | "any", transaction: Transaction): Promise<boolean>;
  /** For each key, the next parts in order: up to `count`, and fewer than two only if no more follow or `count` is 1. Takes up to `limits.operations` keys. */
  parts(after: readonly PartKey[], count: number): Promise<readonly (readonly Part[])[]>;
  /** How many more bytes we may store. Undefined if we may not ask. */
  room(): Promise<number | undefined>;
  /** Idempotent. */
  close(): Promise<void>;
}

export const lastNumber: number = Number.MAX_SAFE_INTEGER;
