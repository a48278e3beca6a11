/**
 * Goal: agents with the same ledgers read the same values (G7), and maintenance of the ledgers changes no value (G8).
 * Method: a few agents that exchange ledgers when the test says so, over several days.
 */
import { describe, expect, test } from "vitest";
import { agentId, encodeText, limits, type Json } from "../core/index.ts";
import { counterKind, lastKind, maximumKind, stockKinds, type Kind } from "./kinds.ts";
import type { Entry } from "./ledger.ts";
import type { ValueChange } from "./operations.ts";
import { forgetMs, hourMs, keyFor, ValueAgents } from "./test-values.ts";

const set = (value: Json): ValueChange => ({ kind: "set", value });
const add = (amount: number): ValueChange => ({ kind: "add", amount });
const insert = (value: Json): ValueChange => ({ kind: "insert", value });
const remove = (value: Json): ValueChange => ({ kind: "remove", value });
const deleted: ValueChange = { kind: "delete" };

/** In most tests, `c` has an older view. */
const three = (kinds?: readonly Kind[]): ValueAgents<"a" | "b" | "c"> =>
  new ValueAgents(["a", "b", "c"], 1, kinds);
const entriesOf = (agents: ValueAgents<"a" | "b" | "c">, name: "a" | "b" | "c"): string[] =>
  [...agents.of(name).ledgers.all()].flatMap((ledger) =>
    ledger
      .entries()
      .map(({ key, content }) => `${ledger.writer} ${content === undefined ? "no " : ""}${key}`),
  );

