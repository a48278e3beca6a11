/**
 * The workers of one `work` call that have no task. Only a few wait at the group, because each of those writes to the log whenever
 * a delayed task is due, and the group notifies at most `queueWaitersMax`. The others are parked here until tasks come.
 */
import type { Cancel } from "../net/gateway.ts";

export const waitingWorkersMax = 16;

export class IdleWorkers {
  /** Oldest first. */
  readonly #waiting = new Set<() => void>();
  readonly #parked: (() => void)[] = [];

  /**
   * A worker waits at the group, until it cancels this. If too many do, we stop the oldest: the newest knows best when the next task
   * is due.
   */
  waits(stop: () => void): Cancel {
    this.#waiting.add(stop);
    if (this.#waiting.size > waitingWorkersMax) {
      const [oldest] = this.#waiting;
      this.#waiting.delete(oldest!);
      oldest!();
    }
    return () => this.#waiting.delete(stop);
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
