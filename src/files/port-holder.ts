/** Finds the process that uses a local port, for error messages. */
import { notDone, type QuorateError } from "../core/errors.ts";
import { readFileSync, readdirSync, readlinkSync } from "node:fs";
import { unusable } from "./access.ts";

export interface SeenProcess {
  readonly pid: number;
  readonly name: string;
}

/** The state of a listening socket in the kernel's tables. */
const accepting = "0A";

/** Undefined if this user or this system can't see it. */
export function processAt(port: number): SeenProcess | undefined {
  const socket = socketAt(port);
  if (socket === undefined) return undefined;
  for (const pid of listed("/proc").filter((name) => /^\d+$/.test(name))) {
    for (const descriptor of listed(`/proc/${pid}/fd`)) {
      if (linkOf(`/proc/${pid}/fd/${descriptor}`) !== `socket:[${socket}]`) continue;
      return { pid: Number(pid), name: textOf(`/proc/${pid}/comm`).trim() };
    }
  }
  return undefined;
}

/**
 * The inode of the socket with that port: a listening one, otherwise that of an outgoing connection. Fields per line:
 * number, local address, remote address, state, …; the tenth is the inode.
 */
function socketAt(port: number): string | undefined {
  const hexadecimal = port.toString(16).toUpperCase().padStart(4, "0");
  let connected: string | undefined;
  for (const table of ["/proc/net/tcp", "/proc/net/tcp6"]) {
    for (const line of textOf(table).split("\n").slice(1)) {
      const fields = line.trim().split(/\s+/);
      if (fields[1]?.endsWith(`:${hexadecimal}`) !== true) continue;
      if (fields[3] === accepting) return fields[9];
      connected ??= fields[9];
    }
  }
  return connected;
}

const textOf = (path: string): string => orElse(() => readFileSync(path, "utf8"), "");
const listed = (path: string): readonly string[] => orElse(() => readdirSync(path), []);
const linkOf = (path: string): string => orElse(() => readlinkSync(path), "");

/** Processes end while we look, and those of other users are closed to us. */
function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/** Names the process that uses an address, or "another program" if it is unknown, as for a socket path. */
function holderOf(what: string): string {
  const holder = processAt(Number(what.slice(what.lastIndexOf(":") + 1)));
  return holder === undefined ? "another program" : `process ${holder.pid} (${holder.name})`;
}

/** Translates a failure to listen on `what` into `ADDRESS_IN_USE`, `DENIED`, `DISK_FULL` or `BAD_OPTION`. */
export function listenError(cause: NodeJS.ErrnoException, what: string, hint: string): QuorateError {
  if (cause.code === "EADDRINUSE") {
    return notDone(
      "ADDRESS_IN_USE",
      `Can't listen on ${what}: ${holderOf(what)} has it already.`,
      hint,
      cause,
    );
  }
  if (cause.code === "EACCES" || cause.code === "EPERM") {
    return notDone(
      "DENIED",
      `This user may not listen on ${what}.`,
      "Use a port above 1023, or a folder that this user may write to.",
      cause,
    );
  }
  // The file of a Unix socket needs a working disk.
  if (["ENOSPC", "EIO"].includes(cause.code ?? "")) return unusable(what, cause) as QuorateError;
  return notDone(
    "BAD_OPTION",
    `It is not possible to listen on ${what}: ${cause.message}.`,
    "Check the host's name and the port.",
    cause,
  );
}
