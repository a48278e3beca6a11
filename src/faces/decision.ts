import { canFollow, isSettled, type DecisionState, type ProgressState } from "../core/decision.ts";
import { QuorateError } from "../core/errors.ts";
import { restartable } from "./stream.ts";

/** A proposal on its way to a decision, returned by `submit`. */
export interface Decision<R> {
  /** The request id. `learnDecision` finds the decision by it, from any handle. */
  readonly id: string;
  /** The newest state that is known. */
  readonly state: DecisionState;
  /**
   * Yields the states in order, from `pending` to `decided` or `rejected`. States that were not observed are left out;
   * none goes back. Any number of loops may read them at any time: a late one first gets the states so far. Rejects
   * like {@link result} if the outcome is unknown.
   */
  states(): AsyncIterable<DecisionState>;
  /**
   * The decided value. Rejects with a `QuorateError`, whose `outcome` says whether the proposal may still take effect.
   */
  result(): Promise<R>;
}

export class LogDecision<R> implements Decision<R> {
  readonly id: string;
  readonly #result: Promise<R>;
  readonly #history: DecisionState[] = ["pending"];
  #wake: (() => void)[] = [];
  #error: unknown;
  #isOver = false;

  /** `propose` reports the states that it observes until its promise settles. */
  constructor(id: string, propose: (observed: (state: ProgressState) => void) => Promise<R>) {
    this.id = id;
    this.#result = propose((state) => this.#see(state));
    // This also avoids an unhandled rejection if the caller never reads the result.
    this.#result.then(
      () => this.#end("decided", undefined),
      (error: unknown) => {
        const isRejected = error instanceof QuorateError && error.outcome === "notDone";
        this.#end(isRejected ? "rejected" : undefined, error);
      },
    );
  }

  get state(): DecisionState {
    return this.#history.at(-1) ?? "pending";
  }

  result(): Promise<R> {
    return this.#result;
  }

  states(): AsyncGenerator<DecisionState, void, undefined> {
    return restartable(() => this.#states());
  }

  async *#states(): AsyncGenerator<DecisionState, void, undefined> {
    for (let position = 0; ; position++) {
      while (position >= this.#history.length) {
        if (this.#isOver) {
          if (isSettled(this.state)) return;
          throw this.#error;
        }
        await new Promise<void>((resolve) => this.#wake.push(resolve));
      }
      yield this.#history[position] ?? this.state;
    }
  }

  /** Ignores a state that we are past already: a retry or a newly connected agent may report it again. */
  #see(state: DecisionState): void {
    if (this.#isOver || !canFollow(this.state, state)) return;
    this.#history.push(state);
    this.#wakeAll();
  }

  #end(state: "decided" | "rejected" | undefined, error: unknown): void {
    if (state !== undefined) this.#see(state);
    this.#error = error;
    this.#isOver = true;
    this.#wakeAll();
  }

  #wakeAll(): void {
    for (const wake of this.#wake) wake();
    this.#wake = [];
  }
}
