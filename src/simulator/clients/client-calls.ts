/**
 * Records all calls of clients with their answers, which is all that is visible from outside. The other checks look at the agents'
 * internals; this one also finds errors that they don't cover.
 */
import type { MapAnswer } from "../../state/map-codec.ts";
import type { MapOutput } from "../checking/map.ts";
import type { Operation, Verdict } from "../checking/operations.ts";
import { verdictLines } from "../checking/verdict-lines.ts";
import type { EventQueue } from "../world/event-queue.ts";
import { Violation, type Invariant } from "../violation.ts";

/** The outcome is unknown until the call returns. */
export interface ClientCall<Input, Output> extends Operation<Input, Output> {
  returned: number;
  output?: Output;
}

export class ClientCalls<Input, Output> {
  readonly #events: EventQueue;
  readonly #invariant: Invariant;
  readonly #check: (calls: readonly Operation<Input, Output>[]) => Verdict<Input, Output>;
  readonly #calls: ClientCall<Input, Output>[] = [];
  /** The linearizability search reached its step limit. */
  isUnjudged = false;

  /** `check` judges the whole history by `invariant`. */
  constructor(
    events: EventQueue,
    invariant: Invariant,
    check: (calls: readonly Operation<Input, Output>[]) => Verdict<Input, Output>,
  ) {
    this.#events = events;
    this.#invariant = invariant;
    this.#check = check;
  }

  begin(client: number, input: Input): ClientCall<Input, Output> {
    const call = { client, input, called: this.#events.now, returned: Number.POSITIVE_INFINITY };
    this.#calls.push(call);
    return call;
  }

  end(call: ClientCall<Input, Output>, output: Output): void {
    call.returned = this.#events.now;
    call.output = output;
  }

  /** The violation in the whole history, if one is certain. */
  violation(): Violation | undefined {
    const verdict = this.#check(this.#calls);
    this.isUnjudged = verdict.kind === "unknown";
    if (verdict.kind !== "notLinearizable") return undefined;
    return new Violation(this.#invariant, verdictLines(verdict).join("\n"));
  }
}

/** Converts the map's answer to a command into the form of the model. */
export function outputOf(answer: MapAnswer): MapOutput {
  switch (answer.kind) {
    case "put":
    case "swapped":
      return { kind: "written", version: answer.version };
    case "conflict":
      return { kind: "conflict", version: answer.version };
    case "deleted":
    case "absent":
      return answer;
    case "done":
    case "conflicts":
      throw new Violation("plainMap", "a command for one key was answered as a transaction is");
  }
}
