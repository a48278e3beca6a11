/**
 * Goal: one agent does its part to keep the fleet together, and is quiet when there is nothing to say. Method: one
 * agent, whose peers say only what the test does. `src/simulator/fleet` has whole fleets.
 */
import { describe, expect, test } from "vitest";
import { agentId, limits, Prng, type Address, type AgentId } from "../core/index.ts";
import type { Card } from "./claims.ts";
import { encodeGossip } from "./codec.ts";
import { keyOf, lastKind } from "./kinds.ts";
import type { Exchange, Rumour } from "./messages.ts";
import { saidAfter, valueOf, type ValueChange } from "./operations.ts";
import { aCard, accuse, addressOf, cardsOf, SteppedAgent, at } from "./test-members.ts";
import { gossipProfiles } from "./timings.ts";

const note = (topic: string, size = 0): Rumour => ({ kind: "note", topic, bytes: new Uint8Array(size) });
const exchangeFrom = (from: Card, more: Partial<Exchange> = {}): Exchange => ({
  kind: "exchange",
  from,
  wantsAnswer: false,
  cards: [],
  doubts: [],
  ...more,
});

describe("an agent that joins", () => {
  test("asks its seeds every second until one answers, and again after it has lost all members", () => {
    const agent = new SteppedAgent({ seeds: [addressOf("a"), addressOf("b")] });
    agent.runTo(2500);
    expect(agent.said("exchange").map(({ to }) => to)).toEqual(["a", "b", "a", "b", "a", "b"].map(addressOf));
    agent.hear("a", exchangeFrom(aCard("a"), { cards: [aCard("c")] }));
    expect(agent.changes).toEqual(["joined", "joined"]);
    agent.runTo(3600_000);
    expect(agent.core.membership.thereCount).toBe(1);
    const before = agent.said("exchange").length;
    agent.runTo(3610_000);
    expect(agent.said("exchange").length - before).toBeGreaterThanOrEqual(20);
  });

  test("G10: rarely wakes while it knows no members and no seeds", () => {
    const agent = new SteppedAgent();
    let wakes = 0;
    agent.runTo(600_000, () => {
      wakes += 1;
      return false;
    });
    expect(wakes).toBeLessThan(50);
    agent.hear("a", exchangeFrom(aCard("a")));
    agent.runTo(600_400);
    expect(agent.said("ping").length).toBeGreaterThan(0);
    expect(agent.core.health.score).toBe(0);
  });

  test("without seeds asks a peer that still probes it from before its restart", () => {
    const agent = new SteppedAgent({ generation: 2 });
    agent.hear("a", {
      kind: "ping",
      sequence: 1,
      to: agentId("me"),
      versions: 0,
      isOverStream: false,
      news: [],
    });
    expect(agent.said("exchange")).toMatchObject([{ to: addressOf("a"), message: { wantsAnswer: true } }]);
  });

  test("tries members that left only while no other member is alive", () => {
    const [a, b] = [aCard("a"), aCard("b")];
    const askedWhileThere = (others: readonly Card[]): boolean => {
      const agent = new SteppedAgent({ known: [a, ...others] });
      agent.hear("a", { kind: "news", news: [accuse(a, "left", "a")] });
      for (let second = 1; second <= 120; second++) {
        agent.runTo(second * 1000);
        const { message } = agent.said("ping").at(-1) ?? { message: { sequence: 0 } };
        agent.hear("b", { kind: "ack", sequence: message.sequence, news: [] });
      }
      return agent.said("exchange").some(({ to }) => to === a.address);
    };
    expect([[], [b]].map(askedWhileThere)).toEqual([true, false]);
  });

  test("goes on asking its seeds, however many members have left", () => {
    const gone = cardsOf(500);
    const agent = new SteppedAgent({ known: [aCard("a"), ...gone], seeds: [addressOf("seed")] });
    agent.hear("a", { kind: "news", news: gone.map((card) => accuse(card, "left", card.member)) });
    for (let second = 1; second <= 150; second++) {
      agent.runTo(second * 1000);
      agent.hear("a", { kind: "ack", sequence: agent.said("ping").at(-1)!.message.sequence, news: [] });
    }
    expect(agent.said("exchange").map(({ to }) => to)).toContain(addressOf("seed"));
  });

  test("does not mistake a long idle time for a suspension", () => {
    const agent = new SteppedAgent({ seeds: [addressOf("a")] });
    agent.hear("a", exchangeFrom(aCard("a")));
    agent.runTo(60_000, () => agent.changes.includes("failed"));
    // The last probe ends. Failed ones have raised the score, perhaps to its limit.
    agent.runTo(120_000);
    agent.core.health.change(-agent.core.health.score);
    agent.runTo(600_000);
    agent.wake();
    expect(agent.core.health.score).toBe(0);
  });

  test("answers an exchange before it merges it, and splits a large state into several messages", () => {
    const count = limits.exchangeMembersMax + 10;
    const agent = new SteppedAgent({ known: cardsOf(count) });
    agent.hear("new", exchangeFrom(aCard("new"), { wantsAnswer: true }));
    const answers = agent.said("exchange");
    expect(answers.map(({ message }) => message.cards.length)).toEqual([limits.exchangeMembersMax, 10]);
    expect(answers.some(({ message }) => message.wantsAnswer)).toBe(false);
    expect(agent.core.membership.roster.get(agentId("new"))?.kind).toBe("alive");
  });
});

