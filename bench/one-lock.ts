/** Where the time of one lock goes: one caller and one agent, from call to return, by marks at their sockets and files. */
import { closeSync, fdatasyncSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";

import { connect } from "../dist/index.js";
import { startQuorate } from "./quorate.ts";
import { median } from "./report.ts";

/** Each step ends at the mark of this name. */
const steps = {
  "client writes": "client: checks, claim, encoding",
  "agent reads": "socket, until the agent is awake",
  block: "agent: frame, session, core, block",
  sync: "write to the page cache",
  synced: "fdatasync in a thread, and back",
  "agent writes": "agent: commit, apply, answer",
  "client reads": "socket, until the client is awake",
  return: "client: decoding, timers, promises",
};
const calls = ["acquire", "release"] as const;
const lockCount = 10_000;

type Marks = readonly (string | number)[];
/** Microseconds of the first mark of each name, from a call on. */
type Timeline = Map<string, number>;

export async function benchOneLock(folder: string): Promise<Record<string, string | number>[]> {
  const file = join(folder, "marks.json");
  const { mark, marks, stopMarking } = await import("./marks.mjs");
  const preload = new URL(`marks.mjs?file=${encodeURIComponent(file)}`, import.meta.url);
  const cluster = await startQuorate(folder, { count: 1, nodeFlags: ["--import", preload.href] });
  const bare = openSync(join(folder, "bare"), "w");
  const bareUs: number[] = [];
  try {
    await using host = await connect({ agents: cluster.addresses });
    const { leases } = host.group().state;
    for (let count = -lockCount; count < lockCount; count++) {
      // The first half warms both processes.
      if (count === 0) marks.length = 0;
      if (count % 100 === 0) bareUs.push(...bareSyncsUs(bare));
      mark("acquire");
      const lease = await leases.acquire("one");
      mark("return");
      mark("release");
      await lease.release();
      mark("return");
    }
    await host.close();
    await cluster.end(0);
  } finally {
    stopMarking();
    closeSync(bare);
    await cluster.stop();
  }
  const all = timelines([...marks, ...(JSON.parse(readFileSync(file, "utf8")) as Marks)]);
  const row = (step: string, from: string | undefined, to: string) => {
    const us = (call: string): number =>
      median(all.filter((one) => one.has(call)).map((one) => one.get(to)! - one.get(from ?? call)!));
    return { step, ...Object.fromEntries(calls.map((call) => [call, Math.round(us(call))])) };
  };
  const ends = Object.keys(steps);
  const floor = Math.round(median(bareUs.slice(bareUs.length / 2)));
  return [
    ...Object.entries(steps).map(([end, step], at) => row(step, ends[at - 1], end)),
    row("from call to return", undefined, "return"),
    { step: "a bare fdatasync, without a thread", acquire: floor, release: floor },
  ];
}

/** One for each call that has all marks. */
function timelines(marks: Marks): readonly Timeline[] {
  const pairs = Array.from({ length: marks.length / 2 }, (_, at) => {
    return { name: marks[2 * at] as string, us: marks[2 * at + 1] as number };
  });
  const all: Timeline[] = [];
  for (const { name, us } of pairs.toSorted((a, b) => a.us - b.us)) {
    if (calls.some((call) => call === name)) all.push(new Map());
    if (all.at(-1)?.has(name) === false) all.at(-1)!.set(name, us);
  }
  return all.filter((one) => Object.keys(steps).every((name) => one.has(name)));
}

/** Each overwrites one block, as the journal does. */
function bareSyncsUs(descriptor: number): number[] {
  const block = new Uint8Array(4096).fill(1);
  return Array.from({ length: 10 }, (_, at) => {
    writeSync(descriptor, block, 0, block.length, at * block.length);
    const startedMs = performance.now();
    fdatasyncSync(descriptor);
    return (performance.now() - startedMs) * 1000;
  });
}
