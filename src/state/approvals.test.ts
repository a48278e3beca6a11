/**
 * Goal: under a rule, an action runs only with approvals of others, for exactly its arguments, and only once per set of
 * approvals. Method: a caller tries each bypass; then callers, approvers and an admin act at random, and we compare with what
 * people really said.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { clientIds } from "./access.ts";
import { type GateState, missingAt } from "./gate-rows.ts";
import { type EnterAnswer, gateParts } from "./gates.ts";
import { recordQuery } from "./sealed-records.ts";
import { TestTable } from "./test-table.ts";

type Details = Readonly<Record<string, Json>>;
const name = "refund:17";

class Gates extends TestTable {
  constructor(version?: number) {
    super(gateParts, version);
  }

  rule(gates = "refund:*", approvers = ["ann", "bob"], needed = 1): this {
    this.call("admin", "setRule", { name: gates, approvers, needed });
    return this;
  }

  enter(who: string, cents = 42, more: Details = {}): EnterAnswer {
    const asked = { name, hash: String(cents), args: cents, claim: who, ttlMs: 1000, knowsRules: true };
    return this.call(who, "enter", { ...asked, ...more });
  }

  send(who: string, command: string, more: Details = {}): unknown {
    const answer = this.call<{ kind?: string }>(who, command, { name, claim: who, ...more });
    return answer.kind ?? answer;
  }

  approve(who: string, cents = 42, more: Details = {}): unknown {
    return this.send(who, "approve", { hash: String(cents), ...more });
  }

  get state(): GateState {
    return this.ask("get", { name });
  }

  /** Says that the run in doubt did nothing. */
  settle(who: string): unknown {
    return this.send(who, "resolve", { token: (this.state as { token?: number } | null)?.token ?? 1 });
  }

  unfinished(): readonly string[] {
    const names: string[] = [];
    for (let after: Details | undefined = {}; after !== undefined;) {
      const page: { gates: GateState[]; next?: string } = this.ask("unfinished", after);
      names.push(...page.gates.map((gate) => gate.name));
      after = page.next === undefined ? undefined : { after: page.next };
    }
    return names;
  }
}

const askedOf = (...from: string[]) => ({ kind: "asking", approvals: { from, given: [] } });

