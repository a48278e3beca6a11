/** Changes of role and term. */
import { assert, never, type AgentId, type Micros, type Term } from "../core/index.ts";
import { hasElectionTimer, resetElectionTimer } from "./election-timer.ts";
import { hasWaitingReads, refuseReads, refuseUncommittedReads } from "./reads.ts";
import { persistTerm } from "./records.ts";
import { followerOf, type LogState } from "./state.ts";

/** Moves to a higher term, perhaps with this agent's vote in it. */
export function enterTerm(state: LogState, term: Term, votedFor: AgentId | undefined): void {
  assert(term > state.term, "R2: terms only rise");
  persistTerm(state, term, votedFor);
  state.leaderHeardAt = Number.NEGATIVE_INFINITY as Micros;
  becomeFollower(state, undefined);
}

/** Follows `leader`; undefined: the leader of this term is not known yet. */
export function becomeFollower(state: LogState, leader: AgentId | undefined): void {
  assert(leader !== state.self, "an agent does not follow itself");
  refuseReads(state, leader);
  // Keep the election timer running: a rejected candidate must not delay our own campaign.
  const keepsTimer = state.role.kind === "follower" && state.hibernation === undefined;
  state.role = followerOf(leader);
  state.hibernation = undefined;
  if (!keepsTimer) startElectionTimer(state);
}

/** Also refuses reads that wait for uncommitted entries: without this leader they might wait for ever. */
export function becomeFollowerWithoutReads(state: LogState, leader: AgentId | undefined): void {
  becomeFollower(state, leader);
  refuseUncommittedReads(state, leader);
}

/** Starts the election timer, if this agent may campaign or reads need the deadline. */
export function startElectionTimer(state: LogState): void {
  resetElectionTimer(state);
  stopUnneededTimer(state);
}

function stopUnneededTimer(state: LogState): void {
  const readsWait = state.role.kind === "follower" && hasWaitingReads(state, state.role);
  if (!hasElectionTimer(state) && !readsWait) state.deadline = never;
}

/** The configuration changed: stops the election timer of an agent that can't vote any more, unless reads need the deadline. */
export function membersChanged(state: LogState): void {
  for (const id of state.absent) if (!state.isMember(id)) state.absent.delete(id);
  // A Multi-Paxos candidate appends entries of other logs, and these may change the members. In Raft it never does.
  if (state.role.kind === "leader" || state.role.kind === "candidate") return;
  assert(state.role.kind === "follower", "the log of a pre-candidate does not change");
  stopUnneededTimer(state);
}

/** The log may have made this agent eligible: by its members, or because it reached its join point (R97). */
export function startElectionTimerIfEligible(state: LogState): void {
  if (state.deadline === never && state.woken && hasElectionTimer(state)) startElectionTimer(state);
}