describe("a member that is suspect or dead", () => {
  test("pitfall 55: G3: is told so when it says that it is alive, even if no rumour about it is left", () => {
    const card = aCard("a");
    const agent = new SteppedAgent({ known: [card] });
    agent.hear("b", { kind: "news", news: [accuse(card, "dead", "b")] });
    agent.runTo(600_000);
    agent.sent.length = 0;
    agent.hear("a", { kind: "news", news: [card] });
    expect(agent.sent).toMatchObject([
      {
        to: addressOf("a"),
        message: { kind: "news", news: [{ kind: "dead", member: "a", incarnation: 0 }] },
      },
    ]);
  });

  test("G3: is told so over its connection, too", () => {
    const card = aCard("a", { address: `${addressOf("a")}/tcp` as Address });
    const speakerOf = (from: Address): AgentId | undefined =>
      from === addressOf("stream 7") ? card.member : undefined;
    const agent = new SteppedAgent({ known: [card], speakerOf });
    agent.hear("b", { kind: "news", news: [accuse(card, "dead", "b")] });
    agent.hear("stream 8", { kind: "news", news: [card] });
    expect(agent.sent).toEqual([]);
    agent.hear("stream 7", { kind: "news", news: [card] });
    expect(agent.sent).toMatchObject([{ to: addressOf("stream 7"), message: { news: [{ kind: "dead" }] } }]);
  });

  test("is not told so when another member passes on its card", () => {
    const card = aCard("a");
    const agent = new SteppedAgent({ known: [card] });
    agent.hear("b", { kind: "news", news: [accuse(card, "dead", "b")] });
    agent.hear("c", { kind: "news", news: [card] });
    expect(agent.sent).toEqual([]);
  });

  test("pitfall 55: refutes again to an agent that missed the refutation, even if the rumour has ended", () => {
    const agent = new SteppedAgent({ known: cardsOf(2) });
    const accusation = accuse(aCard("me"), "suspect", "n0");
    agent.hear("n0", { kind: "news", news: [accusation] });
    const objection = aCard("me", { incarnation: 1 });
    expect(agent.core.membership.card).toEqual(objection);
    agent.runTo(60_000);
    agent.sent.length = 0;
    agent.hear("n1", { kind: "news", news: [accusation] });
    expect(agent.sent).toMatchObject([{ to: addressOf("n1"), message: { kind: "news", news: [objection] } }]);
  });

  test("is told of the suspicion by an agent that hears no confirmation, before the timeout", () => {
    const card = aCard("a");
    const agent = new SteppedAgent({ known: [...cardsOf(5), card] });
    const accusation = accuse(card, "suspect", "n0");
    agent.hear("n0", { kind: "news", news: [accusation] });
    const reminders = (): number[] =>
      agent
        .said("news")
        .filter(({ to, message }) => to === card.address && message.news.length === 1)
        .map(({ atMs }) => atMs);
    agent.runTo(1900);
    agent.sent.length = 0;
    agent.runTo(2100);
    expect(reminders()).toEqual([2000]);
  });

  test("pitfall 71: G3: is asked for an exchange as soon as a link to it comes up, unless it is alive", () => {
    const [dead, alive] = cardsOf(2) as [Card, Card];
    const agent = new SteppedAgent({ known: [dead, alive] });
    agent.hear("n1", { kind: "news", news: [accuse(dead, "dead", "n1")] });
    agent.runTo(100);
    agent.sent.length = 0;
    for (const { member } of [dead, alive])
      agent.act((core, now, out) => core.linkChanged(member, true, now, out));
    agent.runTo(100);
    expect(agent.said("exchange").map(({ to }) => to)).toEqual([dead.address]);
    expect(agent.core.health.score).toBe(0);
  });

  test("is tried again within a minute by an agent that has lost all members", () => {
    const cards = cardsOf(4);
    const agent = new SteppedAgent({ known: cards });
    agent.hear("x", { kind: "news", news: cards.map((card) => accuse(card, "dead", "x")) });
    agent.runTo(60_000);
    expect(new Set(agent.said("exchange").map(({ to }) => to))).toEqual(
      new Set(cards.map(({ address }) => address)),
    );
  });

  test("still gets rumours for a while after it was declared dead, and is tried again until it is forgotten", () => {
    const card = aCard("a");
    const agent = new SteppedAgent({ known: [card] });
    agent.hear("b", { kind: "news", news: [accuse(card, "dead", "b")] });
    agent.runTo(1000);
    expect(agent.said("news").map(({ to }) => to)).toContain(addressOf("a"));
    agent.runTo(3600_000);
    expect(agent.said("exchange").length).toBeGreaterThan(100);
    agent.runTo(25 * 3600_000);
    const { length } = agent.sent;
    agent.runTo(48 * 3600_000);
    expect(agent.sent).toHaveLength(length);
  });
});

