/**
 * Linearizable reads without a log entry (thesis, section 6.4). The leader notes its commit index and confirms with one
 * heartbeat round that it still leads. Then any member whose state has reached that index may answer.
 *
 * The leader numbers the rounds in its term, and an answer confirms only reads from before its round. (If the reader chose
 * that number, a leader that was paused could serve a stale read: etcd #20418.) Reads that arrive during a round share the
 * next one. Between heartbeats, a round usually asks only a quorum.
 *
 * With a lease (`lease.ts`) the leader needs no round.
 */
import {
  jointCommittedIndex,
  limits,
  never,
  type AgentId,
  type LogIndex,
  type Micros,
  type Refusal,
  type Ticket,
} from "../core/index.ts";
import { trustedCheckpoint } from "./checkpoints.ts";
import { neededAfter } from "./compaction.ts";
import { holdsLease, nextRound } from "./lease.ts";
import type { ReadAnswer, ReadRequest } from "./messages.ts";
import { releaseReads } from "./member-state.ts";
import type { Progress } from "./progress.ts";
import type { FollowerState, LeaderState, LogState, ReadBatch } from "./state.ts";

export function read(state: LogState): { kind: "ticket"; ticket: Ticket } | Refusal {
  const { role } = state;
  if (role.kind !== "leader" && (role.kind !== "follower" || role.leader === undefined)) {
    return { kind: "notLeader" };
  }
  // The leader answers only members.
  if (role.kind === "follower" && !state.isMember(state.self)) return notLeader(state.leader);
  const inFlight = state.confirmedReads.length + (role.kind === "leader" ? role.confirmingReads.length : 0);
  if (inFlight >= limits.readTicketsMax)
    return { kind: "overloaded", inFlight, inFlightMax: limits.readTicketsMax };
  if (role.kind === "follower") return { kind: "ticket", ticket: queueAtFollower(state, role) };
  if (holdsLease(state, role, state.now)) return { kind: "ticket", ticket: readByLease(state, role) };
  const batch = queueAtLeader(role);
  const ticket = (batch.ticket ??= state.newTicket());
  startRoundIfIdle(state, role);
  return { kind: "ticket", ticket };
}

// ── at the leader ──

/** Confirmed at once, at the current commit index. Reads that wait for the same index share a ticket. */
function readByLease(state: LogState, leading: LeaderState): Ticket {
  const index = confirmedByLease(state, leading);
  const waiting = state.confirmedReads.at(-1);
  if (waiting?.index === index) return waiting.ticket;
  const ticket = state.newTicket();
  state.confirmedReads.push({ ticket, index });
  releaseReads(state);
  return ticket;
}

/** Such a read sends no message, so reset the idle state here: otherwise a busy group could hibernate. */
function confirmedByLease(state: LogState, leading: LeaderState): LogIndex {
  leading.idle.last = undefined;
  return state.commitIndex;
}

function queueAtLeader(leading: LeaderState): ReadBatch {
  leading.queuedReads ??= { ticket: undefined, requests: new Map(), index: 0 as LogIndex, round: 0 };
  return leading.queuedReads;
}

function startRoundIfIdle(state: LogState, leading: LeaderState): void {
  if (leading.queuedReads === undefined || leading.confirmingReads.length > 0) return;
  const { readQuorum, idle } = leading;
  // Send the round to all if peers were asked to hibernate: it cancels those requests.
  if (readQuorum === undefined || idle.asked.size > 0) {
    startRound(state, leading);
    return;
  }
  nextRound(state, leading);
  for (const id of readQuorum) {
    const peer = leading.peers.get(id);
    if (peer !== undefined) sendHeartbeat(state, leading, peer);
  }
  confirmQueued(state, leading);
}

/**
 * Until the next beat, reads ask only the voters that answered the last beat first, to save messages. If one of them does not
 * answer, the next beat goes to all voters and confirms the reads.
 */
