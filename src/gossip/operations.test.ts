/** Goal: programs read the result of all changes, for each kind of value. Method: two agents that change one key. */
import { describe, expect, test } from "vitest";
import { maximumKind } from "./kinds.ts";
import { fits, type ValueChange } from "./operations.ts";
import { keyFor, ValueAgents } from "./test-values.ts";

type Acts = Partial<Record<"a" | "b", ValueChange>>;

/** What both agents read after concurrent `acts`, and what they read once `a` has done `after`. */
function read(key: string, before: Acts, acts: Acts, after?: ValueChange): unknown[] {
  const agents = new ValueAgents(["a", "b"]);
  const play = (all: Acts): void => {
    for (const [who, change] of Object.entries(all)) {
      agents.nowMs += 1;
      agents.change(who as "a" | "b", key, change);
    }
    agents.exchangeAll();
  };
  play(before);
  play(acts);
  expect(agents.read("a", key)).toEqual(agents.read("b", key));
  const both = agents.read("a", key);
  if (after === undefined) return [both];
  play({ a: after });
  return [both, agents.read("b", key)];
}

describe("a program", () => {
  test("sets and deletes a value, and the last change wins", () => {
    const set = (value: number): ValueChange => ({ kind: "set", value });
    expect(read("last/k", { a: set(1) }, { a: set(2), b: set(3) }, { kind: "delete" })).toEqual([
      3,
      undefined,
    ]);
  });

  test("raises a number, which never decreases", () => {
    const raise = (to: number): ValueChange => ({ kind: "raise", to });
    expect(read("max/k", { a: raise(-5) }, { a: raise(2), b: raise(1) }, raise(0))).toEqual([2, 2]);
  });

  test("writes a raise that only another agent has exceeded, so that its version covers it", () => {
    const agents = new ValueAgents(["a", "b"]);
    agents.change("a", "max/k", { kind: "raise", to: 100 });
    agents.exchangeAll();
    agents.change("b", "max/k", { kind: "raise", to: 50 });
    expect(agents.of("b").ownPart(maximumKind, keyFor("max/k"))).toBe(50);
  });

  test("adds and subtracts, concurrently with other agents", () => {
    const add = (amount: number): ValueChange => ({ kind: "add", amount });
    expect(read("count/k", { a: add(1) }, { a: add(10), b: add(100) }, add(-11.5))).toEqual([111, 99.5]);
  });

  test.for([1, -1])("reads a sum beyond all numbers as the nearest one, which JSON can carry: %d", (sign) => {
    const add: ValueChange = { kind: "add", amount: sign * 1e308 };
    expect(read("count/k", {}, { a: add, b: add })).toEqual([sign * Number.MAX_VALUE]);
  });

  test("inserts a value that another agent removes concurrently, and it stays", () => {
    const [insert, remove] = (["insert", "remove"] as const).map((kind): ValueChange => ({
      kind,
      value: { b: 1, a: [2] },
    })) as [ValueChange, ValueChange];
    expect(read("dots/k", { a: insert }, { b: remove }, insert)).toEqual([[], [{ b: 1, a: [2] }]]);
    expect(read("dots/k", { a: insert }, { a: insert, b: remove }, remove)).toEqual([[{ b: 1, a: [2] }], []]);
    // Both have inserted it, but it is in the set once.
    expect(read("dots/k", {}, { a: insert, b: insert })).toEqual([[{ b: 1, a: [2] }]]);
  });

  test("replaces a value, and reads all concurrent replacements until the next one", () => {
    const replace = (value: string): ValueChange => ({ kind: "replace", value });
    expect(read("dots/k", { a: replace("old") }, { a: replace("x"), b: replace("y") }, replace("z"))).toEqual(
      [["x", "y"], ["z"]],
    );
  });
});

test("each kind of key has its own changes", () => {
  expect(fits(keyFor("last/k"), { kind: "set", value: 1 })).toBe(true);
  expect(fits(keyFor("count/k"), { kind: "set", value: 1 })).toBe(false);
  expect(fits("no key", { kind: "delete" })).toBe(false);
});
