/** `npm run bench`: measures Quorate on this machine, where possible as a ratio to another system or to a probe (`limit.ts`). */
import { Command, InvalidArgumentError, Option } from "commander";
import { chmodSync, existsSync } from "node:fs";
import { availableParallelism, cpus, tmpdir } from "node:os";
import { wholeNumber } from "../src/cli/options.ts";
import { counted } from "../src/platform/numbers.ts";
import { benchByzantine } from "./byzantine.ts";
import { benchCoding } from "./coding.ts";
import { contender, type Measured } from "./contender.ts";
import { benchCore } from "./core.ts";
import { benchCrowds } from "./crowds.ts";
import { etcdVersion } from "./etcd.ts";
import { benchFailover, leaderFaults } from "./failover.ts";
import { benchGossip } from "./gossip.ts";
import { benchHttp, hasWrk, httpWorkloads } from "./http.ts";
import { benchIdle } from "./idle.ts";
import { benchJournal } from "./journal.ts";
import { type Absence, benchLaggard } from "./laggard.ts";
import { PaxosCore } from "../dist/paxos/index.js";
import { RaftCore } from "../dist/raft/index.js";
import { hasProbe, type LimitResult, measureLimit } from "./limit.ts";
import type { Workload } from "./load.ts";
import { benchOneLock } from "./one-lock.ts";
import { benchSideBySide, type Kind } from "./side-by-side.ts";
import { benchQuorums } from "./quorums.ts";
import { benchRedis, redisWorkloads } from "./redis.ts";
import { redisVersion } from "./redis-server.ts";
import { benchRestart } from "./restart.ts";
import { benchRolling, restartKinds } from "./rolling.ts";
import { median, table } from "./report.ts";
import { benchSimulator, simulatedLoads } from "./simulator.ts";
import { benchPlannerReal, benchPlannerSimulated } from "./planner.ts";
import { benchDatabase } from "./database.ts";
import { benchTakeovers } from "./takeovers.ts";
import { postgresPrograms } from "./postgres.ts";
import { withFolder } from "./processes.ts";

const partsToMeasure = {
  core: "three cores in one thread, without disk and network: commits a second, with Raft and with Multi-Paxos",
  journal: "records a second, beside one write and one sync in a loop",
  simulator: "simulated seconds a second, of five agents, with a process for each processor",
  cluster: "durable writes to three agent processes, beside etcd and the probe where they are installed",
  reads: "the same with linearizable reads",
  mechanisms: "durable writes with Raft and with Multi-Paxos, in turns",
  keys: "the same without keys and with them, over TLS",
  byzantine:
    "writes with PBFT among four and seven agents, beside Raft among three: on --data, and on --memory",
  quorums:
    "what quorums of other sizes save and cost, in simulated clusters of five agents; takes many minutes",
  planner:
    "what `quorate plan` predicts for each mechanism, beside the simulator and real agents; takes minutes",
  locks: "locks taken and given back, one for each caller, and then one that all of them want; beside etcd",
  redis:
    "writes, locks and tasks with one agent and with three, beside Redis and BullMQ, where it is installed",
  database: "a data folder in Postgres and in etcd, beside a disk, pg-boss and advisory locks",
  takeovers: "the time until a standby serves a data folder in Postgres or etcd, with up to 100 MB of state",
  profile: "one lock of one caller with one agent, step by step, in microseconds",
  crowds:
    "waiters for one lease or gate, handles, large values and watches, each at a size and at ten times that size",
  http: "writes and reads by HTTP, beside etcd's JSON gateway; needs etcd and wrk",
  coding: "an MCP tool call, the start of `quorate mcp`, and hooks, each beside a baseline",
  restart: "the start of `quorate get` beside Node's own, and of an agent with a million keys",
  failover:
    "the leader is killed or frozen, --kills times each: median and worst time to the next acknowledged write",
  rolling: "agents restarted in turn under load, --rounds times: the longest wait of a client for each",
  idle: "what --groups groups cost that nobody uses, on four agents",
  laggard:
    "a follower that is away for a minute under full load, stopped and then killed, and how it comes back",
  gossip:
    "how news and crashes get around in simulated fleets of up to ten thousand agents, and what those cost; redraws docs/images/gossip-*.svg",
} as const;
type Part = keyof typeof partsToMeasure;
const parts = Object.keys(partsToMeasure) as readonly Part[];

interface Options {
  readonly clients: readonly number[];
  readonly seconds: number;
  readonly repeats: number;
  readonly kills: number;
  readonly rounds: number;
  readonly groups: number;
  readonly away: number;
  readonly data: string;
  readonly memory: string;
  readonly leaseReads: boolean;
  readonly quick: boolean;
  readonly json: boolean;
}

