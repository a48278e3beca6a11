/**
 * One member of a Raft or Multi-Paxos group. Every input enters here and goes to the function that handles it. The invariants
 * (R1 and on) are in SPEC.md. The two mechanisms differ only in their {@link Election}.
 */
import {
  isSameMembers,
  never,
  type Address,
  type AgentId,
  type Hibernation,
  type LogCore,
  type LogIndex,
  type LogStatus,
  type MemberChange,
  type Members,
  type Micros,
  type Now,
  type Outbox,
  type RecordNumber,
  type Recovered,
  type Refusal,
  type Role,
  type Run,
  type Snapshot,
  type Term,
  type Ticket,
} from "../core/index.ts";
import { noteApplied } from "./checkpoints.ts";
import { stopOnContradiction, sendObjection, applyRemembered } from "./contradiction.ts";
import {
  campaign,
  electionTimerFired,
  learnVoterKeys,
  receiveCampaignNow,
  type Election,
  type Handler,
  type Handlers,
} from "./election.ts";
import { receiveAppend, receiveCommit, receiveHeartbeat } from "./following.ts";
import {
  sendWakeUps,
  wakeUp,
  wakeForCaller,
  wakeForMessage,
  isHibernating,
  watchedLinkChanged,
  receiveHibernate,
  receiveHibernating,
  receiveWakeUp,
  hibernationTimerFired,
} from "./hibernation.ts";
import { checkInvariants } from "./invariants.ts";
import { countsOn, holdsLease, keepEarlierPledge } from "./lease.ts";
import { heartbeatDue, receiveHeartbeatAnswer } from "./leadership.ts";
import type { CampaignNow, ElectionMessage, LogMessage, LogPromise, LogProtocol } from "./messages.ts";
import { releaseReads, reportLeadership } from "./member-state.ts";
import { continueMemberChange, changeMembers, resetRemovedPeer } from "./membership.ts";
import type { LogOptions } from "./options.ts";
import type { Progress } from "./progress.ts";
import { endBackOff, recheckElectionTimer, noteHeard } from "./election-timer.ts";
import { changeRules, propose, receiveForward, type ProposeResult } from "./proposals.ts";
import { askOtherVoters, read, receiveReadAnswer, receiveReadRequest, releaseConfirmed } from "./reads.ts";
import { foundGroup, recover, startAfter, trimTail } from "./records.ts";
import {
  advanceCommitIndex,
  peerLinkChanged,
  receiveMatched,
  receiveRejected,
  sendDeferred,
  snapshotTransferEnded,
  stopDeferring,
} from "./replication.ts";
import { anchorNow, baseMayBeDurable, snapshotArrived, snapshotTaken } from "./snapshots.ts";
import { noteSync } from "./slow-disk.ts";
import { LogState, type LeaderState } from "./state.ts";
import { transferLeadership } from "./transfer.ts";
import {
  enterTerm,
  becomeFollowerWithoutReads,
  membersChanged,
  startElectionTimerIfEligible,
  startElectionTimer,
} from "./transitions.ts";

/** Messages of a leader to its followers. A second leader in one term proves that voters forgot their votes (R99). */
function fromLeader<M extends { readonly term: Term }>(receive: Handler<M>): Handler<M> {
  return (state, from, message) => {
    const other = message.term === state.term ? state.leader : undefined;
    if (other === undefined || other === from) receive(state, from, message);
    else stopOnContradiction(state, from, { kind: "leaders", other });
  };
}

/** Answers to a leader. A higher term deposes it; answers from an earlier term are ignored. */
function toLeader<M extends { readonly term: Term }>(
  receive: (state: LogState, leading: LeaderState, peer: Progress, message: M) => void,
): Handler<M> {
  return (state, from, message) => {
    if (message.term > state.term && state.isMember(from)) enterTerm(state, message.term, undefined);
    if (message.term !== state.term || state.role.kind !== "leader") return;
    const peer = state.role.peers.get(from);
    if (peer !== undefined && peer.keyIndex <= state.delivery.applied)
      receive(state, state.role, peer, message);
  };
}

/** Refusals and read answers, from any member or the known leader: a leader may still answer after its removal. */
function fromMemberOrLeader<M>(receive: Handler<M>): Handler<M> {
  return (state, from, message) => {
    if (from === state.leader || state.isMember(from)) receive(state, from, message);
  };
}

