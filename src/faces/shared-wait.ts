/**
 * The callers of one host that wait for the same event, such as the end of a gate's action. They share one watch, and take turns
 * to poll. A poll lets the state machine notice the time; if that changes anything, the news wakes all callers.
 */
import type { QuorateError } from "../core/errors.ts";
import type { Cancel } from "../net/gateway.ts";
import type { FaceClock, FaceTimer } from "../platform/face-clock.ts";
import { clockTickMs } from "./keep-alive.ts";
import type { Attempt } from "./session/attempts.ts";

export class SharedWait {
  /** The watch sees the news after this log index. */
  readonly after: number;
  readonly #clock: FaceClock;
  readonly #onEmpty: () => void;
  /** Oldest first. An attempt leaves when it settles. */
  readonly #waiting = new Set<Attempt<void>>();
  #timer: FaceTimer | undefined;
  #dueAtMs = Number.POSITIVE_INFINITY;
  #isPolling = false;

  constructor(clock: FaceClock, after: number, onEmpty: () => void) {
    this.after = after;
    this.#clock = clock;
    this.#onEmpty = onEmpty;
  }

  /** Settles the attempt when its caller must ask again. Some caller will poll within `pollMs`. */
  add(attempt: Attempt<void>, pollMs: number): Cancel {
    this.#waiting.add(attempt);
    this.#isPolling = false;
    this.#pollWithin(pollMs);
    return () => {
      this.#waiting.delete(attempt);
      if (this.#waiting.size > 0) return;
      this.#timer?.clear();
      this.#onEmpty();
    };
  }

  /** The watch has news, or has failed. `CLOSED` concerns only the handle that watched, so the others ask again. */
  wakeAll(error?: QuorateError): void {
    for (const attempt of this.#waiting) {
      if (error?.code === "DENIED") attempt.fail(error);
      else attempt.succeed();
    }
  }

  #pollWithin(delayMs: number): void {
    const dueAtMs = this.#clock.nowMs() + delayMs;
    if (this.#dueAtMs <= dueAtMs) return;
    this.#timer?.clear();
    this.#dueAtMs = dueAtMs;
    this.#timer = this.#clock.after(delayMs, () => this.#poll());
  }

  #poll(): void {
    // The last poll's caller has not come back. The group may be down or refuse us, and each caller must find that out.
    if (this.#isPolling) return this.wakeAll();
    this.#isPolling = true;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    this.#pollWithin(clockTickMs);
    const [first] = this.#waiting;
    first?.succeed();
  }
}
