/**
 * The wire format of gossip, as one table that says how each message is written and read. `docs/wire.md` explains it.
 * Numbers are little-endian. Whatever has no fixed length has a length in front: one byte for names, two for texts,
 * four for lists and bytes.
 */
import { encodeText, isAgentId, limits, MalformedError, type Address, type AgentId } from "../core/index.ts";
import {
  boolean,
  bytes,
  checked,
  constant,
  decode,
  encode,
  list,
  optional,
  struct,
  text,
  uint16,
  uint32,
  uint53,
  union,
  type FieldLayouts,
  type Layout,
} from "../log/layout.ts";
import type { Accusation, Card, Doubt } from "./claims.ts";
import type { Delta, Entry, Version } from "./ledger.ts";
import type { AgedDoubt, Compare, GossipMessage, Rumour } from "./messages.ts";

const name: Layout<AgentId> = {
  // Names are ASCII.
  write: (value, head) => head.uint8(value.length).raw(encodeText(value)),
  read(head) {
    const value = head.characters(head.uint8());
    if (!isAgentId(value)) throw new MalformedError("an invalid agent name");
    return value;
  },
};

const itemCount: Layout<number> = {
  write: (count, head) => head.uint32(count),
  read(head) {
    const count = head.uint32();
    // Each item takes at least a byte, so a false count is found before we allocate anything.
    if (count > head.remaining) throw new MalformedError("a list is longer than the message");
    return count;
  },
};

function listOf<T>(item: Layout<T>): Layout<readonly T[]> {
  return list(item, Number.POSITIVE_INFINITY, itemCount);
}

// ── members ──

const incarnation = { member: name, generation: uint53, incarnation: uint32 };
const cardFields = { ...incarnation, address: text as Layout<Address>, metadata: bytes };
const card: Layout<Card> = struct<Card>({ kind: constant("alive"), ...cardFields });
const accusationFields = { ...incarnation, by: name };
const accusation: Layout<Omit<Accusation, "kind">> = struct(accusationFields);

const agedAccusation = struct<Omit<Doubt, "kind"> & Pick<AgedDoubt, "ageMs">>({
  ...accusationFields,
  ageMs: uint53,
  card,
});
const flatDoubt = union<Doubt & Pick<AgedDoubt, "ageMs">>("a doubt", {
  suspect: [2, agedAccusation],
  dead: [3, agedAccusation],
  left: [4, agedAccusation],
});
const agedDoubt: Layout<AgedDoubt> = {
  write: ({ doubt, ageMs }, head, tail) => flatDoubt.write({ ...doubt, ageMs }, head, tail),
  read(head, tail) {
    const { ageMs, ...doubt } = flatDoubt.read(head, tail);
    if (doubt.card.member !== doubt.member) throw new MalformedError("a card belongs to another member");
    return { doubt, ageMs };
  },
};

// ── ledgers ──

const versionFields: FieldLayouts<Version> = {
  writer: name,
  generation: uint53,
  through: uint53,
  floor: uint53,
};
const version = checked(struct<Version>(versionFields), checkVersion);

function checkVersion({ floor, through }: Version): void {
  if (floor > through) throw new MalformedError("a floor is beyond the end of its ledger");
}

const entry = struct<Entry>({ key: text, sequence: uint53, content: optional(bytes) });
const delta = checked(
  struct<Delta>({
    kind: constant("delta"),
    ...versionFields,
    from: uint53,
    receiptAt: uint53,
    entries: listOf(entry),
  }),
  checkDelta,
);

function checkDelta(all: Delta): void {
  checkVersion(all);
  let last = all.from;
  for (const { sequence } of all.entries) {
    // In another order, old values would replace new ones.
    if (sequence <= last || sequence > all.through) throw new MalformedError("entries are out of order");
    last = sequence;
  }
}

// ── messages ──

const rumour = union<Rumour>("a rumour", {
  alive: [1, card],
  suspect: [2, accusation],
  dead: [3, accusation],
  left: [4, accusation],
  delta: [5, delta],
  note: [6, struct({ topic: text, bytes })],
});
// Each rumour may cause an answer, and those must fit the outbox. Correct agents send no more bytes than this.
const news = list(rumour, limits.newsBytesMax, itemCount);
const hashes = listOf(struct<Compare["hashes"][number]>({ node: uint16, hash: uint32 }));

const message = union<GossipMessage>("a message", {
  ping: [1, struct({ sequence: uint32, versions: uint32, to: name, isOverStream: boolean, news })],
  ack: [2, struct({ sequence: uint32, news })],
  pingRequest: [3, struct({ sequence: uint32, target: name, news })],
  nack: [4, struct({ sequence: uint32 })],
  news: [5, struct({ news })],
  exchange: [6, struct({ wantsAnswer: boolean, from: card, cards: listOf(card), doubts: listOf(agedDoubt) })],
  compare: [7, struct({ hashes })],
  versions: [8, struct({ wantsAnswer: boolean, leaves: listOf(uint16), versions: listOf(version) })],
  deltas: [9, struct({ wantsReceipt: boolean, deltas: listOf(delta) })],
  receipt: [10, struct({ from: name, generation: uint53, through: uint53 })],
});

export function encodeGossip(value: GossipMessage): Uint8Array {
  return encode(message, value);
}

/** Throws {@link MalformedError} on anything that {@link encodeGossip} does not produce. */
export function decodeGossip(packet: Uint8Array): GossipMessage {
  return decode(message, packet);
}

/** Encoded length of a rumour in any message. */
export function rumourBytes(value: Rumour): number {
  return encode(rumour, value).length;
}

/** Encoded length of a delta in `deltas`. */
export function deltaBytes(value: Delta): number {
  return encode(delta, value).length;
}
