/**
 * Decides when a session sends its commands again: after a refusal (with back-off), after an answer that is out of
 * order (an earlier command was lost), and when no answer comes (a slow timer). All delays are jittered, so that
 * clients that were refused together do not return together.
 */
import type { FaceClock, FaceTimer } from "../../platform/face-clock.ts";

export const retryDelayMs = {
  silenceMin: 250,
  silenceMax: 2_000,
  backOffMin: 10,
  backOffMax: 500,
} as const;

/** `guess`: a command that was sent twice was out of order. That may be its first copy, while the last one is on its way and in order. */
type RewindCause = "refused" | "outOfOrder" | "guess";

export class Retransmitter {
  readonly #clock: FaceClock;
  /** Sends everything from this sequence number on. `isGuess`: nothing proves that a command was lost. */
  readonly #retransmit: (from: number, isGuess: boolean) => void;
  /** Whether any command is unanswered. */
  readonly #isWaiting: () => boolean;
  /** Called by the slow timer if answers did come. */
  readonly #whileBusy: (() => void) | undefined;
  #silenceTimer: FaceTimer | undefined;
  #silenceMs: number = retryDelayMs.silenceMin;
  #heardSince = false;
  #backOffTimer: FaceTimer | undefined;
  #backOffMs: number = retryDelayMs.backOffMin;
  #rewindFrom: number | undefined;
  #rewindMs = Number.NEGATIVE_INFINITY;
  #rewindCause: RewindCause = "refused";

  constructor(
    clock: FaceClock,
    retransmit: (from: number, isGuess: boolean) => void,
    isWaiting: () => boolean,
    whileBusy?: () => void,
  ) {
    this.#clock = clock;
    this.#retransmit = retransmit;
    this.#isWaiting = isWaiting;
    this.#whileBusy = whileBusy;
  }

  /** While true, do not send new commands: they would arrive out of order. */
  get isBackingOff(): boolean {
    return this.#rewindFrom !== undefined;
  }

  get isWatching(): boolean {
    return this.#silenceTimer !== undefined;
  }

  /** Starts the timer that notices when no answer comes. */
  watch(): void {
    if (this.#silenceTimer !== undefined) return;
    this.#heardSince = false;
    this.#silenceTimer = this.#clock.after(this.#jittered(this.#silenceMs), () => this.#silence());
  }

  /** Call this for every answer. Returns true if new commands may be sent again. */
  answered(): boolean {
    this.#heardSince = true;
    this.#silenceMs = retryDelayMs.silenceMin;
    // An answer suggests that commands arrive in order again. If they don't, the slow timer resends them.
    if (this.#rewindFrom === undefined || this.#rewindCause === "refused") return false;
    this.cancelRewind();
    return true;
  }

  /** Sends everything from sequence `from` on again, after a back-off. */
  rewind(from: number, cause: RewindCause): void {
    if (this.#rewindFrom === undefined) {
      const nowMs = this.#clock.nowMs();
      // Only time without refusals resets the back-off. Answers to other commands do not: an overloaded leader still
      // sends many.
      if (nowMs - this.#rewindMs > 2 * retryDelayMs.backOffMax) this.#backOffMs = retryDelayMs.backOffMin;
      this.#rewindMs = nowMs;
      this.#rewindFrom = from;
      this.#rewindCause = cause;
      this.#backOffTimer = this.#clock.after(this.#jittered(this.#backOffMs), () => this.#rewindNow());
      this.#backOffMs = Math.min(this.#backOffMs * 2, retryDelayMs.backOffMax);
      return;
    }
    this.#rewindFrom = Math.min(this.#rewindFrom, from);
    if (cause === "refused" || this.#rewindCause === "guess") this.#rewindCause = cause;
  }

  /** Call this when a waiting rewind is out of date: after a reconnect, or in a new session. */
  cancelRewind(): void {
    this.#rewindFrom = undefined;
    this.#backOffTimer?.clear();
    this.#backOffTimer = undefined;
  }

  close(): void {
    this.cancelRewind();
    this.#silenceTimer?.clear();
    this.#silenceTimer = undefined;
  }

  #rewindNow(): void {
    const from = this.#rewindFrom ?? 0;
    this.cancelRewind();
    this.#retransmit(from, this.#rewindCause === "guess");
  }

  #silence(): void {
    this.#silenceTimer = undefined;
    if (!this.#isWaiting()) return;
    if (this.#heardSince) this.#whileBusy?.();
    else if (this.#rewindFrom === undefined) {
      this.#silenceMs = Math.min(this.#silenceMs * 2, retryDelayMs.silenceMax);
      this.#retransmit(0, true);
    }
    this.watch();
  }

  /** Between 75 % and 125 % of the delay. */
  #jittered(delayMs: number): number {
    return delayMs * (0.75 + this.#clock.random() / 2);
  }
}
