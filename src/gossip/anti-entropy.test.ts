/** Goal: two agents end with the same ledgers, at little cost. Method: two agents, with every message measured. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  agentId,
  createOutbox,
  emptyBytes,
  limits,
  Prng,
  unreachable,
  type Address,
  type Channel,
  type Outbox,
} from "../core/index.ts";
import { encodeGossip, rumourBytes } from "./codec.ts";
import { AntiEntropy } from "./anti-entropy.ts";
import { Ledger, type Delta } from "./ledger.ts";
import type { GossipMessage, GossipProtocol } from "./messages.ts";
import { ValueAgents } from "./test-values.ts";
import type { Values } from "./values.ts";
import { Sender } from "./sender.ts";

/** The transport adds a header. */
const plainBytesMax = limits.datagramBytesMax - 50;

type Name = "a" | "b";

interface Sent {
  readonly kind: GossipMessage["kind"];
  readonly channel: Channel;
  readonly byteLength: number;
}

class Pair {
  readonly agents = new ValueAgents<Name>(["a", "b"]);
  readonly sent: Sent[] = [];
  readonly #out: Outbox<GossipProtocol> = createOutbox<GossipProtocol>();
  readonly #antiEntropy: Readonly<Record<Name, AntiEntropy>>;

  constructor() {
    const sender = new Sender({ bytesOf: rumourBytes, sendsMax: () => 1 });
    sender.useOutbox(this.#out);
    const antiEntropyOf = (name: Name): AntiEntropy => new AntiEntropy(this.of(name), sender, new Prng(3));
    this.#antiEntropy = { a: antiEntropyOf("a"), b: antiEntropyOf("b") };
  }

  of(name: Name): Values {
    return this.agents.of(name);
  }

  /** `a` starts anti-entropy with `b`. Returns when no messages are left. */
  compare(): void {
    this.#antiEntropy.a.begin("b" as Address);
    while (this.#out.sends.count > 0) {
      const { to, channel, message } = this.#out.sends.at(0);
      const others = Array.from({ length: this.#out.sends.count - 1 }, (_, place) => ({
        ...this.#out.sends.at(place + 1),
      }));
      this.#out.sends.clear();
      for (const other of others) this.#out.sends.push(other);
      this.sent.push({ kind: message.kind, channel, byteLength: encodeGossip(message).length });
      this.#hear(to as string as Name, message);
    }
  }

  #hear(name: Name, message: GossipMessage): void {
    const antiEntropy = this.#antiEntropy[name];
    const from = (name === "a" ? "b" : "a") as string as Address;
    switch (message.kind) {
      case "compare":
        return antiEntropy.compare(from, message);
      case "versions":
        return antiEntropy.versions(from, message);
      case "deltas":
        for (const delta of message.deltas) this.of(name).take(delta, this.agents.now);
        return;
      case "ping":
      case "ack":
      case "pingRequest":
      case "nack":
      case "news":
      case "exchange":
      case "receipt":
        throw new Error(`unexpected message: ${message.kind}`);
      default:
        unreachable(message);
    }
  }
}

/** The whole ledger of a writer with `count` entries. */
function wrote(writer: string, count: number, contentBytes = 8): Delta {
  const ledger = new Ledger(agentId(writer), 1);
  for (let number = 1; number <= count; number++) ledger.write(`k${number}`, new Uint8Array(contentBytes));
  return ledger.since(0);
}

const contentsOf = (values: Values): string[] =>
  [...values.ledgers.all()]
    .filter(({ through }) => through > 0)
    .map(({ writer, through, count }) => `${writer} ${through} ${count}`)
    .toSorted();

describe("two agents in anti-entropy", () => {
  test("G9: end with the same ledgers, and no datagram is too long", async () => {
    const written = fc.record({
      // Few writers or many, also with names of the maximum length.
      writer: fc
        .oneof(fc.nat(9), fc.nat(400))
        .map((number) => `${number}`.padEnd(number % 2 === 0 ? 64 : 1, "x")),
      a: fc.nat(4),
      b: fc.nat(4),
    });
    await fc.assert(
      fc.property(fc.array(written, { maxLength: 60 }), (all) => {
        const pair = new Pair();
        for (const { writer, a, b } of all) {
          pair.of("a").take(wrote(writer, a), pair.agents.now);
          pair.of("b").take(wrote(writer, b), pair.agents.now);
        }
        pair.compare();
        expect(contentsOf(pair.of("a"))).toEqual(contentsOf(pair.of("b")));
        expect(pair.of("a").ledgers.tree.hash).toBe(pair.of("b").ledgers.tree.hash);
        const datagrams = pair.sent.filter(({ channel }) => channel === "datagram");
        expect(datagrams.filter(({ byteLength }) => byteLength > plainBytesMax)).toEqual([]);
      }),
      { numRuns: 100 },
    );
  });

  test("G9: use a stream if the versions to report are many, though few entries are missing", () => {
    for (const few of [1, 5, 12]) {
      const pair = new Pair();
      for (let number = 0; number < 600; number++) {
        const [name, writer] = number < few ? (["b", "x".repeat(60)] as const) : (["a", "agent_"] as const);
        pair.of(name).take(wrote(`${writer}${number}`, 1), pair.agents.now);
      }
      pair.compare();
      expect(contentsOf(pair.of("b"))).toEqual(contentsOf(pair.of("a")));
      const datagrams = pair.sent.filter(({ channel }) => channel === "datagram");
      expect(datagrams.filter(({ byteLength }) => byteLength > plainBytesMax)).toEqual([]);
    }
  });

  test("exchange only what differs, however much they have", () => {
    const pair = new Pair();
    for (let number = 0; number < 1000; number++) {
      const delta = wrote(`agent_${number}`, 1);
      for (const name of pair.agents.names) pair.of(name).take(delta, pair.agents.now);
    }
    pair.of("b").take(wrote("agent_7", 2), pair.agents.now);
    pair.compare();
    expect(pair.of("a").ledgers.tree.hash).toBe(pair.of("b").ledgers.tree.hash);
    expect(pair.sent.every(({ channel }) => channel === "datagram")).toBe(true);
    expect(pair.sent.reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(1500);
  });

  test("need several rounds if one message can't hold all missing entries", () => {
    const pair = new Pair();
    for (let number = 0; number < 5; number++) {
      pair.of("b").take(wrote(`agent_${number}`, 10, 60_000), pair.agents.now);
    }
    const turns = [1, 2, 3, 4, 5].map(() => {
      pair.compare();
      return pair.of("a").ledgers.count;
    });
    expect(turns).toEqual([1, 2, 3, 4, 5]);
    const longest = Math.max(...pair.sent.map(({ byteLength }) => byteLength));
    expect(longest).toBeLessThan(limits.ledgerBytesMax + limits.deltasBytesMax);
  });

  test("also exchange floors, or their versions would stay different", () => {
    const pair = new Pair();
    const ledger = new Ledger(agentId("c"), 1);
    ledger.write("k", emptyBytes);
    ledger.write("k", undefined);
    for (const name of pair.agents.names) pair.of(name).take(ledger.since(0), pair.agents.now);
    ledger.raiseFloor(2);
    pair.of("b").take(ledger.since(2), pair.agents.now);
    pair.compare();
    expect(pair.of("a").ledgers.tree.hash).toBe(pair.of("b").ledgers.tree.hash);
    expect(pair.of("a").ledgers.get(ledger)?.count).toBe(0);
  });
});
