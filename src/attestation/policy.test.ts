/** Goal: a policy means the same on a line and as JSON, and reports correctly what is missing. Method: random policies, against all sets of names. */
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { limits, MalformedError } from "../core/index.ts";
import { fewestFor, namesIn, type Policy, policyText, readPolicy, remainder } from "./policy.ts";

const shapes = fc.array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.nat()), { minLength: 1, maxLength: 3 });
const policies = fc.tuple(shapes, fc.nat()).map(([parts, pick]): Policy => {
  const of = parts.map(([count, inner], at) => {
    const names = Array.from({ length: count }, (_, place) => `n${at}${place}`);
    return count === 1 ? names[0]! : { atLeast: 1 + (inner % count), of: names };
  });
  return { atLeast: 1 + (pick % of.length), of };
});

function isMet({ atLeast, of }: Policy, names: readonly string[]): boolean {
  return (
    of.filter((part) => (typeof part === "string" ? names.includes(part) : isMet(part, names))).length >=
    atLeast
  );
}

it("is read back from its line and its JSON", async () => {
  await fc.assert(
    fc.property(policies, (policy) => {
      for (const given of [policy, policyText(policy), JSON.stringify(policy)])
        expect(readPolicy(given)).toEqual(policy);
    }),
  );
});

it("is read as people write it", () => {
  for (const line of ["2 of ann, bob", " 2  OF ann;bob\r\n", "all of ann,bob", "ann, bob"])
    expect(readPolicy(line)).toEqual({ atLeast: 2, of: ["ann", "bob"] });
  expect(policyText(readPolicy("any of (a, b), c"))).toBe("1 of (2 of a, b), c");
});

it("S49: refuses a name twice, and whatever is unclear", () => {
  const wrong = [
    "2 of ann, ann",
    "2 of ann, (1 of ann, bob)",
    "3 of a, b",
    "0 of a",
    "",
    "1 of",
    "1 of a b",
    "1 of a,",
    "(a",
    "a)",
  ];
  for (const line of [
    ...wrong,
    "1 of a, 1 of b, c",
    `${"(".repeat(9999)}a`,
    '{"atLeast":1.5,"of":["a","b"]}',
    '{"atLeast":1,"of":[""]}',
    '{"atLeast":1,"of":[["a"]]}',
  ])
    expect(() => readPolicy(line)).toThrow(MalformedError);
});

it("S49: is met exactly when its thresholds are, and knows the fewest that are missing", async () => {
  await fc.assert(
    fc.property(policies, fc.nat(511), (policy, bits) => {
      const all = namesIn(policy);
      const some = (mask: number): string[] => all.filter((_, at) => (mask >> at) % 2 === 1);
      const enough = Array.from({ length: 2 ** all.length }, (_, more) => some(bits | more)).filter((names) =>
        isMet(policy, names),
      );
      const rest = remainder(policy, new Set(some(bits)));
      expect(rest === undefined ? 0 : fewestFor(rest)).toBe(
        Math.min(...enough.map(({ length }) => length)) - some(bits).length,
      );
    }),
  );
});

it.each<[string, number, (count: number) => Policy]>([
  ["depth", 4, nested],
  ["names", limits.policyNamesMax, (count) => ({ atLeast: 1, of: ["a", anyOf(count - 1)] })],
  ["length of a name", limits.nameBytesMax, (count) => ({ atLeast: 1, of: ["a".repeat(count)] })],
])("keeps its limit of %s, as data and on a line", (_, limit, policyOf) => {
  for (const form of [(policy: Policy) => policy, policyText]) {
    expect(readPolicy(form(policyOf(limit)))).toEqual(policyOf(limit));
    expect(() => readPolicy(form(policyOf(limit + 1)))).toThrow(MalformedError);
  }
});

function nested(depth: number): Policy {
  return { atLeast: 1, of: [depth === 1 ? "a" : nested(depth - 1)] };
}

function anyOf(count: number): Policy {
  return { atLeast: 1, of: Array.from({ length: count }, (_, at) => `n${at}`) };
}
