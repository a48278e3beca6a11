/**
 * Replays the steps of a model on real cores of any protocol, and compares them after each step.
 *
 * What must be equal: role, term, vote, the log's terms and values, what is known to be decided, and each promise that leaves (a vote, an
 * acknowledgement, a rejection), at that very step. The model leaves open what a leader sends and when: a core may send,
 * and may receive, any piece of the leader's log.
 */
import { deepEqual } from "node:assert/strict";
import type { Message, Piece, Step, Variant, View } from "../../tools/spec/traces.mjs";

/** Real cores, in the model's terms. */
export interface Cores {
  /** A member takes the step. */
  take(id: string, step: Variant): void;
  view(id: string): View;
  /** The messages that the cores have sent since the last call. */
  said(): readonly Message[];
}

export function replay(name: string, steps: readonly Step[], cores: Cores): void {
  for (const [at, step] of steps.entries()) {
    try {
      compare(step, cores);
    } catch (error) {
      const where = `${name}, step ${at + 1}, ${step.id}: ${JSON.stringify(step.step)}`;
      throw new Error(where, { cause: error });
    }
  }
}

function compare({ id, step, after, said }: Step, cores: Cores): void {
  cores.take(id, step);
  const heard = cores.said();
  const pieces = heard.flatMap(({ word }) => (word.tag === "Append" ? [word.value as Piece] : []));
  const promises = heard.filter(({ word }) => word.tag !== "Append");
  deepEqual(cores.view(id), after);
  deepEqual(inOrder(promises), inOrder(said));
  deepEqual(
    pieces,
    pieces.map((piece) => cut(after, piece)),
  );
}

/** The same range, taken from the member's log. */
function cut({ log, decided }: View, piece: Piece): Piece {
  const { index } = piece.before;
  return {
    before: { index, term: log[index - 1]?.term ?? 0 },
    decided: Math.min(decided, piece.decided),
    entries: log.slice(index, index + piece.entries.length),
  };
}

/** Sorted and without duplicates, since the model has sets. */
function inOrder(messages: readonly Message[]): string[] {
  return [...new Set(messages.map((message) => JSON.stringify(message)))].toSorted();
}
