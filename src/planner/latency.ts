/**
 * The latency and messages of a decision. We sample delays from a fixed seed, since successive rounds that each wait for a
 * quorum have no closed formula. `npm run bench -- planner` checks the results.
 */
import { Prng } from "../core/prng.ts";
import { byzantineQuorum } from "../core/quorum.ts";
import { type GossipTimings, sendsMax } from "../gossip/timings.ts";

/** Typical times of a round trip and a sync. Without 99th percentiles, we assume a quiet machine. */
export interface Measured {
  readonly roundTripMs: number;
  readonly syncMs: number;
  readonly roundTripMsP99?: number | undefined;
  readonly syncMsP99?: number | undefined;
  /** To verify an Ed25519 signature. Default: 0.11. */
  readonly verifyMs?: number | undefined;
}

/** Times in milliseconds. Each call of a function draws a new one. */
export interface Delays {
  /** A message in one direction. */
  readonly hop: () => number;
  readonly sync: () => number;
  readonly sign: number;
  readonly verify: number;
  /** To make a statement, to check one, or to put one into a certificate. Its JSON takes twice as long as its signature. */
  readonly statement: number;
}

export interface Latency {
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

const draws = 4000;

/** The 99th percentile of a normal distribution, in standard deviations. */
const deviationsP99 = 2.326;

/** Half of each time is fixed and half is exponential, as in the simulator; with a measured tail it is log-normal. */
export function delaysOf(measured: Measured, seed = 1): Delays {
  const { roundTripMs, syncMs, roundTripMsP99, syncMsP99, verifyMs: verify = 0.11 } = measured;
  const prng = new Prng(seed);
  const normal = (): number => Math.sqrt(prng.exponential(2)) * Math.cos(2 * Math.PI * prng.unit());
  const around = (usual: number, p99: number | undefined): (() => number) =>
    p99 === undefined || usual === 0
      ? () => usual / 2 + prng.exponential(usual / 2)
      : () => usual * (p99 / usual) ** (normal() / deviationsP99);
  const roundTrip = around(roundTripMs, roundTripMsP99);
  return {
    hop: () => roundTrip() / 2,
    sync: around(syncMs, syncMsP99),
    sign: 0.37 * verify,
    verify,
    statement: 3 * verify,
  };
}

export function latencyOf(draw: () => number): Latency {
  const sorted = Float64Array.from({ length: draws }, draw).toSorted();
  const meanMs = sorted.reduce((sum, ms) => sum + ms, 0) / draws;
  return { meanMs, p50Ms: sorted[draws / 2]!, p99Ms: sorted[draws * 0.99]! };
}

/** The `count`-th smallest of these times; 0 for a count of 0. */
export function fastest(count: number, times: readonly number[]): number {
  // For so few times, counting is faster than sorting.
  let least = count === 0 ? 0 : Infinity;
  for (const time of times) {
    let passed = 0;
    for (const other of times) if (other <= time) passed += 1;
    if (passed >= count && time < least) least = time;
  }
  return least;
}

/** Raft and Multi-Paxos, at the leader: it syncs while its followers get the entry, sync and answer. It applies only what its own disk has. */
export function logWrite(members: number, quorum: number, { hop, sync }: Delays): number {
  const own = sync();
  const followers = Array<number>(members - 1)
    .fill(0)
    .map(() => hop() + sync() + hop());
  return Math.max(own, fastest(quorum - 1, followers));
}

/** An append to each follower, its answer, and the news of the commit. */
export function logMessages(members: number): number {
  return 3 * (members - 1);
}

/** Before a linearizable read, the leader confirms its leadership with just a quorum. That needs no disk. */
export function logRead(quorum: number, delays: Delays): number {
  return logWrite(quorum, quorum, { ...delays, sync: () => 0 });
}

/** PBFT, at the primary: three rounds, and a member syncs before it sends in each. */
export function pbftWrite(members: number, { hop, sync, sign, verify }: Delays): number {
  const { quorum } = byzantineQuorum(members);
  const checks = (quorum - 1) * verify;
  const heard = (said: readonly number[], by: number): number =>
    fastest(
      quorum,
      said.map((ms, from) => (from === by ? ms : ms + hop())),
    ) + checks;
  const ordered = 2 * sign + sync();
  const prepares = Array<number>(members)
    .fill(0)
    .map((_, at) => (at === 0 ? ordered : ordered + hop() + 2 * verify + sign + sync()));
  const commits = prepares.map((_, at) => heard(prepares, at) + sign + sync());
  return heard(commits, 0);
}

/** A pre-prepare to each backup, a prepare from each backup to all others, and a commit from all to all. */
export function pbftMessages(members: number): number {
  return 2 * members * (members - 1);
}

/**
 * Time until all agents have a value. Each agent that has it sends it to `gossipFanout` peers per interval, as in an epidemic.
 * The mean is a harmonic sum; the tail comes from long waits for the first or the last agent.
 */
export function gossipSpread(agents: number, timings: GossipTimings, hopMs: number): Latency {
  // With so few agents, the writer tells all in its next interval.
  if (agents > 1 && agents <= timings.gossipFanout + 1) {
    const within = (share: number): number => share * timings.gossipIntervalMs + hopMs;
    return { meanMs: within(0.5), p50Ms: within(0.5), p99Ms: within(0.99) };
  }
  const betweenMs = timings.gossipIntervalMs / timings.gossipFanout;
  let meanMs = hopMs * Math.log2(agents);
  for (let knowing = 1; knowing < agents; knowing++)
    meanMs += (betweenMs * (agents - 1)) / (knowing * (agents - knowing));
  const spreadMs = agents === 1 ? 0 : betweenMs;
  return { meanMs, p50Ms: meanMs - 0.25 * spreadMs, p99Ms: meanMs + 5.5 * spreadMs };
}

export function gossipMessages(agents: number, { retransmitFactor }: GossipTimings): number {
  return agents === 1 ? 0 : agents * sendsMax(retransmitFactor, agents);
}
