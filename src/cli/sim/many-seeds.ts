/** Runs fresh seeds, in parallel if wanted, until one fails or the time is up. */
import { randomInt } from "node:crypto";
import { appendFileSync } from "node:fs";
import { availableParallelism } from "node:os";

import type { CommandContext } from "../context.ts";
import { type ExitCode, exitCodes } from "../failure.ts";
import type { LiveRegion } from "../terminal/live-region.ts";
import { count, counted, duration } from "../../platform/numbers.ts";
import { requireWritable, type SeedResult, summaryOf, verdict, warn } from "./reports.ts";
import { type SeedRunner, runnerFor } from "./runners.ts";
import type { SimOptions } from "./sim-options.ts";
import { seedsDefault } from "./sim.ts";
import { type SeedWorker, localWorker, childWorker } from "./worker.ts";

const progressMs = 500;
/** Without a terminal, progress is printed less often. */
const progressLogMs = 30_000;
/** Maximum number of failures in the final report. Each was already printed when it happened. */
const listedMax = 20;

export async function runManySeeds(context: CommandContext, options: SimOptions): Promise<ExitCode> {
  if (options.failures !== undefined) requireWritable(options.failures);
  const search = new SeedSearch(context, options);
  await search.run();
  return search.report();
}

class SeedSearch {
  readonly #context: CommandContext;
  readonly #options: SimOptions;
  readonly #runner: SeedRunner;
  readonly #tally = new Tally();
  readonly #live: LiveRegion;
  readonly #startedAt = performance.now();
  readonly #untilMs: number;
  readonly #seedsMax: number;
  readonly #workers: number;
  /** Random, so that every search covers new seeds. */
  readonly #first: number;
  #begun = 0;

  constructor(context: CommandContext, options: SimOptions) {
    const { minutes, hours = (minutes ?? Number.POSITIVE_INFINITY) / 60 } = options;
    const isTimed = minutes !== undefined || options.hours !== undefined || options.soak === true;
    this.#context = context;
    this.#options = options;
    this.#runner = runnerFor(options);
    this.#live = context.liveRegion("err");
    this.#untilMs = hours * 3_600_000;
    this.#seedsMax = isTimed ? Number.POSITIVE_INFINITY : (options.seeds ?? seedsDefault);
    this.#workers = options.workers ?? (isTimed ? availableParallelism() : 1);
    this.#first = options.first ?? randomInt(2 ** 47);
  }

