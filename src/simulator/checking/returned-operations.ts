/**
 * The operations of a part that have returned, and which of them are already in the order. Each query only looks at concurrent operations, so
 * its cost depends on the concurrency and not on the length of the history.
 */
import { assert } from "../../core/assert.ts";
import type { Operation, Interval } from "./operations.ts";
import { equalityKey } from "./equality-key.ts";

export class ReturnedOperations<Input, Output> {
  /** By time of return. We refer to an operation by its position here. */
  readonly operations: readonly Operation<Input, Output>[];
  /** Sentinel of the list by calls. */
  readonly end: number;
  /** Number of operations that are not in the order yet. */
  left: number;
  /** The first of them to return. No operation that was called after its return can take effect before it. */
  #first = 0;
  readonly #called: Float64Array;
  readonly #isTaken: Uint8Array;
  /** Linked list of the remaining operations, by call. Removed ones can be linked in again (Knuth's dancing links). */
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  /** Concurrent operations have different slots. */
  readonly #slots: Int32Array;
  /** A bit per slot for operations after `#first` that are in the order. Together with `#first` this describes all that are. */
  readonly #ahead: Int32Array;
  readonly #places: Places;
  /** Numbers for input and output, equal for equal ones. Computed on demand; 0: not yet. */
  readonly #equalityNumbers: Int32Array;
  readonly #numberByEquality = new Map<unknown, number>();