/** Commands and reads that a member passes on for its callers. */
function forCallers<M>(receive: Handler<M>): Handler<M> {
  return (state, from, message) => {
    receive(state, from, message);
    stopDeferring(state, from);
  };
}

/** Messages of unknown candidates and leaders are handled, too: this agent may not know the newest members yet. */
const handlers: Handlers<Exclude<LogMessage | LogPromise, ElectionMessage | CampaignNow>> = {
  append: fromLeader(receiveAppend),
  commit: fromLeader(receiveCommit),
  heartbeat: fromLeader(receiveHeartbeat),
  hibernate: fromLeader(receiveHibernate),
  appendMatched: toLeader(receiveMatched),
  appendRejected: toLeader(receiveRejected),
  heartbeatAnswer: toLeader(receiveHeartbeatAnswer),
  hibernating: toLeader(receiveHibernating),
  wakeUp: receiveWakeUp,
  forward: forCallers(receiveForward),
  forwardRefused: fromMemberOrLeader(({ out }, _, { commands, refusal }) =>
    out.events.push({ kind: "refused", commands, refusal }),
  ),
  readRequest: forCallers(receiveReadRequest),
  readAnswer: fromMemberOrLeader(receiveReadAnswer),
};

export class ReplicatedLog implements LogCore<LogProtocol> {
  readonly #state: LogState;
  readonly #election: Election;
  readonly #handlers: Partial<Handlers<LogMessage | LogPromise>>;
  /** What the last `members` event said. */
  #reportedMembers: Members;
  /** The role at the last comparison. Every transition creates a new object. */
  #lastRole: LogState["role"];

