/**
 * What Raft and Multi-Paxos elections share: a voter that hears no leader first asks whether it would win (pre-vote:
 * thesis, section 9.6), then campaigns in a new term. Term and vote must be durable before a vote is requested, granted or
 * counted.
 *
 * The two differ in who may lead. In Raft, only a voter with the newest log of a quorum (`raft/election.ts`). In Multi-Paxos,
 * any voter that reaches a quorum: it first copies the newest log of that quorum (`paxos/election.ts`).
 */
import {
  assert,
  jointVoteResult,
  never,
  type AgentId,
  type LogIndex,
  type Micros,
  type Term,
  type VoteResult,
} from "../core/index.ts";
import { isPledged } from "./lease.ts";
import type { CampaignNow, ElectionMessage, LogEnd, LogMessage, LogPromise } from "./messages.ts";
import {
  hasElectionTimer,
  notePreVote,
  electionDeadline,
  resetElectionTimer,
  shareOfSlack,
  backOffAfterVote,
} from "./election-timer.ts";
import { hasWaitingReads, refuseReads, refuseUncommittedReads } from "./reads.ts";
import { persistTerm } from "./records.ts";
import { isElectionSyncing } from "./slow-disk.ts";
import {
  endsBefore,
  followerOf,
  type CandidateState,
  type LogState,
  type PreCandidateState,
} from "./state.ts";
import { enterTerm, becomeFollowerWithoutReads, startElectionTimer } from "./transitions.ts";

/** The part of an election that Raft and Multi-Paxos do differently. */
export interface Election {
  /** Calls `becomePreCandidate`, and asks the other voters whether this agent would win. */
  startPreVote(state: LogState): void;
  /** Calls `becomeCandidate`, and asks for votes. */
  startElection(state: LogState, because: CampaignReason): void;
  /** Handle this mechanism's messages. Those of the other one are ignored. */
  readonly handlers: Partial<Handlers<ElectionMessage>>;
}

export type Handler<M> = (state: LogState, from: AgentId, message: M) => void;

/** The handler for each kind of message. */
export type Handlers<M extends LogMessage | LogPromise> = {
  readonly [K in M["kind"]]: Handler<Extract<M, { kind: K }>>;
};

export type CampaignReason = "preVote" | "transfer";

// ── without a leader ──

/** The deadline of a follower, pre-candidate or candidate has passed. */
export function electionTimerFired(state: LogState, election: Election): void {
  if (!hasElectionTimer(state)) {
    readTimerFired(state);
    return;
  }
  const ends = electionDeadline(state);
  if (ends > state.now.monotonic) {
    // For speed, the leader's messages do not move the deadline. It moves here instead, once per timeout.
    state.deadline = ends;
    return;
  }
  // After a pause, the leader's messages may still be unread. If the disk hangs, no vote could be sent anyway.
  const wasPaused = state.now.monotonic - state.deadline > state.electionTimeoutMin + shareOfSlack(state);
  // The only voter wins once its vote is durable. With a slow disk, a new term would start that wait again, for ever.
  const awaitsOwnVote = state.isSoleVoter && state.role.kind === "candidate";
  if (wasPaused || state.diskStalls || awaitsOwnVote || isElectionSyncing(state) || !learnVoterKeys(state)) {
    resetElectionTimer(state);
    return;
  }
  if (isPledged(state)) {
    state.deadline = state.pledgedUntil;
    return;
  }
  election.startPreVote(state);
}

/** This agent never campaigns, so reads that wait for a lost leader must be refused here. */
function readTimerFired(state: LogState): void {
  const { role } = state;
  state.deadline = never;
  if (role.kind !== "follower" || !hasWaitingReads(state, role)) return;
  const isGoneAt = (state.leaderHeardAt + state.electionTimeoutMax) as Micros;
  if (isGoneAt > state.now.monotonic) state.deadline = isGoneAt;
  else becomeFollowerWithoutReads(state, undefined);
}

/** Campaigns at once, on request. No effect on a leader, on an agent that can't campaign, or while the vote is pledged. */
export function campaign(state: LogState, election: Election): void {
  if (state.role.kind === "leader" || !state.canCampaign || isPledged(state)) return;
  if (learnVoterKeys(state)) election.startPreVote(state);
}

/**
 * The leader transfers leadership to this agent. It skips the pre-vote, which would fail while the others hear the leader.
 * Late or repeated requests are from an older term and ignored (thesis, section 3.10).
 */
export function receiveCampaignNow(
  state: LogState,
  election: Election,
  from: AgentId,
  message: CampaignNow,
): void {
  if (message.term !== state.term || !state.isVoter(state.self) || !state.canCampaign) return;
  const leader = state.leader;
  if (leader !== undefined && leader !== from) return;
  if (!learnVoterKeys(state)) return;
  refuseReads(state, undefined);
  election.startElection(state, "transfer");
}

// ── campaigning ──

/**
 * Links check a member's key only once its entry is applied. Before that, a removed agent of the same name could vote in its place
 * (R102). The entry was committed before its member became a voter (R28), so we commit it here. False: it is not applied yet.
 */
