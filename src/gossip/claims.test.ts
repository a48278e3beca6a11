/** Goal: all agents prefer the same one of two claims about a member. Method: random pairs and triples of claims. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nextIncarnation, isThere, outranks, type Claim } from "./claims.ts";
import { aCard, accuse } from "./test-members.ts";

const claim: fc.Arbitrary<Claim> = fc
  .record({
    generation: fc.nat(2),
    incarnation: fc.nat(2),
    kind: fc.constantFrom("alive", "suspect", "dead", "left"),
    by: fc.constantFrom("b", "c"),
  })
  .map(({ kind, by, ...numbers }) => {
    const card = aCard("a", numbers);
    return kind === "alive" ? card : accuse(card, kind, by);
  });

const textOf = ({ kind, generation, incarnation }: Claim): string => `${kind} ${generation} ${incarnation}`;

describe("claims about one member", () => {
  test("G1: are totally ordered, and their author makes no difference", async () => {
    await fc.assert(
      fc.property(claim, claim, claim, (a, b, c) => {
        const isSame = textOf(a) === textOf(b);
        expect([outranks(a, b), outranks(b, a)].filter(Boolean)).toHaveLength(isSame ? 0 : 1);
        expect(outranks(a, b) && outranks(b, c) && !outranks(a, c)).toBe(false);
      }),
      { numRuns: 500 },
    );
  });

  test("of one incarnation rank by status, and those of a newer one rank higher", () => {
    const first = aCard("a");
    const second = aCard("a", { incarnation: 1 });
    const [suspect, dead, left] = [
      accuse(first, "suspect", "b"),
      accuse(first, "dead", "b"),
      accuse(first, "left", "a"),
    ];
    const ascending = [first, suspect, dead, left, second, accuse(second, "suspect", "b")];
    expect(ascending.slice(1).map((one, place) => outranks(one, ascending[place]!))).toEqual(
      ascending.slice(1).map(() => true),
    );
  });

  test("pitfall 55: a restart outranks the earlier life, however often that one refuted", () => {
    const before = aCard("a", { generation: 5, incarnation: 1000 });
    const after = aCard("a", { generation: 6, incarnation: 0 });
    expect(outranks(after, accuse(before, "left", "a"))).toBe(true);
    expect(outranks(accuse(before, "dead", "b"), after)).toBe(false);
  });

  test("a member can outrank every claim about it, and its numbers still fit into a message", () => {
    const last = 0xffff_ffff;
    for (const numbers of [
      { generation: 3, incarnation: 7 },
      { generation: 3, incarnation: last },
    ]) {
      const before = accuse(aCard("a", numbers), "dead", "b");
      const after = aCard("a", nextIncarnation(numbers));
      expect(outranks(after, before)).toBe(true);
      expect(after.incarnation).toBeLessThanOrEqual(last);
    }
    expect(nextIncarnation({ generation: Number.MAX_SAFE_INTEGER, incarnation: last })).toBeUndefined();
  });

  test("a suspect is still present, but a member that is dead or has left is not", () => {
    const card = aCard("a");
    const states = (["suspect", "dead", "left"] as const).map((kind) => ({
      ...accuse(card, kind, "b"),
      card,
    }));
    expect([card, ...states].map(isThere)).toEqual([true, true, false, false]);
  });
});
