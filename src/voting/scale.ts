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
export function measurementError({ number: scale, outliers = 0 }: Measurement): string | undefined {
  const { min, max, step } = scale;
  if (![min, max, step].every(Number.isFinite) || step <= 0 || max <= min)
    return "a vote on a number needs min < max and a step above 0";
  if (!Number.isSafeInteger(outliers) || outliers < 0) return "the outliers have to be a whole number from 0";
  if ((max - min) / step > stepsMax) return `there are more than ${stepsMax} steps from min to max`;
  return stepsOf(max, scale) === undefined
    ? "from min to max it has to be a whole number of steps"
    : undefined;
}

/** Steps from `min`; undefined if the number is not on the scale. */
export function stepsOf(number: number, scale: Scale): number | undefined {
  if (!(number >= scale.min && number <= scale.max)) return undefined;
  const exact = (number - scale.min) / scale.step;
  const steps = Math.round(exact);
  // 0.3 is 2.9999999999999996 steps of 0.1. Far from zero the error is larger, so we also compare the decimals.
  return Math.abs(exact - steps) < 1e-6 || numberAt(steps, scale) === number ? steps : undefined;
}

/** The number `steps` steps above `min`, with as many decimals as `min` and `step` have. */
export function numberAt(steps: number, { min, step }: Scale): number {
  const decimals = Math.max(decimalsOf(min), decimalsOf(step));
  return Number((min + steps * step).toFixed(Math.min(decimals, 100)));
}

function decimalsOf(number: number): number {
  const [digits = "", exponent = "0"] = String(number).split("e");
  return Math.max(0, (digits.split(".")[1]?.length ?? 0) - Number(exponent));
}
