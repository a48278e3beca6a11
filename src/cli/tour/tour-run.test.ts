import { describe, expect, test } from "vitest";

import type { FileDecision } from "../input/decisions.ts";
import { difference } from "./tour-run.ts";

const decisions: readonly FileDecision[] = ["a", "b", "c"].map((id, at) => ({
  line: at + 1,
  id,
  value: { id },
}));
const values = decisions.map((decision) => decision.value);

describe("the tour's check of an agent's log", () => {
  test("finds nothing if all decisions are there once and in order", () => {
    expect(difference(values, decisions)).toBeUndefined();
  });

  test("takes no quadratic time", { timeout: 5000 }, () => {
    const numbers = Array.from({ length: 80_000 }, (_, at) => at);
    const many = numbers.map((value) => ({ line: value + 1, id: String(value), value }));
    expect(difference(numbers, many)).toBeUndefined();
  });

  test("reports the loss of one of two equal decisions", () => {
    expect(difference([values[0]!], [decisions[0]!, decisions[0]!])).toBe("1 of 2 decisions are not there");
  });

  test("reports a lost, a repeated and two swapped decisions", () => {
    expect(difference(values.slice(1), decisions)).toBe("1 of 3 decisions are not there");
    expect(difference([...values, values[1]!], decisions)).toBe("1 decisions are there more than once");
    expect(difference([values[1]!, values[0]!, values[2]!], decisions)).toBe("decision 1 is out of order");
    // The right number, but one is lost and one repeated.
    expect(difference([values[0]!, values[0]!, values[2]!], decisions)).toBe(
      "1 of 3 decisions are not there",
    );
  });
});
