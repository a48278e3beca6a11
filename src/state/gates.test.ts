/**
 * Goal: an action behind a gate runs at most once, and the gate reports when it is unknown whether it ran. Method: the
 * holder fails at each step in turn; then many participants request, fail, return late and resolve at random, and we
 * compare with what was really done.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { assert, limits, MalformedError } from "../core/index.ts";
import {
  type ApproveAnswer,
  type EnterAnswer,
  type GateHoldAnswer,
  gateParts,
  type ResolveAnswer,
} from "./gates.ts";
import type { Json } from "../core/json.ts";
import { TestTable, withRowCount } from "./test-table.ts";
import { type GateState, gateTopic } from "./gate-rows.ts";

const ttlMs = 10_000;

class Gates extends TestTable {
  constructor() {
    super(gateParts);
  }

  enter(who: string, options: Readonly<Record<string, Json>> = {}): EnterAnswer {
    return this.call(who, "enter", { name: "refund:17", hash: "4200", claim: who, ttlMs, ...options });
  }

  hold(who: string, does: "finish" | "doubt" | "withdraw" | "renew"): GateHoldAnswer["kind"] {
    const details = {
      finish: { receipt: `paid by ${who}` },
      doubt: { because: "it failed" },
      withdraw: {},
      renew: { ttlMs },
    };
    return this.call<GateHoldAnswer>(who, does, { name: "refund:17", claim: who, ...details[does] }).kind;
  }

  /** By default, the token of the current run. */
  resolve(who: string, receipt?: Json, token = this.token): ResolveAnswer["kind"] {
    const argument = receipt === undefined ? {} : { receipt };
    return this.call<ResolveAnswer>(who, "resolve", { name: "refund:17", token, ...argument }).kind;
  }

  get token(): number {
    const state = this.state();
    return state !== null && "token" in state ? state.token : 1;
  }

  approve(who: string, hash = "4200"): ApproveAnswer {
    return this.call(who, "approve", { name: "refund:17", hash });
  }

  state(): GateState | null {
    return this.ask("get", { name: "refund:17" });
  }
}

