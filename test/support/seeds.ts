/**
 * How many seeds randomized tests run. Continuous integration sets `QUORATE_SEEDS=all`, or `quarter` if its machine is slow.
 * Without it, `npm test` runs the first quarter of the seeds and a third of the scenarios, to be quick.
 */
export const playsAllSeeds: boolean = process.env["QUORATE_SEEDS"] === "all";
export const playsAllScenarios: boolean = playsAllSeeds || process.env["QUORATE_SEEDS"] === "quarter";

/** All of them, or the first quarter. */
export function someOf<Seed>(all: readonly Seed[]): readonly Seed[] {
  return playsAllSeeds ? all : all.slice(0, Math.ceil(all.length / 4));
}

/** The seeds from 1 to `count`, or the first quarter. */
export function seedsTo(count: number): readonly number[] {
  return someOf(Array.from({ length: count }, (_, at) => at + 1));
}