describe("an agent", () => {
  test("announces at once that it leaves, whatever else is queued", () => {
    const agent = new SteppedAgent({ known: cardsOf(20) });
    for (let topic = 0; topic < 500; topic++)
      agent.act((core, now, out) => core.note(note(`${topic}`, 200) as never, now, out));
    agent.runTo(5000);
    agent.sent.length = 0;
    agent.act((core, now, out) => core.leave(now, out));
    const first = agent.said("news").map(({ message }) => message.news[0]);
    expect(first.slice(0, 8)).toEqual(Array.from({ length: 8 }, () => accuse(aCard("me"), "left", "me")));
    expect(agent.core.hasLeft).toBe(true);
  });

  test("G10: sends each rumour a limited number of times, and then nothing", () => {
    const timings = {
      ...gossipProfiles.lan,
      probeIntervalMs: 1e9,
      exchangeIntervalMs: 1e9,
      reconnectIntervalMs: 1e9,
    };
    const agent = new SteppedAgent({ known: cardsOf(98), timings });
    agent.act((core, now, out) => core.describe(new Uint8Array([1]), now, out));
    agent.runTo(3600_000);
    expect(agent.sent).toHaveLength(8);
    expect(agent.core.deadline).toBeGreaterThan(at(7200_000));
  });

  test("G9: fills datagrams with queued rumours, but never exceeds their length", () => {
    const agent = new SteppedAgent({ known: cardsOf(50) });
    const news = cardsOf(40).map((card) => accuse(card, "suspect", "n45"));
    agent.hear("n45", { kind: "news", news });
    for (let size = 0; size < 100; size++) {
      agent.act((core, now, out) =>
        core.note({ kind: "note", topic: `${size}`, bytes: new Uint8Array(10 * size) }, now, out),
      );
    }
    agent.runTo(20_000);
    const sizes = agent.sent
      .filter(({ channel }) => channel === "datagram")
      .map(({ message }) => encodeGossip(message).length);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(limits.datagramBytesMax);
    expect(Math.max(...sizes)).toBeGreaterThan(limits.newsBytesMax * 0.95);
  });

  test("does not answer a ping for an agent that had its address before", () => {
    const agent = new SteppedAgent({ known: cardsOf(2) });
    const ping = { kind: "ping", sequence: 5, versions: 0, isOverStream: false, news: [] } as const;
    agent.hear("n0", { ...ping, to: agentId("before-me") });
    expect(agent.said("ack")).toEqual([]);
    agent.hear("n0", { ...ping, to: agentId("me") });
    expect(agent.said("ack")).toMatchObject([{ to: addressOf("n0"), message: { sequence: 5 } }]);
  });

  test("tells the old address of a member when the member's name appears at another one", () => {
    const agent = new SteppedAgent({ known: cardsOf(2) });
    const moved = aCard("n0", { incarnation: 9, address: addressOf("twin") });
    agent.hear("twin", { kind: "news", news: [moved] });
    expect(agent.said("news")).toMatchObject([
      { to: addressOf("n0"), channel: "datagram", message: { kind: "news", news: [moved] } },
    ]);
    // After a restart at another address, no agent is left at the old one.
    agent.hear("n1", { kind: "news", news: [aCard("n1", { generation: 9, address: addressOf("new") })] });
    expect(agent.said("news")).toHaveLength(1);
  });

  test("reports another agent of its name even if peers know only that one, and miss all refutations", () => {
    const agent = new SteppedAgent({ known: cardsOf(2) });
    const { incarnation } = agent.core.membership.card;
    for (const metadata of [1, 2])
      agent.act((core, now, out) => core.describe(Uint8Array.of(metadata), now, out));
    const { generation } = agent.core.membership.card;
    const first = aCard("me", { generation, incarnation, address: addressOf("twin") });
    // Right after the start, peers may not know the new address yet.
    agent.hear("n0", { kind: "news", news: [first] });
    expect(agent.events).not.toContainEqual({ kind: "nameTaken", address: addressOf("twin") });
    agent.runTo(agent.nowMs + 30_000);
    agent.hear("n0", { kind: "news", news: [first] });
    expect(agent.events).toContainEqual({ kind: "nameTaken", address: addressOf("twin") });
  });

  test("reports another agent of its name at once if that one outranks each refutation", () => {
    const agent = new SteppedAgent({ known: cardsOf(2) });
    for (const incarnation of [1, 3, 5]) {
      agent.hear("n0", { kind: "news", news: [aCard("me", { incarnation, address: addressOf("twin") })] });
      agent.runTo(agent.nowMs + 100);
    }
    expect(agent.events).toContainEqual({ kind: "nameTaken", address: addressOf("twin") });
  });
});

