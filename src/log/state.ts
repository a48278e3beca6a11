/**
 * The complete state of one member of a group. The functions that change it are in one file for each task: election,
 * leadership, replication, following, proposals, reads.
 */
import {
  assert,
  equalBytes,
  isSound,
  jointVoteResult,
  limits,
  microsFromMs,
  never,
  type AgentId,
  type Channel,
  type Contradiction,
  type Hibernation,
  type LogIndex,
  type Members,
  type Micros,
  type Phase,
  type Prng,
  type RecordNumber,
  type Role,
  type Term,
  type Ticket,
} from "../core/index.ts";
import { Configurations } from "./configurations.ts";
import { LeaderClock } from "./leader-clock.ts";
import type { ReadLease } from "./lease.ts";
import { MemberState } from "./member-state.ts";
import type {
  Append,
  BaseRecord,
  Checkpoint,
  LogEnd,
  LogMessage,
  LogPromise,
  LogProtocol,
} from "./messages.ts";
import { priorityDefault, logLimits, type LogLimits, type LogOptions } from "./options.ts";
import { PendingRecords } from "./pending-records.ts";
import type { Progress } from "./progress.ts";
import { Slab } from "./slab.ts";

/** Voters that do not campaign, and learners. */
export interface FollowerState {
  readonly kind: "follower";
  /** The leader of the current term, if known. */
  readonly leader: AgentId | undefined;
  /** The ticket of the next read request to the leader. New reads join it. */
  queuedReads: Ticket | undefined;
  /** The read request that the leader has yet to answer. At most one. */
  requestedReads: Ticket | undefined;
  requestedAt: Micros;
}

/** Asks the other voters whether it would win an election. No term or vote has changed yet. */
export interface PreCandidateState {
  readonly kind: "preCandidate";
  /** Includes its own. */
  readonly votes: Map<AgentId, boolean>;
  readonly ballots?: BallotSearch;
}

export interface BallotSearch {
  /** Identifies this pre-vote, so that answers to an earlier one are ignored. */
  readonly ticket: Ticket;
  /** The highest term in any answer. */
  highest: Term;
  /** Another voter without a leader has a newer log. */
  isBehind: boolean;
}

export interface CandidateState {
  readonly kind: "candidate";
  /** The first answer of each voter. Its own vote is added once that is durable. */
  readonly votes: Map<AgentId, boolean>;
  /** Multi-Paxos only: the newest log among the voters that promised. */
  newestLog: { readonly from: AgentId; readonly end: LogEnd } | undefined;
  /** Multi-Paxos only: the open request for entries that its own log lacks. */
  suffixTicket: Ticket | undefined;
}

/** Reads that one heartbeat round confirms together. */
export interface ReadBatch {
  /** For the leader's own reads. */
  ticket: Ticket | undefined;
  /** The newest request of each follower. */
  readonly requests: Map<AgentId, Ticket>;
  /** The commit index when the round left. */
  index: LogIndex;
  round: number;
}

/** How far the leader's group has entered hibernation; see `hibernation.ts`. */
export interface IdleState {
  /** Consecutive heartbeats without any activity in between. */
  quietBeats: number;
  /** The value of `quietBeats` at which the leader asks its peers to hibernate. */
  askAtBeat: number;
  /** The end of the log and the round at the last heartbeat. Undefined: a lease read or a wake-up came since. */
  last: LogIndex | undefined;
  round: number;
  /** Our newest digest at the last heartbeat, and a round from which all heartbeats carry it. */
  checkpoint: Checkpoint | undefined;
  checkpointRound: number;
  /** Peers that have yet to answer `hibernate`, and the beat at which it was sent. A heartbeat to a peer removes that peer. */
  readonly asked: Map<Progress, number>;
  /** Peers that hibernate. They have the whole log and get no heartbeats. */
  readonly hibernatingPeers: Set<Progress>;
  /** The leader hibernates, too. */
  hibernating: boolean;
}

/** A leadership transfer in progress; see `transfer.ts`. */
export interface Transfer {
  readonly to: AgentId;
  readonly beganAt: Micros;
  /** The leader gives up at this time. */
  readonly endsAt: Micros;
  /** The end of the log. Nothing is appended during the transfer. */
  readonly last: LogIndex;
}

/** How quickly a leader commits and syncs, as seen at its heartbeats; see `slow-disk.ts`. */
interface Pace {
  /** The entry whose commit is being timed, and since when. */
  index: number;
  startedAt: number;
  /** When a commit was last slow. */
  slowAt: number;
  /** The last durable record, and when we first saw it durable. */
  durableRecord: number;
  syncedAt: number;
}

