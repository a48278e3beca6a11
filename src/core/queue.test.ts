import { describe, expect, it } from "vitest";
import * as fc from "fast-check";
import { Queue } from "./queue.ts";

describe("a queue", () => {
  it("returns items in order, whatever is pushed and taken in between", async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: -1, max: 3 }), { maxLength: 300 }), (steps) => {
        const queue = new Queue<number>();
        const model: number[] = [];
        const [actual, expected]: [unknown[], unknown[]] = [[], []];
        let next = 0;
        for (const step of steps) {
          const taken = step < 0 && model.length > 0 ? [queue.take(), model.shift()] : [0, 0];
          for (let count = 0; count < step; count++) {
            queue.push(next);
            model.push(next);
            next += 1;
          }
          const isInPlace = model.every((value, at) => queue.at(at) === value);
          actual.push(taken[0], queue.count, queue.toArray().join(), isInPlace);
          expected.push(taken[1], model.length, model.join(), true);
        }
        expect(actual).toEqual(expected);
      }),
      { numRuns: 50 },
    );
  });

  it("fails an assertion if it is read beyond its items", () => {
    const queue = new Queue<number>();
    expect(() => queue.take()).toThrow(/within what it holds/);
    queue.push(1);
    expect(queue.peek()).toBe(1);
    expect(() => queue.at(1)).toThrow(/within what it holds/);
    expect(() => queue.at(-1)).toThrow(/within what it holds/);
  });
});
