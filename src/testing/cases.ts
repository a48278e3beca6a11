/** Shared by all suites: registering tests with any runner, seeds, and requirements. */
import { Prng, shown } from "../core/index.ts";

/**
 * Registers a test: `test` of `node:test`, Vitest, Jest or Bun, or `it` of Mocha. A test fails if its promise rejects.
 * Most take milliseconds, none more than a few seconds.
 */
export type TestFunction = (name: string, run: () => Promise<void>) => unknown;

/** Thrown when the tested implementation does not meet a requirement. The message says which. */
export class UnmetRequirement extends Error {
  override readonly name = "UnmetRequirement";
}

/** Throws {@link UnmetRequirement} if `holds` is false. */
export function demand(holds: boolean, what: string): asserts holds {
  if (!holds) throw new UnmetRequirement(what);
}

/** The random seeds with which each test runs. */
export interface Seeds {
  /** Number of seeds. Default 10. */
  readonly seeds?: number;
  /** The first seed; the others follow it. Default 1. A failure says which seed to use here. */
  readonly seed?: number;
}

/** Runs a test once per seed. A failure names its seed, and the same seed always gives the same random values. */
export async function forSeeds(
  { seeds = 10, seed: first = 1 }: Seeds,
  run: (prng: Prng) => Promise<void> | void,
): Promise<void> {
  demand(seeds > 0, `\`seeds\` is ${shown(seeds)}, so nothing would be tested`);
  demand(Number.isInteger(first), `\`seed\` is ${shown(first)}, not a whole number`);
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      // oxlint-disable-next-line no-await-in-loop -- the first failure counts
      await run(new Prng(seed));
    } catch (cause) {
      const message = cause instanceof Error ? cause.message : shown(cause);
      throw new UnmetRequirement(`${message} (seed ${seed})`, { cause });
    }
  }
}

const timeoutMs = 10_000;

/** Resolves once `holds`; after ten seconds it rejects with `what`. */
export async function eventually(holds: () => boolean, what: string): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  while (!holds()) {
    demand(performance.now() < endMs, `${what}: not within ${timeoutMs / 1000} s`);
    // oxlint-disable-next-line no-await-in-loop -- it waits for what others do
    await pause(1);
  }
}

export async function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}
