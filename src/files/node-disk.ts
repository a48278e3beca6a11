/**
 * The journal's disk, implemented with `node:fs` for one folder. Writes go to the page cache synchronously, and one `fdatasync`
 * in the thread pool makes them durable, so the event loop never waits for the disk. In measurements this was the fastest way
 * that does not block heartbeats. Deleted files lose their name at once, and their space is freed in the thread pool.
 *
 * A single thread for syncs, zeroing in smaller pieces, and `io_uring` are no faster. `O_DIRECT` with
 * `O_DSYNC` gains 4 to 6 %, and a follower that syncs in its event loop 8 %, but both stop the agent while its disk hangs.
 * Freeing a segment on the event loop would stop it for 12 to 52 ms.
 */
import { randomUUID } from "node:crypto";
import {
  close,
  closeSync,
  constants,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsync,
  fsyncSync,
  openSync,
  readSync,
  readdirSync,
  renameSync,
  unlinkSync,
} from "node:fs";
import { join } from "node:path";
import { assert } from "../core/assert.ts";
import { DiskError, type Disk, type DiskFile } from "../journal/disk.ts";
import { diskCodeOf } from "./access.ts";
import { SyncTimes } from "./sync-times.ts";
import { writeAll } from "./durable-file.ts";

const hasFolderSync = process.platform !== "win32";

export class NodeDisk implements Disk {
  readonly #path: string;
  readonly #access: "readAndWrite" | "read";
  readonly #folder: number | undefined;
  readonly #open = new Set<NodeDiskFile>();
  readonly #deleted = new DeletedFiles();
  /** Called before each change. Throws if another process has taken over the folder. */
  readonly mayWrite: () => void;
  readonly syncTimes: SyncTimes = new SyncTimes();
  #closed = false;

  /**
   * `path`: an existing folder. It is never created here, because a missing journal must be noticed. `read`: opens files for
   * reading only. Throws {@link DiskError}.
   */
  constructor(
    path: string,
    access: "readAndWrite" | "read" = "readAndWrite",
    mayWrite: () => void = () => {},
  ) {
    this.mayWrite = mayWrite;
    this.#path = path;
    this.#access = access;
    this.#folder = hasFolderSync ? attempt(() => openSync(path, "r")) : undefined;
  }

