/**
 * Keeps connections from using up the limit on open files: an agent stops if its journal can't open one. A new socket gets the
 * lowest free descriptor. So if we turn away sockets with the highest numbers, these stay free for files.
 */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";

import { notDone, type QuorateError } from "../core/errors.ts";

/** Descriptors that we keep free for files, but at most an eighth of the limit. We refuse clients at twice that, so peers still get in. */
const reserved = 64;
/** The limit may be raised while we run. */
const limitKnownMs = 1000;

let limit = Infinity;
let readAtMs = -Infinity;

/** Why this connection has to go, if it uses a reserved descriptor. `anybody`: it has not said yet who it is. */
export function tooManyFiles(socket: Socket, of: "anybody" | "client"): QuorateError | undefined {
  const { fd = 0 } = (Reflect.get(socket, "_handle") ?? {}) as { readonly fd?: number };
  if (performance.now() - readAtMs > limitKnownMs) readLimit();
  if (fd < limit - Math.min(reserved, limit / 8) * (of === "client" ? 2 : 1)) return undefined;
  return notDone(
    "OVERLOADED",
    `The agent is near its limit of ${limit} open files (ulimit -n).`,
    "Use another agent, or try again later.",
  );
}

function readLimit(): void {
  readAtMs = performance.now();
  try {
    limit = Number(
      /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1] ?? Infinity,
    );
  } catch {
    // Only Linux has that file, and reading it takes a descriptor.
  }
}