describe("shared values", () => {
  test("G7: never lose what an agent wrote before, since peers may have different versions of its entry", () => {
    const agents = three();
    const key = keyFor("max/m");
    agents.of("a").write(key, 5, agents.now);
    agents.send("a", "b");
    agents.of("a").write(key, 3, agents.now);
    agents.exchangeAll();
    expect(agents.readAll("max/m")).toEqual([5, 5, 5]);
  });

  test("G7: are the same at an agent that missed the withdrawal of a deletion from the future", () => {
    const agents = three();
    agents.nowMs = 7 * forgetMs;
    agents.change("a", "last/model", deleted);
    agents.nowMs = 0;
    agents.exchangeAll();
    agents.pass(forgetMs + hourMs, ["a", "b"]);
    agents.change("a", "last/model", set("new"));
    agents.exchangeAll();
    expect(agents.readAll("last/model")).toEqual(["new", "new", "new"]);
  });

  test("G7: are the same at an agent that missed such withdrawals of two writers", () => {
    const agents = three();
    const writers = ["a", "b"] as const;
    agents.nowMs = 7 * forgetMs;
    agents.change("a", "last/model", deleted);
    agents.nowMs = 0;
    // As if it had copied the entry while `a` was gone.
    agents
      .of("b")
      .write(keyFor("last/model"), agents.of("a").stateOf(keyFor("last/model")) as Json, agents.now);
    agents.exchangeAll();
    agents.pass(forgetMs + hourMs, writers);
    for (const name of writers) agents.change(name, "last/model", set("new"));
    agents.exchangeAll(writers);
    agents.exchangeAll();
    expect(agents.readAll("last/model")).toEqual(["new", "new", "new"]);
  });

  test("get no new set by a removal", () => {
    const agents = three();
    agents.change("a", "dots/s", remove(1));
    expect(entriesOf(agents, "a")).toEqual([]);
  });

  test("G7: have the same sum of fractions, in whatever order they arrive", () => {
    const agents = three();
    for (const [place, amount] of [0.1, 0.2, -0.3].entries())
      agents.change(agents.names[place]!, "count/n", add(amount));
    agents.exchangeAll();
    expect(new Set(agents.readAll("count/n")).size).toBe(1);
  });

  test("of an unknown kind are passed on, and can be read once the kind is registered", () => {
    const longest: Kind = {
      name: "merged:words",
      lattice: { zero: "", join: (a, b) => (String(a).length >= String(b).length ? a : b) },
      isState: (value) => typeof value === "string",
    };
    const agents = three();
    const key = "merged:words/w";
    agents.of("a").learn(longest);
    agents.of("a").write(key, "long", agents.now);
    agents.of("c").write(key, "longer", agents.now);
    agents.send("a", "b");
    agents.send("c", "b");
    agents.send("b", "a");
    expect([agents.of("a").stateOf(key), agents.of("b").stateOf(key)]).toEqual(["longer", undefined]);
    agents.of("b").learn(longest);
    expect(agents.of("b").stateOf(key)).toBe("longer");
  });

  test("are the same everywhere even if the join of their kind throws", () => {
    const broken: Kind = {
      name: "merged:broken",
      lattice: {
        zero: null,
        join: () => {
          throw new Error("a bug in the program");
        },
      },
      isState: (value) => value !== "no state",
    };
    const agents = three([...stockKinds]);
    for (const name of agents.names) agents.of(name).learn(broken);
    const key = "merged:broken/k";
    for (const [place, name] of agents.names.entries()) agents.of(name).write(key, place, agents.now);
    agents.of("b").write(`${key}2`, "no state", agents.now);
    agents.exchangeAll();
    expect(agents.names.map((name) => agents.of(name).stateOf(key))).toEqual([2, 2, 2]);
    expect(agents.of("a").stateOf(`${key}2`)).toBeUndefined();
  });

  test("are refused if the key is invalid, or the ledger is full", () => {
    const agents = three();
    const write = (key: string, value: Json): unknown =>
      agents.of("a").write(key, { stamp: 1, by: "a#1", value }, agents.now);
    expect(write("last:/\ud800", 1)).toBe("badKey");
    expect(write("last:/".padEnd(limits.sharedKeyBytesMax + 1, "k"), 1)).toBe("badKey");
    const long = "x".repeat(limits.ledgerBytesMax * 0.6);
    expect(write(keyFor("last/k"), long)).toBe(1);
    expect(write(keyFor("last/l"), long)).toBe("full");
    // It replaces the first value.
    expect(write(keyFor("last/k"), `${long}!`)).toBe(2);
  });

  test("replace and delete in a full ledger, unless it grows", () => {
    const agents = three();
    const write = (key: string, stamp: number, value?: Json): unknown =>
      agents
        .of("a")
        .write(keyFor(key), { stamp, by: "a#1", ...(value !== undefined && { value }) }, agents.now);
    write("last/small", 1, 1);
    // The check leaves out the key of a new entry, so this passes the limit.
    write(`last/${"k".repeat(400)}`, 1, "x".repeat(limits.ledgerBytesMax - 200));
    expect(write("last/small", 2, 10)).toBe("full");
    expect([write("last/small", 3, 2), write("last/small", 4)]).toEqual([3, 4]);
  });

  test("of this agent can't be written by peers", () => {
    const agents = three();
    agents.change("a", "last/k", set("mine"));
    const { own } = agents.of("a");
    const forged = { ...own!.since(0), through: Number.MAX_SAFE_INTEGER };
    expect(agents.of("a").take(forged, agents.now)).toBe("known");
    agents.change("a", "last/k", set("mine again"));
    expect(own!.through).toBe(2);
  });

  test("are ignored if they are nested deeper than programs can write them", () => {
    const agents = three();
    const nested = (depth: number): Uint8Array =>
      encodeText(`{"stamp":1,"by":"b#1","value":${"[".repeat(depth)}${"]".repeat(depth)}}`);
    const told = (key: string, sequence: number, depth: number): Entry => ({
      key: keyFor(key),
      sequence,
      content: nested(depth),
    });
    const entries = [told("last/deep", 1, limits.jsonDepthMax - 1), told("last/deeper", 2, 100_000)];
    const ledger = { writer: agentId("b"), generation: 1, through: 2, floor: 0, from: 0, receiptAt: 0 };
    agents.of("a").take({ kind: "delta", ...ledger, entries }, agents.now);
    expect(agents.read("a", "last/deep")).toBeDefined();
    expect(agents.read("a", "last/deeper")).toBeUndefined();
  });

  test("of a writer whose clock is far ahead are accepted and reported", () => {
    const agents = three();
    agents.nowMs = 2 * limits.clockAheadMsMax;
    agents.change("a", "last/k", set("early"));
    agents.nowMs = 0;
    agents.send("a", "b");
    expect([agents.read("b", "last/k"), agents.ahead]).toEqual(["early", ["a"]]);
    agents.change("b", "last/k", set("late"));
    agents.exchangeAll();
    expect(agents.readAll("last/k")).toEqual(["late", "late", "late"]);
    // The next write has to exceed that timestamp, though its writer's clock is right.
    expect(new Set(agents.ahead)).toEqual(new Set(["a"]));
  });
});

