/** Messages for a member that has stopped answering because its history, or its state, differs from the others'. */
import type { Contradiction, EntryName } from "../core/boundary.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { groupOption } from "../core/ids.ts";
import type { GroupStatus } from "./gateway.ts";

/** The evidence of the conflicting history. */
export function describeContradiction(self: string, contradiction: Contradiction): string {
  const { from, term, decided } = contradiction;
  const known = `${self} knows what was decided up to entry ${decided.index}`;
  if (contradiction.kind === "leaders")
    return `${contradiction.other} and ${from} both led in term ${term}; ${known}`;
  const { index, own, theirs } = contradiction;
  const which = `${from}, in term ${term}, has another entry ${index} (${named(theirs)}) than ${self} (${named(own)})`;
  return `${which}; ${known}`;
}

function named({ term, time }: EntryName): string {
  // Microseconds.
  const written = time === undefined ? "" : `, written ${new Date(time / 1000).toISOString()}`;
  return `of term ${term}${written}`;
}

/** Advice for the operator. `agent` is the address of the one that has stopped. */
export function afterContradiction(agent: string, group: string): string {
  return (
    "Most likely an old copy of a data folder was put back, and members with it lost decisions that this one still has. " +
    "In a new group, its founders may differ. " +
    `Remove nothing. Save what it has: quorate backup saved.snapshot --local --agent ${agent}${groupOption(group)}. ` +
    'Then choose which history goes on: docs/operations.md, "Two histories".'
  );
}

/** The evidence of the differing state. */
export function describeDivergence(self: string, index: number): string {
  return `the state of ${self} is not that of the others, after the same entries up to ${index}`;
}

export const afterDivergence: string =
  "A state machine is not deterministic, memory is damaged, or the agents run with different `state` or programs. " +
  'What to do: docs/operations.md, "Two states".';

/** Why a member does not answer for its group; undefined if it does. If states differ, we trust the leader (PBFT: a quorum). */
export function problemOf({
  group,
  self,
  contradiction,
  divergedAt,
  role,
  mechanism,
}: GroupStatus): QuorateError | undefined {
  if (contradiction !== undefined) {
    const what = describeContradiction(self, contradiction);
    return diverged(
      `Agent ${self} takes no part in the group ${group} any more: ${what}.`,
      afterContradiction("<its address>", group),
    );
  }
  if (divergedAt === undefined || (role === "leader" && mechanism !== "pbft")) return undefined;
  return diverged(
    `Agent ${self} does not answer for the group ${group}: ${describeDivergence(self, divergedAt)}.`,
    afterDivergence,
  );
}

function diverged(message: string, hint: string): QuorateError {
  return notDone("DIVERGED", message, `Ask another agent. ${hint}`);
}
