/** The calls that a client makes in one tick of the event loop. They are sent together at its end, or in parts. */
import { assert } from "../../core/assert.ts";
import { batchPartMin } from "../../net/gateway.ts";
import type { FaceClock } from "../../platform/face-clock.ts";
import type { Burst } from "./backlog-timeout.ts";

export class Tick {
  /** A flush is scheduled, and will call `end`. */
  isOpen = false;
  #burst: Burst | undefined;
  /** A quarter of the calls of the last tick, but not too few: see `Gateway.prefersParts`. */
  #partSize = batchPartMin;
  #callCount = 0;
  #lastCallCount = 0;
  #partStart = 0;
  #deferred: (() => void) | undefined;

  burstAt(nowMs: number): Burst {
    return (this.#burst ??= { endMs: nowMs });
  }

  /** Whether this tick, or the last one with calls, has at least so many. */
  hasCalls(count: number): boolean {
    return this.#callCount >= count || this.#lastCallCount >= count;
  }

  /** How many more calls complete the next part. */
  get missingForPart(): number {
    return this.#partStart + this.#partSize - this.#callCount;
  }

  /** Counts calls. True: they complete a part. */
  add(callCount: number): boolean {
    this.#callCount += callCount;
    if (this.missingForPart > 0) return false;
    this.#partStart = this.#callCount;
    return true;
  }

  /** Calls `run` before the next command, or else at the end. So commands that are gathered elsewhere keep their order. */
  defer(run: () => void): void {
    assert(this.isOpen, "the tick has an end");
    this.runDeferred();
    this.#deferred = run;
  }

  runDeferred(): void {
    const run = this.#deferred;
    this.#deferred = undefined;
    run?.();
  }

  end(clock: FaceClock): void {
    this.runDeferred();
    this.isOpen = false;
    // The burst ends now, not with our last call: other handles may have used the rest of this tick.
    if (this.#burst !== undefined) this.#burst.endMs = clock.nowMs();
    this.#burst = undefined;
    this.#partSize = Math.max(batchPartMin, Math.ceil(this.#callCount / 4));
    if (this.#callCount > 0) this.#lastCallCount = this.#callCount;
    this.#callCount = this.#partStart = 0;
  }
}
