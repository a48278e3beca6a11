/**
 * Goal: messages arrive as they were sent, with the length that was computed for them, and malformed packets are
 * rejected. Method: random messages of every kind, and random damage.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { agentId, MalformedError, type Address } from "../core/index.ts";
import type { Accusation, Card } from "./claims.ts";
import { decodeGossip, deltaBytes, encodeGossip, rumourBytes } from "./codec.ts";
import type { Delta, Entry, Version } from "./ledger.ts";
import type { AgedDoubt, Exchange, GossipMessage, Rumour } from "./messages.ts";
import { aCard, accuse } from "./test-members.ts";

const uint32 = fc.integer({ min: 0, max: 0xffff_ffff });
const uint53 = fc.maxSafeNat();
const text = fc.string({ unit: "grapheme", maxLength: 12 });
const bytes = fc.uint8Array({ maxLength: 20 });
const name = fc.stringMatching(/^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$/).map(agentId);
const few = <T>(item: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(item, { maxLength: 4 });

const card: fc.Arbitrary<Card> = fc.record({
  kind: fc.constant("alive"),
  member: name,
  generation: uint53,
  incarnation: uint32,
  address: text.map((address) => address as Address),
  metadata: bytes,
});
const accusation: fc.Arbitrary<Accusation> = fc.record({
  kind: fc.constantFrom("suspect", "dead", "left"),
  member: name,
  generation: uint53,
  incarnation: uint32,
  by: name,
});
const doubt: fc.Arbitrary<AgedDoubt> = fc
  .tuple(accusation, card, uint53)
  .map(([claim, last, ageMs]) => ({ doubt: { ...claim, card: { ...last, member: claim.member } }, ageMs }));

const version: fc.Arbitrary<Version> = fc
  .record({ writer: name, generation: uint53, through: uint53, floor: uint53 })
  .map(({ through, floor, ...writer }) => ({
    ...writer,
    through: Math.max(through, floor),
    floor: Math.min(through, floor),
  }));
const content = fc.option(bytes, { nil: undefined });
const delta: fc.Arbitrary<Delta> = fc
  .record({
    version,
    from: fc.nat(9),
    receiptAt: uint53,
    entries: few(fc.record({ key: text, step: fc.integer({ min: 1, max: 5 }), content })),
  })
  .map(({ version: upTo, from, receiptAt, entries }) => {
    let sequence = from;
    const numbered = entries.map(({ key, step, content: word }): Entry => {
      sequence += step;
      return { key, sequence, content: word };
    });
    return {
      kind: "delta",
      ...upTo,
      through: Math.max(upTo.through, sequence),
      from,
      receiptAt,
      entries: numbered,
    };
  });

const rumour: fc.Arbitrary<Rumour> = fc.oneof(
  card,
  accusation,
  delta,
  fc.record({ kind: fc.constant("note"), topic: text, bytes }),
);
const news = few(rumour);

const exchange: fc.Arbitrary<Exchange> = fc.record({
  kind: fc.constant("exchange"),
  from: card,
  wantsAnswer: fc.boolean(),
  cards: few(card),
  doubts: few(doubt),
});
const uint16 = fc.nat(0xffff);
/** Typed so that every kind of message must be here. */
const byKind: { [Kind in GossipMessage["kind"]]: fc.Arbitrary<Extract<GossipMessage, { kind: Kind }>> } = {
  ping: fc.record({
    kind: fc.constant("ping"),
    sequence: uint32,
    to: name,
    isOverStream: fc.boolean(),
    versions: uint32,
    news,
  }),
  ack: fc.record({ kind: fc.constant("ack"), sequence: uint32, news }),
  pingRequest: fc.record({ kind: fc.constant("pingRequest"), sequence: uint32, target: name, news }),
  nack: fc.record({ kind: fc.constant("nack"), sequence: uint32 }),
  news: fc.record({ kind: fc.constant("news"), news }),
  exchange,
  compare: fc.record({
    kind: fc.constant("compare"),
    hashes: few(fc.record({ node: uint16, hash: uint32 })),
  }),
  versions: fc.record({
    kind: fc.constant("versions"),
    leaves: few(uint16),
    versions: few(version),
    wantsAnswer: fc.boolean(),
  }),
  deltas: fc.record({ kind: fc.constant("deltas"), deltas: few(delta), wantsReceipt: fc.boolean() }),
  receipt: fc.record({ kind: fc.constant("receipt"), from: name, generation: uint53, through: uint53 }),
};
const message: fc.Arbitrary<GossipMessage> = fc.oneof(...Object.values(byKind));

