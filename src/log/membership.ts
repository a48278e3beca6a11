/**
 * Membership changes by joint consensus (paper, section 6; thesis, chapter 4). The leader logs a plan, waits until the new
 * members have caught up, enters the joint configuration, and then leaves it. Each step is a log entry, so a later leader can
 * continue.
 *
 * A configuration is in force as soon as it is in the log, and only one is uncommitted at a time. So majorities of
 * neighbouring configurations always share a voter (R24).
 */
import {
  assert,
  enterJoint,
  allMembers,
  isJoint,
  isSameMembers,
  leaveJoint,
  limits,
  planMembers,
  neededOf,
  type AgentId,
  type LogIndex,
  type MemberChange,
  type Members,
  type Refusal,
} from "../core/index.ts";
import { encodeMembers } from "./fields.ts";
import { Progress } from "./progress.ts";
import { appendOwn } from "./proposals.ts";
import { notLeader } from "./reads.ts";
import { replicate } from "./replication.ts";
import type { LeaderState, LogState } from "./state.ts";
import { transferLeadership } from "./transfer.ts";
import { becomeFollower } from "./transitions.ts";

/** For this many beats, the leader tells removed members that they were removed. */
const removedPeerBeatsMax = 10;
/** The leader notifies at most this many removed members. */
const removedPeersMax = limits.votersMax;

// ── starting a change ──

export function changeMembers(state: LogState, change: MemberChange): { kind: "accepted" } | Refusal {
  const { role, members, configurations, commitIndex } = state;
  if (role.kind !== "leader") return notLeader(state.leader);
  if (role.transfer !== undefined) return { kind: "busy", because: "transfer" };
  // Entries of earlier leaders are settled only once the leader's first entry is committed (Ongaro, raft-dev, 2015: pitfall 9).
  if (commitIndex < role.firstIndex) return { kind: "busy", because: "election" };
  // This covers joint configurations, too: the next one is appended as soon as they are committed.
  if (commitIndex < configurations.newestIndex) return { kind: "busy", because: "memberChange" };
  const result = planMembers(members, change);
  if (result.kind === "fault") return { kind: "badChange", fault: result.fault };
  const planned = result.members;
  if (isSameMembers(planned, members)) return { kind: "accepted" };
  const silent = blockingSilentVoters(state, role, planned.next);
  if (silent.length > 0) return { kind: "notReady", agents: silent };
  // If no member has to catch up, skip the plan.
  const isDue = mayEnterJoint(state, role, planned);
  appendMembers(state, role, isDue ? enterJoint(planned) : planned);
  return { kind: "accepted" };
}

/** The silent voters in `next`, if the rest are not a quorum. New members are never silent: the change waits for them. */
function blockingSilentVoters(
  state: LogState,
  leading: LeaderState,
  next: readonly AgentId[],
): readonly AgentId[] {
  const since = state.now.monotonic - state.electionTimeoutMax;
  if (leading.awakeSince >= since) return [];
  const silent = next.filter((id) => {
    const peer = state.isMember(id) ? leading.peers.get(id) : undefined;
    return peer !== undefined && peer.heardAt < since;
  });
  return next.length - silent.length >= neededOf(next.length, state.members.quorums) ? [] : silent;
}

// ── continuing a change ──

/** Runs after each input of a leader. Takes the next step of a change that this leader or an earlier one began (pitfall 14). */
export function continueMemberChange(state: LogState, leading: LeaderState): void {
  const { members, configurations, commitIndex } = state;
  // The next leader continues the change; if the transfer fails, this one does.
  if (leading.transfer !== undefined) return;
  if (commitIndex < leading.firstIndex || commitIndex < configurations.newestIndex) return;
  if (!state.isVoter(state.self)) stepDownAfterRemoval(state, leading);
  else if (isJoint(members)) appendMembers(state, leading, leaveJoint(members));
  else if (members.next.length > 0 && mayEnterJoint(state, leading, members))
    appendMembers(state, leading, enterJoint(members));
}

/** New voters count from the joint configuration on. So they must have caught up, and a quorum of `next` must be available. */
function mayEnterJoint(state: LogState, leading: LeaderState, { voters, next }: Members): boolean {
  if (next.length === 0) return false;
  let ready = 0;
  for (const id of next) {
    // A member that was just removed and returns starts as a learner, whatever is still known about it.
    const peer = state.isMember(id) ? leading.peers.get(id) : undefined;
    const isReady = id === state.self || (peer !== undefined && isCaughtUp(state, leading, peer));
    if (isReady) ready += 1;
    else if (!voters.includes(id)) return false;
  }
  return ready >= neededOf(next.length, state.members.quorums);
}

/**
 * Whether a peer could vote without delaying commits for longer than an election would. It must be available and have what
 * the log had an election timeout ago (thesis, section 4.2.1: the last round takes no longer). We measure time, not entries:
 * a fixed number of entries would be too many for a slow group, and out of reach in a fast one.
 */
