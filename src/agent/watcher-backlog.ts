/**
 * Slows a group's applying while its watchers wait to be served, because the history would otherwise drop what they still need.
 * The pause for each entry is limited, so that no crowd can stop the writers. Watchers that still can't follow get `COMPACTED`.
 */
import type { Clock } from "../driver/world.ts";

const microsPerEntry = 500;
const microsPerByte = 0.5;
/** Lease renewals wait this long, too. */
const pauseMicrosMax = 400_000;

export class WatcherBacklog {
  readonly #clock: Clock;
  /** The time that watchers may take for the entries since their last slice. */
  #earnedMicros = 0;
  #pausedUntil = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get pausesApplying(): boolean {
    return this.#pausedUntil > 0 && this.#clock.monotonic() < this.#pausedUntil;
  }

  applied(byteLength: number): void {
    this.#earnedMicros += Math.max(microsPerEntry, byteLength * microsPerByte);
  }

  /** A slice has ended before all were served. */
  remains(): void {
    if (this.#earnedMicros > 0)
      this.#pausedUntil = this.#clock.monotonic() + Math.min(this.#earnedMicros, pauseMicrosMax);
    this.#earnedMicros = 0;
  }

  cleared(): void {
    this.#earnedMicros = 0;
    this.#pausedUntil = 0;
  }
}