describe("G8: a write that was replaced", () => {
  test("pitfall 64: is withdrawn only when all agents have had time to get the later one", () => {
    const agents = three();
    agents.change("a", "last/k", set(1));
    agents.exchangeAll();
    agents.pass(5 * hourMs);
    agents.change("b", "last/k", set(2));
    agents.send("b", "a");
    agents.of("a").tidy(agents.now);
    // This agent gets the withdrawal before the later write.
    agents.of("c").take(agents.of("a").own!.since(1), agents.now);
    expect(agents.readAll("last/k")).toEqual([2, 2, 1]);
    agents.pass(2 * hourMs);
    expect(agents.readAll("last/k")).toEqual([2, 2, 2]);
    expect(entriesOf(agents, "c")).toEqual(["a no last:/k", "b last:/k"]);
    agents.pass(forgetMs + hourMs);
    expect(entriesOf(agents, "c")).toEqual(["b last:/k"]);
  });

  test("pitfall 64: can be withdrawn by several agents at once, and the last write stays", () => {
    const agents = three();
    for (const name of agents.names) agents.change(name, "last/k", set(name));
    agents.exchangeAll();
    for (let hour = 0; hour < 3; hour++) {
      agents.nowMs += hourMs;
      for (const name of agents.names) agents.of(name).tidy(agents.now);
    }
    agents.exchangeAll();
    expect(agents.readAll("last/k")).toEqual(["c", "c", "c"]);
    expect(entriesOf(agents, "a")).toEqual(["a no last:/k", "b no last:/k", "c last:/k"]);
  });
});

describe("G8: a deletion", () => {
  test("pitfall 64: is kept until all other writers have withdrawn the value, and then forgotten", () => {
    const agents = three();
    agents.change("c", "last/k", set(1));
    agents.exchangeAll();
    agents.nowMs += 1;
    agents.change("a", "last/k", deleted);
    agents.pass(forgetMs - hourMs / 2, ["a", "b"]);
    agents.exchangeAll();
    for (let hours = 0; hours < 72; hours++) {
      expect(agents.readAll("last/k")).toEqual([undefined, undefined, undefined]);
      agents.pass(hourMs);
    }
    expect(agents.names.flatMap((name) => entriesOf(agents, name))).toEqual([]);
    expect([...agents.of("b").keys()]).toEqual([]);
  });
});