  get #elapsedMs(): number {
    return performance.now() - this.#startedAt;
  }

  async run(): Promise<void> {
    const { interrupts } = this.#context;
    warn(this.#context, this.#runner.warnings);
    if (!this.#context.json)
      this.#context.printers.err.line(`Seeds from ${this.#first} on, ${this.#workers} at a time.`);
    const workers = Array.from({ length: this.#workers }, () =>
      this.#workers === 1 ? localWorker(this.#runner, interrupts) : childWorker(this.#options, interrupts),
    );
    const timer = setInterval(() => this.#showProgress(), this.#live.isWatched ? progressMs : progressLogMs);
    try {
      await Promise.all(workers.map(async (worker) => this.#keepBusy(worker)));
    } finally {
      clearInterval(timer);
      this.#live.erase();
      for (const worker of workers) worker.close();
    }
  }

  async #keepBusy(worker: SeedWorker): Promise<void> {
    while (!this.#isOver) {
      // After the highest seed comes 0.
      const seed = Number(BigInt.asUintN(53, BigInt(this.#first) + BigInt(this.#begun)));
      this.#begun += 1;
      // oxlint-disable-next-line no-await-in-loop -- each worker runs one seed after the other
      const result = await worker.run(seed);
      if (result === undefined) return;
      this.#tally.add(result);
      if (result.failure !== undefined) this.#tellFailure(result);
    }
  }

  /** A search with a fixed number of seeds ends at the first failure. */
  get #isOver(): boolean {
    const isEnough = this.#seedsMax < Number.POSITIVE_INFINITY && this.#tally.failures.length > 0;
    // Starting the workers may use up a short time, and no seed at all would look like a pass.
    const isLate = (this.#begun > 0 && this.#elapsedMs >= this.#untilMs) || this.#begun >= this.#seedsMax;
    return isEnough || isLate || this.#context.interrupts.aborted;
  }

  /** Written at once, so that a killed search loses no failures. */
  #tellFailure(result: SeedResult): void {
    const { failures } = this.#options;
    const replay = this.#runner.replay(result.seed);
    if (!this.#context.json)
      for (const line of verdict(result, this.#context.printers.err.paint, replay)) this.#live.print(line);
    if (failures !== undefined) appendFileSync(failures, `${JSON.stringify(summaryOf(result, replay))}\n`);
  }

  #showProgress(): void {
    const of = this.#seedsMax === Number.POSITIVE_INFINITY ? "" : ` of ${count(this.#seedsMax)}`;
    const line = `${count(this.#tally.seeds)}${of} seeds, ${this.#pace()}, ${counted(this.#tally.failures.length, "failure")}`;
    if (this.#live.isWatched) this.#live.draw([line]);
    else if (!this.#context.json) this.#context.printers.err.line(line);
  }

  #pace(): string {
    const simulatedSeconds = this.#tally.counts?.simulatedSeconds ?? 0;
    const perSecond = Math.round((simulatedSeconds * 1000) / this.#elapsedMs);
    return `${count(Math.round(simulatedSeconds))} simulated seconds in ${duration(this.#elapsedMs)} (${count(perSecond)} a second)`;
  }

  report(): ExitCode {
    const { out } = this.#context.printers;
    const { seeds, failures, counts, hash, violated } = this.#tally;
    const interrupted = this.#context.interrupts.aborted;
    const sign = failures.length === 0 ? out.paint("green", "✔") : out.paint("red", "✖");
    const summary = {
      seeds,
      first: this.#first,
      workers: this.#workers,
      counts,
      violated,
      failures: failures.map((result) => summaryOf(result, this.#runner.replay(result.seed))),
      hash,
      milliseconds: Math.round(this.#elapsedMs),
      interrupted,
    };
    this.#context.result(summary, [
      `${sign} ${counted(seeds, "seed")} from ${this.#first} on${interrupted ? " until Ctrl-C" : ""}: ${counted(failures.length, "failure")}`,
      ...Object.entries(violated).map(
        ([invariant, times]) => `  ${invariant} is violated in ${counted(times, "run")}`,
      ),
      ...failures.slice(0, listedMax).map(({ seed }) => `  ${this.#runner.replay(seed)}`),
      `  ${this.#pace()}; hash ${hash}`,
      ...(counts === undefined ? [] : this.#runner.countLines(counts).map((line) => `  ${line}`)),
    ]);
    if (failures.length > 0) return exitCodes.failed;
    return interrupted && this.#options.soak !== true ? exitCodes.interrupted : exitCodes.ok;
  }
}

/** Sums up the results of many seeds. */
class Tally {
  seeds = 0;
  readonly failures: SeedResult[] = [];
  readonly #counts: Record<string, number> = {};
  #hash = 0n;

  add(result: SeedResult): void {
    this.seeds += 1;
    for (const [what, value] of Object.entries<number>({ ...result.counts }))
      this.#counts[what] = (this.#counts[what] ?? 0) + value;
    this.#hash ^= BigInt(`0x${result.hash}`);
    if (result.failure !== undefined) this.failures.push(result);
  }

  /** Sums over all runs; undefined before the first. */
  get counts(): SeedResult["counts"] | undefined {
    return this.seeds === 0 ? undefined : (this.#counts as unknown as SeedResult["counts"]);
  }

  /** Combines the hashes of all runs, independent of their order. */
  get hash(): string {
    return this.#hash.toString(16).padStart(16, "0");
  }

  /** The number of violations per invariant, highest first. */
  get violated(): Readonly<Record<string, number>> {
    const counts = new Map<string, number>();
    for (const { failure } of this.failures)
      if (failure !== undefined) counts.set(failure.invariant, (counts.get(failure.invariant) ?? 0) + 1);
    return Object.fromEntries([...counts].toSorted(([, a], [, b]) => b - a));
  }
}
