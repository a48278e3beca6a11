/** Writes small files atomically: after a power failure they are either complete or absent. */
import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fdatasyncSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname, resolve } from "node:path";
import { notDone, QuorateError } from "../core/errors.ts";

/** Drawn at its first use, because most commands write no file. Not the process id, which repeats in containers that share a folder. */
let draftSuffix: string | undefined;

/** This process's temporary name for a file. */
export function draftOf(path: string): string {
  draftSuffix ??= newDraftSuffix();
  return path + draftSuffix;
}

/** For a file that one process may write twice at once. */
export function newDraftSuffix(): string {
  return `.part-${randomBytes(4).toString("hex")}`;
}

/** The name that a draft of any process will get. Undefined for other files. */
export function finalNameOf(draft: string): string | undefined {
  return /^(.*)\.part-[0-9a-f]{8}$/s.exec(draft)?.[1];
}

/**
 * Writes a temporary file, syncs it, renames it, and syncs the folder. Only for a folder that no other process writes: the temporary
 * name is always the same, so that crashes don't leave more and more files.
 */
export function writeFileDurably(path: string, text: string, mode: number): void {
  writeSynced(`${path}.new`, text, mode);
  renameDurably(`${path}.new`, path);
}

/** Like {@link writeFileDurably}, for a file that other processes may write, too. `prepare` may set the draft's owner or permissions. */
export function replaceFileDurably(
  path: string,
  text: string,
  mode: number,
  prepare?: (draft: string) => void,
): void {
  const draft = draftOf(path);
  try {
    writeSynced(draft, text, mode);
    prepare?.(draft);
    renameDurably(draft, path);
  } finally {
    removeDraft(draft);
  }
}

/** Like {@link replaceFileDurably}, but throws `DATA_EXISTS` if the file exists, also if another process is just creating it. */
export function createFileDurably(path: string, text: string, mode: number): void {
  const draft = draftOf(fileBehind(path));
  try {
    writeSynced(draft, text, mode);
    renameNew(draft, path);
  } finally {
    removeDraft(draft);
  }
  syncFolder(dirname(path));
}

/** Like {@link createFileDurably}, but returns false if the file exists. */
export function createFileIfAbsent(path: string, text: string, mode: number): boolean {
  try {
    createFileDurably(path, text, mode);
    return true;
  } catch (error) {
    if (error instanceof QuorateError && error.code === "DATA_EXISTS") return false;
    throw error;
  }
}

/** Never throws, because that would hide the error that left the draft behind. */
export function removeDraft(draft: string): void {
  try {
    unlinkSync(draft);
  } catch {
    // Usually it has got its final name, or was never created.
  }
}

/** A process that still runs writes to its draft more often than this. */
const draftIdleMsMax = 10 * 60_000;

/** Whether a killed process has left this draft behind. */
export function isAbandoned(draft: string): boolean {
  const stats = statSync(draft, { throwIfNoEntry: false });
  return stats !== undefined && Date.now() - stats.mtimeMs > draftIdleMsMax;
}

/** The file that a rename has to replace: that behind a link, and never a device or a pipe. Throws `DATA_EXISTS`. */
export function fileBehind(path: string): string {
  // If its folder is missing, the error must name that, and not a temporary file in it.
  statSync(dirname(resolve(path)));
  if (!existsSync(path)) return resolve(path);
  if (statSync(path).isFile()) return realpathSync(path);
  throw notDone("DATA_EXISTS", `${path} is not a regular file, so it can't be replaced.`, "Name a file.");
}

/** Renames atomically, and never replaces another file. */
export function renameNew(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") throw exists(to);
    // Some file systems have no hard links. There, a file created between these two calls would be lost.
    refuseExisting(to);
    renameSync(from, to);
    return;
  }
  unlinkSync(from);
}

/** Throws `DATA_EXISTS` if `path` exists. */
export function refuseExisting(path: string): void {
  if (existsSync(path)) throw exists(path);
}

function exists(path: string): QuorateError {
  return notDone(
    "DATA_EXISTS",
    `There is something at ${path} already.`,
    "Name another file, or replace that one with --force. Nothing was changed.",
  );
}

/** Gives a synced file its name, in the same folder. Throws `DENIED` if `path` is mounted by itself, as in many containers. */
export function renameDurably(temporary: string, path: string): void {
  try {
    renameSync(temporary, path);
  } catch (error) {
    if (!["EBUSY", "EXDEV"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    rmSync(temporary, { force: true });
    const hint = "Mount its folder instead, or run this where the file comes from.";
    throw notDone("DENIED", `${path} can't be replaced: it is a mount point, or in use.`, hint, error);
  }
  syncFolder(dirname(path));
}

/** For a file that is renamed afterwards. Until the call returns, it may be incomplete. */
export function writeSynced(path: string, text: string, mode: number): void {
  const file = openSync(path, "w", mode);
  try {
    writeFileSync(file, text);
    fdatasyncSync(file);
  } finally {
    closeSync(file);
  }
}

/**
 * Creates a folder and its missing parents, and makes all their names durable. Returns the first that it created.
 * Not with `recursive`, which reports a read-only disk, a used-up quota and a failed disk as `ENOENT`.
 */
export function makeFolderDurably(path: string, mode?: number): string | undefined {
  const [folder, parent] = [resolve(path), resolve(path, "..")];
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true) return undefined;
  const first = parent === folder || existsSync(parent) ? undefined : makeFolderDurably(parent, mode);
  try {
    mkdirSync(folder, { mode });
  } catch (error) {
    // Another process may have been faster.
    if ((error as NodeJS.ErrnoException).code !== "EEXIST" || !statSync(folder).isDirectory()) throw error;
  }
  syncFolder(parent);
  return first ?? folder;
}

/** Makes the names in a folder durable, where the file system can: some shares, good enough for backups and keys, lack the call. */
export function syncFolder(path: string): void {
  try {
    syncFolderStrictly(path);
  } catch (error) {
    if (!["EINVAL", "ENOTSUP"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}

/** Also throws if the file system lacks the call. We don't sync folders on Windows, where Node documents no way to. */
export function syncFolderStrictly(path: string): void {
  if (process.platform === "win32") return;
  const folder = openSync(path, "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

/** Loops over short writes: a disk that fills up accepts some of the bytes, and fails only at the next call. */
export function writeAll(descriptor: number, bytes: Uint8Array, offset: number): void {
  for (let written = 0; written < bytes.length;) {
    written += writeSync(descriptor, bytes, written, bytes.length - written, offset + written);
  }
}
