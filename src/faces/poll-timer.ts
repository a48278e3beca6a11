import type { FaceClock, FaceTimer } from "../platform/face-clock.ts";

/** One timer for many waiting callers. It fires once, at the earliest time that any of them has asked for. */
export class PollTimer {
  readonly #poll: () => void;
  #timer: FaceTimer | undefined;
  #dueAtMs = Number.POSITIVE_INFINITY;

  constructor(poll: () => void) {
    this.#poll = poll;
  }

  get isSet(): boolean {
    return this.#dueAtMs !== Number.POSITIVE_INFINITY;
  }

  fireWithin(clock: FaceClock, delayMs: number): void {
    const dueAtMs = clock.nowMs() + delayMs;
    if (this.#dueAtMs <= dueAtMs) return;
    this.clear();
    this.#dueAtMs = dueAtMs;
    this.#timer = clock.after(delayMs, () => {
      this.clear();
      this.#poll();
    });
  }

  clear(): void {
    this.#timer?.clear();
    this.#dueAtMs = Number.POSITIVE_INFINITY;
  }
}
