/**
 * Goal: a lease has as many holders as places, each for the promised time, in order of arrival. Method: each rule on
 * its own; then many participants act at random, and we compare with what they were promised.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { assert, limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import {
  type AcquireAnswer,
  leaseParts,
  type LeaseState,
  leaseTopic,
  type ReleaseAnswer,
  type RenewAnswer,
} from "./leases.ts";
import { startMs, TestTable, withRowCount } from "./test-table.ts";

const ttlMs = 10_000;

/** Each participant has one claim with its own name. */
class Leases extends TestTable {
  constructor(version?: number) {
    super(leaseParts, version);
  }

  acquire(who: string, options: Readonly<Record<string, Json>> = {}): AcquireAnswer {
    const usual = { name: "deploy", claim: who, ttlMs, waitMs: 0, places: 1 };
    return this.call(who, "acquire", { ...usual, ...options });
  }

  wait(who: string): AcquireAnswer {
    return this.acquire(who, { waitMs: 4000 });
  }

  renew(who: string): RenewAnswer["kind"] {
    return this.call<RenewAnswer>(who, "renew", { name: "deploy", claim: who, ttlMs }).kind;
  }

  release(who: string): ReleaseAnswer["kind"] {
    return this.call<ReleaseAnswer>(who, "release", { name: "deploy", claim: who }).kind;
  }

  state(): LeaseState {
    return this.ask("get", { name: "deploy" });
  }

  holders(): string[] {
    return this.state().holders.map(({ holder }) => holder);
  }
}

function tokenOf(answer: AcquireAnswer): number {
  assert(answer.kind === "held", "the lease was free");
  return answer.token;
}

