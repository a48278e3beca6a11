/** Exponential back-off between two limits, with jitter so that clients don't retry at the same time. */

/** For reconnecting to an agent. */
const reconnectMinMs = 10;
const reconnectMaxMs = 1000;

export class BackOff {
  readonly #minMs: number;
  readonly #maxMs: number;
  #nextMs: number;

  constructor(minMs: number = reconnectMinMs, maxMs: number = reconnectMaxMs) {
    this.#minMs = minMs;
    this.#maxMs = maxMs;
    this.#nextMs = minMs;
  }

  /** The next delay in milliseconds: between half and the whole of the current step. */
  next(): number {
    const step = this.#nextMs;
    this.#nextMs = Math.min(step * 2, this.#maxMs);
    return step * (0.5 + Math.random() / 2);
  }

  reset(): void {
    this.#nextMs = this.#minMs;
  }
}
