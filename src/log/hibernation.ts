/**
 * Hibernation: the members of an idle group stop sending heartbeats, so that an agent can host thousands of idle groups.
 * Agents with hibernating groups in common watch each other instead, once for all of these groups (`Hibernation` at the
 * boundary). CockroachDB's quiescence and TiKV's hibernating regions are similar; here each member agrees for itself, and
 * every hibernation has an end.
 *
 * An idle leader sends `hibernate` in place of a heartbeat. A follower that has the whole log, committed, durable and
 * applied, answers `hibernating`, hibernates, and gets no more heartbeats. Once all available members hibernate, the leader does,
 * too. A member that lags, joins or runs an older version keeps only the leader awake, and a lost answer costs one heartbeat.
 *
 * This is safe. No confirmation from before the hibernation counts afterwards, so reads need a new round, and a hibernating leader is
 * deposed like any other. A hibernating member has the whole log, and any new entry wakes it. The leader must renew the hibernation in
 * time, otherwise the followers wake up by themselves.
 */
import {
  assert,
  isAtRest,
  never,
  unreachable,
  type AgentId,
  type LogIndex,
  type Micros,
} from "../core/index.ts";
import { acceptLeader, answerHeartbeat, refusalRound, commitMatched } from "./following.ts";
import { endLease } from "./lease.ts";
import type { HeartbeatAnswer, Hibernate, Hibernating, LogMessage, LogPromise } from "./messages.ts";
import { electionDeadline } from "./election-timer.ts";
import { awaitsPreferredLeader } from "./priority.ts";
import type { Progress } from "./progress.ts";
import { nextFullRound, sendHeartbeat, startRound } from "./reads.ts";
import type { LeaderState, LogState, IdleState } from "./state.ts";
import { startElectionTimer } from "./transitions.ts";

/** The leader does not wait for a peer that has answered nothing for this many beats. */
const silentBeatsMax = 20;
const askBackOffBeatsMax = 256;
const beatsToAnswerMax = 4;
/**
 * Both are multiples of the longest election timeout: how often watching agents send each other a pulse, and how long one may be
 * silent. Long times are fine. A process that ends closes its links, so its peers know at once. And a request to a hibernating
 * group wakes it, so the usual timeouts apply again. Short ones would wake idle agents too often.
 */
const timeoutsPerPulse = 4;
const silentTimeoutsMax = 6;
/** Renewal times are rounded to this many slots per interval, so that an agent renews many groups at once. */
const renewalTurns = 16;

/** For a leader that was elected or wakes. */
export function newIdleState(state: LogState, last: LogIndex | undefined): IdleState {
  return {
    quietBeats: 0,
    askAtBeat: state.quietBeats,
    last,
    round: 0,
    checkpoint: undefined,
    checkpointRound: 0,
    hibernating: false,
    asked: new Map(),
    hibernatingPeers: new Set(),
  };
}

/** Whether this member itself hibernates. A leader can be awake while its peers hibernate. */
export function isHibernating({ role, hibernation }: LogState): boolean {
  return role.kind === "leader" ? role.idle.hibernating : hibernation !== undefined;
}

// ── the leader ──

/** Runs at each beat: sends heartbeats to all peers that are awake, or asks them to hibernate if the group is idle. */
export function beat(state: LogState, leading: LeaderState): void {
  leading.beat += 1;
  noteSilent(state, leading);
  const { idle } = leading;
  const isQuiet = idle.last === state.log.last && idle.round === leading.round && isIdle(state, leading);
  idle.last = state.log.last;
  const checkpoint = state.checkpoints.at(-1);
  if (idle.checkpoint !== checkpoint) {
    idle.checkpoint = checkpoint;
    idle.checkpointRound = leading.round + 1;
  }
  if (isQuiet) idleBeat(state, leading);
  else if (idle.hibernatingPeers.size > 0) wakeUp(state, "other");
  else {
    idle.quietBeats = 0;
    startRound(state, leading);
  }
  leading.idle.round = leading.round;
}

