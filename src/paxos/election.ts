/**
 * Multi-Paxos's elections: any voter that reaches an election quorum can lead, however old its log is. So one well-connected
 * voter is enough, where Raft also needs it to have the newest log (Ng, Haridi and Carbone, "Omni-Paxos: Breaking the
 * Barriers of Partial Connectivity", 2023).
 *
 * 1. A voter without a leader asks the others whether they hear one, and where their logs end.
 * 2. If enough hear none, it takes a ballot above all that it has heard of, and asks for promises (phase 1: Lamport, "Paxos
 *    Made Simple", 2001, section 3).
 * 3. It copies the newest log among the promises, which has every committed entry (`newest-log.ts`), and leads.
 *
 * A leader that loses its write quorum steps down. So a leader that is heard can also commit.
 */
import { haveSameQuorums, type AgentId, type Term } from "../core/index.ts";
import {
  becomeCandidate,
  becomePreCandidate,
  giveWay,
  isWithoutLeader,
  learnVoterKeys,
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
import type {
  BallotAnswer,
  BallotRequest,
  Prepare,
  Promised,
  Suffix,
  SuffixRequest,
} from "../log/messages.ts";
import { endsBefore, followerOf, type LogState } from "../log/state.ts";
import { becomeFollower } from "../log/transitions.ts";
import { askForSuffix, receiveSuffixRequest, takeSuffix } from "./newest-log.ts";

const handlers: Handlers<BallotRequest | BallotAnswer | Prepare | Promised | SuffixRequest | Suffix> = {
  ballotRequest: receiveBallotRequest,
  ballotAnswer: receiveBallotAnswer,
  prepare: receivePrepare,
  promised: receivePromised,
  suffixRequest: receiveSuffixRequest,
  suffix: receiveSuffix,
};

export const paxosElection: Election = {
  startPreVote,
  startElection,
  handlers,
};

/** A candidate may be behind, since it copies the newest log. We refuse it only by R97 and R103. */
function isEligible(state: LogState, candidate: AgentId, { end, base }: BallotRequest | Prepare): boolean {
  return !mayLackAcknowledged(state, end) && !hasOtherVoters(state, candidate, base);
}

// ── pre-vote ──

function startPreVote(state: LogState): void {
  if (state.role.kind === "candidate" && state.role.suffixTicket !== undefined) state.suffixTimeouts += 1;
  const ticket = state.newTicket();
  const votes = new Map([[state.self, true]]);
  const ballots = { ticket, highest: state.term, isBehind: false };
  becomePreCandidate(state, { kind: "preCandidate", votes, ballots });
  const end = state.logEnd;
  for (const to of state.otherVoters) {
    state.send(to, { kind: "ballotRequest", ticket, end, ...candidacyOf(state) });
  }
  countPreVotes(state);
}

/** Answers non-members, too: the sender may know of newer members (thesis, section 4.1). */
function receiveBallotRequest(state: LogState, from: AgentId, request: BallotRequest): void {
  const { ticket } = request;
  const hasNoLeader = isWithoutLeader(state);
  const isFree = hasNoLeader && isEligible(state, from, request);
  // The sender may reach no other voter, or be refused by this one. Then this agent has to lead, whatever its priority.
  if (hasNoLeader && state.isVoter(state.self)) state.isNeededAsLeader = true;
  if (isFree) giveWay(state, from, request.end);
  state.send(from, { kind: "ballotAnswer", ticket, term: state.term, isFree, end: state.logEnd });
}

function receiveBallotAnswer(
  state: LogState,
  from: AgentId,
  { ticket, term, isFree, end }: BallotAnswer,
): void {
  const { role } = state;
  if (role.kind !== "preCandidate" || role.ballots?.ticket !== ticket) return;
  if (!state.isMember(from) || role.votes.has(from)) return;
  role.votes.set(from, isFree);
  if (term > role.ballots.highest) role.ballots.highest = term;
  if (isFree && endsBefore(state.logEnd, end)) role.ballots.isBehind = true;
  countPreVotes(state);
}

/**
 * If another voter without a leader has a newer log, let it campaign first, since it has fewer entries to copy. If there is
 * still no leader at the next pre-vote, this agent campaigns.
 */
function countPreVotes(state: LogState): void {
  const { role } = state;
  if (role.kind !== "preCandidate") return;
  const result = electionResult(state);
  if (result === "pending") return;
  // Without a write quorum this agent could not commit anything, and would keep a better voter from leading.
  if (result === "won" && !state.isQuorum((id) => role.votes.has(id))) return;
  const givesWay = role.ballots?.isBehind === true && state.attempts === 1;
  if (result === "won" && !givesWay) startElection(state, "preVote");
  else state.role = followerOf(undefined);
}

// ── phase 1 ──

function startElection(state: LogState, because: CampaignReason): void {
  const { role } = state;
  // After a transfer request, campaign in the very next term: the request holds for no other (R41).
  const heard = because === "preVote" && role.kind === "preCandidate" ? (role.ballots?.highest ?? 0) : 0;
  const term = (Math.max(heard, state.term) + 1) as Term;
  becomeCandidate(state, term, because, countPromises);
  const transfer = because === "transfer" ? ({ transfer: true } as const) : {};
  askForPromises(state, transfer);
}

/** Asks every voter that has not answered. Copying a log may have added voters. */
function askForPromises(state: LogState, transfer: Pick<Prepare, "transfer">): void {
  const { role, term, members } = state;
  if (role.kind !== "candidate") return;
  const end = state.logEnd;
  for (const to of state.otherVoters) {
    if (role.votes.has(to)) continue;
    state.sendPromise(to, {
      kind: "prepare",
      term,
      end,
      ...transfer,
      quorums: members.quorums,
      ...candidacyOf(state),
    });
  }
}

function receivePrepare(state: LogState, from: AgentId, message: Prepare): void {
  // A new voter's log may end before the first entry with members. It can't compare, and the group may need its promise.
  const agreesOnQuorums = state.members.voters.length === 0 || haveSameQuorums(state.members, message);
  const isElectable = isEligible(state, from, message) && agreesOnQuorums;
  const granted = voteFor(state, from, message, isElectable);
  if (granted === undefined) return;
  state.sendPromise(from, { kind: "promised", term: state.term, granted, end: state.logEnd });
}

function receivePromised(state: LogState, from: AgentId, message: Promised): void {
  const { role } = state;
  if (!recordVote(state, from, message) || role.kind !== "candidate") return;
  const { granted, end } = message;
  const isNewest = role.newestLog === undefined || endsBefore(role.newestLog.end, end);
  if (granted && isNewest) role.newestLog = { from, end };
  countPromises(state);
}

/** Leads once a quorum has promised and its own log is at least as new as any of theirs. */
function countPromises(state: LogState): void {
  const { role } = state;
  if (role.kind !== "candidate") return;
  const result = electionResult(state);
  if (result === "lost") state.role = followerOf(undefined);
  if (result !== "won") return;
  if (role.newestLog !== undefined && endsBefore(state.logEnd, role.newestLog.end)) {
    if (role.suffixTicket === undefined) askForSuffix(state, role, role.newestLog.from, state.logEnd);
  } else becomeLeader(state);
}

/** Appends a part of the newest log. It may change the members: then their promises are needed, too. */
function receiveSuffix(state: LogState, from: AgentId, message: Suffix): void {
  const { role, members } = state;
  if (role.kind !== "candidate" || role.suffixTicket !== message.ticket) return;
  const outcome = takeSuffix(state, role, from, message);
  if (outcome === "asks") return;
  // Voters that we did not know of have elected another leader. Its entries may bring members among whom we have a quorum, too (P1).
  const termHasLeader = state.log.lastTerm === state.term;
  if (outcome === "gone" || termHasLeader || !state.canCampaign || !learnVoterKeys(state)) {
    becomeFollower(state, undefined);
    return;
  }
  if (state.members !== members) askForPromises(state, {});
  countPromises(state);
}