export class LeaderState {
  readonly kind = "leader";
  /** The no-op entry at the start of its term. Once it is committed, so is everything before it. */
  readonly firstIndex: LogIndex;
  /** All other voters and learners, and for a while also members that were just removed. */
  readonly peers: Map<AgentId, Progress>;
  /** When the next heartbeat is due. Heartbeats stay on a fixed grid that starts with the election. */
  heartbeatAt: Micros;
  /** When the first deferred append is due; see `thrift.ts`. */
  deferredUntil: Micros = never;
  /** Counts heartbeat intervals. Timeouts for answers of peers are counted in these. */
  beat = 0;
  /** The last heartbeat round sent: one for each beat and one for each batch of reads. Only rises. */
  round = 0;
  /** The voters that reads ask; with the leader they are a quorum. Undefined: ask all. */
  readQuorum: readonly AgentId[] | undefined;
  /** Voters that have answered since the last beat, in this order. Undefined once they are a quorum. */
  firstAnswers: AgentId[] | undefined;
  /** The last digest that a majority of the voters was seen to have (R108). */
  majorityCheckpoint: Checkpoint | undefined;
  /** Reads that wait for the next round. */
  queuedReads: ReadBatch | undefined;
  /** Reads whose round was sent, oldest first. */
  readonly confirmingReads: ReadBatch[] = [];
  idle: IdleState;
  /** When it was elected or last woke. It sent no heartbeats before, so missing answers from before do not count. */
  awakeSince: Micros;
  /** Bytes of log up to `commitIndex`, as `Log.bytesAppended` counts them. */
  committedBytes: number;
  /** The end of the log at the last mark, the time of that mark, and the end at the mark before; see `isCaughtUp`. */
  markedEnd: LogIndex;
  markedAt: Micros;
  earlierEnd: LogIndex;
  readonly pace: Pace = {
    index: 0,
    startedAt: 0,
    slowAt: Number.NEGATIVE_INFINITY,
    durableRecord: 0,
    syncedAt: 0,
  };
  readonly clock: LeaderClock;
  /** The highest priority among the other available voters at the last beat. */
  nextPriority = 0;
  readonly lease: ReadLease = { sentAt: [], isRevoked: false };
  transfer: Transfer | undefined;
  /** Its removal is committed, and it has tried to transfer leadership. */
  isSteppingDown = false;
  /** The last append with entries. Other peers that need the same entries get the same message. */
  lastAppend: PackedAppend | undefined;
  /** The acknowledged index and round of each voter. Created once, because every acknowledgement calls them. */
  readonly matchedOf: (id: AgentId) => LogIndex | undefined;
  readonly roundOf: (id: AgentId) => LogIndex | undefined;

  constructor(state: LogState, peers: Map<AgentId, Progress>, idle: IdleState) {
    const { log, self, now } = state;
    this.firstIndex = (log.last + 1) as LogIndex;
    this.peers = peers;
    this.heartbeatAt = (now.monotonic + state.heartbeatInterval) as Micros;
    this.idle = idle;
    this.awakeSince = now.monotonic;
    // Uncommitted entries of earlier terms count towards the limit, too.
    this.committedBytes = log.bytesThrough(state.commitIndex);
    this.markedEnd = this.firstIndex;
    this.markedAt = now.monotonic;
    this.earlierEnd = this.firstIndex;
    this.clock = new LeaderClock(log.lastTime(), now);
    this.matchedOf = (id) => (id === self ? state.pending.durableIndex : peers.get(id)?.matched);
    // `jointCommittedIndex` works on round numbers as well as on indices.
    this.roundOf = (id) => (id === self ? this.round : peers.get(id)?.roundAnswered) as LogIndex | undefined;
  }
}

export interface PackedAppend {
  readonly message: Append;
  readonly last: LogIndex;
  readonly byteLength: number;
  /** The end of the log when this was packed. */
  readonly logLast: LogIndex;
}

export class LogState extends MemberState<LogProtocol> {
  readonly prng: Prng;
  readonly limits: LogLimits;
  readonly electionTimeoutMin: Micros;
  readonly electionTimeoutMax: Micros;
  readonly heartbeatInterval: Micros;
  /** 0 to `limits.priorityMax`. At 0 it avoids leading (R42). */
  readonly priority: number;
  readonly leaseReads: boolean;
  /** See `ThriftOptions`. 0: no append is deferred. */
  readonly deferralMax: Micros;
  readonly steadyAfter: Micros;
  /** The group hibernates after so many idle heartbeats. Infinity: never. */
  readonly quietBeats: number;
  readonly renewalInterval: Micros;

