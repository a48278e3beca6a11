/** Goal: members agree only on rules that all can follow, and refuse rules that no member would write. */
import { expect, it } from "vitest";
import { ByteReader, ByteWriter } from "./bytes.ts";
import { MalformedError } from "./errors.ts";
import { limits } from "./limits.ts";
import { decodeKnownRules, encodeKnownRules, type KnownRules, newestForAll, readRules } from "./rules.ts";

function knowing(names: readonly string[], oldest = 1, newest = 1): KnownRules {
  return { number: 1, kinds: new Map(names.map((name) => [name, { oldest, newest }])) };
}

const kinds = (count: number): string[] => Array.from({ length: count }, (_, at) => `k${at}`);

it("the newest rules for all leave out a kind without a common version", () => {
  expect(newestForAll([knowing(["a"], 1, 2), knowing(["a"], 2, 3)]).kinds.get("a")).toBe(2);
  expect(newestForAll([knowing(["a"], 1, 2), knowing(["a"], 3, 3)]).kinds.size).toBe(0);
});

it("known rules are read back up to their limits, and their bytes don't depend on the order of kinds", () => {
  const known = knowing([...kinds(limits.kindsOfStateMax - 1), "x".repeat(limits.nameBytesMax)]);
  expect([...decodeKnownRules(encodeKnownRules(known)).kinds.keys()]).toHaveLength(limits.kindsOfStateMax);
  expect(encodeKnownRules(knowing(["b", "a"]))).toEqual(encodeKnownRules(knowing(["a", "b"])));
});

it.each([
  ["the number 0", encodeKnownRules({ ...knowing([]), number: 0 })],
  ["too many kinds", encodeKnownRules(knowing(kinds(limits.kindsOfStateMax + 1)))],
  ["a byte too many", Uint8Array.of(...encodeKnownRules(knowing([])), 0)],
])("known rules are refused with %s", (_, bytes) => {
  expect(() => decodeKnownRules(bytes)).toThrow(MalformedError);
});

it.each([
  ["the number 0", 0, 1, [], "contradict"],
  ["kinds that they say are absent", 1, 0, ["a"], "contradict"],
  ["a kind twice", 1, 1, ["a", "a"], "named twice"],
])("rules are refused with %s", (_, number, hasKinds, names, why) => {
  const writer = new ByteWriter().uint16(number).uint8(hasKinds).uint16(names.length);
  for (const name of names) writer.text(name).uint32(1);
  expect(() => readRules(new ByteReader(writer.finish()))).toThrow(why);
});
