/**
 * A candidate copies the newest log among the voters that promised (phase 1: "the highest-numbered proposal among the
 * responses"). That log has all entries committed in earlier terms (P3). The voter sends only what the candidate lacks, in
 * parts as large as an append. The candidate keeps these entries even if it does not win.
 */
import { type AgentId, type LogIndex, type Micros, type Run, type Ticket } from "../core/index.ts";
import { takeRun } from "../log/following.ts";
import type { LogEnd, Suffix, SuffixRequest } from "../log/messages.ts";
import { runsFrom } from "../log/replication.ts";
import type { LogState, CandidateState } from "../log/state.ts";

/** With the usual timeouts, one part may take up to ten seconds. */
const doublingsMax = 5;

// ── the candidate ──

/** Asks for everything after the last entry that both logs may share. */
export function askForSuffix(
  state: LogState,
  candidate: CandidateState,
  source: AgentId,
  { term: indexTerm, index }: LogEnd,
): void {
  const ticket = state.newTicket();
  candidate.suffixTicket = ticket;
  extendElectionTimer(state);
  state.send(source, { kind: "suffixRequest", ticket, term: state.term, index, indexTerm }, "stream");
}

/** `asks`: the logs differ at `prevIndex`, so it asks again from an earlier entry. `gone`: the voter no longer has that log. */
export function takeSuffix(
  state: LogState,
  candidate: CandidateState,
  source: AgentId,
  { prevIndex, prevTerm, runs }: Suffix,
): "taken" | "asks" | "gone" {
  const { log } = state;
  if (log.termAt(prevIndex) !== prevTerm) {
    const index = log.lastOfTermAtMost(prevTerm, prevIndex);
    const term = log.termAt(index);
    if (term === undefined) return "gone";
    askForSuffix(state, candidate, source, { term, index });
    return "asks";
  }
  if (runs.length === 0) return "gone";
  candidate.suffixTicket = undefined;
  return runs.every((run) => takeRun(state, source, run)) ? "taken" : "gone";
}

/** Restarts the election timer for each part. If one takes longer, the next attempt waits for twice as long. */
function extendElectionTimer(state: LogState): void {
  const doublings = Math.min(state.suffixTimeouts, doublingsMax);
  state.timerStartedAt = state.now.monotonic;
  state.electionTimeout = (state.electionTimeoutMax * 2 ** doublings) as Micros;
}

// ── the voter that promised ──

export function receiveSuffixRequest(
  state: LogState,
  from: AgentId,
  { ticket, term, index, indexTerm }: SuffixRequest,
): void {
  if (term !== state.term || state.votedFor !== from) return;
  const { log, base } = state;
  const agreeing = log.lastOfTermAtMost(indexTerm, index);
  if (log.termAt(agreeing) === undefined) {
    // The missing entries are only in a snapshot. Once the candidate has that, its next request finds the entries after it.
    state.out.transfers.push({ to: from, index: base.index });
    return;
  }
  const first = (agreeing + 1) as LogIndex;
  const runs = runsFrom(state, first);
  if (runs.length > 0 || first > log.last) {
    sendSuffix(state, from, ticket, first, runs);
    return;
  }
  state.load(first, state.limits.appendBytesMax, (run) => {
    // The ballot may be over, and the log may have changed since.
    const piece = run && log.matchingPart(run, first);
    if (piece !== undefined && state.votedFor === from) sendSuffix(state, from, ticket, first, [piece]);
  });
}

function sendSuffix(
  state: LogState,
  to: AgentId,
  ticket: Ticket,
  first: LogIndex,
  runs: readonly Run[],
): void {
  const prevIndex = (first - 1) as LogIndex;
  const prevTerm = state.log.termAt(prevIndex);
  // The log was compacted since.
  if (prevTerm === undefined) return;
  state.send(to, { kind: "suffix", ticket, term: state.term, prevIndex, prevTerm, runs }, "stream");
}
