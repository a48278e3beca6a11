/**
 * The contract between a consensus mechanism and the rest of the program. A mechanism is a *core*: a synchronous state
 * machine without clock, socket, disk or randomness of its own. Inputs are method calls; effects come out as plain data in
 * an {@link Outbox}. Only the driver (for gossip, `GossipHost`) calls a core and carries out its effects.
 */
import type { Run } from "./entry.ts";
import type { Address, AgentId, LogIndex, Micros, RecordNumber, Sequence, Term, Ticket } from "./ids.ts";
import { Lane } from "./lane.ts";
import { limits } from "./limits.ts";
import type { MemberChange, MemberFault, Members } from "./members.ts";
import type { WireVersion } from "./wire-version.ts";

/** Both clocks, read at the start of the turn. Use `monotonic` for timeouts. The driver reuses the object: never keep it. */
export interface Now {
  readonly monotonic: Micros;
  readonly wall: Micros;
  /** How much longer to wait for peers, because this agent is busy or starved of CPU. Absent: 0. */
  readonly slack?: Micros;
  /** For how long this agent has stood still so far, in pauses of seconds. Absent: not at all. */
  readonly paused?: Micros;
}

/** The types of a mechanism. A `promise` binds its sender (vote, ack), so its type prevents sending it before its record is durable. */
export interface Protocol {
  message: object;
  promise: object;
  record: object;
  event: object;
}

/**
 * How a message travels:
 * - `urgent` overtakes `stream` on a link.
 * - `lazy` repeats what the next `stream` message will say. It waits a few milliseconds and is sent only if there is no such
 *   message.
 * - `bulk` has its own connection.
 * - `datagram` may be lost and fits the MTU.
 */
export type Channel = "urgent" | "lazy" | "stream" | "bulk" | "datagram";

export interface Send<M> {
  readonly to: AgentId | Address;
  readonly channel: Channel;
  readonly message: M;
}

/** A complete snapshot, by reference: a core never sees its bytes. `anchor`: term or view, members, certificate at `index`. */
export interface Snapshot {
  readonly index: LogIndex;
  readonly digest: Uint8Array;
  readonly byteLength: number;
  readonly anchor: Uint8Array;
  /** SHA-256 of the bytes, if the host has snapshots hashed. `digest` does not resist deliberate collisions. */
  readonly hash?: Uint8Array;
}

/** Why an input was rejected. A rejected input had no effect. */
export type Refusal =
  | { readonly kind: "notLeader"; readonly leader?: AgentId }
  | { readonly kind: "overloaded"; readonly inFlight: number; readonly inFlightMax: number }
  | { readonly kind: "busy"; readonly because: "memberChange" | "transfer" | "election" }
  | { readonly kind: "badChange"; readonly fault: MemberFault }
  /** The target of a transfer is not a voter or too far behind, or too few of the new voters are reachable. */
  | { readonly kind: "notReady"; readonly agents: readonly AgentId[] }
  | { readonly kind: "diskFull" }
  | { readonly kind: "closed" };

/** One mechanism without I/O: never async, no clock, randomness only from the given `Prng`, one input at a time. */
export interface Core<P extends Protocol> {
  /** When to call `wake` next (monotonic), or Infinity. A late wake shows the core that its process was paused, and may end its lease. */
  readonly deadline: Micros;
  wake(now: Now, out: Outbox<P>): void;
  receive(from: AgentId | Address, message: P["message"] | P["promise"], now: Now, out: Outbox<P>): void;
  /** Only a hint: a link that went down may have lost messages, and one that is up again can be probed. */
  linkChanged(peer: AgentId, up: boolean, now: Now, out: Outbox<P>): void;
  /** Throws an `AssertionError` if the state breaks an invariant. O(1): the simulator calls it after every step. */
  checkInvariants(): void;
}

/**
 * A core that needs a journal. To restart, it is constructed with {@link Recovered}. It replays the records with the same
 * function that live steps use, and sends nothing before the first `wake`.
 */
export interface JournaledCore<P extends Protocol> extends Core<P> {
  /** Recovery needs no record below this one, so the journal may recycle them. Rises only once their replacement is durable. */
  readonly neededFrom: RecordNumber;
  /** This group's records up to `through` are on disk. Never called after a failed sync: that ends the process. */
  durable(through: RecordNumber, now: Now, out: Outbox<P>): void;
  /** Answers a `recall`: the records from that number on, as many as fit. Empty if the journal has recycled them. */
  recalled(ticket: Ticket, records: readonly P["record"][], now: Now, out: Outbox<P>): void;
}