describe("G8: after a restart, an agent", () => {
  test("pitfall 66: copies its earlier ledger, which then disappears everywhere and is not accepted again", () => {
    const agents = three();
    agents.change("a", "last/k", set(1));
    agents.change("a", "count/n", add(5));
    agents.exchangeAll();
    const [before] = agents.of("c").ledgers.of(agents.of("a").own!.writer);
    const old = before!.since(0);
    agents.restart("a");
    agents.change("a", "count/n", add(2));
    agents.exchangeAll();
    agents.pass(hourMs / 2);
    expect([agents.readAll("last/k"), agents.readAll("count/n")]).toEqual([
      [1, 1, 1],
      [7, 7, 7],
    ]);
    expect(agents.names.map((name) => agents.of(name).ledgers.count)).toEqual([1, 1, 1]);
    expect([...agents.of("b").keys()].toSorted()).toEqual([keyFor("count/n"), keyFor("last/k")]);
    expect([agents.of("b").take(old, agents.now), agents.of("b").has(old)]).toEqual(["known", true]);
    expect(agents.of("b").ledgers.count).toBe(1);
  });

  test("pitfall 66: G6: leaves no ledger at a peer that got only an empty delta of it, or only a later one", () => {
    const agents = three();
    agents.change("a", "last/k", set(1));
    agents.change("a", "last/l", set(2));
    const later = agents.of("a").own!.since(1);
    agents.restart("a");
    agents.of("b").take(later, agents.now);
    agents.of("c").take({ ...later, from: 0, through: 0, entries: [] }, agents.now);
    agents.pass(hourMs);
    expect(agents.names.map((name) => agents.of(name).ledgers.count)).toEqual([0, 0, 0]);
  });

  test("also copies entries that only an absent agent had, though it has withdrawn its own since", () => {
    const agents = three();
    agents.change("a", "last/k", set("first"));
    agents.send("a", "b");
    agents.nowMs += 10;
    agents.change("a", "last/l", set("only c has it"));
    agents.change("a", "last/k", set("newest"));
    agents.send("a", "c");
    agents.restart("a");
    agents.send("b", "a");
    agents.nowMs -= 5;
    agents.change("b", "last/k", set("second"));
    agents.pass(3 * hourMs, ["a", "b"]);
    expect(agents.read("a", "last/k")).toBe("second");
    agents.pass(hourMs);
    expect(agents.readAll("last/k")).toEqual(["newest", "newest", "newest"]);
    expect(agents.readAll("last/l")).toEqual(["only c has it", "only c has it", "only c has it"]);
    expect(agents.names.map((name) => agents.of(name).ledgers.of(agents.of("a").own!.writer).length)).toEqual(
      [1, 1, 1],
    );
  });

  test("withdraws a deletion, even if it never runs for a whole day", () => {
    const agents = three();
    agents.change("a", "last/k", deleted);
    const kept = [1, 2, 3].map(() => {
      agents.pass(20 * hourMs);
      agents.restart("a");
      return [...agents.of("b").keys()].length;
    });
    expect(kept).toEqual([1, 1, 0]);
  });

  test.each([
    ["nothing", undefined],
    ["a value", "last/early"],
  ])("copies a full ledger, so that its peers keep only one, if it first writes %s", (_, early) => {
    const agents = three();
    agents.change("a", "last/large", set("x".repeat(limits.ledgerBytesMax - 2000)));
    for (let number = 0; number < 99; number++) agents.change("a", `max/${number}`, { kind: "raise", to: 1 });
    const keys = [...agents.of("a").keys()];
    const ledgerCounts = [1, 2, 3, 4].map(() => {
      agents.exchangeAll();
      agents.restart("a");
      if (early !== undefined) agents.change("a", early, set(1));
      agents.exchangeAll();
      agents.pass(1);
      return agents.of("b").ledgers.count;
    });
    expect(ledgerCounts).toEqual([1, 1, 1, 1]);
    expect([...agents.of("b").keys()]).toEqual(expect.arrayContaining(keys));
    expect(agents.of("a").write(keyFor("max/more"), 1, agents.now)).toBe("full");
  });

  test.each([20 * hourMs, hourMs / 2])("forgets its old lives, even if each lasts only %i ms", (lifeMs) => {
    const agents = three();
    agents.change("a", "last/k", set(1));
    const livesKept = Math.ceil((2 * forgetMs) / lifeMs);
    const lives = Array.from({ length: livesKept + 3 }, () => {
      const ledger = agents.of("a").own!.since(0);
      agents.exchangeAll(["a", "b"]);
      agents.restart("a");
      agents.send("b", "a");
      agents.pass(lifeMs, ["a", "b"]);
      return ledger;
    });
    const isRecorded = lives.map((ledger) => agents.of("b").has(ledger));
    expect(isRecorded).toEqual(lives.map((_, at) => at >= 3));
    expect(agents.of("a").own!.count).toBe(1 + 2 * livesKept);
    expect([agents.read("b", "last/k"), agents.of("b").ledgers.count]).toEqual([1, 1]);
  });

  test("keeps a record that an earlier release wrote without a time, and forgets it later", () => {
    const agents = three();
    const version = { writer: agentId("a"), generation: 2, through: 1 };
    const entries = [{ key: "life:1", sequence: 1, content: encodeText("1") }];
    agents.of("b").take({ kind: "delta", ...version, floor: 0, from: 0, receiptAt: 0, entries }, agents.now);
    const isRecorded = [1, 2, 3, 4].map(() => {
      agents.restart("a");
      agents.send("b", "a");
      agents.pass(20 * hourMs, ["a", "b"]);
      return agents.of("b").has({ ...version, generation: 1 });
    });
    expect(isRecorded).toEqual([true, true, true, false]);
  });

  test("keeps only the newest records, so that a crash loop does not fill its ledger", () => {
    const agents = three();
    const version = { writer: agentId("a"), generation: 30_001, through: 30_000 };
    const entries = Array.from({ length: version.through }, (_, at) => ({
      key: `life:${at + 1}`,
      sequence: at + 1,
      content: encodeText("1"),
    }));
    agents.of("b").take({ kind: "delta", ...version, floor: 0, from: 0, receiptAt: 0, entries }, agents.now);
    agents.send("b", "a");
    agents.pass(1, ["a", "b"]);
    expect(agents.of("a").own!.byteLength).toBeLessThan(128 * 1024);
    const isRecorded = (generation: number) => agents.of("b").has({ ...version, generation, through: 1 });
    expect([1, 30_000, 30_001].map(isRecorded)).toEqual([false, true, true]);
  });

  test("keeps the entries of two earlier lives until it knows how to join them", () => {
    const agents = three();
    const bits: Kind<number> = {
      name: "merged:",
      lattice: { zero: 0, join: (a, b) => a | b },
      isState: () => true,
    };
    for (const bit of [1, 2]) {
      agents.of("a").write(keyFor("merged/k"), bit, agents.now);
      agents.send("a", "b");
      agents.restart("a");
    }
    agents.pass(hourMs);
    agents.of("a").learn(bits);
    agents.pass(hourMs);
    expect([agents.read("a", "merged/k"), agents.of("b").ledgers.count]).toEqual([3, 1]);
  });

  test("pitfall 65: counts as a new writer, even if it has lost its disk", () => {
    const agents = three();
    agents.change("a", "count/n", add(5));
    agents.exchangeAll();
    agents.restart("a");
    // It has not received its earlier ledger yet.
    agents.change("a", "count/n", add(1));
    agents.exchangeAll();
    expect(agents.readAll("count/n")).toEqual([6, 6, 6]);
  });
});

