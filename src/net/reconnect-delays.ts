/** The delays between attempts to reach an agent. They stay short for as long as a restart takes: leases run out meanwhile. */
import { BackOff } from "../platform/back-off.ts";

/** About two seconds in all. */
const quick = { count: 30, delayMsMax: 100 };

export class ReconnectDelays {
  readonly #quick: BackOff;
  readonly #slow: BackOff;
  #count = 0;

  constructor(maxMs?: number) {
    const quickMs = Math.min(quick.delayMsMax, maxMs ?? quick.delayMsMax);
    this.#quick = new BackOff(undefined, quickMs);
    this.#slow = new BackOff(quickMs, maxMs);
  }

  /** The next delay in milliseconds. */
  next(): number {
    return (++this.#count <= quick.count ? this.#quick : this.#slow).next();
  }

  /** Returns to the short delays, but not to the first and shortest ones. True if the last delay was a long one. */
  shorten(): boolean {
    const wasSlow = this.#count > quick.count;
    this.#count = 0;
    return wasSlow;
  }

  reset(): void {
    this.#count = 0;
    this.#quick.reset();
    this.#slow.reset();
  }
}
