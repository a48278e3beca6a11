import { assert } from "../core/assert.ts";

/** A semaphore for work that is limited across all groups of an agent. */
export class Slots<Holder> {
  readonly #holders = new Set<Holder>();
  readonly #max: number;
  #waiting = new Set<() => void>();

  constructor(max: number) {
    this.#max = max;
  }

  get holders(): ReadonlySet<Holder> {
    return this.#holders;
  }

  /** False: none is free. Then `free` is called once, when one may be free again. */
  take(holder: Holder, free: () => void): boolean {
    const isFree = this.#holders.size < this.#max;
    if (isFree) this.takeAnyway(holder);
    else this.#waiting.add(free);
    return isFree;
  }

  /** Exceeds the limit if none is free. */
  takeAnyway(holder: Holder): void {
    assert(!this.#holders.has(holder), "a holder has one slot at most");
    this.#holders.add(holder);
  }

  release(holder: Holder): void {
    assert(this.#holders.has(holder), "only a slot that was taken is given back");
    this.#holders.delete(holder);
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const free of waiting) free();
  }
}
