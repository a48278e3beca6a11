/**
 * Whether gossip is as fast as it can be: fleets of up to ten thousand production cores in one process, beside an independent simulation of the
 * same algorithms; what Lifeguard is good for; and what so large a fleet costs here.
 */
import { Prng } from "../src/core/index.ts";
import { gossipProfiles } from "../src/gossip/index.ts";
import { SimulatedFleet } from "../src/simulator/fleet/fleet.ts";
import {
  crashes,
  falseFailures,
  spreadUpdates,
  gossipOnly,
  type CrashDetection,
  type UpdateSpread,
} from "../src/simulator/fleet/test-measures.ts";
import { fullRoster, spreadInRounds } from "../src/simulator/fleet/test-rounds.ts";
import { drawSpread, type Measured } from "./gossip-pictures.ts";
import { beside, losses, processes, references, type Loss, type Size } from "./gossip-reference.ts";
import { mean, median, table } from "./report.ts";

type Progress = (line: string) => void;
type Row = Record<string, number | string>;

export interface GossipMeasured {
  readonly text: string;
  readonly rows: Readonly<Record<string, readonly Row[]>>;
  /** Ten thousand agents took more time or memory than they may. */
  readonly isOverBudget: boolean;
}

const timings = gossipProfiles.lan;

/** `quick` leaves out the ten thousand and the pictures, and has a fifth of the runs. */
export function benchGossip(extent: "full" | "quick", progress: Progress): GossipMeasured {
  const isQuick = extent === "quick";
  const sizes: readonly Size[] = isQuick ? [128, 1000] : [128, 1000, 10000];
  const part = isQuick ? 0.2 : 1;
  // First, before our other fleets fill the heap. Run this part alone, since the planner's part has fleets, too.
  const budget = isQuick ? undefined : measureBudget(progress);
  const fleets = sizes.flatMap((size) => losses.map((loss) => ({ size, loss })));
  const waves = fleets.map(({ size, loss }) => measureNews(size, loss, part, progress));
  const deaths = fleets.map(({ size, loss }) => measureCrashes(size, loss, part, progress));
  if (!isQuick) drawSpread(waves, deaths);
  const rows = {
    rounds: sizes.flatMap((size) => measureRounds(size, part, progress)),
    news: waves.map(newsRow),
    crashes: deaths.map(crashRow),
    overload: measureOverload(isQuick ? 5 : 20, progress),
    ...(budget && { budget: [budget.row] }),
  };
  const text = Object.entries(rows).map(([kind, some]) => table(titles[kind as keyof typeof titles], some));
  return { text: [...text, notes].join("\n"), rows, isOverBudget: budget?.isOver ?? false };
}

const titles = {
  rounds: "A rumour in rounds: how many until all know, and how often each agent told it. Ours / reference",
  news: "News, by rumours alone: seconds until so many know. Ours / reference",
  crashes: "One agent crashes: seconds since then, medians. Ours / reference",
  overload:
    "128 agents, some of them overloaded: how often an agent declared a healthy one dead, in two minutes",
  budget: "Ten thousand agents in one process, for 60 simulated seconds",
};

const notes = `
* differs by more than 5 %, among 10,000 by more than 10 %. Of the first suspicion the reference has medians of few runs. A crashed agent is
asked after 1 s × Exp(1), and suspected 1 s later: a median of 1.69 s in any fleet. Where datagrams get lost it is less, since some agents
have asked it just before, and their answer was lost; the reference seems to have no questions from before the crash.`;

// ── what is measured ──

const roundTrials: Readonly<Record<Size, number>> = { 128: 2000, 1000: 300, 10000: 30 };

function measureRounds(size: Size, part: number, progress: Progress): Row[] {
  const random = new Prng(1);
  const roster = fullRoster(size);
  return processes.map(({ calls, fanout }, place) => {
    progress(`gossip: ${calls} in rounds, ${size} agents`);
    const trials = Array.from({ length: roundTrials[size] * part }, () =>
      spreadInRounds(roster, calls, fanout, random),
    );
    const [rounds, sends] = references[size].rounds[place] ?? [];
    return {
      agents: size,
      "they call": `${calls}, ${fanout}`,
      rounds: beside(size, mean(trials.map((spread) => spread.rounds)), rounds),
      "told by each": beside(size, mean(trials.map((spread) => spread.sendsPerAgent)), sends),
    };
  });
}

const waveCounts: Readonly<Record<Size, number>> = { 128: 1000, 1000: 100, 10000: 12 };

function measureNews(size: Size, loss: Loss, part: number, progress: Progress): Measured<UpdateSpread> {
  const count = waveCounts[size] * part;
  const all: UpdateSpread[] = [];
  progress(`gossip: news, ${size} agents`);
  for (const wave of spreadUpdates(
    { seed: 1, count: size, loss, encoded: 0, timings: gossipOnly(timings) },
    count,
  )) {
    all.push(wave);
    if (all.length % (count / 4) === 0) progress(`gossip: news, ${size} agents, ${all.length}/${count}`);
  }
  return { size, loss, all };
}

