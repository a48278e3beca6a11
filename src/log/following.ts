/** The follower's side of replication: how it handles its leader's messages. */
import {
  assert,
  QuorateError,
  sliceRun,
  type AgentId,
  type LogIndex,
  type Micros,
  type Run,
  type Term,
} from "../core/index.ts";
import { receiveCheckpoint } from "./checkpoints.ts";
import { stopOnEntryConflict, provesContradiction, sendObjection } from "./contradiction.ts";
import { retainFrom } from "./compaction.ts";
import { pledgeVote } from "./lease.ts";
import type { Append, Commit, Heartbeat } from "./messages.ts";
import { electionSucceeded, endBackOff } from "./election-timer.ts";
import { resendReadRequest } from "./reads.ts";
import { hardStateOf, persist } from "./records.ts";
import type { LogState } from "./state.ts";
import { enterTerm, becomeFollower } from "./transitions.ts";

/** The round in answers to `hibernate` and to outdated leaders. No heartbeat has it, so they confirm nothing. */
export const refusalRound = 0;

/** Accepts `from` as the leader of `term`, and resets the election timer. False: the term is outdated. */
export function acceptLeader(state: LogState, from: AgentId, term: Term): boolean {
  if (term < state.term) return false;
  endBackOff(state);
  if (term > state.term) enterTerm(state, term, undefined);
  assert(state.role.kind !== "leader", "R1: at most one leader in a term");
  if (state.role.kind !== "follower" || state.role.leader === undefined) {
    becomeFollower(state, from);
  } else {
    assert(state.role.leader === from, "R1: at most one leader in a term");
  }
  state.timerStartedAt = state.now.monotonic;
  state.attempts = 0;
  electionSucceeded(state);
  state.isNeededAsLeader = false;
  state.leaderHeardAt = state.now.monotonic;
  return true;
}

export function receiveAppend(state: LogState, from: AgentId, message: Append): void {
  // Tell an outdated leader our term. Otherwise an agent that returns with a higher term would never follow it.
  if (!acceptLeader(state, from, message.term)) {
    reject(state, from, message);
    return;
  }
  if (!takeEntries(state, from, message)) return;
  const last = lastOf(message);
  state.commitThrough(message.commit < last ? message.commit : last);
  // Entries before the start of our log were not compared. So we name the start, which a leader of our history has (R99).
  const matched = last < state.log.start ? state.log.start : last;
  state.sendPromise(from, { kind: "appendMatched", term: state.term, matched });
}

function lastOf({ runs, prevIndex }: Append): LogIndex {
  return runs.length === 0 ? prevIndex : runs[runs.length - 1]!.last;
}

/** Appends the entries. False: the logs do not match, and the rejection is sent. */
function takeEntries(state: LogState, from: AgentId, message: Append): boolean {
  const { prevIndex, prevTerm, runs } = message;
  const { log, commitIndex } = state;
  // Entries before the start of the log are in a snapshot and can't be compared.
  if (prevIndex >= log.start && log.termAt(prevIndex) !== prevTerm) {
    if (prevIndex > commitIndex) {
      if (isNewcomer(state)) persistJoinPoint(state, message);
      reject(state, from, message);
      return false;
    }
    stopOnEntryConflict(state, from, prevIndex, { term: prevTerm });
  } else if (runs.every((run) => takeRun(state, from, run))) return true;
  sendObjection(state, from, message);
  return false;
}

/** An agent that has no log, no members, and has not heard of a log yet. */
function isNewcomer({ log, members, votesFrom }: LogState): boolean {
  return log.last === 0 && members.voters.length === 0 && votesFrom === undefined;
}

/**
 * The leader first tells a new member the end of a log that includes it. An earlier agent may have had the same name, so this
 * agent votes only for logs that reach this entry (R97). The record is durable before the answer is sent, and so before any
 * entries arrive.
 */
function persistJoinPoint(state: LogState, { prevIndex, prevTerm }: Append): void {
  const votesFrom = { term: prevTerm, index: prevIndex };
  const { term, votedFor } = state;
  persist(state, { kind: "hardState", ...hardStateOf(state, term, votedFor), votesFrom });
}

function reject(state: LogState, to: AgentId, message: Append): void {
  const { prevIndex, prevTerm } = message;
  const agreeing = state.log.lastOfTermAtMost(prevTerm, prevIndex);
  // Committed entries match with every later leader.
  const hintIndex = agreeing < state.commitIndex ? state.commitIndex : agreeing;
  const hintTerm = state.log.termAt(hintIndex);
  assert(hintTerm !== undefined, "the log reaches back to the commit index");
  state.sendPromise(to, { kind: "appendRejected", term: state.term, prevIndex, hintIndex, hintTerm });
}

/**
 * Appends the entries that the log does not have. Truncates only at an entry with another term (paper, figure 2). False: `from`
 * has another entry where one is committed here, or a different entry with the same term (R99).
 */
export function takeRun(state: LogState, from: AgentId, run: Run): boolean {
  const { log } = state;
  if (run.first === log.last + 1) {
    persist(state, { kind: "entries", run });
    return true;
  }
  const first = log.firstDifference(run);
  if (provesContradiction(state, from, run, first)) return false;
  if (first > run.last) return true;
  const rest = sliceRun(run, first, Number.POSITIVE_INFINITY);
  persist(state, { kind: "entries", run: rest });
  return true;
}

export function receiveHeartbeat(state: LogState, from: AgentId, message: Heartbeat): void {
  const isLeader = acceptLeader(state, from, message.term);
  const pledge = isLeader ? pledgeVote(state) : undefined;
  // Compare digests before we answer, so that the answer reports a difference: the group may hibernate after this heartbeat.
  if (isLeader && message.checkpoint !== undefined) receiveCheckpoint(state, message.checkpoint);
  // Rounds restart in each term, and the sender may lead again in ours. There, the old round would confirm newer reads (R14).
  answerHeartbeat(state, from, isLeader ? message.round : refusalRound, pledge);
  if (!isLeader) return;
  state.nextPriority = message.nextPriority ?? 0;
  retainFrom(state, message.heldFrom);
  commitMatched(state, message.commit);
  if (state.role.kind === "follower") resendReadRequest(state, state.role);
}

export function answerHeartbeat(state: LogState, to: AgentId, round: number, pledge?: Micros): void {
  const priority = state.effectivePriority;
  const checkpoint = state.diverged && state.checkpoints.at(-1);
  state.send(to, { kind: "heartbeatAnswer", term: state.term, round, priority, pledge, checkpoint });
}

export function receiveCommit(state: LogState, from: AgentId, message: Commit): void {
  if (acceptLeader(state, from, message.term)) commitMatched(state, message.commit);
}

/** The leader counts on entries that this agent acknowledged. If they are missing, this agent must stop. */
export function commitMatched(state: LogState, commit: LogIndex): void {
  if (commit > state.log.last) throw new LostEntries(state.log.last, commit);
  state.commitThrough(commit);
}

/** Not a bug: an older copy of the data folder was restored, or the end of the journal is damaged. */
export class LostEntries extends QuorateError {
  constructor(last: LogIndex, commit: LogIndex) {
    super(
      "DATA_CORRUPT",
      `The journal ends at entry ${last}, but this member has acknowledged entries up to ${commit}.`,
      {
        outcome: "unknown",
        hint: "It has lost acknowledged entries and must not vote again. Restore its latest data (no older copy), or replace this member.",
      },
    );
  }
}
