/**
 * Votes on a number. We trim the weight `outliers` at each end, and take the midpoint of the remaining range. So if at most
 * that weight is wrong or lies, the outcome is within the range of the correct voters. Maximal trimming gives the median.
 */
import type { Ballots, Electorate } from "./ballots.ts";
import { numberAt, stepsOf, type Measurement } from "./scale.ts";

export type Middle = {
  readonly value: number;
  /** The lowest and the highest number that were not left out. */
  readonly low: number;
  readonly high: number;
  /** Voters whose numbers are lower or higher than that. */
  readonly leftOut: readonly string[];
};

interface Said {
  readonly voter: string;
  readonly steps: number;
  readonly weight: number;
}

/** Undefined if too little was cast to leave out the outliers. */
export function middleOf(
  { number: scale, outliers }: Measurement,
  { weights }: Electorate,
  ballots: Ballots,
): Middle | undefined {
  const said: Said[] = [];
  let cast = 0;
  for (const [voter, weight] of weights) {
    const ballot = ballots.get(voter);
    const steps = ballot !== undefined && "number" in ballot ? stepsOf(ballot.number, scale) : undefined;
    if (steps === undefined) continue;
    said.push({ voter, steps, weight });
    cast += weight;
  }
  const out = outliers ?? Math.floor((cast - 1) / 2);
  if (cast <= 2 * out || cast === 0) return undefined;
  said.sort((a, b) => a.steps - b.steps);
  const [low, high] = [firstBeyond(said, out), firstBeyond(said.toReversed(), out)];
  return {
    value: numberAt(halfToEven(low + high), scale),
    low: numberAt(low, scale),
    high: numberAt(high, scale),
    leftOut: said
      .filter(({ steps }) => steps < low || steps > high)
      .map(({ voter }) => voter)
      .toSorted(),
  };
}

/** The first number, in steps, at which the cumulative weight exceeds `out`. */
function firstBeyond(said: readonly Said[], out: number): number {
  let weight = 0;
  return said.find((one) => (weight += one.weight) > out)!.steps;
}

/** Halves an integer, rounding half to even. */
function halfToEven(sum: number): number {
  const half = Math.floor(sum / 2);
  return sum % 2 !== 0 && half % 2 !== 0 ? half + 1 : half;
}
