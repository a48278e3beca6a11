/**
 * Goal: datagrams to Go programs are never too long, and no input stops an agent. Method: messages with too many
 * rumours, and random bytes. `memberlist-vectors.test.ts` has the exact format.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { agentId, type Address, type AgentId } from "../../core/ids.ts";
import { encodeText } from "../../core/text.ts";
import type { Card } from "../../gossip/claims.ts";
import type { Note, Rumour } from "../../gossip/messages.ts";
import { bodiesOf, kinds, metadataOf, newsBytes, noteBytesMax, packetsOf, readBody } from "./memberlist.ts";
import { serfVersions } from "./serf.ts";
import { MessageAssembler, readStreamBody, stateBody } from "./tcp-messages.ts";
import { harmless, outcomeOf } from "./test-outcome.ts";

const noCard = () => undefined;

function aCard(name: string, incarnation = 1): Card {
  const metadata = metadataOf(serfVersions, encodeText("tags"));
  const address = "10.0.0.7:7946" as Address;
  return { kind: "alive", member: agentId(name), generation: 0, incarnation, address, metadata };
}

function aNote(byteLength: number): Note {
  return { kind: "note", topic: "", bytes: new Uint8Array(byteLength).fill(3) };
}

function newsIn(packets: readonly Uint8Array[]): Rumour[] {
  const messages = packets.flatMap((packet) => bodiesOf(packet)).map(readBody);
  return messages.flatMap((message) => ("news" in message ? message.news : []));
}

describe("a message with rumours", () => {
  test("takes as many datagrams as it needs, none of them too long", async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 600 }), { maxLength: 300 }), (lengths) => {
        const news = lengths.map(aNote);
        const packets = packetsOf(
          { kind: "ping", sequence: 1, to: agentId("a"), versions: 0, isOverStream: false, news },
          1000,
          noCard,
        );
        for (const packet of packets) expect(packet.length).toBeLessThanOrEqual(1000);
        expect(newsIn(packets)).toEqual(news);
      }),
      { numRuns: 30 },
    );
  });

  test("carries the longest note that can spread, and omits a rumour that fits into no datagram", () => {
    expect(newsBytes(aNote(noteBytesMax))).toBe(1272);
    const news = [aNote(1400), aNote(noteBytesMax)];
    expect(newsIn(packetsOf({ kind: "news", news }, 1300, noCard))).toEqual([news[1]]);
  });

  test("is not sent if memberlist has no such message", () => {
    const delta: Rumour = {
      kind: "delta",
      writer: agentId("a"),
      generation: 1,
      from: 0,
      through: 1,
      floor: 0,
      receiptAt: 0,
      entries: [],
    };
    expect(packetsOf({ kind: "news", news: [delta] }, 1400, noCard)).toEqual([]);
    expect(packetsOf({ kind: "compare", hashes: [] }, 1400, noCard)).toEqual([]);
  });

  test("requests an indirect probe by address, and only of a member whose address is known", () => {
    const request = { kind: "pingRequest", sequence: 3, target: agentId("b"), news: [] } as const;
    const cardOf = (member: AgentId) => (member === "b" ? aCard("b") : undefined);
    expect(packetsOf(request, 1400, cardOf).map(readBody)).toEqual([request]);
    expect(packetsOf(request, 1400, noCard)).toEqual([]);
  });
});

describe("an incoming message", () => {
  /** Bytes that start like a message, so that some are read beyond the first byte. */
  const packets = fc
    .tuple(fc.constantFrom(...Object.values(kinds)), fc.uint8Array({ maxLength: 60 }))
    .map(([kind, rest]) => Uint8Array.from([kind, ...rest]));
  test("never causes another error, whatever its bytes are", async () => {
    await fc.assert(
      fc.property(packets, (packet) => {
        expect(harmless).toContain(outcomeOf(() => bodiesOf(packet).map(readBody)));
        expect(harmless).toContain(outcomeOf(() => readStreamBody(packet, aCard("me"))));
        expect(harmless).toContain(outcomeOf(() => new MessageAssembler().add(packet)));
      }),
      { numRuns: 1000 },
    );
  });

  test("is rejected if compound messages are nested too deeply", () => {
    const nested = Array.from({ length: 9 }).reduce<Uint8Array>(
      (inner) => Uint8Array.from([kinds.compound, 1, inner.length >> 8, inner.length & 0xff, ...inner]),
      Uint8Array.of(kinds.nack, 0x80),
    );
    expect(() => bodiesOf(nested)).toThrow("nested too deeply");
  });
});

test("a stream carries the full state, and its receiver becomes the accuser of a dead member", () => {
  const [me, other, third] = [aCard("me"), aCard("other", 4), aCard("third")];
  const doubt = { ...third, kind: "dead", by: other.member, incarnation: 2, card: third } as const;
  const exchange = {
    kind: "exchange",
    from: other,
    wantsAnswer: true,
    cards: [],
    doubts: [{ doubt, ageMs: 9 }],
  } as const;
  const heard = readStreamBody(
    stateBody({ exchange, isJoining: true, programState: encodeText("more") }),
    me,
  );
  expect(heard).toMatchObject({
    isJoining: true,
    programState: encodeText("more"),
    exchange: {
      from: me,
      cards: [other],
      // memberlist does not name the accuser of a dead member, so the receiver stands for it.
      doubts: [{ ageMs: 0, doubt: { kind: "dead", member: "third", incarnation: 2, by: "me" } }],
    },
  });
});
