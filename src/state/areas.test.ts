/**
 * Goal: overlapping areas have one holder, the line is fair, and nobody waits for ever. Method: commands on the machine alone; and
 * random clients that ask, release and die, checked after each command by a model that knows nothing of the machine.
 */
import { deepEqual, ok } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { limits, MalformedError } from "../core/index.ts";
import { overlap, plainArea } from "./area-names.ts";
import { type AreaAnswer, type AreaHolder, areaParts, areaTopic } from "./areas.ts";
import { TestTable } from "./test-table.ts";
import { playsAllSeeds } from "../../test/support/seeds.ts";

class Areas extends TestTable {
  constructor() {
    super(areaParts);
  }

  /** The claim is the holder's name and its areas. */
  take(holder: string, areas: string, more: object = {}): AreaAnswer {
    const asked = {
      claim: `${holder} ${areas}`,
      areas: areas.split(" "),
      ttlMs: 1000,
      waitMs: 1000,
      ...more,
    };
    return this.call(holder, "acquire", asked);
  }

  leave(holder: string, areas: string): void {
    this.call(holder, "release", { claim: `${holder} ${areas}` });
  }

  get all(): readonly AreaHolder[] {
    return this.ask<{ areas: AreaHolder[] }>("list", {}).areas;
  }

  get held(): readonly string[] {
    return this.all
      .filter(({ token }) => token > 0)
      .map(({ holder, areas }) => `${holder} ${areas.join(" ")}`);
  }
}

describe("names", () => {
  it.each([
    ["src/auth/", "./src//auth/login.ts", true],
    ["src\\auth", "src/x/../auth", true],
    ["src/auth", "src/authors", false],
    ["db:", "db:migrations", true],
    ["port:3000", "port:30001", false],
    ["./", "src/a:b", true],
    ["./", "db:migrations", false],
  ])("%s and %s overlap: %s", (one, other, expected) => {
    expect([overlap(plainArea(one), plainArea(other)), overlap(plainArea(other), plainArea(one))]).toEqual([
      expected,
      expected,
    ]);
  });

  it.each(["../other", "src/../..", "src/*.ts"])("%s is refused", (area) => {
    expect(() => new Areas().take("ann", area)).toThrow(area);
  });
});

