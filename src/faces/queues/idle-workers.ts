/**
 * The workers of one `work` call that have no task. Only a few wait at the group, because each of those writes to the log whenever
 * a delayed task is due, and the group notifies at most `queueWaitersMax`. The others are parked here until tasks come.
 */
import { limits } from "../../core/limits.ts";
import type { Cancel } from "../../net/gateway.ts";
import type { FaceClock, FaceTimer } from "../../platform/face-clock.ts";

export const waitingWorkersMax = 16;
/** More may wait for this long, because leaving costs a command, and a busy queue needs them again at once. */
const surplusMs = 250;

export class IdleWorkers {
  /** Oldest first. */
  readonly #waiting = new Set<() => void>();
  readonly #parked: (() => void)[] = [];
  readonly #clock: FaceClock;
  #timer: FaceTimer | undefined;

  constructor(clock: FaceClock) {
    this.#clock = clock;
  }

  /** A worker waits at the group, until it cancels this. We call `stop` if too many do. */
  waits(stop: () => void): Cancel {
    this.#waiting.add(stop);
    this.#keepNewest(limits.queueWaitersMax);
    if (this.#waiting.size > waitingWorkersMax && this.#timer === undefined)
      this.#timer = this.#clock.after(surplusMs, () => {
        this.#timer = undefined;
        this.#keepNewest(waitingWorkersMax);
      });
    return () => this.#waiting.delete(stop);
  }

  /** The group notifies the newest first. */
  #keepNewest(count: number): void {
    for (const stop of this.#waiting) {
      if (this.#waiting.size <= count) return;
      this.#waiting.delete(stop);
      stop();
    }
  }

  /** Resolves once the worker is needed. */
  park(): Promise<void> {
    return new Promise((resolve) => void this.#parked.push(resolve));
  }

  /** A worker has got a task. If few still wait, we wake two, so that the claims double with each round trip in a burst. */
  gotTask(): void {
    if (this.#waiting.size >= waitingWorkersMax / 2) return;
    this.wakeOne();
    this.wakeOne();
  }

  wakeOne(): void {
    this.#parked.pop()?.();
  }
}