describe("a rule", () => {
  it("pitfall 75: S43: counts for a caller that names no approvers, or weaker ones", () => {
    for (const own of [
      {},
      { approvers: ["eve"], needed: 1 },
      { approvers: ["ann"], needed: 1 },
      { approvers: ["ann", "bob"], needed: 1 },
    ]) {
      const gates = new Gates().rule("refund:*", ["ann", "bob"], 2);
      expect(gates.enter("bot", 42, own)).toMatchObject({ approvals: { from: ["ann", "bob"], needed: 2 } });
      expect(gates.approve("eve")).toBe("notAsked");
    }
  });

  it.each([[["ann", "bob"]], [["ann", "bob", "eve"]]])(
    "S43: does not let a caller replace its approvers by needing more of %j",
    (approvers) => {
      const gates = new Gates().rule("refund:*", ["ann", "bob", "cyd"]);
      expect(gates.enter("bot", 42, { approvers, needed: 2 })).toMatchObject(askedOf("ann", "bob", "cyd"));
    },
  );

  it.each<[Details, Details]>([
    [{ approvers: ["ann", "bob"], needed: 1 }, { needed: 2 }],
    [{ approvers: ["ann", "bob"], needed: 2 }, { needed: 1 }],
    [{ says: "clean", policy: "1 of ann, bob" }, { says: "tested" }],
    [{ says: "clean", policy: "1 of ann, bob" }, { policy: "2 of ann, bob" }],
  ])("S43: of %j is replaced by one that differs only in %j", (rule, change) => {
    const gates = new Gates();
    for (const more of [{}, change]) gates.call("admin", "setRule", { name, ...rule, ...more });
    expect(gates.ask("rules", {})).toMatchObject([{ index: 2 }]);
  });

  it("S43: counts when it is set again after its removal", () => {
    const gates = new Gates().rule();
    gates.call("admin", "removeRule", { name: "refund:*" });
    expect(gates.rule().enter("bot").kind).toBe("asking");
  });

  it("has a star only at its end", () => {
    expect(() => new Gates().rule("refund:*:eur")).toThrow("only at its end");
  });

  it("S43: does not let a caller hide its request from an approver", () => {
    const gates = new Gates().rule();
    expect(gates.enter("ann", 42, { approvers: ["bob"], needed: 1 })).toMatchObject(askedOf("ann", "bob"));
    expect(gates.send("ann", "refuse", { reason: "that was not me" })).toBe(true);
  });

  it("S43: voids approvals for good when it changes, and tells watchers", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("ann");
    gates.rule(name, ["cyd"]);
    expect(gates.news("", gates.index)).toEqual([{ kind: "open", asks: name }]);
    gates.call("admin", "removeRule", { name });
    expect(gates.enter("bot")).toMatchObject(askedOf("ann", "bob"));
  });

  it("lets a caller ask for more", () => {
    const answer = new Gates().rule().enter("bot", 42, { approvers: ["bob", "ann"], needed: 2 });
    expect(answer).toMatchObject({ approvals: { needed: 2 } });
  });

  it("S43: is the longest that matches, and an exact name wins over a prefix", () => {
    const gates = new Gates().rule("*", ["any"]).rule("refund:1*", ["long"]).rule("refund:*", ["short"]);
    gates.rule("refund:17*", ["star"]).rule("refund:17", ["whole"]);
    const cases = {
      "refund:17": "whole",
      "refund:170": "star",
      "refund:18": "long",
      "refund:2": "short",
      x: "any",
    };
    for (const [gate, approver] of Object.entries(cases))
      expect(gates.enter("bot", 1, { name: gate })).toMatchObject(askedOf(approver));
  });

  it("S43: voids earlier approvals, but not when it is set again unchanged", () => {
    const gates = new Gates();
    gates.enter("bot", 42, { approvers: ["ann"], needed: 1 });
    gates.approve("ann");
    expect(gates.rule().enter("bot")).toMatchObject(askedOf("ann", "bob"));
    gates.approve("bob");
    expect(gates.rule("refund:*", ["bob", "ann"]).enter("bot").kind).toBe("yours");
  });

  it("S43: counts for a gate that was opened again before it", () => {
    const gates = new Gates();
    gates.enter("bot");
    gates.send("bot", "doubt", { because: "no reason" });
    gates.settle("bot");
    expect(gates.rule().enter("bot")).toMatchObject(askedOf("ann", "bob"));
    expect(gates.approve("ann")).toBe("approved");
  });

  it("leaves a request waiting when it is removed", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    expect([0, 1].map(() => gates.call("admin", "removeRule", { name: "refund:*" }))).toEqual([true, false]);
    expect(gates.enter("bot").kind).toBe("asking");
    expect(gates.enter("bot", 1, { name: "refund:18" }).kind).toBe("yours");
  });

  it("rejects a client of an earlier release instead of giving it an unknown kind of answer", () => {
    const gates = new Gates().rule();
    const old = { name, hash: "42", claim: "old", ttlMs: 1000 };
    expect(() => gates.call("old", "enter", old)).toThrow("upgrade it");
    expect(gates.call("new", "enter", { ...old, knowsRules: true })).toEqual({ kind: "showArguments" });
    gates.enter("bot");
    expect(gates.call("old", "enter", old)).toMatchObject({ kind: "asking" });
    gates.send("ann", "refuse", { reason: "too much" });
    expect(() => gates.call("old", "enter", old)).toThrow("ann has refused it: too much");
  });

  it("S7: rejects what can't be a rule or a request, without any change", () => {
    const gates = new Gates().rule();
    for (let at = 1; at < limits.gateRulesMax; at++) gates.rule(`rule ${at}`);
    const digest = gates.digest();
    const wrong = [
      () => gates.rule("one more"),
      () => gates.rule("refund:*", ["ann", "ann"], 2),
      () => gates.rule("refund:*", []),
      () => gates.enter("bot", 1, { args: "x".repeat(limits.approvalCharactersMax) }),
      () => gates.enter("ann", 1, { approvers: ["ann", "bob"], needed: 2 }),
      () => gates.send("ann", "refuse", { reason: 5 }),
      () => gates.send("ann", "refuse", { reason: "x".repeat(limits.rejectionCharactersMax + 1) }),
    ];
    for (const command of wrong) expect(command).toThrow(MalformedError);
    expect(gates.digest()).toBe(digest);
  });
});

