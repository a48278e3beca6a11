/**
 * A member of a PBFT group, as a core: passes every input to the file that handles it. SPEC.md has the rules and the
 * invariants (B1 and on).
 */
import type { ReplicaStatus } from "../core/boundary.ts";
import {
  assert,
  never,
  type Address,
  type AgentId,
  type Hibernation,
  type LogCore,
  type LogIndex,
  type LogStatus,
  type Micros,
  type Now,
  type Outbox,
  type RecordNumber,
  type Recovered,
  type Refusal,
  type Role,
  type Run,
  type Sequence,
  type Snapshot,
  type Term,
  type Ticket,
} from "../core/index.ts";
import { notLeader } from "../log/reads.ts";
import { reportLeadership } from "../log/member-state.ts";
import { receiveCommit, receivePrepare } from "./agreement.ts";
import {
  broadcastStatus,
  linkBroke,
  withdrawComplaint,
  recalled,
  receiveBatchRequest,
  receiveDecisions,
  receiveDecisionsRequest,
  receiveStatus,
  scheduleStatus,
  statusOf,
} from "./catch-up.ts";
import {
  checkpointReached,
  receiveCheckpoint,
  receiveCheckpointNews,
  resumeCheckpoint,
} from "./checkpoints.ts";
import { executeDecided } from "./execution.ts";
import { checkingFounders } from "./founders.ts";
import type { PbftMessage, PbftPromise, PbftProtocol, PbftRecord, ReplicaIndex } from "./messages.ts";
import { probeDue, startClock } from "./new-clock.ts";
import type { PbftOptions } from "./options.ts";
import { order, receiveBatch, receivePrePrepare, takeOver } from "./ordering.ts";
import {
  changeRules,
  forwardDue,
  broadcastLateRequests,
  propose,
  receiveRequest,
  reserveNumbers,
  type ProposeResult,
} from "./proposals.ts";
import { advanceReads, read, refuseReads } from "./reads.ts";
import { foundGroup, flushIfDue, recover } from "./records.ts";
import { signRules } from "./rules.ts";
import {
  currentAnchor,
  checkBaseDurable,
  dueCheckpoint,
  proofOf,
  proveBase,
  receiveSnapshotNews,
  receiveSnapshotVote,
  snapshotArrived,
  snapshotTaken,
  voteForBase,
} from "./snapshots.ts";
import { PbftState, primaryOf } from "./state.ts";
import {
  viewChangeDue,
  checkComplaints,
  isStalled,
  startViewChange,
  receiveNewView,
  receiveViewChange,
  resumeView,
} from "./view-change.ts";

/** Records that may wait for the disk: more than a full window writes. */
const unsyncedRecordsMax = 1024;

type Handler<M> = (state: PbftState, from: ReplicaIndex, message: M) => void;

const handlers: { readonly [M in PbftMessage | PbftPromise as M["kind"]]: Handler<M> } = {
  request: (state, from, { request }) => receiveRequest(state, from, request),
  prePrepare: (state, _, message) => receivePrePrepare(state, message),
  prepare: receivePrepare,
  commit: receiveCommit,
  viewChange: receiveViewChange,
  newView: (state, _, message) => receiveNewView(state, message),
  checkpoint: receiveCheckpoint,
  checkpointNews: (state, _, { proof }) => receiveCheckpointNews(state, proof),
  snapshot: receiveSnapshotVote,
  snapshotNews: (state, from, { proof }) => receiveSnapshotNews(state, state.peers[from]!, proof),
  status: (state, from, message) => receiveStatus(state, state.peers[from]!, message),
  decisionsRequest: (state, from, { after }) => receiveDecisionsRequest(state, from, after),
  decisions: (state, from, { decisions }) => receiveDecisions(state, state.peers[from]!, decisions),
  batchRequest: receiveBatchRequest,
  batchAnswer: (state, _, { sequence, batch }) => receiveBatch(state, sequence, batch),
};