export function noteReadQuorum(state: LogState, leading: LeaderState, { id }: Progress): void {
  const { firstAnswers } = leading;
  if (firstAnswers === undefined || firstAnswers.includes(id) || !state.isVoter(id)) return;
  firstAnswers.push(id);
  if (!state.isQuorum((voter) => firstAnswers.includes(voter))) return;
  leading.readQuorum = firstAnswers;
  leading.firstAnswers = undefined;
}

/** The link to a voter is down. If reads wait for its answer, ask all others at once. */
export function askOtherVoters(state: LogState, leading: LeaderState, gone: AgentId): void {
  if (leading.readQuorum?.includes(gone) !== true) return;
  leading.readQuorum = undefined;
  if (leading.confirmingReads.length > 0) startRound(state, leading);
}

/** Sends a heartbeat of the current round. */
export function sendHeartbeat(state: LogState, leading: LeaderState, peer: Progress): void {
  const retainedAfter = neededAfter(leading);
  const commit = peer.matched < state.commitIndex ? peer.matched : state.commitIndex;
  if (peer.commitSent < commit) peer.commitSent = commit;
  // A heartbeat cancels an open request to hibernate.
  leading.idle.asked.delete(peer);
  state.send(peer.id, {
    kind: "heartbeat",
    term: state.term,
    commit,
    round: leading.round,
    checkpoint: trustedCheckpoint(state, leading),
    nextPriority: leading.nextPriority > 0 ? leading.nextPriority : undefined,
    heldFrom: retainedAfter < state.commitIndex ? ((retainedAfter + 1) as LogIndex) : undefined,
  });
}

/** Sends the next heartbeat round to all peers. It confirms the queued reads, too. */
export function startRound(state: LogState, leading: LeaderState): void {
  nextFullRound(state, leading);
  for (const peer of leading.peers.values()) sendHeartbeat(state, leading, peer);
  confirmQueued(state, leading);
}

/** Starts a round for all peers that are awake. The first to answer it become the next read quorum. */
export function nextFullRound(state: LogState, leading: LeaderState): void {
  nextRound(state, leading);
  leading.firstAnswers = [];
}

/** Ties the queued reads to the round that was just sent. */
function confirmQueued(state: LogState, leading: LeaderState): void {
  const batch = leading.queuedReads;
  // Until the leader's first entry is committed, one batch waits for it and all later reads stay queued.
  if (batch === undefined || (leading.confirmingReads.length > 0 && !hasCommittedInTerm(state, leading)))
    return;
  leading.queuedReads = undefined;
  batch.round = leading.round;
  batch.index = state.commitIndex > leading.firstIndex ? state.commitIndex : leading.firstIndex;
  leading.confirmingReads.push(batch);
  releaseConfirmed(state, leading);
}

/** Before its first entry is committed, a leader may not know all committed entries (thesis, section 6.4, step 1). */
function hasCommittedInTerm(state: LogState, leading: LeaderState): boolean {
  return state.commitIndex >= leading.firstIndex;
}

/**
 * Answers the reads whose round a quorum has answered. Their index must be committed by then: another leader might still
 * replace an uncommitted entry by a shorter log, and the reads would wait until someone writes.
 */
export function releaseConfirmed(state: LogState, leading: LeaderState): void {
  if (leading.confirmingReads.length === 0 || !hasCommittedInTerm(state, leading)) return;
  const confirmed: number = jointCommittedIndex(state.members, leading.roundOf);
  let settled = 0;
  for (const batch of leading.confirmingReads) {
    if (batch.round > confirmed) break;
    settled += 1;
    for (const [from, ticket] of batch.requests) {
      state.send(from, { kind: "readAnswer", ticket, outcome: { kind: "index", index: batch.index } });
    }
    if (batch.ticket !== undefined) state.confirmedReads.push({ ticket: batch.ticket, index: batch.index });
  }
  if (settled === 0) return;
  leading.confirmingReads.splice(0, settled);
  releaseReads(state);
  startRoundIfIdle(state, leading);
}

