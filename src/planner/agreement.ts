/** What gossip, Raft, Multi-Paxos and PBFT would each cost, and why one can't be used. */
import { limits } from "../core/limits.ts";
import { byzantineQuorum, majority } from "../core/quorum.ts";
import { gossipProfiles } from "../gossip/timings.ts";
import { missesWrite, noQuorum } from "./chances.ts";
import {
  type Delays,
  delaysOf,
  gossipMessages,
  gossipSpread,
  type Latency,
  latencyOf,
  logMessages,
  logRead,
  logWrite,
  type Measured,
  pbftMessages,
  pbftWrite,
} from "./latency.ts";
import type { CheckedStakes, PlanChoice } from "./stakes.ts";
import { atLeast, figure } from "./words.ts";

export interface Candidate extends PlanChoice {
  /** How many members have to be up. */
  readonly needed: number;
  /** Empty if it can be used. */
  readonly obstacles: readonly Obstacle[];
}

export interface Obstacle {
  readonly kind: "lies" | "members" | "deadline" | "stale";
  readonly why: string;
  /** The smallest change of the stakes that removes it. */
  readonly change: string;
}

/** The log operations of one decision. */
export interface LogOperations {
  readonly writes: number;
  /** How many of these writes are sequential. */
  readonly writesInTurn: number;
  readonly reads: number;
  /** Sequential operations on statements: signing, verifying, adding to a certificate. */
  readonly statements: number;
}

/** The share of the time that we assume a member to be down. */
const downShare = 0.01;

export function gossip(
  stakes: CheckedStakes,
  { roundTripMs }: Measured,
): Candidate & { readonly spreadMs: number } {
  const members = Math.max(stakes.agents, stakes.failures + 1);
  const { p99Ms: spreadMs } = gossipSpread(members, gossipProfiles.lan, roundTripMs / 2);
  const disagreement = missesWrite(members, 1, 1);
  const obstacles = lies(stakes);
  if (spreadMs > (stakes.staleMs ?? Infinity)) {
    const why = `a value takes up to ${atLeast(spreadMs)} ms to reach all ${members} agents`;
    obstacles.push({ kind: "stale", why, change: `Allow values that are ${atLeast(spreadMs)} ms old` });
  }
  return {
    mechanism: "gossip",
    members,
    needed: 1,
    p50Ms: 0,
    p99Ms: 0,
    spreadMs,
    messages: gossipMessages(members, gossipProfiles.lan),
    risks: { disagreement, noQuorum: 0 },
    cost: disagreement === 0 ? 0 : disagreement * stakes.disagreement,
    obstacles,
  };
}

/**
 * Candidates for Raft, Multi-Paxos and PBFT, in this order. Multi-Paxos has more members than Raft but still waits for only
 * `failures + 1`, so slow members matter less.
 */
export function logs(stakes: CheckedStakes, measured: Measured, work: LogOperations): readonly Candidate[] {
  const { failures } = stakes;
  const costed = (shape: Shape): Candidate => costOf(shape, stakes, measured, work);
  const ordered = (mechanism: string, members: number): Shape => ({
    mechanism,
    members,
    ...(mechanism === "paxos" && { threshold: failures + 1 }),
    needed: Math.max(majority(members), members - failures),
    messages: work.writes * logMessages(members) + work.reads * 2 * failures,
    write: (delays) => logWrite(members, failures + 1, delays),
    read: (delays) => logRead(failures + 1, delays),
    faultyMax: Math.floor((limits.votersMax - 1) / 2),
  });
  const least = 2 * failures + 1;
  const raft = costed(ordered("raft", least));
  // Extra members pay off only if Raft misses the deadline. Otherwise we cost one Paxos group, to explain its rejection.
  // One extra member would not help: agents round a write quorum of exactly half up to a majority.
  const first = least + 2;
  const most = Math.min(limits.votersMax, raft.p99Ms > stakes.deadlineMs ? Infinity : first);
  const more = Array.from({ length: Math.max(0, most - first + 1) }, (_, at) => first + at);
  const members = 3 * failures + 1;
  return [
    raft,
    ...(failures === 0 ? [] : more).map((count) => costed(ordered("paxos", count))),
    costed({
      mechanism: "pbft",
      members,
      needed: byzantineQuorum(members).quorum,
      // PBFT orders reads like writes.
      messages: (work.writes + work.reads) * pbftMessages(members),
      write: (delays) => pbftWrite(members, delays),
      read: (delays) => pbftWrite(members, delays),
      faultyMax: byzantineQuorum(limits.votersMax).faulty,
    }),
  ];
}