export function isCaughtUp(state: LogState, leading: LeaderState, peer: Progress): boolean {
  return (
    peer.mode === "replicate" &&
    peer.heardAt + state.electionTimeoutMin >= state.now.monotonic &&
    peer.matched >= leading.earlierEnd
  );
}

/** At each beat: marks the end of the log, to know later where it was about an election timeout ago. */
export function markLogEnd(state: LogState, leading: LeaderState): void {
  if (state.now.monotonic - leading.markedAt < state.electionTimeoutMin / 2) return;
  leading.earlierEnd = leading.markedEnd;
  leading.markedEnd = state.log.last;
  leading.markedAt = state.now.monotonic;
}

function appendMembers(state: LogState, leading: LeaderState, members: Members): void {
  const { configurations, commitIndex } = state;
  assert(
    commitIndex >= leading.firstIndex,
    "R24: a leader changes members only once its first entry is committed",
  );
  assert(commitIndex >= configurations.newestIndex, "R24: one configuration is uncommitted at a time");
  const before = state.members;
  const absent = [...state.absent];
  appendOwn(state, leading, "members", encodeMembers(members));
  updatePeers(state, leading, before);
  // A new agent of that name may be waiting for the removal, and get our messages before its link is reported as up.
  for (const id of absent) resetRemovedPeer(state, leading, id);
  replicate(state, leading);
}

// ── the leader's peers ──

/** The peers of a new leader: all members, and those that an uncommitted configuration removes. */
export function initialPeers(state: LogState): Map<AgentId, Progress> {
  const { configurations, members, commitIndex, self } = state;
  const peers = new Map<AgentId, Progress>();
  const before = commitIndex < configurations.newestIndex ? configurations.previous : undefined;
  const leavers = before === undefined ? [] : removedMembers(before, members);
  for (const id of [...allMembers(members), ...leavers]) {
    if (id !== self) peers.set(id, newProgress(state, id));
  }
  return peers;
}

/** Updates the peers after a change: adds new members, and keeps those that this change removed, to tell them. */
function updatePeers(state: LogState, leading: LeaderState, before: Members): void {
  const { members, self } = state;
  leading.readQuorum = undefined;
  const earlier = allMembers(before);
  const leavers = new Set(removedMembers(before, members));
  for (const id of leading.peers.keys()) {
    if (!state.isMember(id) && !leavers.has(id)) leading.peers.delete(id);
  }
  for (const id of allMembers(members)) {
    // A member that returns starts with new progress: its old acknowledgements do not count.
    if (id !== self && !earlier.has(id)) leading.peers.set(id, newProgress(state, id));
  }
}

function removedMembers(before: Members, members: Members): AgentId[] {
  const remaining = allMembers(members);
  return [...allMembers(before)].filter((id) => !remaining.has(id)).slice(0, removedPeersMax);
}

function newProgress(state: LogState, id: AgentId): Progress {
  const next = (state.log.last + 1) as LogIndex;
  const peer = new Progress(id, next, state.now.monotonic, state.limits.inFlightAppendsMax);
  if (!state.isVoter(id)) peer.keyIndex = state.configurations.keyIndexOf(id);
  return peer;
}

/**
 * At each beat: a removed member gets the entry that removes it, and hears for some more beats that this is committed, so
 * that it does not campaign in vain. Then the leader drops it; at once if it would need a snapshot.
 */
export function dropRemovedPeers(state: LogState, leading: LeaderState): void {
  if (state.commitIndex < state.configurations.newestIndex) return;
  for (const peer of leading.peers.values()) {
    if (state.isMember(peer.id)) continue;
    peer.droppedAtBeat ??= leading.beat + removedPeerBeatsMax;
    if (leading.beat >= peer.droppedAtBeat || peer.mode === "snapshot") leading.peers.delete(peer.id);
  }
}

/** A removed member may return with an empty disk after its link changed, so forget its acknowledgements (R95). */
export function resetRemovedPeer(state: LogState, leading: LeaderState, id: AgentId): void {
  const peer = leading.peers.get(id);
  if (peer === undefined || state.isMember(id)) return;
  const anew = newProgress(state, id);
  anew.droppedAtBeat = peer.droppedAtBeat;
  leading.peers.set(id, anew);
}

/**
 * This leader is not a voter in the committed configuration: it was removed (thesis, section 4.2.2) or is a learner (R45). It transfers
 * leadership, so that the group need not wait for an election timeout. If that fails, it steps down anyway.
 */
function stepDownAfterRemoval(state: LogState, leading: LeaderState): void {
  const isHandingOver = !leading.isSteppingDown && transferLeadership(state, undefined).kind === "accepted";
  leading.isSteppingDown = true;
  if (!isHandingOver) becomeFollower(state, undefined);
}
