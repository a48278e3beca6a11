/** Goal: the outcome stays within the range of the voters that are neither wrong nor lying. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { usualQuorum, type Ballot, type Electorate } from "./ballots.ts";
import { outcomeOf, type Outcome } from "./outcome.ts";
import { measurementError, stepsOf, type Scale } from "./scale.ts";

const minutes: Scale = { min: 0, max: 1000, step: 1, unit: "minutes" };

function vote(
  numbers: readonly (number | "abstains" | undefined)[],
  scale = minutes,
  outliers?: number,
  given: readonly number[] = [],
): unknown {
  const weights = new Map(numbers.map((_, at) => [`v${at + 1}`, given[at] ?? 1]));
  const ballots = new Map<string, Ballot>();
  for (const [at, number] of numbers.entries())
    if (number !== undefined)
      ballots.set(`v${at + 1}`, number === "abstains" ? { abstain: true } : { number });
  const electorate: Electorate = { weights, quorum: usualQuorum(weights), vetoes: new Set() };
  return outcomeOf({ number: scale, ...(outliers !== undefined && { outliers }) }, electorate, ballots);
}

describe("a number", () => {
  test("is the median, and names the voters that were left out", () => {
    expect(vote([5, 7, 900])).toEqual({
      kind: "measured",
      value: 7,
      low: 7,
      high: 7,
      leftOut: ["v1", "v3"],
      tally: { 5: 1, 7: 1, 900: 1 },
      cast: 3,
      abstained: 0,
      missing: [],
    });
    expect(vote([5, 7, 9, 900])).toMatchObject({ value: 8, low: 7, high: 9 });
    expect(vote([5, 7, 900], minutes, undefined, [3, 1, 1])).toMatchObject({ value: 5 });
  });

  test("is the middle of what remains without the outliers", () => {
    expect(vote([1, 10, 12, 30, 999], minutes, 1)).toMatchObject({ value: 20, low: 10, high: 30 });
    expect(vote([1, 10], minutes, 1)).toMatchObject({ kind: "undecided", why: "threshold" });
  });

  test("does not depend on the order of the voters, and rounds a half to the even step", () => {
    expect(vote([5, 900, 7])).toMatchObject({ value: 7, leftOut: ["v1", "v2"] });
    expect([vote([2, 1]), vote([2, 3])]).toMatchObject([{ value: 2 }, { value: 2 }]);
  });

  test.each<[Scale, number, string]>([
    [{ min: 0, max: 1, step: -1 }, 0, "a step above 0"],
    [{ min: 1, max: 1, step: 1 }, 0, "min < max"],
    [{ min: 0, max: 1, step: Infinity }, 0, "min < max"],
    [{ min: 0, max: 1e9 + 1, step: 1 }, 0, "more than 1000000000 steps"],
    [minutes, -1, "a whole number from 0"],
  ])("is not asked for on %o with %d outliers", (number, outliers, why) => {
    expect(measurementError({ number, outliers })).toContain(why);
  });

  test("is not below the scale, and has the decimals of its start", () => {
    expect(stepsOf(-1, minutes)).toBeUndefined();
    expect(vote([1.5], { min: 0.5, max: 2.5, step: 1 })).toMatchObject({ value: 1.5 });
  });

  test("has a quorum, to which abstentions count", () => {
    expect(vote([5, undefined, undefined])).toMatchObject({ kind: "undecided", why: "quorum" });
    expect(vote([5, "abstains", undefined])).toMatchObject({ value: 5 });
  });

  test("stays on a scale with decimals", () => {
    const scale = { min: 0, max: 1, step: 0.1 };
    expect(measurementError({ number: scale })).toBeUndefined();
    expect(vote([0.1, 0.3, 0.5], scale)).toMatchObject({ value: 0.3 });
    expect([0.3, 0.35, 1.1, Number.NaN].map((number) => stepsOf(number, scale))).toEqual([
      3,
      undefined,
      undefined,
      undefined,
    ]);
    expect(measurementError({ number: { min: 0, max: 1, step: 0.3 } })).toContain("a whole number of steps");
    expect(measurementError({ number: { min: 3, max: 1, step: 1 } })).toContain("min < max");
  });

  test("takes every number of a fine scale far from zero", () => {
    const scale = { min: 1_700_000_000, max: 1_700_000_000.13, step: 0.01 };
    expect(measurementError({ number: scale })).toBeUndefined();
    for (let cents = 0; cents <= 13; cents++)
      expect(stepsOf(Number(`1700000000.${String(cents).padStart(2, "0")}`), scale)).toBe(cents);
    expect(stepsOf(1_700_000_000.125, scale)).toBeUndefined();
  });

  test("stays within the honest range if no more voters lie than are trimmed", async () => {
    const number = fc.nat(1000);
    await fc.assert(
      fc.property(
        fc.array(number, { minLength: 5, maxLength: 9 }),
        fc.array(number, { maxLength: 2 }),
        (honest, wrong) => {
          const { value } = vote([...wrong, ...honest], minutes, 2) as Extract<Outcome, { kind: "measured" }>;
          expect(value).toBeGreaterThanOrEqual(Math.min(...honest));
          expect(value).toBeLessThanOrEqual(Math.max(...honest));
        },
      ),
    );
  });
});