export function learnVoterKeys(state: LogState): boolean {
  const { configurations, otherVoters } = state;
  const index = Math.max(0, ...Array.from(otherVoters, (id) => configurations.keyIndexOf(id))) as LogIndex;
  // Only a forced configuration brings a voter and its key at once. It needs a leader to commit it.
  if (index === configurations.newestIndex && configurations.previous !== undefined) return true;
  state.commitThrough(index);
  return state.delivery.applied >= index;
}

export function becomePreCandidate(state: LogState, preCandidate: PreCandidateState): void {
  refuseReads(state, undefined);
  refuseUncommittedReads(state, undefined);
  state.attempts += 1;
  notePreVote(state);
  resetElectionTimer(state);
  state.role = preCandidate;
}

/**
 * This agent has granted the pre-vote of a rival whose log ends at `end`. If it is a pre-candidate itself, both would win and then split
 * the vote. So the one whose name comes later gives way, unless its log is newer. It does so only once in a term, because the rival
 * may reach no quorum (R105).
 */
export function giveWay(state: LogState, rival: AgentId, end: LogEnd): void {
  if (state.role.kind !== "preCandidate" || !state.isVoter(rival) || state.gaveWayIn === state.term) return;
  const isPreferred = rival < state.self && !endsBefore(end, state.logEnd);
  if (!isPreferred) return;
  state.gaveWayIn = state.term;
  state.role = followerOf(undefined);
}

/** `countVotes`: checks whether the candidate has won. Its own vote counts once that is durable. */
export function becomeCandidate(
  state: LogState,
  term: Term,
  because: CampaignReason,
  countVotes: (state: LogState) => void,
): void {
  assert(
    because === "transfer" || !isPledged(state),
    "R43: an agent does not campaign while its vote is pledged",
  );
  const votes = new Map<AgentId, boolean>();
  const role: CandidateState = { kind: "candidate", votes, newestLog: undefined, suffixTicket: undefined };
  state.onceDurable(persistTerm(state, term, state.self), () => {
    votes.set(state.self, true);
    if (state.role === role) countVotes(state);
  });
  state.role = role;
  state.votesWithoutLeader += 1;
  resetElectionTimer(state);
  backOffAfterVote(state);
}

/** Records an answer to a candidate. False: it does not count. */
export function recordVote(
  state: LogState,
  from: AgentId,
  { term, granted }: { readonly term: Term; readonly granted: boolean },
): boolean {
  if (!state.isMember(from)) return false;
  if (term > state.term) {
    enterTerm(state, term, undefined);
    return false;
  }
  const { role } = state;
  if (role.kind !== "candidate" || term !== state.term || role.votes.has(from)) return false;
  role.votes.set(from, granted);
  return true;
}

/** The result so far, of a pre-vote or an election. */
export function electionResult({ role, members }: LogState): VoteResult {
  if (role.kind !== "preCandidate" && role.kind !== "candidate") return "pending";
  return jointVoteResult(members, (id) => role.votes.get(id));
}

// ── voting ──

/** This agent hears no leader, expects none, and has not pledged its vote. */
export function isWithoutLeader(state: LogState): boolean {
  return !state.hearsLeader && !isPledged(state) && !isElectionSyncing(state);
}

/**
 * Whether a log with this end may lack entries that this agent, or an earlier one of its name, acknowledged and then lost
 * (R97). An agent that knows of no log yet can't tell, so it votes for no one. Its vote is not needed: voters catch up first
 * (R25).
 */
export function mayLackAcknowledged({ votesFrom, log, members }: LogState, end: LogEnd): boolean {
  if (votesFrom === undefined) return log.last === 0 && members.voters.length === 0;
  return endsBefore(end, votesFrom);
}

/**
 * Handles a request for this agent's vote. Returns whether the vote is granted; undefined: send no answer. `isElectable`: the
 * mechanism accepts the candidate's log. The answer must wait until the records are durable.
 */
export function voteFor(
  state: LogState,
  candidate: AgentId,
  request: { readonly term: Term; readonly transfer?: true },
  isElectable: boolean,
): boolean | undefined {
  const { term, transfer } = request;
  const isNewTerm = term > state.term;
  // A removed or disconnected voter must not depose a leader that others hear. Only the leader's chosen successor may.
  const isTaken = isPledged(state) || (isNewTerm && state.hearsLeader);
  if (isTaken && transfer !== true) return undefined;
  const isFree = isNewTerm || state.votedFor === candidate || hasVoteLeft(state, term);
  const granted = isFree && term >= state.term && isElectable;
  if (granted && (isNewTerm || state.votedFor === undefined)) state.votesWithoutLeader += 1;
  if (isNewTerm) {
    enterTerm(state, term, granted ? candidate : undefined);
  } else if (granted) {
    if (state.votedFor === undefined) persistTerm(state, state.term, candidate);
    if (state.role.kind === "preCandidate") state.role = followerOf(undefined);
  }
  if (granted) {
    startElectionTimer(state);
    backOffAfterVote(state);
  }
  return granted;
}

/** This agent has not voted in `term`, and knows of no leader in it. */
function hasVoteLeft(state: LogState, term: Term): boolean {
  return term === state.term && state.votedFor === undefined && state.leader === undefined;
}