export function receiveReadRequest(state: LogState, from: AgentId, { ticket }: ReadRequest): void {
  // A member with another history would answer from that (R99).
  if (
    state.role.kind !== "leader" ||
    !state.isMember(from) ||
    state.role.peers.get(from)?.objectsAt !== undefined
  ) {
    state.send(from, { kind: "readAnswer", ticket, outcome: notLeader(state.leader) });
    return;
  }
  if (holdsLease(state, state.role, state.now)) {
    const outcome = { kind: "index", index: confirmedByLease(state, state.role) } as const;
    state.send(from, { kind: "readAnswer", ticket, outcome });
    return;
  }
  queueAtLeader(state.role).requests.set(from, ticket);
  startRoundIfIdle(state, state.role);
}

// ── at a follower ──

function queueAtFollower(state: LogState, role: FollowerState): Ticket {
  const ticket = (role.queuedReads ??= state.newTicket());
  sendQueuedReads(state, role);
  if (state.deadline === never) state.deadline = (state.now.monotonic + state.electionTimeoutMax) as Micros;
  return ticket;
}

/** Whether reads wait for the leader's answer or for an entry. Queued reads exist only while a request is open. */
export function hasWaitingReads({ confirmedReads }: LogState, { requestedReads }: FollowerState): boolean {
  return requestedReads !== undefined || confirmedReads.length > 0;
}

function sendQueuedReads(state: LogState, role: FollowerState): void {
  if (role.leader === undefined || role.requestedReads !== undefined || role.queuedReads === undefined)
    return;
  role.requestedReads = role.queuedReads;
  role.queuedReads = undefined;
  sendRequest(state, role);
}

function sendRequest(state: LogState, role: FollowerState): void {
  if (role.leader === undefined || role.requestedReads === undefined) return;
  role.requestedAt = state.now.monotonic;
  state.send(role.leader, { kind: "readRequest", ticket: role.requestedReads });
}

/** Repeats an open request after two heartbeat intervals, since it or its answer may be lost. */
export function resendReadRequest(state: LogState, role: FollowerState): void {
  if (state.now.monotonic - role.requestedAt >= 2 * state.heartbeatInterval) sendRequest(state, role);
}

export function receiveReadAnswer(state: LogState, _from: AgentId, { ticket, outcome }: ReadAnswer): void {
  const { role } = state;
  if (role.kind !== "follower" || role.requestedReads !== ticket) return;
  role.requestedReads = undefined;
  if (outcome.kind === "index") {
    state.confirmedReads.push({ ticket, index: outcome.index });
    releaseReads(state);
  } else {
    state.out.events.push({ kind: "readRefused", ticket, refusal: outcome });
  }
  sendQueuedReads(state, role);
}

// ── at any member ──

/** The role ends, so refuse its unconfirmed reads. Confirmed ones stay valid. */
export function refuseReads(state: LogState, leader: AgentId | undefined): void {
  const refusal = notLeader(leader);
  const refuse = (ticket: Ticket | undefined): void => {
    if (ticket !== undefined) state.out.events.push({ kind: "readRefused", ticket, refusal });
  };
  const { role } = state;
  if (role.kind === "leader") {
    for (const batch of role.confirmingReads) refuse(batch.ticket);
    refuse(role.queuedReads?.ticket);
  } else if (role.kind === "follower") {
    refuse(role.requestedReads);
    refuse(role.queuedReads);
  }
}

/** Without a leader, reads may wait for ever for entries that are not known to be committed. Refuse those. */
export function refuseUncommittedReads(state: LogState, leader: AgentId | undefined): void {
  const { confirmedReads, commitIndex } = state;
  const first = confirmedReads.findIndex(({ index }) => index > commitIndex);
  if (first < 0) return;
  const refusal = notLeader(leader);
  for (const { ticket } of confirmedReads.splice(first))
    state.out.events.push({ kind: "readRefused", ticket, refusal });
}

export function notLeader(leader: AgentId | undefined): Refusal {
  return leader === undefined ? { kind: "notLeader" } : { kind: "notLeader", leader };
}