  // ── durable; only `fold` in records.ts changes these ──
  readonly configurations: Configurations;
  /** Never falls. */
  term = 0 as Term;
  /** Once set, it does not change within a term. */
  votedFor: AgentId | undefined;
  /** It votes only for logs that reach this entry (R97). Undefined for founders, and for a new agent without a log. */
  votesFrom: LogEnd | undefined;
  /** The length of its vote pledges (`lease.ts`), now or before a restart. 0: it gives none. */
  pledge = 0 as Micros;
  /** Where the state starts after a restart. Its index only rises. The log starts there or earlier. */
  base: BaseRecord;
  /** 0: not yet written. */
  baseRecord = 0 as RecordNumber;
  /** The log had no entries after the base when the base was written. */
  baseEndsLog = true;

  // ── volatile ──
  pending: PendingRecords;
  /** Index of the newest durable base. */
  durableBase = 0 as LogIndex;
  role: LeaderState | CandidateState | PreCandidateState | FollowerState = followerOf(undefined);
  /** Never falls, never beyond the end of the log. */
  commitIndex = 0 as LogIndex;
  /** If set, this member keeps its data and takes no part any more (R99). */
  contradiction: Contradiction | undefined;
  /** An entry is being read from the journal, to compare it with a leader's. */
  isComparing = false;
  /** Digests of this agent's state at the newest checkpoints, oldest first. */
  readonly checkpoints: Checkpoint[] = [];
  /** A checkpoint of the leader that this agent has not reached yet. */
  awaitedCheckpoint: Checkpoint | undefined;
  /** Checkpoints up to here have been compared. */
  comparedThrough = 0 as LogIndex;
  /** This agent's last checkpoint that differed from a leader's or a majority's, unless one has been equal since. */
  diverged: Checkpoint | undefined;
  /** The same from before a restart, until the replay has reached it. */
  divergedBefore: Checkpoint | undefined;
  /** Memory for the leader's runs. */
  readonly slab: Slab = new Slab();
  /** The record being written contains an entry that changes the rules. */
  hasNewRules = false;

  // ── time ──
  /** When the election timer was last reset: by a leader's message, a vote granted or a new campaign. */
  timerStartedAt = 0 as Micros;
  electionTimeout = 0 as Micros;
  /** The priority of the voter that should lead next, as the leader last told. */
  nextPriority = 0;
  isDiskFull = false;
  /** The log after this index is kept for lagging members, as the leader last told. Until then, all of it is kept. */
  retainedAfter = 0 as LogIndex;
  readonly #publicKey: Uint8Array | undefined;
  /** Pre-votes started since it last heard a leader. */
  attempts = 0;
  /** The last term in which it ended its pre-vote for a rival (R105). */
  gaveWayIn: Term | undefined;
  /** Multi-Paxos: candidacies since the last leader that timed out while they copied a log. */
  suffixTimeouts = 0;
  /** In how many terms this agent has voted since it last knew a leader. */
  votesWithoutLeader = 0;
  /** When this agent last entered a term or voted. */
  electionSeenAt: number = -Infinity;
  /** How long the oldest record waited for each of the last two syncs. */
  readonly syncWaits = { last: 0, before: 0 };
  /** There is no leader, and another candidate may be unable to win. So this agent may have to campaign (R45). */
  isNeededAsLeader = false;
  /** When it last transferred leadership to a preferred voter, and how many transfers in a row soon came back to it. */
  handedOverAt: Micros | undefined;
  failedHandOvers = 0;
  /** Consecutive pre-votes since a quorum of voters was last heard from. */
  preVotesWithoutQuorum = 0;
  /** Voters heard from since the last of those pre-votes. */
  readonly heardSincePreVote: Set<AgentId> = new Set();
  /** When the current leader was last heard from. Until the timeout, this agent votes for no one else. */
  leaderHeardAt = Number.NEGATIVE_INFINITY as Micros;
  /** It has pledged its vote until then, in any term. Never falls. */
  pledgedUntil = Number.NEGATIVE_INFINITY as Micros;
  /** When the pledges from before the restart end. */
  earlierPledgeEnds = Number.NEGATIVE_INFINITY as Micros;
  /** The record with the present `pledge`. 0: it was written before the restart. */
  pledgeRecord = 0 as RecordNumber;
  /** Set while this member or any of its peers hibernates. Only a leader, or a follower with a known leader, has it. */
  hibernation: Hibernation | undefined;
  /**
   * The sender of the last message that we dropped before the driver first called `wake`. It may be a hibernating leader, which
   * does not repeat its probe.
   */
  heardBeforeWake: AgentId | undefined;
  /** Members whose link is down, or that did not answer their leader for long, and that have not been heard from since. */
  readonly absent: Set<AgentId> = new Set();

