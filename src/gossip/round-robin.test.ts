/** Goal: each number has a turn in every round, in an unpredictable order. Method: random sizes, also changing ones. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Prng } from "../core/index.ts";
import { RoundRobin } from "./round-robin.ts";

const seed = fc.nat();

describe("a round", () => {
  test("pitfall 61: is a permutation, so that between two turns of a number there are at most 2n − 2 others", async () => {
    await fc.assert(
      fc.property(seed, fc.integer({ min: 1, max: 200 }), (start, size) => {
        const [rounds, random] = [new RoundRobin(), new Prng(start)];
        for (let round = 0; round < 3; round++) {
          const turns = Array.from({ length: size }, () => rounds.next(size, random));
          expect(new Set(turns).size).toBe(size);
          expect(Math.min(...turns)).toBe(0);
          expect(Math.max(...turns)).toBe(size - 1);
        }
      }),
    );
  });

  test("includes numbers added during the previous one, and no removed ones", async () => {
    await fc.assert(
      fc.property(
        seed,
        fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 20 }),
        (start, sizes) => {
          const [rounds, random] = [new RoundRobin(), new Prng(start)];
          for (const size of sizes) expect(rounds.next(size, random)).toBeLessThan(size);
          const last = sizes.at(-1)!;
          const turns = Array.from({ length: 30 + last }, () => rounds.next(last, random));
          expect(new Set(turns).size).toBe(last);
        },
      ),
    );
  });

  test("has another order than the others", () => {
    const [rounds, random] = [new RoundRobin(), new Prng(1)];
    const orders = Array.from({ length: 20 }, () =>
      Array.from({ length: 101 }, () => rounds.next(101, random)).join(" "),
    );
    expect(new Set(orders).size).toBe(20);
  });
});
