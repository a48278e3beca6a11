/** The invariants of one member, checked after every simulated step. The cost is linear in the number of members. */
import { assert, never, type Hibernation } from "../core/index.ts";
import { peersMax } from "./options.ts";
import { hasElectionTimer } from "./election-timer.ts";
import type { Progress } from "./progress.ts";
import type { LeaderState, LogState } from "./state.ts";

export function checkInvariants(state: LogState): void {
  const { log, pending, commitIndex, delivery, term } = state;
  const { delivered, applied, window } = delivery;
  assert(log.lastTerm <= term, "R4: no entry has a later term than this agent");
  assert(pending.durableIndex <= log.last, "R6: the durable index is within the log");
  assert(commitIndex >= state.base.index, "R8: entries in a snapshot are committed");
  assert(commitIndex <= log.last, "R8: the commit index is within the log");
  assert(delivered <= commitIndex, "R10: only committed entries are delivered");
  assert(delivered <= pending.durableIndex, "R10: only durable entries are delivered");
  assert(applied <= delivered, "R10: only delivered entries are applied");
  assert(window.count <= 1 || window.bytes <= state.limits.applyBytesMax, "R16: the apply window is bounded");
  assert(log.start <= state.base.index, "R30: the log starts at the base or before it");
  assert(state.durableBase <= state.base.index, "R30: the base never moves back");
  assert(state.neededFrom <= pending.durableRecord + 1, "R31: every record below neededFrom is durable");
  if (delivery.isPaused) {
    assert(
      state.durableBase < state.base.index,
      "R33: a snapshot whose record is durable replaces the state",
    );
  } else if (!delivery.isRestoring) {
    assert(applied >= state.base.index, "R33: the state starts from the base");
  }
  assert(state.votedFor === undefined || term > 0, "R3: a vote belongs to a term");
  assert(state.configurations.newestIndex <= log.last, "R23: the configuration in force is in the log");
  const { role } = state;
  if (role.kind === "follower") assert(role.leader !== state.self, "R1: an agent does not follow itself");
  else {
    const isHandingOver = role.kind === "leader" && role.transfer !== undefined;
    assert(
      state.canCampaign || isHandingOver,
      "R12: only an eligible agent campaigns or leads, unless it is transferring leadership",
    );
  }
  if (role.kind === "candidate" || role.kind === "leader") {
    assert(state.votedFor === state.self, "R3: a candidate has its own vote");
  }
  if (role.kind !== "preCandidate" && state.leader !== undefined) {
    assert(state.preVotesWithoutQuorum === 0, "R96: with a leader there is no back-off");
  }
  if (role.kind === "leader") checkLeading(state, role);
  else if (state.woken && hasElectionTimer(state)) {
    assert(state.deadline !== never, "R90: the election timer of an eligible agent runs");
  }
  if (state.hibernation !== undefined) checkHibernation(state, state.hibernation);
}

function checkHibernation(state: LogState, { present }: Hibernation): void {
  const { last } = state.log;
  assert(state.commitIndex === last, "R50: the whole log of a hibernating member is committed");
  assert(state.pending.durableIndex === last, "R50: the whole log of a hibernating member is durable");
  assert(state.delivery.applied === last, "R50: a hibernating member has applied its whole log");
  assert(state.deadline !== never, "R52: a hibernation ends by itself");
  if (state.role.kind === "leader") {
    const { peers, transfer, idle } = state.role;
    assert(transfer === undefined, "R40: no leader hibernates during a transfer");
    for (const id of present)
      assert(peers.get(id)?.matched === last, "R51: hibernating peers have the whole log");
    assert(present.length === idle.hibernatingPeers.size, "R51: a leader watches all hibernating peers");
    const vouched = state.isQuorum((id) => present.includes(id));
    assert(!idle.hibernating || vouched, "R51: a leader hibernates only with a quorum");
    const areAway = [...peers.values()].every(
      (peer) => idle.hibernatingPeers.has(peer) || state.absent.has(peer.id),
    );
    assert(
      !idle.hibernating || areAway,
      "R51: a leader hibernates only while all peers hibernate or are absent",
    );
  } else {
    const leader = state.leader;
    assert(leader !== undefined, "R50: a hibernating member leads or follows a leader");
    assert(present.length === 1 && present[0] === leader, "R51: a hibernating follower watches its leader");
  }
}

function checkLeading(state: LogState, leading: LeaderState): void {
  const { log, commitIndex } = state;
  assert(
    leading.committedBytes <= log.bytesThrough(commitIndex),
    "R16: uncommitted bytes count towards the limit",
  );
  assert(log.lastTerm === state.term, "R7: the last entry of a leader's log has its term");
  if (leading.firstIndex > log.start) {
    assert(log.termAt(leading.firstIndex) === state.term, "R7: a leader's first entry has its term");
  }
  for (const peer of leading.peers.values()) checkPeer(state, leading, peer);
  assert(leading.peers.size <= peersMax, "R16: the number of peers is bounded");
  for (const id of state.members.voters) {
    assert(id === state.self || leading.peers.has(id), "R23: every other voter is a peer of the leader");
  }
  const { transfer } = leading;
  if (transfer === undefined) return;
  assert(state.isVoter(transfer.to), "R40: only a voter succeeds a leader");
  assert(transfer.to !== state.self, "R40: a leader does not transfer leadership to itself");
  assert(transfer.last === log.last, "R40: a leader appends nothing during a transfer");
}

function checkPeer(state: LogState, leading: LeaderState, peer: Progress): void {
  const { last } = state.log;
  assert(peer.matched < peer.next, "R13: acknowledged entries are not sent again");
  assert(peer.next <= last + 1, "R13: the next entry is at most one after the log");
  assert(peer.roundAnswered <= leading.round, "R14: only rounds that were sent are answered");
  assert(peer.window.count <= state.limits.inFlightAppendsMax, "R16: the window is bounded in messages");
  if (peer.mode !== "snapshot") {
    assert(peer.next > state.log.start, "R35: a peer that needs compacted entries gets a snapshot");
  }
  if (peer.mode === "replicate") return;
  assert(peer.window.count === 0, "R16: the window is empty except in mode replicate");
}
