/** The usual measures of gossip: dissemination time, failure detection time, and false positives. */
import type { AgentId } from "../../core/index.ts";
import type { GossipTimings } from "../../gossip/index.ts";
import { SimulatedFleet, type FleetAgent, type SimulatedFleetOptions } from "./fleet.ts";

type MeasuredFleet = Omit<SimulatedFleetOptions, "onEvent" | "onSend">;

/** Timings without probes and exchanges, so that updates only spread by gossip, as in the models of the literature. */
export function gossipOnly(timings: GossipTimings): GossipTimings {
  const yearMs = 365 * 24 * 60 * 60 * 1000;
  return { ...timings, probeIntervalMs: yearMs, exchangeIntervalMs: yearMs, reconnectIntervalMs: yearMs };
}

/** How one update spread. */
export interface UpdateSpread {
  /** When each of the other agents received it, since it was sent, in order. Agents that missed it are left out. */
  readonly heardMs: readonly number[];
  /** How often it was sent, per agent. */
  readonly sendsPerAgent: number;
}

/** After this many gossip intervals no agent sends the update any more. */
const beatsPerWave = 25;

/** Agents send updates about themselves, one after the other. */
export function* spreadUpdates(options: MeasuredFleet, count: number): Generator<UpdateSpread> {
  const { gossipIntervalMs } = options.timings;
  let heardMs: number[] = [];
  let sends = 0;
  let saidAtMs = 0;
  const fleet = new SimulatedFleet({
    ...options,
    onEvent: (_agent, event) => {
      if (event.kind !== "members") return;
      for (const { change } of event.changes) if (change === "updated") heardMs.push(fleet.nowMs - saidAtMs);
    },
    onSend: (_agent, message) => {
      if ("news" in message) sends += message.news.length;
    },
  });
  for (let wave = 1; wave <= count; wave++) {
    // At a random moment between two gossip intervals.
    fleet.run(fleet.nowMs + fleet.random.unit() * gossipIntervalMs);
    [heardMs, sends, saidAtMs] = [[], 0, fleet.nowMs];
    const metadata = Uint8Array.of(wave & 0xff, wave >> 8);
    fleet.act(fleet.random.pick(fleet.agents), (core, now, out) => core.describe(metadata, now, out));
    fleet.run(saidAtMs + beatsPerWave * gossipIntervalMs);
    yield { heardMs, sendsPerAgent: sends / fleet.agents.length };
  }
}

/** How a crash was detected. Times since the crash. */
export interface CrashDetection {
  readonly suspectedMs: number;
  /** When each of the other agents declared it dead, in order. */
  readonly failedMs: readonly number[];
  /** How often updates about it were sent until all agents knew, per agent. */
  readonly sendsPerAgent: number;
}

/** Time between two crashes, so that they hardly affect each other. */
const crashIntervalMs = 500;
/** By then all agents send probes. */
const warmUpMs = 2000;

/** Lets `count` agents crash, one after the other. Yields each crash once all surviving agents know it. */
export function* crashes(options: MeasuredFleet, count: number): Generator<CrashDetection> {
  const leftCount = options.count - count;
  const open = new Map<AgentId, { atMs: number; suspectedMs: number; failedMs: number[]; sends: number }>();
  const fleet = new SimulatedFleet({
    ...options,
    onEvent: (agent, event) => {
      if (event.kind !== "members" || doomed.has(agent)) return;
      for (const { change, card } of event.changes) {
        const crash = open.get(card.member);
        if (crash === undefined) continue;
        const sinceMs = fleet.nowMs - crash.atMs;
        if (change === "suspected") crash.suspectedMs = Math.min(crash.suspectedMs, sinceMs);
        if (change === "failed") crash.failedMs.push(sinceMs);
      }
    },
    onSend: (_agent, message) => {
      if (!("news" in message)) return;
      for (const rumour of message.news) {
        const crash = "member" in rumour ? open.get(rumour.member) : undefined;
        if (crash !== undefined && crash.failedMs.length < leftCount) crash.sends += 1;
      }
    },
  });
  const doomed = new Set(fleet.random.shuffled(fleet.agents).slice(0, count));
  const victims = [...doomed];
  fleet.run(warmUpMs + fleet.random.unit() * options.timings.probeIntervalMs);
  while (victims.length + open.size > 0) {
    const victim = victims.pop();
    if (victim !== undefined) {
      fleet.crash(victim);
      open.set(victim.id, { atMs: fleet.nowMs, suspectedMs: Infinity, failedMs: [], sends: 0 });
    }
    fleet.run(fleet.nowMs + crashIntervalMs);
    for (const [id, { suspectedMs, failedMs, sends }] of open) {
      if (failedMs.length < leftCount) continue;
      open.delete(id);
      yield { suspectedMs, failedMs, sendsPerAgent: sends / options.count };
    }
  }
}

/** How agents suspect each other. `plain` is the original SWIM: an agent never doubts itself, and gives a suspect a fixed time. */
export type Suspecting = "lifeguard" | "plain";

export interface Overload extends MeasuredFleet {
  readonly suspecting: Suspecting;
  /** Number of agents on overloaded machines: for some seconds at a time their messages wait in both directions. */
  readonly slowCount: number;
  readonly seconds: number;
}

/** Range of the duration of an overload, and of the time until the next one. */
const silenceMs = [1000, 30_000] as const;
const reliefMs = [0, 1000] as const;

/** How often an agent declared a healthy one dead. */
export function falseFailures(options: Overload): number {
  const { suspecting, slowCount, seconds, timings } = options;
  const slow = new Set<AgentId>();
  let count = 0;
  const fleet = new SimulatedFleet({
    ...options,
    timings: suspecting === "plain" ? { ...timings, suspicionMaxFactor: 1 } : timings,
    onEvent: (_agent, event) => {
      const changes = event.kind === "members" ? event.changes : [];
      count += changes.filter(({ change, card }) => change === "failed" && !slow.has(card.member)).length;
    },
  });
  // Without Lifeguard an agent's own problems don't change its timeouts.
  if (suspecting === "plain") for (const { core } of fleet.agents) core.health.change = () => {};
  const { random } = fleet;
  const drawn = ([low, high]: readonly [number, number]): number => low + random.unit() * (high - low);
  /** When the next overload of each agent begins. */
  const next = new Map<FleetAgent, number>();
  for (const agent of random.shuffled(fleet.agents).slice(0, slowCount)) {
    slow.add(agent.id);
    next.set(agent, warmUpMs + drawn(silenceMs));
  }
  for (let atMs = 0; atMs < seconds * 1000; atMs += 100) {
    fleet.run(atMs);
    for (const [agent, dueMs] of next) {
      if (dueMs > atMs) continue;
      const durationMs = drawn(silenceMs);
      fleet.overload(agent, durationMs);
      next.set(agent, atMs + durationMs + drawn(reliefMs));
    }
  }
  return count;
}
