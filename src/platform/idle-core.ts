/** Asks Linux whether the machine has a core to spare. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";

/** A container's CPU limit can change while it runs. But to count the cores reads several files, so we don't do it each time. */
const recountMs = 1000;
let counted = { cores: 0, atMs: Number.NEGATIVE_INFINITY };

/**
 * Whether one of our cores has nothing to run at this moment. False if we can't tell, as outside Linux. A CPU limit of cgroup v2 lowers
 * the number of cores. With v1, libuv 1.52 misses limits below one core, and does not look in `/sys/fs/cgroup/cpu`.
 */
export function hasIdleCore(): boolean {
  const nowMs = performance.now();
  try {
    if (nowMs - counted.atMs >= recountMs) counted = { cores: availableParallelism(), atMs: nowMs };
    return showsIdleCore(readFileSync("/proc/loadavg", "utf8"), counted.cores);
  } catch {
    return false;
  }
}

/**
 * The fourth field of `/proc/loadavg` begins with the number of runnable threads. Ours is one of them, so 0 means that a sandbox does
 * not count. A container may see those of the whole machine, and then miss an idle core.
 */
export function showsIdleCore(loadavg: string, cores: number): boolean {
  const runnable = Number.parseInt(loadavg.split(" ")[3] ?? "", 10);
  return runnable > 0 && runnable < cores;
}
