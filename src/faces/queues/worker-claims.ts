/**
 * The claims of one worker of `work`. It can send the next claim together with an acknowledgement, so that both share one round trip
 * and one sync. The session keeps them in order, so the worker does not hold two tasks unless the acknowledgement fails.
 */
import { limits } from "../../core/limits.ts";
import { controllerUnder } from "../../platform/signals.ts";
import type { Json } from "../../state/index.ts";
import type { HeldTask } from "./held-task.ts";
import type { IdleWorkers } from "./idle-workers.ts";
import type { OnWait } from "./task-claim.ts";

/** The options with which a worker claims its next task. */
export interface Want {
  readonly ttlMs: number;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export type ClaimTask<V extends Json> = (want: Want, onWait: OnWait) => Promise<HeldTask<V> | undefined>;

const ignore = (): undefined => {};

export class WorkerClaims<V extends Json> {
  /** Set when a claim was stopped because enough other workers wait. Resolves once this one is needed. */
  parked: Promise<void> | undefined;
  readonly #end: AbortController;
  readonly #claim: () => Promise<HeldTask<V> | undefined>;
  #ahead: Promise<HeldTask<V> | undefined> | undefined;

  constructor({ ttlMs, signal }: Omit<Want, "timeoutMs">, claim: ClaimTask<V>, idle: IdleWorkers) {
    this.#end = controllerUnder(signal);
    const want = { ttlMs, signal: this.#end.signal, timeoutMs: limits.callTimeoutMsMax };
    const onWait: OnWait = (stop) =>
      idle.waits(() => {
        this.parked = idle.park();
        stop();
      });
    this.#claim = () => claim(want, onWait);
  }

  next(): Promise<HeldTask<V> | undefined> {
    const ahead = this.#ahead;
    this.#ahead = undefined;
    return ahead ?? this.#claim();
  }

  /** Starts the claim that `next` returns. */
  claimAhead(): void {
    if (this.#end.signal.aborted) return;
    this.#ahead = this.#claim();
    this.#ahead.catch(ignore);
  }

  /** Returns a task that was claimed ahead. */
  async end(): Promise<void> {
    this.#end.abort();
    const task = await this.#ahead?.catch(ignore);
    if (task?.isEnding === false) await task.decline();
  }
}
