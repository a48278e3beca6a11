/** What people feel: a command's start, and the restart of an agent with a large state. */
import { execFileSync } from "node:child_process";

import { connect } from "../dist/index.js";
import type { Turns } from "./contender.ts";
import { readProcessCost } from "./processes.ts";
import { program, startQuorate } from "./quorate.ts";
import { median } from "./report.ts";

const [keys, callers] = [1_000_000, 500];
const value = "x".repeat(218);
const patient = { timeoutMs: 120_000 };

export async function benchRestart(
  folder: string,
  { repeats }: Turns,
  progress: (line: string) => void,
): Promise<Record<string, string | number>[]> {
  const cluster = await startQuorate(folder, { count: 1 });
  try {
    await using host = await connect({ agents: cluster.addresses });
    const { map } = host.group().state;
    progress("restart: writing a million keys");
    let next = 0;
    const fill = async (): Promise<void> => {
      while (next < keys) await map.put(`key/${next++}`, value, patient);
    };
    await Promise.all(Array.from({ length: callers }, fill));
    const restarts = async (signal: NodeJS.Signals): Promise<{ cpuMs: number; stopMsMax: number }> => {
      const cpu: number[] = [];
      let stopMsMax = 0;
      for (let repeat = 0; repeat < repeats; repeat++) {
        progress(`restart: ${signal}, ${repeat + 1}/${repeats}`);
        const askedMs = performance.now();
        await cluster.end(0, signal);
        stopMsMax = Math.max(stopMsMax, Math.round(performance.now() - askedMs));
        cluster.restart(0);
        await map.get(`key/${keys - 1}`, patient);
        cpu.push(1000 * (readProcessCost(cluster.pids[0]!)?.cpuSeconds ?? Number.NaN));
      }
      return { cpuMs: Math.round(median(cpu)), stopMsMax };
    };
    // In this order: the first graceful stop takes a snapshot, which leaves no log to replay.
    const killed = await restarts("SIGKILL");
    const stopped = await restarts("SIGTERM");
    const get = [program, "get", "key/1", "--agent", cluster.addresses[0]!];
    const turns = Array.from({ length: 21 }, () => ({
      node: msOf(["-e", ""]),
      get: msOf(get),
      uncached: msOf(get, { NODE_DISABLE_COMPILE_CACHE: "1" }),
    }));
    return [
      { what: "Node's own start", ms: Math.round(median(turns.map(({ node }) => node))) },
      { what: "quorate get", ms: Math.round(median(turns.map((turn) => turn.get))) },
      {
        what: "quorate get without its code cache",
        ms: Math.round(median(turns.map(({ uncached }) => uncached))),
      },
      { what: "CPU until an agent with a million keys answers, after kill -9", ms: killed.cpuMs },
      { what: "the same after a stop in good order", ms: stopped.cpuMs },
      { what: "the longest of these stops", ms: stopped.stopMsMax },
    ];
  } finally {
    await cluster.stop();
  }
}

/** Without our own environment, because `NODE_EXTRA_CA_CERTS` there would triple each start. */
function msOf(args: readonly string[], env = {}): number {
  const startedMs = performance.now();
  execFileSync(process.execPath, args, { env });
  return performance.now() - startedMs;
}
