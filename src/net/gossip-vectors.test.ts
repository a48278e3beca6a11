/**
 * Golden vectors of gossip (`wire-vectors.test.ts` has the others): `test/vectors/gossip-messages.txt` holds one
 * message of every kind. `UPDATE_VECTORS=1 npx vitest run src/net/gossip-vectors.test.ts` writes it anew.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";
import { MalformedError } from "../core/errors.ts";
import type { Address, AgentId } from "../core/ids.ts";
import { encodeText } from "../core/text.ts";
import type { Card } from "../gossip/claims.ts";
import { decodeGossip, encodeGossip } from "../gossip/codec.ts";
import type { Delta } from "../gossip/ledger.ts";
import type { GossipMessage } from "../gossip/messages.ts";
import { hex, preface, readVectors } from "./test-vector.ts";

const file = fileURLToPath(new URL("../../test/vectors/gossip-messages.txt", import.meta.url));
const updates = process.env["UPDATE_VECTORS"] === "1";

const [a, b, c] = ["a", "b", "c"] as unknown as readonly [AgentId, AgentId, AgentId];
const card: Card = {
  kind: "alive",
  member: a,
  generation: 0x0102_0304_0506,
  incarnation: 2,
  address: "10.0.0.1:7400" as Address,
  metadata: Uint8Array.of(0x11),
};
const edition = { member: b, generation: 3, incarnation: 4 };
const delta: Delta = {
  kind: "delta",
  writer: a,
  generation: 7,
  through: 9,
  floor: 5,
  from: 6,
  receiptAt: 9,
  entries: [
    { key: "max:/k", sequence: 8, content: encodeText("12") },
    { key: "last:/é", sequence: 9, content: undefined },
  ],
};

const messages: readonly GossipMessage[] = [
  {
    kind: "ping",
    sequence: 1,
    to: b,
    isOverStream: false,
    versions: 0xa0b0_c0d0,
    news: [
      card,
      { kind: "suspect", ...edition, by: c },
      { kind: "dead", ...edition, by: c },
      { kind: "left", ...edition, by: b },
      delta,
      { kind: "note", topic: "t", bytes: Uint8Array.of(0x22) },
    ],
  },
  { kind: "ack", sequence: 1, news: [] },
  { kind: "pingRequest", sequence: 1, target: b, news: [] },
  { kind: "nack", sequence: 1 },
  { kind: "news", news: [{ kind: "suspect", ...edition, by: c }] },
  {
    kind: "exchange",
    from: card,
    wantsAnswer: true,
    cards: [card],
    doubts: [{ doubt: { kind: "dead", ...edition, by: c, card: { ...card, member: b } }, ageMs: 1000 }],
  },
  { kind: "compare", hashes: [{ node: 16, hash: 0xa0b0_c0d0 }] },
  {
    kind: "versions",
    leaves: [17, 272],
    versions: [{ writer: a, generation: 7, through: 9, floor: 5 }],
    wantsAnswer: true,
  },
  { kind: "deltas", deltas: [delta], wantsReceipt: true },
  { kind: "receipt", from: b, generation: 7, through: 9 },
];

function lineOf(message: GossipMessage): string {
  const shown = JSON.stringify(message, (_, value: unknown) =>
    value instanceof Uint8Array ? hex(value) : value,
  );
  return `# ${message.kind}\n${hex(encodeGossip(message))}  ${shown}`;
}

if (updates) {
  const what = "One of every message between agents that gossip.";
  writeFileSync(file, `${preface(what)}\n${messages.map(lineOf).join("\n\n")}\n`);
}

const golden = readVectors(file);

test.each(messages.map((message) => [message.kind, message] as const))("%s", (kind, message) => {
  const [digits = ""] = golden.get(kind) ?? [];
  expect(hex(encodeGossip(message))).toBe(digits);
  expect(decodeGossip(Uint8Array.fromHex(digits))).toEqual(message);
  // A missing or a trailing byte is malformed.
  expect(() => decodeGossip(Uint8Array.fromHex(digits.slice(0, -2)))).toThrow(MalformedError);
  expect(() => decodeGossip(Uint8Array.fromHex(`${digits}00`))).toThrow(MalformedError);
});

test("every message has a vector, and a row in docs/wire.md", () => {
  expect([...golden.keys()]).toEqual(messages.map(({ kind }) => kind));
  const page = readFileSync(new URL("../../docs/wire.md", import.meta.url), "utf8");
  const rows = [...page.slice(page.indexOf("\n## Gossip")).matchAll(/^\| (\d+) \| `(\w+)` \|/gm)].map(
    ([, kind, name]) => [name, Number(kind)],
  );
  const kinds = messages.map((message) => [message.kind, encodeGossip(message)[0]]);
  expect(rows.slice(0, kinds.length)).toEqual(kinds);
});

afterAll(() => {
  expect(
    updates,
    "the vectors were written anew: look at the difference, then run without UPDATE_VECTORS",
  ).toBe(false);
});
