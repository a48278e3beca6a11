/**
 * Goal: a transaction changes several keys at once, and a watch can stop anywhere and continue. Method: a group in this
 * process, called through its leader and a follower, and a watch that is interrupted after each change and resumed as
 * `MapChange.more` says.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";
import { map } from "../faces/state-kinds.ts";
import type { Log } from "../faces/types.ts";
import type { MapChange } from "../faces/map-face.ts";
import { expectRefusal, trapped, untyped } from "./test-plain-javascript.ts";

const kinds = { tasks: map<string | number>() };
let leader: Log<typeof kinds>;
let tasks: Log<typeof kinds>["state"]["tasks"];

beforeAll(async () => {
  leader = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork(), state: kinds });
  await leader.ready();
  tasks = leader.peer("b").state.tasks;
});

afterAll(() => leader.close());

describe("a transaction", () => {
  test("gives a task to the first that asks, at one index", async () => {
    const version = await tasks.put("open/7", "build");
    const take = (name: string) =>
      tasks.transact({
        compare: { "open/7": version, "taken/7": 0 },
        put: { "taken/7": name },
        delete: ["open/7"],
      });
    const done = await take("ann");
    expect(done).toEqual({ kind: "done", version: expect.any(Number) as unknown });
    expect(await tasks.get("taken/7")).toEqual({
      value: "ann",
      version: done.kind === "done" && done.version,
    });
    expect(await tasks.get("open/7")).toBeUndefined();

    expect(await take("bob")).toEqual({
      kind: "conflict",
      found: [
        { key: "open/7", version: 0 },
        { key: "taken/7", version: done.kind === "done" && done.version, value: "ann" },
      ],
    });
  });

  test("is applied once per request id, no matter who repeats it", async () => {
    const transaction = { compare: { once: 0 }, put: { once: 1 } };
    const first = await tasks.transact(transaction, { requestId: "t1" });
    expect(first.kind).toBe("done");
    expect(await leader.state.tasks.transact(transaction, { requestId: "t1" })).toEqual(first);
  });

  test.each([
    ["nothing at all", undefined, "BAD_OPTION", "parts of a transaction are undefined"],
    ["a list of operations", [{ put: "a" }], "BAD_OPTION", "parts of a transaction are an array"],
    ["a misspelt part", { puts: { a: 1 } }, "BAD_OPTION", 'no part "puts"'],
    ["a Map of values", { put: new Map([["a", 1]]) }, "BAD_OPTION", "values to put are an object (Map)"],
    ["a text for values", { put: "a" }, "BAD_OPTION", 'values to put are "a"'],
    ["values that can't be read", { put: trapped("a") }, "BAD_OPTION", "values to put can't be read"],
    ["a value that is no JSON", { put: { a: () => 1 } }, "BAD_VALUE", "function"],
    ["a value that is undefined", { put: { a: undefined } }, "BAD_VALUE", "undefined"],
    [
      "the version of an absent key",
      { compare: { a: undefined } },
      "BAD_OPTION",
      'version of "a" is undefined',
    ],
    ["a list of versions", { compare: [1] }, "BAD_OPTION", "versions to compare are an array"],
    ["one key to delete", { delete: "a" }, "BAD_OPTION", 'keys to delete are "a"'],
    ["a key that is no text", { delete: [5] }, "BAD_VALUE", "key is 5"],
    ["a key that is put and deleted", { put: { a: 1 }, delete: ["a"] }, "BAD_OPTION", 'key "a" twice'],
    ["too many keys", { delete: Array.from({ length: 65 }, (_, at) => `${at}`) }, "TOO_LARGE", "65 keys"],
  ] as const)("of %s is refused", async (_what, transaction, code, says) => {
    await expectRefusal(() => untyped(leader).state.tasks.transact(transaction), code, says);
  });
});

describe("a watch", () => {
  /**
   * Collects the changes of each transaction and stops after a number of changes. Returns the complete ones, and where
   * to continue.
   */
  async function watched(
    from: number,
    stopAfter: number,
  ): Promise<{ whole: MapChange<unknown>[]; next: number }> {
    const whole: MapChange<unknown>[] = [];
    const gathered: MapChange<unknown>[] = [];
    let next = from;
    let seen = 0;
    for await (const change of tasks.watch("w/", { from })) {
      gathered.push(change);
      next = change.more ? change.index : change.index + 1;
      if (!change.more) whole.push(...gathered.splice(0));
      seen += 1;
      if (seen === stopAfter) break;
    }
    return { whole, next };
  }

  test("S17: sees every change exactly once, wherever it is interrupted", async () => {
    const from = await tasks.put("w/a", 1);
    await tasks.transact({ put: { "w/b": 2, "not watched": 2, "w/c": 2 }, delete: ["w/a", "nor there"] });
    await tasks.transact({ put: { "not watched": 3, "w/a": 3 } });
    await tasks.transact({ put: { "w/a": 4 }, delete: ["w/b", "w/c"] });
    await tasks.put("w/a", 5);
    const { whole: all } = await watched(from, 9);
    const told = all.map(({ index, key, value, more }) => [index - from, key, value, more]);
    expect(told).toEqual([
      [0, "w/a", 1, undefined],
      [1, "w/b", 2, true],
      [1, "w/c", 2, true],
      [1, "w/a", undefined, undefined],
      [2, "w/a", 3, undefined],
      [3, "w/a", 4, true],
      [3, "w/b", undefined, true],
      [3, "w/c", undefined, undefined],
      [4, "w/a", 5, undefined],
    ]);
    for (let cut = 1; cut < all.length; cut++) {
      const before = await watched(from, cut);
      const after = await watched(before.next, all.length - before.whole.length);
      expect([...before.whole, ...after.whole]).toEqual(all);
    }
  });
});
