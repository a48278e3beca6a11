/**
 * Searches for an order of one part's operations that explains all answers: each operation must take effect at one moment between its call and
 * its return. This is the algorithm of Wing and Gong ("Testing and Verifying Concurrent Objects", 1993) with the memoization of
 * Lowe ("Testing for Linearizability", 2017): the rest only depends on the state and on which operations are in the order, so we
 * try no such pair twice. It is a depth-first search without recursion.
 *
 * These optimizations don't change the verdict:
 * - A read that fits the state enters the order at once, without alternatives. It changes nothing for the others, so if it works later in an
 *   order, it also works here (`Model.isEager`).
 * - Of equal operations with equal answers, we try the one that must return first: in any valid order, they can be exchanged.
 * - Operations of unknown outcome are tried last. A path that used a subset of them dominates another path to the same pair,
 *   so we revisit a pair only if no earlier path dominates the new one.
 * - An operation of unknown outcome must be useful at once: if the next operation leads to the same state without it, we try the order without it.
 * - We never overwrite a value that an operation must still find, if no later operation writes it again (`value-tracker.ts`).
 * - Operations whose answers reveal their order come in that order (`Model.places`).
 */
import { ReturnedOperations } from "./returned-operations.ts";
import type { Model, Operation } from "./operations.ts";
import { isWithin, OpenOperations, withOneMore, type CountsByKind } from "./open-operations.ts";
import { ValueTracker } from "./value-tracker.ts";

/** A `Map` can have at most 2^24 entries. */
const seenMax = 10_000_000;

/** An operation in the order, linked to those before it. */
interface OrderNode<State> {
  readonly before: OrderNode<State> | undefined;
  /** Below `end`: the position of a returned operation. Above: `end + 1` plus the kind of one with unknown outcome. */
  readonly taken: number;
  readonly state: State;
  readonly key: string | number;
  readonly used: CountsByKind;
  /** Whether no alternative needs to be tried. */
  readonly isForced: boolean;
}

export interface DeadEnd<State, Input, Output> {
  readonly order: readonly Operation<Input, Output>[];
  readonly state: State;
}

export type SearchResult<State, Input, Output> =
  | { readonly kind: "order" }
  | { readonly kind: "none" | "givenUp"; readonly longest: DeadEnd<State, Input, Output> };

export function search<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  stepsMax: number,
): SearchResult<State, Input, Output> {
  return new Search(model, operations, stepsMax).run();
}

class Search<State, Input, Output> {
  readonly #model: Model<State, Input, Output>;
  readonly #returned: ReturnedOperations<Input, Output>;
  readonly #open: OpenOperations<Input, Output>;
  readonly #values: ValueTracker<State, Input, Output>;
  /** By state and operations in the order: the used operations of unknown outcome. No entry includes another one. */
  readonly #seen = new Map<string, readonly CountsByKind[]>();
  /** The most common value in `#seen`, shared to save memory. */
  readonly #noneUsed: readonly CountsByKind[];
  readonly #stepsMax: number;
  #steps = 0;

