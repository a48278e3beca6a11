/**
 * Leadership transfer (thesis, section 3.10). The leader refuses new commands, replicates its whole log to the successor, and
 * asks it to campaign at once (`election.ts`). Until the successor is elected, this agent remains leader.
 */
import { isJoint, jointVoteResult, present, type AgentId, type Micros, type Refusal } from "../core/index.ts";
import { priorityDefault } from "./options.ts";
import type { Progress } from "./progress.ts";
import { notLeader, startRound } from "./reads.ts";
import { timeForSyncs } from "./slow-disk.ts";
import type { LeaderState, LogState } from "./state.ts";

/** Transfers leadership to that voter, or to the best one. No effect if that is the leader itself. */
export function transferLeadership(state: LogState, to: AgentId | undefined): { kind: "accepted" } | Refusal {
  const { role } = state;
  if (role.kind !== "leader") return notLeader(state.leader);
  if (role.transfer !== undefined) return { kind: "busy", because: "transfer" };
  if (isJoint(state.members)) return { kind: "busy", because: "memberChange" };
  if (to === state.self) return { kind: "accepted" };
  const target = to === undefined ? bestSuccessor(state, role) : role.peers.get(to);
  if (target === undefined || !maySucceed(state, role, target)) {
    return { kind: "notReady", agents: to === undefined ? [...state.otherVoters] : [to] };
  }
  // With flexible quorums, too few voters to elect a successor may still be enough for us to decide.
  if (state.members.quorums !== undefined) {
    const silent = [...state.otherVoters].filter((id) => !isAvailable(state, role, role.peers.get(id)));
    if (jointVoteResult(state.members, (id) => !silent.includes(id)) !== "won")
      return { kind: "notReady", agents: silent };
  }
  const endsAt = (state.now.monotonic + state.electionTimeoutMax + timeForSyncs(state)) as Micros;
  role.transfer = { to: target.id, beganAt: state.now.monotonic, endsAt, last: state.log.last };
  // Ask now for the answers that `couldElect` needs. If the group hibernates, waking it does that.
  if (state.members.quorums !== undefined && state.hibernation === undefined) startRound(state, role);
  sendCampaignNow(state, role, target);
  return { kind: "accepted" };
}

/** The voter with the most entries, then with the highest priority. One with priority 0 only if there is no other. */
function bestSuccessor(state: LogState, leading: LeaderState): Progress | undefined {
  let best: Progress | undefined;
  for (const peer of leading.peers.values()) {
    if (maySucceed(state, leading, peer) && (best === undefined || isBetter(peer, best))) best = peer;
  }
  return best;
}

function isBetter(peer: Progress, other: Progress): boolean {
  const [priority = priorityDefault, othersPriority = priorityDefault] = [peer.priority, other.priority];
  if ((priority === 0) !== (othersPriority === 0)) return priority > 0;
  return peer.matched === other.matched ? priority > othersPriority : peer.matched > other.matched;
}

function maySucceed(state: LogState, leading: LeaderState, peer: Progress): boolean {
  return isAvailable(state, leading, peer) && peer.mode !== "snapshot" && state.isVoter(peer.id);
}

/** Whether the peer answered recently. Silence during hibernation does not count: the driver reports absent peers then. */
function isAvailable(state: LogState, leading: LeaderState, peer: Progress | undefined): boolean {
  if (peer?.hasAnswered !== true || state.absent.has(peer.id)) return false;
  return Math.max(peer.heardAt, leading.awakeSince) + state.electionTimeoutMin > state.now.monotonic;
}

/** Asks the successor to campaign once it has the whole log. Voters then ignore their pledges: the lease ends (R44). */
export function sendCampaignNow(state: LogState, leading: LeaderState, peer: Progress): void {
  if (peer.matched < state.log.last || !couldElect(state, leading)) return;
  leading.lease.isRevoked = true;
  state.send(peer.id, { kind: "campaignNow", term: state.term });
}

/** With flexible quorums: whether an election quorum has answered since the transfer began. Voters may have hung just before. */
function couldElect({ members, self }: LogState, { peers, transfer }: LeaderState): boolean {
  const { beganAt } = present(transfer, "a transfer is in progress");
  const hasAnswered = (id: AgentId): boolean => id === self || (peers.get(id)?.heardAt ?? 0) >= beganAt;
  return members.quorums === undefined || jointVoteResult(members, hasAnswered) === "won";
}

/** Repeats the request, which may be lost or have waited for voters, or abandons a transfer that takes too long. */
export function continueTransfer(state: LogState, leading: LeaderState): void {
  const { transfer } = leading;
  if (transfer === undefined) return;
  if (state.now.monotonic >= transfer.endsAt) {
    leading.transfer = undefined;
    return;
  }
  sendCampaignNow(state, leading, present(leading.peers.get(transfer.to), "the successor is a peer"));
}
