/** Runs a gossip fleet with random faults from a seed, and waits until it agrees. */
import { Prng, runToEnd, type Address, type Steps } from "../../core/index.ts";
import { gossipProfiles, type GossipEvent } from "../../gossip/index.ts";
import { exchangeMs } from "../../gossip/timings.ts";
import { RunningHash } from "../tracing/running-hash.ts";
import { failureWithStory, type ToldFailure } from "../tracing/failure-report.ts";
import { Violation } from "../violation.ts";
import { streamOf } from "../world/streams.ts";
import { ageing, ageingForgetMs, ageingNote } from "./ageing.ts";
import { SimulatedFleet, type FleetAgent } from "./fleet.ts";
import { disagreements, MemberWatch } from "./member-watch.ts";
import { ReadWatch } from "./read-watch.ts";
import { ValueWatch } from "./value-watch.ts";
import type { TraceSink } from "../tracing/trace.ts";

/** Anything that is not chosen is drawn from the seed. */
export interface FleetChoices {
  readonly seed: number;
  readonly agents?: number | undefined;
  /** Number of faults. */
  readonly steps?: number | undefined;
  readonly trace?: TraceSink | undefined;
}

/** Counts of a run, which can be added up. */
export interface FleetStormCounts {
  readonly simulatedSeconds: number;
  readonly messages: number;
  readonly steps: number;
  readonly restarts: number;
  /** Time from the end of the faults until all agents agreed. */
  readonly calmSeconds: number;
}

export interface FleetResult {
  readonly seed: number;
  readonly agents: number;
  readonly counts: FleetStormCounts;
  /** Covers the whole run. The same seed has the same hash. */
  readonly hash: string;
  /** Its `agents` are the first disagreements. */
  readonly failure?: ToldFailure;
}

/** Limit for agreement. Suspicion timeouts may be long, and the two sides of a partition may have to find each other first. */
const calmMsMax = 300_000;
const calmStepMs = 500;
/** Longest delay of messages from before the end of the faults. */
const onTheWayMs = 1000;
/** After this time an agreed fleet has no more updates to send. */
const quietMs = 15_000;

export function playFleet(choices: FleetChoices): FleetResult {
  return runToEnd(playingFleet(choices));
}

/** In steps, because a large fleet takes minutes. */
export function* playingFleet(choices: FleetChoices): Steps<FleetResult> {
  const stormy = new StormyFleet(choices);
  let failure: ToldFailure | undefined;
  try {
    yield* stormy.storm();
    yield* stormy.calm();
    if (stormy.ages) yield* stormy.age();
  } catch (error) {
    failure = failureWithStory(error, stormy.disagreements(), stormy.story);
  }
  const result = stormy.result();
  stormy.fleet.trace?.end(result.hash, failure);
  return { ...result, ...(failure && { failure }) };
}

class StormyFleet {
  readonly fleet: SimulatedFleet;
  readonly story: string[] = [];
  readonly values: ValueWatch = new ValueWatch();
  readonly ages: boolean;
  readonly #seed: number;
  readonly #random: Prng;
  readonly #steps: number;
  readonly #watch: MemberWatch;
  readonly #reads = new ReadWatch();
  readonly #exchangeMs: number;
  readonly #hash = new RunningHash();
  /** Agents that once started in an old generation. */
  readonly #behind = new Set<FleetAgent>();
  /** All agents have agreed on the members. */
  #isSettled = false;
  #restarts = 0;
  #calmMs = 0;

