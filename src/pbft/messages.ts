/**
 * Messages, records and events of a PBFT group. Names follow Castro and Liskov, "Practical Byzantine Fault Tolerance"
 * (1999; *the paper*), section 4, the version with signatures.
 *
 * `PbftMessage` may leave at once. `PbftPromise` binds its sender even after a crash, so it leaves only once every
 * record pushed before it is durable. The two unions share no kind. Signers are identified by their *place*: the
 * position in the group's sorted list of members.
 */
import type { AgentId, LogIndex, Protocol, Run, Sequence, Term } from "../core/index.ts";
import type { LogEvent } from "../log/messages.ts";

/** A member's position in the group's sorted list of members. */
export type ReplicaIndex = number;

export interface Signed {
  readonly place: ReplicaIndex;
  /** Ed25519, 64 bytes, over the bytes that `statements.ts` defines. */
  readonly signature: Uint8Array;
}

// ── requests and batches ──

/** Commands that one member proposes together, under one signature. */
export interface Request {
  readonly proposer: ReplicaIndex;
  /** Unique for this proposer, also after a restart. Executed at most once. */
  readonly number: number;
  /** Concatenated output of `encodeCommand`. Empty for a request that only orders a read. */
  readonly commands: Uint8Array;
  readonly signature: Uint8Array;
}

/** The unit that gets a sequence number. The null batch has no requests, view 0 and time 0. */
export interface Batch {
  /** The view that first proposed it. It does not change when a later view re-proposes the batch. */
  readonly view: Term;
  /** Logged time of its commands, in microseconds since 1970. If an earlier batch has a later time, that one counts. */
  readonly time: number;
  /** The primary is new, or its clock was set: the time since the previous batch means nothing. */
  readonly setsClock: boolean;
  readonly requests: readonly Request[];
}

// ── the normal case ──

/** Sent to the primary, and broadcast if that takes too long (paper, section 4.2). */
export interface RequestMessage {
  readonly kind: "request";
  readonly request: Request;
}

/** The primary gives a batch its sequence number in this view. */
export interface PrePrepare {
  readonly kind: "prePrepare";
  readonly view: Term;
  readonly sequence: Sequence;
  readonly batch: Batch;
  /** The primary's signature, so that any member can forward the message. */
  readonly signature: Uint8Array;
}

/**
 * A vote for one sequence number in one view. A correct member never votes for two digests (B2).
 *
 * - `prepare`: the sender accepted this batch from the primary, and will accept no other for this number in this view.
 * - `commit`: the sender has the batch prepared: a quorum accepted it, and the sender's view changes will report it.
 */
export interface SequenceVote<K extends "prepare" | "commit"> {
  readonly kind: K;
  readonly view: Term;
  readonly sequence: Sequence;
  /** Digest of the batch. */
  readonly digest: Uint8Array;
  readonly signature: Uint8Array;
}

export type Prepare = SequenceVote<"prepare">;
export type Commit = SequenceVote<"commit">;

// ── checkpoints ──

/**
 * A vote on the sender's state after batch `sequence` (paper, section 4.3).
 *
 * - `checkpoint`: the digest of the application state and the protocol state; see `checkpoints.ts`.
 * - `snapshot`: the SHA-256 of the snapshot's bytes. A checkpoint's own digest is fast, but a faulty member could construct
 *   another state with the same one.
 */
export interface StateVote<K extends "checkpoint" | "snapshot" = "checkpoint" | "snapshot"> {
  readonly kind: K;
  readonly sequence: Sequence;
  readonly digest: Uint8Array;
  readonly signature: Uint8Array;
}

export interface CheckpointProof {
  readonly sequence: Sequence;
  readonly digest: Uint8Array;
  /** In the order of places. Empty for sequence 0, the initial checkpoint. */
  readonly signatures: readonly Signed[];
}

/** Tells a member that a checkpoint it has reached is stable. */
export interface CheckpointNews {
  readonly kind: "checkpointNews";
  readonly proof: CheckpointProof;
}

// ── snapshots ──

/** A snapshot that is safe to install: f + 1 members signed the same hash, so a correct one did. */
export interface SnapshotProof {
  readonly checkpoint: CheckpointProof;
  readonly digest: Uint8Array;
  /** In the order of places. */
  readonly signatures: readonly Signed[];
}

/** Offers a snapshot to a member that needs decisions which the sender no longer has. */
export interface SnapshotNews {
  readonly kind: "snapshotNews";
  readonly proof: SnapshotProof;
}

// ── view changes ──

export interface PreparedProof {
  readonly sequence: Sequence;
  readonly view: Term;
  /** Digest of the batch. */
  readonly digest: Uint8Array;
  /** The primary's signature on the pre-prepare. */
  readonly proposed: Uint8Array;
  /** Signatures on the prepares of a quorum minus one, in the order of places. */
  readonly prepares: readonly Signed[];
}

/** The sender has stopped voting in all earlier views (paper, section 4.4). */
export interface ViewChange {
  readonly kind: "viewChange";
  readonly view: Term;
  readonly stable: CheckpointProof;
  /** What the sender has prepared after that, each in its highest view, in the order of sequence numbers. */
  readonly prepared: readonly PreparedProof[];
  readonly signature: Uint8Array;
}

export interface SignedViewChange {
  readonly place: ReplicaIndex;
  readonly change: ViewChange;
}

/** Starts a view: the new primary re-proposes what may have been decided, and shows why. */
export interface NewView {
  readonly kind: "newView";
  readonly view: Term;
  /** View changes of a quorum, by place. They determine what the primary must re-propose. */
  readonly changes: readonly SignedViewChange[];
  /** The primary's signatures on the resulting pre-prepares, in the order of sequence numbers. */
  readonly proposed: readonly Uint8Array[];
  readonly signature: Uint8Array;
}

