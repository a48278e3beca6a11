/** Goal: the roster is correct, also with a shared name table. Method: random changes, next to plain maps. */
import { deepEqual, equal } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Prng } from "../core/index.ts";
import { isThere, type MemberState } from "./claims.ts";
import { Names } from "./names.ts";
import { MemberTable } from "./member-table.ts";
import { aCard, accuse } from "./test-members.ts";

const state = (name: string, kind: MemberState["kind"]): MemberState => {
  const card = aCard(name);
  return kind === "alive" ? card : { ...accuse(card, kind, "z"), card };
};

describe("a roster", () => {
  test("has the last state of each member, also if agents with other members share the name table", async () => {
    const change = fc.record({
      roster: fc.nat(1),
      name: fc.constantFrom("a", "b", "c", "d", "e"),
      kind: fc.constantFrom("alive", "suspect", "dead", "left", "forgotten"),
    });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 60 }), (changes) => {
        const names = new Names();
        const pairs = [0, 1].map(() => ({
          roster: new MemberTable(names),
          plain: new Map<string, MemberState>(),
        }));
        for (const { roster: which, name, kind } of changes) {
          const { roster, plain } = pairs[which]!;
          const { member } = aCard(name);
          if (kind === "forgotten") {
            roster.forget(member);
            plain.delete(name);
          } else {
            const now = state(name, kind);
            roster.set(now);
            plain.set(name, now);
          }
          for (const pair of pairs) {
            const known = [...pair.plain.values()];
            deepEqual(new Set(pair.roster.all()), new Set(known));
            equal(pair.roster.count, known.length);
            equal(pair.roster.thereCount, known.filter(isThere).length);
            equal(pair.roster.get(member), pair.plain.get(name));
          }
        }
      }),
      { numRuns: 50 },
    );
  });

  test("pitfall 61: picks members with equal probability, and all that fit if there are not enough", () => {
    const [roster, random] = [new MemberTable(), new Prng(3)];
    const names = Array.from({ length: 40 }, (_, place) => `n${place}`);
    for (const name of names) roster.set(state(name, name < "n2" ? "alive" : "dead"));
    const fitting = names.filter((name) => name < "n2");
    const counts = new Map(fitting.map((name) => [name, 0]));
    for (let round = 0; round < 4000; round++) {
      const picked = roster.pick(3, random, isThere).map(({ member }) => member);
      equal(new Set(picked).size, 3);
      for (const name of picked) counts.set(name, counts.get(name)! + 1);
    }
    const mean = (3 * 4000) / fitting.length;
    for (const count of counts.values()) expect(Math.abs(count / mean - 1)).toBeLessThan(0.25);
    expect(roster.pick(100, random, isThere)).toHaveLength(fitting.length);
    expect(roster.pick(3, random, () => false)).toEqual([]);
  });
});