describe("approvals", () => {
  it("S44: never come from the client that asks, under whatever name it asks", () => {
    const gates = new Gates().rule();
    gates.client = clientIds.certificate("ann");
    gates.enter("somebody else");
    expect(gates.approve("ann")).toBe("notAsked");
    expect(gates.state.approvals?.asker).toEqual({ name: "ann", isProven: true });
  });

  it("S44: don't count for a run by the approver itself", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("ann");
    expect(() => gates.enter("ann")).toThrow("another one has to run it");
    expect(gates.enter("bot").kind).toBe("yours");
    expect(gates.enter("twin", 42, { claim: "bot" }).kind).toBe("running");
  });

  it("S44: can't be asked for if too few approvers are left without the asker and the runner", () => {
    const gates = new Gates().rule();
    gates.enter("ann");
    expect(() => gates.enter("bob")).toThrow("too few other approvers");
  });

  it("are missing from all but the asker, until there are enough, or one refuses", () => {
    const gates = new Gates().rule("refund:*", ["ann", "bob", "cyd", "dan"], 2);
    gates.enter("ann");
    gates.approve("bob");
    expect(missingAt(gates.state)).toEqual(["cyd", "dan"]);
    gates.approve("cyd");
    expect(missingAt(gates.state)).toEqual([]);
    gates.enter("ann", 7, { corrects: true });
    gates.send("bob", "refuse", { reason: "no" });
    expect([missingAt(gates.state), gates.unfinished()]).toEqual([[], []]);
  });

  it("S22: without a rule are for the first arguments and approvers, exactly", () => {
    const gates = new Gates();
    gates.enter("bot", 42, { approvers: ["ann", "bob"], needed: 1 });
    expect(gates.enter("bot", 7, { corrects: true }).kind).toBe("argumentsDiffer");
    for (const approvers of [["ann"], ["ann", "bob", "cyd"]])
      expect(gates.enter("bot", 42, { approvers, needed: 1 }).kind).toBe("approversDiffer");
  });

  it("S45: given while an action runs, or is in doubt, do not count", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("ann");
    gates.enter("bot");
    expect(gates.approve("bob")).toBe("notAsked");
    gates.send("bot", "doubt", { because: "no reason" });
    expect([gates.approve("bob"), gates.send("bob", "refuse", { reason: "no" })]).toEqual([
      "notAsked",
      false,
    ]);
  });

  it("S45: for the next run stay when the holder of the last one withdraws late", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("ann");
    gates.enter("bot");
    gates.timeMs += 1000;
    gates.settle("ann");
    gates.approve("bob");
    gates.send("bot", "withdraw");
    expect(gates.enter("bot").kind).toBe("yours");
  });

  it("S44: are void once the arguments are corrected, and an earlier run can't finish", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("ann");
    gates.enter("bot");
    expect(gates.enter("other", 420, { corrects: true }).kind).toBe("argumentsDiffer");
    gates.timeMs += 1000;
    gates.settle("ann");
    gates.approve("ann");
    expect(gates.enter("other", 420).kind).toBe("argumentsDiffer");
    expect(gates.enter("other", 420, { corrects: true })).toMatchObject({
      approvals: { args: 420, given: [], runs: 1 },
    });
    expect(gates.send("bot", "finish", { receipt: "42 paid" })).toBe("lost");
    expect(gates.approve("ann", 42)).toBe("argumentsDiffer");
  });

  it("S44: end with one refusal, which corrections don't hide", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("bob");
    expect(["eve", "bot", "ann"].map((who) => gates.send(who, "refuse", { reason: "no" }))).toEqual([
      false,
      false,
      true,
    ]);
    expect(gates.enter("bot", 42, { corrects: true })).toEqual({ kind: "refused", by: "ann", reason: "no" });
    expect(gates.approve("bob")).toBe("notAsked");
    gates.enter("bot", 41, { corrects: true });
    expect(gates.state.approvals).toMatchObject({ given: [], corrected: { refusals: [{ by: "ann" }] } });
    expect(gates.enter("bot", 42, { corrects: true }).kind).toBe("refused");
    expect(gates.send("ann", "refuse", { reason: "late", hash: "42" })).toBe(false);
    for (let cents = 1; cents < limits.refusalsMax; cents++) {
      gates.send("ann", "refuse", { reason: "no" });
      expect(gates.enter("bot", cents, { corrects: true }).kind).toBe(
        cents < limits.refusalsMax - 1 ? "asking" : "refused",
      );
    }
  });

  it("S45: allow one run, whatever its caller says of it", () => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("ann");
    gates.enter("bot");
    gates.send("bot", "withdraw");
    expect(gates.approve("bob", 42, { runs: 0 })).toBe("argumentsDiffer");
    expect(gates.enter("bot").kind).toBe("asking");
    gates.approve("bob", 42, { runs: 1 });
    expect(gates.enter("bot").kind).toBe("yours");
    gates.send("bot", "doubt", { because: "no reason" });
    gates.settle("bot");
    expect(gates.enter("bot")).toMatchObject({ kind: "asking", approvals: { runs: 2 } });
  });

  it("S43, S44, S45: precede every run, whatever callers do", async () => {
    const does = [
      "enter",
      "correct",
      "approve",
      "refuse",
      "withdraw",
      "doubt",
      "settle",
      "wait",
      "restore",
    ] as const;
    const step = fc.tuple(
      fc.oneof(fc.constantFrom(...does), fc.constantFrom("enter" as const, "approve" as const)),
      fc.constantFrom("bot", "ann", "bob", "cyd"),
      fc.constantFrom(42, 42, 42, 420),
    );
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 2 }), fc.array(step, { maxLength: 80 }), (needed, steps) => {
        const gates = new Gates().rule("refund:*", ["ann", "bob", "cyd"], needed);
        /** Who has approved what since the last run, correction or refusal. */
        let said: (readonly [who: string, cents: number])[] = [];
        let token = 0;
        for (const [what, who, cents] of steps) {
          if (what === "approve" && gates.approve(who, cents) === "approved") said.push([who, cents]);
          if (what === "refuse" && gates.send(who, what, { reason: "no" }) === true) said = [];
          if (what === "withdraw" || what === "doubt") gates.send(who, what, { because: "so" });
          if (what === "settle") gates.settle(who);
          if (what === "wait") gates.timeMs += 1000;
          if (what === "restore") gates.restore();
          if (what !== "enter" && what !== "correct") continue;
          const answer = attempt(() => gates.enter(who, cents, { corrects: what === "correct" }));
          if (answer?.kind === "asking") said = said.filter(([, approved]) => approved === cents);
          if (answer?.kind !== "yours" || answer.token === token) continue;
          const others = said.filter(([by, approved]) => approved === cents && by !== who);
          expect(new Set(others.map(([by]) => by)).size).toBeGreaterThanOrEqual(needed);
          [said, token] = [[], answer.token];
        }
      }),
      { numRuns: 300 },
    );
  });
});

