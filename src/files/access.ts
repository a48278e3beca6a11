/**
 * An unreadable file must not be mistaken for a missing one. So these checks have three results: present, missing, or a
 * `DENIED` error that names the inaccessible path, its owner and a remedy.
 */
import { existsSync, lstatSync, readFileSync, realpathSync, statSync } from "node:fs";
import { constants, userInfo } from "node:os";
import { basename, dirname, join, resolve, sep } from "node:path";
import { notDone, QuorateError } from "../core/errors.ts";
import { shellQuoted } from "../core/shell-quoted.ts";

/** Throws `DENIED` if this user lacks the permission. */
export function isPresent(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return false;
    if (code === "ELOOP" || code === "ENAMETOOLONG") throw unusable(path, error);
    throw isDenial(error) ? denied(path, error) : error;
  }
}

/** Runs `use`, which accesses `path` or its contents. Throws `DENIED` if this user lacks the permission. */
export function allowed<T>(path: string, use: () => T): T {
  try {
    return use();
  } catch (error) {
    throw isDenial(error) ? denied(path, error) : error;
  }
}

export function isDenial(error: unknown): boolean {
  const { code = "" } = error as NodeJS.ErrnoException;
  return code === "EACCES" || code === "EPERM";
}

/** A `DENIED` error that names the first inaccessible folder on the way to `path`. */
export function denied(path: string, cause: unknown): QuorateError {
  const closed = closedOnTheWayTo(path);
  const owner = ownerOf(closed);
  const self = selfName();
  const message = `${closed} belongs to ${owner}, and ${self} may not use it.`;
  const asOwner = `Do this as ${owner}: sudo -u ${shellQuoted(owner)} …`;
  const user = self.replace(/^#/, "");
  // Never advise changing all of a folder that only leads to ours, like /var/lib.
  const isOurs =
    [closed, join(closed, "identity.json")].includes(resolve(path)) || closed.split(sep).includes(".quorate");
  if (!isOurs) {
    const hint =
      owner === self
        ? `Give yourself the right to: chmod u+rwx ${shellQuoted(closed)}`
        : `${asOwner} Or name a folder of your own. To make one: sudo install -d -o ${user} <folder>`;
    return notDone("DENIED", message, hint, cause);
  }
  // An agent that was started as another user owns its cluster's whole folder.
  const parts = closed.split(sep);
  const whole = parts.slice(0, parts.lastIndexOf(".quorate") + 1).join(sep) || closed;
  const hint =
    owner === self
      ? `Give yourself the right to: chmod -R u+rwX ${shellQuoted(whole)}`
      : `${asOwner} Or end what ${owner} runs there (quorate down, as ${owner}), and make it yours: sudo chown -R ${user} ${shellQuoted(whole)}`;
  return notDone("DENIED", message, hint, cause);
}

/**
 * Node has no code for some errors of disks: it says `UNKNOWN`, or `Unknown system error -122`. Except for a used-up quota, those count
 * as `EIO`: a stale handle or a damaged file system is no bug of ours.
 */
export function diskCodeOf({ code, errno }: NodeJS.ErrnoException): string | undefined {
  if (errno === undefined || !/^unknown/i.test(code ?? "")) return code;
  return errno === -constants.errno.EDQUOT ? "EDQUOT" : "EIO";
}

const noSockets =
  "Its file system probably lacks Unix sockets, like exFAT, a Windows drive in WSL, or a Mac's folder in a container. Name a folder on a local disk, with QUORATE_DATA for example.";

/** ext4 and btrfs turn read-only after errors. Another folder would then lack the agent's data. */
export const readOnlyHint =
  "If it was writable before, check the disk. Otherwise name a folder that can be written to.";

/** By the error's code, or by its system call and code. */
const hints: Readonly<Record<string, string>> = {
  "listen ENOTSUP": noSockets,
  // FUSE answers so if its program makes a plain file instead.
  "listen EIO": noSockets,
  "listen EPERM": `${noSockets} A sandbox may forbid sockets, too.`,
  "chmod EINVAL": noSockets,
  "stat ENOENT": "Check the path.",
  ELOOP: "A link on that path leads back to itself: correct it.",
  ENAMETOOLONG: "Choose a shorter name.",
  EFBIG: "Raise the limit on the size of files (ulimit -f).",
  EIO: "The disk failed: check it.",
  EROFS: readOnlyHint,
  EMFILE: "Raise the limit on open files (ulimit -n).",
};

/** Translates an error of the operating system for users. Returns other errors unchanged. */
export function unusable(path: string, cause: unknown): unknown {
  const error = cause as NodeJS.ErrnoException;
  if (cause instanceof QuorateError || typeof error.code !== "string") return cause;
  if (error.code === "ENOSPC" || diskCodeOf(error) === "EDQUOT") {
    return notDone(
      "DISK_FULL",
      `There is no room left for ${path}.`,
      "Free some space on that disk, then try again.",
      cause,
    );
  }
  if (error.code === "EACCES") return denied(error.path ?? path, cause);
  return notDone(
    "DENIED",
    `${path} can't be used: ${error.message}.`,
    hints[`${error.syscall} ${error.code}`] ??
      hints[error.code] ??
      "Check that it is on a local disk, who owns it, and what its permissions are.",
    cause,
  );
}

function closedOnTheWayTo(path: string): string {
  const way = [resolve(path)];
  for (let folder = dirname(way[0] ?? ""); folder !== way[0]; folder = dirname(folder)) way.unshift(folder);
  const closed = way.slice(0, -1).find((folder) => isSeen(folder) && !isSeen(`${folder}/.`));
  // If the path does not exist, the problem is its closest existing parent.
  return closed ?? way.findLast(isSeen) ?? resolve(path);
}

/** Unlike `existsSync`, this checks with the effective user id. */
function isSeen(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch {
    return false;
  }
}

function ownerOf(path: string): string {
  try {
    const { uid } = statSync(path);
    return nameOf(uid);
  } catch {
    return "another user";
  }
}

function selfName(): string {
  const uid = process.geteuid?.();
  return uid === undefined ? userInfo().username : nameOf(uid);
}

/** Reads `/etc/passwd`. In a container this lacks the users of the host. */
function nameOf(uid: number): string {
  try {
    const lines = readFileSync("/etc/passwd", "utf8").split("\n");
    const line = lines.find((text) => text.split(":")[2] === String(uid));
    if (line !== undefined) return line.split(":")[0] ?? "";
  } catch {
    // Fall through to the number.
  }
  return `#${uid}`;
}

export function isLinkToFolder(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true && existsSync(`${path}/.`);
}

/** Resolves symbolic links in the part of the path that exists. */
export function realPath(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    return dirname(path) === path ? path : join(realPath(dirname(path)), basename(path));
  }
}
