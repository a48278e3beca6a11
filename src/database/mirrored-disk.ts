/** A `Disk` whose syncs go to the database. A local copy answers all reads, and is never synced. */
import type { SyncTimes } from "../files/sync-times.ts";
import { type Disk, DiskError, type DiskFile } from "../journal/disk.ts";
import type { StoredFile, StoredFiles } from "./stored-files.ts";

export interface MirrorOptions {
  /** Has the same files as the database. */
  readonly local: Disk;
  readonly files: StoredFiles;
  /** Prepended to file names, to give their paths in the database. */
  readonly prefix: string;
  /** Whether the database has room for another file. */
  readonly hasRoom?: () => boolean;
  /** Whether it has room for a write of this size. */
  readonly mayWrite?: (byteLength: number) => boolean;
  readonly syncTimes?: SyncTimes;
}

export function mirroredDisk({ local, files, prefix, hasRoom, mayWrite, syncTimes }: MirrorOptions): Disk {
  const removed = new WeakSet<StoredFile>();
  const sync = (done: (error?: Error) => void): void => {
    const ended = syncTimes?.begin(performance.now());
    files.writer.sync((error) => {
      ended?.(performance.now());
      done(error && new DiskError("EIO", error.message, { cause: error }));
    });
  };
  const noRoom = (): DiskError => new DiskError("EDQUOT", `${files.writer.engine.name} has no room`);
  // Nothing is promised before the next `sync`, which stores all that came before it.
  const syncNow = (): void => {};
  return {
    list: () => local.list(),
    open(name, mode): DiskFile {
      if (mode === "create" && hasRoom?.() === false) throw noRoom();
      const copy = local.open(name, mode);
      const file = mode === "create" ? files.create(prefix + name) : files.byPath.get(prefix + name)!;
      return {
        name,
        byteLength: () => copy.byteLength(),
        read: (offset, into) => copy.read(offset, into),
        write(offset, bytes) {
          if (mayWrite?.(bytes.length) === false) throw noRoom();
          copy.write(offset, bytes);
          if (!removed.has(file)) files.write(file, offset, bytes);
        },
        sync,
        syncNow,
        close: () => copy.close(),
      };
    },
    remove(name) {
      local.remove(name);
      removed.add(files.byPath.get(prefix + name)!);
      files.remove(prefix + name);
    },
    rename(from, to) {
      local.rename(from, to);
      files.rename(prefix + from, prefix + to);
    },
    syncDirectory: sync,
    syncDirectoryNow: syncNow,
  };
}
