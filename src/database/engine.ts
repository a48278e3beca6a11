/** What we ask of a database: one head for each data folder, the parts of its files, and a transaction that compares the head. `SPEC.md` has the rules. */

/** Who writes a folder, and how far. Each transaction replaces it. */
export interface Head {
  /** Rises with each takeover. */
  readonly epoch: number;
  /** Rises with each transaction. */
  readonly number: number;
  /** Random, and new with each takeover: two replicas may try to take the same epoch. */
  readonly writer: string;
  /** For people: the writer's id and host. */
  readonly replica: string;
  /** Where the writer serves; empty if it does not. */
  readonly address: string;
  /** Others take over once they have seen this head for so long. */
  readonly leaseMs: number;
  /** Which files are the folder's; 0: none yet. `restore` and `recover` write a new generation, and then name it here. */
  readonly generation: number;
  /** Why no replica may use the folder; empty if they may. */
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

/** Calls reject with `CANNOT_CONNECT` if a repeat may help, and otherwise with `DENIED` or `DISK_FULL`. */
export interface Engine {
  /** The URL without its secrets. */
  readonly name: string;
  /** What fits into a transaction. */
  readonly limits: { readonly bytes: number; readonly operations: number };
  head(): Promise<Head | undefined>;
  /** Does all of it if the head is as expected, and resolves to false otherwise. If it rejects, it may have been done. */
  commit(expected: Head | "none" | "any", transaction: Transaction): Promise<boolean>;
  /** Up to `count` parts behind this key, in order. */
  parts(after: PartKey, count: number): Promise<readonly Part[]>;
  /** How many more bytes we may store. */
  room(): Promise<number>;
  /** Idempotent. */
  close(): Promise<void>;
}

export const lastNumber: number = Number.MAX_SAFE_INTEGER;
