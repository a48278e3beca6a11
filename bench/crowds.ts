/** Many at once, with one agent: each kind of crowd at one size and at ten times that size, in turns. */
import { setTimeout as sleep } from "node:timers/promises";

import { connect, type Host } from "../dist/index.js";
import { collectGarbage } from "../test/support/collect-garbage.ts";
import type { Turns } from "./contender.ts";
import { startLoad } from "./load-process.ts";
import { startQuorate } from "./quorate.ts";
import { median } from "./report.ts";

type Figures = Readonly<Record<string, number>>;
/** The sizes, and what measures one of them. */
type Crowd = readonly [sizes: readonly number[], measure: (host: Host, size: number) => Promise<Figures>];

/** Twice the time after which each waiter asks again to keep its place. */
const lineSeconds = 4;

/** Resolves to the rows of each table, by its title. */
export async function benchCrowds(
  folder: string,
  { repeats }: Turns,
  progress: (line: string) => void,
): Promise<Record<string, Figures[]>> {
  const cluster = await startQuorate(folder, { count: 1 });
  const load = startLoad();
  const target = { kind: "quorate", endpoints: cluster.addresses } as const;
  const writes = async (): Promise<number> =>
    (await load.run({ target, workload: "put", callers: 16, seconds: lineSeconds })).perSecond;
  const crowds: Record<string, Crowd> = {
    "Callers in line for one lease, and the writes of 16 others": [
      [10, 1000, 10_000],
      async (host, size) => line(host, size, writes),
    ],
    "Callers that wait at one gate": [[1000, 10_000], async (host, size) => gate(host, size, writes)],
    "Calls of group(), each with one write and without close()": [[1000, 10_000], handles],
    "Values of 900 KB": [[100, 1000], largeValues],
    "Watches of keys that nobody writes": [[1000, 10_000], async (host, size) => watches(host, size, writes)],
  };
  const tables: Record<string, Figures[]> = {};
  try {
    // The first load warms the agent.
    await writes();
    for (const [title, [sizes, measure]] of Object.entries(crowds)) {
      const runs = sizes.map((): Figures[] => []);
      for (let repeat = 0; repeat < repeats; repeat++) {
        for (const [at, size] of sizes.entries()) {
          progress(`${title}: ${size}, ${repeat + 1}/${repeats}`);
          await using host = await connect({ agents: cluster.addresses });
          runs[at]!.push({ size, ...(await measure(host, size)) });
        }
      }
      tables[title] = runs.map(medians);
    }
  } finally {
    load.stop();
    await cluster.stop();
  }
  return tables;
}

function medians(runs: readonly Figures[]): Figures {
  const of = (column: string): number => Number(median(runs.map((run) => run[column]!)).toPrecision(3));
  return Object.fromEntries(Object.keys(runs[0]!).map((column) => [column, of(column)]));
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return (performance.now() - startedMs) / 1000;
}

/** Each caller releases the lease at once and joins the line again, so the line keeps its length. */
async function line(host: Host, size: number, writes: () => Promise<number>): Promise<Figures> {
  const { leases } = host.group().state;
  const without = await writes();
  const first = await leases.acquire("line");
  const over = new AbortController();
  let count = 0;
  const callers = Array.from({ length: size }, async () => {
    try {
      for (; ; count++) await (await leases.acquire("line", { signal: over.signal })).release();
    } catch (error) {
      if (!over.signal.aborted) throw error;
    }
  });
  while ((await leases.get("line")).waiting < size) await sleep(50);
  await first.release();
  const seconds = await secondsOf(async () => sleep(lineSeconds * 1000));
  const perSecond = count / seconds;
  const meanwhile = await writes();
  over.abort();
  await Promise.all(callers);
  return {
    "hand-overs/s": perSecond,
    "others' writes/s": meanwhile,
    "of those without a line": meanwhile / without,
  };
}

/** One caller runs the action, and the others wait for its receipt. */
async function gate(host: Host, size: number, writes: () => Promise<number>): Promise<Figures> {
  const { gates, map } = host.group().state;
  const without = await writes();
  const { promise: action, resolve: finish } = Promise.withResolvers<void>();
  const callers = Array.from({ length: size }, async () => gates.once("crowd", {}, async () => action));
  // A handle's commands keep their order, so all callers wait after this write.
  await map.put("next", 1);
  const meanwhile = await writes();
  finish();
  const seconds = await secondsOf(async () => Promise.all(callers));
  await gates.forget("crowd");
  return { "others' writes, of those without": meanwhile / without, "ms until all end": seconds * 1000 };
}

async function handles(host: Host, size: number): Promise<Figures> {
  await host.group().ready();
  const before = await keptBytes();
  const seconds = await secondsOf(async () => {
    for (let call = 0; call < size; call++) await host.group().state.map.put("handle", call);
  });
  return { "calls/s": size / seconds, "bytes kept a call": ((await keptBytes()) - before) / size };
}

async function keptBytes(): Promise<number> {
  // Finalizers run, and buffers are freed, only after the collection that finds them.
  for (let round = 0; round < 3; round++) {
    collectGarbage();
    await sleep(50);
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

async function largeValues(host: Host, size: number): Promise<Figures> {
  const { map } = host.group().state;
  const value = "x".repeat(900_000);
  const put = async (at: number): Promise<number> => map.put(`large/${at % 16}`, value);
  const inOrder = await secondsOf(async () => {
    for (let at = 0; at < size; at++) await put(at);
  });
  const atOnce = await secondsOf(async () => Promise.all(Array.from({ length: size }, (_, at) => put(at))));
  return { "one after the other/s": size / inOrder, "at once/s": size / atOnce, ratio: inOrder / atOnce };
}

/** They begin 30,000 changes back, as after a failover, and are aborted together. */
async function watches(host: Host, size: number, writes: () => Promise<number>): Promise<Figures> {
  const { map } = host.group().state;
  const without = await writes();
  const from = await map.put("other", 0);
  for (let round = 0; round < 30; round++)
    await Promise.all(Array.from({ length: 1000 }, async (_, at) => map.put(`other/${at}`, round)));
  const over = new AbortController();
  const ends = Array.from({ length: size }, async (_, at) => {
    for await (const { key } of map.watch(`quiet/${at}/`, { from, signal: over.signal }))
      throw new Error(`nobody writes ${key}`);
  });
  // The agent serves watches in their order, so this one gets its first change after the others have caught up.
  const caughtUp = await secondsOf(async () => {
    for await (const _ of map.watch("other", { from })) break;
  });
  const meanwhile = await writes();
  const seconds = await secondsOf(async () => {
    over.abort();
    await Promise.all(ends);
  });
  const next = await secondsOf(async () => map.put("next", 1));
  return {
    "ms to catch up": caughtUp * 1000,
    "others' writes, of those without": meanwhile / without,
    "ms until all end": seconds * 1000,
    "ends/s": size / seconds,
    "next write ms": next * 1000,
  };
}