describe("requests", () => {
  it("S40: get all of their areas or none, and hear who is in the way", () => {
    const areas = new Areas();
    areas.take("ann", "src/auth", { intent: "rename login" });
    areas.timeMs += 400;
    const inTheWay = [{ holder: "ann", intent: "rename login", heardMs: 400, remainingMs: 600 }];
    expect(areas.take("bob", "docs src", { waitMs: 0 })).toMatchObject({ kind: "busy", inTheWay, ahead: 0 });
    expect([areas.take("cyd", "docs").kind, areas.take("ann", "src").kind]).toEqual(["held", "held"]);
  });

  it("S40: are not renewed once their time is over", () => {
    const areas = new Areas();
    areas.take("ann", "src");
    const renew = (afterMs: number): unknown => {
      areas.timeMs += afterMs;
      return areas.call("ann", "renew", { claim: "ann src", ttlMs: 1000 });
    };
    expect([renew(999), renew(1000)]).toEqual([{ kind: "held" }, { kind: "lost" }]);
  });

  it.each(["acquire", "renew"])("S40: keep their token, and last longer, after another %s", (command) => {
    const areas = new Areas();
    const { token } = areas.take("ann", "src") as { token: number };
    areas.timeMs += 600;
    areas.call("ann", command, { claim: "ann src", areas: ["src"], ttlMs: 1000, waitMs: 0 });
    areas.timeMs += 999;
    expect(areas.take("bob", "src")).toMatchObject({ inTheWay: [{ token, remainingMs: 1 }] });
  });

  it("S40: are neither shown nor released once their time is over, and watchers hear of the next holder", () => {
    const areas = new Areas();
    const { token } = areas.take("ann", "src") as { token: number };
    areas.take("bob", "src", { waitMs: 2000 });
    expect(areas.ask("withToken", { token })).toMatchObject([{ holder: "ann" }]);
    areas.timeMs += 1000;
    areas.call("bob", "tick", {});
    expect([areas.held, areas.ask("withToken", { token })]).toEqual([[], []]);
    expect(areas.call("ann", "release", { claim: "ann src" })).toEqual({ kind: "lost" });
    expect(areas.news(areaTopic("ann src")).at(-1)).toMatchObject({ ended: true });
    expect(areas.news(areaTopic("bob src"))).toMatchObject([{ holder: "bob", token: areas.timeMs }]);
  });

  it("S40: of clients without a name exclude each other", () => {
    const areas = new Areas();
    const kinds = ["one", "other"].map(
      (claim) => areas.take("anyone", "src", { claim, nameless: true }).kind,
    );
    expect(kinds).toEqual(["held", "waiting"]);
  });

  it("S40: can't make a shared claim exclusive", () => {
    const areas = new Areas();
    areas.take("ann", "src", { shared: true });
    expect(() => areas.take("ann", "src")).toThrow("other areas");
  });

  it("S41: wait behind an earlier one that overlaps, though their own areas are free", () => {
    const areas = new Areas();
    areas.take("ann", "src/a", { shared: true });
    areas.take("bob", "src");
    expect(areas.take("cyd", "src/a", { shared: true })).toMatchObject({
      kind: "waiting",
      inTheWay: [],
      ahead: 1,
    });
    areas.leave("ann", "src/a");
    expect(areas.held).toEqual(["bob src"]);
  });

  it("keep their places without comparing areas again, and hear of the holder's renewals", () => {
    const areas = new Areas();
    areas.take("ann", "src/auth");
    areas.take("bob", "src");
    areas.take("cy", "src", { waitMs: 0 });
    const startsWith = vi.spyOn(String.prototype, "startsWith");
    onTestFinished(() => startsWith.mockRestore());
    areas.take("ann", "src/auth", { ttlMs: 5000 });
    expect(areas.take("bob", "src")).toMatchObject({ inTheWay: [{ holder: "ann", remainingMs: 5000 }] });
    expect(startsWith.mock.calls.filter(([outer]) => outer.slice(0, 3) === "src")).toEqual([]);
  });

  it("S41: go before an earlier one that waits for their own client, also through another", () => {
    const areas = new Areas();
    areas.take("ann", "a");
    areas.take("bob", "b");
    areas.take("bob", "a");
    areas.take("cyd", "b c");
    expect(areas.take("ann", "c").kind).toBe("held");
  });

  it("S41: are granted at once when the one that they queue behind begins to wait for their client", () => {
    const areas = new Areas();
    areas.take("cyd", "p");
    areas.take("bob", "r");
    areas.take("ann", "p q");
    areas.take("bob", "q");
    expect(areas.take("ann", "r").kind).toBe("waiting");
    expect(areas.held).toEqual(["cyd p", "bob r", "bob q"]);
  });

  it("S41: are passed over while they are away, unless they ask again before their turn", () => {
    const areas = new Areas();
    for (const who of ["ann", "bob", "cyd", "dan"]) areas.take(who, "src");
    const marked = ["ann", "bob", "cyd"].map((who) => areas.call(who, "away", { claim: `${who} src` }));
    expect(marked).toEqual([false, true, true]);
    areas.take("cyd", "src");
    areas.leave("ann", "src");
    expect([areas.held, areas.all.length]).toEqual([["cyd src"], 2]);
  });

  it("S42: that would close a circle are refused, and it is named", () => {
    const areas = new Areas();
    for (const name of ["ann", "bob", "cyd"]) areas.take(name, name);
    areas.take("ann", "bob");
    areas.take("bob", "cyd");
    expect(areas.take("cyd", "ann")).toEqual({ kind: "deadlock", circle: ["cyd", "ann", "bob", "cyd"] });
    expect(areas.all).toHaveLength(5);
  });

  it("S42: leave the line if a grant has closed a circle and they ask again", () => {
    const areas = new Areas();
    areas.take("cyd", "a");
    areas.take("bob", "b");
    areas.take("ann", "a");
    areas.take("bob", "a/1");
    areas.take("ann", "b");
    areas.leave("cyd", "a");
    expect(areas.take("ann", "b").kind).toBe("deadlock");
    expect(areas.all).toHaveLength(3);
  });

  it.each([
    { areas: [] },
    { areas: "src" },
    { areas: Array.from("a".repeat(limits.areasPerRequestMax + 1)) },
    { intent: 7 },
    { intent: "x".repeat(limits.intentCharactersMax + 1) },
  ])("S7: are rejected with an invalid field (%#)", (wrong) => {
    expect(() => new Areas().take("ann", "src", wrong)).toThrow(MalformedError);
  });

  it("are refused once the most areas are held", () => {
    const areas = new Areas();
    const names = Array.from({ length: limits.areasMax }, (_, at) => `f${at}`);
    while (names.length > 0) {
      const some = names.splice(0, limits.areasPerRequestMax);
      expect(areas.take("ann", some[0]!, { areas: some }).kind).toBe("held");
    }
    expect(areas.take("bob", "more").kind).toBe("crowded");
  });

  it("are refused under a claim for other areas, and beyond the limits", () => {
    const areas = new Areas();
    areas.take("ann", ".");
    expect(() => areas.take("ann", "b", { claim: "ann ." })).toThrow("other areas");
    const kinds = Array.from(
      { length: limits.areaWaitersMax + 1 },
      (_, at) => areas.take(`w${at}`, `f${at}`).kind,
    );
    expect(kinds.slice(-2)).toEqual(["waiting", "crowded"]);
  });
});

