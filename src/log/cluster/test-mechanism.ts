/**
 * Election messages of the mechanism under test. These tests run once for Raft and once for Multi-Paxos (`vitest.config.ts`),
 * which differ only in these messages. Tests for only one of them use `runIf`.
 */
import { present, type LogIndex, type Recovered, type Term, type Ticket } from "../../core/index.ts";
import type {
  BallotAnswer,
  BallotRequest,
  ElectionMessage,
  LogEnd,
  LogMessage,
  LogPromise,
  LogProtocol,
  Prepare,
  PreVoteAnswer,
  PreVoteRequest,
  Promised,
  VoteAnswer,
  VoteRequest,
} from "../messages.ts";
import type { LogOptions } from "../options.ts";
import type { ReplicatedLog } from "../replicated-log.ts";
import { PaxosCore } from "../../paxos/paxos.ts";
import { RaftCore } from "../../raft/raft.ts";
import { mechanism } from "../../../test/support/mechanism.ts";

export { mechanism };

export function createCore(options: LogOptions, recovered: Recovered<LogProtocol>): ReplicatedLog {
  return mechanism === "paxos" ? new PaxosCore(options, recovered) : new RaftCore(options, recovered);
}

// ── election messages ──

export type PreVoteQuery = PreVoteRequest | BallotRequest;

/** The kinds of the messages. */
export const kindOf =
  mechanism === "paxos"
    ? ({
        preVoteRequestOf: "ballotRequest",
        preVoteAnswerOf: "ballotAnswer",
        voteRequest: "prepare",
        voteAnswer: "promised",
      } as const)
    : ({
        preVoteRequestOf: "preVoteRequest",
        preVoteAnswerOf: "preVoteAnswer",
        voteRequest: "voteRequest",
        voteAnswer: "voteAnswer",
      } as const);

/** The index and term of the last entry of a log. */
export type End = readonly [index: number, term: number];

type Outcome = "granted" | "refused";

const nothing: End = [0, 0];

function logEnd([index, term]: End): LogEnd {
  return { index: index as LogIndex, term: term as Term };
}

/** From an agent that would campaign in `term`. Multi-Paxos uses that number as the ticket. */
export function preVoteRequestOf(term: number, end: End = nothing, by = mechanism): PreVoteQuery {
  if (by === "paxos") return { kind: "ballotRequest", ticket: term as Ticket, end: logEnd(end) };
  return { kind: "preVoteRequest", term: term as Term, ...lastEntry(end) };
}

/** From an agent in `term`. In Raft, an approval has the requested term instead. */
export function preVoteAnswerOf(
  request: PreVoteQuery | undefined,
  outcome: Outcome,
  term = 0,
  end: End = nothing,
): PreVoteAnswer | BallotAnswer {
  const asked = present(request, "there was a pre-vote");
  const granted = outcome === "granted";
  if (asked.kind === "preVoteRequest") {
    return { kind: "preVoteAnswer", term: granted ? asked.term : (term as Term), granted };
  }
  const { ticket } = asked;
  return { kind: "ballotAnswer", ticket, term: term as Term, isFree: granted, end: logEnd(end) };
}

/** `transfer`: the leader of the previous term chose the candidate. */
export function voteRequest(
  term: number,
  end: End = nothing,
  because: "preVote" | "transfer" = "preVote",
  by = mechanism,
): VoteRequest | Prepare {
  const transfer = because === "transfer" ? ({ transfer: true } as const) : {};
  if (by === "paxos") return { kind: "prepare", term: term as Term, end: logEnd(end), ...transfer };
  return { kind: "voteRequest", term: term as Term, ...lastEntry(end), ...transfer };
}

/** From an agent in `term`. In Multi-Paxos it also has the end of its log. */
export function voteAnswer(
  term: number,
  outcome: Outcome,
  end: End = nothing,
  by = mechanism,
): VoteAnswer | Promised {
  const granted = outcome === "granted";
  if (by === "paxos") return { kind: "promised", term: term as Term, granted, end: logEnd(end) };
  return { kind: "voteAnswer", term: term as Term, granted };
}

/** Whether it approves a pre-vote or grants a vote. */
export function grants(message: LogMessage | LogPromise | undefined): boolean {
  if (message === undefined) return false;
  if (message.kind === "ballotAnswer") return message.isFree;
  return "granted" in message && message.granted;
}

function lastEntry([index, term]: End): Pick<VoteRequest, "lastIndex" | "lastTerm"> {
  return { lastIndex: index as LogIndex, lastTerm: term as Term };
}

const other = mechanism === "paxos" ? "raft" : "paxos";
const query = preVoteRequestOf(1, nothing, other);
const atStart = { ticket: 1 as Ticket, term: 1 as Term };

/** Election messages of the other mechanism, all of which would help a candidate if they counted. */
export const foreignMessages: readonly ElectionMessage[] = [
  query,
  preVoteAnswerOf(query, "granted", 1),
  voteRequest(1, nothing, "preVote", other),
  voteAnswer(1, "granted", nothing, other),
  ...(other === "paxos"
    ? ([
        { kind: "suffixRequest", ...atStart, index: 0 as LogIndex, indexTerm: 0 as Term },
        { kind: "suffix", ...atStart, prevIndex: 0 as LogIndex, prevTerm: 0 as Term, runs: [] },
      ] as const)
    : []),
];
