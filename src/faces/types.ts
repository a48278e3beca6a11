/** The types of group handles, one for each mechanism. */
import type { Json, Plain } from "../state/index.ts";
import type { GroupStatus } from "../net/gateway.ts";
import type { FleetReport } from "../net/fleet-wire.ts";
import type { FoundEvidence } from "../agent/proofs/group-proofs.ts";
import type { DecidedEntry } from "./decided-entries.ts";
import type { Decision } from "./decision.ts";
import type { MemberOptions, MemberRoles } from "./member-changes.ts";
import type { Call, WatchOptions } from "./options.ts";
import type { SharedFaceOf, SharedValue } from "./shared/shared-kinds.ts";
import type { SharedCall, SharedList, SharedRead, SharedSet, SharedWatch } from "./shared/shared-options.ts";
import type { Faces, NoState } from "./state-kinds.ts";
import type { AccessFace } from "./access-face.ts";
import type { HistoryOptions, LoggedCommand } from "./history.ts";

/** The built-in mechanisms and the type of their handles. */
export interface Mechanisms<S = NoState> {
  raft: Log<S>;
  paxos: Log<S>;
  pbft: PbftLog<S>;
  gossip: Gossip<S>;
}

export type Mechanism = keyof Mechanisms;

/** A group's state as seen by one agent: role, term, leader, members, log positions. */
export type Status = GroupStatus;

/** The agents of a gossip group as seen by one of them, and that agent's own health. */
export type FleetStatus = FleetReport;

/** Options of `watch` of a group. */
export interface WatchStatusOptions {
  readonly signal?: AbortSignal | undefined;
}

/** A handle of a group, whatever its mechanism. Creating one does no I/O. */
export interface Group<S = Status | FleetStatus> extends AsyncDisposable {
  readonly name: string;
  /**
   * Resolves once the group can make decisions or, with gossip, once an agent answers. Rejects with `NO_QUORUM` or
   * `TIMEOUT`.
   */
  ready(call?: Call): Promise<void>;
  /** The last known status, without a request. */
  status(): S;
  /**
   * Yields the current status, then a new one whenever role, term, leader or members change. A slow reader gets only
   * the newest.
   */
  watch(options?: WatchStatusOptions): AsyncIterable<S>;
  /**
   * The handle of another member. Only in groups of `createConsensus`. Throws `BAD_OPTION` if there is no such member.
   */
  peer(id: string): this;
  /**
   * Closes the handle. Loops over it end, and later calls reject with `CLOSED`. In a group of `createConsensus` this
   * also stops the member, after it has transferred its leadership. Idempotent.
   */
  close(): Promise<void>;
}

/** Options of `entries`. */
export interface EntriesOptions extends WatchOptions {
  /** Log index to start from. Default: the oldest entry that the log still has. */
  readonly from?: number | undefined;
}

