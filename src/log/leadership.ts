/** Becoming leader, sending heartbeats, and stepping down without a quorum. */
import { assert, emptyBytes, type AgentId, type LogIndex, type Micros } from "../core/index.ts";
import { beat, noteStaysAwake, newIdleState } from "./hibernation.ts";
import { converge, countCheckpoint } from "./checkpoints.ts";
import { compact } from "./compaction.ts";
import { notePledge } from "./lease.ts";
import { dropRemovedPeers, markLogEnd, initialPeers } from "./membership.ts";
import type { HeartbeatAnswer } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { transferToPreferred } from "./priority.ts";
import { appendOwn } from "./proposals.ts";
import { noteReadQuorum } from "./reads.ts";
import { noteHeartbeatAnswered, replicate } from "./replication.ts";
import { isDiskTooSlow, notePace } from "./slow-disk.ts";
import { LeaderState, type LogState } from "./state.ts";
import { continueTransfer } from "./transfer.ts";
import { becomeFollower } from "./transitions.ts";

/** Starts the term with a no-op entry. Once that is committed, so are the entries of earlier leaders (thesis, section 6.4). */
export function becomeLeader(state: LogState): void {
  assert(state.role.kind === "candidate", "only a candidate becomes leader");
  assert(state.votedFor === state.self, "R3: a leader has its own vote");
  const idle = newIdleState(state, (state.log.last + 1) as LogIndex);
  const leading = new LeaderState(state, initialPeers(state), idle);
  state.role = leading;
  state.votesWithoutLeader = 0;
  state.suffixTimeouts = 0;
  appendOwn(state, leading, "noop", emptyBytes);
  state.deadline = leading.heartbeatAt;
  replicate(state, leading);
}

/**
 * A heartbeat is due. The leader steps down instead if it was paused for longer than an election takes, if its disk hangs, or
 * if it has lost its quorum: a heartbeat would only delay the election of a better leader. The only voter stays, since nobody
 * else could lead.
 */
export function heartbeatDue(state: LogState, leading: LeaderState): void {
  const lateness = state.now.monotonic - state.deadline;
  const wasPaused = lateness > state.longestWait;
  notePace(state, leading);
  if (!state.isSoleVoter && (wasPaused || isDiskTooSlow(state, leading) || !hearsQuorum(state, leading))) {
    becomeFollower(state, undefined);
    return;
  }
  leading.heartbeatAt = nextOnGrid(leading.heartbeatAt, state.heartbeatInterval, state.now.monotonic);
  state.deadline = leading.heartbeatAt;
  if (state.isSoleVoter) converge(state);
  markLogEnd(state, leading);
  dropRemovedPeers(state, leading);
  compact(state);
  continueTransfer(state, leading);
  // If this heartbeat is late, the latest answers are still unread, so the leader can't tell which voters are available.
  if (lateness < state.heartbeatInterval) transferToPreferred(state, leading);
  beat(state, leading);
}

/** The first instant of the heartbeat grid after `now`. Skips missed beats. */
function nextOnGrid(due: Micros, interval: Micros, now: Micros): Micros {
  const missed = Math.floor((now - due) / interval);
  return (due + (missed + 1) * interval) as Micros;
}

/** Whether a quorum has answered within the longest election timeout. */
function hearsQuorum(state: LogState, leading: LeaderState): boolean {
  const since = state.now.monotonic - state.longestWait;
  if (leading.awakeSince >= since) return true;
  const hears = (id: AgentId): boolean => {
    const peer = leading.peers.get(id);
    // The driver watches hibernating peers.
    return peer !== undefined && (peer.heardAt >= since || leading.idle.hibernatingPeers.has(peer));
  };
  return state.isQuorum(hears);
}

export function receiveHeartbeatAnswer(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  message: HeartbeatAnswer,
): void {
  if (message.round > leading.round) return;
  peer.heard(state.now.monotonic);
  peer.priority = message.priority;
  countCheckpoint(state, leading, peer, message.checkpoint);
  if (peer.roundAnswered < message.round) peer.roundAnswered = message.round;
  noteReadQuorum(state, leading, peer);
  notePledge(state, leading, peer, message);
  noteStaysAwake(leading, peer, message);
  noteHeartbeatAnswered(state, leading, peer);
  if (state.members.quorums !== undefined) continueTransfer(state, leading);
}