export interface Recovered<P extends Protocol> {
  readonly records: Iterable<P["record"]>;
  /** The number that the next record pushed will have. */
  readonly next: RecordNumber;
}

export type Role = "leader" | "candidate" | "follower" | "learner";

/** What the leader knows about one peer's progress. */
export interface PeerStatus {
  readonly id: AgentId;
  readonly matched: LogIndex;
  readonly mode: "probe" | "replicate" | "snapshot";
  readonly heardAt: Micros;
  /** The peer has stopped: its committed entries up to this index conflict with this leader's log. */
  readonly objectsAt?: LogIndex | undefined;
}

/**
 * The state of a core that hibernates: it is idle, sends no heartbeats, and relies on the driver to watch its peers. The
 * object is replaced, never changed, so comparing references detects a change.
 */
export interface Hibernation {
  /** Peers to watch and to send pulses to. The driver calls `linkChanged` (down) for a peer that was silent for `silence`. */
  readonly present: readonly AgentId[];
  /** How often watching agents send each other a pulse. */
  readonly pulseInterval: Micros;
  readonly silence: Micros;
}

/** Identifies one of several entries at an index. `time`: logged time in microseconds, absent if the entry left memory. */
export interface EntryName {
  readonly term: Term;
  readonly time?: number;
}

/** How two histories of one group differ. */
export type Clash =
  | {
      readonly kind: "entry";
      readonly index: LogIndex;
      readonly own: EntryName;
      readonly theirs: EntryName;
    }
  | { readonly kind: "leaders"; readonly other: AgentId };

/** Proof that members forgot their promises: this member has one history of the group, and `from` has another. */
export type Contradiction = Clash & {
  readonly from: AgentId;
  readonly term: Term;
  /** The last entry that this member knows to be decided in its own history. */
  readonly decided: { readonly term: Term; readonly index: LogIndex };
};

export interface LogStatus {
  readonly role: Role;
  readonly term: Term;
  readonly leader: AgentId | undefined;
  /** Index of the snapshot that a restart begins from; 0: no snapshot. */
  readonly base: LogIndex;
  /** The first entry that can still be read: at most `base + 1`. Greater than `last` if the log is empty. */
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly durable: LogIndex;
  readonly committed: LogIndex;
  readonly applied: LogIndex;
  /** Idle, fully replicated, and asleep until the next input. */
  readonly hibernating: boolean;
  /** The available member with the highest priority should lead. */
  readonly electionPriority: number;
  /** Members of the newest configuration in the log, committed or not. This one is in force. */
  readonly members: Members;
  readonly decidedMembers: Members;
  /** Filled only at the leader. */
  readonly peers: readonly PeerStatus[];
  /** The target of a leadership transfer that is under way. */
  readonly successor: AgentId | undefined;
  /** Why this member has stopped taking part; see `Contradiction`. */
  readonly contradiction?: Contradiction | undefined;
  /** After the same entries up to this index, its state differed from the leader's. */
  readonly divergedAt?: LogIndex;
  /** The digest of its state at `divergedAt`, for the host to remember. Absent in Byzantine groups. */
  readonly divergedDigest?: Uint8Array;
  /** The index at which its state differed before a restart. The replay will end with the event `diverged` or `converged`. */
  readonly divergedBefore?: LogIndex;
  /** Byzantine groups only: the last reported state of each member, this one included. Members that were never heard are missing. */
  readonly standings?: readonly ReplicaStatus[];
}

/** A member's progress as it reports it. */
export interface ReplicaStatus {
  readonly id: AgentId;
  readonly view: Term;
  /** The member takes part in that view. Otherwise it has left the previous view and waits for this one to begin. */
  readonly isActive: boolean;
  /** The member suspects the leader and asks for a view change. */
  readonly complains: boolean;
  /** The last executed sequence number, and the last stable checkpoint (enough other members have confirmed it). */
  readonly executed: Sequence;
  readonly stable: Sequence;
}

/**
 * A core with a replicated log: raft, paxos, pbft. It owns the log's order and keeps in memory the unapplied entries, a tail
 * of limited size, and where each term or view begins. Older entries up to the snapshot stay in the journal (`loads`). The
 * driver owns the state machine, the snapshot files and their transfer.
 */
