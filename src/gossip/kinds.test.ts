/**
 * Goal: agents with the same states read the same value, in whatever order they joined them, and no update is lost.
 * Method: random histories of several agents, next to a model that keeps every update.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { canonicalJson, plainJson, type Json } from "../core/json.ts";
import {
  counted,
  counterKind,
  countOf,
  dotsKind,
  lastKind,
  maximumKind,
  replaced,
  type DotSet,
  type Kind,
  type Lattice,
} from "./kinds.ts";

const lives = ["a#1", "a#2", "b#1", "constructor#1"];
const agent = fc.nat(lives.length - 1);

/** An agent changes its state, or joins that of another one. */
type Step = { readonly by: number } & ({ readonly from: number } | { readonly change: number });
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ by: agent, from: agent }),
  fc.record({ by: agent, change: fc.integer({ min: -4, max: 4 }) }),
);
const history = fc.array(step, { maxLength: 40 });

/** The final state of each agent, and that of a model with the same history. */
function played<State, Model>(
  steps: readonly Step[],
  lattice: Lattice<State>,
  change: (state: State, life: string, change: number) => State,
  model: {
    readonly zero: Model;
    readonly join: (a: Model, b: Model) => Model;
    readonly change: (state: Model, life: string, change: number) => Model;
  },
): { readonly states: State[]; readonly models: Model[] } {
  const states = lives.map(() => lattice.zero);
  const models = lives.map(() => model.zero);
  for (const one of steps) {
    const { by } = one;
    const life = lives[by]!;
    if ("from" in one) {
      states[by] = lattice.join(states[by]!, states[one.from]!);
      models[by] = model.join(models[by]!, models[one.from]!);
    } else {
      states[by] = change(states[by]!, life, one.change);
      models[by] = model.change(models[by]!, life, one.change);
    }
  }
  return { states, models };
}

/** After the wire, where the order of fields may change. */
const textOf = (state: unknown): string => canonicalJson(plainJson(state));

function expectLaws<State>({ lattice, isState }: Kind<State>, states: readonly State[]): void {
  const { zero } = lattice;
  const join = (a: State, b: State): State => lattice.join(a, b);
  const pairs = states.flatMap((a) => states.map((b) => [a, b] as const));
  const each = (law: (a: State, b: State) => State): string[] => pairs.map(([a, b]) => textOf(law(a, b)));
  expect(states.filter((state) => state !== zero && !isState(plainJson(state)))).toEqual([]);
  expect(each((a) => join(a, a))).toEqual(each((a) => a));
  expect(each((a) => join(zero, a))).toEqual(each((a) => a));
  expect(each((a, b) => join(b, a))).toEqual(each(join));
  for (const c of states) {
    expect(each((a, b) => join(join(a, b), c))).toEqual(each((a, b) => join(a, join(b, c))));
  }
}

type Acts = ReadonlyMap<string, number>;
const union = (a: Acts, b: Acts): Acts => new Map([...a, ...b]);

/** Every update, under a unique number. */
function actsModel(): {
  zero: Acts;
  join: typeof union;
  change: (acts: Acts, life: string, change: number) => Acts;
} {
  let count = 0;
  return {
    zero: new Map(),
    join: union,
    change: (acts, life, change) => new Map([...acts, [`${life} ${(count += 1)}`, change]]),
  };
}