describe("G8: when a member has gone for good", () => {
  const leave = (agents: ValueAgents<"a" | "b" | "c">): void => {
    agents.gone.set("c", "gone");
    agents.pass(forgetMs, ["a", "b"]);
    agents.gone.set("c", "unknown");
    for (const name of ["a", "b"] as const) agents.of(name).forget(agents.of("c").own!.writer);
  };

  test("pitfall 64: sums keep its part, and no value returns that it had removed or replaced", () => {
    const agents = three();
    agents.change("a", "count/n", add(1));
    agents.change("c", "count/n", add(10));
    agents.change("b", "dots/s", insert("b's"));
    agents.change("b", "last/k", set("b's"));
    agents.exchangeAll();
    agents.change("c", "dots/s", remove("b's"));
    agents.change("c", "dots/s", insert("c's"));
    agents.nowMs += 1;
    agents.change("c", "last/k", deleted);
    agents.exchangeAll();
    leave(agents);
    const read = (key: string): unknown[] => [agents.read("a", key), agents.read("b", key)];
    expect([read("count/n"), read("dots/s"), read("last/k")]).toEqual([
      [11, 11],
      [["c's"], ["c's"]],
      [undefined, undefined],
    ]);
  });

  test("pitfall 66: values that only it had written are forgotten, and not accepted again", () => {
    const agents = three();
    agents.change("c", "last/k", set(1));
    agents.exchangeAll();
    leave(agents);
    expect([agents.read("a", "last/k"), agents.of("a").ledgers.count]).toEqual([undefined, 0]);
    agents.send("c", "a");
    expect([agents.read("a", "last/k"), agents.of("a").ledgers.tree.hash]).toEqual([undefined, 0]);
  });
});

test("a key that was never written reads as its kind's zero", () => {
  const values = three().of("a");
  expect(values.read(counterKind, keyFor("count/n"))).toEqual({});
  expect(values.read(maximumKind, keyFor("max/m"))).toBeNull();
  expect(values.ownPart(lastKind, keyFor("last/k"))).toEqual(lastKind.lattice.zero);
});

