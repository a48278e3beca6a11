/** Folders and the end of other processes, and what they cost. Costs come from Linux's /proc; elsewhere their columns stay empty. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

export interface ProcessCost {
  /** Since the process began, in seconds of one core. */
  readonly cpuSeconds: number;
  readonly residentMegabytes: number;
}

const clockTicksPerSecond = 100;

export function readProcessCost(pid: number): ProcessCost | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // The second field, in parentheses, may hold spaces: count from behind it.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const ticks = Number(fields[11]) + Number(fields[12]);
    const resident = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return {
      cpuSeconds: ticks / clockTicksPerSecond,
      residentMegabytes: Number(resident ?? Number.NaN) / 1024,
    };
  } catch {
    return undefined;
  }
}

/** Each process's CPU while `work` runs, in percent of one core, and its resident memory at the end. */
export async function costDuring<T>(
  pids: readonly number[],
  work: () => Promise<T>,
): Promise<{ result: T; cpuPercents: number[]; residentMegabytes: number[] }> {
  const before = pids.map(readProcessCost);
  const startedAt = performance.now();
  const result = await work();
  const seconds = (performance.now() - startedAt) / 1000;
  const after = pids.map(readProcessCost);
  return {
    result,
    cpuPercents: after.map(
      (cost, at) =>
        (((cost?.cpuSeconds ?? Number.NaN) - (before[at]?.cpuSeconds ?? Number.NaN)) / seconds) * 100,
    ),
    residentMegabytes: after.map((cost) => cost?.residentMegabytes ?? Number.NaN),
  };
}

/** Resolves once it is gone. */
export async function endProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise((resolve) => child.once("exit", resolve));
  child.kill(signal);
  await ended;
}

/**
 * Runs `work` with a new folder, and removes it. After Ctrl-C a shell does that, once our pipe has closed and the servers have had time
 * to stop. With a signal handler instead, Ctrl-C could not interrupt a simulation.
 */
export async function withFolder<T>(parent: string, work: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(parent, "quorate-bench-"));
  const cleaner = spawn("sh", ["-c", 'read line; sleep 3; rm -rf -- "$0"', folder], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  try {
    return await work(folder);
  } finally {
    cleaner.kill();
    rmSync(folder, { recursive: true, force: true });
  }
}