describe("G7: joining is commutative, associative and idempotent for", () => {
  test("counters, which sum up all additions and subtractions", async () => {
    await fc.assert(
      fc.property(history, (steps) => {
        const { states, models } = played(steps, counterKind.lattice, counted, actsModel());
        expectLaws(counterKind, states);
        const sums = models.map((acts) => [...acts.values()].reduce((sum, amount) => sum + amount, 0));
        expect(states.map(countOf)).toEqual(sums);
      }),
      { numRuns: 150 },
    );
  });

  test("sets, which keep concurrent insertions, and lose only values that the remover had seen", async () => {
    interface Model {
      readonly put: Acts;
      readonly gone: Acts;
    }
    const { zero, join, change } = actsModel();
    const goes = (number: number) => (value: Json) => value === Math.abs(number);
    const sorted = (numbers: readonly Json[]): Json[] => numbers.toSorted((a, b) => Number(a) - Number(b));
    await fc.assert(
      fc.property(history, (steps) => {
        const { states, models } = played<DotSet, Model>(
          steps,
          dotsKind.lattice,
          // Negative values are removed.
          (state, life, value) => replaced(state, life, goes(value), value < 0 ? undefined : value),
          {
            zero: { put: zero, gone: zero },
            join: (a, b) => ({ put: join(a.put, b.put), gone: join(a.gone, b.gone) }),
            change: ({ put, gone }, life, value) => ({
              put: value < 0 ? put : change(put, life, value),
              gone: new Map([...gone, ...[...put].filter(([, old]) => goes(value)(old))]),
            }),
          },
        );
        expectLaws(dotsKind, states);
        const left = models.map(({ put, gone }) => [...put].filter(([act]) => !gone.has(act)));
        expect(states.map(({ dots }) => sorted(dots.map(([, , value]) => value)))).toEqual(
          left.map((acts) => sorted(acts.map(([, value]) => value))),
        );
      }),
      { numRuns: 150 },
    );
  });

  test("pitfall 67: writes, where the highest timestamp wins, even if one agent used it twice", async () => {
    const stamp = fc.nat(3);
    const write = fc.record(
      { stamp, by: fc.constantFrom("a#1", "b#1"), value: fc.nat(3) },
      { requiredKeys: ["stamp", "by"] },
    );
    await fc.assert(
      fc.property(fc.array(write, { maxLength: 5 }), (writes) => {
        expectLaws(lastKind, writes);
        const all = writes.reduce((a, b) => lastKind.lattice.join(a, b), lastKind.lattice.zero);
        expect(all.stamp).toBe(Math.max(0, ...writes.map((one) => one.stamp)));
      }),
      { numRuns: 150 },
    );
  });

  test("numbers, where the highest wins, also if it is negative", async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer(), { minLength: 1, maxLength: 5 }), (numbers) => {
        expectLaws(maximumKind, numbers);
        expect(numbers.reduce<number | null>((a, b) => maximumKind.lattice.join(a, b), null)).toBe(
          Math.max(...numbers),
        );
      }),
    );
  });
});

test("malformed states are recognized", () => {
  const foreign: readonly (readonly [Kind, Json])[] = [
    [lastKind, null],
    [lastKind, { stamp: -1, by: "a#1" }],
    [lastKind, { stamp: 2 ** 53, by: "a#1" }],
    [lastKind, { stamp: 1, by: 7 }],
    [maximumKind, "9"],
    [counterKind, { "a#1": ["1", 1] }],
    [counterKind, { "a#1": "11" }],
    [dotsKind, null],
    [dotsKind, { seen: {} }],
    [dotsKind, { dots: [] }],
    [dotsKind, { dots: [], seen: { "a#1": -1 } }],
    [dotsKind, { dots: [null], seen: {} }],
    [dotsKind, { dots: [[1, 1, "x"]], seen: {} }],
    [dotsKind, { dots: [["a#1", 0.5, "x"]], seen: { "a#1": 1 } }],
    [counterKind, []],
    [counterKind, { "a#1": [1] }],
    [counterKind, { "a#1": [1, -1] }],
    // Names without a `#` are no writers, and may clash with properties of all objects.
    [counterKind, { constructor: [1, 1] }],
    [counterKind, JSON.parse('{"__proto__":[1,1]}') as Json],
    [dotsKind, { dots: [], seen: { toString: 1 } }],
    [dotsKind, { dots: [["a#1", 1]], seen: { "a#1": 1 } }],
    // A value that its own writer has not seen could never be removed.
    [dotsKind, { dots: [["a#1", 2, "x"]], seen: { "a#1": 1 } }],
  ];
  expect(foreign.filter(([kind, state]) => kind.isState(state))).toEqual([]);
});
