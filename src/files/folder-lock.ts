/**
 * Locks a folder for one process, whatever path leads to it and however an earlier owner ended.
 *
 * The owner is named in the file `owner.N` with the highest N. It holds the lock as long as one of these is true:
 *
 * 1. Its socket in the folder accepts connections. This works through any path, mount or container of the same kernel, even
 *    while the owner is stopped. If the socket refuses, the process has ended; outside Linux, only if its id is gone too.
 * 2. The socket's file is gone, but the process is visible from here and has this folder open.
 * 3. The owner's file is being rewritten. Processes under another kernel (a Mac and its containers, machines that share a
 *    network folder) have no other sign of life. Owners rewrite the file every second; after ten seconds without it the
 *    folder is free.
 *
 * By the third rule, a process that was suspended for that long can lose the folder. So after some seconds without a check,
 * it must check again before it writes (`requireHeld`).
 *
 * Taking over is atomic: we link a complete file to the name `owner.(N+1)`, which fails if it exists. The highest number is
 * never removed, and a process that finds a higher number than its own withdraws, so outdated information can't lead to two
 * owners. After a clean release that one file remains and says that the folder is free.
 */
import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fstatSync,
  linkSync,
  openSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import fsAsync from "node:fs/promises";
import { hostname } from "node:os";
import { basename, join, resolve as absolute } from "node:path";
import { setTimeout } from "node:timers/promises";
import { notDone, type QuorateError } from "../core/errors.ts";
import { shellQuoted } from "../core/shell-quoted.ts";
import { denied, isDenial } from "./access.ts";
import { syncFolderStrictly, writeSynced } from "./durable-file.ts";
import {
  describeSelf,
  hasOpen,
  hasLocalPid,
  hasPlainPid,
  isEnding,
  isPlainPidRunning,
  isSameKernel,
  isRunning,
  isSilent,
  newestIn,
  ownerPath,
  ownersIn,
  ownerText,
  readOwner,
  type Owner,
} from "./lock-owner.ts";
import { isLockSocket, probeSocket, LockSocket } from "./lock-socket.ts";
import { removeSocket } from "./socket-path.ts";

const attemptsMax = 16;
/** How often an owner checks its lock. A check takes about 20 µs. */
const holdMs = 1000;
/** An owner without other signs of life loses the lock after this silence. */
const silentMsMax = 10_000;
/** A shorter wait, for callers that only want to know whether there is an owner. */
const quickCheckMs = 2500;
/** After this time without a check, the lock may soon be lost. */
const staleMs = silentMsMax / 2;
/** How often we check whether a process has ended. */
const pollMs = 20;
/** We wait this long for the last sync of a killed owner. */
const endingMsMax = 10_000;

/** Called after each check. If the lock is lost, it gets the reason, and this is the last call. */
export type OnLockChecked = (loss: QuorateError | undefined) => void;

/** `inSight`: its process id is valid here. */
type Presence = "inSight" | "hidden";

export class FolderLock {
  readonly #folder: string;
  readonly #number: number;
  readonly #owner: Owner;
  readonly #socket: LockSocket;
  /** Keeps the folder open, so that others can see that this process uses it. */
  readonly #opened: number | undefined;
  readonly #timer: NodeJS.Timeout;
  #onChecked: OnLockChecked = () => {};
  #checkedAtMs = Date.now();
  #isRewriting = false;
  #firstByte = " ";
  #released = false;

  private constructor(folder: string, number: number, owner: Owner, socket: LockSocket) {
    this.#folder = folder;
    this.#number = number;
    this.#owner = owner;
    this.#socket = socket;
    this.#opened = process.platform === "win32" ? undefined : openSync(folder, "r");
    this.#timer = setInterval(() => this.#check(), holdMs).unref();
  }

  /** Rejects with `DATA_LOCKED` while another process, or this one, holds the lock. */
  static async acquire(path: string): Promise<FolderLock> {
    const free = await findFree(path);
    // An absolute path, because this process may change its working directory.
    const folder = absolute(path);
    const socket = await LockSocket.open(folder);
    try {
      const self = describeSelf(folder);
      const owner = { ...self, socket: socketFor(self.world, folder, socket.name), released: false };
      const number = await link(folder, owner, free);
      removeOwnersBefore(folder, number);
      return new FolderLock(folder, number, owner, socket);
    } catch (error) {
      socket.close();
      throw error;
    }
  }

