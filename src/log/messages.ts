/**
 * The messages, journal records and events of a replicated log. Names follow Raft (Ongaro and Ousterhout, "In Search of an
 * Understandable Consensus Algorithm", 2014, here "the paper"; "the thesis" is Ongaro's, also 2014), with the Paxos term
 * beside them. Raft and Multi-Paxos share all but the election messages, so a vote in one never counts in the other.
 *
 * `LogMessage` may be sent at once. `LogPromise` binds its sender even after a crash, so the driver sends it only once all
 * earlier records are durable. No kind is in both unions, so the compiler rejects a vote that is sent too early.
 *
 * Unless a field says otherwise, `term` is the sender's, and `end` the end of its log. The answer repeats the `ticket` of a request.
 */
import type {
  AgentId,
  LogEvent,
  LogIndex,
  Members,
  Micros,
  Protocol,
  QuorumSizes,
  Refusal,
  Run,
  Term,
  Ticket,
} from "../core/index.ts";

/** The voters as of a log's base. */
export interface BaseVoters {
  readonly index: LogIndex;
  readonly voters: readonly AgentId[];
}

/** Part of every request for a vote or a pre-vote. */
export interface Candidacy {
  /** Absent if the sender's log has a change of members after its base. A receiver with other voters refuses (R103). */
  readonly base?: BaseVoters | undefined;
}

/** Asks whether the receiver would vote for the sender. Changes no state (thesis, section 9.6). */
export interface PreVoteRequest extends Candidacy {
  readonly kind: "preVoteRequest";
  /** The term in which the sender would campaign: its own plus one. */
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
}

export interface PreVoteAnswer {
  readonly kind: "preVoteAnswer";
  /** Granted: the requested term. Refused: the sender's own, so that an outdated requester catches up. */
  readonly term: Term;
  readonly granted: boolean;
}

/** Entries, or an empty probe of whether the logs match at `prevIndex` (Raft: AppendEntries; Paxos: accept, phase 2a). */
export interface Append {
  readonly kind: "append";
  readonly term: Term;
  /** Index of the entry before `runs`. */
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  /** The leader's commit index. The receiver applies it only up to the end of this message. */
  readonly commit: LogIndex;
  /** Consecutive runs from `prevIndex + 1` on, with the same bytes as in the leader's log. */
  readonly runs: readonly Run[];
}

/** The digest of the state after applying the entry at `index`. It must be the same on every member (R21). */
export interface Checkpoint {
  readonly index: LogIndex;
  readonly digest: Uint8Array;
}

/** Sent at every heartbeat interval. */
export interface Heartbeat {
  readonly kind: "heartbeat";
  readonly term: Term;
  /** The leader's commit index, but at most what the receiver has acknowledged. */
  readonly commit: LogIndex;
  /** Counts the leader's heartbeat rounds in this term. The answer repeats it and confirms all reads from before that round. */
  readonly round: number;
  /** The leader's newest checkpoint since its start. If its own state differs: that of a majority, or none. */
  readonly checkpoint?: Checkpoint | undefined;
  /** The highest priority among the other available voters. Voters with a lower one let that voter campaign first. */
  readonly nextPriority?: number | undefined;
  /**
   * The first entry that some member still needs. Followers keep the log from there on, within the leader's limit, since they
   * may lead next. Absent if all members have all committed entries.
   */
  readonly heldFrom?: LogIndex | undefined;
}

export interface HeartbeatAnswer {
  readonly kind: "heartbeatAnswer";
  /** If this is higher than the leader's, the leader steps down. */
  readonly term: Term;
  readonly round: number;
  /** The sender's priority. Absent in the first wire version. */
  readonly priority?: number | undefined;
  /** The sender votes for no one else for this long after the heartbeat arrived (`lease.ts`). Absent: no pledge. */
  readonly pledge?: Micros | undefined;
  /** The sender's newest checkpoint, while it reports that its state differs. */
  readonly checkpoint?: Checkpoint | undefined;
}

