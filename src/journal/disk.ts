/**
 * The disk interface of the journal: one flat folder of files. It uses callbacks, so that `node:fs`, memory and simulated
 * disks can implement it. Snapshots and readers of backups use it too. It has no lock: the data folder's lock keeps other writers out.
 */

/** An error of the disk. `code` is that of the operating system: `ENOSPC`, `EDQUOT`, `EIO`, `EEXIST`, `ENOENT` … */
export class DiskError extends Error {
  override readonly name = "DiskError";
  readonly code: string;

  constructor(code: string, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/** One folder. Every method except the asynchronous `syncDirectory` throws {@link DiskError} on failure. */
export interface Disk {
  /** Names of the files, in any order. */
  list(): readonly string[];
  /** `create` fails if the file exists (`EEXIST`), `existing` if it does not (`ENOENT`). */
  open(name: string, mode: "create" | "existing"): DiskFile;
  /** Frees the name at once; open files stay usable. The space is freed later, because that takes too long for the event loop. */
  remove(name: string): void;
  /** Open files stay usable. The new name must be free. */
  rename(from: string, to: string): void;
  /** Makes all creations, renames and removals so far durable. Never calls back synchronously. */
  syncDirectory(done: (error?: Error) => void): void;
  /** The same, blocking. Only for startup. */
  syncDirectoryNow(): void;
}

export interface DiskFile {
  /** The name that it was opened with. A rename does not change it. */
  readonly name: string;
  byteLength(): number;
  /** Fills `into` with bytes from `offset` on. Returns the number of bytes read. */
  read(offset: number, into: Uint8Array): number;
  /** Writes to the page cache: visible at once, durable after a `sync`. Copies the bytes. Writing past the end extends the file. */
  write(offset: number, bytes: Uint8Array): void;
  /** Makes everything written so far durable (`fdatasync`). Never calls back synchronously. */
  sync(done: (error?: Error) => void): void;
  /** The same, blocking. Only for startup. */
  syncNow(): void;
  /** Not allowed during a `sync`. */
  close(): void;
}

/** Whether the disk is full, which may be temporary, rather than broken. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof DiskError && (error.code === "ENOSPC" || error.code === "EDQUOT");
}
