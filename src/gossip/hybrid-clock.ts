/**
 * Hybrid logical clock (Kulkarni and others, "Logical Physical Clocks", 2014). Timestamps are close to the time of day,
 * and higher than all that the writer has seen. So a write replaces what its writer had read, even if clocks differ.
 */
import { limits, type Micros } from "../core/index.ts";

/** Milliseconds since 2024 in the upper 41 bits, a counter in the lower 12: always an integer below 2^53. */
const epochMs = 1_704_067_200_000;
const countsPerMs = 4096;
/** For clocks that say 2093 or later. It leaves room for later writes. */
const latestStamp: number = 2 ** 53 - 2 ** 32;
/** A peer may advance our clock by `clockAheadMsMax`, and the time of day may then step back by as much. */
const setBackMsMax = 2 * limits.clockAheadMsMax;

export function stampAt(wall: Micros): number {
  const stamp = Math.max(0, Math.floor(wall / 1000) - epochMs) * countsPerMs;
  return Math.min(latestStamp, stamp);
}

/** False if the counter is not 0: then the timestamp was derived from another one, not read from a clock. */
export function isOfClock(stamp: number): boolean {
  return stamp % countsPerMs === 0;
}

export class HybridClock {
  #last = 0;

  /** For a write that replaces one with the timestamp `replaced`; 0 if there is none. */
  next(wall: Micros, replaced: number): number {
    // The time of day was far ahead, and has been corrected (G15).
    if (this.#last > stampAt(wall) + setBackMsMax * countsPerMs) this.#last = 0;
    this.#last = Math.max(this.#last + 1, stampAt(wall));
    // Exceed a timestamp from the far future for this write only, and keep our own clock.
    return Math.max(this.#last, replaced + 1);
  }

  /** Advances the clock past a peer's timestamp. False if that is too far ahead to be right: then it is ignored. */
  observe(stamp: number, wall: Micros): boolean {
    if (stamp > stampAt(wall) + limits.clockAheadMsMax * countsPerMs) return false;
    this.#last = Math.max(this.#last, stamp);
    return true;
  }
}