/** Reports a new commit index at once. Not answered: if it is lost, the next heartbeat has the same information. */
export interface Commit {
  readonly kind: "commit";
  readonly term: Term;
  /** At most what the receiver has acknowledged. */
  readonly commit: LogIndex;
}

/** The leader asks its successor to campaign at once, without a pre-vote (thesis, section 3.10: TimeoutNow). */
export interface CampaignNow {
  readonly kind: "campaignNow";
  /** The leader's term. The receiver ignores the message in any other term. */
  readonly term: Term;
}

/** Replaces a heartbeat in an idle group: the receiver has the whole log, all of it is committed, so it may hibernate. */
export interface Hibernate {
  readonly kind: "hibernate";
  readonly term: Term;
  /** The end of the log. */
  readonly last: LogIndex;
}

/** The sender hibernates until it hears from the leader again. If its term is higher, the leader steps down instead. */
export interface Hibernating {
  readonly kind: "hibernating";
  readonly term: Term;
  /** The same as in `hibernate`. */
  readonly last: LogIndex;
}

/** Sent by a member that wakes or restarts. The leader answers with a heartbeat. */
export interface WakeUp {
  readonly kind: "wakeUp";
  readonly term: Term;
}

/** Commands that a follower forwards to the leader. */
export interface Forward {
  readonly kind: "forward";
  /** The follower's term. Any leader may take the commands: they belong to no term. */
  readonly term: Term;
  /** Each as `encodeCommand` returns it, not yet stamped. */
  readonly commands: readonly Uint8Array[];
}

/** Identifies a command by its session. */
export interface CommandName {
  readonly session: number;
  readonly sequence: number;
}

/** The sender has not appended these forwarded commands and never will. */
export interface ForwardRefused {
  readonly kind: "forwardRefused";
  readonly commands: readonly CommandName[];
  readonly refusal: Refusal;
}

/** A follower asks the leader for the index that its state must reach before it answers reads. */
export interface ReadRequest {
  readonly kind: "readRequest";
  readonly ticket: Ticket;
}

export interface ReadAnswer {
  readonly kind: "readAnswer";
  readonly ticket: Ticket;
  /** The index to wait for, confirmed by a quorum after the request arrived; or why there is none. */
  readonly outcome: { readonly kind: "index"; readonly index: LogIndex } | Refusal;
}

/** A candidate asks for votes. This is a promise: the candidate has voted for itself, so its own vote must be durable first. */
export interface VoteRequest extends Candidacy {
  readonly kind: "voteRequest";
  readonly term: Term;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The previous leader asked the sender to campaign, so voters that still hear that leader may vote, too. */
  readonly transfer?: true;
}

export interface VoteAnswer {
  readonly kind: "voteAnswer";
  readonly term: Term;
  readonly granted: boolean;
}

/** The sender has the leader's log up to `matched` on disk (Paxos: accepted, phase 2b). */
export interface AppendMatched {
  readonly kind: "appendMatched";
  readonly term: Term;
  readonly matched: LogIndex;
}

/** No match at `prevIndex`, or an outdated term. The hint saves probes: one per term is enough (paper, section 5.3). */
export interface AppendRejected {
  readonly kind: "appendRejected";
  readonly term: Term;
  /** The same as in the rejected append, so that the leader recognizes outdated rejections. */
  readonly prevIndex: LogIndex;
  /** The logs may match up to here. If above `prevIndex`, the sender has committed other entries (R99). */
  readonly hintIndex: LogIndex;
  /** The sender's term at `hintIndex`. */
  readonly hintTerm: Term;
}

// ── elections in Multi-Paxos; a term is a ballot ──

/** Asks whether the receiver hears a leader. Changes no state. */
export interface BallotRequest extends Candidacy {
  readonly kind: "ballotRequest";
  readonly ticket: Ticket;
  readonly end: LogEnd;
}

export interface BallotAnswer {
  readonly kind: "ballotAnswer";
  readonly ticket: Ticket;
  readonly term: Term;
  /** The sender hears no leader and could promise. */
  readonly isFree: boolean;
  readonly end: LogEnd;
}