function positive(text: string): number {
  const number = Number(text);
  if (!(number > 0 && Number.isFinite(number))) throw new InvalidArgumentError("Give a number above 0.");
  return number;
}

const count = wholeNumber(1);

const program = new Command("npm run bench --")
  .description("Measures what is fast here and now, and prints a table for each part.")
  .argument("[parts...]", `which of ${parts.join(", ")}`, [...parts])
  .addOption(
    new Option("--clients <counts>", "concurrent callers, one row each")
      .argParser((text) => text.split(",").map((one) => count(one.trim())))
      .default([1, 16, 64, 256, 1000], "1,16,64,256,1000"),
  )
  .option("--seconds <n>", "how long each measurement runs", positive, 2)
  .option("--repeats <n>", "measurements of each kind; the median counts", count, 5)
  .option("--kills <n>", "kills of the leader for failover", count, 20)
  .option("--rounds <n>", "rounds of restarts for rolling", count, 10)
  .option("--groups <n>", "groups that nobody uses", count, 1000)
  .option("--away <s>", "how long a follower is away, at least", positive, 60)
  .option("--data <folder>", "where data folders are made: the disk that is measured", tmpdir())
  .option("--memory <folder>", "a folder that is on no disk", "/dev/shm")
  .option("--lease-reads", "reads: our agents read by lease", false)
  .option("--quick", "gossip: no more than a thousand agents, fewer runs, no pictures", false)
  .option("--json", "results as JSON", false)
  .addHelpText("after", () => {
    const lines = Object.entries(partsToMeasure).map(([part, what]) => `  ${part.padEnd(10)} ${what}`);
    return `\nParts:\n${lines.join("\n")}\n\nExamples:\n  npm run bench -- failover --kills 5\n  npm run bench -- cluster --clients 1,64 --seconds 2`;
  })
  .action(async (chosen: readonly string[], options: Options) => {
    const unknown = chosen.find((part) => !parts.includes(part as Part));
    if (unknown !== undefined) program.error(`There is no part ${unknown}. Choose from ${parts.join(", ")}.`);
    await withFolder(options.data, async (folder) => run(chosen as readonly Part[], folder, options));
  });

const results: Record<string, unknown> = {};

async function run(chosen: readonly Part[], folder: string, options: Options): Promise<void> {
  const say = (line: string): void => {
    if (!options.json) console.log(line);
  };
  say(
    `Node ${process.version}, ${cpus().length} × ${cpus()[0]?.model ?? "unknown"}; etcd ${etcdVersion() ?? "not installed"}`,
  );
  for (const measure of parts.flatMap((part) => (chosen.includes(part) ? measures[part] : []))) {
    const text = await measure(folder, options);
    progress("");
    if (text !== "") say(text);
  }
  if (options.json) console.log(JSON.stringify(results, undefined, 2));
}

type Measure = (folder: string, options: Options) => string | Promise<string>;

/** Each part runs these functions in order, and prints their tables. */
const measures: Readonly<Record<Part, readonly Measure[]>> = {
  core: [(_, options) => core(options)],
  journal: [journal],
  simulator: [simulator],
  cluster: [async (folder, options) => cluster(folder, "put", options)],
  reads: [async (folder, options) => cluster(folder, "get", options)],
  mechanisms: [async (folder, options) => sideBySide(folder, "mechanisms", options)],
  keys: [async (folder, options) => sideBySide(folder, "keys", options)],
  byzantine: [
    async (folder, options) => byzantine(folder, true, options),
    async (_, options) =>
      existsSync(options.memory)
        ? withFolder(options.memory, async (folder) => byzantine(folder, false, options))
        : "",
  ],
  quorums: [quorums],
  planner: [
    () =>
      table(
        "The planner beside the simulator",
        (results["planner, simulated"] = benchPlannerSimulated(progress)),
      ),
    async (folder) =>
      table(
        "The planner beside real agents",
        (results["planner"] = await benchPlannerReal(folder, progress)),
      ),
  ],
  locks: [
    async (folder, options) => cluster(folder, "lock", options),
    async (folder, options) => cluster(folder, "handOver", options),
  ],
  redis: [redis],
  database: [withDatabases(database)],
  takeovers: [withDatabases(takeovers)],
  profile: [
    async (folder) =>
      table("One lock from call to return: medians in µs", (results["profile"] = await benchOneLock(folder))),
  ],
  crowds: [crowds],
  http: [http],
  coding: [
    async (folder) =>
      table(
        "Tools and hooks of coding agents: medians in ms",
        (results["coding"] = await benchCoding(folder)),
      ),
  ],
  restart: [
    async (folder, options) =>
      table("Starts: medians", (results["restart"] = await benchRestart(folder, options, progress))),
  ],
  failover: [failover],
  rolling: [rolling],
  idle: [idle],
  laggard: [
    async (folder, options) => laggard(folder, "stopped", options),
    async (folder, options) => laggard(folder, "killed", options),
  ],
  gossip: [(_, options) => gossip(options)],
};

