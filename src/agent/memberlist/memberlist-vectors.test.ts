/**
 * Goal: we understand real memberlist programs, and write the same format. Method: messages recorded from serf and
 * alertmanager (test/vectors/memberlist) are decoded, and encoded again where we send the same.
 */
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { agentId, type Address } from "../../core/ids.ts";
import type { GossipMessage } from "../../gossip/index.ts";
import { Envelope } from "./envelope.ts";
import { bodiesOf, metadataOf, packetsOf, readBody, tagsOf } from "./memberlist.ts";
import { Keyring } from "./seal.ts";
import { SerfBroadcasts } from "./serf-broadcasts.ts";
import { decodeSerf, encodeSerf, decodeTags, serfVersions } from "./serf.ts";
import { MessageAssembler, readStreamBody, type FullState } from "./tcp-messages.ts";
import { hex, readVectors } from "../../net/test-vector.ts";

const path = fileURLToPath(new URL("../../../test/vectors/memberlist/messages.txt", import.meta.url));
const vectors = readVectors(path);
const fleetKey = Buffer.from("cg8StVXbQJ0gPvMd9o7yrg==", "base64");

const [ts1, go1, go2] = [agentId("ts-1"), agentId("go-1"), agentId("go-2")];
const self = {
  kind: "alive",
  member: ts1,
  generation: 0,
  incarnation: 1,
  address: "127.0.0.1:24130" as Address,
  metadata: metadataOf(serfVersions, Uint8Array.of(0xff, 0x80)),
} as const;

function recorded(name: string): Uint8Array {
  const [bytes = ""] = vectors.get(name) ?? [];
  expect(bytes, `there is a vector called ${name}`).not.toBe("");
  return new Uint8Array(Buffer.from(bytes, "hex"));
}

function read(name: string): GossipMessage[] {
  return bodiesOf(recorded(name)).map(readBody);
}

/** The message of serf inside memberlist's message. */
function noteIn(name: string): Uint8Array {
  const [message] = read(name);
  const [news] = message !== undefined && "news" in message ? message.news : [];
  if (news?.kind !== "note") throw new Error(`${name} is no message of serf`);
  return news.bytes;
}

/** Feeds the message byte by byte, as from a connection. */
function streamed(name: string, envelope = new Envelope()): FullState {
  const arrival = new MessageAssembler();
  let whole: Uint8Array | undefined;
  for (const byte of recorded(name)) {
    expect(whole, "the end is found only at the last byte").toBeUndefined();
    whole = arrival.add(Uint8Array.of(byte));
  }
  if (whole === undefined) throw new Error("the end is not found");
  const message = readStreamBody(envelope.openStream(whole), self);
  if (message.kind !== "state") throw new Error("the message is no exchange");
  return message;
}

const accusation = { member: go2, generation: 0, incarnation: 1, by: ts1 } as const;

describe("a recorded datagram", () => {
  test.each<[name: string, ...messages: GossipMessage[]]>([
    ["ping", { kind: "ping", sequence: 2, to: ts1, versions: 0, isOverStream: false, news: [] }],
    ["ping request", { kind: "pingRequest", sequence: 8, target: go2, news: [] }],
    ["ack", { kind: "ack", sequence: 2, news: [] }],
    ["nack", { kind: "nack", sequence: 4 }],
    ["alive", { kind: "news", news: [self] }],
    ["suspect", { kind: "news", news: [{ kind: "suspect", ...accusation }] }],
    ["dead", { kind: "news", news: [{ kind: "dead", ...accusation }] }],
    ["left", { kind: "news", news: [{ kind: "left", ...accusation, member: go1, by: go1 }] }],
  ])("is decoded: %s", (name, ...messages) => {
    expect(read(name)).toEqual(messages);
  });

  test.each(["nack", "alive", "suspect", "dead", "left"])(
    "has the same bytes if this agent encodes it: %s",
    (name) => {
      const [body] = bodiesOf(recorded(name));
      const [message] = read(name);
      if (message === undefined || body === undefined) throw new Error("the datagram has no message");
      expect(packetsOf(message, 1400, () => undefined).map(hex)).toEqual([hex(body)]);
    },
  );

  test("may contain several messages", () => {
    expect(read("compound")).toMatchObject([{ news: [self] }, { news: [{ kind: "note" }] }]);
  });

  test("is rejected after a bit flip", () => {
    for (const bit of [0, 3, 7]) {
      const damaged = recorded("alive");
      damaged[20]! ^= 1 << bit;
      expect(() => bodiesOf(damaged)).toThrow("a checksum does not match");
    }
  });
});