describe("shared values that end", () => {
  test("G13: end with their own life, even if an earlier one had a higher generation", () => {
    const [before, agent] = [
      new SteppedAgent({ generation: 9 }),
      new SteppedAgent({ generation: 2, random: new Prng(1) }),
    ];
    const keys = [before, agent].map((life, place) => {
      const key = keyOf(lastKind, "", `${place}`);
      const change = { kind: "set", value: place, endsWithAgent: true } as const;
      life.act((core, now, out) => core.write(key, saidAfter(core.values, key, change, now)!, now, out));
      return key;
    });
    const earlier = before.core.values.own!.since(0);
    agent.hear("a", { kind: "news", news: [accuse(before.core.membership.card, "dead", "a"), earlier] });
    expect(keys.map((key) => valueOf(agent.core.values, key))).toEqual([undefined, 1]);
  });

  test("G13: end with their own life, even if the next one begins with the same generation", () => {
    const [before, agent] = [new SteppedAgent(), new SteppedAgent({ random: new Prng(1) })];
    const keys = [before, agent].map((life, place) => {
      const key = keyOf(lastKind, "", `${place}`);
      const change = { kind: "set", value: place, endsWithAgent: true } as const;
      life.act((core, now, out) => core.write(key, saidAfter(core.values, key, change, now)!, now, out));
      return key;
    });
    agent.hear("a", { kind: "news", news: [before.core.values.own!.since(0)] });
    expect(keys.map((key) => valueOf(agent.core.values, key))).toEqual([undefined, 1]);
    expect(agent.core.membership.card.generation).toBe(2);
  });

  test("G13: stay ended if the next generation was that of another earlier life", () => {
    const agent = new SteppedAgent();
    const keys = [2, 1].map((generation) => {
      const life = new SteppedAgent({ generation, random: new Prng(generation) });
      const key = keyOf(lastKind, "", `${generation}`);
      const change = { kind: "set", value: generation, endsWithAgent: true } as const;
      life.act((core, now, out) => core.write(key, saidAfter(core.values, key, change, now)!, now, out));
      agent.hear("a", { kind: "news", news: [life.core.values.own!.since(0)] });
      return key;
    });
    expect(keys.map((key) => valueOf(agent.core.values, key))).toEqual([undefined, undefined]);
  });

  test("G13: are reported when their time is over, or their writer is found dead", () => {
    const key = keyOf(lastKind, "", "gpu0");
    const writer = new SteppedAgent({ self: agentId("n0") });
    const agent = new SteppedAgent({ known: cardsOf(1) });
    const set = (change: ValueChange): void => {
      writer.act((core, now, out) => core.write(key, saidAfter(core.values, key, change, now)!, now, out));
      const deltas = [writer.core.values.own!.since(0)];
      agent.hear("n0", { kind: "deltas", deltas, wantsReceipt: false });
    };
    const reports = (): number => agent.events.filter(({ kind }) => kind === "values").length;
    set({ kind: "set", value: 0.7, ttlMs: 500 });
    expect(reports()).toBe(1);
    agent.runTo(499);
    expect(reports()).toBe(1);
    agent.runTo(501);
    expect(reports()).toBe(2);
    set({ kind: "set", value: 0.7, endsWithAgent: true });
    expect(reports()).toBe(3);
    agent.runTo(60_000, () => agent.changes.includes("failed"));
    expect(reports()).toBe(4);
  });
});
