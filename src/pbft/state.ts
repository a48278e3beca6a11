/** State of one member. The protocol's steps are functions over it, one file for each. */
import {
  assert,
  byzantineQuorum,
  emptyBytes,
  membersOf,
  microsFromMs,
  never,
  type AgentId,
  type ByzantineQuorum,
  type Cryptography,
  type LogIndex,
  type Members,
  type Micros,
  type RecordNumber,
  type Sequence,
  type Term,
  type Ticket,
} from "../core/index.ts";
import type { LeaderClock } from "../log/leader-clock.ts";
import { MemberState } from "../log/member-state.ts";
import { Digests, type LogPosition } from "./batches.ts";
import type {
  BaseRecord,
  CheckpointContent,
  CheckpointProof,
  PbftMessage,
  PbftPromise,
  PbftProtocol,
  PbftRecord,
  ReplicaIndex,
  Request,
  SnapshotProof,
  StateVote,
  Status,
  ViewChange,
  ViewRecord,
} from "./messages.ts";
import { pbftLimits, windowOf, type PbftLimits, type PbftMember, type PbftOptions } from "./options.ts";
import { RequestNumbers } from "./request-numbers.ts";
import { Requests } from "./requests.ts";
import { Slot } from "./slots.ts";
import { groupDigest, statement, type StatementKind } from "./statements.ts";
import { Pace, paceBytesMin } from "./pace.ts";
import { Transit } from "./transit.ts";
import { Votes } from "./votes.ts";

export interface Peer {
  readonly place: ReplicaIndex;
  readonly id: AgentId;
  status: Status | undefined;
  /** Its link broke, and no status has come since. */
  isCutOff: boolean;
  /** When we last resent messages to it. Rate limited, so that a faulty member can't keep us busy. */
  helpedAt: Micros;
  /** The proven snapshot that it offers. Kept per peer, so that a faulty member can't displace the offers of others. */
  offered: SnapshotProof | undefined;
  /** When we first asked it for the decisions after that number, while f + 1 peers were ahead. */
  asked: { readonly after: Sequence; readonly at: Micros } | undefined;
}

/** A checkpoint that the log still covers. */
export interface LogCheckpoint {
  readonly sequence: Sequence;
  /** Index of the last entry before the checkpoint. */
  readonly index: LogIndex;
}

export interface OwnCheckpoint {
  readonly content: CheckpointContent;
  /** Undefined until the state machine has applied everything up to the checkpoint. */
  digest: Uint8Array | undefined;
}

/** What a new view re-proposes for a sequence number. */
export interface Reproposal {
  readonly digest: Uint8Array;
  readonly proposed: Uint8Array;
}

/** The initial checkpoint of every member. It needs no signatures. */
export const firstCheckpoint: CheckpointProof = {
  sequence: 0 as Sequence,
  digest: new Uint8Array(32),
  signatures: [],
};

type Channel = "urgent" | "stream" | "bulk";

export const firstView = 1 as Term;

export class PbftState extends MemberState<PbftProtocol> {
  readonly place: ReplicaIndex;
  /** Sorted by id. The position in this list is the member's place in messages. */
  readonly members: readonly PbftMember[];
  readonly membership: Members;
  readonly quorum: ByzantineQuorum;
  readonly cryptography: Cryptography;
  readonly digests: Digests;
  readonly group: Uint8Array;
  readonly limits: PbftLimits;
  readonly forwardAfter: Micros;
  readonly baseViewChangeTimeout: Micros;
  readonly statusInterval: Micros;
  readonly transit: Transit;

