/** The numbers that voters may name. We count in whole steps, because decimal fractions are inexact as floats. */

export type Scale = {
  readonly min: number;
  readonly max: number;
  readonly step: number;
  readonly unit?: string;
};

/** A question for a number. */
export type Measurement = {
  readonly number: Scale;
  /** The weight to trim at each end, for voters that are far off or lie. Default: as much as possible. */
  readonly outliers?: number;
};

const stepsMax = 1_000_000_000;

/** What is wrong with such a question; undefined if it is fine. */
export function measurementError({
  number: { min, max, step },
  outliers = 0,
}: Measurement): string | undefined {
  if (![min, max, step].every(Number.isFinite) || step <= 0 || max <= min)
    return "a vote on a number needs min < max and a step above 0";
  if (!Number.isSafeInteger(outliers) || outliers < 0) return "the outliers have to be a whole number from 0";
  const steps = (max - min) / step;
  if (steps > stepsMax) return `there are more than ${stepsMax} steps from min to max`;
  return isWhole(steps) ? undefined : "from min to max it has to be a whole number of steps";
}

/** Steps from `min`; undefined if the number is not on the scale. */
export function stepsOf(number: number, { min, max, step }: Scale): number | undefined {
  const steps = (number - min) / step;
  return number >= min && number <= max && isWhole(steps) ? Math.round(steps) : undefined;
}

/** The number `steps` steps above `min`, with as many decimals as `min` and `step` have. */
export function numberAt(steps: number, { min, step }: Scale): number {
  const decimals = Math.max(decimalsOf(min), decimalsOf(step));
  return Number((min + steps * step).toFixed(Math.min(decimals, 100)));
}

/** 0.3 is 2.9999999999999996 steps of 0.1. */
function isWhole(steps: number): boolean {
  return Math.abs(steps - Math.round(steps)) < 1e-6;
}

function decimalsOf(number: number): number {
  const [digits = "", exponent = "0"] = String(number).split("e");
  return Math.max(0, (digits.split(".")[1]?.length ?? 0) - Number(exponent));
}
