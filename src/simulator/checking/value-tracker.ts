/**
 * For objects with a single value: which value each call must find, and which it leaves. So the search notices early if it would overwrite a
 * value that a later operation must find and none writes again, and which operations of unknown outcome are useful. If a model does not know
 * this, nothing is skipped.
 */
import type { ReturnedOperations } from "./returned-operations.ts";
import type { Model, Value } from "./operations.ts";
import type { OpenOperations, CountsByKind } from "./open-operations.ts";

/** Special numbers: no value, and an unknown value. */
const none = -1;
const anything = -2;

export class ValueTracker<State, Input, Output> {
  readonly #of: ((state: State) => Value) | undefined;
  readonly #answered: ReturnedOperations<Input, Output>;
  readonly #unanswered: OpenOperations<Input, Output>;
  readonly #numbers = new Map<Value, number>();
  /** By position of the operations that returned, followed by the kinds of the others. */
  readonly #found: Int32Array;
  readonly #left: Int32Array;
  /** Operations without an answer may find any value. */
  readonly #mustFind: Uint8Array;
  /** By value: how many remaining calls must find it, and how many may write it. */
  readonly #readers: Int32Array;
  readonly #writers: Int32Array;
  /** Remaining calls that may write any value. */
  #anyWriters = 0;

  constructor(
    { values }: Model<State, Input, Output>,
    answered: ReturnedOperations<Input, Output>,
    unanswered: OpenOperations<Input, Output>,
  ) {
    this.#of = values?.of;
    this.#answered = answered;
    this.#unanswered = unanswered;
    const calls = [
      ...answered.operations.map(({ input, output }) => ({ input, output, count: 1 })),
      ...unanswered.kinds.map((equal) => ({
        input: equal[0]!.input,
        output: undefined,
        count: equal.length,
      })),
    ];
    this.#found = new Int32Array(
      calls.map(({ input, output }) => this.#number(values?.found(input, output))),
    );
    this.#left = new Int32Array(calls.map(({ input }) => this.#number(values?.left(input))));
    this.#readers = new Int32Array(this.#numbers.size);
    this.#writers = new Int32Array(this.#numbers.size);
    this.#mustFind = new Uint8Array(calls.map(({ output }) => (output === undefined ? 0 : 1)));
    for (const [at, { count }] of calls.entries()) this.#add(at, count);
  }

  /** The operation is in the order now. `at`: its position or kind, as in the search. */
  take(at: number): void {
    this.#add(this.#position(at), -1);
  }

  undo(at: number): void {
    this.#add(this.#position(at), 1);
  }

  /** Whether this step removes a value that a remaining operation must still find. */
  isLost(before: State, after: State): boolean {
    if (this.#of === undefined || this.#anyWriters > 0) return false;
    const value = this.#of(before);
    const number = this.#numbers.get(value);
    if (number === undefined || this.#readers[number] === 0 || this.#writers[number]! > 0) return false;
    return this.#of(after) !== value;
  }

  /**
   * The kinds of unknown outcome worth trying now, in rising order: they write a value that an operation must find. The
   * others can take effect later or never.
   */
  wanted(used: CountsByKind): readonly number[] {
    const { kinds } = this.#unanswered;
    const { end, latest } = this.#answered;
    const available = [...kinds.keys()].filter(
      (kind) => this.#unanswered.next(kind, used, latest) !== undefined,
    );
    const found = new Set(this.#answered.open().map((at) => this.#neededBy(at)));
    const wanted = new Set<number>();
    for (let before = -1; wanted.size > before;) {
      if (found.has(anything)) return available;
      before = wanted.size;
      for (const kind of available) {
        const left = this.#left[end + kind]!;
        if (left === none || wanted.has(kind) || (left !== anything && !found.has(left))) continue;
        wanted.add(kind);
        found.add(this.#found[end + kind]!);
      }
    }
    return [...wanted].toSorted((a, b) => a - b);
  }

  /** A call that returned without an output may also have failed, so any other value may be the one that it found. */
  #neededBy(at: number): number {
    const found = this.#found[at]!;
    return found !== none && this.#mustFind[at] === 0 ? anything : found;
  }

  #position(at: number): number {
    return at > this.#answered.end ? at - 1 : at;
  }

  #add(at: number, count: number): void {
    const found = this.#found[at]!;
    const left = this.#left[at]!;
    if (found >= 0 && this.#mustFind[at] === 1) this.#readers[found]! += count;
    if (left >= 0) this.#writers[left]! += count;
    else if (left === anything) this.#anyWriters += count;
  }

  #number(value: Value | null | undefined): number {
    if (value === undefined) return anything;
    if (value === null) return none;
    let number = this.#numbers.get(value);
    if (number === undefined) {
      number = this.#numbers.size;
      this.#numbers.set(value, number);
    }
    return number;
  }
}
