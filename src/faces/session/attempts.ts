/** Retries idempotent requests until they succeed or time out. */
import type { Refusal } from "../../core/boundary.ts";
import type { QuorateError } from "../../core/errors.ts";
import type { Cancel, Lost } from "../../net/gateway.ts";
import type { FaceClock, FaceTimer } from "../../platform/face-clock.ts";
import { abortedError, asUnknownOutcome, errorForCall, rejection, unansweredError } from "../call.ts";
import type { CheckedWait } from "../options.ts";
import { retryDelayMs } from "./retransmitter.ts";
import { Waiter, type Waiters } from "../waiters.ts";

/** The time that we leave for the answer to the last retry of a change: a quarter of the timeout, at most this. */
const lastAnswerMsMax = 500;

/** A request that is repeated, with back-off, until it succeeds or its deadline passes. */
export class Attempt<T> extends Waiter {
  readonly #owner: Attempts;
  readonly #start: (attempt: Attempt<T>) => Cancel;
  readonly #resolve: (value: T) => void;
  readonly #reject: (error: QuorateError) => void;
  #cancel: Cancel | undefined;
  #timer: FaceTimer | undefined;
  #backOffMs: number = retryDelayMs.backOffMin;
  #settled = false;
  lastRetryAtMs: number = Number.POSITIVE_INFINITY;
  refusal: Refusal | undefined = undefined;
  /** Makes the error for a missed deadline. Default: one whose outcome is `notDone`. */
  whenLate: (() => QuorateError) | undefined = undefined;
  /**
   * Set for requests that change something: whether the change may have begun. Then every error has outcome `unknown`.
   */
  hasBegun: (() => boolean) | undefined = undefined;

  constructor(
    owner: Attempts,
    start: (attempt: Attempt<T>) => Cancel,
    resolve: (value: T) => void,
    reject: (error: QuorateError) => void,
  ) {
    super();
    this.#owner = owner;
    this.#start = start;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  start(): void {
    this.#timer = undefined;
    if (this.#settled) return;
    const cancel = this.#start(this);
    if (this.#settled) cancel();
    else this.#cancel = cancel;
  }

  again(refusal: Refusal | undefined): void {
    if (this.#settled) return;
    this.refusal = refusal;
    const { clock } = this.#owner;
    // A change that was only refused is known not to be done. A retry that is unanswered at the deadline would make that unknown.
    const leftMs =
      this.hasBegun?.() === false ? this.lastRetryAtMs - clock.nowMs() : Number.POSITIVE_INFINITY;
    if (leftMs <= 0) return;
    const delayMs = Math.min(leftMs, this.#backOffMs * (0.75 + clock.random() / 2));
    this.#backOffMs = Math.min(this.#backOffMs * 2, retryDelayMs.backOffMax);
    this.#timer = clock.after(delayMs, () => this.start());
  }

  /** There is a new leader or agent. Ends the back-off, if it is in one. */
  retryNow(): void {
    if (this.refusal?.kind === "notLeader") this.refusal = undefined;
    if (this.#timer === undefined) return;
    this.#timer.clear();
    this.#backOffMs = retryDelayMs.backOffMin;
    this.start();
  }

  /** No answer came: retries, unless the request was denied. */
  lost({ denied }: Lost): void {
    if (denied === undefined) this.again(undefined);
    else this.fail(denied);
  }

  succeed(value: T): void {
    if (this.#settled) return;
    this.#end();
    this.#resolve(value);
  }

  fail(error: QuorateError): void {
    if (this.#settled) return;
    this.#end();
    const hint = "It may have begun and may still take effect: check the current state before you try again.";
    this.#reject(this.hasBegun?.() === true ? (asUnknownOutcome(error, hint) as QuorateError) : error);
  }

  override expire(): void {
    this.fail(this.whenLate?.() ?? this.#owner.noAnswer(this.refusal));
  }

  override aborted(): void {
    this.fail(abortedError(this.hasBegun?.() === true ? "unknown" : "notDone"));
  }

  #end(): void {
    this.#settled = true;
    this.#timer?.clear();
    this.#cancel?.();
    this.#owner.waiters.remove(this);
  }
}

export class Attempts {
  readonly clock: FaceClock;
  readonly waiters: Waiters;
  #closed: QuorateError | undefined;

  constructor(clock: FaceClock, waiters: Waiters) {
    this.clock = clock;
    this.waiters = waiters;
  }

  get isClosed(): boolean {
    return this.#closed !== undefined;
  }

  /** Once this is closed, throws the error that calls reject with. */
  requireOpen(): void {
    if (this.#closed !== undefined) throw errorForCall(this.#closed, "notDone", undefined);
  }

  /** Runs `start`, and repeats it whenever its `Attempt` asks for that, until it settles. */
  attempt<T>(start: (attempt: Attempt<T>) => Cancel, { timeoutMs, signal }: CheckedWait): Promise<T> {
    if (this.#closed !== undefined) return rejection(errorForCall(this.#closed, "notDone", undefined));
    if (signal?.aborted === true) return rejection(abortedError("notDone"));
    return new Promise((resolve, reject) => {
      const attempt = new Attempt<T>(this, start, resolve, reject);
      const nowMs = this.clock.nowMs();
      attempt.deadlineMs = nowMs + timeoutMs;
      attempt.lastRetryAtMs = attempt.deadlineMs - Math.min(timeoutMs / 4, lastAnswerMsMax);
      attempt.signal = signal;
      this.waiters.add(attempt, nowMs);
      attempt.start();
    });
  }

  /** There is a new leader or agent, so the reason for a back-off may be gone. */
  interrupted(): void {
    for (const waiter of this.waiters.toArray()) if (waiter instanceof Attempt) waiter.retryNow();
  }

  /** Rejects all attempts, and all later ones, with `error` as the reason. */
  close(error: QuorateError): void {
    this.#closed = error;
    for (const waiter of this.waiters.toArray()) {
      if (waiter instanceof Attempt) waiter.fail(errorForCall(error, "notDone", undefined));
    }
  }

  /** The error of an attempt whose deadline has passed. */
  noAnswer(_refusal: Refusal | undefined): QuorateError {
    return unansweredError("TIMEOUT", "notDone");
  }
}
