/**
 * The clock for the timestamps in the log. It starts from the wall clock and then follows the monotonic clock, so setting the
 * wall clock does not move it. It jumps only if the wall clock is far ahead. A no-op entry then tells the state machines, since
 * some count leases in logged time (R98). A no-op also follows a pause of the agent, because no client could renew its lease
 * meanwhile, and state machines don't count the time before a no-op.
 */
import type { Now } from "../core/index.ts";

/**
 * The clock jumps if the wall clock is ahead by more than this. That is rare: time synchronization corrects less than this in
 * hours. Only a machine that was suspended or a clock that was set is further off. A second does not matter to readers of
 * logged time, since the clocks of two leaders may differ by as much.
 */
const aheadMicrosMax = 1_000_000;

export class LeaderClock {
  #offset: number;
  /** `monotonic` and `paused` at the last command or no-op. */
  #stampedAt = 0;
  #paused = 0;

  /** Continues from `time`, the logged time of the last entry. */
  constructor(time: number, now: Now) {
    this.#offset = time - now.monotonic;
    this.stamp(now);
  }

  /** The timestamp for an entry appended now. */
  at(now: Now): number {
    return now.monotonic + this.#offset;
  }

  /** Like `at`, for commands. */
  stamp(now: Now): number {
    this.#stampedAt = now.monotonic;
    this.#paused = now.paused ?? 0;
    return this.at(now);
  }

  /**
   * Whether the clock must be set before the next command. Leases then count none of the time since the last command,
   * so we do it only for pauses that fill most of that time. Holders renew three times per TTL and survive shorter ones.
   */
  mustBeSet(now: Now): boolean {
    const wasPaused = 2 * ((now.paused ?? 0) - this.#paused) > now.monotonic - this.#stampedAt;
    return now.wall - this.at(now) > aheadMicrosMax || wasPaused;
  }

  /** Falls back to `time` if it is ahead of that. It runs on from there, so only `set` can make up the difference. */
  limitTo(time: number, now: Now): void {
    this.#offset = Math.min(this.#offset, time - now.monotonic);
  }

  /** Jumps to the wall clock, unless that is behind. Only for a no-op entry. */
  set(now: Now): void {
    this.#offset = Math.max(this.#offset, now.wall - now.monotonic);
    this.stamp(now);
  }
}
