/**
 * The election timer: how long an agent waits for a leader before it starts a pre-vote. The timeout is random. It is longer
 * if a voter of higher priority should lead (`priority.ts`), and grows while pre-votes reach no quorum: otherwise an isolated
 * agent with many groups would send thousands of requests a second. It also grows while elections fail.
 */
import { limits, never, type AgentId, type Micros } from "../core/index.ts";
import type { LogState } from "./state.ts";

/** This many pre-votes may fail because of a lost message or a short pause. */
const preVotesBeforeBackOff = 4;
const backOffFactorMax = 8;
/** This many elections may fail because of a split vote. */
const votesBeforeBackOff = 2;
const voteBackOffFactorMax = 16;

/**
 * Whether this agent campaigns by itself. With priority 0 it does so only if its log is needed or it was the only voter; once
 * it campaigns, it continues like any other voter.
 */
export function hasElectionTimer(state: LogState): boolean {
  if (!state.canCampaign) return false;
  return state.priority > 0 || state.isNeededAsLeader || state.role.kind !== "follower" || wasAlone(state);
}

/** It is the only voter, or was before the current change: a new voter may not know about the change yet. */
function wasAlone({ self, members: { voters, outgoing } }: LogState): boolean {
  const before = outgoing.length > 0 ? outgoing : voters;
  return before.length === 1 && before[0] === self;
}

/** Restarts the timer with a random timeout, so that two candidates that collided rarely do so again (paper, section 5.2). */
export function resetElectionTimer(state: LogState): void {
  const { electionTimeoutMin, electionTimeoutMax } = state;
  state.timerStartedAt = state.now.monotonic;
  state.electionTimeout = (state.prng.between(electionTimeoutMin, electionTimeoutMax) *
    backOffFactor(state)) as Micros;
  state.deadline = electionDeadline(state);
}

export function electionDeadline(state: LogState): Micros {
  return (state.timerStartedAt + state.electionTimeout + headStart(state) + shareOfSlack(state)) as Micros;
}

/** The link to the leader broke. The driver may have withdrawn the slack that the deadline still allows for (R104). */
export function recheckElectionTimer(state: LogState): void {
  if (!hasElectionTimer(state) || state.hibernation !== undefined) return;
  state.deadline = Math.min(state.deadline, Math.max(electionDeadline(state), state.now.monotonic)) as Micros;
}

/** In proportion to the random timeout: long turns would otherwise let two voters campaign at the same time (R104). */
export function shareOfSlack({ now, electionTimeout, electionTimeoutMax }: LogState): number {
  return Math.floor((now.slack ?? 0) * Math.min(electionTimeout / electionTimeoutMax, 1));
}

/** Extra time for a voter of higher priority to campaign first: at most one longest timeout, halved with every attempt. */
function headStart(state: LogState): number {
  const distance = state.isUnfitToLead ? limits.priorityMax : state.nextPriority - state.priority;
  if (distance <= 0) return 0;
  return Math.floor((state.electionTimeoutMax * distance) / limits.priorityMax / 2 ** state.attempts);
}

// ── back-off ──

/** Doubles with every pre-vote that reaches no quorum. Bounded, since the others may return without any notice. */
function backOffFactor(state: LogState): number {
  const beyond = state.preVotesWithoutQuorum - preVotesBeforeBackOff;
  return beyond <= 0 ? 1 : Math.min(2 ** beyond, backOffFactorMax);
}

export function notePreVote(state: LogState): void {
  state.heardSincePreVote.clear();
  state.preVotesWithoutQuorum = hearsQuorum(state) ? 0 : state.preVotesWithoutQuorum + 1;
}

/** Counts a message of any kind, but only from a voter. */
export function noteHeard(state: LogState, from: AgentId): void {
  if (state.preVotesWithoutQuorum === 0 || !state.isVoter(from)) return;
  state.heardSincePreVote.add(from);
  if (hearsQuorum(state)) endBackOff(state);
}

function hearsQuorum(state: LogState): boolean {
  return state.isQuorum((id) => state.heardSincePreVote.has(id), "election");
}

/** A quorum may be available again. Returns to normal timeouts at once, so that the group gets a leader without delay. */
export function endBackOff(state: LogState): void {
  if (state.preVotesWithoutQuorum === 0) return;
  const isStretched = backOffFactor(state) > 1;
  state.preVotesWithoutQuorum = 0;
  state.heardSincePreVote.clear();
  if (isStretched && state.deadline !== never) resetElectionTimer(state);
}

/**
 * This agent has voted and restarted its timer. An election takes two syncs in a row. On slow disks that is longer than the timeout,
 * and each election would interrupt the one before. So we wait twice as long after each further vote (R100).
 */
export function backOffAfterVote(state: LogState): void {
  const beyond = state.votesWithoutLeader - votesBeforeBackOff;
  if (beyond <= 0 || state.deadline === never) return;
  const factor = Math.min(2 ** beyond, voteBackOffFactorMax) / backOffFactor(state);
  state.electionTimeout = (state.electionTimeout * Math.max(factor, 1)) as Micros;
  state.deadline = electionDeadline(state);
}

/** There is a leader again. We return to normal timeouts, to notice its failure quickly. */
export function electionSucceeded(state: LogState): void {
  const isStretched = state.votesWithoutLeader > votesBeforeBackOff || state.suffixTimeouts > 0;
  if (isStretched && state.deadline !== never) resetElectionTimer(state);
  state.suffixTimeouts = 0;
  state.votesWithoutLeader = 0;
}
