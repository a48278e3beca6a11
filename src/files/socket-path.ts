/**
 * Finds paths for sockets in a data folder. The socket is in the folder itself, so that it can be found through any path to
 * it. But a socket's path is limited to about 100 bytes. For longer ones, Linux uses an open descriptor of the folder, and other
 * systems a temporary link to it. Node's permission model may forbid both. Then the socket is in a short folder below the
 * temporary one, and a pointer file in the data folder has its path.
 * Windows has named pipes instead, which are no files. There, an empty file stands for the socket.
 */
import { createHash, randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  rmdirSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { realPath } from "./access.ts";
import { hasOpen, hasLocalPid, newestIn, readOwner } from "./lock-owner.ts";

/** The agent's Unix socket, in its data folder. */
export const agentSocketName = "agent.sock";

/** Linux allows 108 bytes, macOS 104, both with the final zero. */
export const socketPathBytesMax = 100;

const descriptors = "/proc/self/fd";
/** Under Node's permission model, even `existsSync` throws for a path that is not allowed. */
const hasDescriptorPaths =
  process.permission?.has("fs.read", descriptors) !== false && existsSync(descriptors);
const canShorten = hasDescriptorPaths || process.permission === undefined;
const pipePrefix = "\\\\.\\pipe\\";

/** How the paths of short folders begin. The second is only for a `TMPDIR` that leaves no room, since `/tmp` may be read-only. */
function shortFolders(): readonly [usual: string, spare: string] {
  return [join(tmpdir(), "quorate-"), "/tmp/quorate-"];
}

/** The start of a short path, which ends in `name` and leaves room for `rest`. */
function shortStart(name: string, rest: string): string {
  const [usual, spare] = shortFolders();
  return (fits(usual + name + rest) ? usual : spare) + name;
}

function fits(path: string): boolean {
  return Buffer.byteLength(path) <= socketPathBytesMax;
}

/** Calls `use` with a path that is short enough to listen on or connect to. It is valid only during the call. */
export function throughShortPath<T>(path: string, use: (short: string) => T): T {
  if (fits(path) || !canShorten) return use(path);
  if (process.platform !== "linux" || !hasDescriptorPaths) return throughLink(path, use);
  const folder = openSync(dirname(path), "r");
  try {
    return use(`${descriptors}/${folder}/${basename(path)}`);
  } finally {
    closeSync(folder);
  }
}

function throughLink<T>(path: string, use: (short: string) => T): T {
  const link = shortStart(randomBytes(8).toString("hex"), `/${basename(path)}`);
  symlinkSync(resolve(dirname(path)), link);
  try {
    return use(join(link, basename(path)));
  } finally {
    unlinkSync(link);
  }
}

/**
 * The path to listen on for the socket `name` of `folder`; on Windows a named pipe. Removes the socket of an earlier owner,
 * so the caller must hold the folder's lock.
 */
export function prepareSocketPath(folder: string, name: string): string {
  const direct = directPath(folder, name);
  removeFiles(folder, name);
  if (direct.startsWith(pipePrefix)) writeFileSync(join(folder, name), "");
  return fits(direct) || canShorten ? direct : makeShortPath(folder, name);
}

/**
 * Links a short path to a socket with a long one, for programs that can't shorten it: curl, and clients of earlier versions.
 * Undefined if that is not needed or not possible.
 */
export function linkShortPath(path: string): string | undefined {
  if (fits(path) || !canShorten) return undefined;
  try {
    const short = makeShortPath(dirname(path), basename(path));
    symlinkSync(path, short);
    return short;
  } catch {
    // The temporary folder may be read-only. Our own clients don't need it.
    return undefined;
  }
}

function makeShortPath(folder: string, name: string): string {
  // `mkdtemp` creates it with access for this user only.
  const short = join(mkdtempSync(shortStart(`${inodeOf(folder)}-`, `XXXXXX/${name}`)), name);
  const pointer = pointerPath(folder, name);
  writeFileSync(`${pointer}.new`, short, { mode: 0o600 });
  renameSync(`${pointer}.new`, pointer);
  return short;
}

/** The path of the socket `name` of `folder`, which may not exist. */
export function findSocketPath(folder: string, name: string): string {
  const direct = directPath(folder, name);
  // Its owner may have used a longer path to the folder, like `/private/tmp` for `/tmp`.
  if ((fits(direct) || canShorten) && socketExists(direct)) return direct;
  const elsewhere = readPointer(folder, name);
  if (elsewhere === undefined) return direct;
  const inode = inodeServedBy(elsewhere);
  const isOwn = inode === undefined ? isHeldInSight(folder) : inode === inodeOf(folder);
  return isOwn ? elsewhere : direct;
}

/** Whether a process listens on the socket `name` of `folder`, or did so until it was killed. */
export function hasSocket(folder: string, name: string): boolean {
  const path = findSocketPath(folder, name);
  return existsSync(path.startsWith(pipePrefix) ? join(folder, name) : path);
}

/** Whether a socket that we listen on is still there. Nobody can delete a named pipe. */
export function socketExists(path: string): boolean {
  return path.startsWith(pipePrefix) || existsSync(path);
}

/** Removes the socket and its pointer file, if the disk allows it. */
export function removeSocket(folder: string, name: string): void {
  try {
    removeFiles(folder, name);
  } catch {
    // A failed disk must not keep its agent from releasing the rest. The files may stay, as after `kill -9`.
  }
}

function removeFiles(folder: string, name: string): void {
  rmSync(join(resolve(folder), name), { force: true });
  const elsewhere = readPointer(folder, name);
  if (elsewhere === undefined) return;
  rmSync(pointerPath(folder, name), { force: true });
  // Don't delete files of other programs, or of the folder that this one was copied from.
  const isOurs = shortFolders().some((start) => elsewhere.startsWith(start));
  if (!isOurs || inodeServedBy(elsewhere) !== inodeOf(folder)) return;
  try {
    // Not `rmSync`, which skips a dangling link in some versions of Node.
    if (lstatSync(elsewhere, { throwIfNoEntry: false }) !== undefined) unlinkSync(elsewhere);
    rmdirSync(dirname(elsewhere));
  } catch {
    // The folder has other files, belongs to another user, or is gone.
  }
}

function directPath(folder: string, name: string): string {
  if (process.platform !== "win32") return join(resolve(folder), name);
  // All pipes of a machine share one name space. The hash is short, and the same for links and other spellings.
  const hash = createHash("sha256").update(realPath(resolve(folder)));
  return `${pipePrefix}quorate-${hash.digest("hex").slice(0, 32)}-${name}`;
}

function pointerPath(folder: string, name: string): string {
  return join(resolve(folder), `${name}.path`);
}

function readPointer(folder: string, name: string): string | undefined {
  try {
    return readFileSync(pointerPath(folder, name), "utf8");
  } catch {
    return undefined;
  }
}

/** The inode that the short folder was created for. A copied data folder has the pointer files of the original, so we must check this. */
function inodeServedBy(elsewhere: string): string | undefined {
  return /^quorate-(\d+)-/.exec(basename(dirname(elsewhere)))?.[1];
}

function inodeOf(folder: string): string {
  return String(statSync(folder, { bigint: true }).ino);
}

/** Earlier programs used pointer files on Linux, too, without the inode in the folder's name. */
function isHeldInSight(folder: string): boolean {
  if (!hasDescriptorPaths) return true;
  const owner = readOwner(folder, newestIn(folder));
  return owner !== undefined && hasLocalPid(owner) && hasOpen(owner, folder);
}
