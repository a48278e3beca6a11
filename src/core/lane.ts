import { assert } from "./assert.ts";

/**
 * A bounded list of effects of one kind, from a core to the driver. It has room for any one input and is drained after
 * each, so an overflow is a bug. Clearing resets a counter, not the array's length, so that the slots are reused.
 */
export class Lane<T> {
  readonly capacity: number;
  readonly #slots: (T | undefined)[] = [];
  #count = 0;

  constructor(capacity: number) {
    assert(capacity > 0, "a lane holds at least one effect");
    this.capacity = capacity;
  }

  get count(): number {
    return this.#count;
  }

  push(effect: T): void {
    assert(this.#count < this.capacity, "a lane overflows: its input pushed more than its stated maximum");
    this.#slots[this.#count] = effect;
    this.#count += 1;
  }

  at(position: number): T {
    assert(position < this.#count, "a lane is read within what was pushed");
    return this.#slots[position] as T;
  }

  /** Removes the effects and their references. */
  clear(): void {
    for (let slot = 0; slot < this.#count; slot++) this.#slots[slot] = undefined;
    this.#count = 0;
  }

  /** A copy, which stays valid after `clear`. */
  toArray(): T[] {
    return this.#slots.slice(0, this.#count) as T[];
  }
}