function core(options: Options): string {
  const rows = [1, 16, 64, 256].map((batch) => {
    progress(`core: batches of ${batch}`);
    const runs = Array.from({ length: options.repeats }, () => ({
      raft: benchCore(RaftCore, batch, options.seconds),
      paxos: benchCore(PaxosCore, batch, options.seconds),
    }));
    return {
      "entries a batch": batch,
      "Raft commits/s": Math.round(median(runs.map(({ raft }) => raft))),
      "Multi-Paxos commits/s": Math.round(median(runs.map(({ paxos }) => paxos))),
    };
  });
  results["core"] = rows;
  return table("Core alone: three members in one thread, no disk, no network", rows);
}

async function journal(folder: string, options: Options): Promise<string> {
  const rows = [];
  for (const batch of [1, 16, 64, 256]) {
    progress(`journal: batches of ${batch}`);
    const runs = [];
    for (let repeat = 0; repeat < options.repeats; repeat++)
      runs.push(await benchJournal(folder, batch, options.seconds));
    rows.push({
      "records a sync": batch,
      "records/s": Math.round(median(runs.map((one) => one.recordsPerSecond))),
      "bare loop": Math.round(median(runs.map((one) => one.bareRecordsPerSecond))),
      ratio: median(runs.map((one) => one.ofBare)).toFixed(2),
    });
  }
  results["journal"] = rows;
  return table(
    "Journal alone: 300-byte records, fdatasync; beside one write and one fdatasync in a loop",
    rows,
  );
}

/** Enough seeds for half a minute: a process runs at a third of its speed for the seven seconds that V8 takes to optimize it. */
const simulatedSeeds = { light: 60, swarm: 200 } as const;

async function simulator(): Promise<string> {
  const rows = [];
  for (const load of Object.keys(simulatedLoads) as (keyof typeof simulatedLoads)[]) {
    progress(`simulator: ${load}`);
    const perSecond = await benchSimulator(load, simulatedSeeds[load]);
    rows.push({ load, runs: simulatedSeeds[load], "simulated s/s": Math.round(perSecond) });
  }
  results["simulator"] = rows;
  return table(`Simulated clusters of five agents, ${availableParallelism()} processes`, rows);
}

type ClusterWorkload = Exclude<Workload, "task" | "worker">;

const workloads: Readonly<Record<ClusterWorkload, string>> = {
  put: "Durable writes of 256 bytes, fsync on every member",
  get: "Linearizable reads",
  lock: "Locks taken and given back, each caller its own",
  handOver: "One lock that all callers want, from hand to hand",
};

/**
 * Quorate, etcd and the probe take turns of a few seconds, because the machine's speed drifts. We take a ratio in each
 * round, and report their median.
 */