describe("a lease", () => {
  it("S18: gets a higher token within the same millisecond, also after a restore", () => {
    const leases = new Leases();
    const first = tokenOf(leases.acquire("ann"));
    leases.release("ann");
    leases.restore();
    expect(tokenOf(leases.acquire("bob"))).toBeGreaterThan(first);
  });

  it("S18: has one holder at a time, each with a higher token", () => {
    const leases = new Leases();
    const first = tokenOf(leases.acquire("ann"));
    leases.timeMs += 1000;
    expect(leases.acquire("bob")).toEqual({
      kind: "busy",
      holder: "ann",
      remainingMs: 9000,
      untilMs: startMs + ttlMs,
    });
    expect(leases.release("ann")).toBe("released");
    expect(tokenOf(leases.acquire("bob"))).toBeGreaterThan(first);
    expect(leases.renew("ann")).toBe("lost");
    expect(leases.release("ann")).toBe("lost");
    expect(leases.holders()).toEqual(["bob"]);
  });

  it("S18: has rising tokens even if the whole group is lost and starts anew", () => {
    const before = new Leases();
    const token = tokenOf(before.acquire("ann"));
    const after = new Leases();
    after.timeMs += 1;
    expect(tokenOf(after.acquire("ann"))).toBeGreaterThan(token);
  });

  it("S19: is extended by a repeat with the same claim", () => {
    const leases = new Leases();
    const answer = leases.acquire("ann");
    leases.timeMs += 6000;
    expect(leases.acquire("ann")).toEqual(answer);
    leases.timeMs += 6000;
    expect(leases.acquire("bob").kind).toBe("busy");
    expect(leases.renew("ann")).toBe("held");
  });

  it("S19: expires at the promised millisecond, not before", () => {
    const leases = new Leases();
    leases.acquire("ann");
    leases.timeMs += ttlMs - 1;
    expect(leases.acquire("bob").kind).toBe("busy");
    leases.timeMs += 1;
    expect(leases.renew("ann")).toBe("lost");
    expect(leases.acquire("bob").kind).toBe("held");
  });

  it("S19: does not expire early when a clock is set forward", () => {
    const leases = new Leases();
    leases.acquire("ann");
    leases.timeMs += 4000;
    leases.setClock(leases.timeMs + 3_600_000);
    expect(leases.acquire("bob")).toMatchObject({ kind: "busy", remainingMs: ttlMs });
    leases.timeMs += ttlMs;
    expect(leases.acquire("bob").kind).toBe("held");
  });

  it("S20: goes to waiting participants in order of arrival, and notifies each", () => {
    const leases = new Leases();
    leases.acquire("ann");
    for (const who of ["bob", "cyd", "dan"]) expect(leases.wait(who).kind).toBe("waiting");
    expect(leases.state().waiting).toBe(3);
    const before = leases.index;
    leases.release("ann");
    expect(leases.holders()).toEqual(["bob"]);
    expect(leases.news(leaseTopic("deploy", "bob"), before)).toMatchObject([{ kind: "held", holder: "bob" }]);
    expect(leases.news(leaseTopic("deploy", "cyd"), before)).toEqual([]);
    leases.release("bob");
    expect(leases.holders()).toEqual(["cyd"]);
  });

  it("S20: skips waiting participants that are gone", () => {
    const leases = new Leases();
    leases.acquire("ann");
    leases.wait("bob");
    leases.timeMs += 3000;
    leases.wait("cyd");
    leases.timeMs += 3000;
    leases.release("ann");
    expect(leases.holders()).toEqual(["cyd"]);
    expect(leases.wait("cyd").kind).toBe("held");
  });

  it("S20: keeps the turn of participants that repeat their request", () => {
    const leases = new Leases();
    leases.acquire("ann");
    leases.wait("bob");
    leases.wait("cyd");
    for (let count = 0; count < 3; count++) {
      leases.timeMs += 3000;
      leases.renew("ann");
      for (const who of ["cyd", "bob"]) expect(leases.wait(who).kind).toBe("waiting");
      expect(leases.state().waiting).toBe(2);
    }
    expect(leases.release("bob")).toBe("released");
    expect(leases.state().waiting).toBe(1);
    leases.release("ann");
    expect(leases.holders()).toEqual(["cyd"]);
  });

  it("S20: removes expired waiters even while it is held for long", () => {
    const leases = new Leases();
    leases.acquire("ann");
    leases.wait("bob");
    for (let count = 0; count < 300; count++) {
      leases.timeMs += 1000;
      leases.renew("ann");
      leases.wait("bob");
      leases.wait(`killed ${count}`);
      expect(leases.state().waiting).toBeLessThan(10);
    }
    leases.release("ann");
    expect(leases.holders()).toEqual(["bob"]);
  });

  it("S20: keeps the places of several waiters with one command, and removes expired ones", () => {
    const leases = new Leases();
    for (const who of ["ann", "bob", "cyd", "dan"]) leases.wait(who);
    for (let count = 0; count < 3; count++) {
      leases.timeMs += 3000;
      const argument = { name: "deploy", claims: ["dan", "ann", "eve", "cyd"], waitMs: 4000 };
      expect(leases.call("dan", "stay", argument)).toEqual({ gone: ["ann", "eve"] });
    }
    expect(leases.state()).toMatchObject({ waiting: 2, inLine: ["cyd", "dan"] });
    leases.release("ann");
    expect(leases.state().holders).toMatchObject([{ holder: "cyd", untilMs: leases.timeMs + 4000 }]);
  });

  it("S20: passes over a waiter that is away, unless it has asked again before its turn", () => {
    const leases = new Leases();
    for (const who of ["ann", "bob", "cyd", "dan"]) leases.wait(who);
    leases.call("bob", "stay", { name: "deploy", claims: ["bob", "cyd"], waitMs: 4000, away: true });
    leases.wait("cyd");
    leases.release("ann");
    expect(leases.state()).toMatchObject({ holders: [{ holder: "cyd" }], inLine: ["dan"] });
  });

  it("has as many holders as places, each with its own place", () => {
    const leases = new Leases();
    const places = ["ann", "bob", "cyd"].map((who) => leases.acquire(who, { places: 3 }));
    expect(places.map((answer) => answer.kind === "held" && answer.place)).toEqual([0, 1, 2]);
    expect(leases.acquire("dan", { places: 3 }).kind).toBe("busy");
    expect(leases.acquire("dan", { places: 4 })).toEqual({ kind: "otherPlaces", places: 3 });
    leases.release("bob");
    expect(leases.acquire("dan", { places: 3 })).toMatchObject({ kind: "held", place: 1 });
  });

  it("S19: is lost, not released, once it has expired, and may then get other places", () => {
    const leases = new Leases();
    for (const name of ["deploy", "other"]) leases.acquire("ann", { name });
    leases.timeMs += ttlMs;
    expect(leases.release("ann")).toBe("lost");
    expect(leases.news(leaseTopic("deploy"))).toMatchObject([{ kind: "held" }, { kind: "ended" }]);
    expect(leases.acquire("bob", { name: "other", places: 2 }).kind).toBe("held");
  });

  it.each([1, 2])(
    "S18, S20: keeps a grant to a waiter that a refused request with %i places caused",
    (places) => {
      const leases = new Leases();
      leases.acquire("ann", { ttlMs: 1000 });
      leases.wait("bob");
      leases.timeMs += 1000;
      leases.acquire("cyd", { places });
      expect(leases.state()).toMatchObject({ holders: [{ holder: "bob" }], waiting: 0 });
    },
  );

  it("takes no new holders or waiters in a full table, and keeps those that it has", () => {
    const leases = new Leases();
    withRowCount(limits.leasesMax - 1, () => ["ann", "bob"].map((who) => leases.wait(who)));
    const answers = withRowCount(limits.leasesMax, () => [
      ...["ann", "bob", "cyd"].map((who) => leases.wait(who)),
      leases.acquire("cyd", { name: "another" }),
    ]);
    expect(answers.map(({ kind }) => kind)).toEqual(["held", "waiting", "crowded", "crowded"]);
    expect(leases.state().inLine).toEqual(["bob"]);
  });

  it("can be taken from a holder by its token, but not from a later one", () => {
    const leases = new Leases();
    const token = tokenOf(leases.acquire("ann"));
    const evict = (): ReleaseAnswer => leases.call("bob", "evict", { name: "deploy", token });
    expect(evict()).toEqual({ kind: "released" });
    leases.acquire("bob");
    expect(evict()).toEqual({ kind: "lost" });
    expect(leases.holders()).toEqual(["bob"]);
  });

  it("leaves no rows behind, and is listed page by page", () => {
    const leases = new Leases();
    const names = Array.from({ length: limits.tableRowsPerReplyMax + 1 }, (_, at) => `job ${at}`).toSorted();
    for (const name of names) leases.acquire("ann", { name });
    type Page = { leases: LeaseState[]; next?: string };
    const first = leases.ask<Page>("list", {});
    const rest = leases.ask<Page>("list", { after: first.next! });
    expect(rest.next).toBeUndefined();
    expect([...first.leases, ...rest.leases].map(({ name }) => name)).toEqual(names);
    for (const name of names) leases.call("ann", "release", { name, claim: "ann" });
    expect(leases.ask("list", {})).toEqual({ leases: [] });
  });

  it("expires even if no client asks for it again", () => {
    const leases = new Leases();
    const kept = Array.from({ length: 2000 }, (_, at) => {
      leases.timeMs += 1000;
      leases.acquire("killed", { name: `job ${at}` });
      return leases.byteLength;
    });
    expect(Math.max(...kept)).toBeLessThan(20_000);
  });

  it("S29: with version 1, stores the same bytes as the first release", () => {
    const leases = new Leases(1);
    for (const name of ["a", "b", "b"]) {
      leases.timeMs += 300;
      leases.acquire("ann", { name, ttlMs: 400 });
    }
    expect(leases.digest()).toBe("5c219aa662cb4213c53e373aca7a1ca7");
  });

  it("S7: rejects invalid commands without any change", () => {
    const leases = new Leases();
    leases.acquire("ann");
    leases.wait("cyd");
    const digest = leases.digest();
    const wrong = [
      { name: "" },
      { name: "a\0b" },
      { name: "ä".repeat((limits.nameBytesMax + 1) / 2) },
      { name: "\uD800" },
      { claim: 7 },
      { ttlMs: 0 },
      { ttlMs: limits.leaseMsMax + 1 },
      { places: 0 },
      { waitMs: -1 },
    ];
    for (const options of wrong) expect(() => leases.acquire("bob", options)).toThrow(MalformedError);
    for (const claims of ["cyd", [], ["cyd", 7], Array.from("c".repeat(limits.leaseClaimsPerStayMax + 1))])
      expect(() => leases.call("cyd", "stay", { name: "deploy", claims, waitMs: 1 })).toThrow(MalformedError);
    for (const name of ["toString", "__proto__", ""])
      expect(() => leases.call("bob", name, {})).toThrow(MalformedError);
    expect(leases.digest()).toBe(digest);
  });
});