  constructor(election: Election, options: LogOptions, recovered: Recovered<LogProtocol>) {
    this.#state = new LogState(options);
    this.#election = election;
    this.#handlers = {
      ...handlers,
      ...election.handlers,
      campaignNow: (state, from, message) => receiveCampaignNow(state, election, from, message),
    };
    recover(this.#state, recovered);
    applyRemembered(this.#state, options.remembers);
    if (options.applied !== undefined) startAfter(this.#state, options.applied);
    this.#state.reported = { role: this.role, term: this.term, leader: undefined };
    this.#reportedMembers = this.#state.members;
    this.#lastRole = this.#state.role;
  }

  // ── queries ──

  get deadline(): Micros {
    const { role, deadline } = this.#state;
    return role.kind === "leader" && role.deferredUntil < deadline ? role.deferredUntil : deadline;
  }

  get neededFrom(): RecordNumber {
    return this.#state.inJournal(this.#state.neededFrom);
  }

  get hibernation(): Hibernation | undefined {
    return this.#state.hibernation;
  }

  get base(): Snapshot | undefined {
    return this.#state.baseSnapshot;
  }

  get role(): Role {
    return this.#state.roleName;
  }

  get term(): Term {
    return this.#state.term;
  }

  get votedFor(): AgentId | undefined {
    return this.#state.votedFor;
  }

  get leader(): AgentId | undefined {
    return this.#state.leader;
  }

  /** This agent votes for no one until then, except for a successor that its leader chose. Minus infinity: it never pledged. */
  get pledgedUntil(): Micros {
    return this.#state.pledgedUntil;
  }

  get lastIndex(): LogIndex {
    return this.#state.log.last;
  }

  get durableIndex(): LogIndex {
    return this.#state.pending.durableIndex;
  }

  get commitIndex(): LogIndex {
    return this.#state.commitIndex;
  }

  get appliedIndex(): LogIndex {
    return this.#state.delivery.applied;
  }

  /** The term of the entry at `index`; undefined outside of the log. */
  termAt(index: LogIndex): Term | undefined {
    return this.#state.log.termAt(index);
  }

  recordOf(index: LogIndex): RecordNumber | undefined {
    const record = this.#state.log.recordOf(index);
    return record && this.#state.inJournal(record);
  }

  status(): LogStatus {
    const { role, log, base, pending, commitIndex, delivery, members, configurations, contradiction } =
      this.#state;
    const { diverged, divergedBefore } = this.#state;
    const isLeading = role.kind === "leader";
    const peers = isLeading ? [...role.peers.values()] : [];
    return {
      role: this.role,
      term: this.term,
      leader: this.leader,
      base: base.index,
      first: (log.start + 1) as LogIndex,
      last: log.last,
      durable: pending.durableIndex,
      committed: commitIndex,
      applied: delivery.applied,
      hibernating: isHibernating(this.#state),
      electionPriority: this.#state.priority,
      members,
      decidedMembers: configurations.at(commitIndex),
      peers: peers.map(({ id, matched, mode, heardAt, objectsAt }) => {
        return { id, matched, mode, heardAt, ...(objectsAt !== undefined && { objectsAt }) };
      }),
      successor: isLeading ? role.transfer?.to : undefined,
      ...(contradiction !== undefined && { contradiction }),
      ...(diverged !== undefined && { divergedAt: diverged.index, divergedDigest: diverged.digest }),
      ...(divergedBefore !== undefined && { divergedBefore: divergedBefore.index }),
    };
  }

  holdsLease(now: Now): boolean {
    const { role } = this.#state;
    return role.kind === "leader" && holdsLease(this.#state, role, now);
  }

  /** Whether this agent leads, may read by lease, and has that voter's pledge. */
  countsOn(id: AgentId, now: Now): boolean {
    const { role } = this.#state;
    return role.kind === "leader" && countsOn(this.#state, role, id, now);
  }

  checkInvariants(): void {
    checkInvariants(this.#state);
  }

  // ── inputs ──

  wake(now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    if (!state.woken) this.#wakeFirst();
    else if (now.monotonic < this.deadline) return;
    else if (now.monotonic >= state.deadline) this.#timerFired();
    if (state.role.kind === "leader") sendDeferred(state, state.role);
    this.#finish();
  }

  #timerFired(): void {
    const state = this.#state;
    if (isHibernating(state)) hibernationTimerFired(state);
    else if (state.role.kind === "leader") heartbeatDue(state, state.role);
    else electionTimerFired(state, this.#election);
  }

  #wakeFirst(): void {
    const state = this.#state;
    state.woken = true;
    keepEarlierPledge(state);
    if (state.baseRecord === 0) foundGroup(state);
    startElectionTimer(state);
    sendWakeUps(state);
    if (state.contradiction !== undefined) state.deadline = never;
    else if (state.isSoleVoter) campaign(state, this.#election);
    else learnVoterKeys(state);
  }

  receive(
    from: AgentId | Address,
    message: LogMessage | LogPromise,
    now: Now,
    out: Outbox<LogProtocol>,
  ): void {
    const state = this.#state.begin(now, out);
    // Before the first wake nothing may be sent or written. Drop the message, as if it was lost.
    if (!state.woken) {
      state.heardBeforeWake = from as AgentId;
      return;
    }
    if (state.contradiction !== undefined) {
      if (message.kind === "append") sendObjection(state, from as AgentId, message);
      return;
    }
    if (from !== state.self) {
      noteHeard(state, from as AgentId);
      wakeForMessage(state, from as AgentId, message);
      // Undefined: an election message of the other mechanism.
      (this.#handlers[message.kind] as Handler<typeof message> | undefined)?.(
        state,
        from as AgentId,
        message,
      );
    }
    this.#finish();
  }

  durable(through: RecordNumber, now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    noteSync(state);
    state.pending.durable((through - state.recordsBefore) as RecordNumber);
    baseMayBeDurable(state);
    state.recordsDurable(state.pending.durableRecord);
    if (state.role.kind === "leader" && state.pending.durableIndex > state.commitIndex) {
      advanceCommitIndex(state, state.role);
    }
    this.#finish();
  }

  /** Peers get entries from the journal by `loaded`, so this core never recalls records. */
  recalled(): void {}

  linkChanged(peer: AgentId, up: boolean, now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    if (state.contradiction !== undefined) return;
    if (up && state.isVoter(peer)) endBackOff(state);
    watchedLinkChanged(state, peer, up);
    const { role } = state;
    if (role.kind === "leader") {
      resetRemovedPeer(state, role, peer);
      if (!up) askOtherVoters(state, role, peer);
      const progress = role.peers.get(peer);
      if (progress !== undefined) peerLinkChanged(state, role, progress, up);
    } else if (!up && state.leader === peer) recheckElectionTimer(state);
    this.#finish();
  }

  /** Accepts all of the commands or none. `overloaded`: more than `limits.uncommittedBytesMax` is uncommitted. */
  propose(commands: readonly Uint8Array[], now: Now, out: Outbox<LogProtocol>): ProposeResult {
    const state = this.#state.begin(now, out);
    wakeForCaller(state);
    const result = propose(state, commands);
    this.#finish();
    return result;
  }

  noteDisk(room: "full" | "free"): void {
    this.#state.isDiskFull = room === "full";
  }

  campaign(now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    if (!state.woken) return;
    wakeUp(state, "other");
    campaign(state, this.#election);
    this.#finish();
  }

  /** In a group of one, the `readable` event may be in `out` when this returns. */
  read(now: Now, out: Outbox<LogProtocol>): { kind: "ticket"; ticket: Ticket } | Refusal {
    const state = this.#state.begin(now, out);
    if (state.contradiction !== undefined) return { kind: "closed" };
    wakeForCaller(state);
    return read(state);
  }

  changeMembers(change: MemberChange, now: Now, out: Outbox<LogProtocol>): { kind: "accepted" } | Refusal {
    const state = this.#state.begin(now, out);
    wakeUp(state, "other");
    const result = changeMembers(state, change);
    this.#finish();
    return result;
  }

  changeRules(payload: Uint8Array, now: Now, out: Outbox<LogProtocol>): { kind: "accepted" } | Refusal {
    const state = this.#state.begin(now, out);
    wakeUp(state, "other");
    const result = changeRules(state, payload);
    this.#finish();
    return result;
  }

  transferLeadership(
    to: AgentId | undefined,
    now: Now,
    out: Outbox<LogProtocol>,
  ): { kind: "accepted" } | Refusal {
    const state = this.#state.begin(now, out);
    wakeUp(state, "other");
    if (to !== undefined) stopDeferring(state, to);
    return transferLeadership(state, to);
  }

  applied(through: LogIndex, digest: Uint8Array | undefined, now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    state.delivery.appliedThrough(through);
    noteApplied(state, through, digest);
    releaseReads(state);
    this.#finish();
  }

  loaded(ticket: Ticket, run: Run | undefined, now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    state.loaded(ticket, run);
    this.#finish();
  }

  // ── snapshots ──

  /** Term and members as of the applied index, and the logged time at the end of the log. */
  anchor(): Uint8Array {
    return anchorNow(this.#state);
  }

  get snapshotDue(): undefined {
    return undefined;
  }

  /** Peers are trusted, so every offered snapshot is accepted. */
  wantsSnapshot(): boolean {
    return true;
  }

  snapshotTaken(snapshot: Snapshot, now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    snapshotTaken(state, snapshot);
    this.#finish();
  }

  snapshotArrived(from: AgentId, snapshot: Snapshot, now: Now, out: Outbox<LogProtocol>): void {
    const state = this.#state.begin(now, out);
    snapshotArrived(state, from, snapshot);
    this.#finish();
  }

  snapshotSent(
    to: AgentId,
    index: LogIndex,
    outcome: "stored" | "failed",
    now: Now,
    out: Outbox<LogProtocol>,
  ): void {
    const state = this.#state.begin(now, out);
    const { role } = state;
    const peer = role.kind === "leader" ? role.peers.get(to) : undefined;
    if (role.kind !== "leader" || peer === undefined) return;
    snapshotTransferEnded(state, role, peer, index, outcome);
  }

  /**
   * Runs after each input: confirms reads, continues a change of members, delivers committed entries, frees memory, and reports
   * new members, and a new role, term or leader.
   */
  #finish(): void {
    const state = this.#state;
    if (state.role.kind === "leader") {
      releaseConfirmed(state, state.role);
      continueMemberChange(state, state.role);
    }
    const hasOtherMembers = state.members !== this.#reportedMembers && this.#reportMembers();
    startElectionTimerIfEligible(state);
    state.delivery.deliverThrough(state.deliverableIndex);
    trimTail(state);
    if (state.role === this.#lastRole && state.term === state.reported.term && !hasOtherMembers) return;
    this.#lastRole = state.role;
    reportLeadership(state, this);
  }

  /** False if the new configuration equals the last one reported: a base record repeats it. */
  #reportMembers(): boolean {
    const state = this.#state;
    const { members, role } = state;
    const areOthers = !isSameMembers(members, this.#reportedMembers);
    this.#reportedMembers = members;
    if (!areOthers) return false;
    membersChanged(state);
    if (role.kind === "follower" && !state.isMember(state.self))
      becomeFollowerWithoutReads(state, role.leader);
    state.out.events.push({ kind: "members", members });
    return true;
  }
}