/** Undefined if there are too few approvers or approvals besides the caller's. */
function attempt(enter: () => EnterAnswer): EnterAnswer | undefined {
  try {
    return enter();
  } catch (error) {
    if (error instanceof MalformedError && /too few|another one has to/.test(error.message)) return undefined;
    throw error;
  }
}

describe("unfinished gates", () => {
  it("are all found, also while those of version 1 are being indexed", () => {
    const gates = new Gates(1);
    const names = Array.from({ length: 250 }, (_, at) => `job ${1000 + at}`);
    for (const [at, job] of names.entries()) {
      gates.enter("bot", 1, { name: job });
      if (at % 50 !== 0) gates.send("bot", "finish", { name: job });
    }
    gates.follow(2);
    const old = names.filter((_, at) => at % 50 === 0);
    for (const job of ["a", "m", "z"]) {
      gates.enter("bot", 1, { name: job });
      expect(gates.unfinished()).toEqual([...old, job].toSorted());
      gates.send("bot", job === "m" ? "withdraw" : "finish", { name: job });
      expect(gates.unfinished()).toEqual(old);
    }
  });

  it("come in pages if their arguments are long", () => {
    const gates = new Gates();
    const names = ["a", "b", "c"];
    const args = "x".repeat(limits.mapRangeBytesMax / 3);
    for (const job of names) gates.enter("bot", 1, { name: job, args, approvers: ["ann"], needed: 1 });
    expect(gates.ask("unfinished", {})).toMatchObject({ next: "a" });
    expect(gates.unfinished()).toEqual(names);
  });
});