describe("a gate", () => {
  it("S21: lets one participant through, and gives the others the result", () => {
    const gates = new Gates();
    const entered = gates.enter("ann");
    expect(entered.kind).toBe("yours");
    expect(gates.enter("ann")).toEqual(entered);
    gates.timeMs += 4000;
    expect(gates.enter("bob")).toEqual({ kind: "running", by: "ann", remainingMs: 6000 });
    const before = gates.index;
    expect(gates.hold("ann", "finish")).toBe("done");
    expect(gates.news(gateTopic("refund:17"), before)).toEqual([{ kind: "ran" }]);
    const ran = { kind: "alreadyRan", receipt: "paid by ann", by: "ann" };
    expect(["ann", "bob"].map((who) => gates.enter(who))).toEqual([ran, ran]);
  });

  it("S21: is extended by a repeat of its claim, and not opened to another claim of the same participant", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.timeMs += 4000;
    gates.enter("ann");
    expect(gates.enter("ann", { claim: "another" })).toEqual({
      kind: "running",
      by: "ann",
      remainingMs: ttlMs,
    });
  });

  it("S23: stays done if its holder reports a failure late, but is in doubt again if it was resolved as not run", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.hold("ann", "doubt");
    gates.resolve("eve");
    expect([gates.hold("ann", "doubt"), gates.state()?.kind]).toEqual(["done", "inDoubt"]);
    gates.hold("ann", "finish");
    expect([gates.hold("ann", "doubt"), gates.state()?.kind]).toEqual(["lost", "ran"]);
  });

  it("can be deleted while it waits for approvals", () => {
    const gates = new Gates();
    gates.enter("ann", { approvers: ["eve"], needed: 1 });
    expect([gates.call("eve", "forget", { name: "refund:17" }), gates.state()]).toEqual([true, null]);
  });

  it("is not added to a full table, whose gates still answer", () => {
    const gates = new Gates();
    withRowCount(limits.gatesMax - 1, () => gates.enter("ann"));
    withRowCount(limits.gatesMax, () => {
      expect(() => gates.enter("bob", { name: "another" })).toThrow("forget some");
      expect(gates.enter("bob").kind).toBe("running");
    });
  });

  it("S22: is bound to the arguments of the first request", () => {
    const gates = new Gates();
    gates.enter("ann");
    const differ = { kind: "argumentsDiffer", hash: "4200" };
    expect(gates.enter("bob", { hash: "9999" })).toEqual(differ);
    gates.hold("ann", "finish");
    expect(gates.enter("bob", { hash: "9999" })).toEqual(differ);
  });

  it("S23: is in doubt for all once its holder is silent for too long, and stays so", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.timeMs += ttlMs - 1;
    expect(gates.hold("ann", "renew")).toBe("done");
    gates.timeMs += ttlMs;
    expect(gates.enter("bob")).toMatchObject({ kind: "inDoubt", by: "ann" });
    gates.timeMs += 1_000_000;
    expect(gates.enter("cyd")).toMatchObject({ kind: "inDoubt", by: "ann" });
    expect(gates.hold("ann", "renew")).toBe("lost");
  });

  it("S23: is in doubt at once if its holder reports a failure in the middle", () => {
    const gates = new Gates();
    gates.enter("ann");
    expect(gates.hold("ann", "doubt")).toBe("done");
    expect(gates.state()).toMatchObject({ kind: "inDoubt", by: "ann", because: "it failed" });
  });

  it("S23: accepts the holder's receipt, even late or repeated", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.timeMs += ttlMs;
    expect(gates.enter("bob").kind).toBe("inDoubt");
    expect(gates.hold("ann", "finish")).toBe("done");
    expect(gates.hold("ann", "finish")).toBe("done");
    expect(gates.hold("ann", "withdraw")).toBe("lost");
    expect(gates.enter("bob")).toMatchObject({ kind: "alreadyRan", by: "ann" });
  });

  it("opens again if nothing was done, also for other arguments", () => {
    const gates = new Gates();
    gates.enter("ann");
    expect(gates.hold("ann", "withdraw")).toBe("done");
    expect(gates.enter("bob", { hash: "9999" }).kind).toBe("yours");
  });

  it("can be resolved by another participant, whose name it keeps", () => {
    const gates = new Gates();
    gates.enter("ann");
    expect(gates.resolve("eve", "paid")).toBe("running");
    gates.hold("ann", "doubt");
    expect(gates.resolve("eve", "paid")).toBe("resolved");
    expect(gates.state()).toMatchObject({ kind: "ran", by: "ann", receipt: "paid", resolvedBy: "eve" });
    expect(gates.resolve("eve", "paid")).toBe("noDoubt");
    expect(gates.enter("bob")).toMatchObject({ kind: "alreadyRan", receipt: "paid" });
  });

  it("can run again once it is resolved as not run, and the earlier holder can't finish the new run", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.hold("ann", "doubt");
    expect(gates.resolve("eve")).toBe("resolved");
    expect(gates.enter("bob").kind).toBe("yours");
    expect(gates.hold("ann", "finish")).toBe("lost");
  });

  it("S23: stays in doubt if an earlier run is resolved", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.hold("ann", "doubt");
    const { token } = gates;
    expect(gates.resolve("eve", undefined, token)).toBe("resolved");
    gates.enter("bob");
    gates.hold("bob", "doubt");
    expect(gates.resolve("fay", undefined, token)).toBe("noDoubt");
    expect(gates.enter("cyd")).toMatchObject({ kind: "inDoubt", by: "bob", token: gates.token });
  });

  it("S23: accepts the holder's receipt even after it was resolved as not run", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.hold("ann", "doubt");
    gates.resolve("eve");
    expect(gates.enter("bob", { hash: "9999" })).toEqual({ kind: "argumentsDiffer", hash: "4200" });
    expect(gates.hold("ann", "finish")).toBe("done");
    expect(gates.enter("bob")).toMatchObject({ kind: "alreadyRan", receipt: "paid by ann" });
  });

  it("S23: prefers the holder's receipt to that of another participant", () => {
    const gates = new Gates();
    gates.enter("ann");
    gates.hold("ann", "doubt");
    gates.resolve("eve", "paid, I think");
    expect(gates.hold("ann", "finish")).toBe("done");
    expect(gates.enter("bob")).toMatchObject({ kind: "alreadyRan", receipt: "paid by ann" });
  });

  it("S22: keeps the approvers of the first request", () => {
    const gates = new Gates();
    gates.enter("ann", { approvers: ["eve"], needed: 1 });
    gates.approve("eve");
    expect(gates.enter("bob", { approvers: ["fay", "gil"], needed: 2 })).toMatchObject({
      kind: "approversDiffer",
      approvals: { from: ["eve"] },
    });
    expect(gates.enter("bob").kind).toBe("yours");
    gates.hold("bob", "doubt");
    gates.resolve("eve");
    expect(gates.state()).toMatchObject({ kind: "open", approvals: { from: ["eve"], given: ["eve"] } });
  });

  it("needs the requested number of approvals, from the named approvers, for these arguments", () => {
    const gates = new Gates();
    const asked = { approvers: ["eve", "fay", "gil"], needed: 2 };
    expect(gates.enter("ann", asked)).toMatchObject({ kind: "asking", approvals: { needed: 2, given: [] } });
    expect(gates.approve("ann")).toEqual({ kind: "notAsked" });
    expect(gates.approve("eve", "9999")).toEqual({ kind: "argumentsDiffer" });
    gates.approve("eve");
    expect(gates.approve("eve")).toMatchObject({ kind: "approved", approvals: { given: ["eve"] } });
    expect(gates.enter("ann").kind).toBe("asking");
    gates.approve("gil");
    expect(gates.enter("ann").kind).toBe("yours");
    // The approvals were not used, so they stay.
    gates.hold("ann", "withdraw");
    expect(gates.enter("bob").kind).toBe("yours");
  });

  it("can be deleted, but not while it is running or in doubt", () => {
    const gates = new Gates();
    gates.enter("ann");
    const forget = (): boolean => gates.call("eve", "forget", { name: "refund:17" });
    expect(forget()).toBe(false);
    gates.hold("ann", "doubt");
    expect(forget()).toBe(false);
    gates.resolve("eve", null);
    expect(forget()).toBe(true);
    expect(gates.state()).toBeNull();
  });

  it("notifies waiting participants of results, not of renewals", () => {
    const gates = new Gates();
    gates.enter("ann");
    const before = gates.index;
    gates.hold("ann", "renew");
    gates.enter("ann");
    expect(gates.news(gateTopic("refund:17"), before)).toEqual([{ kind: "running" }]);
    gates.hold("ann", "finish");
    expect(gates.news(gateTopic("refund:17"), before + 1)).toEqual([{ kind: "ran" }]);
  });

  it("is listed in as many pages as the receipts need", () => {
    const gates = new Gates();
    const names = Array.from({ length: 9 }, (_, at) => `job ${at}`);
    for (const name of names) {
      gates.enter("ann", { name });
      gates.call("ann", "finish", { name, claim: "ann", receipt: "x".repeat(limits.mapRangeBytesMax / 4) });
    }
    type Page = { gates: GateState[]; next?: string };
    const listed: string[] = [];
    let pages = 0;
    for (let after: string | undefined = ""; after !== undefined; pages++) {
      const page: Page = gates.ask("list", after === "" ? {} : { after });
      listed.push(...page.gates.map(({ name }) => name));
      after = page.next;
    }
    expect(listed).toEqual(names);
    expect(pages).toBe(3);
  });

  it("S7: rejects invalid commands without any change", () => {
    const gates = new Gates();
    gates.enter("ann");
    const digest = gates.digest();
    const wrong = [
      { hash: "" },
      { claim: null },
      { ttlMs: 1.5 },
      { approvers: "eve", needed: 1 },
      { approvers: ["eve"], needed: 2 },
      { approvers: [7], needed: 1 },
      { approvers: Array.from({ length: limits.approversMax + 1 }, String), needed: 1 },
    ];
    for (const options of wrong) expect(() => gates.enter("bob", options)).toThrow(MalformedError);
    expect(gates.digest()).toBe(digest);
  });
});