  // ── durable state, changed only in records.ts ──
  currentView: ViewRecord = { kind: "standing", view: firstView, isActive: true, numbersThrough: 0 };
  stable: CheckpointProof = firstCheckpoint;
  readonly slots: Map<Sequence, Slot> = new Map();
  /** Last executed sequence number. Never falls. */
  executed = 0 as Sequence;
  position: LogPosition = { index: 0 as LogIndex, term: 0 as Term, time: 0 };
  /** Executed requests of each member, by place. */
  numbers: RequestNumbers[];
  /** Same as in `CheckpointContent`. */
  sinceSnapshot = 0;
  /** In ascending order. The log has every entry after the first one. */
  logCheckpoints: LogCheckpoint[] = [];
  /** The journal record of each batch after the first of these checkpoints. */
  executedRecords: RecordNumber[] = [];
  base: BaseRecord;
  baseRecord = 0 as RecordNumber;
  /** The newest base that others can install. Kept because the next base may not be proven yet. */
  provenBase: BaseRecord | undefined;
  provenRecord = 0 as RecordNumber;
  viewRecord = 0 as RecordNumber;
  stableRecord = 0 as RecordNumber;

  // ── volatile ──
  durableRecord = 0 as RecordNumber;
  /** Bytes of executed batches whose records are not durable. */
  unsyncedBytes = 0;
  /** `neededFrom` will rise once all records so far are durable. */
  isReleasing = false;
  /** Sequence number of the newest base that is both proven and durable. */
  durableBase = 0 as Sequence;
  /** Own checkpoints from the stable one on, and older ones until the state machine is past them. */
  readonly checkpoints: Map<Sequence, OwnCheckpoint> = new Map();
  /** Votes on the states at checkpoints within the window, and on the hashes of snapshots from the base on. */
  readonly stateVotes: Readonly<Record<StateVote["kind"], Map<Sequence, Votes>>> = {
    checkpoint: new Map(),
    snapshot: new Map(),
  };
  /** Proofs of stable checkpoints at which a snapshot was due, from the base on. */
  readonly proofs: Map<Sequence, CheckpointProof> = new Map();
  /** A stable checkpoint, proven by others, that this member has yet to reach. */
  targetCheckpoint: CheckpointProof | undefined;
  readonly requests: Requests;
  nextNumber = 1;
  /** The size limit of our own requests, unless a single command is larger. It follows how fast the last ones were executed. */
  requestBytesMax: number = paceBytesMin;
  /** The last request number that may be used. */
  numbersDurable = 0;
  /** The ticket of the reads that will share the next request. */
  gatheringReads: Ticket | undefined;
  /** Reads whose request, with this number, is not executed yet. */
  orderingReads: { readonly ticket: Ticket; readonly number: number } | undefined;
  /** Journal reads on behalf of peers: one at a time for each. */
  readonly recalls: Map<ReplicaIndex, { readonly ticket: Ticket; readonly after: Sequence }> = new Map();
  /** Batches that the current view re-proposes, by sequence number. */
  planned: Map<Sequence, Reproposal> = new Map();
  /** The stable checkpoint after which the current view started. */
  plannedFrom = 0 as Sequence;
  /** The first sequence number of this view for new requests. No batch of an earlier correct primary can come after it (B32). */
  requestsFrom = 0 as Sequence;
  /** At the primary: the last sequence number that it assigned in this view. */
  proposedThrough = 0 as Sequence;
  clock: LeaderClock | undefined;
  /** At the primary: the batch for which it last set its clock. */
  clockSetAt = 0 as Sequence;
  pace: Pace = new Pace();
  /** The newest view-change message of each member, by place. */
  readonly changes: (ViewChange | undefined)[] = [];
  /** Members that we have reported as faulty since the last restart. */
  readonly accused: Set<ReplicaIndex> = new Set();
  readonly peers: readonly Peer[];
  readonly others: readonly Peer[];

