/** Intervals and timeouts. The profiles use the defaults of Go's memberlist, except that `local` repeats each rumour twice as many times. */
import type { Micros } from "../core/index.ts";
import { dayMs } from "../core/time-text.ts";

/** All durations are in milliseconds. */
export interface GossipTimings {
  /** Between two probes. */
  readonly probeIntervalMs: number;
  /** After this time without an answer, indirect probes start. */
  readonly probeTimeoutMs: number;
  /** Members that are asked for an indirect probe. */
  readonly indirectProbes: number;
  /** Between two rounds of gossip, while there are rumours. */
  readonly gossipIntervalMs: number;
  /** Members that each round of gossip reaches. */
  readonly gossipFanout: number;
  /** Each agent sends a rumour this × log10 of the fleet's size times. */
  readonly retransmitFactor: number;
  /** The shortest suspicion timeout is this × log10 of the fleet's size, in probe intervals. */
  readonly suspicionFactor: number;
  /** The suspicion timeout without confirmations, as a multiple of the shortest one. */
  readonly suspicionMaxFactor: number;
  /** Between two full exchanges with a random member. Large fleets exchange less often. */
  readonly exchangeIntervalMs: number;
  /** How long rumours are still sent to a dead member: if it is alive, it can refute them. */
  readonly gossipToDeadMs: number;
  /** Between two attempts to reach a dead member or a seed. */
  readonly reconnectIntervalMs: number;
  /** How long dead members, and those that left, are remembered. */
  readonly forgetMs: number;
}

export type GossipProfile = "local" | "lan" | "wan";

const lan: GossipTimings = {
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  indirectProbes: 3,
  gossipIntervalMs: 200,
  gossipFanout: 3,
  retransmitFactor: 4,
  suspicionFactor: 4,
  suspicionMaxFactor: 6,
  exchangeIntervalMs: 30_000,
  gossipToDeadMs: 30_000,
  reconnectIntervalMs: 30_000,
  forgetMs: dayMs,
};

export const gossipProfiles: Readonly<Record<GossipProfile, GossipTimings>> = {
  /** Agents on one machine. */
  local: {
    ...lan,
    probeTimeoutMs: 200,
    indirectProbes: 1,
    gossipIntervalMs: 100,
    suspicionFactor: 3,
    exchangeIntervalMs: 15_000,
    gossipToDeadMs: 15_000,
    reconnectIntervalMs: 10_000,
  },
  /** One data centre. */
  lan,
  /** Across the internet. */
  wan: {
    ...lan,
    probeIntervalMs: 5000,
    probeTimeoutMs: 3000,
    gossipIntervalMs: 500,
    gossipFanout: 4,
    suspicionFactor: 6,
    exchangeIntervalMs: 60_000,
    gossipToDeadMs: 60_000,
  },
};

/** How often each agent sends one rumour. */
export function sendsMax(retransmitFactor: number, memberCount: number): number {
  return retransmitFactor * Math.ceil(Math.log10(memberCount + 1));
}

/** The plain interval for up to 32 members, and one more for each doubling beyond that. */
export function exchangeMs(intervalMs: number, memberCount: number): number {
  return memberCount <= 32 ? intervalMs : intervalMs * (Math.ceil(Math.log2(memberCount) - 5) + 1);
}

/** The next instant on a fixed grid. Missed ones are skipped. */
export function nextIntervalStart(last: Micros, intervalMs: number, now: Micros): Micros {
  const missed = Math.floor((now - last) / (intervalMs * 1000));
  return (last + Math.max(1, missed + 1) * intervalMs * 1000) as Micros;
}