/** Marks a peer as absent after a long silence in this group, even if its agent is available. */
function noteSilent(state: LogState, { peers, idle, awakeSince }: LeaderState): void {
  const heardSince = state.now.monotonic - silentBeatsMax * state.heartbeatInterval;
  if (awakeSince >= heardSince) return;
  for (const peer of peers.values()) {
    const isSilent = peer.heardAt < heardSince && !idle.hibernatingPeers.has(peer);
    if (isSilent && state.isMember(peer.id)) state.absent.add(peer.id);
  }
}

function idleBeat(state: LogState, leading: LeaderState): void {
  const { idle } = leading;
  idle.quietBeats += 1;
  nextFullRound(state, leading);
  const asks = idle.quietBeats >= idle.askAtBeat;
  // Ask less and less often if peers do not agree. They may not know the message.
  if (asks) idle.askAtBeat = Math.min(idle.askAtBeat * 2, idle.askAtBeat + askBackOffBeatsMax);
  const answersBy = leading.beat - beatsToAnswer(state);
  for (const peer of leading.peers.values()) {
    const askedAtBeat = idle.asked.get(peer) ?? Number.NEGATIVE_INFINITY;
    if (idle.hibernatingPeers.has(peer) || askedAtBeat > answersBy) continue;
    if (asks && mayBeAsked(state, idle, peer)) ask(state, leading, peer);
    else sendHeartbeat(state, leading, peer);
  }
  hibernateAfterPeers(state, leading);
}

/**
 * How many beats to wait for an answer to `hibernate` before sending heartbeats again. Allows for slow links, and for busy agents:
 * otherwise the heartbeats of idle groups could delay the answers for ever (R104).
 */
function beatsToAnswer(state: LogState): number {
  const beats = Math.floor(state.electionTimeoutMin / state.heartbeatInterval) - 1;
  const slackBeats = Math.floor((state.now.slack ?? 0) / state.heartbeatInterval);
  return Math.min(Math.max(beats, 1), beatsToAnswerMax) + slackBeats;
}

/** Whether everything is committed, durable and applied here, and no read, transfer or change of members is in progress. */
function isIdle(state: LogState, leading: LeaderState): boolean {
  const { members } = state;
  if (!isSettled(state) || leading.queuedReads !== undefined || leading.confirmingReads.length > 0)
    return false;
  if (leading.transfer !== undefined || awaitsPreferredLeader(state, leading)) return false;
  if (!isAtRest(members)) return false;
  // Removed members still get messages for a while.
  for (const id of leading.peers.keys()) if (!state.isMember(id)) return false;
  return true;
}

/** A member whose state differs stays awake, because heartbeats and their answers carry the digests (R108). */
function isSettled(state: LogState): boolean {
  const { log, pending, commitIndex, delivery, confirmedReads } = state;
  return (
    commitIndex === log.last &&
    delivery.applied === log.last &&
    pending.durableIndex === log.last &&
    confirmedReads.length === 0 &&
    !state.mayHaveDiverged
  );
}

function mayBeAsked(state: LogState, idle: IdleState, peer: Progress): boolean {
  // `hibernate` carries no digest, so the peer must have answered a heartbeat with our newest one (R21).
  if (peer.roundAnswered < idle.checkpointRound) return false;
  // It must have reported its priority: the group does not hibernate before the preferred voter leads.
  return peer.mode === "replicate" && peer.matched === state.log.last && peer.priority !== undefined;
}

function ask(state: LogState, leading: LeaderState, peer: Progress): void {
  leading.idle.asked.set(peer, leading.beat);
  state.send(peer.id, { kind: "hibernate", term: state.term, last: state.log.last });
}

export function receiveHibernating(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  message: Hibernating,
): void {
  peer.heard(state.now.monotonic);
  const { idle } = leading;
  // The peer got entries or a heartbeat after `hibernate`, and these wake it. Or the group is no longer idle.
  if (message.last !== state.log.last || !idle.asked.delete(peer) || !isIdle(state, leading)) return;
  idle.hibernatingPeers.add(peer);
  updateHibernation(state, idle);
  hibernateAfterPeers(state, leading);
}