it("a release that lets many in compares their areas once, not after each grant", () => {
  const areas = new Areas();
  areas.take("ann", "src");
  for (let at = 0; at < 40; at++) areas.take(`waiter${at}`, `src/${at}`);
  using compare = vi.spyOn(String.prototype, "startsWith");
  areas.leave("ann", "src");
  expect(compare.mock.calls.length).toBeLessThan(4 * 40 * 40);
  expect(areas.held).toHaveLength(40);
});

it("compares only a new request with those that wait", () => {
  const areas = new Areas();
  for (let at = 0; at < 40; at++) for (const holder of ["ann", "bob"]) areas.take(holder, `src/${at}`);
  using compare = vi.spyOn(String.prototype, "startsWith");
  areas.take("cyd", "docs");
  areas.leave("cyd", "docs");
  const compared = compare.mock.calls.filter(([outer]) => /^(src|docs)/.test(outer));
  // Both ways: the new one with all 80, and each of the 40 waiters with the new one.
  expect(compared).toHaveLength(2 * (80 + 40));
});

describe("random clients", () => {
  const step = fc.record({
    holder: fc.constantFrom("ann", "bob", "cyd", "dee"),
    wanted: fc
      .subarray(["a", "a/1", "a/2", "b", "c"], { minLength: 1, maxLength: 2 })
      .map((some) => some.join(" ")),
    does: fc.constantFrom("take", "take", "take", "share", "leave", "restore"),
    passedMs: fc.constantFrom(0, 0, 0, 100, 600),
  });
  const clash = (one: string, other: string): boolean =>
    one.split(" ").some((a) => other.split(" ").some((b) => a.startsWith(b) || b.startsWith(a)));

  it("get the same answers from an agent that has just restarted, and so has no earlier line", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 50, size: "max" }), (steps) => {
        const [running, restarted] = [new Areas(), new Areas()];
        for (const { holder, wanted, does, passedMs } of steps) {
          const play = (areas: Areas): unknown => {
            areas.timeMs += passedMs / 2;
            return [does === "leave" ? areas.leave(holder, wanted) : areas.take(holder, wanted), areas.all];
          };
          restarted.restore();
          deepEqual(play(running), play(restarted));
        }
      }),
      { numRuns: playsAllSeeds ? 200 : 40 },
    );
  });

  it("pitfall 11: S40, S42: never rely on overlapping areas together, and all get through once each releases what it got", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 50 }), (steps) => {
        const areas = new Areas();
        const asked = new Map<
          string,
          { holder: string; wanted: string; shared: boolean; heldUntil: number }
        >();
        const ask = (holder: string, wanted: string, shared: boolean): AreaAnswer["kind"] => {
          const { kind } = areas.take(holder, wanted, { shared });
          const own = { holder, wanted, shared, heldUntil: kind === "held" ? areas.timeMs + 1000 : 0 };
          asked.set(`${holder} ${wanted}`, own);
          if (kind === "deadlock") asked.delete(`${holder} ${wanted}`);
          const rivals = [...asked.values()].filter(
            (other) => other.holder !== holder && other.heldUntil > areas.timeMs && !(shared && other.shared),
          );
          ok(kind !== "held" || !rivals.some((other) => clash(other.wanted, wanted)));
          return kind;
        };
        const leave = (holder: string, wanted: string): void => {
          areas.leave(holder, wanted);
          asked.delete(`${holder} ${wanted}`);
        };
        for (const { holder, wanted, does, passedMs } of steps) {
          areas.timeMs += passedMs;
          if (does === "restore") areas.restore();
          else if (does === "leave") leave(holder, wanted);
          else ask(holder, wanted, asked.get(`${holder} ${wanted}`)?.shared ?? does === "share");
          // The command has granted all that it can, so one without an effect grants no more.
          const { held } = areas;
          if (does !== "restore") areas.leave("nobody", "a");
          deepEqual(areas.held, held);
        }
        // No time passes from here on. A client releases its areas only once it waits for none.
        for (let rounds = 3 * asked.size; rounds > 0; rounds--) {
          const all = [...asked.values()];
          const waiting = all.filter((one) => ask(one.holder, one.wanted, one.shared) === "waiting");
          for (const { holder, wanted } of all)
            if (!waiting.some((one) => one.holder === holder)) leave(holder, wanted);
        }
        expect([...asked.keys()]).toEqual([]);
      }),
      { numRuns: playsAllSeeds ? 400 : 100 },
    );
  });
});
