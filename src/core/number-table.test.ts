import { describe, expect, it } from "vitest";
import * as fc from "fast-check";
import { NumberTable } from "./number-table.ts";

// Goal: the table is a map from numbers to items. Method: compare it with a `Map` after every step. The numbers are few, or
// multiples of a large power of two, so that they often collide.

const steps = fc.array(
  fc.record({
    number: fc.oneof(
      fc.integer({ min: 1, max: 40 }),
      fc.integer({ min: 1, max: 40 }).map((factor) => factor * 2 ** 26),
      fc.integer({ min: 1, max: 2 ** 32 - 1 }),
    ),
    adds: fc.boolean(),
  }),
  { maxLength: 400 },
);

describe("a table of numbered items", () => {
  it("holds what was added and not deleted, like a Map", async () => {
    await fc.assert(
      fc.property(steps, (given) => {
        const table = new NumberTable<string>();
        const model = new Map<number, string>();
        const [actual, expected]: [unknown[], unknown[]] = [[], []];
        for (const [step, { number, adds }] of given.entries()) {
          actual.push(table.get(number), table.has(number));
          expected.push(model.get(number), model.has(number));
          const adding = adds && !model.has(number);
          if (adding) {
            table.add(number, `item ${step}`);
            model.set(number, `item ${step}`);
          }
          const deleted = adding ? undefined : table.delete(number);
          expected.push(adding ? undefined : model.get(number));
          if (!adding) model.delete(number);
          actual.push(deleted, table.count);
          expected.push(model.size);
        }
        expect(actual).toEqual(expected);
        const inOrder = [...model].sort(([a], [b]) => a - b).map(([, item]) => item);
        expect(table.toArray()).toEqual(inOrder);
        expect([...model.keys()].map((number) => table.delete(number))).toEqual([...model.values()]);
        expect(table.count).toBe(0);
      }),
      { numRuns: 50 },
    );
  });

  it("releases items that were deleted or cleared", () => {
    const table = new NumberTable<object>();
    const numbers = Array.from({ length: 1000 }, (_, at) => at + 1);
    for (const number of numbers) table.add(number, {});
    // For an absent number, `get` returns whatever a free place still holds.
    expect(numbers.filter((number) => number % 2 === 1 && table.delete(number) && table.get(number))).toEqual(
      [],
    );
    expect(table.count).toBe(500);
    table.clear();
    expect(table.count).toBe(0);
    expect(table.toArray()).toEqual([]);
    expect(numbers.filter((number) => table.get(number))).toEqual([]);
  });

  it("rejects 0 and a number that is in use", () => {
    const table = new NumberTable<string>();
    table.add(7, "a");
    expect(() => table.add(7, "b")).toThrow(/one item at a time/);
    expect(() => table.add(0, "b")).toThrow(/from 1/);
  });
});