/** The peer answered `hibernate` with a heartbeat answer: it stays awake. */
export function noteStaysAwake(leading: LeaderState, peer: Progress, message: HeartbeatAnswer): void {
  if (message.round === refusalRound) leading.idle.asked.delete(peer);
}

/** The leader hibernates if all peers hibernate or are absent. */
function hibernateAfterPeers(state: LogState, leading: LeaderState): void {
  const { idle } = leading;
  if (idle.quietBeats < state.quietBeats) return;
  for (const peer of leading.peers.values()) {
    if (!state.absent.has(peer.id) && !idle.hibernatingPeers.has(peer)) return;
  }
  if (!hasHibernatingQuorum(state, leading)) return;
  idle.hibernating = true;
  endLease(leading);
  updateHibernation(state, idle);
  state.deadline = renewalAt(state);
}

/**
 * When to renew the hibernation. Random, so that not all leaders of a cluster renew at once, but rounded, so that one agent renews
 * many of its groups together: wake-ups are the main cost of an idle agent.
 */
function renewalAt(state: LogState): Micros {
  const interval = state.renewalInterval;
  const at = state.now.monotonic + state.prng.between(Math.ceil(interval / 2), interval);
  return (at - (at % Math.ceil(interval / renewalTurns))) as Micros;
}

/** Whether the leader and its hibernating peers form a quorum. */
function hasHibernatingQuorum(state: LogState, { peers, idle }: LeaderState): boolean {
  return state.isQuorum((id) => idle.hibernatingPeers.has(peers.get(id)!));
}

function updateHibernation(state: LogState, { hibernatingPeers, hibernating }: IdleState): void {
  const present = Array.from(hibernatingPeers, ({ id }) => id);
  if (present.length > 0 || hibernating) hibernateWatching(state, present);
  else state.hibernation = undefined;
}

function hibernateWatching(state: LogState, present: readonly AgentId[]): void {
  const { electionTimeoutMax } = state;
  const pulseInterval = Math.round(electionTimeoutMax * timeoutsPerPulse) as Micros;
  state.hibernation = { present, pulseInterval, silence: (electionTimeoutMax * silentTimeoutsMax) as Micros };
}

// ── followers ──

/** `hibernate` counts as a heartbeat with commit index `last`, and is answered as one if this member can't hibernate. */
export function receiveHibernate(state: LogState, from: AgentId, message: Hibernate): void {
  const isLeader = acceptLeader(state, from, message.term);
  if (isLeader) {
    commitMatched(state, message.last);
    if (!mayFollowerHibernate(state, message.last)) {
      wakeUp(state, "leader");
      answerHeartbeat(state, from, refusalRound);
      return;
    }
    // Keep the same object if the hibernation is only renewed.
    if (state.hibernation === undefined) hibernateWatching(state, [from]);
    state.deadline = (state.now.monotonic + 2 * state.renewalInterval) as Micros;
  }
  state.send(from, { kind: "hibernating", term: state.term, last: message.last });
}

function mayFollowerHibernate(state: LogState, last: LogIndex): boolean {
  const { role } = state;
  return (
    state.quietBeats < never &&
    role.kind === "follower" &&
    role.requestedReads === undefined &&
    role.queuedReads === undefined &&
    state.log.last === last &&
    isSettled(state)
  );
}

// ── waking up ──

/** `leader`: it sent a message. `leaderGone`: its agent is silent, or it asks for votes itself. `other`: anything else. */
export type WakeReason = "leader" | "leaderGone" | "other";

