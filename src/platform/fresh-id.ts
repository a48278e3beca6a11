/** Ids that differ between processes, also between those that were restored from one memory snapshot. */
import { createHash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";

/**
 * 80 random bits as hexadecimal digits. A snapshot holds the state of Node's generators, so its copies draw the same numbers. We
 * also hash a random UUID from the kernel, and the time in case the kernel was copied too. Costs a few system calls.
 */
export function freshId(): string {
  const hash = createHash("sha256").update(randomBytes(16)).update(`${performance.now()} ${Date.now()}`);
  try {
    hash.update(readFileSync("/proc/sys/kernel/random/uuid"));
  } catch {
    // Not Linux, or we may not read it.
  }
  return hash.digest("hex").slice(0, 20);
}