  // ── time ──
  /** Folded and numbered records that are written with the next urgent one, or at `flushDue`. */
  readonly deferredRecords: PbftRecord[] = [];
  flushDue: Micros = never;
  /** When this member entered the view, or asked for it. */
  viewSince = 0 as Micros;
  progressAt = 0 as Micros;
  /** Recent view changes. Each doubles the view-change timeout; `execute` lowers the count. */
  failedViews = 0;
  /** When this member last broadcast its waiting requests or executed the oldest, and the pause before the next broadcast. */
  forwardedAt = Number.NEGATIVE_INFINITY as Micros;
  forwardPause: Micros;
  /** A quorum wants this view: its primary must start it before this time. */
  newViewDue: Micros = never;
  /** This member has waited too long for the primary, and says so in its status. */
  complains = false;
  /** Since this member started or lost its link to the primary, it has neither heard that one's status nor tested it (B31). */
  doubtsPrimary = true;
  /** When a link to a peer last broke or came up, or when this member started. */
  linkChangedAt = 0 as Micros;
  statusDue: Micros = never;
  statusPause: Micros;
  /** `executed` at its last `broadcastStatus`. */
  executedAtStatus = 0 as Sequence;
  /** The peer that it last asked for decisions, so that it asks another one next time. */
  askedPlace: ReplicaIndex = 0;
  /** Until then, that peer's answer may be on its way. */
  answerDue = 0 as Micros;

  constructor(options: PbftOptions) {
    const { self, members, cryptography, cluster, group, patienceMs, statusMs } = options;
    const chosen = pbftLimits(options.limits);
    super(options, chosen);
    this.limits = chosen;
    this.members = members.toSorted((one, other) => (one.id < other.id ? -1 : 1));
    this.place = this.members.findIndex(({ id }) => id === self);
    assert(this.place >= 0, "`self` is one of the members");
    assert(new Set(members.map(({ id }) => id)).size === members.length, "member ids are unique");
    const ids = this.members.map(({ id }) => id);
    this.membership = membersOf(ids);
    this.quorum = byzantineQuorum(ids.length);
    this.cryptography = cryptography;
    this.digests = new Digests(cryptography);
    this.group = groupDigest(cryptography, cluster, group, this.members);
    this.forwardAfter = microsFromMs(patienceMs[0]);
    this.baseViewChangeTimeout = microsFromMs(patienceMs[1]);
    this.statusInterval = microsFromMs(statusMs);
    this.transit = new Transit(this.forwardAfter);
    this.statusPause = this.statusInterval;
    this.forwardPause = this.forwardAfter;
    this.numbers = ids.map(() => new RequestNumbers());
    if (options.startsBehind !== undefined) {
      this.position = { ...this.position, index: options.startsBehind };
      this.log.reset(options.startsBehind, 0 as Term, 0);
    }
    this.base = { kind: "base", content: this.content(), latest: this.content() };
    this.requests = new Requests(ids.length, this.limits.uncommittedBytesMax);
    this.peers = ids.map((id, place) => ({
      place,
      id,
      status: undefined,
      isCutOff: false,
      helpedAt: Number.NEGATIVE_INFINITY as Micros,
      offered: undefined,
      asked: undefined,
    }));
    this.others = this.peers.filter(({ place }) => place !== this.place);
  }

  /** Never falls. */
  get view(): Term {
    return this.currentView.view;
  }

  /** True if this member takes part in `view`. False during a view change to `view`, when it votes in no view. */
  get isActive(): boolean {
    return this.currentView.isActive;
  }

  /** The low end of the window: nothing up to this number is voted on any more. */
  get low(): Sequence {
    return this.stable.sequence;
  }

  get high(): Sequence {
    return (this.low + windowOf(this.limits)) as Sequence;
  }

  /** The journal record of that batch; undefined if the log no longer reaches back to it. */
  executedRecord(sequence: number): RecordNumber | undefined {
    return this.executedRecords[sequence - 1 - (this.logCheckpoints[0]?.sequence ?? 0)];
  }

  placeOf(id: AgentId): ReplicaIndex {
    return this.members.findIndex((member) => member.id === id);
  }

