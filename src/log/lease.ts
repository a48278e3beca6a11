/**
 * Reads by lease, without a heartbeat round (thesis, section 6.4.1). Optional, because it assumes that all clocks run at
 * about the same rate. Nothing else here does.
 *
 * A voter that answers a heartbeat *pledges* its vote: for its shortest election timeout from when the heartbeat arrived, it
 * votes for no one else and does not campaign. If a quorum has pledged, no other leader can be elected before the pledges
 * end. The leader counts them from when it *sent* the round, minus the allowed clock drift. Until then it holds a *lease*
 * and answers reads at once (R43, R44).
 *
 * Voters refuse candidates anyway while they hear a leader. But that ends at a higher term or a restart, and a pledge does
 * not: its length is durable before the first one is given, and after a restart the voter waits for that long, whatever its
 * options say.
 *
 * A leadership transfer breaks pledges: those of the successor, and of the voters that elect it. So a leader gives up its
 * lease for the rest of its term before it asks a successor to campaign.
 */
import { limits, type AgentId, type Micros, type Now } from "../core/index.ts";
import type { HeartbeatAnswer } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { hardStateOf, persist } from "./records.ts";
import type { LeaderState, LogState } from "./state.ts";

// ── the voter ──

/** Whether the vote is pledged. Only a successor that the leader chose may still get it. */
export function isPledged(state: LogState): boolean {
  return state.pledgedUntil > state.now.monotonic;
}

/** After a restart: a pledge may have been given right before. */
export function keepEarlierPledge(state: LogState): void {
  if (state.pledge === 0) return;
  state.earlierPledgeEnds = (state.now.monotonic + state.pledge) as Micros;
  state.pledgedUntil = state.earlierPledgeEnds;
}

/** Pledges the vote, as part of a heartbeat answer. Returns for how long; undefined: no pledge. */
export function pledgeVote(state: LogState): Micros | undefined {
  const pledge = state.leaseReads ? state.electionTimeoutMin : (0 as Micros);
  if (pledge !== state.pledge && (pledge > state.pledge || state.now.monotonic >= state.earlierPledgeEnds)) {
    const record = { kind: "hardState", ...hardStateOf(state, state.term, state.votedFor, pledge) } as const;
    state.pledgeRecord = persist(state, record);
  }
  const isOnDisk = pledge <= state.pledge && state.pledgeRecord <= state.pending.durableRecord;
  if (pledge === 0 || !isOnDisk) return undefined;
  const until = (state.now.monotonic + pledge) as Micros;
  if (until > state.pledgedUntil) state.pledgedUntil = until;
  return pledge;
}

// ── the leader ──

/** The leader keeps the send times of this many rounds. Answers to older ones confirm a round, but their pledges are ignored. */
const roundsMax = 64;

/** A voter's pledge, as the leader counts it. */
export interface Pledge {
  /** When the leader sent the round. */
  readonly from: Now;
  /** How long it is certain to last, by either clock. */
  readonly duration: Micros;
}

export interface ReadLease {
  /** When each of the last rounds was sent, by `round % roundsMax`. */
  readonly sentAt: Now[];
  /** The leader has asked a successor to campaign, so pledges may be broken. */
  isRevoked: boolean;
}

/** Numbers the next round and notes when it is sent. */
export function nextRound(state: LogState, leading: LeaderState): void {
  leading.round += 1;
  if (!state.leaseReads) return;
  leading.lease.sentAt[leading.round % roundsMax] = { monotonic: state.now.monotonic, wall: state.now.wall };
}

/** Takes the pledge from a heartbeat answer, if any. Counts at most this agent's own shortest election timeout. */
export function notePledge(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  { round, pledge }: HeartbeatAnswer,
): void {
  const sent = leading.lease.sentAt[round % roundsMax];
  if (sent === undefined || pledge === undefined || round <= leading.round - roundsMax) return;
  const duration = minusClockDrift(Math.min(pledge, state.electionTimeoutMin));
  const ends = sent.monotonic + duration;
  if (peer.pledge === undefined || peer.pledge.from.monotonic + peer.pledge.duration < ends)
    peer.pledge = { from: sent, duration };
}

/** The part of a pledge that is certain even if the leader's clock is slower than the voter's, within the allowed drift. */
function minusClockDrift(pledge: number): Micros {
  return Math.floor((pledge * (100 - limits.clockDriftPercentMax)) / 100) as Micros;
}

function mayHaveLease({ leaseReads, commitIndex }: LogState, { lease, firstIndex }: LeaderState): boolean {
  return leaseReads && !lease.isRevoked && commitIndex >= firstIndex;
}

/** Checks both clocks: one may stop while the machine is suspended, the other may be set. */
function isInForce({ from, duration }: Pledge, { monotonic, wall }: Now): boolean {
  return monotonic < from.monotonic + duration && from.wall <= wall && wall < from.wall + duration;
}

/** The leader hibernates. Old pledges must not count when it wakes. */
export function endLease(leading: LeaderState): void {
  leading.lease.sentAt.length = 0;
  for (const peer of leading.peers.values()) peer.pledge = undefined;
}

/**
 * Whether no other agent leads now. The leader's first entry must be committed: before that, others may have a newer,
 * uncommitted configuration with different majorities.
 */
export function holdsLease(state: LogState, leading: LeaderState, now: Now): boolean {
  return mayHaveLease(state, leading) && state.isQuorum((id) => hasPledged(leading, id, now));
}

/** Whether the leader counts on a pledge of that agent. Only voters count. */
export function countsOn(state: LogState, leading: LeaderState, id: AgentId, now: Now): boolean {
  return mayHaveLease(state, leading) && state.isVoter(id) && hasPledged(leading, id, now);
}

function hasPledged({ peers }: LeaderState, id: AgentId, now: Now): boolean {
  const pledge = peers.get(id)?.pledge;
  return pledge !== undefined && isInForce(pledge, now);
}