describe("a recorded message of serf", () => {
  test("is an event, a query, or the announcement that a member left", () => {
    expect(decodeSerf(noteIn("event"))).toEqual({
      kind: "event",
      time: 1,
      name: "deploy",
      payload: new Uint8Array(Buffer.from("v42")),
    });
    expect(decodeSerf(noteIn("query"))).toMatchObject({
      kind: "query",
      asker: "127.0.0.1:24112",
      filters: [
        { by: "name", names: ["ts-1"] },
        { by: "tag", tag: "role", expression: "work.*" },
      ],
      wantsReceipt: true,
      isForwarded: true,
      timeoutMs: 500,
      name: "load",
    });
    expect(decodeSerf(noteIn("leave"))).toEqual({ kind: "leave", time: 2, member: "go-2" });
  });

  test("has the same bytes if this agent encodes it", () => {
    const leave = noteIn("leave");
    expect(hex(encodeSerf(decodeSerf(leave)!))).toBe(hex(leave));
  });

  test("reaches the program only if it passes the query's filters", () => {
    const heardAs = (role: string) => new SerfBroadcasts(ts1, { role }).hear(noteIn("query"));
    expect(heardAs("worker").message).toMatchObject({ kind: "query", name: "load" });
    expect(heardAs("clerk").message).toBeUndefined();
    // It is still passed on to other agents.
    expect(heardAs("clerk").forward).toMatchObject({ bytes: noteIn("query") });
  });
});

describe("a recorded stream", () => {
  test("contains all members, and ends after the last one", () => {
    const { exchange, isJoining } = streamed("state");
    expect(isJoining, "it answers an agent that joins").toBe(true);
    expect(exchange.doubts).toEqual([]);
    expect(exchange.cards.map((card) => [card.member, card.address, decodeTags(tagsOf(card))])).toEqual([
      ["go-2", "127.0.0.1:24112", { number: "2" }],
      ["go-1", "127.0.0.1:24111", { number: "1" }],
    ]);
  });

  test("may be compressed, and contain past events", () => {
    const { programState, exchange } = streamed("state with an event, compressed");
    expect(exchange.cards).toHaveLength(3);
    const events = new SerfBroadcasts(ts1, {}).merge(programState);
    expect(events).toMatchObject([{ name: "deploy", time: 1 }]);
  });

  test("may come from an alertmanager without peers", () => {
    const { exchange, programState } = streamed("state of an alertmanager");
    expect(exchange.cards).toMatchObject([{ address: "127.0.0.1:24111", incarnation: 1 }]);
    expect(programState.length).toBeGreaterThan(0);
  });
});

describe("an encrypted message", () => {
  const other = new Uint8Array(32).fill(7);
  const envelope = new Envelope("", new Keyring([other, fleetKey]));

  test("is decrypted with any key of the keyring", () => {
    expect(bodiesOf(envelope.openPacket(recorded("encrypted nack"))).map(readBody)).toMatchObject([
      { kind: "nack" },
    ]);
    expect(streamed("encrypted state", envelope).exchange.cards).toHaveLength(2);
  });

  test("is rejected without its key, or after a bit flip", () => {
    const stranger = new Envelope("", new Keyring([other]));
    expect(() => stranger.openPacket(recorded("encrypted nack"))).toThrow("no key decrypts the message");
    const damaged = recorded("encrypted nack");
    damaged[20]! ^= 1;
    expect(() => envelope.openPacket(damaged)).toThrow("no key decrypts the message");
  });

  test("is read only by agents with the same key and label", () => {
    const fleet = (label: string) => new Envelope(label, new Keyring([fleetKey]));
    const body = recorded("nack");
    expect(hex(fleet("blue").openPacket(fleet("blue").packet(body)))).toBe(hex(body));
    expect(hex(fleet("blue").openStream(fleet("blue").stream(body)))).toBe(hex(body));
    expect(() => fleet("green").openPacket(fleet("blue").packet(body))).toThrow("from another fleet");
    // The label is authenticated, so it can't be removed or replaced.
    const relabelled = fleet("blue").packet(body);
    relabelled.set(Buffer.from("grey"), 2);
    expect(() => fleet("grey").openPacket(relabelled)).toThrow("no key decrypts the message");
  });

  test("survives a change of keys: all agents install the new one, then use it, then remove the old one", () => {
    const [one, two] = [new Keyring([fleetKey]), new Keyring([fleetKey])];
    const pass = (from: Keyring, to: Keyring) => hex(to.open(from.seal(recorded("nack"), other), other));
    const steps = [
      () => one.install(other),
      () => two.install(other),
      () => one.use(other),
      () => two.use(other),
      () => one.remove(fleetKey),
      () => two.remove(fleetKey),
    ];
    for (const step of steps) {
      expect(step()).toBe(true);
      expect(pass(one, two)).toBe(hex(recorded("nack")));
      expect(pass(two, one)).toBe(hex(recorded("nack")));
    }
    expect(one.remove(other), "the key in use can't be removed").toBe(false);
    expect(one.use(fleetKey), "a removed key can't be used").toBe(false);
    expect(one.install(new Uint8Array(5)), "a key has a length of AES").toBe(false);
  });
});