export class PbftCore implements LogCore<PbftProtocol> {
  readonly #state: PbftState;

  constructor(options: PbftOptions, recovered: Recovered<PbftProtocol>) {
    this.#state = new PbftState(options);
    const records = checkingFounders(this.#state, options.group, recovered.records);
    recover(this.#state, { records, next: recovered.next });
    this.#state.reported = { role: this.role, term: this.view, leader: undefined };
  }

  // ── queries ──

  get deadline(): Micros {
    return this.#state.deadline;
  }

  get neededFrom(): RecordNumber {
    return this.#state.inJournal(this.#state.neededFrom);
  }

  /** PBFT sends no heartbeats: an idle group is silent anyway. */
  get hibernation(): Hibernation | undefined {
    return undefined;
  }

  get base(): Snapshot | undefined {
    return this.#state.baseSnapshot;
  }

  get offered(): LogIndex | undefined {
    return this.#state.provenBase?.content.index;
  }

  get view(): Term {
    return this.#state.view;
  }

  /** A member in a view change reports as a candidate: it waits for the new view's primary. */
  get role(): Role {
    if (!this.#state.isActive) return "candidate";
    return this.#state.isPrimary ? "leader" : "follower";
  }

  get leader(): AgentId | undefined {
    const { isActive, woken, members } = this.#state;
    return isActive && woken ? members[primaryOf(this.#state)]!.id : undefined;
  }

  get complains(): boolean {
    return this.#state.complains;
  }

  get executed(): Sequence {
    return this.#state.executed;
  }

  get stable(): Sequence {
    return this.#state.low;
  }

  recordOf(index: LogIndex): RecordNumber | undefined {
    const record = this.#state.log.recordOf(index);
    return record && this.#state.inJournal(record);
  }

  status(): LogStatus {
    const { log, base, delivery, membership, deadline, woken } = this.#state;
    return {
      role: this.role,
      term: this.view,
      leader: this.leader,
      base: base.content.index,
      first: (log.start + 1) as LogIndex,
      last: log.last,
      durable: log.last,
      committed: log.last,
      applied: delivery.applied,
      hibernating: woken && deadline === never,
      electionPriority: 0,
      members: membership,
      decidedMembers: membership,
      peers: [],
      successor: undefined,
      standings: replicaStatuses(this.#state),
    };
  }

  /** There are no read leases: every read is ordered. */
  holdsLease(): boolean {
    return false;
  }

  checkInvariants(): void {
    checkInvariants(this.#state);
  }

  // ── inputs ──

  wake(now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    if (!state.woken) this.#wakeFirst();
    else if (now.monotonic < state.deadline) return;
    else if (wasSuspended(state)) restartTimeouts(state);
    else this.#handleTimeouts();
    this.#finish();
  }

  #wakeFirst(): void {
    const state = this.#state;
    state.woken = true;
    state.linkChangedAt = state.now.monotonic;
    if (state.baseRecord === 0) foundGroup(state);
    state.nextNumber = state.currentView.numbersThrough + 1;
    reserveNumbers(state);
    resumeView(state);
    resumeCheckpoint(state);
    voteForBase(state);
    broadcastStatus(state);
  }

  #handleTimeouts(): void {
    const state = this.#state;
    const now = state.now.monotonic;
    broadcastLateRequests(state);
    if (state.newViewDue <= now) startViewChange(state, (state.view + 1) as Term);
    // A far higher number of the same proposer makes a request count as executed. No primary would order it (B12).
    if (viewChangeDue(state) <= now) state.requests.forgetExecuted(state.numbers);
    if (viewChangeDue(state) <= now) {
      state.complains = true;
      state.statusDue = now;
    }
    if (state.statusDue > now) return;
    // Otherwise reads would pile up for as long as there is no quorum.
    if (isStalled(state)) refuseReads(state);
    // The answers to our requests for batches may be lost.
    takeOver(state);
    broadcastStatus(state);
  }

  receive(
    from: AgentId | Address,
    message: PbftMessage | PbftPromise,
    now: Now,
    out: Outbox<PbftProtocol>,
  ): void {
    const state = this.#state.begin(now, out);
    const place = state.placeOf(from as AgentId);
    // Nothing may be sent or written before the first wake, so messages that arrive earlier are dropped.
    if (!state.woken || place < 0 || place === state.place) return;
    // The others decide without us while our disk hangs, and all their batches would pile up in memory. We catch up later.
    if (state.nextRecord - state.durableRecord > unsyncedRecordsMax) return;
    if (state.unsyncedBytes > state.limits.uncommittedBytesMax) return;
    (handlers[message.kind] as Handler<typeof message>)(state, place, message);
    this.#finish();
  }

  durable(through: RecordNumber, now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    state.durableRecord = (through - state.recordsBefore) as RecordNumber;
    state.recordsDurable(state.durableRecord);
    checkBaseDurable(state);
    this.#finish();
  }

  recalled(ticket: Ticket, records: readonly PbftRecord[], now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    recalled(state, ticket, records);
    this.#finish();
  }

  linkChanged(id: AgentId, up: boolean, now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    const changed = state.peers[state.placeOf(id)];
    if (!up && changed !== undefined) linkBroke(state, changed);
    if (!state.woken) return;
    if (changed !== undefined) state.linkChangedAt = now.monotonic;
    if (!up) return this.#finish();
    state.transit.clear();
    state.answerDue = now.monotonic;
    // The time without a link says nothing about its speed.
    for (const peer of state.others) peer.asked = undefined;
    state.statusPause = state.statusInterval;
    broadcastStatus(state);
    this.#finish();
  }

  /**
   * Accepts all of the commands or none. `overloaded`: more than `limits.uncommittedBytesMax` of this member is
   * undecided.
   */
  propose(commands: readonly Uint8Array[], now: Now, out: Outbox<PbftProtocol>): ProposeResult {
    const state = this.#state.begin(now, out);
    const result = propose(state, commands);
    this.#finish();
    return result;
  }

  /** Does nothing: the view number determines the primary. */
  campaign(): void {}

  read(now: Now, out: Outbox<PbftProtocol>): { kind: "ticket"; ticket: Ticket } | Refusal {
    const state = this.#state.begin(now, out);
    const ticket = read(state);
    this.#finish();
    return { kind: "ticket", ticket };
  }

  changeMembers(): Refusal {
    return { kind: "badChange", fault: "fixed" };
  }

  changeRules(payload: Uint8Array, now: Now, out: Outbox<PbftProtocol>): { kind: "accepted" } | Refusal {
    const state = this.#state.begin(now, out);
    const result = changeRules(state, payload);
    this.#finish();
    return result;
  }

  signRules(known: Uint8Array): Uint8Array {
    return signRules(this.#state, known);
  }

  /** The primary starts a view change, and the others follow at once. The next view determines the successor. */
  transferLeadership(
    to: AgentId | undefined,
    now: Now,
    out: Outbox<PbftProtocol>,
  ): { kind: "accepted" } | Refusal {
    const state = this.#state.begin(now, out);
    if (!state.isPrimary || !state.woken) return notLeader(this.leader);
    const view = (state.view + 1) as Term;
    const next = state.peers[primaryOf(state, view)]!;
    if (next.id === state.self || (to !== undefined && (to !== next.id || next.isCutOff))) {
      return { kind: "notReady", agents: to === undefined ? [] : [to] };
    }
    startViewChange(state, view);
    this.#finish();
    return { kind: "accepted" };
  }

  applied(through: LogIndex, digest: Uint8Array | undefined, now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    state.delivery.appliedThrough(through);
    if (digest !== undefined) checkpointReached(state, through, digest);
    this.#finish();
  }

  loaded(ticket: Ticket, run: Run | undefined, now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    state.loaded(ticket, run);
    this.#finish();
  }

  // ── snapshots ──

  anchor(): Uint8Array | undefined {
    return currentAnchor(this.#state);
  }

  get snapshotDue(): boolean {
    return dueCheckpoint(this.#state) !== undefined;
  }

  wantsSnapshot(snapshot: Snapshot): boolean {
    return proofOf(this.#state, snapshot) !== undefined;
  }

  snapshotTaken(snapshot: Snapshot, now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    snapshotTaken(state, snapshot);
    this.#finish();
  }

  snapshotArrived(_from: AgentId, snapshot: Snapshot, now: Now, out: Outbox<PbftProtocol>): void {
    const state = this.#state.begin(now, out);
    snapshotArrived(state, snapshot);
    this.#finish();
  }

  /** Nothing to do: the receiver's status shows what it needs next. */
  snapshotSent(): void {}

  /** Runs after every input. */
  #finish(): void {
    const state = this.#state;
    if (!state.woken) return;
    checkComplaints(state);
    executeDecided(state);
    withdrawComplaint(state);
    proveBase(state);
    // Reads come first: they may submit a request, which would otherwise wait for the next input.
    advanceReads(state);
    startClock(state);
    order(state);
    state.delivery.deliverThrough(state.log.last);
    state.log.trim(state.limits.logTailBytesMax, state.delivery.delivered);
    scheduleStatus(state);
    flushIfDue(state);
    state.deadline = nextDeadline(state);
    reportLeadership(state, { role: this.role, term: state.view, leader: this.leader });
  }
}

function replicaStatuses(state: PbftState): readonly ReplicaStatus[] {
  return state.peers.flatMap((peer) => {
    const status = peer.id === state.self ? statusOf(state, false) : peer.status;
    if (status === undefined) return [];
    const { view, isActive, complains, executed, stable } = status;
    return [{ id: peer.id, view, isActive, complains, executed, stable }];
  });
}

function nextDeadline(state: PbftState): Micros {
  const { newViewDue, statusDue, flushDue } = state;
  // When the slack shrinks, this may lie in the past. The driver would take that for lateness, and grant new slack.
  const complaintDue = Math.max(viewChangeDue(state), state.now.monotonic);
  return Math.min(
    newViewDue,
    complaintDue,
    forwardDue(state),
    probeDue(state),
    statusDue,
    flushDue,
  ) as Micros;
}

/** A busy agent is always late, so we allow for its slack. Not during a view change: a false timeout would skip the next view. */
function wasSuspended({ now, deadline, baseViewChangeTimeout, isActive }: PbftState): boolean {
  return now.monotonic - deadline > baseViewChangeTimeout / 2 + (isActive ? (now.slack ?? 0) : 0);
}

/** This agent was suspended: restart the timeouts, because messages that arrived in time may still be unread. */
function restartTimeouts(state: PbftState): void {
  state.viewSince = state.now.monotonic;
  if (state.newViewDue !== never)
    state.newViewDue = (state.now.monotonic + state.baseViewChangeTimeout) as Micros;
  if (state.statusDue !== never) state.statusDue = (state.now.monotonic + 1) as Micros;
}

/** Cheap invariants that hold at any time. */
function checkInvariants(state: PbftState): void {
  const { low, executed, delivery, log, position, slots, limits } = state;
  assert(low <= executed, "B8: the window never advances beyond the last executed batch");
  assert(delivery.applied <= delivery.delivered, "only delivered entries are applied");
  assert(position.index === log.last, "B5: the log ends with the last batch that was executed");
  const kept = executed - (state.logCheckpoints[0]?.sequence ?? 0);
  assert(state.executedRecords.length === kept, "we know the record of each batch in the log");
  assert(slots.size <= 4 * limits.checkpointSequences, "B7: votes are kept only for the window");
  assert(state.neededFrom <= state.durableRecord + 1, "recovery needs only durable records");
}