  constructor(
    operations: readonly Operation<Input, Output>[],
    placeOf: ((operation: Operation<Input, Output>) => Interval | undefined) | undefined,
  ) {
    this.operations = operations.toSorted((a, b) => a.returned - b.returned);
    const count = operations.length;
    this.end = count;
    this.left = count;
    // `Float64Array.from` with a function takes several times as long as `map`.
    this.#called = new Float64Array(this.operations.map(({ called }) => called));
    this.#isTaken = new Uint8Array(count);
    this.#equalityNumbers = new Int32Array(count);
    const byCall = this.operations
      .map((_, at) => at)
      .sort((a, b) => this.#called[a]! - this.#called[b]! || a - b);
    this.#next = new Int32Array(count + 1);
    this.#previous = new Int32Array(count + 1);
    let before = this.end;
    for (const at of byCall) {
      this.#next[before] = at;
      this.#previous[at] = before;
      before = at;
    }
    this.#next[before] = this.end;
    this.#previous[this.end] = before;
    const slots = assignSlots(this.operations, byCall);
    this.#slots = slots.of;
    this.#ahead = new Int32Array(Math.ceil(slots.count / 32));
    this.#places = new Places(this.operations.map((operation) => placeOf?.(operation)));
  }

  /** The next operation to take effect must have been called by this time. */
  get latest(): number {
    return this.operations[this.#first]!.returned;
  }

  /** The next operation after `at` that could take effect now; `end`: none. Earliest return first, which is usually right. */
  after(at: number): number {
    const latest = this.latest;
    let nearest = this.end;
    for (let next = this.#next[this.end]!; next !== this.end; next = this.#next[next]!) {
      if (this.#called[next]! > latest) break;
      if (next > at && next < nearest && this.#places.isDue(next)) nearest = next;
    }
    return nearest;
  }

  /** All operations that could take effect now. */
  open(): readonly number[] {
    const open: number[] = [];
    for (let at = this.after(-1); at !== this.end; at = this.after(at)) open.push(at);
    return open;
  }

  /** Whether an equal operation could take effect now that must return before this one. */
  hasEarlierEqual(at: number): boolean {
    const latest = this.latest;
    for (let other = this.#next[this.end]!; other !== this.end; other = this.#next[other]!) {
      if (this.#called[other]! > latest) return false;
      if (other < at && this.#places.isDue(other) && this.#equalityNumber(other) === this.#equalityNumber(at))
        return true;
    }
    return false;
  }

  /** Appends the operation to the order. */
  take(at: number): void {
    const next = this.#next[at]!;
    const previous = this.#previous[at]!;
    this.#next[previous] = next;
    this.#previous[next] = previous;
    this.#isTaken[at] = 1;
    this.left -= 1;
    this.#places.take(at);
    if (at !== this.#first) {
      this.#flip(at);
      return;
    }
    this.#first += 1;
    while (this.#first < this.end && this.#isTaken[this.#first] === 1) {
      this.#flip(this.#first);
      this.#first += 1;
    }
  }

  /** Undoes the last `take`. */
  undo(at: number): void {
    this.#next[this.#previous[at]!] = at;
    this.#previous[this.#next[at]!] = at;
    this.#isTaken[at] = 0;
    this.left += 1;
    this.#places.giveBack(at);
    if (at > this.#first) {
      this.#flip(at);
      return;
    }
    for (this.#first -= 1; this.#first > at; this.#first -= 1) this.#flip(this.#first);
  }

  /** Equal if and only if the same operations are in the order. */
  key(): string {
    let key = `${this.#first}`;
    for (const bits of this.#ahead) key += `,${bits}`;
    return key;
  }

  #equalityNumber(at: number): number {
    if (this.#equalityNumbers[at] === 0) {
      const { input, output } = this.operations[at]!;
      const sameness = equalityKey([input, output]);
      const number = this.#numberByEquality.get(sameness) ?? this.#numberByEquality.size + 1;
      this.#numberByEquality.set(sameness, number);
      this.#equalityNumbers[at] = number;
    }
    return this.#equalityNumbers[at]!;
  }

  #flip(at: number): void {
    const slot = this.#slots[at]!;
    this.#ahead[slot >>> 5]! ^= 1 << (slot & 31);
  }
}

/** An operation gets a free slot at its call, and frees it at its return. */
function assignSlots(
  operations: readonly Operation<unknown, unknown>[],
  byCall: readonly number[],
): { readonly of: Int32Array; readonly count: number } {
  const of = new Int32Array(operations.length);
  const free: number[] = [];
  let count = 0;
  let calls = 0;
  for (const [at, { called, returned }] of operations.entries()) {
    assert(returned !== null, "an unanswered operation returns at Infinity, which JSON turns into null");
    // Dates as texts would pass the next check, and then all operations would count as concurrent.
    assert(called !== null && !Number.isNaN(Number(called)), "the times of an operation are numbers");
    assert(called <= returned, "an operation is called before it returns");
    for (; calls < byCall.length && operations[byCall[calls]!]!.called <= returned; calls++) {
      of[byCall[calls]!] = free.pop() ?? count++;
    }
    free.push(of[at]!);
  }
  return { of, count };
}

/** Keeps operations in the order of their places. If places overlap, any order is allowed. */
class Places {
  readonly #from: Float64Array;
  /** Operations by the end of their places, and the position of each in there. */
  readonly #byEnd: readonly number[];
  readonly #ranks: Int32Array;
  readonly #isTaken: Uint8Array;
  /** The first in `#byEnd` that is not in the order yet. */
  #first = 0;
  readonly #to: Float64Array;

  constructor(places: readonly (Interval | undefined)[]) {
    this.#from = new Float64Array(places.map((place) => place?.from ?? Number.NEGATIVE_INFINITY));
    this.#to = new Float64Array(places.map((place) => place?.to ?? Number.POSITIVE_INFINITY));
    this.#byEnd = places
      .map((_, at) => at)
      .sort((a, b) => (this.#to[a]! < this.#to[b]! ? -1 : this.#to[a]! > this.#to[b]! ? 1 : a - b));
    this.#ranks = new Int32Array(places.length);
    for (const [rank, at] of this.#byEnd.entries()) this.#ranks[at] = rank;
    this.#isTaken = new Uint8Array(places.length);
  }

  isDue(at: number): boolean {
    return this.#from[at]! <= this.#to[this.#byEnd[this.#first]!]!;
  }

  take(at: number): void {
    this.#isTaken[at] = 1;
    while (this.#first < this.#byEnd.length && this.#isTaken[this.#byEnd[this.#first]!] === 1)
      this.#first += 1;
  }

  giveBack(at: number): void {
    this.#isTaken[at] = 0;
    this.#first = Math.min(this.#first, this.#ranks[at]!);
  }
}
