/** Goal: copying the entries of members that are gone takes little time, and loses nothing (G8). Method: as in `values.test.ts`. */
import { expect, test, vi } from "vitest";
import { agentId, limits, type Json } from "../core/index.ts";
import { counterKind, countOf, lastKind } from "./kinds.ts";
import type { ValueChange } from "./operations.ts";
import { forgetMs, hourMs, keyFor, ValueAgents } from "./test-values.ts";

const set = (value: Json): ValueChange => ({ kind: "set", value });
const insert = (value: Json): ValueChange => ({ kind: "insert", value });
const three = (): ValueAgents<"a" | "b" | "c"> => new ValueAgents(["a", "b", "c"]);

/** `a` and 60 writers that are gone have each added 1 to 20 counters. */
function afterCrowd(): ValueAgents<string> {
  const agents = new ValueAgents(["a", ...Array.from({ length: 60 }, (_, at) => `writer${at}`)]);
  for (const name of agents.names) {
    for (let key = 0; key < 20; key++) agents.change(name, `count/${key}`, { kind: "add", amount: 1 });
    agents.send(name, "a");
    if (name !== "a") agents.gone.set(name, "gone");
  }
  return agents;
}

test("the entries of a crowd are copied over time, and each only once", () => {
  const agents = afterCrowd();
  using join = vi.spyOn(counterKind.lattice, "join");
  const joinsOfTidy = (goneMs: number): number => {
    join.mockClear();
    agents.of("a").tidy(agents.now, () => goneMs);
    return join.mock.calls.length;
  };
  const [first, rest] = [joinsOfTidy(0), joinsOfTidy(forgetMs / 2)];
  expect(first).toBeGreaterThan(0);
  expect(first).toBeLessThan(rest);
  expect(countOf(agents.of("a").ownPart(counterKind, keyFor("count/19")))).toBe(61);
  expect(joinsOfTidy(forgetMs)).toBe(0);
});

test("a crowd that is forgotten costs one join for each remaining writer of a key", () => {
  const agents = afterCrowd();
  agents.of("a").tidy(agents.now);
  using join = vi.spyOn(counterKind.lattice, "join");
  for (const name of agents.names.slice(2)) agents.of("a").forget(agentId(name));
  expect(agents.read("a", "count/0")).toBe(61);
  expect(join).toHaveBeenCalledOnce();
});

test("last writes are all copied at once, before we withdraw those that they replaced", () => {
  const agents = three();
  for (const name of ["a", "c"] as const)
    for (let key = 0; key < 200; key++) agents.change(name, `last/${key}`, set(name.repeat(1000)));
  agents.send("c", "a");
  agents.gone.set("c", "gone");
  agents.of("a").tidy(agents.now, () => 0);
  expect(agents.of("a").ownPart(lastKind, keyFor("last/199")).value).toBe("c".repeat(1000));
});

test("a copy that did not fit is tried again after another one has removed a part of it", () => {
  const agents = three();
  const large = "x".repeat(5000);
  agents.change("a", "dots/s", insert("a's"));
  agents.change("b", "dots/s", insert(large));
  agents.send("b", "c");
  agents.change("c", "dots/s", { kind: "remove", value: large });
  agents.change("b", "dots/s", insert("b's"));
  for (const name of ["b", "c"] as const) agents.send(name, "a");
  agents.change("a", "last/filler", set("x".repeat(limits.ledgerBytesMax - 3000)));
  agents.gone.set("b", "gone").set("c", "gone");
  agents.pass(hourMs, ["a"]);
  for (const name of ["b", "c"]) agents.of("a").forget(agentId(name));
  expect(agents.read("a", "dots/s")).toEqual(["a's", "b's"]);
});

test("an entry is copied again after we have withdrawn the copy", () => {
  const agents = three();
  agents.change("a", "last/k", set("a's"));
  agents.nowMs += 1;
  agents.change("c", "last/k", set("c's"));
  agents.send("c", "a");
  agents.nowMs += 1;
  agents.change("b", "last/k", set("b's"));
  agents.send("b", "a");
  agents.gone.set("c", "gone");
  agents.pass(2 * hourMs, ["a"]);
  expect(agents.of("a").own!.get(keyFor("last/k"))).toMatchObject({ content: undefined });
  agents.of("a").write(keyFor("last/k"), { stamp: 1, by: "a#0", value: "older" }, agents.now);
  agents.of("a").tidy(agents.now);
  expect(agents.of("a").ownPart(lastKind, keyFor("last/k")).value).toBe("c's");
});