  constructor(options: LogOptions) {
    const chosen = logLimits(options.limits);
    super(options, chosen);
    this.limits = chosen;
    const [shortest, longest] = options.electionTimeoutMs;
    assert(shortest <= longest, "the election timeout is a range, lower end first");
    assert(options.heartbeatMs > 0, "the heartbeat interval is positive");
    assert(
      options.heartbeatMs * 2 <= shortest,
      "the heartbeat interval is at most half of the election timeout",
    );
    assert(isSound(options.members), "R23: the members are valid");
    this.configurations = new Configurations(options.members);
    this.prng = options.prng;
    this.electionTimeoutMin = microsFromMs(shortest);
    this.electionTimeoutMax = microsFromMs(longest);
    this.heartbeatInterval = microsFromMs(options.heartbeatMs);
    this.priority = options.priority ?? priorityDefault;
    assert(
      Number.isInteger(this.priority) && this.priority >= 0 && this.priority <= limits.priorityMax,
      "a priority is an integer up to the limit",
    );
    this.leaseReads = options.leaseReads ?? false;
    this.deferralMax = microsFromMs(Math.min(options.thrift?.deferralMsMax ?? 0, options.heartbeatMs));
    this.steadyAfter = microsFromMs(options.thrift?.steadyAfterMs ?? 0);
    const { quietBeats, renewalMs } = options.hibernation ?? { quietBeats: never, renewalMs: never };
    assert(quietBeats === never || Number.isSafeInteger(quietBeats), "quietBeats is an integer");
    assert(quietBeats > 0 && renewalMs > 0, "the options of hibernation are positive");
    this.quietBeats = quietBeats;
    this.renewalInterval = microsFromMs(renewalMs);
    const start = { index: 0 as LogIndex, term: 0 as Term, time: 0 };
    this.#publicKey = options.publicKey;
    this.base = { kind: "base", ...start, members: options.members, ...afterRemoval(options.beginsAnew) };
    this.pending = new PendingRecords(0, 0 as LogIndex);
  }

  /** Its state differs, or did before a restart and the replay has yet to tell. */
  get mayHaveDiverged(): boolean {
    return (this.diverged ?? this.divergedBefore) !== undefined;
  }

  /** As a leader it would refuse writes, or answer from a state that may be wrong. */
  get isUnfitToLead(): boolean {
    return this.isDiskFull || this.mayHaveDiverged;
  }

  /** The priority that counts for transfers of leadership (R42). */
  get effectivePriority(): number {
    return this.isUnfitToLead ? 0 : this.priority;
  }

  /** The newest configuration in the log, committed or not. */
  get members(): Members {
    return this.configurations.newest;
  }

  /** Everything up to here is committed, and durable on this agent. */
  get deliverableIndex(): LogIndex {
    const { durableIndex } = this.pending;
    return this.commitIndex < durableIndex ? this.commitIndex : durableIndex;
  }

  /** Sends a message at once. A short one overtakes entries. */
  send(to: AgentId, message: LogMessage, channel: Channel = "urgent"): void {
    this.out.sends.push({ to, channel, message });
  }

  /** Sends a promise once every record pushed so far is durable. */
  sendPromise(to: AgentId, message: LogPromise): void {
    this.out.sendsOnceDurable.push({ to, channel: "urgent", message });
  }

  override checkpointFrom(index: LogIndex): LogIndex {
    const { checkpointEntriesMax } = this.limits;
    return (Math.ceil(index / checkpointEntriesMax) * checkpointEntriesMax) as LogIndex;
  }

  /** Moves the commit index up to `index`. */
  commitThrough(index: LogIndex): void {
    if (index <= this.commitIndex) return;
    assert(index <= this.log.last, "R8: the commit index is within the log");
    this.commitIndex = index;
  }

  isVoter(id: AgentId): boolean {
    return votesIn(this.members, id);
  }