async function cluster(folder: string, workload: ClusterWorkload, options: Options): Promise<string> {
  progress(`${workload}: three agents start`);
  await using ours = await contender("quorate", folder, { flags: flagsOf(options) });
  await using peer = etcdVersion() === undefined ? undefined : await contender("etcd", folder);
  const rows = [];
  for (const callers of options.clients) rows.push(await inTurns(callers));
  results[workload] = rows;
  return table(`${workloads[workload]}: three processes on loopback, one client process`, rows);

  async function inTurns(callers: number): Promise<Record<string, string | number>> {
    const rounds: { mine: Measured; theirs: Measured | undefined; limit: LimitResult | undefined }[] = [];
    for (let repeat = 0; repeat < options.repeats; repeat++) {
      progress(`${workload}: ${counted(callers, "caller")}, ${repeat + 1}/${options.repeats}`);
      // The disk is still busy after the probe, so the contenders take turns in coming right after it, too.
      const theirsFirst =
        repeat % 2 === 1 ? await peer?.measure(workload, callers, options.seconds) : undefined;
      const mine = await ours.measure(workload, callers, options.seconds);
      const theirs = theirsFirst ?? (await peer?.measure(workload, callers, options.seconds));
      // The probe only writes. For reads, we compare with its writes without a sync.
      const hasLimit = hasProbe("raft") && (workload === "put" || workload === "get");
      const limit = hasLimit
        ? await measureLimit("raft", folder, callers, options.seconds, workload === "put")
        : undefined;
      rounds.push({ mine, theirs, limit });
    }
    type Round = (typeof rounds)[number];
    const of = (field: (round: Round) => number | undefined): number =>
      median(rounds.map((round) => field(round) ?? Number.NaN));
    return {
      callers,
      "ops/s": Math.round(of(({ mine }) => mine.perSecond)),
      "p50 ms": of(({ mine }) => mine.p50Ms).toFixed(2),
      "p99 ms": of(({ mine }) => mine.p99Ms).toFixed(2),
      "cpu % (3)": Math.round(of(({ mine }) => mine.cpuPercent)),
      "client %": Math.round(of(({ mine }) => mine.clientCpuPercent)),
      "MB max": Math.round(of(({ mine }) => mine.residentMegabytes)),
      "etcd ops/s": Math.round(of(({ theirs }) => theirs?.perSecond)),
      "etcd p50": of(({ theirs }) => theirs?.p50Ms).toFixed(2),
      "etcd p99": of(({ theirs }) => theirs?.p99Ms).toFixed(2),
      "× etcd": of(({ mine, theirs }) => theirs && mine.perSecond / theirs.perSecond).toFixed(1),
      "of probe": of(({ mine, limit }) => limit && mine.perSecond / limit.perSecond).toFixed(2),
      "p50 × probe": of(({ mine, limit }) => limit && mine.p50Ms / limit.p50Ms).toFixed(1),
      "p99 × probe": of(({ mine, limit }) => limit && mine.p99Ms / limit.p99Ms).toFixed(1),
    };
  }
}

const pairs = {
  mechanisms: [
    ["Raft", { mechanism: "raft" }],
    ["Multi-Paxos", { mechanism: "paxos" }],
  ],
  keys: [
    ["plain", {}],
    ["TLS", { hasKeys: true }],
  ],
} as const satisfies Record<string, readonly [Kind, Kind]>;

async function sideBySide(folder: string, part: keyof typeof pairs, options: Options): Promise<string> {
  const pair = pairs[part];
  const rows = await benchSideBySide(folder, pair, options, progress);
  results[part] = rows;
  const [[usual], [other]] = pair;
  return table(`Durable writes, three processes on loopback: ${other} beside ${usual}, in turns`, rows);
}

async function byzantine(folder: string, isDurable: boolean, options: Options): Promise<string> {
  const rows = await benchByzantine(folder, isDurable, options, progress);
  const place = isDurable ? "durable" : "in memory";
  results[`byzantine, ${place}`] = rows;
  return table(
    `Writes with PBFT, ${place}, processes on loopback: four agents and seven, beside Raft among three`,
    rows,
  );
}

function withDatabases(part: typeof database): typeof database {
  return async (folder, options) => {
    if (postgresPrograms() === undefined || etcdVersion() === undefined)
      return skipped("Postgres or etcd is not installed.");
    // Postgres runs as another user.
    chmodSync(folder, 0o755);
    return part(folder, options);
  };
}

async function database(folder: string, options: Options): Promise<string> {
  const { rates, idle: unused } = (results["database"] = await benchDatabase(folder, options, progress));
  return [table("A data folder in a database", rates), table("Idle in Postgres, a second", unused)].join(
    "\n",
  );
}

async function takeovers(folder: string, { repeats }: Options): Promise<string> {
  return table(
    "Takeovers: median (worst)",
    (results["takeovers"] = await benchTakeovers(folder, repeats, progress)),
  );
}

async function redis(folder: string, options: Options): Promise<string> {
  if (redisVersion() === undefined) return skipped("redis-server is not installed.");
  const rows = await benchRedis(folder, options, progress);
  results["redis"] = rows;
  const titles = Object.entries(redisWorkloads) as [keyof typeof redisWorkloads, string][];
  const durability =
    "Our agents sync each write before they answer, and so does Redis (appendfsync always).\n";
  return [durability, ...titles.map(([workload, title]) => table(title, rows[workload]))].join("\n");
}

async function crowds(folder: string, options: Options): Promise<string> {
  const tables = await benchCrowds(folder, options, progress);
  results["crowds"] = tables;
  return Object.entries(tables)
    .map(([title, rows]) => table(title, rows))
    .join("\n");
}

async function http(folder: string, options: Options): Promise<string> {
  if (etcdVersion() === undefined || !hasWrk()) return skipped("etcd or wrk is not installed.");
  const rows = await benchHttp(folder, options, progress);
  results["http"] = rows;
  const titles = Object.entries(httpWorkloads) as [keyof typeof httpWorkloads, string][];
  return titles.map(([workload, title]) => table(title, rows[workload])).join("\n");
}