const participants = ["ann", "bob", "cyd", "dan"] as const;
const actions = ["acquire", "wait", "renew", "release", "restore", "setClock"] as const;

/** Participants that remember every promise, and check that it is kept. */
class Witnesses {
  readonly leases = new Leases();
  readonly #places: number;
  /** How much longer each participant certainly holds the lease. */
  readonly #certainMs = new Map<string, number>();
  readonly #holderOf = new Map<number, string>();

  constructor(places: number) {
    this.#places = places;
  }

  act(who: string, action: (typeof actions)[number], afterMs: number): void {
    const { leases } = this;
    if (action === "setClock") {
      leases.setClock(leases.timeMs + afterMs);
      return;
    }
    leases.timeMs += afterMs;
    for (const [holder, certainMs] of this.#certainMs) this.#certainMs.set(holder, certainMs - afterMs);
    const isCertain = (this.#certainMs.get(who) ?? 0) > 0;
    switch (action) {
      case "restore": {
        const digest = leases.digest();
        leases.restore();
        assert(leases.digest() === digest, "S9: a restored state has the digest of the first");
        return;
      }
      case "release":
        leases.release(who);
        this.#certainMs.delete(who);
        return;
      case "renew":
        this.#told(who, leases.renew(who) === "held", isCertain);
        return;
      case "acquire":
      case "wait": {
        const waitMs = action === "wait" ? 4000 : 0;
        const answer = leases.acquire(who, { places: this.#places, waitMs });
        this.#told(who, answer.kind === "held", isCertain);
        if (answer.kind !== "held") return;
        assert((this.#holderOf.get(answer.token) ?? who) === who, "S18: each token has one holder");
        this.#holderOf.set(answer.token, who);
      }
    }
  }

  check(): void {
    const { holders, waiting } = this.leases.state();
    const names = holders.map(({ holder }) => holder);
    assert(names.length <= this.#places, "S18: a lease has no more holders than places");
    assert(waiting === 0 || names.length === this.#places, "S20: no participant waits while a place is free");
    for (const [who, certainMs] of this.#certainMs)
      assert(certainMs <= 0 || names.includes(who), "S19: each holder has all of the promised time");
  }

  #told(who: string, isHeld: boolean, wasCertain: boolean): void {
    assert(isHeld || !wasCertain, "S19: a lease lasts as long as its holder was told");
    if (isHeld) this.#certainMs.set(who, ttlMs);
    else this.#certainMs.delete(who);
  }
}

describe("many participants that want one lease", () => {
  it("S18 to S20: never hold it at the same time, and lose it only by release or timeout", async () => {
    const step = fc.tuple(
      fc.constantFrom(...participants),
      fc.constantFrom(...actions),
      fc.constantFrom(0, 1, 900, 3999, 4000, 5000, ttlMs - 1, ttlMs),
    );
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 2 }), fc.array(step, { maxLength: 60 }), (places, steps) => {
        const witnesses = new Witnesses(places);
        for (const [who, action, afterMs] of steps) {
          witnesses.act(who, action, afterMs);
          witnesses.check();
        }
      }),
      { numRuns: 100 },
    );
  });
});
