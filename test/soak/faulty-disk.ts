/**
 * A faulty disk: it can fail, hang, fill up and lose power. We load it into an agent's process before the agent (`node --import`), where it replaces
 * the functions of `node:fs` that the journal uses.
 *
 * Unsynced writes stay in the process, as in a page cache that is lost with its machine. So `kill -9` acts as a power failure: only synced data
 * is certain to survive, and any part of the rest. File names are durable at once, unlike on the simulator's disk.
 *
 * `FAULTY_DISK` names a file with a {@link DiskState} in JSON; without the file the disk is healthy. We poll this file, since a process with a
 * hanging disk can't react to messages.
 */
import fs, { type NoParamCallback, type PathLike, type Stats } from "node:fs";
import { syncBuiltinESMExports } from "node:module";

export interface DiskState {
  readonly syncs: "work" | "hang" | "fail";
  /** Files can't become longer. */
  readonly isFull: boolean;
  /** Additional duration of each sync. */
  readonly syncMs: number;
}

const healthy: DiskState = { syncs: "work", isFull: false, syncMs: 0 };
const steering = process.env["FAULTY_DISK"] ?? "";
const checkIntervalMs = 5;
/** Share of writes of which a part reaches the disk before a sync. */
const earlyWrites = 0.3;
const sectorBytes = 512;

const real = { ...fs };

let state = healthy;
let lookedAtMs = Number.NEGATIVE_INFINITY;

function now(): DiskState {
  const nowMs = performance.now();
  if (nowMs - lookedAtMs < checkIntervalMs) return state;
  lookedAtMs = nowMs;
  try {
    state = { ...healthy, ...(JSON.parse(real.readFileSync(steering, "utf8")) as Partial<DiskState>) };
  } catch {
    state = healthy;
  }
  return state;
}

function failure(code: "EIO" | "ENOSPC", call: string): NodeJS.ErrnoException {
  const what = code === "EIO" ? "i/o error" : "no space left on device";
  return Object.assign(new Error(`${code}: ${what}, ${call}`), { code, syscall: call });
}

interface Write {
  readonly position: number;
  readonly bytes: Buffer;
}

/** A file of the journal or the snapshots. */
interface File {
  /** Size including unsynced writes. */
  size: number;
  /** Writes since the last sync, the oldest first. */
  unsynced: Write[];
}

const files = new Map<number, File>();
const opened = new Map<number, File>();

fs.openSync = (path: PathLike, flags: fs.OpenMode, mode?: fs.Mode | null): number => {
  const descriptor = real.openSync(path, flags, mode);
  if (!/(^|[/\\])(journal|snapshots)[/\\][^/\\]+$/.test(String(path))) return descriptor;
  const { ino, size } = real.fstatSync(descriptor);
  // A new file may have the inode number of a removed one.
  const isNew = typeof flags === "number" && (flags & fs.constants.O_EXCL) !== 0;
  const known = isNew ? undefined : files.get(ino);
  const file = known ?? { size, unsynced: [] };
  files.set(ino, file);
  opened.set(descriptor, file);
  return descriptor;
};

fs.closeSync = (descriptor: number): void => {
  opened.delete(descriptor);
  real.closeSync(descriptor);
};

fs.close = Object.assign((descriptor: number, done?: NoParamCallback): void => {
  opened.delete(descriptor);
  real.close(descriptor, done);
}, fs.close);

fs.fstatSync = ((descriptor: number, ...rest: []): Stats => {
  const stats = real.fstatSync(descriptor, ...rest);
  const file = opened.get(descriptor);
  if (file !== undefined) stats.size = file.size;
  return stats;
}) as typeof fs.fstatSync;

fs.writeSync = ((descriptor: number, bytes: Uint8Array, ...rest: number[]): number => {
  const file = opened.get(descriptor);
  if (file === undefined)
    return (real.writeSync as (...given: unknown[]) => number)(descriptor, bytes, ...rest);
  const [offset = 0, length = bytes.length - offset, position = 0] = rest;
  const end = position + length;
  if (end > file.size && now().isFull) throw failure("ENOSPC", "write");
  const write = { position, bytes: Buffer.from(bytes.subarray(offset, offset + length)) };
  file.unsynced.push(write);
  file.size = Math.max(file.size, end);
  if (Math.random() < earlyWrites) writeEarly(descriptor, write);
  return length;
}) as typeof fs.writeSync;

/** Writes some whole sectors of it, as the system may do at any time. */
function writeEarly(descriptor: number, { position, bytes }: Write): void {
  const sectors = Math.ceil(bytes.length / sectorBytes);
  const from = Math.floor(Math.random() * sectors) * sectorBytes;
  const to = from + Math.ceil(Math.random() * (sectors - from / sectorBytes)) * sectorBytes;
  const piece = bytes.subarray(from, to);
  real.writeSync(descriptor, piece, 0, piece.length, position + from);
}

fs.readSync = ((
  descriptor: number,
  into: Uint8Array,
  offset: number,
  length: number,
  position: number,
): number => {
  const count = real.readSync(descriptor, into, offset, length, position);
  const file = opened.get(descriptor);
  if (file === undefined) return count;
  const wanted = into.subarray(offset, offset + Math.min(length, Math.max(0, file.size - position)));
  wanted.fill(0, Math.min(count, wanted.length));
  for (const write of file.unsynced) {
    const from = Math.max(position, write.position);
    const to = Math.min(position + wanted.length, write.position + write.bytes.length);
    if (from < to)
      wanted.set(write.bytes.subarray(from - write.position, to - write.position), from - position);
  }
  return wanted.length;
}) as typeof fs.readSync;

/** Writes all unsynced data to the file. A failed sync drops it, as some systems do, so the next sync has nothing to write. */
function flush(descriptor: number): void {
  const file = opened.get(descriptor);
  const { syncs } = now();
  if (syncs === "fail") {
    if (file !== undefined) file.unsynced = [];
    throw failure("EIO", "fdatasync");
  }
  for (const { position, bytes } of file?.unsynced ?? []) {
    real.writeSync(descriptor, bytes, 0, bytes.length, position);
  }
  if (file !== undefined) file.unsynced = [];
}

function syncSoon(finish: typeof fs.fsync): typeof fs.fsync {
  const sync = (descriptor: number, done: NoParamCallback): void => {
    const startedMs = performance.now();
    const attempt = (): void => {
      const { syncs, syncMs } = now();
      if (syncs === "hang" || performance.now() - startedMs < syncMs) {
        setTimeout(attempt, checkIntervalMs);
        return;
      }
      try {
        flush(descriptor);
        finish(descriptor, done);
      } catch (error) {
        setImmediate(done, error as NodeJS.ErrnoException);
      }
    };
    attempt();
  };
  return Object.assign(sync, { __promisify__: finish.__promisify__ });
}

function syncNow(finish: typeof fs.fsyncSync): typeof fs.fsyncSync {
  return (descriptor) => {
    // This blocks the whole process, as a hanging system call does.
    while (now().syncs === "hang")
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, checkIntervalMs);
    flush(descriptor);
    finish(descriptor);
  };
}

fs.fdatasync = syncSoon(real.fdatasync);
fs.fsync = syncSoon(real.fsync);
fs.fdatasyncSync = syncNow(real.fdatasyncSync);
fs.fsyncSync = syncNow(real.fsyncSync);

syncBuiltinESMExports();