  constructor({ seed, agents, steps, trace }: FleetChoices) {
    const random = new Prng(seed);
    const count = agents ?? random.pick([2, 3, 5, 5, 8, 13, 20, 33, 60]);
    const profile = gossipProfiles[random.pick(["local", "lan"] as const)];
    // Hours of a large fleet take too long, and a storm of many steps could outlast `ageingForgetMs`.
    this.ages = count <= 5 && steps === undefined && seed % 4 === 0;
    const timings = this.ages ? { ...profile, forgetMs: ageingForgetMs } : profile;
    this.#seed = seed;
    this.#random = random;
    this.#steps = steps ?? random.between(1, 30);
    this.#watch = new MemberWatch(timings, count);
    this.#exchangeMs = exchangeMs(timings.exchangeIntervalMs, count);
    this.fleet = new SimulatedFleet({
      seed,
      count,
      timings,
      trace,
      knowEachOther: random.chance(0.8),
      encoded: random.pick([0, 0.01, 1]),
      onEvent: (agent, event, now) => {
        for (const number of [now, agent.place, event.kind.length]) this.#hash.add(number);
        this.#watch.event(agent, event, this.fleet);
        if (this.#isSettled) this.#checkNoChange(agent, event);
        this.values.event(agent, event, this.fleet);
        this.#reads.event(agent, event, this.fleet);
      },
      onSend: (agent, message, now) => this.#watch.send(agent, message, now),
    });
  }

  result(): FleetResult {
    const { agents, nowMs, sent: messages } = this.fleet;
    for (const number of [messages, nowMs]) this.#hash.add(number);
    return {
      seed: this.#seed,
      agents: agents.length,
      counts: {
        simulatedSeconds: nowMs / 1000,
        messages,
        steps: this.#steps,
        restarts: this.#restarts,
        calmSeconds: this.#calmMs / 1000,
      },
      hash: this.#hash.digest(),
    };
  }

  *storm(): Steps<void> {
    const { fleet } = this;
    const random = this.#random;
    yield* fleet.running(random.pick([0, 1000, 10_000]));
    if (streamOf(this.#seed, "features").chance(0.25))
      yield* writeInTwoLives(this, random.pick(fleet.agents), random);
    for (let step = 0; step < this.#steps; step++) {
      yield* random.pick(faults)(this, random.pick(fleet.agents), random) ?? [];
      yield* fleet.running(fleet.nowMs + random.pick([0, 10, 300, 1000, 3000, 10_000]));
    }
  }

  /** Ends the faults: leaving agents stop, hanging ones resume. Agents that are down stay down, except the fleet's first agent. */
  *calm(): Steps<void> {
    const { fleet } = this;
    this.note("all is calm");
    fleet.heal();
    Object.assign(fleet, calmNetwork);
    for (const agent of fleet.agents) agent.clockErrorMs = 0;
    for (const agent of fleet.agents) if (agent.core.membership.isLeaving) this.crash(agent);
    const [first, ...others] = fleet.agents;
    if (!first!.isPresent) this.restart(first!);
    const hanging = fleet.agents.map(({ stalledUntil }) => stalledUntil - fleet.now.monotonic);
    yield* fleet.running(fleet.nowMs + Math.max(0, ...hanging) / 1000 + onTheWayMs);
    // Some agents may have joined through one that knew no others, and an agent that counts as left is never looked for.
    const strangers = others.filter((agent) => {
      const known = agent.core.membership.roster.get(first!.id)?.kind;
      return agent.isPresent && (known === undefined || known === "left");
    });
    const seeds = strangers.map(({ address }) => address);
    fleet.act(first!, (core, now, out) => core.join(seeds, now, out));
    const began = fleet.nowMs;
    yield* this.#runUntilAgreed(began);
    this.#calmMs = fleet.nowMs - began;
    // A probe from before may still be unanswered and cause a suspicion.
    yield* fleet.running(fleet.nowMs + quietMs);
    yield* this.#runUntilAgreed(began);
    this.#isSettled = true;
    // By then all agents have repeated claims that only their earlier lives or dead agents had sent.
    yield* fleet.running(fleet.nowMs + 2 * this.#exchangeMs);
    const quietAt = fleet.now.monotonic;
    yield* fleet.running(fleet.nowMs + quietMs);
    if (this.#watch.newsAt > quietAt)
      throw new Violation("newsEnd", "agents send updates although nothing happens");
    const [open] = this.disagreements();
    if (open !== undefined)
      throw new Violation("convergence", `the agents agreed, but no longer do: ${open}`);
  }

  *age(): Steps<void> {
    const random = this.#random;
    const rate = random.pick([0, 0.01, 0.1]);
    this.note(ageingNote);
    this.#isSettled = false;
    yield* ageing(this.fleet, this.#reads, (agents) => {
      if (!random.chance(rate)) return false;
      if (random.chance(0.5)) this.restart(random.pick(agents));
      else stall(this, random.pick(agents), random);
      return true;
    });
  }

  *#runUntilAgreed(calmSinceMs: number): Steps<void> {
    const { fleet } = this;
    while (this.disagreements().length > 0) {
      if (fleet.nowMs - calmSinceMs >= calmMsMax) {
        const invariant = disagreements(fleet).length > 0 ? "convergence" : "valuesAgree";
        throw new Violation(invariant, "the agents do not agree");
      }
      yield* fleet.running(fleet.nowMs + calmStepMs);
    }
  }

  /** What the agents disagree about. */
  disagreements(): readonly string[] {
    const present = this.fleet.agents.filter(({ isPresent }) => isPresent);
    const found = [...disagreements(this.fleet), ...this.values.disagreements(present)];
    return found.length > 0
      ? found
      : present.flatMap((agent) => [...this.#reads.disagreements(agent, this.fleet)]);
  }

  /** No agent comes or goes any more. Some may only now hear of one that was gone before they joined. */
  #checkNoChange({ id }: FleetAgent, event: GossipEvent): void {
    if (event.kind !== "members") return;
    for (const { change, card } of event.changes) {
      const isThere = this.fleet.agents.some((agent) => agent.id === card.member && agent.isPresent);
      if (!isThere && (change === "failed" || change === "left")) continue;
      throw new Violation("convergence", `all had agreed, but ${id} reports: ${card.member} ${change}`);
    }
  }

  // ── faults ──

  readonly note = (line: string): void => {
    this.fleet.trace?.write("fault", undefined, { what: line });
    this.story.push(`${(this.fleet.nowMs / 1000).toFixed(3)} s: ${line}`);
  };

  cut(some: readonly FleetAgent[], others: readonly FleetAgent[], isOneWay: boolean): void {
    const [from, to] = [some, others].map((side) => side.map(({ id }) => id).join(", "));
    this.note(`${from} ${isOneWay ? "to" : "and"} ${to}: cut`);
    this.fleet.cut(some, others, isOneWay ? "oneWay" : "bothWays");
  }

  crash(agent: FleetAgent): void {
    this.note(`${agent.id} crashes`);
    this.#watch.recordOwnClaim(agent);
    this.fleet.crash(agent);
  }

  /** The agent joins through the first one, and the first through the second. */
  restart(agent: FleetAgent): void {
    const [first, second = first] = this.fleet.agents;
    const isBehind = this.#random.chance(0.2) && !this.#behind.has(agent);
    if (isBehind) this.#behind.add(agent);
    // An old generation: its clock went back, or it starts from a copy of its disk.
    const generation = this.#random.pick([0, agent.core.membership.card.generation]);
    const address = agent === first ? agent.address : this.#addressFor(agent);
    this.note(`${agent.id} starts at ${address}${isBehind ? ` in the old generation ${generation}` : ""}`);
    this.#watch.recordOwnClaim(agent);
    this.#restarts += 1;
    this.fleet.restart(agent, (agent === first ? second : first)!, {
      address,
      ...(isBehind && { generation }),
    });
  }

  /** Mostly its own. Or one from a small pool, as containers get it: another agent may have had it before. */
  #addressFor(agent: FleetAgent): Address {
    const drawn = this.#random.chance(0.3)
      ? (`10.1.0.${this.#random.between(1, 4)}:7400` as Address)
      : agent.address;
    return this.fleet.agents.some(({ address }) => address === drawn) ? agent.address : drawn;
  }
}

/** A fault that takes time returns its steps. */
type Fault = (stormy: StormyFleet, agent: FleetAgent, random: Prng) => Steps<unknown> | void;

const calmNetwork = { loss: 0, repetition: 0, latencyMs: [1, 2] as const };

const crashOrStart: Fault = (stormy, agent) =>
  agent.isPresent ? stormy.crash(agent) : stormy.restart(agent);

const stall: Fault = (stormy, agent, random) => {
  if (!agent.isUp) return;
  const ms = random.pick([200, 1000, 5000, 20_000]);
  stormy.note(`${agent.id} hangs for ${ms} ms`);
  stormy.fleet.stall(agent, ms);
};

/** Writes values. This is not a fault itself, but other faults affect how they spread. */
const write: Fault = (stormy, agent, random) => {
  for (let times = random.between(1, 5); times > 0 && agent.isPresent; times--) {
    stormy.note(stormy.values.change(stormy.fleet, agent, random));
  }
};

/** The new life writes before the ledger of the old one has come back. */
function* writeInTwoLives(stormy: StormyFleet, agent: FleetAgent, random: Prng): Steps<void> {
  write(stormy, agent, random);
  yield* stormy.fleet.running(stormy.fleet.nowMs + 1000);
  stormy.restart(agent);
  write(stormy, agent, random);
}

const faults: readonly Fault[] = [
  crashOrStart,
  crashOrStart,
  crashOrStart,
  // Restarts too fast for other agents to notice.
  (stormy, agent) => stormy.restart(agent),
  // Restarts all agents at once, as after a power failure.
  (stormy) => {
    for (const agent of stormy.fleet.agents) stormy.restart(agent);
  },
  // Leaves.
  (stormy, agent) => {
    if (!agent.isPresent) return;
    stormy.note(`${agent.id} leaves`);
    stormy.fleet.act(agent, (core, now, out) => core.leave(now, out));
  },
  // Changes its metadata.
  (stormy, agent, random) => {
    if (!agent.isPresent) return;
    stormy.note(`${agent.id} says something else of itself`);
    const metadata = new Uint8Array(random.pick([0, 10, 512]));
    stormy.fleet.act(agent, (core, now, out) => core.describe(metadata, now, out));
  },
  stall,
  stall,
  // Sets its wall clock, and writes by it. The errors are odd, so that no value ends in the very instant of a check.
  (stormy, agent, random) => {
    agent.clockErrorMs = random.pick([-1, 1]) * random.pick([201, 5001, 3_600_001]);
    stormy.note(`the clock of ${agent.id} is off by ${agent.clockErrorMs} ms`);
    write(stormy, agent, random);
  },
  // Cuts the link to another agent, or some agents off from the others, in one direction or both.
  (stormy, agent, random) => stormy.cut([agent], [random.pick(stormy.fleet.agents)], random.chance(0.5)),
  (stormy, _agent, random) => {
    const mixed = random.shuffled(stormy.fleet.agents);
    const size = random.between(1, Math.max(1, mixed.length - 1));
    stormy.cut(mixed.slice(0, size), mixed.slice(size), random.chance(0.3));
  },
  (stormy) => {
    stormy.note("all links are whole");
    stormy.fleet.heal();
  },
  // Changes the network.
  ({ fleet, note }, _agent, random) => {
    fleet.loss = random.pick([0, 0.05, 0.25, 0.6]);
    fleet.repetition = random.pick([0, 0.1, 0.5]);
    const latencies = [
      [1, 2],
      [1, 300],
      [20, 40],
      [400, 900],
    ] as const;
    fleet.latencyMs = random.pick(latencies);
    const takes = fleet.latencyMs.join(" to ");
    note(`the network loses ${fleet.loss}, repeats ${fleet.repetition}, and takes ${takes} ms`);
  },
  // Waits long enough to detect dead agents.
  ({ fleet }, _agent, random) => fleet.running(fleet.nowMs + random.pick([10_000, 60_000])),
  write,
  write,
  write,
];