  list(): readonly string[] {
    return attempt(() =>
      readdirSync(this.#path, { withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map((entry) => entry.name),
    );
  }

  open(name: string, mode: "create" | "existing"): DiskFile {
    const reads = this.#access === "read";
    assert(!reads || mode === "existing", "a read-only disk creates no file");
    if (mode === "create") this.mayWrite();
    const access = reads ? constants.O_RDONLY : constants.O_RDWR;
    const flags = mode === "create" ? access | constants.O_CREAT | constants.O_EXCL : access;
    const descriptor = attempt(() => openSync(join(this.#path, name), flags, 0o600));
    const file = new NodeDiskFile(name, descriptor, this, () => {
      this.#open.delete(file);
      if (isDeleted(descriptor)) this.#deleted.add(descriptor);
      else closeSync(descriptor);
    });
    this.#open.add(file);
    return file;
  }

  remove(name: string): void {
    this.mayWrite();
    const path = join(this.#path, name);
    if (process.platform === "win32") {
      // On some file systems, a deleted file keeps its name until it is closed. Until then, that name can be neither deleted nor used.
      const away = `deleted-${randomUUID()}`;
      this.rename(name, away);
      attempt(() => unlinkSync(join(this.#path, away)));
      return;
    }
    const descriptor = attempt(() => openSync(path, "r"));
    try {
      attempt(() => unlinkSync(path));
    } finally {
      this.#deleted.add(descriptor);
    }
  }

  rename(from: string, to: string): void {
    this.mayWrite();
    attempt(() => renameSync(join(this.#path, from), join(this.#path, to)));
  }

  syncDirectory(then: (error?: Error) => void): void {
    const ended = this.syncTimes.begin(performance.now());
    const done = (error?: Error): void => {
      ended(performance.now());
      then(error);
    };
    if (this.#folder === undefined) setImmediate(done);
    else fsync(this.#folder, (error) => finish(error, done));
  }

  syncDirectoryNow(): void {
    const folder = this.#folder;
    if (folder !== undefined) attempt(() => fsyncSync(folder));
  }

  /** Closes all open files. Idempotent. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const file of this.#open) file.close();
    this.#deleted.now();
    if (this.#folder !== undefined) closeSync(this.#folder);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/**
 * Closes deleted files. The last close frees the space, which takes a millisecond per MiB: too long for the event loop if
 * there are dozens of segments. So the thread pool does it, one file after the other, because several at once would delay
 * the syncs of the journal.
 */
class DeletedFiles {
  readonly #descriptors: number[] = [];
  #busy = false;

  add(descriptor: number): void {
    this.#descriptors.push(descriptor);
    if (!this.#busy) this.#next();
  }

  /** Closes the remaining files synchronously, for shutdown. The one in the thread pool is closed there. */
  now(): void {
    for (const descriptor of this.#descriptors.splice(0)) closeSync(descriptor);
  }

  #next(): void {
    const descriptor = this.#descriptors.shift();
    this.#busy = descriptor !== undefined;
    if (descriptor === undefined) return;
    // The contents are no longer needed, so errors don't matter.
    close(descriptor, () => this.#next());
  }
}

class NodeDiskFile implements DiskFile {
  readonly name: string;
  readonly #descriptor: number;
  readonly #disk: NodeDisk;
  /** Closes the descriptor. */
  readonly #onClose: () => void;
  #byteLength: number;
  #syncs = 0;
  #state: "open" | "closing" | "closed" = "open";

  constructor(name: string, descriptor: number, disk: NodeDisk, onClose: () => void) {
    this.name = name;
    this.#descriptor = descriptor;
    this.#disk = disk;
    this.#onClose = onClose;
    this.#byteLength = attempt(() => fstatSync(descriptor).size);
  }

  byteLength(): number {
    return this.#byteLength;
  }

  read(offset: number, into: Uint8Array): number {
    return attempt(() => {
      let have = 0;
      while (have < into.length) {
        const count = readSync(this.#openDescriptor(), into, have, into.length - have, offset + have);
        if (count === 0) break;
        have += count;
      }
      return have;
    });
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#disk.mayWrite();
    attempt(() => writeAll(this.#openDescriptor(), bytes, offset));
    this.#byteLength = Math.max(this.#byteLength, offset + bytes.length);
  }

  sync(done: (error?: Error) => void): void {
    this.#syncs += 1;
    const ended = this.#disk.syncTimes.begin(performance.now());
    // io_uring (UV_USE_IO_URING=1) does not pay on two cores: its thread polls. One caller gains nothing, and 64 lose a quarter.
    fdatasync(this.#descriptor, (error) => {
      this.#syncs -= 1;
      ended(performance.now());
      if (this.#state === "closing" && this.#syncs === 0) this.#close();
      finish(error, done);
    });
  }

  syncNow(): void {
    attempt(() => fdatasyncSync(this.#descriptor));
  }

  /** The descriptor stays open during a sync. Otherwise its number could be reused for another file. */
  close(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    if (this.#syncs === 0) this.#close();
  }

  /** After `close`, the number may be that of another file. */
  #openDescriptor(): number {
    if (this.#state === "closed") throw new DiskError("EBADF", `EBADF: ${this.name} is closed`);
    return this.#descriptor;
  }

  #close(): void {
    this.#state = "closed";
    this.#onClose();
  }
}

function isDeleted(descriptor: number): boolean {
  try {
    return fstatSync(descriptor).nlink === 0;
  } catch {
    // xfs fails even this once it has shut down after an error. It can be unmounted only if we close its files.
    return false;
  }
}

function finish(error: NodeJS.ErrnoException | null, done: (error?: Error) => void): void {
  if (error === null) done();
  else done(diskError(error));
}

function attempt<T>(action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw diskError(error);
  }
}

export function diskError(cause: unknown): DiskError {
  const error = cause as NodeJS.ErrnoException;
  const code = diskCodeOf(error) ?? "EIO";
  const what = code === "EDQUOT" ? "disk quota exceeded" : `system error ${error.errno}`;
  const isRenamed = error.code !== undefined && error.code !== code;
  const message = isRenamed ? `${code}: ${what}, ${error.syscall}` : error.message;
  // With the path, a denial names the file's owner instead of the folder's.
  return Object.assign(new DiskError(code, message, { cause }), { path: error.path });
}
