/**
 * Goal: a copy always equals the ledger at some version (G6). Method: a random writer, all of whose versions are
 * recorded, and copies that get deltas from it and from each other in any order, some never and some twice.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { agentId, encodeText } from "../core/index.ts";
import { Ledger, type Delta } from "./ledger.ts";

const writer = agentId("a");
const keys = ["k", "l", "m"];

/** The content of a ledger, to compare two of them. */
const contentOf = (ledger: Ledger): string =>
  ledger
    .entries()
    .map(({ key, sequence, content }) => `${sequence} ${key} ${content?.join(".") ?? "withdrawn"}`)
    .toSorted()
    .join("\n");
const versionOf = ({ through, floor }: Pick<Delta, "through" | "floor">): string => `${through} ${floor}`;

type Step =
  | { readonly kind: "write"; readonly key: string; readonly content: number | undefined }
  | { readonly kind: "forget"; readonly share: number }
  /** A ledger makes a delta, which may be applied at any later step. */
  | { readonly kind: "send"; readonly by: number; readonly share: number }
  | { readonly kind: "apply"; readonly copy: number; readonly which: number };

const share = fc.constantFrom(0, 0.3, 0.6, 0.9, 1);
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    kind: fc.constant("write"),
    key: fc.constantFrom(...keys),
    content: fc.option(fc.nat(9), { nil: undefined }),
  }),
  fc.record({ kind: fc.constant("forget"), share }),
  fc.record({ kind: fc.constant("send"), by: fc.nat(2), share }),
  fc.record({ kind: fc.constant("apply"), copy: fc.integer({ min: 1, max: 2 }), which: fc.nat(100) }),
);

/** A delta applies completely or not at all, and never fails if it continues the copy. */
function applyChecked(copy: Ledger, delta: Delta): void {
  const before = versionOf(copy);
  const applied = copy.apply(delta);
  expect(applied === "gap" && delta.from <= copy.through).toBe(false);
  expect(versionOf(copy)).toBe(typeof applied === "string" ? before : versionOf(delta));
}

describe("G6: a copy", () => {
  test("equals the ledger at some version after each delta, in whatever order they arrive", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const ledgers = [0, 1, 2].map(() => new Ledger(writer, 1));
        const own = ledgers[0]!;
        const contents = new Map([[versionOf(own), ""]]);
        const sent: Delta[] = [];
        for (const one of steps) {
          if (one.kind === "send") {
            const ledger = ledgers[one.by]!;
            sent.push(ledger.since(Math.floor(ledger.through * one.share)));
          } else if (one.kind === "apply") {
            const delta = sent[one.which % sent.length];
            if (delta !== undefined) applyChecked(ledgers[one.copy]!, delta);
          } else {
            if (one.kind === "write")
              own.write(one.key, one.content === undefined ? undefined : Uint8Array.of(one.content));
            else own.raiseFloor(Math.floor(own.through * one.share));
            contents.set(versionOf(own), contentOf(own));
          }
          expect(ledgers.map(contentOf)).toEqual(ledgers.map((ledger) => contents.get(versionOf(ledger))));
        }
        for (const copy of ledgers.slice(1)) {
          copy.apply(own.since(copy.through));
          expect([versionOf(copy), contentOf(copy)]).toEqual([versionOf(own), contentOf(own)]);
          expect(copy.byteLength).toBe(own.byteLength);
        }
      }),
      { numRuns: 200 },
    );
  });

  test("pitfall 63: rejects a delta that starts after its end", () => {
    const own = new Ledger(writer, 1);
    for (const key of keys) own.write(key, encodeText(key));
    const copy = new Ledger(writer, 1);
    expect(copy.apply(own.since(1))).toBe("gap");
    expect(copy.count).toBe(0);
    expect(copy.apply(own.since(0))).toEqual(keys);
    expect(copy.apply(own.since(0))).toBe("known");
  });

  test("pitfall 63: that missed a forgotten withdrawal gets the whole ledger, and drops the missing keys", () => {
    const own = new Ledger(writer, 1);
    own.write("k", encodeText("1"));
    own.write("l", encodeText("1"));
    const [copy, late] = [new Ledger(writer, 1), new Ledger(writer, 1)];
    copy.apply(own.since(0));
    late.apply(own.since(0));
    own.write("k", undefined);
    copy.apply(own.since(2));
    own.write("m", encodeText("1"));
    own.raiseFloor(3);
    // This copy has seen the withdrawal, so the new entries are enough.
    expect(own.since(copy.through).entries.map(({ key }) => key)).toEqual(["m"]);
    expect(copy.apply(own.since(copy.through))).toEqual(["m"]);
    const whole = own.since(late.through);
    expect([whole.from, whole.entries.map(({ key }) => key)]).toEqual([0, ["l", "m"]]);
    expect(late.apply(whole)).toEqual(["k", "m"]);
    expect([contentOf(copy), contentOf(late)]).toEqual([contentOf(own), contentOf(own)]);
  });
});

test("a key that is written many times takes the space of one entry", () => {
  const own = new Ledger(writer, 1);
  own.write("k", encodeText("first"));
  const { byteLength } = own;
  for (let round = 0; round < 1000; round++) own.write("k", encodeText("other"));
  expect([own.count, own.byteLength, own.since(0).entries.length]).toEqual([1, byteLength, 1]);
});
