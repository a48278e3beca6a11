/** What the planner predicts for each mechanism, beside the simulator and beside real agents on this machine. */
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Host } from "../dist/index.js";
import { Prng } from "../src/core/prng.ts";
import { gossipProfiles } from "../src/gossip/index.ts";
import type { Measured } from "../src/planner/index.ts";
import { gossipSpread } from "../src/planner/latency.ts";
import { type CountedAgents, startCounted } from "./planner-counted.ts";
import {
  type Compared,
  drawYeses,
  judgement,
  type Opinions,
  planned,
  risksBeside,
  type Steps,
  timesBeside,
} from "./planner-figures.ts";
import { simulatedGossip, simulatedLog, simulatedOpinions, simulatedPbft } from "./planner-simulated.ts";
import { program, startQuorate } from "./quorate.ts";

type Row = Record<string, string>;
type Call = () => Promise<unknown>;

/** The same group twice: as processes, for times and risks, and in this process, where we can count messages. */
interface Twins {
  readonly processes: Clients;
  readonly inProcess: Clients;
  readonly counted: CountedAgents;
}

export function benchPlannerSimulated(progress: (line: string) => void): Row[] {
  const trials = {
    "raft, 3": () => simulatedLog({}, 2000),
    "raft, 5": () => simulatedLog({ failures: 2 }, 2000),
    "paxos, 2 of 5": () => simulatedLog({ deadlineMs: 61 }, 2000, 20),
    "pbft, 4": () => simulatedPbft(4, 1000),
    "pbft, 7": () => simulatedPbft(7, 1000),
    "gossip, 3": () => simulatedGossip(3, 500),
    "gossip, 8": () => simulatedGossip(8, 500),
    "gossip, 128": () => simulatedGossip(128, 200),
    "voting, 4 of 5": () => simulatedOpinions("voting", 6000),
    "attestation, 4 of 5": () => simulatedOpinions("attestation", 6000),
  };
  return Object.entries(trials).flatMap(([name, compare], at, all) => {
    progress(`planner, simulated ${at + 1}/${all.length}: ${name}`);
    return rowsOf(name, compare());
  });
}

export async function benchPlannerReal(folder: string, progress: (line: string) => void): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [mechanism, count] of [
    ["raft", 3],
    ["paxos", 3],
    ["pbft", 4],
  ] as const) {
    await using cluster = await startQuorate(folder, { mechanism, count, flags: ["--gossip", "lan"] });
    await using counted = await startCounted(folder, mechanism, count);
    await using processes = new Clients(cluster.addresses);
    await using inProcess = new Clients(counted.addresses);
    const twins = { processes, inProcess, counted };
    const add = async (name: string, compare: () => Promise<Compared>): Promise<void> => {
      progress(`planner: ${name}`);
      rows.push(...rowsOf(name, await compare()));
    };
    await add(`${mechanism}, ${count}`, async () => log(twins, mechanism === "pbft" ? "lies" : "crash"));
    if (mechanism !== "raft") continue;
    await add("gossip, 3", async () => gossip(twins));
    await add("voting, 4 of 5", async () => opinions(twins, "voting"));
    await add("attestation, 4 of 5", async () => opinions(twins, "attestation"));
  }
  return rows;
}

class Clients {
  readonly #addresses: readonly string[];
  readonly #hosts: Host[] = [];

  constructor(addresses: readonly string[]) {
    this.#addresses = addresses;
  }