  isMember(id: AgentId): boolean {
    return this.isVoter(id) || this.members.learners.includes(id);
  }

  /**
   * Whether this agent and the others included form a quorum. A replication quorum (the default) can commit, and proves that no
   * other leader was elected, since every election quorum includes one of its members.
   */
  isQuorum(includes: (other: AgentId) => boolean, phase: Phase = "replication"): boolean {
    return jointVoteResult(this.members, (id) => id === this.self || includes(id), phase) === "won";
  }

  get isSoleVoter(): boolean {
    const { voters, outgoing } = this.members;
    return voters.length === 1 && voters[0] === this.self && outgoing.length === 0;
  }

  /**
   * Voters can campaign. So can a voter whose removal is not yet known to be committed, since its log may be the newest (thesis,
   * section 4.2.2 and figure 4.6), and a learner whose log is needed (R45). The own vote and disk of these two do not count.
   */
  get canCampaign(): boolean {
    const { configurations, commitIndex, self, isNeededAsLeader } = this;
    if (this.contradiction !== undefined || this.#isReplaced) return false;
    if (this.isStillJoining) return false;
    if (this.isVoter(self) || (isNeededAsLeader && this.isMember(self))) return true;
    const { previous } = configurations;
    return previous !== undefined && commitIndex < configurations.newestIndex && votesIn(previous, self);
  }

  /**
   * This agent joined or rejoined, and its log has not reached the entry that it must have (`votesFrom`). Until then its log may
   * show it as a voter of an old configuration, while the others have committed more without it, or with entries that it, or an
   * earlier agent of its name, has lost (R97).
   */
  get isStillJoining(): boolean {
    return this.votesFrom !== undefined && endsBefore(this.logEnd, this.votesFrom);
  }

  /** The group has removed this agent and given its name to another one. */
  get #isReplaced(): boolean {
    const named = this.members.keys.get(this.self);
    return named !== undefined && !equalBytes(named, this.#publicKey ?? named);
  }

  get logEnd(): LogEnd {
    return { term: this.log.lastTerm, index: this.log.last };
  }

  /** All other voters; during a change, those of both configurations. */
  get otherVoters(): Set<AgentId> {
    const voters = new Set([...this.members.voters, ...this.members.outgoing]);
    voters.delete(this.self);
    return voters;
  }

  get leader(): AgentId | undefined {
    if (this.role.kind === "leader") return this.self;
    return this.role.kind === "follower" ? this.role.leader : undefined;
  }

  /** The role as the boundary names it. A pre-candidate has changed nothing, so it counts as a follower. */
  get roleName(): Role {
    if (this.role.kind === "leader") return "leader";
    if (this.role.kind === "candidate") return "candidate";
    return this.isVoter(this.self) ? "follower" : "learner";
  }

  /**
   * Whether a leader was heard within the shortest election timeout: then this agent votes for no one else (thesis, section
   * 4.2.3). While it hibernates, the driver watches the leader's agent instead.
   */
  get hearsLeader(): boolean {
    if (this.role.kind === "leader" || this.hibernation !== undefined) return true;
    return this.leaderHeardAt + this.electionTimeoutMin > this.now.monotonic;
  }

  /** The oldest record has waited for longer than an election may take. An agent with such a disk should not lead. */
  get diskStalls(): boolean {
    return this.pending.oldestPushedAt + this.longestWait < this.now.monotonic;
  }

  /** The longest election timeout, plus the slack of a busy agent (R104). */
  get longestWait(): number {
    return this.electionTimeoutMax + (this.now.slack ?? 0);
  }
}

/** Starts in a later term than the leader of that log, so that messages to and from the removed member are outdated (R95). */
function afterRemoval(removedAt: LogEnd | undefined): Pick<BaseRecord, "hardState"> {
  return removedAt === undefined
    ? {}
    : { hardState: { term: (removedAt.term + 1) as Term, votesFrom: removedAt } };
}

export function followerOf(leader: AgentId | undefined): FollowerState {
  return {
    kind: "follower",
    leader,
    queuedReads: undefined,
    requestedReads: undefined,
    requestedAt: 0 as Micros,
  };
}

function votesIn({ voters, outgoing }: Members, id: AgentId): boolean {
  return voters.includes(id) || outgoing.includes(id);
}

/** Whether `one` is older: it may then lack committed entries (paper, section 5.4.1). */
export function endsBefore(one: LogEnd, other: LogEnd): boolean {
  return one.term === other.term ? one.index < other.index : one.term < other.term;
}
