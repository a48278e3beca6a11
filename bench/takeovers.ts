/** How long clients wait when the active replica of a folder in a database ends. */
import type { ChildProcess } from "node:child_process";
import { connect, type Log, type StandardState } from "../dist/index.js";
import { startReplica } from "./database.ts";
import { startEtcd } from "./etcd.ts";
import { startPostgres } from "./postgres.ts";
import { endProcess } from "./processes.ts";
import { median } from "./report.ts";

type State = Log<StandardState>["state"];
type Work = readonly [count: number, call: (state: State, number: number) => Promise<unknown>];

interface Stage {
  readonly state: string;
  readonly fill?: Work;
  /** Runs before each takeover, and adds about 20 MB to the log. So takeovers meet logs of every length, and snapshots under way. */
  readonly load?: Work;
}

const patient = { timeoutMs: 60_000 };
const large: Work[1] = async ({ map }, number) =>
  map.put(`key/${number % 100_000}`, crypto.randomUUID().repeat(28), patient);
const small: Work[1] = async ({ map }, number) =>
  map.put(`key/${number % 1_000_000}`, crypto.randomUUID().padEnd(88, "x"), patient);
const task: Work[1] = async ({ queues }) => {
  await queues.enqueue("bench", "a task", patient);
  await (await queues.claim("bench", patient))?.acknowledge();
};

const stages: readonly Stage[] = [
  { state: "empty" },
  { state: "100,000 values of 1 KB, rewritten", fill: [100_000, large], load: [20_000, large] },
  { state: "the same, and a log of tasks", fill: [100_000, large], load: [30_000, task] },
  { state: "a million values of 90 bytes, rewritten", fill: [1_000_000, small], load: [120_000, small] },
];

export async function benchTakeovers(
  folder: string,
  repeats: number,
  progress: (line: string) => void,
): Promise<Record<string, string>[]> {
  const rows = [];
  for (const [engine, start] of Object.entries({ Postgres: startPostgres, etcd: startEtcd })) {
    for (const stage of stages) {
      progress(`takeovers: ${engine}, ${stage.state}`);
      // A new one for each stage, because nothing compacts etcd here.
      const server = await start(folder);
      const ends = [async (): Promise<unknown> => server.stop()];
      try {
        const seconds = await takeOver(server.url, stage, repeats, async (url) => startReplica(url, ends));
        rows.push({ engine, state: stage.state, ...seconds });
      } finally {
        for (const end of ends.toReversed()) await end();
      }
    }
  }
  return rows;
}

/** Seconds from the signal to the next acknowledged write: the median, and the worst. */
async function takeOver(
  url: string,
  { fill, load }: Stage,
  repeats: number,
  replica: (url: string) => Promise<ChildProcess>,
): Promise<Record<string, string>> {
  let active = await replica(url);
  await using host = await connect({ data: url });
  const { state } = host.group();
  let number = 0;
  const run = async ([count, call]: Work): Promise<unknown> => {
    const end = number + count;
    const caller = async (): Promise<void> => {
      while (number < end) await call(state, number++);
    };
    return Promise.all(Array.from({ length: 500 }, caller));
  };
  if (fill !== undefined) await run(fill);
  const row: Record<string, string> = {};
  for (const signal of ["SIGKILL", "SIGTERM"] as const) {
    const seconds: number[] = [];
    while (seconds.length < repeats) {
      const standby = await replica(url);
      if (load !== undefined) await run(load);
      const startedAt = performance.now();
      await endProcess(active, signal);
      await state.map.put("after", signal, patient);
      seconds.push((performance.now() - startedAt) / 1000);
      active = standby;
    }
    row[`${signal}, s`] = `${median(seconds).toFixed(1)} (${Math.max(...seconds).toFixed(1)})`;
  }
  return row;
}