it("S29: version 1 lets a client approve its own request, and has no rules", () => {
  const gates = new Gates(1);
  gates.enter("ann", 42, { approvers: ["ann"], needed: 1 });
  expect(gates.approve("ann")).toBe("approved");
  expect(gates.state.approvals).toEqual({ args: 42, from: ["ann"], needed: 1, given: ["ann"] });
  expect(() => gates.rule()).toThrow(MalformedError);
});

it("S29: version 1 stores the same bytes as the first release", () => {
  const gates = new Gates(1);
  gates.client = clientIds.certificate("cyd");
  gates.enter("bot", 42, { approvers: ["ann"], needed: 1 });
  gates.approve("ann", 42, { runs: 7 });
  const { token } = gates.enter("bot") as { token: number };
  gates.timeMs += 500;
  expect(gates.enter("twin", 42, { claim: "bot" }).kind).toBe("yours");
  gates.timeMs += 1000;
  gates.send("eve", "resolve", { token, receipt: 1 });
  expect(gates.digest()).toBe("54e3be14288ff1cd41f6a4d43672deb5");
});

it("a gate has no receipt if it ran without approvals, or with some that version 1 took", () => {
  const gates = new Gates(1);
  gates.enter("bot", 42, { approvers: ["ann", "bob"], needed: 2 });
  gates.approve("ann");
  gates.follow(2);
  gates.approve("bob");
  for (const gate of [name, "unguarded"]) {
    gates.enter("bot", 42, { name: gate });
    gates.send("bot", "finish", { name: gate });
    expect(gates.ask<{ none: string }>(recordQuery, { name: gate }).none).toContain("ran without approvals");
  }
});

describe("a new rule for a request that waits", () => {
  const byPolicy = { name: "refund:*", says: "clean", policy: "1 of ann, bob" };
  const both = { approvers: ["ann", "bob"], needed: 2 };

  it.each(["in doubt", "resolved"])("does not get into the late receipt of a run that was %s", (phase) => {
    const gates = new Gates().rule();
    gates.enter("bot");
    gates.approve("ann");
    gates.enter("bot");
    gates.timeMs += 1000;
    if (phase === "resolved") gates.settle("ann");
    gates.rule(name, ["cyd", "dan"], 2);
    if (phase === "in doubt") gates.settle("ann");
    gates.send("bot", "finish");
    const predicate = { approvers: ["ann", "bob"], needed: 1, rule: "refund:*", approvals: [{ by: "ann" }] };
    expect(gates.ask(recordQuery, { name })).toMatchObject({ record: { predicate } });
  });

  it("keeps the caller's higher number", () => {
    const gates = new Gates();
    gates.enter("bot", 42, both);
    expect(gates.rule().enter("bot", 42, both)).toMatchObject({ kind: "asking", approvals: { needed: 2 } });
  });

  it("with a policy leaves the approvers, once it is removed", () => {
    const gates = new Gates();
    gates.enter("bot", 42, both);
    gates.approve("ann");
    gates.call("admin", "setRule", byPolicy);
    gates.call("admin", "removeRule", { name: byPolicy.name });
    expect(gates.enter("bot")).toMatchObject(askedOf("ann", "bob"));
  });

  it("S44: with a policy does not allow arguments that were refused before a correction", () => {
    const gates = new Gates().rule();
    gates.enter("bot", 42);
    gates.send("ann", "refuse", { hash: "42", reason: "too much" });
    gates.enter("bot", 7, { corrects: true });
    gates.call("admin", "setRule", byPolicy);
    expect(gates.enter("bot", 42, { corrects: true })).toMatchObject({ kind: "refused" });
  });

  it("S44: with a policy keeps refusals when the holder of an earlier run reports late", () => {
    const gates = new Gates().rule();
    gates.enter("bot", 42);
    gates.send("ann", "refuse", { reason: "too much" });
    gates.enter("bot", 7, { corrects: true });
    gates.approve("ann", 7);
    gates.enter("bot", 7);
    gates.timeMs += 1000;
    gates.settle("ann");
    gates.call("admin", "setRule", byPolicy);
    gates.send("bot", "withdraw");
    expect(gates.rule().enter("bot", 42, { corrects: true }).kind).toBe("refused");
  });

  it("changes nothing if it has the same policy", () => {
    const gates = new Gates();
    gates.call("admin", "setRule", byPolicy);
    const rules = gates.ask("rules", {});
    gates.call("admin", "setRule", byPolicy);
    expect(gates.ask("rules", {})).toEqual(rules);
  });
});