/** Ends the hibernation of this member. A leader also wakes the whole group with a heartbeat round. */
export function wakeUp(state: LogState, by: WakeReason): void {
  if (state.hibernation === undefined) return;
  state.hibernation = undefined;
  const { role } = state;
  if (role.kind === "leader") {
    role.idle = newIdleState(state, undefined);
    leaderWakes(state, role);
    startRound(state, role);
    return;
  }
  const leader = state.leader;
  assert(leader !== undefined, "R50: a hibernating member leads or follows a leader");
  startElectionTimer(state);
  if (by === "leader") return;
  if (by === "leaderGone") {
    // The time that the leader was silent counts, so the election starts no later than in an awake group.
    state.timerStartedAt = (state.now.monotonic - state.electionTimeoutMin) as Micros;
    if (state.deadline !== never) state.deadline = electionDeadline(state);
  } else {
    // The leader's agent was available until now. Vote for no one else until the leader had time to answer.
    state.leaderHeardAt = state.now.monotonic;
  }
  state.send(leader, { kind: "wakeUp", term: state.term });
}

/** A caller needs the leader. A member without an election timer sends no pre-vote, so a hibernating leader would not notice it. */
export function wakeForCaller(state: LogState): void {
  const isLost = state.leader === undefined && state.deadline === never;
  if (isLost && state.contradiction === undefined) sendWakeUps(state);
  wakeUp(state, "other");
}

/** Peers had nothing to answer until now, so restart the timeouts. */
function leaderWakes(state: LogState, leading: LeaderState): void {
  leading.awakeSince = state.now.monotonic;
  leading.heartbeatAt = (state.now.monotonic + state.heartbeatInterval) as Micros;
  state.deadline = leading.heartbeatAt;
}

/** Wakes the leader and one peer. The others keep hibernating. */
function wakeForPeer(state: LogState, leading: LeaderState, peer: Progress): void {
  const { idle } = leading;
  if (idle.hibernating) {
    idle.hibernating = false;
    leaderWakes(state, leading);
  }
  idle.hibernatingPeers.delete(peer);
  updateHibernation(state, idle);
  idle.askAtBeat = state.quietBeats;
  idle.quietBeats = Math.min(idle.quietBeats, idle.askAtBeat - 1);
  sendHeartbeat(state, leading, peer);
}

/** Runs before a message is handled. Wakes the members that it concerns. */
export function wakeForMessage(state: LogState, from: AgentId, message: LogMessage | LogPromise): void {
  if (state.absent.size > 0) state.absent.delete(from);
  const { role } = state;
  if (state.hibernation === undefined) {
    if (role.kind === "leader" && asksForVotes(message.kind)) remindOfLeader(state, role, from);
  } else if (role.kind === "leader") wakeLeaderForMessage(state, role, from, message);
  else {
    const reason = followerWakeReason(state, from, message);
    if (reason !== undefined) wakeUp(state, reason);
  }
}

/**
 * Proposals and reads wake the whole group. A request for votes, or any message of an absent peer, wakes only the leader for
 * that peer. Any other message of a hibernating peer is a late answer.
 */
function wakeLeaderForMessage(
  state: LogState,
  leading: LeaderState,
  from: AgentId,
  { kind }: LogMessage | LogPromise,
): void {
  const peer = state.isMember(from) ? leading.peers.get(from) : undefined;
  if (peer === undefined) return;
  const { hibernating, hibernatingPeers } = leading.idle;
  const wasAway = hibernating && !hibernatingPeers.has(peer);
  if (kind === "forward" || kind === "readRequest") wakeUp(state, "other");
  else if (asksForVotes(kind) || wasAway) wakeForPeer(state, leading, peer);
}

/** The peer has given up on this leader. Its election timeout may be shorter than our heartbeat interval (R93). */
function remindOfLeader(state: LogState, leading: LeaderState, id: AgentId): void {
  const peer = leading.peers.get(id);
  if (peer !== undefined) sendHeartbeat(state, leading, peer);
}

function asksForVotes(kind: (LogMessage | LogPromise)["kind"]): boolean {
  return (
    kind === "preVoteRequest" || kind === "voteRequest" || kind === "ballotRequest" || kind === "prepare"
  );
}