describe("a value that ends", () => {
  const bound: ValueChange = { kind: "set", value: 0.7, endsWithAgent: true };

  test("G13: has ended where its writer is taken for dead, and is back once the writer has refuted that", () => {
    const agents = three();
    agents.change("a", "last/gpu0", bound);
    agents.change("a", "last/model", set("v42"));
    agents.exchangeAll();
    agents.gone.set("a", "gone");
    const wall = agents.now.wall;
    expect(agents.of("b").takeEndedOrRevived(wall)).toEqual([keyFor("last/gpu0")]);
    expect(agents.of("b").takeEndedOrRevived(wall)).toEqual([]);
    expect([agents.read("b", "last/gpu0"), agents.read("b", "last/model")]).toEqual([undefined, "v42"]);
    agents.gone.delete("a");
    expect(agents.of("b").takeEndedOrRevived(wall)).toEqual([keyFor("last/gpu0")]);
    expect(agents.read("b", "last/gpu0")).toBe(0.7);
  });

  test("G13: is due at its own time, whatever ends before or after it", () => {
    const agents = three();
    const [values, startMs] = [agents.of("a"), agents.now.wall / 1000];
    for (const ttlMs of [2000, 1000, 3000])
      agents.change("a", `last/${ttlMs}`, { kind: "set", value: 1, ttlMs });
    for (const ttlMs of [1000, 2000, 3000]) {
      expect(values.nextEndMs).toBe(startMs + ttlMs);
      agents.nowMs = ttlMs;
      expect(values.takeEndedOrRevived(agents.now.wall)).toEqual([keyFor(`last/${ttlMs}`)]);
    }
  });

  test("G13: is reported as back, even if it arrived while its writer was taken for dead", () => {
    const agents = three();
    agents.change("a", "last/gpu0", bound);
    agents.gone.set("a", "gone");
    agents.send("a", "b");
    agents.gone.delete("a");
    expect(agents.of("b").takeEndedOrRevived(agents.now.wall)).toEqual([keyFor("last/gpu0")]);
  });

  test("G13: is reported at its time, if it has returned because a later writer was forgotten", () => {
    const agents = three();
    agents.change("a", "last/gpu0", { kind: "set", value: 0.7, ttlMs: 1000 });
    agents.exchangeAll();
    agents.change("b", "last/gpu0", deleted);
    agents.send("b", "c");
    const values = agents.of("c");
    expect(values.takeEndedOrRevived(agents.now.wall)).toEqual([]);
    values.forget(agentId("b"));
    expect(agents.read("c", "last/gpu0")).toBe(0.7);
    agents.nowMs = 1000;
    expect(values.nextEndMs).toBe(agents.now.wall / 1000);
    expect(values.takeEndedOrRevived(agents.now.wall)).toEqual([keyFor("last/gpu0")]);
  });

  test("G13: is not reported again when an earlier write arrives or is withdrawn", () => {
    const agents = three();
    agents.change("a", "last/gpu0", set(0.5));
    agents.change("c", "last/gpu0", set(0.6));
    agents.nowMs += 1;
    agents.change("b", "last/gpu0", { kind: "set", value: 0.7, ttlMs: 1000 });
    agents.send("b", "a");
    agents.nowMs += 2000;
    expect(agents.of("a").takeEndedOrRevived(agents.now.wall)).toEqual([keyFor("last/gpu0")]);
    agents.send("c", "a");
    expect(agents.of("a").takeEndedOrRevived(agents.now.wall)).toEqual([]);
    agents.pass(2 * hourMs);
    expect(agents.of("a").takeEndedOrRevived(agents.now.wall)).toEqual([]);
  });

  test("G13: does not come back when its writer restarts, until that writes it again", () => {
    const agents = three();
    agents.change("a", "last/gpu0", bound);
    agents.exchangeAll();
    agents.restart("a");
    agents.exchangeAll();
    agents.pass(hourMs);
    expect(agents.readAll("last/gpu0")).toEqual([undefined, undefined, undefined]);
    agents.change("a", "last/gpu0", bound);
    agents.exchangeAll();
    expect(agents.readAll("last/gpu0")).toEqual([0.7, 0.7, 0.7]);
  });

  test("G13: has ended after its time, brings back no earlier write, and is withdrawn in the end", () => {
    const agents = three();
    agents.change("b", "last/gpu0", set("old"));
    agents.exchangeAll();
    agents.change("a", "last/gpu0", { kind: "set", value: 0.7, ttlMs: 2 * hourMs });
    agents.exchangeAll();
    expect(agents.of("c").nextEndMs).toBe(agents.now.wall / 1000 + 2 * hourMs);
    agents.pass(hourMs);
    expect(agents.readAll("last/gpu0")).toEqual([0.7, 0.7, 0.7]);
    agents.pass(hourMs);
    expect(agents.readAll("last/gpu0")).toEqual([undefined, undefined, undefined]);
    expect(agents.of("c").takeEndedOrRevived(agents.now.wall)).toEqual([keyFor("last/gpu0")]);
    expect(agents.of("c").nextEndMs).toBe(Number.POSITIVE_INFINITY);
    agents.pass(3 * forgetMs);
    expect(agents.readAll("last/gpu0")).toEqual([undefined, undefined, undefined]);
    expect(entriesOf(agents, "c")).toEqual([]);
  });
});

test("a value of a member that is gone stays in its ledger, if the join with ours is too large to copy", () => {
  const agents = new ValueAgents(["a", "b"]);
  for (const [digit, name] of agents.names.entries())
    agents.change(name, "dots/k", {
      kind: "insert",
      value: [...new Uint8Array(limits.jsonValuesMax / 2).fill(digit)],
    });
  agents.send("b", "a");
  agents.gone.set("b", "gone");
  agents.of("a").tidy(agents.now);
  expect(agents.read("a", "dots/k")).toHaveLength(2);
});
