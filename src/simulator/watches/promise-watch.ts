/**
 * Checks that a new Multi-Paxos leader has adopted the log that it had to (P2): its log must not end before the logs of an election
 * quorum, as of their promises. This is an error even if no committed entry is missing.
 */
import type { AgentId, LogIndex } from "../../core/ids.ts";
import type { LogEnd, Promised } from "../../log/messages.ts";
import type { CoreView } from "../agents/parts.ts";
import { isBehind, unknownTerm, type LastEntry } from "../agents/mirror.ts";

/** End of a leader's log before its own term. */
export function endBefore(core: Pick<CoreView, "term" | "lastIndex" | "termAt">): LastEntry {
  let index: number = core.lastIndex;
  while (core.termAt(index as LogIndex) === core.term) index -= 1;
  return { index, term: core.termAt(index as LogIndex) ?? unknownTerm };
}

export class PromiseWatch {
  /** By term and agent: the end of the agent's log when it promised. */
  readonly #ends = new Map<number, Map<AgentId, LogEnd>>();

  sent(agent: AgentId, { term, granted, end }: Promised): void {
    if (!granted) return;
    const ends = this.#ends.get(term) ?? new Map<AgentId, LogEnd>();
    this.#ends.set(term, ends);
    // A later promise may come after the candidate's election, when the agent already has the leader's entries.
    if (!ends.has(agent)) ends.set(agent, end);
  }

  /** Whether the leader's log, ending at `leaders`, is at least as new as that of `agent` at its promise. Always true for Raft. */
  hasAdopted(agent: AgentId, term: number, leaders: LastEntry): boolean {
    const ends = this.#ends.get(term);
    if (ends === undefined) return true;
    const end = ends.get(agent);
    return end !== undefined && !isBehind(leaders, end);
  }
}