export interface LogCore<P extends Protocol> extends JournaledCore<P> {
  /**
   * Proposes a batch of commands, each encoded once by the caller with (session, sequence) in its header. The caller finds
   * their outcome in the committed runs. `first`: the index of the first command in this agent's log; absent if the batch
   * was forwarded to the leader. The batch must be within `limits.batchEntriesMax` and `limits.batchBytesMax`. The core
   * copies the bytes before it stamps them.
   */
  propose(
    commands: readonly Uint8Array[],
    now: Now,
    out: Outbox<P>,
  ): { kind: "accepted"; count: number; first?: LogIndex } | Refusal;
  /** Starts an election at once, on an operator's request. No effect on a leader. */
  campaign(now: Now, out: Outbox<P>): void;
  /** Called in each turn. A leader with a full disk can only refuse proposals, so such a member should not be made one. */
  noteDisk?(room: "full" | "free"): void;
  /** Undefined while the core is awake. Any input may end hibernation. */
  readonly hibernation: Hibernation | undefined;
  /**
   * The snapshot that the state starts from, according to the newest base record; undefined: none. After a restart, the
   * driver restores the state from it before the first `wake`, and `applied` counts from its index. Keep its file and that
   * of the previous base until every record pushed so far is durable: until then a crash may bring back either.
   */
  readonly base: Snapshot | undefined;
  /** An older snapshot that peers may still be receiving. Keep its file, too. */
  readonly offered?: LogIndex | undefined;
  /** For display. Builds a new object at each call, so do not use it on the hot path. */
  status(): LogStatus;
  /** Whether this agent is leader and may answer reads by its lease at that instant. */
  holdsLease(now: Now): boolean;
  /** One ticket covers all reads since the last confirmation round. `readable`: leadership confirmed AND entries applied on this agent. */
  read(now: Now, out: Outbox<P>): { kind: "ticket"; ticket: Ticket } | Refusal;
  /**
   * Leader only. Logs a plan for the change, and carries it out once the new members have caught up. Later leaders continue
   * it. `accepted` means that the plan is in the log. While new members catch up, a new plan replaces the old one; after
   * that a second change is `busy` until the first is decided.
   */
  changeMembers(change: MemberChange, now: Now, out: Outbox<P>): { kind: "accepted" } | Refusal;
  /**
   * Leader only. Appends an entry of kind `rules` with that payload (`core/rules.ts`). In Byzantine groups, members accept
   * it only with the signatures of all of them (`signRules`), except up to f that all others report as lost. Without this method,
   * the group keeps its first rules.
   */
  changeRules?(payload: Uint8Array, now: Now, out: Outbox<P>): { kind: "accepted" } | Refusal;
  /** Signs the rules that this member can follow. Absent where members trust each other. */
  signRules?(known: Uint8Array): Uint8Array;
  /** Leader only. Transfers leadership to that voter, or to the best one. Proposals are `busy` until the transfer ends. */
  transferLeadership(to: AgentId | undefined, now: Now, out: Outbox<P>): { kind: "accepted" } | Refusal;
  /**
   * Reports the state machine's progress: opens the commit window (`applyBytesMax`) and releases reads. Pass `digest` if the
   * commit had `digestAfter`.
   */
  applied(through: LogIndex, digest: Uint8Array | undefined, now: Now, out: Outbox<P>): void;
  /** Answers a `load`. Undefined: the entries were compacted meanwhile, so the core sends the snapshot. */
  loaded(ticket: Ticket, run: Run | undefined, now: Now, out: Outbox<P>): void;
  /** The journal record that holds the entry at `index`, or an earlier one near it. The driver starts reading there for a `load`. */
  recordOf(index: LogIndex): RecordNumber | undefined;
  /**
   * Term or view, members and certificate to store in a snapshot taken now, at the applied index. Undefined: this state
   * can't be used for a snapshot, wait for the next checkpoint. Take no snapshot while `base` is ahead of the applied index:
   * another state is about to replace this one.
   */
  anchor(): Uint8Array | undefined;
  /**
   * Whether to take a snapshot of the current state: members that compare their snapshots must take them at the same index.
   * Undefined: the host decides, by how much was applied.
   */
  readonly snapshotDue: boolean | undefined;
  /** PBFT: this member has waited too long for a decision, but stays in its view. See {@link ReplicaStatus}. */
  readonly complains?: boolean;
  /** Whether to accept a snapshot that a peer offers. In Byzantine groups, only one that enough other members confirm. */
  wantsSnapshot(snapshot: Snapshot): boolean;
  /**
   * Our own snapshot file is durable (file synced, renamed, directory synced). The core records it as the base, and compacts
   * the log up to its tail once that record is durable. It ignores the snapshot if `base` is already as new, or if it does
   * not know the members at that index, as after joining. Check `base`: if it is another one, delete the file.
   */
  snapshotTaken(snapshot: Snapshot, now: Now, out: Outbox<P>): void;
  /**
   * A peer's snapshot is durable here and its checksums are right. The core ignores it if the `anchor` can't be read, if the
   * log already has that entry, or if this agent is leader; check `base`. In any case it tells `from` how far this log is,
   * so the same snapshot may be reported again. Otherwise the snapshot becomes the base:
   *
   * 1. From now on no runs are handed out. Earlier ones may still be applied and reported.
   * 2. Once the base record is durable, a `restore` event follows. The driver drops the runs that it has not applied,
   *    replaces the state by the snapshot (over any number of turns), and reports `applied` with the snapshot's index, and none
   *    before that. Then commits continue after that index.
   *
   * A later snapshot may arrive at any time. Its `restore` replaces one that is still running; the replaced one is not
   * reported.
   */
  snapshotArrived(from: AgentId, snapshot: Snapshot, now: Now, out: Outbox<P>): void;
  /**
   * The outcome of a `transfer`. `stored`: the snapshot is durable at the peer, and the peer's core knows it. `failed`: the
   * transfer has ended, and the core will request it again. Only the newest transfer to a peer counts.
   */
  snapshotSent(to: AgentId, index: LogIndex, outcome: "stored" | "failed", now: Now, out: Outbox<P>): void;
}

