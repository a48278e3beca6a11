/** Closed-loop load: each of a fixed number of callers sends its next request when the last one is answered. */

export interface LoadResult {
  readonly seconds: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** Of the process that made the load, in percent of one core. */
  readonly clientCpuPercent: number;
}

export interface Turn {
  readonly callers: number;
  readonly seconds: number;
}

/** Many callers and a single one run different code in a server, so we warm up both. A single caller needs seconds for that. */
export const warmUps = [
  { callers: 64, seconds: 10 },
  { callers: 1, seconds: 5 },
] as const;

/** Latencies in milliseconds, in a typed array, so that recording one allocates no object. */
class Latencies {
  #values = new Float64Array(1 << 16);
  #count = 0;

  add(ms: number): void {
    if (this.#count === this.#values.length) {
      const grown = new Float64Array(this.#values.length * 2);
      grown.set(this.#values);
      this.#values = grown;
    }
    this.#values[this.#count++] = ms;
  }

  /** Each fraction is from 0 to 1: 0.5 gives the median. */
  quantiles(fractions: readonly number[]): number[] {
    const sorted = this.#values.subarray(0, this.#count).sort();
    return fractions.map(
      (fraction) => sorted[Math.min(sorted.length - 1, Math.floor(fraction * sorted.length))] ?? Number.NaN,
    );
  }
}

/** Runs `callers` loops of `call(caller, request)` for `seconds`. The first call that fails ends them all, and we reject with its error. */
export async function runClosedLoop(
  options: Turn & {
    readonly call: (caller: number, request: number) => Promise<unknown>;
  },
): Promise<LoadResult> {
  const latencies = new Latencies();
  let operations = 0;
  const errors: unknown[] = [];
  const cpuBefore = process.cpuUsage();
  const startedAt = performance.now();
  const endsAt = startedAt + options.seconds * 1000;

  const loop = async (caller: number): Promise<void> => {
    for (let request = 0; errors.length === 0 && performance.now() < endsAt; request++) {
      const sentAt = performance.now();
      try {
        await options.call(caller, request);
        latencies.add(performance.now() - sentAt);
        operations += 1;
      } catch (error) {
        errors.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: options.callers }, (_, caller) => loop(caller)));
  if (errors.length > 0) throw errors[0];

  const elapsedMs = performance.now() - startedAt;
  const cpu = process.cpuUsage(cpuBefore);
  const [p50Ms, p99Ms, maxMs] = latencies.quantiles([0.5, 0.99, 1]) as [number, number, number];
  return {
    seconds: elapsedMs / 1000,
    perSecond: (operations / elapsedMs) * 1000,
    p50Ms,
    p99Ms,
    maxMs,
    clientCpuPercent: (cpu.user + cpu.system) / 10 / elapsedMs,
  };
}