  /** Calls `onChecked` once a second, until the lock is released or lost. */
  watch(onChecked: OnLockChecked): void {
    this.#onChecked = onChecked;
  }

  /** Why the lock was lost without a release; undefined while it is held. */
  loss(): QuorateError | undefined {
    try {
      const text = readFileSync(ownerPath(this.#folder, this.#number), "utf8");
      return text.trimStart() === JSON.stringify(this.#owner) ? undefined : taken(this.#folder);
    } catch (error) {
      // Other read errors don't say who owns the folder.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") return undefined;
      return isReplaced(this.#folder, this.#opened) ? taken(this.#folder) : gone(this.#folder);
    }
  }

  /**
   * Throws if the lock was lost while this process was suspended. Call it before each write; between two checks it only
   * compares two numbers. Uses the wall clock, because the monotonic clock may stop during a suspension.
   */
  requireHeld(): void {
    if (Math.abs(Date.now() - this.#checkedAtMs) < staleMs) return;
    const loss = this.loss();
    if (loss !== undefined) throw loss;
    this.#checkedAtMs = Date.now();
  }

  /** Releases the lock. Idempotent. */
  release(): void {
    if (this.#released) return;
    this.#released = true;
    clearInterval(this.#timer);
    try {
      if (this.loss() === undefined) this.#markReleased();
    } catch {
      // The disk is full or has failed. The lock then ends with its socket.
    }
    this.#socket.close();
    if (this.#opened !== undefined) closeSync(this.#opened);
  }

  #check(): void {
    const loss = this.loss();
    if (loss === undefined) {
      this.#checkedAtMs = Date.now();
      // If it fails, the next check tries again.
      this.#socket.keep().catch(() => {});
      void this.#rewrite();
    } else clearInterval(this.#timer);
    this.#onChecked(loss);
  }

  /** Changes the white space at the start of the file. Asynchronous, because a disk may hang. */
  async #rewrite(): Promise<void> {
    if (this.#isRewriting) return;
    this.#isRewriting = true;
    try {
      await using file = await fsAsync.open(ownerPath(this.#folder, this.#number), "r+");
      this.#firstByte = this.#firstByte === " " ? "\t" : " ";
      await file.write(this.#firstByte, 0);
    } catch {
      // The next check tries again, or finds that the lock is lost.
    }
    this.#isRewriting = false;
  }

  #markReleased(): void {
    const temporary = join(this.#folder, `${this.#socket.name}.new`);
    try {
      writeFileSync(temporary, ownerText({ ...this.#owner, released: true }));
      renameSync(temporary, ownerPath(this.#folder, this.#number));
    } finally {
      rmSync(temporary, { force: true });
    }
  }
}

/** The process that held a lock when it was looked up. A later process with the same pid is not mistaken for it. */
export class LockHolder {
  readonly pid: number;
  readonly #folder: string;
  readonly #number: number;
  readonly #owner: Owner;
  /** Whether its process id is valid here. In another container it may be a different process. */
  readonly isInSight: boolean;
  /** How the user can free the folder. */
  readonly remedy: string;

  private constructor(folder: string, number: number, owner: Owner, presence: Presence) {
    this.pid = owner.pid;
    this.#folder = folder;
    this.#number = number;
    this.#owner = owner;
    this.isInSight = presence === "inSight";
    this.remedy = remedyFor(folder, number, owner, presence);
  }

  /** Undefined if the lock of `folder` is free. Rejects with `DENIED` if this user can't read the lock. */
  static async of(folder: string): Promise<LockHolder | undefined> {
    try {
      const number = newestIn(folder);
      const owner = readOwner(folder, number);
      const presence = owner && (await presenceOf(folder, number, owner, quickCheckMs));
      return presence && new LockHolder(folder, number, owner, presence);
    } catch (error) {
      throw isDenial(error) ? denied((error as NodeJS.ErrnoException).path ?? folder, error) : error;
    }
  }

  async isAlive(): Promise<boolean> {
    // The process may continue for a moment after it released the lock.
    if (this.isInSight) return (hasLocalPid(this.#owner) ? isRunning : isPlainPidRunning)(this.#owner);
    return (await presenceOf(this.#folder, this.#number, this.#owner, quickCheckMs)) !== undefined;
  }

  /** Waits for the process to end. False after the timeout, or if `signal` aborts. */
  async endsWithin(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const endsAtMs = performance.now() + timeoutMs;
    while (await this.isAlive()) {
      if (signal.aborted || performance.now() > endsAtMs) return false;
      await setTimeout(pollMs);
    }
    return true;
  }

  /** Signals exactly this process, or none. */
  async signal(signal: NodeJS.Signals): Promise<void> {
    if (!this.isInSight || !(await this.isAlive())) return;
    try {
      process.kill(this.pid, signal);
    } catch (error) {
      // It has just ended.
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
}

/** The id of the process that holds the lock of `folder`, if any. */
export async function lockHolder(folder: string): Promise<number | undefined> {
  return (await LockHolder.of(folder))?.pid;
}

/** The highest owner number, once it is certain that this owner no longer holds the lock. */
async function findFree(folder: string): Promise<number> {
  try {
    const number = newestIn(folder);
    const owner = readOwner(folder, number);
    if (owner === undefined) await refuseIfSocketAccepts(folder);
    else {
      const presence = await presenceOf(folder, number, owner, silentMsMax);
      if (presence !== undefined) throw locked(folder, number, owner, presence);
      await untilEnded(owner);
    }
    return number;
  } catch (error) {
    throw isDenial(error) ? unreadableLockError(folder, error) : error;
  }
}

/** So that an agent that restarts right after `kill -9` gets its port. */
async function untilEnded(owner: Owner): Promise<void> {
  const endsAtMs = performance.now() + endingMsMax;
  // oxlint-disable-next-line no-await-in-loop -- polls
  while (isEnding(owner) && performance.now() < endsAtMs) await setTimeout(pollMs);
}

/** Undefined if the owner no longer holds the lock. `waitMs`: how long to wait for a rewrite if there is no other evidence. */
async function presenceOf(
  folder: string,
  number: number,
  owner: Owner,
  waitMs: number,
): Promise<Presence | undefined> {
  if (owner.released) return undefined;
  // The socket of an ending process may still accept connections for a moment.
  if (hasLocalPid(owner) && !isRunning(owner)) return undefined;
  const answer = await probeSocket(folder, basename(owner.socket));
  const isOpen = answer === "open" || answer === "mayBeOpen";
  if (hasLocalPid(owner)) return isOpen || hasOpen(owner, folder) ? "inSight" : undefined;
  if (isOpen) return answer === "open" && hasPlainPid(owner) ? "inSight" : "hidden";
  if (isSameKernel(owner)) {
    // On macOS a socket also refuses while 128 connections wait. On Windows a pipe seems gone if we reach the folder through a share.
    if (hasPlainPid(owner) ? !isPlainPidRunning(owner) : answer === "shut") return undefined;
    // Earlier programs don't rewrite the file, so silence proves nothing.
    if (owner.kernel === undefined) return "hidden";
  }
  return (await isSilent(folder, number, waitMs)) ? undefined : "hidden";
}

/**
 * Without a readable owner file (truncated by a power failure, say) the folder is free, unless a process still accepts
 * connections there.
 */
async function refuseIfSocketAccepts(folder: string): Promise<void> {
  for (const name of readdirSync(folder).filter(isLockSocket)) {
    // oxlint-disable-next-line no-await-in-loop -- hardly ever more than one
    const answer = await probeSocket(folder, basename(name, ".path"));
    if (answer === "shut" || answer === "gone") continue;
    throw lockedBy(
      folder,
      "a process that has just taken it, or whose id is unknown",
      `Try again in a moment. If it stays so, take the folder from it: rm ${shellQuoted(join(folder, name))} && sleep 2`,
    );
  }
}

/** `free`: the highest owner number, whose process is gone. */
async function link(folder: string, owner: Owner, free: number): Promise<number> {
  const temporary = join(folder, `lock-${randomBytes(4).toString("hex")}.new`);
  try {
    writeSynced(temporary, ownerText(owner), 0o600);
    for (let attempt = 0, last = free; attempt < attemptsMax; attempt++) {
      const number = last + 1;
      if (linkOnce(temporary, ownerPath(folder, number))) {
        if (newestIn(folder) === number) {
          // This also refuses file systems that can't sync a folder: there, an agent could forget its promises.
          syncFolderStrictly(folder);
          return number;
        }
        // The later owner may have removed it already.
        rmSync(ownerPath(folder, number), { force: true });
      }
      // oxlint-disable-next-line no-await-in-loop -- retries until the folder has an owner
      last = await findFree(folder);
    }
  } finally {
    rmSync(temporary, { force: true });
  }
  throw lockedBy(folder, "another process", "Try again in a moment.");
}

/** Deletes the files of earlier owners. */
function removeOwnersBefore(folder: string, newest: number): void {
  for (const number of ownersIn(folder)) {
    if (number >= newest) continue;
    const before = readOwner(folder, number);
    if (before !== undefined) removeSocket(folder, basename(before.socket));
    rmSync(ownerPath(folder, number), { force: true });
  }
}

function linkOnce(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    // On a network file system the first reply may be lost. Then the retry finds the link that the first attempt created.
    return statSync(from).nlink > 1;
  }
}

/**
 * The socket path to store in the owner file. If earlier programs can't see the process, they check whether this path
 * exists, and take the folder if it does not, as in a container with other mounts. A path below `/dev/null` fails with
 * `ENOTDIR` instead, so they leave the folder alone.
 */
function socketFor(world: string, folder: string, name: string): string {
  return join(world === "" ? folder : "/dev/null", name);
}

/** Whether it has a later owner, or is no longer the folder that we have opened. That it exists is not enough: `rm -r` empties it first. */
function isReplaced(folder: string, opened: number | undefined): boolean {
  try {
    return newestIn(folder) > 0 || (opened !== undefined && fstatSync(opened).ino !== statSync(folder).ino);
  } catch {
    return existsSync(folder);
  }
}

function gone(folder: string): QuorateError {
  return notDone(
    "DATA_MISSING",
    `The folder ${folder}, or its lock, was removed or moved while it was in use.`,
    "What ran there has ended. Start it where the folder is now, or put it back as it last was.",
  );
}

function taken(folder: string): QuorateError {
  return notDone(
    "DATA_FOREIGN",
    `Another process has taken over the folder ${folder}.`,
    "The folder was created anew, or taken over while this process was suspended. This process has stopped using it; the other one goes on.",
  );
}

function locked(folder: string, number: number, owner: Owner, presence: Presence): QuorateError {
  const where = presence === "inSight" || owner.host === undefined ? "" : ` on ${owner.host}`;
  return lockedBy(folder, `process ${owner.pid}${where}`, remedyFor(folder, number, owner, presence));
}

function remedyFor(folder: string, number: number, owner: Owner, presence: Presence): string {
  if (presence === "inSight" && owner.pid === process.pid)
    return "That is this process: use what it has opened there, or close that first. Hot reload runs a module twice.";
  if (presence === "inSight")
    return `Stop that process first (kill ${owner.pid}), or give this agent a folder of its own.`;
  // An owner that sees no boot id, as under systemd's `ProcSubset=pid`, stores its host name instead.
  const isHere = isSameKernel(owner) || owner.kernel === hostname();
  const where = isHere ? "on this machine, in or outside of a container" : "on another machine";
  const files = [ownerPath(folder, number), join(folder, basename(owner.socket))].map(shellQuoted);
  // If the process still runs, it notices within a second that the folder is no longer its own.
  return `It can't be seen from here: it runs ${where}. Stop it there. If nobody can, take the folder from it: rm -f ${files.join(" ")} && sleep 2`;
}

function unreadableLockError(folder: string, cause: unknown): QuorateError {
  const { message, hint } = denied((cause as NodeJS.ErrnoException).path ?? folder, cause);
  return notDone("DATA_LOCKED", `Who uses ${folder} can't be seen: ${message}`, hint, cause);
}

function lockedBy(folder: string, who: string, hint: string): QuorateError {
  return notDone("DATA_LOCKED", `The data folder ${folder} is in use by ${who}.`, hint);
}