/** How many fleets we simulate, and how many agents crash in each, one after the other. */
const crashCounts: Readonly<Record<Size, { readonly fleets: number; readonly crashes: number }>> = {
  128: { fleets: 400, crashes: 1 },
  1000: { fleets: 4, crashes: 40 },
  10000: { fleets: 1, crashes: 12 },
};

function measureCrashes(size: Size, loss: Loss, part: number, progress: Progress): Measured<CrashDetection> {
  const counts = crashCounts[size];
  const fleets = Math.ceil(counts.fleets * part);
  const all: CrashDetection[] = [];
  for (let seed = 1; seed <= fleets; seed++) {
    if ((seed - 1) % Math.ceil(fleets / 4) === 0)
      progress(`gossip: crashes, ${size} agents, ${seed}/${fleets}`);
    // The fleet still has `size` agents at the last crash. A smaller one would retransmit each update less often (`sendsMax`).
    const count = size + counts.crashes - 1;
    all.push(...crashes({ seed, count, loss, encoded: 0, timings }, counts.crashes));
  }
  return { size, loss, all };
}

const slowCounts = [1, 4, 16];

function measureOverload(runs: number, progress: Progress): Row[] {
  return slowCounts.map((slowCount) => {
    progress(`gossip: ${slowCount} of 128 agents are overloaded`);
    const [plain, lifeguard] = (["plain", "lifeguard"] as const).map((suspecting) => {
      const seeds = Array.from({ length: runs }, (_, place) => place + 1);
      return mean(
        seeds.map((seed) =>
          falseFailures({ seed, count: 128, encoded: 0, timings, suspecting, slowCount, seconds: 120 }),
        ),
      );
    }) as [number, number];
    return {
      overloaded: slowCount,
      "plain SWIM": plain.toFixed(1),
      ours: lifeguard.toFixed(1),
      // We have so few false failures that a larger ratio would be noise.
      "times fewer": plain > 1000 * lifeguard ? "> 1,000" : Math.round(plain / lifeguard),
    };
  });
}

// ── what it costs ──

const budgetOf = { seconds: 60, megabytes: 2048, kilobytesPerAgent: 150 };

function measureBudget(progress: Progress): { readonly row: Row; readonly isOver: boolean } {
  const count = 10_000;
  const megabytes = (): number => process.memoryUsage().rss / 2 ** 20;
  const [before, begun] = [megabytes(), process.cpuUsage()];
  let most = 0;
  progress(`gossip: ${count} agents begin`);
  const fleet = new SimulatedFleet({ seed: 1, count, timings });
  for (let second = 1; second <= 60; second++) {
    if (second % 10 === 0) progress(`gossip: ${count} agents, ${second}/60 s`);
    fleet.run(second * 1000);
    most = Math.max(most, megabytes());
  }
  const { user, system } = process.cpuUsage(begun);
  const seconds = (user + system) / 1_000_000;
  const kilobytesPerAgent = ((most - before) * 1024) / count;
  const row = {
    "CPU s": `${seconds.toFixed(0)} of ${budgetOf.seconds}`,
    MB: `${most.toFixed(0)} of ${budgetOf.megabytes}`,
    "KB an agent": `${kilobytesPerAgent.toFixed(0)} of ${budgetOf.kilobytesPerAgent}`,
    "messages/s an agent": (fleet.sent / count / 60).toFixed(2),
  };
  const isOver =
    seconds > budgetOf.seconds || most > budgetOf.megabytes || kilobytesPerAgent > budgetOf.kilobytesPerAgent;
  return { row, isOver };
}

// ── the tables ──

function newsRow({ size, loss, all }: Measured<UpdateSpread>): Row {
  const [half, most, last] = references[size].news[loss];
  const secondsTo = (share: number): number =>
    median(all.map(({ heardMs }) => heardMs[Math.ceil(share * size) - 2] ?? Number.POSITIVE_INFINITY)) / 1000;
  return {
    agents: size,
    "loss %": loss * 100,
    half: beside(size, secondsTo(0.5), half),
    "99 %": beside(size, secondsTo(0.99), most),
    all: beside(size, median(all.map(({ heardMs }) => (heardMs.at(-1) ?? 0) / 1000)), last),
    "missed by": mean(all.map(({ heardMs }) => size - 1 - heardMs.length)).toFixed(2),
    "told by each": mean(all.map(({ sendsPerAgent }) => sendsPerAgent)).toFixed(1),
  };
}

function crashRow({ size, loss, all }: Measured<CrashDetection>): Row {
  const [suspected, failed, known, sends] = references[size].crashes[loss];
  const medianOf = (ms: (crash: CrashDetection) => number | undefined): number =>
    median(all.map((crash) => (ms(crash) ?? Number.POSITIVE_INFINITY) / 1000));
  return {
    agents: size,
    "loss %": loss * 100,
    "first suspects": beside(
      size,
      medianOf(({ suspectedMs }) => suspectedMs),
      suspected,
    ),
    "dead for the first": beside(
      size,
      medianOf(({ failedMs }) => failedMs[0]),
      failed,
    ),
    "for all": beside(
      size,
      medianOf(({ failedMs }) => failedMs.at(-1)),
      known,
    ),
    "told by each": beside(size, mean(all.map(({ sendsPerAgent }) => sendsPerAgent)), sends),
  };
}
