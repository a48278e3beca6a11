/** The interface of a hosted group, and the events that it reports to its host. */
import type {
  LogCore,
  LogStatus,
  Protocol,
  ProtocolCodec,
  Recovered,
  Refusal,
  Role,
  Snapshot,
} from "../core/boundary.ts";
import type { RunningHash } from "../core/cryptography.ts";
import type { ProgressState } from "../core/decision.ts";
import type { Run } from "../core/entry.ts";
import type { QuorateError } from "../core/errors.ts";
import type { AgentId, GroupName, LogIndex } from "../core/ids.ts";
import type { ContradictionEvent, LogEvent as CommonEvent } from "../core/log-events.ts";
import type { Changes } from "../core/machine.ts";
import type { Members } from "../core/members.ts";
import type { Rules, RulesView } from "../core/rules.ts";
import type { Steps } from "../core/steps.ts";
import type { SnapshotFound } from "../journal/snapshots.ts";
import type { Order, OrderResult } from "./orders.ts";
import type { ArrivalNews } from "./snapshot-receiver.ts";

export type { ContradictionEvent };

export type LogEvent =
  | CommonEvent
  /** A member signed contradictory messages. `evidence` proves it. */
  | { readonly kind: "lied"; readonly accused: AgentId; readonly evidence: Uint8Array };

/** A mechanism that the driver can host. A record with entries has them in a field `run`. */
export interface LogProtocol extends Protocol {
  event: LogEvent;
}

/** What committed entries are applied to. The implementation is `ReplicatedState` in `state/`. */
export interface AppliedState {
  /** A kind of state whose commands were skipped because this program lacks it (D58). */
  readonly lackedKind?: string | undefined;
  /** Absent if it knows only one set of rules, whatever the log says. */
  readonly rules?: RulesView | undefined;
  /**
   * Applies the entry at `offset`, of any kind, and returns the encoded answer, which is empty for entries without a caller.
   * Throws `DATA_VERSION` if the entry sets rules that this program does not know.
   */
  apply(bytes: Uint8Array, offset: number): Uint8Array;
  /** Answers a query (machine name and question bytes) with an encoded answer. */
  query(question: Uint8Array): Uint8Array;
  /** False for an applied entry without effect: a repeated, out-of-order or rejected command. */
  tookEffect(index: LogIndex): boolean;
  /** True for a command that its machine turned down, like a failed comparison. */
  wasDeclined?(index: LogIndex): boolean;
  changes(filter: Uint8Array, from: number, changesMax: number): Changes;
  digest(): Uint8Array;
  /** The current state in pieces. Entries applied while they are read do not change them. */
  snapshot(): Iterable<Uint8Array>;
  /**
   * Replaces the whole state by the snapshot of this index and digest, in many short steps. The old state stays in use until
   * the last step. A step throws `MalformedError`, and the old state stays, if the pieces are not that snapshot.
   */
  restoring(pieces: Iterable<Uint8Array>, expected: Pick<Snapshot, "index" | "digest">): Steps<void>;
  /** Sets the index before the first entry, for a log that starts after `index`. */
  moveTo?(index: LogIndex): void;
}

/** Events about a group's snapshots, for logging. */
export type SnapshotNews =
  | ArrivalNews
  | { readonly kind: "taken"; readonly snapshot: Snapshot }
  /** It is tried again later. */
  | { readonly kind: "notTaken"; readonly index: LogIndex; readonly error: Error }
  /** The base snapshot is damaged. The next one is taken once an entry after it is applied; after a pause, if this one replaced a damaged one. */
  | { readonly kind: "damaged"; readonly index: LogIndex };

export type SnapshotTaken =
  /** Taken for this call, or an existing one that is as new. */
  | { readonly kind: "taken"; readonly snapshot: Snapshot }
  /** No entry has been applied yet. */
  | { readonly kind: "nothing" }
  | { readonly kind: "failed"; readonly error: Error }
  | { readonly kind: "closed" };