  async open(options: Parameters<typeof connect>[0] = {}): Promise<Host> {
    const host = await connect({ agents: this.#addresses, ...options });
    this.#hosts.push(host);
    return host;
  }

  async atEachAgent(): Promise<Host[]> {
    return Promise.all(this.#addresses.map(async (at) => this.open({ agents: [at], pin: true })));
  }

  measure(): Measured {
    const agents = this.#addresses.flatMap((at) => ["--agent", at]);
    const words = [program, "plan", "--disagreement", "1", "--delay", "1", "--measure", "--json", ...agents];
    return (JSON.parse(execFileSync(process.execPath, words, { encoding: "utf8" })) as { measured: Measured })
      .measured;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#hosts.map(async (host) => host.close()));
  }
}

async function log({ processes, inProcess, counted }: Twins, faults: "lies" | "crash"): Promise<Compared> {
  const { map } = (await processes.open()).group().state;
  await timed(3000, async (value) => map.put("model", value));
  const choice = planned({ faults }, processes.measure());
  const times = await timed(2000, async (value) => map.put("model", value));
  const stale = await staleShare(
    (await processes.atEachAgent()).map((host) => host.group().state.map),
    async (to, value) => to.put("model", value),
    async (from) => (await from.get("model"))?.value,
  );
  const twin = (await inProcess.open()).group().state.map;
  return {
    ...timesBeside(choice, times),
    messages: [
      choice.messages,
      await counted.messages(100, (value) => [async () => twin.put("model", value)]),
    ],
    "disagreement %": [100 * choice.risks.disagreement, stale],
  };
}

/** The times are those until all agents have a value. */
async function gossip({ processes, inProcess, counted }: Twins): Promise<Compared> {
  const measured = processes.measure();
  const { members, messages, risks } = planned({ disagreement: 0 }, measured);
  const fleetOf = (host: Host) => host.group("load", { mechanism: "gossip" });
  const fleets = (await processes.atEachAgent()).map(fleetOf);
  const [prng, times] = [new Prng(1), [] as number[]];
  for (let value = 0; value < 100; value++) {
    await sleep(gossipProfiles.lan.gossipIntervalMs * prng.unit());
    const startedAt = performance.now();
    await prng.pick(fleets).setValue("spread", value);
    for (const fleet of fleets) while ((await fleet.getValue("spread")) !== value) await sleep(1);
    times.push(performance.now() - startedAt);
  }
  const stale = await staleShare(
    fleets,
    async (to, value) => to.setValue("load", value),
    async (from) => from.getValue("load"),
  );
  const twin = fleetOf(await inProcess.open());
  return {
    ...timesBeside(gossipSpread(members, gossipProfiles.lan, measured.roundTripMs / 2), times),
    messages: [messages, await counted.rumours(10, async (value) => twin.setValue("load", value))],
    "disagreement %": [100 * risks.disagreement, stale],
  };
}

/** We time decisions with all voters answering at once, and count messages with one answering at a time. */
async function opinions({ processes, inProcess, counted }: Twins, mechanism: Opinions): Promise<Compared> {
  const stakes = { judgement, proof: mechanism === "attestation" };
  const choice = planned(stakes, processes.measure());
  const { decision, passed } = await jury(processes, mechanism, choice.threshold!);
  const count = 2000;
  const times = await timed(count, async (number) => {
    for (const calls of decision(number)) await Promise.all(calls.map(async (call) => call()));
  });
  const twin = await jury(inProcess, mechanism, choice.threshold!, counted);
  return {
    ...timesBeside(choice, times.slice(count / 2)),
    messages: [choice.messages, await counted.messages(30, (number) => twin.decision(number).flat())],
    ...risksBeside(choice, passed),
  };
}

async function jury(clients: Clients, mechanism: Opinions, yeses: number, counted = { isReading: false }) {
  const voters = Array.from({ length: judgement.voters }, (_, at) => `v${at}`);
  const states = await Promise.all(voters.map(async (name) => (await clients.open({ name })).group().state));
  const { motions, statements } = states[0]!;
  const [prng, passed] = [new Prng(1), [] as boolean[]];
  const vote = (number: number): Steps<Call> => {
    const name = `motion-${number}`;
    const rule = { atLeast: [yeses, voters.length] } as const;
    const motion = { question: "Go?", choices: ["yes", "no"], voters, quorum: voters.length, rule };
    const count = async (): Promise<void> => {
      const { outcome } = (await motions.get(name, { at: "local" }))!;
      passed.push(outcome?.kind === "chosen" && outcome.choice === "yes");
    };
    const ballots = drawYeses(number, prng).map(
      (isYes, at) => async () => states[at]!.motions.cast(name, { choice: isYes ? "yes" : "no" }),
    );
    return [[async () => motions.open(name, motion)], ballots, [count]];
  };
  const attest = (number: number): Steps<Call> => {
    const about = { subject: { name: "release", sha256: String(number).padStart(64, "0") }, says: "clean" };
    const certify = async (): Promise<void> => {
      counted.isReading = true;
      passed.push((await statements.certify(about, { atLeast: yeses, of: voters })).kind === "certified");
      counted.isReading = false;
    };
    const answers = drawYeses(number, prng).map((isYes, at) => async () => {
      const own = states[at]!.statements;
      return isYes ? own.affirm(about) : own.deny(about, "it fails");
    });
    return [answers, [certify]];
  };
  return { decision: mechanism === "voting" ? vote : attest, passed };
}

/** Reads at every agent right after a write at one. Resolves to the percentage of stale reads. */
async function staleShare<At>(
  agents: readonly At[],
  write: (to: At, value: number) => Promise<unknown>,
  read: (from: At) => Promise<unknown>,
): Promise<number> {
  let stale = 0;
  await timed(100, async (value) => {
    await sleep(20);
    await write(agents[value % agents.length]!, value);
    stale += (await Promise.all(agents.map(read))).filter((seen) => seen !== value).length;
  });
  return stale / agents.length;
}

async function timed(count: number, call: (number: number) => Promise<unknown>): Promise<number[]> {
  const times: number[] = [];
  for (let number = 0; number < count; number++) {
    const startedAt = performance.now();
    await call(number);
    times.push(performance.now() - startedAt);
  }
  return times;
}

function rowsOf(mechanism: string, compared: Compared): Row[] {
  return Object.entries(compared).map(([figure, [predicted, found]]) => {
    const percent = found === predicted ? 0 : Math.round(100 * (found / predicted - 1));
    const [one, other] = [predicted, found].map((value) => String(Number(value.toPrecision(3))));
    return {
      mechanism,
      figure,
      predicted: one!,
      found: other!,
      difference: `${percent > 0 ? "+" : ""}${percent} %`,
    };
  });
}