/** Participants that use one gate, with a record of what they really did. */
class World {
  readonly gates = new Gates();
  /** Number of times the action ran. */
  #runs = 0;
  readonly #entered = new Set<string>();
  readonly #acted = new Set<string>();

  act(who: string, does: "enter" | "act" | "finish" | "doubt" | "withdraw" | "look", afterMs: number): void {
    const { gates } = this;
    gates.timeMs += afterMs;
    switch (does) {
      case "enter": {
        if (this.#entered.has(who)) return;
        const { kind } = gates.enter(who);
        assert(kind !== "alreadyRan" || this.#runs === 1, "S21: `alreadyRan` means that the action ran once");
        if (kind === "yours") this.#entered.add(who);
        return;
      }
      case "act":
        if (!this.#entered.has(who) || this.#acted.has(who)) return;
        this.#runs += 1;
        this.#acted.add(who);
        assert(this.#runs === 1, "S21: the action runs at most once");
        return;
      case "finish":
        if (this.#acted.has(who)) gates.hold(who, "finish");
        return;
      case "doubt":
        if (this.#entered.has(who)) gates.hold(who, "doubt");
        return;
      case "withdraw":
        if (!this.#entered.has(who) || this.#acted.has(who)) return;
        gates.hold(who, "withdraw");
        this.#entered.delete(who);
        return;
      case "look":
        // Resolving participants know the truth, and only act once no run can change it.
        for (const other of this.#entered) if (!this.#acted.has(other)) return;
        gates.resolve("eve", this.#runs === 1 ? "it has run" : undefined);
    }
  }
}

describe("an action that many participants want to run", () => {
  it("S21, S23: runs at most once, despite failures, late callers and resolutions", async () => {
    const step = fc.tuple(
      fc.constantFrom("ann", "bob", "cyd"),
      fc.constantFrom("enter", "enter", "act", "finish", "doubt", "withdraw", "look"),
      fc.constantFrom(0, 1000, ttlMs - 1, ttlMs),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const world = new World();
        for (const [who, does, afterMs] of steps) world.act(who, does, afterMs);
      }),
      { numRuns: 500 },
    );
  });
});