/** Called by the driver within a turn. It may call methods of the group, which only queue, and must not throw. */
export interface GroupObserver {
  /** While true, turns go on but apply nothing. Must end soon. */
  readonly pausesApplying?: boolean;
  /** Called once for every committed entry, in log order, after it was applied. A restart repeats the entries since the base. */
  applied(bytes: Uint8Array, offset: number, answer: Uint8Array): void;
  /** A command proposed here was certainly not appended, and won't be. */
  refused(session: number, sequence: number, refusal: Refusal): void;
  /**
   * Progress of a tracked command: in the leader's log and being written here (`proposed`), on this agent's disk (`prepare`),
   * decided and about to be applied here (`commit`). Each is reported at most once, in this order; some may be skipped.
   */
  progressed(session: number, sequence: number, state: ProgressState): void;
  /** Role, term or leader changed, or a PBFT member began or ceased to complain. */
  statusChanged(): void;
  /** The configuration in force has changed. It may not be committed yet, and may still be rolled back. */
  membersChanged(members: Members): void;
  /** The state was replaced by a snapshot of this index. The entries in between are not reported. */
  restored(index: LogIndex): void;
  snapshotNews(news: SnapshotNews): void;
  /** An entry or a restored snapshot brings new rules: from now on, earlier programs must not open the data folder. Must not fail. */
  rulesComing?(): void;
  /** The group has stopped here because of an error; other groups continue. This is the last call. */
  failed(error: QuorateError): void;
  /** A member signed contradictory messages. Reported once per pair and process. Absent if members do not sign. */
  lied?(accused: AgentId, evidence: Uint8Array): void;
  /** An alarm: members have different histories. */
  contradicted?(event: ContradictionEvent): void;
  /** An alarm: after the same entries up to `index`, this agent's state differs from the leader's. */
  diverged(index: LogIndex): void;
  /** After `diverged`: its state no longer differs. */
  converged?(): void;
}

export interface HostOptions<P extends LogProtocol> {
  readonly name: GroupName;
  /** For display: `raft`, `paxos` or `pbft`. */
  readonly mechanism: string;
  readonly codec: ProtocolCodec<P>;
  /** Creates the core from its journal records. */
  readonly create: (recovered: Recovered<P>) => LogCore<P>;
  /** Discards the group's data because it is damaged. The host must make sure that this member's promises no longer count. */
  readonly anew?: boolean;
  /** The initial state, before the first entry, unless `appliedBytes` is given. */
  readonly state: AppliedState;
  /** Says that the state is at the core's applied index already. The bytes of its entries after the base count towards the next snapshot. */
  readonly appliedBytes?: number | undefined;
  readonly observer: GroupObserver;
  /** For a sole voter: logs this program's kinds of state before any command. Then others can tell which commands took effect. */
  readonly namesKinds?: boolean | undefined;
  /** Members that an operator has declared lost: a change of rules does not wait for them. */
  readonly lost?: readonly AgentId[] | undefined;
  /** Take a snapshot after this many applied bytes. Default `limits.snapshotLogBytes`. */
  readonly snapshotLogBytes?: number | undefined;
  /** Keep the log of a large state shorter while writes are slow, so that a restart has less to replay. */
  readonly snapshotsEarly?: boolean | undefined;
  /** Byzantine groups only: hashes snapshots, to distinguish different ones with the same digest. */
  readonly hashSnapshot?: (() => RunningHash) | undefined;
  /**
   * Jitter: returns a factor of at least 1 for the threshold of the next snapshot. All members apply the same entries at the
   * same pace, and a disk is slow while it writes a snapshot. If all did so at once, every write would wait.
   */
  readonly snapshotPatience?: (() => number) | undefined;
}

export interface HostedStatus extends LogStatus {
  readonly mechanism: string;
  readonly self: AgentId;
  /** Milliseconds since this agent last heard from the leader; 0 at the leader, and while the group hibernates. */
  readonly lagMs: number;
  /** It is leader and currently answers reads by its lease. */
  readonly holdsLease: boolean;
  readonly diskFull: boolean;
  /** Size of the snapshot at `base`; 0 if there is none. */
  readonly baseBytes: number;
  /** Why it takes no snapshot, so that its log grows; or stores none, so that it stays behind. */
  readonly snapshotFailure?: string | undefined;
  /** The rules that the group follows, and the members that keep it from following newer ones. */
  readonly rules?: Rules & { readonly waitsFor: readonly AgentId[] };
}

