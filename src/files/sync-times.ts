/** Measures how long the recent syncs of a disk took. */
import { limits } from "../core/limits.ts";
import { Histogram } from "../platform/histogram.ts";

export interface SyncReport {
  /** Number of syncs in the report. */
  readonly count: number;
  readonly medianMs: number;
  /** One percent of the syncs took at least this long. */
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** A sync in progress. */
interface Sync {
  readonly startedAtMs: number;
}

export class SyncTimes {
  readonly #times = new Float64Array(limits.syncTimesMax);
  /** In the order of their start. */
  #underWay: Sync[] = [];
  /** All syncs since the agent started. */
  readonly histogram: Histogram = new Histogram();
  #count = 0;
  /** Cached until the next sync ends: every status has it, and sorting would double the cost of a status. */
  #report: SyncReport | undefined;
  #tell: (() => void) | undefined;

  /** Call it when a sync begins, and the returned function when it ends. Times must come from one monotonic clock. */
  begin(startedAtMs: number): (endedAtMs: number) => void {
    const sync = { startedAtMs };
    this.#underWay.push(sync);
    const tell = this.#tell;
    if (tell !== undefined) {
      this.#tell = undefined;
      tell();
    }
    return (endedAtMs) => {
      this.#underWay = this.#underWay.filter((other) => other !== sync);
      this.add(endedAtMs - startedAtMs);
    };
  }

  /** Calls `tell` once: now if a sync is in progress, otherwise when the next one begins. */
  whenSyncing(tell: () => void): void {
    if (this.#underWay.length > 0) tell();
    else this.#tell = tell;
  }

  /** Duration so far of the oldest sync in progress; 0 if there is none. */
  syncingMs(nowMs: number): number {
    const [oldest] = this.#underWay;
    return oldest === undefined ? 0 : nowMs - oldest.startedAtMs;
  }

  add(ms: number): void {
    this.#times[this.#count % this.#times.length] = ms;
    this.#count += 1;
    this.#report = undefined;
    this.histogram.add(ms);
  }

  /** Undefined before the first sync. */
  report(): SyncReport | undefined {
    if (this.#count > 0) this.#report ??= syncReport(this.#times.subarray(0, this.#count));
    return this.#report;
  }
}

/** `times`: in milliseconds, at least one. */
export function syncReport(times: Float64Array): SyncReport {
  const sorted = times.toSorted();
  /** Rounded to hundredths of a millisecond. */
  const at = (share: number): number =>
    Math.round((sorted[Math.floor(share * (sorted.length - 1))] ?? 0) * 100) / 100;
  return { count: sorted.length, medianMs: at(0.5), p99Ms: at(0.99), maxMs: at(1) };
}