  constructor(
    model: Model<State, Input, Output>,
    operations: readonly Operation<Input, Output>[],
    stepsMax: number,
  ) {
    this.#model = model;
    this.#returned = new ReturnedOperations(
      operations.filter(({ returned }) => returned !== Number.POSITIVE_INFINITY),
      model.places?.(operations),
    );
    this.#open = new OpenOperations(
      operations.filter(({ returned }) => returned === Number.POSITIVE_INFINITY),
    );
    this.#values = new ValueTracker(model, this.#returned, this.#open);
    this.#noneUsed = [this.#open.none];
    this.#stepsMax = stepsMax;
  }

  run(): SearchResult<State, Input, Output> {
    const { initial } = this.#model;
    const start = this.#returned.end;
    let last: OrderNode<State> = {
      before: undefined,
      taken: start,
      state: initial,
      key: this.#model.keyOf(initial),
      used: this.#open.none,
      isForced: false,
    };
    this.#isNew(last.key, last.used);
    let longest = last;
    let fewestLeft = this.#returned.left;
    let tried = start;
    while (this.#returned.left > 0) {
      if (this.#steps > this.#stepsMax || this.#seen.size >= seenMax)
        return { kind: "givenUp", longest: this.#deadEnd(longest) };
      const next = this.#extend(last, tried);
      if (next !== undefined) {
        last = next;
        tried = start;
        continue;
      }
      if (this.#returned.left < fewestLeft) {
        fewestLeft = this.#returned.left;
        longest = last;
      }
      let wasForced = true;
      while (wasForced) {
        if (last.before === undefined) return { kind: "none", longest: this.#deadEnd(longest) };
        this.#undo(last.taken);
        tried = last.taken;
        wasForced = last.isForced;
        last = last.before;
      }
    }
    return { kind: "order" };
  }

  /** Appends the first operation after `tried` that fits. */
  #extend(last: OrderNode<State>, tried: number): OrderNode<State> | undefined {
    const answered = this.#returned;
    const { end } = answered;
    if (tried === end) {
      const eager = this.#eager(last);
      if (eager !== undefined)
        return this.#link(last, eager.at, eager.state, this.#model.keyOf(eager.state), true);
    }
    if (tried <= end) {
      for (let at = answered.after(tried === end ? -1 : tried); at !== end; at = answered.after(at)) {
        if (answered.hasEarlierEqual(at)) continue;
        const { input, output } = answered.operations[at]!;
        const next = this.#follow(last, at, input, output);
        if (next !== undefined) return next;
      }
    }
    if (this.#open.kinds.length === 0) return undefined;
    for (const kind of this.#values.wanted(last.used)) {
      const taken = end + 1 + kind;
      if (taken <= tried) continue;
      const next = this.#follow(last, taken, this.#open.kinds[kind]![0]!.input, undefined);
      if (next !== undefined) return next;
    }
    return undefined;
  }

  /** The first operation that may take effect at once, with the next state. */
  #eager(last: OrderNode<State>): { readonly at: number; readonly state: State } | undefined {
    const { isEager } = this.#model;
    if (isEager === undefined) return undefined;
    const answered = this.#returned;
    for (let at = answered.after(-1); at !== answered.end; at = answered.after(at)) {
      const { input, output } = answered.operations[at]!;
      if (output === undefined || !isEager(last.state, input, output)) continue;
      const state = this.#step(last.state, input, output);
      if (state !== undefined) return { at, state };
    }
    return undefined;
  }

  #follow(
    last: OrderNode<State>,
    taken: number,
    input: Input,
    output: Output | undefined,
  ): OrderNode<State> | undefined {
    const state = this.#step(last.state, input, output);
    if (state === undefined) return undefined;
    const key = this.#model.keyOf(state);
    if (last.taken > this.#returned.end && last.before !== undefined) {
      const without = this.#step(last.before.state, input, output);
      if (without !== undefined && this.#model.keyOf(without) === key) return undefined;
    }
    return this.#link(last, taken, state, key, false);
  }

  /** Undefined: this state was already tried, or overwrites a value that is still needed. */
  #link(
    before: OrderNode<State>,
    taken: number,
    state: State,
    key: string | number,
    isForced: boolean,
  ): OrderNode<State> | undefined {
    const { end } = this.#returned;
    const used = taken > end ? withOneMore(before.used, taken - end - 1) : before.used;
    if (taken < end) this.#returned.take(taken);
    this.#values.take(taken);
    if (!this.#values.isLost(before.state, state) && this.#isNew(key, used))
      return { before, taken, state, key, used, isForced };
    this.#undo(taken);
    return undefined;
  }

  #undo(taken: number): void {
    if (taken < this.#returned.end) this.#returned.undo(taken);
    this.#values.undo(taken);
  }

  #isNew(state: string | number, used: CountsByKind): boolean {
    const key = `${this.#returned.key()}${typeof state === "number" ? "#" : ":"}${state}`;
    const seen = this.#seen.get(key);
    if (seen === undefined) {
      this.#seen.set(key, used === this.#open.none ? this.#noneUsed : [used]);
      return true;
    }
    if (seen.some((other) => isWithin(other, used))) return false;
    this.#seen.set(key, [...seen.filter((other) => !isWithin(used, other)), used]);
    return true;
  }

  #step(state: State, input: Input, output: Output | undefined): State | undefined {
    this.#steps += 1;
    return this.#model.step(state, input, output);
  }

  #deadEnd(longest: OrderNode<State>): DeadEnd<State, Input, Output> {
    const order: Operation<Input, Output>[] = [];
    const { end, operations } = this.#returned;
    for (let link = longest; link.before !== undefined; link = link.before) {
      const kind = link.taken - end - 1;
      order.push(kind < 0 ? operations[link.taken]! : this.#open.kinds[kind]![link.before.used[kind]!]!);
    }
    return { order: order.reverse(), state: longest.state };
  }
}
