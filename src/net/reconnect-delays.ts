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

  reset(): void {
    this.#count = 0;
    this.#quick.reset();
    this.#slow.reset();
  }
}