export type QueryAnswer =
  | { readonly kind: "reply"; /** An answer envelope. */ readonly bytes: Uint8Array }
  | { readonly kind: "refused"; readonly refusal: Refusal };

export interface AppliedRun extends Run {
  /** Indices of the entries without effect, ascending, as far as the state still remembers them. Usually none. */
  readonly withoutEffect: readonly LogIndex[];
}

/** `earliest`: the earliest index still known. */
export type Compacted = { readonly kind: "compacted"; readonly earliest: LogIndex };

export type AppliedEntries = AppliedRun | Compacted;

/** `record` has the mechanism's own record type. */
export type HeldRecord = { readonly kind: "record"; readonly record: object } | Compacted;

export interface ProposeOptions {
  /** Reject the commands instead of forwarding them. */
  readonly onlyAsLeader: boolean;
  /** Report the progress of these commands, up to `limits.trackedCommandsMax`. */
  readonly tracked?: boolean;
  /** The agent expects no other commands right now, so the turn does not wait for other sockets. */
  readonly isWholeBatch?: boolean;
}

export interface HostedGroup {
  readonly name: GroupName;
  /** Builds a new object at each call, so do not use it on the hot path. */
  status(): HostedStatus;
  /** Cheap: as of the last turn. */
  readonly role: Role;
  readonly leader: AgentId | undefined;
  readonly applied: LogIndex;
  /** Its log has entries that are not applied yet. Cheaper than `status`. */
  readonly isBehind?: boolean;
  /**
   * Queues commands. One turn proposes the waiting ones, in order. The observer reports the outcome of each: `applied` with
   * its session and sequence, or `refused`. Neither comes if the leader is lost, so callers must retry.
   */
  propose(commands: readonly Uint8Array[], options: ProposeOptions): void;
  /** Stops reporting the progress of that session's commands. */
  untrack(session: number): void;
  /**
   * `linearizable`: reflects every command acknowledged anywhere before the call. Calls `done` exactly once, asynchronously, unless the
   * returned function cancels it. Cancel when the caller leaves: under overload, its retries would wait behind replies that nobody reads.
   * Implementations written for the first release return nothing.
   */
  query(
    question: Uint8Array,
    at: "linearizable" | "local",
    done: (answer: QueryAnswer) => void,
  ): (() => void) | void;
  /** Applied entries from `from` on, at most `bytesMax` bytes but at least one entry. Undefined if `from` is not applied yet. */
  entries(from: LogIndex, bytesMax: number): AppliedEntries | undefined;
  /** The journal record that holds that entry, if it is applied and written. Only for mechanisms that never replace entries. */
  recordAt(index: LogIndex): HeldRecord | undefined;
  changes(filter: Uint8Array, from: number, changesMax: number): Changes;
  /** Starts an election at once. */
  campaign(): void;
  /** Gives the leader, which must be this agent, an order. Calls `done` exactly once, asynchronously. */
  order(order: Order, done: (result: OrderResult) => void): void;
  /**
   * Takes a snapshot of the applied entries, unless there is one that is as new. Calls `done` exactly once, asynchronously.
   * PBFT members take snapshots only at agreed checkpoints, so `done` waits for the next one: in an idle group, until it closes.
   */
  takeSnapshot(done: (taken: SnapshotTaken) => void): void;
  /**
   * For a host that is about to stop, with `snapshotsEarly`: takes the snapshot that heavy writes have put off, or waits for the one in
   * progress. False: there is neither. Otherwise calls `done` once, asynchronously, also if the snapshot fails.
   */
  hurrySnapshot?(done: () => void): boolean;
  /** A snapshot that was taken or received here, while it is still needed here. The caller must close it. The group replaces one that it can't open. */
  readSnapshot(index: LogIndex): SnapshotFound;
  /** A reader has found a piece of that snapshot damaged, so the group takes a new one. */
  replaceSnapshot?(index: LogIndex): void;
  /** Digest of the state at `applied`. */
  digest(): Uint8Array;
  /**
   * Stops hosting the group. Queries are refused as `closed`, and there are no callbacks afterwards. Its records stay in the journal.
   * If a callback calls it, the step that made that callback still finishes.
   */
  close(): void;
}