// ── catching up ──

/** The sender's progress. Members that are ahead send what it lacks; see `catch-up.ts`. */
export interface Status {
  readonly kind: "status";
  readonly view: Term;
  /** True if the sender takes part in that view, false if it is in a view change to it. */
  readonly isActive: boolean;
  /** The sender has waited too long for the primary, and wants a view change. */
  readonly complains: boolean;
  readonly stable: Sequence;
  readonly executed: Sequence;
  /** Whether the sender wants a status in return. */
  readonly asks: boolean;
}

export interface DecisionsRequest {
  readonly kind: "decisionsRequest";
  readonly after: Sequence;
}

/** A decided batch, proven by the commits of a quorum, in the order of places. */
export interface Decision {
  readonly sequence: Sequence;
  readonly view: Term;
  readonly batch: Batch;
  readonly commits: readonly Signed[];
}

export interface Decisions {
  readonly kind: "decisions";
  /** Consecutive, in order. */
  readonly decisions: readonly Decision[];
}

/** Asks for a batch that a new view re-proposes and that the sender never saw. */
export interface BatchRequest {
  readonly kind: "batchRequest";
  readonly sequence: Sequence;
  readonly digest: Uint8Array;
}

export interface BatchAnswer {
  readonly kind: "batchAnswer";
  readonly sequence: Sequence;
  readonly batch: Batch;
}

export type PbftMessage =
  | RequestMessage
  | CheckpointNews
  | SnapshotNews
  | Status
  | DecisionsRequest
  | Decisions
  | BatchRequest
  | BatchAnswer;

export type PbftPromise =
  | PrePrepare
  | Prepare
  | Commit
  | StateVote<"checkpoint">
  | StateVote<"snapshot">
  | ViewChange
  | NewView;

// ── records ──

/** The member's view, and the messages that it must repeat in it after a restart. Replaces the previous record. */
export interface ViewRecord {
  readonly kind: "standing";
  readonly view: Term;
  /** False during a view change to `view`; then `change` is the member's own message. */
  readonly isActive: boolean;
  /** Request numbers up to this one are reserved, and may have been used. */
  readonly numbersThrough: number;
  /** The message that started the newest view it took part in. Absent in the first view. */
  readonly newView?: NewView;
  readonly change?: ViewChange;
}

/** The member accepted or proposed this batch, and will accept no other for this number in this view. */
export interface AcceptedRecord {
  readonly kind: "accepted";
  readonly view: Term;
  readonly sequence: Sequence;
  readonly batch: Batch;
  /** The primary's signature on the pre-prepare. */
  readonly proposed: Uint8Array;
}

/** The batch is prepared: a quorum accepted it. */
export interface PreparedRecord {
  readonly kind: "prepared";
  readonly proof: PreparedProof;
}

/** Position and time of a batch's entries in the log. */
export interface Stamp {
  readonly first: LogIndex;
  readonly term: Term;
  /** Logged time, in microseconds since 1970. */
  readonly time: number;
  /** The first entry is a no-op, because logged time may have jumped. */
  readonly opens: boolean;
  /** The last entry is an empty checkpoint entry: a checkpoint follows this batch, which has no other entry. */
  readonly closes: boolean;
  /** Positions of requests that were executed earlier. Their commands are left out. */
  readonly repeated: readonly number[];
}

/** A batch was executed, as were all before it. */
export interface ExecutedRecord {
  readonly kind: "executed";
  readonly decision: Decision;
  readonly stamp: Stamp;
  /** The log entries that follow from `decision` and `stamp`. Absent if there are none. */
  readonly run?: Run;
  /** Protocol state, if a checkpoint follows this batch. Recovery may lack the earlier records to compute it. */
  readonly content?: CheckpointContent;
}

/** A checkpoint became stable: agreement needs nothing up to it any more. */
export interface StableRecord {
  readonly kind: "stable";
  readonly proof: CheckpointProof;
}

/** Protocol state at a checkpoint, identical at every member. */
export interface CheckpointContent {
  readonly sequence: Sequence;
  /** Index of the last entry. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Latest logged time of any entry up to it, in microseconds since 1970. */
  readonly time: number;
  /** Bytes of the log since the last checkpoint at which a snapshot was due. */
  readonly sinceSnapshot: number;
  /** Executed requests of each member, by place (encoded `RequestNumbers`). */
  readonly executed: readonly Uint8Array[];
}

/** What the state starts from: nothing (sequence 0), or a checkpoint's snapshot. Every group's first record. */
export interface BaseRecord {
  readonly kind: "base";
  readonly content: CheckpointContent;
  /** Absent if the log starts here. */
  readonly snapshot?: SnapshotName;
  /** Proof that others have the same snapshot. Absent until this member has it. */
  readonly proof?: SnapshotProof;
  /** Protocol state when the record was written. Batches after the base may have been executed by then. */
  readonly latest: CheckpointContent;
}

export interface SnapshotName {
  /** Digest of the state. */
  readonly digest: Uint8Array;
  readonly byteLength: number;
  readonly hash: Uint8Array;
}

export type PbftRecord =
  | ViewRecord
  | AcceptedRecord
  | PreparedRecord
  | ExecutedRecord
  | StableRecord
  | BaseRecord;

/** A member signed two statements of which a correct member signs only one. `evidence.ts` decodes the proof. */
export interface LiedEvent {
  readonly kind: "lied";
  readonly accused: AgentId;
  readonly evidence: Uint8Array;
}

export interface PbftProtocol extends Protocol {
  message: PbftMessage;
  promise: PbftPromise;
  record: PbftRecord;
  event: LogEvent | LiedEvent;
}