interface Shape extends Pick<Candidate, "mechanism" | "members" | "threshold" | "needed" | "messages"> {
  readonly write: (delays: Delays) => number;
  readonly read: (delays: Delays) => number;
  /** Failures that the largest allowed group tolerates. */
  readonly faultyMax: number;
}

function costOf(shape: Shape, stakes: CheckedStakes, measured: Measured, work: LogOperations): Candidate {
  const { write: _write, read: _read, faultyMax, ...choice } = shape;
  const obstacles = shape.mechanism === "pbft" ? [] : lies(stakes);
  const fits = shape.members <= limits.votersMax;
  const { meanMs, p50Ms, p99Ms } = latencyFor(
    shape,
    measured,
    fits ? work : { ...work, writesInTurn: 0, reads: 0 },
  );
  if (!fits) {
    const why = `it needs ${shape.members} members, and a group has at most ${limits.votersMax}`;
    const smaller = logs({ ...stakes, failures: faultyMax }, measured, work).find(
      ({ mechanism }) => mechanism === shape.mechanism,
    );
    const late =
      smaller !== undefined && smaller.p99Ms > stakes.deadlineMs ? `, and ${atLeast(smaller.p99Ms)} ms` : "";
    obstacles.push({ kind: "members", why, change: `Allow for ${faultyMax} failures at once${late}` });
  } else if (p99Ms > stakes.deadlineMs) {
    const why = `it takes up to ${figure(p99Ms)} ms, and the deadline is ${stakes.deadlineMs} ms`;
    obstacles.push({ kind: "deadline", why, change: `Allow ${atLeast(p99Ms)} ms` });
  }
  const risks = { disagreement: 0, noQuorum: noQuorum(shape.members, shape.needed, downShare) };
  return { ...choice, p50Ms, p99Ms, risks, cost: (stakes.delayPerSecond * meanMs) / 1000, obstacles };
}

/** Sampling takes most of a plan's time. A program may plan each decision, with other stakes and the same measurements. */
const sampled = new Map<string, Latency>();
const sampledMax = 1000;

function latencyFor(shape: Shape, measured: Measured, work: LogOperations): Latency {
  const key = JSON.stringify([
    shape.mechanism,
    shape.members,
    shape.threshold,
    measured,
    work.writesInTurn,
    work.reads,
    work.statements,
  ]);
  const latency = sampled.get(key) ?? sample(shape, measured, work);
  if (sampled.size >= sampledMax) sampled.clear();
  sampled.set(key, latency);
  return latency;
}

function sample({ write, read }: Shape, measured: Measured, work: LogOperations): Latency {
  // Each call has its own seed, so all candidates meet the same delays. Otherwise more members could seem faster by chance.
  let seed = 0;
  const timeOf = (call: Shape["write"]): number => {
    const delays = delaysOf(measured, ++seed);
    return delays.hop() + delays.hop() + call(delays);
  };
  const calls = [
    ...Array<Shape["write"]>(work.writesInTurn).fill(write),
    ...Array<Shape["read"]>(work.reads).fill(read),
  ];
  const signingMs = work.statements * delaysOf(measured).statement;
  return latencyOf(() => calls.reduce((ms, call) => ms + timeOf(call), signingMs));
}

function lies({ faults, failures }: CheckedStakes): Obstacle[] {
  if (faults === "crash" || failures === 0) return [];
  return [{ kind: "lies", why: "one member that lies can break it", change: "Trust the members not to lie" }];
}