/** Phase 1a: a candidate asks for promises. It has already voted for itself. */
export interface Prepare extends Candidacy {
  readonly kind: "prepare";
  readonly term: Term;
  readonly end: LogEnd;
  /** The previous leader asked the sender to campaign, so voters that still hear that leader may promise, too. */
  readonly transfer?: true;
  /** The quorum sizes that the candidate uses. Voters with other sizes refuse. Absent: majorities. */
  readonly quorums?: QuorumSizes | undefined;
}

/** Phase 1b: the sender accepts nothing of a lower ballot from now on, and nothing of this ballot from another candidate. */
export interface Promised {
  readonly kind: "promised";
  readonly term: Term;
  readonly granted: boolean;
  /** The end of the sender's log. It does not change until the candidate leads. */
  readonly end: LogEnd;
}

/** A candidate asks a voter that promised for the entries that its own log lacks. */
export interface SuffixRequest {
  readonly kind: "suffixRequest";
  readonly ticket: Ticket;
  readonly term: Term;
  /** The last entry that both logs may share. */
  readonly index: LogIndex;
  /** The candidate's term at `index`. */
  readonly indexTerm: Term;
}

export interface Suffix {
  readonly kind: "suffix";
  readonly ticket: Ticket;
  readonly term: Term;
  /** Index of the entry before `runs`: the requested one, or an earlier one if the logs differ there. */
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly runs: readonly Run[];
}

export type ElectionMessage =
  | PreVoteRequest
  | PreVoteAnswer
  | VoteRequest
  | VoteAnswer
  | BallotRequest
  | BallotAnswer
  | Prepare
  | Promised
  | SuffixRequest
  | Suffix;

export type LogMessage =
  | PreVoteRequest
  | PreVoteAnswer
  | BallotRequest
  | BallotAnswer
  | SuffixRequest
  | Suffix
  | Append
  | Heartbeat
  | HeartbeatAnswer
  | Commit
  | CampaignNow
  | Hibernate
  | Hibernating
  | WakeUp
  | Forward
  | ForwardRefused
  | ReadRequest
  | ReadAnswer;

export type LogPromise = VoteRequest | VoteAnswer | Prepare | Promised | AppendMatched | AppendRejected;

/** The point from which the state is restored: empty (index 0, term 0), or a snapshot. A group's first record is a base. */
export interface BaseRecord {
  readonly kind: "base";
  readonly index: LogIndex;
  readonly term: Term;
  /** At least the logged time at `index`, in microseconds. A leader without later entries continues from here. */
  readonly time: number;
  /** The members as of `index`. */
  readonly members: Members;
  /** Absent at index 0. */
  readonly snapshot?: { readonly digest: Uint8Array; readonly byteLength: number };
  /**
   * Term and vote, so that no earlier hard state is needed. A group's first record has it only after a rejoin, or if the group
   * replaces an earlier one.
   */
  readonly hardState?: HardState;
}

/** The last entry of a log. */
export interface LogEnd {
  readonly term: Term;
  readonly index: LogIndex;
}

export interface HardState {
  readonly term: Term;
  /** The candidate that got this agent's vote in `term`. */
  readonly votedFor?: AgentId;
  /** The length of this agent's vote pledges (`lease.ts`). Absent: it pledges nothing. */
  readonly pledge?: Micros;
  /** For an agent that joined or rejoined: it votes only for candidates whose log reaches this entry (R97). */
  readonly votesFrom?: LogEnd;
}

/** Replaces the previous hard state. */
export interface HardStateRecord extends HardState {
  readonly kind: "hardState";
}

/** Appends entries. Replaces everything from `run.first` on. */
export interface EntriesRecord {
  readonly kind: "entries";
  readonly run: Run;
}

export type LogRecord = BaseRecord | HardStateRecord | EntriesRecord;

export type { LogEvent };

export interface LogProtocol extends Protocol {
  message: LogMessage;
  promise: LogPromise;
  record: LogRecord;
  event: LogEvent;
}
