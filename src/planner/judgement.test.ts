/** Goal: with liars, the threshold has the lowest cost. Method: compare it with every other one, and with a constant yes or no. */
import { expect, test } from "vitest";
import { atLeastErr } from "./chances.ts";
import { personReasons, thresholdFor } from "./judgement.ts";

test.each([
  [3, 1],
  [4, 1],
  [7, 2],
  [12, 1],
])("%i voters, of which %i lie", (voters, liars) => {
  for (const [errorRate, together] of [
    [0.01, 0],
    [0.3, 0],
    [0.2, 0.4],
  ] as const) {
    for (const wrong of [0.01, 0.2, 1, 2, 50]) {
      const honest = { voters: voters - liars, errorRate, together };
      const costs = Array.from(
        { length: voters - 2 * liars },
        (_, at) => wrong * atLeastErr(at + 1, honest) + atLeastErr(voters - 2 * liars - at, honest),
      );
      const chosen = thresholdFor({ ...honest, voters, liars, wrong, missed: 1 });
      expect(chosen?.cost ?? 1 / 2).toBeCloseTo(Math.min(wrong, 1, ...costs) / 2, 6);
    }
  }
});

test("a vote is not suggested where its answer would be yes whatever the voters say", () => {
  const jury = { errorRate: 0.4, together: 0.4, liars: 1 };
  expect(personReasons({ ...jury, wrong: 1, missed: 3, voters: 2 }).changes.join()).not.toContain(
    "With 3 such",
  );
  expect(personReasons({ ...jury, wrong: 3, missed: 1, voters: 3 }).changes.join()).not.toContain(
    "less than",
  );
});
