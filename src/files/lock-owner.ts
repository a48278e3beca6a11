/**
 * The file `owner.N` in a folder, which names the process that holds its lock. The file can be copied and outlives its process,
 * so it is no proof by itself. It says where to check: the process, its socket, or whether the file is still being rewritten.
 */
import childProcess from "node:child_process";
import { closeSync, fstatSync, openSync, readFileSync, readdirSync, readlinkSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { processExists } from "../platform/process-exists.ts";
import { isDenial } from "./access.ts";

const ownerName = /^owner\.(\d+)$/;
const stampMs = 100;

export interface Owner {
  readonly pid: number;
  /** The kernel's start time of the process; empty if unknown. */
  readonly startedAt: string;
  /** The boot id and the pid namespace. Within these, `pid` and `startedAt` identify a process uniquely. */
  readonly world: string;
  /** Only the last part of the path counts: the socket's name in the folder of this file. */
  readonly socket: string;
  /** Set when the owner released the lock. */
  readonly released: boolean;
  /** Sockets don't work across different kernels. Earlier programs lack this field and the following ones. */
  readonly kernel?: string;
  /** For messages: the name of the machine or container. */
  readonly host?: string;
  /** The folder's path when it was locked. If it differs, the folder was moved or copied. */
  readonly folder?: string;
}

/** The fields for this process, except the socket. */
export function describeSelf(folder: string): Required<Omit<Owner, "socket" | "released">> {
  return {
    pid: process.pid,
    startedAt: startOf("self") ?? "",
    world: currentPidNamespace(),
    kernel: currentKernel(),
    host: hostname(),
    folder,
  };
}

/** Begins with white space, which the owner changes to show that it lives. */
export function ownerText(owner: Owner): string {
  return ` ${JSON.stringify(owner)}`;
}

export function ownerPath(folder: string, number: number): string {
  return join(folder, `owner.${number}`);
}

/** The numbers of all owner files in the folder, in any order. */
export function ownersIn(folder: string): readonly number[] {
  return readdirSync(folder).flatMap((name) => {
    const match = ownerName.exec(name);
    return match === null ? [] : [Number(match[1])];
  });
}

/** The current owner's number; 0 if the folder was never locked. */
export function newestIn(folder: string): number {
  return ownersIn(folder).reduce((newest, number) => Math.max(newest, number), 0);
}

/** Undefined if there is no such file, or if a power failure truncated it. Throws if it can't be read, since that proves nothing. */
export function readOwner(folder: string, number: number): Owner | undefined {
  let text: string;
  try {
    text = readFileSync(ownerPath(folder, number), "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
  try {
    const owner = JSON.parse(text) as Owner | null;
    return typeof owner?.socket === "string" ? owner : undefined;
  } catch {
    return undefined;
  }
}

/** Whether its process id is valid here. In another container it may be a different process. */
export function hasLocalPid({ world }: Owner): boolean {
  return world !== "" && world === currentPidNamespace();
}

/**
 * Whether both we and the owner run on a system without pid namespaces, like macOS or Windows. An open socket then proves that the
 * process id is the owner's. We don't rely on `ps`, which the sandboxes of coding agents forbid.
 */
export function hasPlainPid({ world }: Owner): boolean {
  return process.platform !== "linux" && world === "";
}

/** Whether a process with the plain id of this owner runs. Without `ps`, a zombie counts. */
export function isPlainPidRunning({ pid }: Owner): boolean {
  if (!processExists(pid)) return false;
  if (process.platform === "win32") return true;
  try {
    return !childProcess
      .execFileSync("ps", ["-o", "stat=", "-p", String(pid)], { stdio: "pipe" })
      .includes("Z");
  } catch {
    return processExists(pid);
  }
}

/** Whether we could connect to the owner's socket. */
export function isSameKernel({ kernel, world }: Owner): boolean {
  return (kernel ?? world.split(" ")[0]) === currentKernel();
}

/** Whether an owner with a local pid still runs. If the system hides other users' processes, we assume that it runs. */
export function isRunning({ pid, startedAt }: Owner): boolean {
  const start = startOf(pid);
  if (start !== undefined) return start === startedAt;
  try {
    process.kill(pid, 0);
  } catch (error) {
    return isDenial(error);
  }
  // Zombies accept signals, too.
  return false;
}

/** Whether the owner was killed, but a thread still waits for the disk. It writes no more, but its ports stay in use. */
export function isEnding(owner: Owner): boolean {
  const found = hasLocalPid(owner) ? statOf(owner.pid) : undefined;
  return found?.isZombie === true && found.threads > 1 && found.startedAt === owner.startedAt;
}

/**
 * For an owner whose pid is valid here: whether it runs and has this folder open, under any path. False for the owner of the
 * folder that this one was copied from.
 */
export function hasOpen(owner: Owner, folder: string): boolean {
  if (!isRunning(owner)) return false;
  const wanted = [folder, join(folder, "journal")].map(inodeAt);
  const opened = `/proc/${owner.pid}/fd`;
  try {
    return readdirSync(opened).some((name) => {
      const node = inodeAt(join(opened, name));
      return node !== undefined && wanted.includes(node);
    });
  } catch {
    // The process has just ended, or this user lacks the permission; then we assume that it has the folder open.
    return isRunning(owner);
  }
}

/** Whether the owner file is not rewritten for this long. Every owner rewrites it once a second, on any machine. */
export async function isSilent(folder: string, number: number, forMs: number): Promise<boolean> {
  const path = ownerPath(folder, number);
  const first = stampOf(path);
  if (first === undefined) return false;
  // We count polls, not time: if the machine slept, the owner could not rewrite its file either.
  for (let waitedMs = 0; waitedMs < forMs; waitedMs += stampMs) {
    // oxlint-disable-next-line no-await-in-loop -- polls
    await setTimeout(stampMs);
    if (stampOf(path) !== first) return false;
  }
  return true;
}

/**
 * Opens the file, because network file systems update its attributes only then. gVisor may never do so, and earlier programs change
 * nothing else, so both time and content count. Undefined: a new owner has removed it.
 */
function stampOf(path: string): string | undefined {
  let file: number | undefined;
  try {
    file = openSync(path, "r");
    return `${fstatSync(file, { bigint: true }).mtimeNs}${readFileSync(file, "utf8")}`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/** Identifies the file or folder at a path until the next reboot. */
export function inodeAt(path: string): string | undefined {
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return `${dev}:${ino}`;
  } catch {
    return undefined;
  }
}

function currentPidNamespace(): string {
  try {
    return `${bootId()} ${readlinkSync("/proc/self/ns/pid")}`;
  } catch {
    return "";
  }
}

let kernel: string | undefined;

/**
 * The same for all containers of a machine. On systems without a boot id we use the host name, so two machines of one name
 * that share a folder are mistaken for one.
 */
function currentKernel(): string {
  kernel ??= findKernel();
  return kernel;
}

function findKernel(): string {
  try {
    return process.platform === "darwin"
      ? childProcess
          .execFileSync("/usr/sbin/sysctl", ["-n", "kern.bootsessionuuid"], {
            encoding: "utf8",
            stdio: "pipe",
          })
          .trim()
      : bootId();
  } catch {
    return hostname();
  }
}

function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

/** Undefined if the process does not run, or is a zombie. */
function startOf(pid: number | "self"): string | undefined {
  const found = statOf(pid);
  return found?.isZombie === false ? found.startedAt : undefined;
}

/** `startedAt` is in ticks since boot. A process is a zombie as soon as its main thread has ended. */
function statOf(
  pid: number | "self",
): { isZombie: boolean; threads: number; startedAt: string | undefined } | undefined {
  try {
    // Ask the main thread. QEMU, which runs containers of other CPUs, makes up the `stat` of its own process, with another start time.
    const thread = pid === "self" ? readlinkSync("/proc/self") : pid;
    const text = readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8");
    // The second field is the program's name in brackets and may contain anything. The state is the third field.
    const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
    return {
      isZombie: fields[0] === "Z" || fields[0] === "X",
      threads: Number(fields[17]),
      startedAt: fields[19],
    };
  } catch {
    return undefined;
  }
}