export type Recall = { readonly ticket: Ticket; readonly from: RecordNumber; readonly bytesMax: number };
export type Load = { readonly ticket: Ticket; readonly first: LogIndex; readonly bytesMax: number };
export type Commit = { readonly run: Run; readonly digestAfter: boolean };

/**
 * Effects as data. There is ONE outbox per driver, drained after each input. An input has a fixed maximum per lane,
 * so an overflow is a bug (assert).
 */
export interface Outbox<P extends Protocol> {
  readonly sends: Lane<Send<P["message"]>>;
  readonly records: Lane<P["record"]>;
  /** Sent once EVERY record that this core has pushed so far is durable: those of this turn, and older ones whose sync is in flight. */
  readonly sendsOnceDurable: Lane<Send<P["promise"]>>;
  /** Own records to read again, at most `bytesMax` bytes but at least one record. A peer needs them, and they are no longer in memory. */
  readonly recalls: Lane<Recall>;
  readonly loads: Lane<Load>;
  /**
   * Send that peer the snapshot at `index`, which is or was the base. Keep its file until the transfer ends. The core repeats the
   * request until it succeeds: the driver then continues the transfer or starts it again. Another index replaces it.
   */
  readonly transfers: Lane<{ readonly to: AgentId; readonly index: LogIndex }>;
  /**
   * Entries that are committed AND durable here, in order from the base's index + 1, each once per process, and at most the
   * commit window ahead of `applied`. After a `restore` they continue after that snapshot. Runs end at checkpoints. There
   * `digestAfter` asks for the state's digest. If `snapshotDue` is true after that, the driver takes a snapshot at exactly that index.
   */
  readonly commits: Lane<Commit>;
  readonly events: Lane<P["event"]>;
}

/** An outbox with room in every lane for any single input. */
export function createOutbox<P extends Protocol>(): Outbox<P> {
  const lane = <T>(): Lane<T> => new Lane<T>(limits.laneEffectsMax);
  return {
    sends: lane(),
    records: lane(),
    sendsOnceDurable: lane(),
    recalls: lane(),
    loads: lane(),
    transfers: lane(),
    commits: lane(),
    events: lane(),
  };
}

export function clearOutbox<P extends Protocol>(out: Outbox<P>): void {
  out.sends.clear();
  out.records.clear();
  out.sendsOnceDurable.clear();
  out.recalls.clear();
  out.loads.clear();
  out.transfers.clear();
  out.commits.clear();
  out.events.clear();
}

/**
 * A message or record as bytes: a small `head`, and a `tail` of runs and other bulk data that is passed on without a copy.
 * The frame around it must protect the head by a checksum; the entries in the tail have their own.
 */
export interface Encoded {
  readonly head: Uint8Array;
  readonly tail: readonly Uint8Array[];
}

/** Encodes and decodes a mechanism's messages and records. Decoding throws `MalformedError` on anything that encoding does not produce. */
export interface ProtocolCodec<P extends Protocol> {
  /** Encodes for peers of that wire version. Undefined: that version has no such message; treat it as lost. */
  encodeMessage(message: P["message"] | P["promise"], version: WireVersion): Encoded | undefined;
  /** Decodes what a peer of that wire version wrote. */
  decodeMessage(head: Uint8Array, tail: Uint8Array, version: WireVersion): P["message"] | P["promise"];
  encodeRecord(record: P["record"]): Encoded;
  decodeRecord(bytes: Uint8Array): P["record"];
}
