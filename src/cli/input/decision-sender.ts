/** Proposes decisions in their order, with limited concurrency, and records the outcome of each. */
import { createHistogram, performance } from "node:perf_hooks";

import { QuorateError } from "../../core/errors.ts";
import type { FileDecision } from "./decisions.ts";
import type { Json } from "../../state/index.ts";

export interface DecisionSenderOptions {
  readonly decisions: Iterable<FileDecision> & { readonly length: number };
  /** How many are in flight at a time. */
  readonly concurrency: number;
  /** Resolves once the value is decided. Calls are in file order. */
  readonly propose: (value: Json, requestId: string | undefined) => Promise<unknown>;
  /** Called after each decision. */
  readonly onDecided?: (sender: DecisionSender) => void;
}

/** A decision that was refused or not answered. */
export interface Undecided {
  readonly decision: FileDecision;
  readonly error: unknown;
}

export interface Latencies {
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export class DecisionSender {
  readonly #options: DecisionSenderOptions;
  /** In microseconds. */
  readonly #latencies = createHistogram();
  /** May or may not be decided. */
  readonly unknown: Undecided[] = [];
  /** Certainly not decided. */
  readonly failed: Undecided[] = [];
  readonly #decisions: Iterator<FileDecision>;
  readonly total: number;
  decided = 0;
  /** Sent and not answered yet. */
  inFlight = 0;
  /** Never sent. */
  notSent: number;
  #isStopped = false;

  constructor(options: DecisionSenderOptions) {
    this.#options = options;
    this.#decisions = options.decisions[Symbol.iterator]();
    this.total = options.decisions.length;
    this.notSent = this.total;
  }

  /** Call it once, after `run`: the first line that is not known to be decided. */
  firstOpenLine(): number | undefined {
    const lines = [...this.unknown, ...this.failed].map(({ decision }) => decision.line);
    if (lines.length > 0) return Math.min(...lines);
    const next = this.notSent > 0 ? this.#decisions.next() : undefined;
    return next === undefined || next.done === true ? undefined : next.value.line;
  }

  /** Each within 0.1 % of the true value. */
  get latencies(): Latencies {
    const { count, max } = this.#latencies;
    const [p50, p99] = [this.#latencies.percentile(50), this.#latencies.percentile(99)];
    return { count, p50Ms: p50 / 1000, p99Ms: p99 / 1000, maxMs: max / 1000 };
  }

  /**
   * Sends all of them; rejects only if reading them fails. After a failed call it only waits for those in flight: after one time-out,
   * each of the others would probably time out as well.
   */
  async run(signal: AbortSignal): Promise<void> {
    const workers = Math.min(this.#options.concurrency, this.total);
    await Promise.all(Array.from({ length: workers }, async () => this.#work(signal)));
  }

  async #work(signal: AbortSignal): Promise<void> {
    while (this.notSent > 0 && !this.#isStopped && !signal.aborted) {
      const next = this.#decisions.next();
      if (next.done === true) return;
      this.notSent -= 1;
      // oxlint-disable-next-line no-await-in-loop -- each worker sends one at a time
      await this.#send(next.value);
    }
  }

  async #send(decision: FileDecision): Promise<void> {
    const { propose, onDecided } = this.#options;
    const startedAtMs = performance.now();
    this.inFlight += 1;
    try {
      await propose(decision.value, decision.id);
      this.decided += 1;
      this.#latencies.record(Math.ceil((performance.now() - startedAtMs) * 1000) || 1);
    } catch (error) {
      this.#isStopped = true;
      const isKnown = error instanceof QuorateError && error.outcome === "notDone";
      (isKnown ? this.failed : this.unknown).push({ decision, error });
      return;
    } finally {
      this.inFlight -= 1;
    }
    onDecided?.(this);
  }
}