/** A handle of a group with an ordered log (Raft, Multi-Paxos, PBFT). */
export interface Log<S = NoState> extends Group<Status> {
  /** The group's replicated state machines, by the names given under `state`. */
  readonly state: Faces<S>;
  /** Roles and tokens of the group's clients. */
  readonly access: AccessFace;
  /** Yields who changed what, and when: the commands that the log still has, without their values. */
  history(options?: HistoryOptions): AsyncIterable<LoggedCommand>;
  /**
   * Proposes a value. Resolves to that value once it is decided. Rejects with `REJECTED` if the request id was already
   * used for another value.
   */
  propose<V extends Plain<V>>(value: V, call?: Call): Promise<V>;
  /** Like `propose`, but returns at once: the result reports each state on the way to the decision. */
  submit<V extends Plain<V>>(value: V, call?: Call): Decision<V>;
  /**
   * Yields every decided value once, in log order, then new ones as they are decided. Rejects with `COMPACTED` if the
   * log no longer has the requested entries.
   *
   * The log also contains repeated and rejected commands. An agent remembers the newest 65,536 of these per group
   * (`skippedEntriesMax`) and leaves them out. Further back, a value may be yielded twice, or although it was rejected.
   * After a restart, that also holds for entries from before the group was upgraded from the first release.
   */
  entries<V = Json>(options?: EntriesOptions): AsyncIterable<DecidedEntry<V>>;
  /**
   * Starts an election now. Resolves to true if this agent is the leader afterwards. Rejects with `NO_QUORUM` if no
   * member can win.
   */
  startElection(call?: Call): Promise<boolean>;
  /**
   * Appends all values or none, and only if this agent is the leader. Resolves to true once all are decided, or to
   * false if the agent does not lead and nothing was appended. If the outcome is unknown it rejects: call again on
   * this handle with the error's request id. That appends nothing twice, and works even if the agent no longer leads. While this
   * handle is open, you may also retry on another handle of this group from the same `Agent` or `connect()`.
   */
  appendEntries<V extends Plain<V>>(entries: readonly V[], call?: Call): Promise<boolean>;
  /**
   * Changes the group's members: `{ d: "voter", a: "removed" }` adds agent `d` and removes `a`. Resolves once the
   * change is decided.
   *
   * A new voter starts as a learner until it has caught up. Then old and new voters decide together (joint consensus),
   * and after that the new voters alone.
   *
   * Rejects with `BAD_OPTION` if the change is not allowed, with `NO_QUORUM` if it could not begin, and with `TIMEOUT`
   * if it has begun but is not finished: then it continues in the background.
   */
  changeMembers(members: MemberRoles, options?: MemberOptions): Promise<void>;
  /**
   * Transfers leadership to voter `to`, or to the voter with the most complete log (with PBFT, the next in turn). Resolves to the
   * new leader's id. The group needs no election timeout for this.
   *
   * Rejects with `NOT_READY` if no voter can take over, with `BUSY` during a membership change, and with `TIMEOUT` if
   * it did not happen in time.
   */
  transferLeadership(to?: string, call?: Call): Promise<string>;
  /**
   * The value that was decided under this request id, or a list if there were several. For a command of a state: `{ machine }`.
   * Undefined if there is none.
   */
  learnDecision<V = Json>(id: string, call?: Call): Promise<V | undefined>;
}

/** A decision with a certificate: proof for everyone who knows the members' public keys. */
export interface CertifiedDecision<R> extends Decision<R> {
  /**
   * Waits for the decision, then returns a quorum's signatures for it; check them with `verifyCertificate`. Rejects if
   * `result` does, and with `COMPACTED` if the log no longer has the entry.
   */
  certificate(call?: Call): Promise<Uint8Array>;
}

/** A handle of a PBFT group. Its members sign their messages, so the group tolerates some that lie. */
export interface PbftLog<S = NoState> extends Log<S> {
  submit<V extends Plain<V>>(value: V, call?: Call): CertifiedDecision<V>;
  /** The certificate of an earlier decision, given its request id or log index. */
  certificateOf(decision: string | number, call?: Call): Promise<Uint8Array>;
  /**
   * Evidence against each member that this one has caught lying since it started. Check it with `verifyEvidence`.
   * Works only on a member's own handle.
   */
  evidence(): readonly FoundEvidence[];
  /**
   * The members and their public keys, in the format of `cluster.json`. `verifyCertificate` and `verifyEvidence` need
   * it. Works only on a member's own handle.
   */
  roster(): Uint8Array;
}

/** The handles of a gossip group's shared values, by the names given under `state`. */
export type SharedFaces<S> = { readonly [Name in keyof S]: SharedFaceOf<S[Name]> };

/**
 * A handle of a gossip group. Up to thousands of agents monitor each other and share values.
 *
 * Every call is answered at once by one agent; the others learn of a change about a second later. Until then two agents
 * may see different values, so use a group with a log for what must be decided only once.
 */
export interface Gossip<S = NoState> extends Group<FleetStatus> {
  /** Shared values of other kinds (counters, sets, ...), by the names given under `state`. */
  readonly state: SharedFaces<S>;
  /** Same as `ready`: an agent gossips from the moment it starts. */
  startGossip(call?: Call): Promise<void>;
  /**
   * Sets a value; the last write wins. Resolves to the write's version: `getValue(key, { after: version })` on another
   * agent waits until that agent has it.
   */
  setValue<V extends Plain<V>>(key: string, value: V, call?: SharedSet): Promise<string>;
  /** The value as this agent knows it; undefined if there is none. */
  getValue<V = Json>(key: string, read?: SharedRead): Promise<V | undefined>;
  /** Deletes a value. Resolves to the version of this change. */
  deleteValue(key: string, call?: SharedCall): Promise<string>;
  /** All values as this agent knows them, sorted by key. */
  listValues<V = Json>(options?: SharedList): Promise<readonly Required<SharedValue<V>>[]>;
  /** Yields all keys with their values, then every change, until the signal aborts or the handle is closed. */
  values<V = Json>(options?: SharedWatch): AsyncIterable<SharedValue<V>>;
}