  content(): CheckpointContent {
    const { executed: sequence, position, sinceSnapshot, numbers } = this;
    return { sequence, ...position, sinceSnapshot, executed: numbers.map((each) => each.encode()) };
  }

  slot(sequence: Sequence): Slot {
    let slot = this.slots.get(sequence);
    if (slot === undefined) {
      const prepare = this.votesOn("prepare", sequence);
      slot = new Slot(sequence, { prepare, commit: this.votesOn("commit", sequence) });
      this.slots.set(sequence, slot);
    }
    return slot;
  }

  votesOn(kind: StatementKind, sequence: Sequence): Votes {
    return new Votes((place, { view, digest, signature }) =>
      this.isSigned(place, kind, view, sequence, digest, signature),
    );
  }

  isInWindow(sequence: Sequence): boolean {
    return sequence > this.low && sequence <= this.high;
  }

  /** Whether this member orders requests now. */
  get isPrimary(): boolean {
    return this.isActive && primaryOf(this) === this.place;
  }

  // ── messages: promises leave only once everything written so far is durable ──

  sendOnceDurable(to: ReplicaIndex, message: PbftPromise, channel: Channel): void {
    if (this.transit.admits(to, message, this.now.monotonic))
      this.out.sendsOnceDurable.push({ to: this.members[to]!.id, channel, message });
  }

  broadcastOnceDurable(message: PbftPromise, channel: Channel): void {
    for (const { place } of this.others) this.sendOnceDurable(place, message, channel);
  }

  send(to: ReplicaIndex, message: PbftMessage, channel: Channel): void {
    if (this.transit.admits(to, message, this.now.monotonic))
      this.out.sends.push({ to: this.members[to]!.id, channel, message });
  }

  broadcast(message: PbftMessage, channel: Channel): void {
    for (const { place } of this.others) this.send(place, message, channel);
  }

  askForBatch(sequence: Sequence, digest: Uint8Array): void {
    this.broadcast({ kind: "batchRequest", sequence, digest }, "stream");
  }

  // ── signatures ──

  sign(kind: StatementKind, view: number, sequence: number, digest: Uint8Array): Uint8Array {
    return this.cryptography.sign(statement(this.group, kind, view, sequence, digest));
  }

  signRequest(number: number, commands: Uint8Array): Request {
    const unsigned = { proposer: this.place, number, commands, signature: emptyBytes };
    return {
      ...unsigned,
      signature: this.sign("request", this.place, number, this.digests.ofRequest(unsigned)),
    };
  }

  isSigned(
    place: ReplicaIndex,
    kind: StatementKind,
    view: number,
    sequence: number,
    digest: Uint8Array,
    signature: Uint8Array,
  ): boolean {
    const signer = this.members[place];
    if (signer === undefined) return false;
    return this.cryptography.verify(
      signer.id,
      statement(this.group, kind, view, sequence, digest),
      signature,
    );
  }

  override checkpointFrom(index: LogIndex): LogIndex | undefined {
    let found: LogIndex | undefined;
    for (let at = this.logCheckpoints.length - 1; at >= 0 && this.logCheckpoints[at]!.index >= index; at--) {
      found = this.logCheckpoints[at]!.index;
    }
    return found;
  }
}

// ── views ──

export function primaryOf(state: PbftState, view: Term = state.view): ReplicaIndex {
  return (view - firstView) % state.members.length;
}

/** False while a snapshot is installed, or the state machine is far behind: no window limits decisions, and they wait in memory (B29). */
export function takesDecisions({ log, delivery, limits: { uncommittedBytesMax } }: PbftState): boolean {
  const waitingBytes = log.bytesAppended - log.bytesThrough(delivery.delivered);
  return !delivery.isPaused && waitingBytes <= uncommittedBytesMax;
}

/** The peers that have executed more than this member, by their last status. */
export function peersAhead({ others, executed }: PbftState): readonly Peer[] {
  return others.filter(({ status }) => (status?.executed ?? 0) > executed);
}
