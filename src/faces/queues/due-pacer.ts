/**
 * Decides when an idle worker asks for a task that becomes due. All idle workers learn the same time, and only one gets the task. So in
 * a stream of delayed tasks, those that keep coming too late back off, or each task would cost an entry for each worker.
 */
import type { FaceClock } from "../../platform/face-clock.ts";
import { clockTickMs } from "../keep-alive.ts";

/** Tasks that are further apart are no stream. Nor is the end of a claim that its worker renews, unless its TTL is very short. */
const streamGapMsMax = 500;
const backOffMsMin = 10;

export class DuePacer {
  readonly #clock: FaceClock;
  #backOffMs = 0;

  constructor(clock: FaceClock) {
    this.#clock = clock;
  }

  /**
   * After an empty answer: how long to wait for news. A worker that `wasNotified` asks on time, because it may be the only one that
   * will (S27).
   */
  pauseMs(dueMs: number, leftMs: number, wasNotified: boolean): number {
    if (dueMs > streamGapMsMax) this.#backOffMs = 0;
    if (dueMs > streamGapMsMax || wasNotified) return dueMs + 1;
    const backOffMs = Math.min(this.#backOffMs, leftMs / 2) * this.#clock.random();
    this.#backOffMs = Math.min(Math.max(2 * this.#backOffMs, backOffMsMin), clockTickMs);
    return Math.max(dueMs + 1, backOffMs);
  }
}
