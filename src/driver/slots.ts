import { assert } from "../core/assert.ts";

/** A semaphore for work that is limited across all groups of an agent. */
export class Slots {
  #free: number;
  readonly #max: number;
  #waiting = new Set<() => void>();

  constructor(max: number) {
    this.#free = max;
    this.#max = max;
  }

  /** False: none is free. Then `free` is called once, when one may be free again. */
  take(free?: () => void): boolean {
    if (this.#free <= 0) {
      if (free !== undefined) this.#waiting.add(free);
      return false;
    }
    this.#free -= 1;
    return true;
  }

  /** Exceeds the limit if none is free. */
  takeAnyway(): void {
    this.#free -= 1;
  }

  release(): void {
    assert(this.#free < this.#max, "only a slot that was taken is given back");
    this.#free += 1;
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const free of waiting) free();
  }
}