function quorums(): string {
  const sizes = [1, 2, 3, 4, 5].map((replication) => [replication, Math.max(3, 6 - replication)] as const);
  const rows = sizes.map(([replication, election]) => {
    const { p50Ms, p99Ms, servedShare } = benchQuorums(replication, election, progress);
    return {
      "to decide": replication,
      "to elect": election,
      "p50 ms": p50Ms.toFixed(1),
      "p99 ms": p99Ms.toFixed(1),
      "served %": Math.round(servedShare * 100),
    };
  });
  results["quorums"] = rows;
  return table(
    "Quorums of five agents: how long a write takes, and how much of the time they serve while agents come and go",
    rows,
  );
}

/** On stderr, so that it shows with `--json`, too. */
function skipped(why: string): string {
  console.error(why);
  return "";
}

function flagsOf({ leaseReads }: Options): string[] {
  return leaseReads ? ["--lease-reads"] : [];
}

async function failover(folder: string, options: Options): Promise<string> {
  const rows = [];
  for (const [fault, signal] of Object.entries(leaderFaults)) {
    const gaps = await benchFailover(folder, signal, options.kills, (done, ms) =>
      progress(`failover: ${fault} ${done}/${options.kills}, ${Math.round(ms)} ms`),
    );
    const [medianMs, worstMs] = [median(gaps), Math.max(...gaps)].map(Math.round);
    rows.push({ leader: fault, kills: gaps.length, "median ms": medianMs!, "worst ms": worstMs! });
  }
  results["failover"] = rows;
  return table("From the leader's fault to the next acknowledged write", rows);
}

async function rolling(folder: string, options: Options): Promise<string> {
  const gaps = await benchRolling(folder, options.rounds, (done) =>
    progress(`rolling: round ${done}/${options.rounds}`),
  );
  const rows = restartKinds.map((kind) => ({
    "who ends": kind,
    times: gaps[kind].length,
    "median ms": Math.round(median(gaps[kind])),
    "worst ms": Math.round(Math.max(...gaps[kind])),
  }));
  results["rolling"] = rows;
  return table("The longest wait of a client that decides one number after the other", rows);
}

/** Linux counts CPU time in ticks of 10 ms, so an idle agent needs a long measurement. */
const idleSecondsMin = 20;

async function idle(folder: string, options: Options): Promise<string> {
  const seconds = Math.max(options.seconds, idleSecondsMin);
  const one = await benchIdle(folder, options.groups, seconds, progress);
  const rows = [
    {
      groups: options.groups,
      "s until all sleep": one.secondsToSleep.toFixed(1),
      "cpu % (4)": one.cpuPercent.toFixed(2),
      "MB max": Math.round(one.residentMegabytesMax),
      "first write ms": one.firstWriteMs.toFixed(2),
      "second write ms": one.secondWriteMs.toFixed(2),
    },
  ];
  results["idle"] = rows;
  return table("Groups that nobody uses: four agents, each group on three or four of them", rows);
}

async function laggard(folder: string, absence: Absence, options: Options): Promise<string> {
  const one = await benchLaggard(folder, absence, options.away, progress);
  const rows = one.phases.map((phase) => ({
    follower: phase.phase,
    s: Math.round(phase.seconds),
    "writes/s": Math.round(phase.writesPerSecond),
    "p50 ms": phase.p50Ms.toFixed(1),
    "p99 ms": phase.p99Ms.toFixed(1),
    "worst ms": Math.round(phase.maxMs),
    "leader MB": Math.round(phase.leaderMegabytesMax),
    "follower MB": Math.round(phase.followerMegabytesMax),
    "leader's disk MB": Math.round(phase.leaderDiskMegabytesMax),
  }));
  results[`laggard, ${absence}`] = one;
  const what = `A follower ${absence} for at least ${options.away} s while 4 KB values are written`;
  const missed = `it missed ${Math.round(one.missedMegabytes)} MB`;
  const got = `got snapshots: ${one.snapshots}, of ${Math.round(one.stateMegabytes)} MB`;
  return table(`${what}: ${missed}, ${got}`, rows);
}

function gossip({ quick }: Options): string {
  const { text, rows, isOverBudget } = benchGossip(quick ? "quick" : "full", progress);
  results["gossip"] = rows;
  if (isOverBudget) process.exitCode = 1;
  return text;
}

function progress(line: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001b[K${line}`);
  else if (line !== "") process.stderr.write(`${line}\n`);
}

await program.parseAsync();