/** Undefined: the message does not end the hibernation, because it has nothing new or its sender is not a member. */
function followerWakeReason(
  state: LogState,
  from: AgentId,
  message: LogMessage | LogPromise,
): WakeReason | undefined {
  const isFromLeader = state.leader === from;
  switch (message.kind) {
    case "append":
    case "heartbeat":
    case "campaignNow":
      return isFromLeader ? "leader" : "other";
    case "commit":
      // A late commit message. `hibernate` already carried this commit index.
      if (message.term === state.term && message.commit <= state.commitIndex) return undefined;
      return isFromLeader ? "leader" : "other";
    case "hibernate":
      return message.term > state.term ? "other" : undefined;
    case "preVoteRequest":
    case "voteRequest":
    case "ballotRequest":
    case "prepare":
      if (!state.isMember(from)) return undefined;
      return isFromLeader ? "leaderGone" : "other";
    case "wakeUp":
      // A leader that sends this in its own term no longer leads. From others, the message is meant for a leader.
      return isFromLeader && message.term === state.term ? "leaderGone" : undefined;
    case "forward":
    case "readRequest":
      // Meant for a leader.
      return undefined;
    case "hibernating":
    case "heartbeatAnswer":
    case "preVoteAnswer":
    case "voteAnswer":
    case "ballotAnswer":
    case "promised":
    case "suffixRequest":
    case "suffix":
    case "appendMatched":
    case "appendRejected":
    case "forwardRefused":
    case "readAnswer":
      // A late answer: a hibernating follower has asked for nothing.
      return undefined;
    default:
      return unreachable(message);
  }
}

/** A member woke up or restarted, and asks who leads. Answers with a heartbeat. */
export function receiveWakeUp(state: LogState, from: AgentId): void {
  if (state.role.kind !== "leader" || !state.isMember(from)) return;
  const peer = state.role.peers.get(from);
  if (peer !== undefined) wakeForPeer(state, state.role, peer);
}

/** At the start, and for callers that need a leader: in a hibernating group, no heartbeat would tell this member who leads. */
export function sendWakeUps(state: LogState): void {
  // In a new group, a member with an election timer finds the leader by its pre-vote.
  if (state.quietBeats === never || (state.term === 0 && state.deadline !== never)) return;
  const message = { kind: "wakeUp", term: state.term } as const;
  const asked = state.otherVoters;
  if (state.heardBeforeWake !== undefined) asked.add(state.heardBeforeWake);
  for (const to of asked) state.send(to, message);
}

/**
 * The link to a watched agent changed. A follower wakes if that agent is its leader; a leader wakes if it loses its quorum of
 * hibernating peers. If a link comes up, the leader sends that peer a heartbeat.
 */
export function watchedLinkChanged(state: LogState, id: AgentId, up: boolean): void {
  if (!up && state.isMember(id)) state.absent.add(id);
  const { role, hibernation } = state;
  if (hibernation === undefined || !hibernation.present.includes(id)) return;
  if (role.kind !== "leader") {
    wakeUp(state, up ? "other" : "leaderGone");
    return;
  }
  const peer = role.peers.get(id);
  assert(peer !== undefined, "R51: a leader watches only its peers");
  if (up) {
    wakeForPeer(state, role, peer);
    return;
  }
  const { idle } = role;
  idle.hibernatingPeers.delete(peer);
  // From now on the peer must answer again.
  if (!idle.hibernating) role.awakeSince = state.now.monotonic;
  if (idle.hibernating && !hasHibernatingQuorum(state, role)) wakeUp(state, "other");
  else updateHibernation(state, idle);
}

/**
 * The hibernation must be renewed. The leader asks all peers again, as in any idle beat. Absent ones get a heartbeat, and answer if
 * they are available after all. A follower wakes up.
 */
export function hibernationTimerFired(state: LogState): void {
  const { role } = state;
  if (role.kind !== "leader") {
    wakeUp(state, "other");
    return;
  }
  const { idle } = role;
  idle.hibernating = false;
  idle.hibernatingPeers.clear();
  idle.asked.clear();
  idle.askAtBeat = idle.quietBeats;
  updateHibernation(state, idle);
  leaderWakes(state, role);
  beat(state, role);
}
