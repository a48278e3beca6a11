/** Only a voter with an up-to-date log can win, so a leader has all committed entries (paper, 5.2 and 5.4.1). */
import { type AgentId, type Term } from "../core/index.ts";
import {
  becomeCandidate,
  becomePreCandidate,
  giveWay,
  isWithoutLeader,
  mayLackAcknowledged,
  recordVote,
  electionResult,
  voteFor,
  type Election,
  type Handlers,
  type CampaignReason,
} from "../log/election.ts";
import { candidacyOf, hasOtherVoters } from "../log/founders.ts";
import { becomeLeader } from "../log/leadership.ts";
import type { PreVoteAnswer, PreVoteRequest, VoteAnswer, VoteRequest } from "../log/messages.ts";
import { endsBefore, followerOf, type LogState } from "../log/state.ts";
import { enterTerm } from "../log/transitions.ts";

const handlers: Handlers<PreVoteRequest | PreVoteAnswer | VoteRequest | VoteAnswer> = {
  preVoteRequest: receivePreVoteRequest,
  preVoteAnswer: receivePreVoteAnswer,
  voteRequest: receiveVoteRequest,
  voteAnswer: receiveVoteAnswer,
};

export const raftElection: Election = {
  startPreVote,
  startElection,
  handlers,
};

// ── campaigning ──

function startPreVote(state: LogState): void {
  becomePreCandidate(state, { kind: "preCandidate", votes: new Map([[state.self, true]]) });
  const { last, lastTerm } = state.log;
  const term = (state.term + 1) as Term;
  for (const to of state.otherVoters) {
    state.send(to, { kind: "preVoteRequest", term, lastIndex: last, lastTerm, ...candidacyOf(state) });
  }
  countPreVotes(state);
}

function countPreVotes(state: LogState): void {
  const result = electionResult(state);
  if (result === "won") startElection(state, "preVote");
  else if (result === "lost") state.role = followerOf(undefined);
}

function startElection(state: LogState, because: CampaignReason): void {
  const term = (state.term + 1) as Term;
  becomeCandidate(state, term, because, countVotes);
  const { last, lastTerm } = state.log;
  for (const to of state.otherVoters) {
    state.sendPromise(to, {
      kind: "voteRequest",
      term,
      lastIndex: last,
      lastTerm,
      ...candidacyOf(state),
      ...(because === "transfer" && { transfer: true }),
    });
  }
}

function countVotes(state: LogState): void {
  const result = electionResult(state);
  if (result === "won") becomeLeader(state);
  else if (result === "lost") state.role = followerOf(undefined);
}

// ── voting ──

/** Whether a log with this end has everything that this agent may have committed (paper, section 5.4.1), and the same voters. */
function isUpToDate(
  state: LogState,
  candidate: AgentId,
  { lastTerm, lastIndex, base }: PreVoteRequest | VoteRequest,
): boolean {
  const end = { term: lastTerm, index: lastIndex };
  if (hasOtherVoters(state, candidate, base)) return false;
  return !mayLackAcknowledged(state, end) && !endsBefore(end, state.logEnd);
}

/** Answers non-members, too: the sender may know of newer members (thesis, section 4.1). */
function receivePreVoteRequest(state: LogState, from: AgentId, message: PreVoteRequest): void {
  const hasEnough = isUpToDate(state, from, message);
  const granted = message.term > state.term && isWithoutLeader(state) && hasEnough;
  // The sender's log is older than ours, so it may never win, and this agent may have to lead (R45).
  if (!state.hearsLeader && !hasEnough) state.isNeededAsLeader = true;
  if (granted) giveWay(state, from, { term: message.lastTerm, index: message.lastIndex });
  const term = granted ? message.term : state.term;
  state.send(from, { kind: "preVoteAnswer", term, granted });
}

function receiveVoteRequest(state: LogState, from: AgentId, message: VoteRequest): void {
  const granted = voteFor(state, from, message, isUpToDate(state, from, message));
  if (granted === undefined) return;
  state.sendPromise(from, { kind: "voteAnswer", term: state.term, granted });
}

// ── answers ──

function receivePreVoteAnswer(state: LogState, from: AgentId, message: PreVoteAnswer): void {
  if (!state.isMember(from)) return;
  if (!message.granted && message.term > state.term) {
    enterTerm(state, message.term, undefined);
    return;
  }
  if (state.role.kind !== "preCandidate" || state.role.votes.has(from)) return;
  if (message.granted && message.term !== state.term + 1) return;
  state.role.votes.set(from, message.granted);
  countPreVotes(state);
}

function receiveVoteAnswer(state: LogState, from: AgentId, message: VoteAnswer): void {
  if (recordVote(state, from, message)) countVotes(state);
}
