/** Compares `RequestNumbers` with a plain set of numbers. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { limits, MalformedError } from "../core/index.ts";
import { RequestNumbers } from "./request-numbers.ts";

const window = limits.requestNumbersMax;
/** Close together, at the edges of the window, and far apart. */
const steps = fc.array(
  fc.oneof(
    fc.integer({ min: -10, max: 10 }),
    fc.constantFrom(window - 1, window, window + 1, -window, 1 - window, 31, 32, 33),
    fc.integer({ min: 1, max: 2 ** 40 }),
  ),
  { maxLength: 40 },
);

test("B14: each number is new only once, and numbers below the window count as executed", async () => {
  await fc.assert(
    fc.property(steps, (all) => {
      const numbers = new RequestNumbers();
      const model = new Set<number>();
      let highest = 0;
      for (const step of all) {
        const number = Math.max(1, highest + step);
        const isKnown = model.has(number) || number <= highest - window;
        expect(numbers.has(number), `${number} behind ${highest}`).toBe(isKnown);
        if (isKnown) continue;
        numbers.add(number);
        model.add(number);
        highest = Math.max(highest, number);
        expect([numbers.has(number), numbers.highest]).toEqual([true, highest]);
      }
      const first = Math.max(1, highest - window + 1);
      const last = Array.from({ length: highest + 2 - first }, (_, at) => first + at);
      expect(last.filter((number) => numbers.has(number) !== model.has(number))).toEqual([]);
    }),
  );
});

test("the encoding does not depend on the order of execution", async () => {
  const near = fc.uniqueArray(fc.integer({ min: 1, max: window }), { minLength: 1, maxLength: 20 });
  await fc.assert(
    fc.property(near, (all) => {
      const [one, other] = [all, all.toReversed()].map((order) => {
        const numbers = new RequestNumbers();
        for (const number of order) numbers.add(number);
        return numbers;
      });
      expect(one!.encode()).toEqual(other!.encode());
      expect(RequestNumbers.decode(one!.encode()).encode()).toEqual(one!.encode());
    }),
  );
});

test("inconsistent bytes are malformed", () => {
  const numbers = new RequestNumbers();
  numbers.add(5);
  const bytes = numbers.encode();
  const without = bytes.slice().fill(0, 8);
  expect(() => RequestNumbers.decode(without), "the highest number's bit is missing").toThrow(MalformedError);
  expect(() => RequestNumbers.decode(bytes.subarray(1))).toThrow(MalformedError);
});