/** Undefined if the packet is rejected. Other errors fail the test. */
function decoded(packet: Uint8Array): GossipMessage | undefined {
  try {
    return decodeGossip(packet);
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

describe("a message", () => {
  test.each(Object.entries(byKind))(
    "%s arrives as it was sent",
    async (_, arbitrary: fc.Arbitrary<GossipMessage>) => {
      await fc.assert(
        fc.property(arbitrary, (one) => {
          expect(decodeGossip(encodeGossip(one))).toEqual(one);
        }),
        { numRuns: 40 },
      );
    },
  );

  test("G9: grows by exactly the computed length of each rumour and delta", async () => {
    const empty = encodeGossip({ kind: "news", news: [] }).length;
    await fc.assert(
      fc.property(news, (all) => {
        const counted = all.reduce((sum, one) => sum + rumourBytes(one), empty);
        expect(encodeGossip({ kind: "news", news: all }).length).toBe(counted);
      }),
    );
    await fc.assert(
      fc.property(few(delta), (deltas) => {
        const around = encodeGossip({ kind: "deltas", deltas: [], wantsReceipt: false }).length;
        const counted = deltas.reduce((sum, one) => sum + deltaBytes(one), around);
        expect(encodeGossip({ kind: "deltas", deltas, wantsReceipt: false }).length).toBe(counted);
      }),
    );
  });

  test("does not refer to the packet's memory after decoding", () => {
    const note: Rumour = { kind: "note", topic: "t", bytes: Uint8Array.of(1, 2, 3) };
    const packet = encodeGossip({ kind: "news", news: [note] });
    const heard = decodeGossip(packet);
    packet.fill(0);
    expect(heard).toEqual({ kind: "news", news: [note] });
  });
});

describe("a damaged packet", () => {
  test("is rejected, or decodes to a message with the same encoding", async () => {
    const change = fc.record({ at: fc.nat(300), byte: fc.nat(255) });
    await fc.assert(
      fc.property(
        message,
        fc.array(change, { minLength: 1, maxLength: 3 }),
        fc.nat(300),
        (one, changes, length) => {
          const packet = encodeGossip(one).slice();
          for (const { at, byte } of changes) packet[at % packet.length] = byte;
          for (const arrived of [packet, packet.subarray(0, length)]) {
            const heard = decoded(arrived);
            expect(heard === undefined ? arrived : encodeGossip(heard)).toEqual(arrived);
          }
        },
      ),
      { numRuns: 500 },
    );
  });

  test("is rejected before a false list length allocates memory", () => {
    const lists = [
      { kind: "news", news: [] },
      { kind: "compare", hashes: [] },
      { kind: "versions", leaves: [], versions: [], wantsAnswer: false },
      { kind: "deltas", deltas: [], wantsReceipt: false },
    ] as const;
    for (const one of lists) {
      const packet = encodeGossip(one);
      // The last list claims to have four billion items.
      expect(() => decodeGossip(packet.fill(0xff, packet.length - 4))).toThrow(
        new MalformedError("a list is longer than the message"),
      );
    }
  });

  test("pitfall 63: is rejected if a ledger's entries are out of order or beyond its version", () => {
    const entry = (sequence: number): Entry => ({ key: "k", sequence, content: undefined });
    const arrives = (more: Partial<Delta>): unknown => {
      const whole: Delta = {
        kind: "delta",
        writer: agentId("a"),
        generation: 1,
        from: 2,
        through: 5,
        floor: 0,
        receiptAt: 0,
        entries: [entry(3), entry(5)],
        ...more,
      };
      return decoded(encodeGossip({ kind: "deltas", deltas: [whole], wantsReceipt: false }))?.kind;
    };
    expect(arrives({})).toBe("deltas");
    expect([arrives({ from: 3 }), arrives({ through: 4 }), arrives({ floor: 6 })]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
    expect([arrives({ entries: [entry(5), entry(3)] }), arrives({ entries: [entry(3), entry(3)] })]).toEqual([
      undefined,
      undefined,
    ]);
  });
});

test("a message with more rumours than an outbox holds is malformed", () => {
  const note = encodeGossip({
    kind: "news",
    news: [{ kind: "note", topic: "", bytes: new Uint8Array() }],
  }).subarray(5);
  const packet = Uint8Array.from([5, 1, 16, 0, 0, ...Array.from({ length: 4097 }, () => [...note]).flat()]);
  expect(() => decodeGossip(packet)).toThrow("longer than its limit");
});

test.each([
  [{ ...aCard("a"), member: "a b" as Card["member"] }, "an invalid agent name"],
  [aCard("b"), "a card belongs to another member"],
])("a doubt with a wrong card is malformed, case %#", (wrong, why) => {
  const doubts = [{ doubt: { ...accuse(aCard("a"), "dead", "c"), card: wrong }, ageMs: 0 }];
  const packet = encodeGossip({ kind: "exchange", from: aCard("c"), wantsAnswer: false, cards: [], doubts });
  expect(() => decodeGossip(packet)).toThrow(why);
});
