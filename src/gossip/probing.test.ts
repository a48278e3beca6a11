/**
 * Goal: no member is suspected while another one hears it, each is probed regularly, and no stranger can direct probes.
 * Method: one agent, whose peers say only what the test does.
 */
import { describe, expect, test } from "vitest";
import { agentId, limits } from "../core/index.ts";
import type { Card } from "./claims.ts";
import { encodeGossip } from "./codec.ts";
import type { Ping } from "./messages.ts";
import { aCard, accuse, addressOf, cardsOf, SteppedAgent } from "./test-members.ts";
import { keyFor } from "./test-values.ts";
import { gossipProfiles } from "./timings.ts";

const noNews = { news: [] };
/** No regular probes during a test, but the usual timeouts. */
const slowProbes = { ...gossipProfiles.lan, probeIntervalMs: 1_000_000 };

/** An agent that has just sent its first probe. */
function probing(count: number): { agent: SteppedAgent; target: string; ping: Ping; sentAtMs: number } {
  const agent = new SteppedAgent({ known: cardsOf(count) });
  agent.runTo(1000, () => agent.said("ping").length > 0);
  const { message: ping, atMs: sentAtMs } = agent.said("ping")[0]!;
  return { agent, target: ping.to, ping, sentAtMs };
}

describe("a probe", () => {
  test("involves no other members if it is answered in time", () => {
    const { agent, target, ping, sentAtMs } = probing(5);
    agent.hear(target, { kind: "ack", sequence: ping.sequence, ...noNews });
    agent.runTo(sentAtMs + 999);
    expect(agent.sent).toHaveLength(1);
    expect(agent.events).toEqual([]);
  });

  test("without an answer starts indirect probes and a ping over a stream, before the target is suspected", () => {
    const { agent, target, ping, sentAtMs } = probing(5);
    agent.runTo(sentAtMs + 999);
    const requests = agent.said("pingRequest");
    expect(requests.map(({ atMs }) => Math.round(atMs - sentAtMs))).toEqual([500, 500, 500]);
    expect(new Set(requests.map(({ to }) => to)).size).toBe(3);
    expect(requests.map(({ to }) => to)).not.toContain(addressOf(target));
    expect(agent.said("ping").at(-1)).toMatchObject({ to: addressOf(target), channel: "stream" });
    expect(agent.changes).toEqual([]);
    agent.runTo(sentAtMs + 1000);
    expect(agent.changes).toEqual(["suspected"]);
    expect(agent.core.membership.roster.get(ping.to)?.kind).toBe("suspect");
  });

  test("pitfall 58: succeeds if only a helper gets an answer", () => {
    const { agent, ping, sentAtMs } = probing(5);
    agent.runTo(sentAtMs + 600);
    const [request] = agent.said("pingRequest");
    agent.hear("n4", { kind: "ack", sequence: request!.message.sequence, ...noNews });
    agent.runTo(sentAtMs + 1000);
    expect(request!.message.target).toBe(ping.to);
    expect(agent.changes).toEqual([]);
  });

  test("G14: that is answered late moves values and receipts to streams, until one is answered in time", () => {
    const { agent, target, ping, sentAtMs } = probing(1);
    agent.act((core, now, out) => core.write(keyFor("max/m"), 1, now, out));
    const delta = { ...agent.core.values.own!.since(0), writer: ping.to };
    const channelsAfter = (answered: Ping): string[] => {
      agent.hear(target, { kind: "ack", sequence: answered.sequence, ...noNews });
      agent.sent.length = 0;
      agent.hear(target, { kind: "compare", hashes: [{ node: 0, hash: 1 }] });
      agent.hear(target, { kind: "deltas", deltas: [delta], wantsReceipt: true });
      agent.act((core, now, out) => core.leave(now, out));
      return agent.sent.flatMap(({ message, channel }) => ("news" in message ? [] : channel));
    };
    agent.runTo(sentAtMs + 600);
    expect(channelsAfter(ping)).toEqual(["stream", "stream", "stream"]);
    agent.runTo(sentAtMs + 1001);
    expect(channelsAfter(agent.said("ping")[0]!.message)).toEqual(["datagram", "datagram", "datagram"]);
  });

  test("ignores the answer to an earlier one", () => {
    const { agent, target, ping, sentAtMs } = probing(1);
    agent.hear(target, { kind: "ack", sequence: ping.sequence, ...noNews });
    agent.runTo(sentAtMs + 1000);
    agent.hear(target, { kind: "ack", sequence: ping.sequence, ...noNews });
    agent.runTo(sentAtMs + 2000);
    expect(agent.changes).toEqual(["suspected"]);
  });

  test("has no effect if the target has announced a newer incarnation meanwhile", () => {
    const { agent, target, sentAtMs } = probing(5);
    agent.hear("n4", { kind: "news", news: [aCard(target, { incarnation: 1 })] });
    agent.runTo(sentAtMs + 1100);
    expect(agent.changes).not.toContain("suspected");
  });

  test("that fails raises the agent's health score by the number of silent helpers", () => {
    const scoreAfter = (nacks: number): number => {
      const { agent, ping, sentAtMs } = probing(5);
      agent.runTo(sentAtMs + 900);
      for (let count = 0; count < nacks; count++) agent.hear("n4", { kind: "nack", sequence: ping.sequence });
      agent.runTo(sentAtMs + 1000);
      expect(agent.changes).toEqual(["suspected"]);
      return agent.core.health.score;
    };
    expect([0, 1, 2, 3].map(scoreAfter)).toEqual([3, 2, 1, 0]);
  });

  test("lasts longer if the agent's health score is high", () => {
    const { agent, sentAtMs } = probing(1);
    agent.core.health.change(2);
    agent.runTo(sentAtMs + 1000);
    expect(agent.changes).toEqual(["suspected"]);
    const [, , second] = agent.said("ping");
    agent.runTo(second!.atMs + 3999);
    expect(agent.said("ping").filter(({ channel }) => channel === "datagram")).toHaveLength(2);
    expect(agent.core.health.score).toBe(3);
    agent.runTo(second!.atMs + 4000);
    expect(agent.core.health.score).toBe(4);
  });

  test("pitfall 58: does not fail while the agent is suspended, since the answer may be waiting", () => {
    const { agent, target, ping, sentAtMs } = probing(5);
    agent.nowMs = sentAtMs + 30_000;
    agent.wake();
    agent.hear(target, { kind: "ack", sequence: ping.sequence, ...noNews });
    agent.runTo(agent.nowMs + 50);
    expect(agent.changes).toEqual([]);
    expect(agent.core.health.score).toBe(0);
  });
});

describe("an agent", () => {
  test("exchanges its state a second after a long suspension, when it has seen which streams are closed", () => {
    const agent = new SteppedAgent({ known: cardsOf(5) });
    agent.nowMs = 40_000;
    agent.runTo(42_000);
    expect(agent.said("exchange").map(({ atMs }) => atMs)).toEqual([41_000]);
  });

  test("probes each member in turn, with at most two rounds in between", () => {
    const count = 30;
    const agent = new SteppedAgent({ known: cardsOf(count) });
    for (let turn = 1; turn <= 10 * count; turn++) {
      agent.runTo(turn * 1100, () => agent.said("ping").length === turn);
      const { to, message } = agent.said("ping").at(-1)!;
      agent.hear(to.split(":")[0]!, { kind: "ack", sequence: message.sequence, ...noNews });
    }
    const order = agent.said("ping").map(({ message }) => message.to);
    for (const { member } of cardsOf(count)) {
      const turns = order.flatMap((one, turn) => (one === member ? [turn] : []));
      expect(turns).toHaveLength(10);
      const waits = turns.slice(1).map((turn, place) => turn - turns[place]!);
      expect(Math.max(...waits)).toBeLessThanOrEqual(2 * count - 1);
    }
  });

  test("probes no members that are dead or have left, even if a link to them broke", () => {
    const [a, b, c] = cardsOf(3) as [Card, Card, Card];
    const agent = new SteppedAgent({ known: [a, b, c] });
    agent.core.linkChanged(b.member, false);
    agent.hear("n0", { kind: "news", news: [accuse(b, "dead", "n0"), accuse(c, "left", "n2")] });
    agent.runTo(4000);
    expect(new Set(agent.said("ping").map(({ message }) => message.to))).toEqual(new Set([a.member]));
  });

  test("probes a member that moved only at its new address", () => {
    const agent = new SteppedAgent({ known: cardsOf(1) });
    agent.runTo(1000);
    agent.sent.length = 0;
    const moved = aCard("n0", { generation: 2, address: addressOf("elsewhere") });
    agent.hear("n5", { kind: "news", news: [moved] });
    agent.runTo(10_000);
    const addresses = agent
      .said("ping")
      .filter(({ channel }) => channel === "datagram")
      .map(({ to }) => to);
    expect(new Set(addresses)).toEqual(new Set([moved.address]));
  });

  test("probes a member next after a link to it broke", () => {
    const { agent, target, ping, sentAtMs } = probing(30);
    agent.hear(target, { kind: "ack", sequence: ping.sequence, ...noNews });
    const suspicious = cardsOf(30).find(({ member }) => member !== ping.to)!.member;
    agent.core.linkChanged(suspicious, false);
    agent.runTo(sentAtMs + 1000);
    expect(agent.said("ping").at(-1)!.message.to).toBe(suspicious);
  });

  test("pitfall 60: sends a suspect the accusation with the ping, in a datagram that is not too long", () => {
    const longest = (letter: string): string => letter.repeat(60);
    const names = Array.from({ length: 26 }, (_, place) => longest(String.fromCodePoint(97 + place)));
    const agent = new SteppedAgent({ self: agentId(longest("0")), known: names.map((name) => aCard(name)) });
    const [suspect] = names;
    const card = aCard(suspect!);
    agent.hear("x", {
      kind: "news",
      news: names.map((name) => accuse(aCard(name), "suspect", longest("y"))),
    });
    agent.core.linkChanged(card.member, false);
    agent.runTo(3000);
    const pings = agent.said("ping");
    expect(pings.length).toBeGreaterThan(1);
    for (const { message } of pings) {
      expect(message.news[0]).toEqual(accuse(aCard(message.to), "suspect", longest("y")));
    }
    const sizes = agent.sent
      .filter(({ channel }) => channel === "datagram")
      .map(({ message }) => encodeGossip(message).length);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(limits.datagramBytesMax);
  });
});

describe("a request for an indirect probe", () => {
  const request = (target: string, sequence = 77) =>
    ({ kind: "pingRequest", sequence, target: agentId(target), ...noNews }) as const;

  /** `n1` requests a probe of `n0`. */
  function relaying(): { agent: SteppedAgent; ping: Ping } {
    const agent = new SteppedAgent({ known: cardsOf(2), timings: slowProbes });
    agent.hear("n1", request("n0"));
    const [sent] = agent.said("ping");
    expect(sent).toMatchObject({ to: addressOf("n0"), message: { to: "n0" } });
    return { agent, ping: sent!.message };
  }

  test("is carried out, and the answer is forwarded", () => {
    const { agent, ping } = relaying();
    agent.hear("n0", { kind: "ack", sequence: ping.sequence, ...noNews });
    expect(agent.sent.at(-1)).toMatchObject({ to: addressOf("n1"), message: { kind: "ack", sequence: 77 } });
    agent.runTo(1000);
    expect(agent.said("nack")).toEqual([]);
  });

  test("is answered with a nack before the requester's own timeout", () => {
    const { agent } = relaying();
    agent.runTo(100);
    agent.hear("n1", request("n0", 78));
    agent.runTo(1000);
    expect(agent.said("nack")).toMatchObject([
      { atMs: 400, to: addressOf("n1"), message: { sequence: 77 } },
      { atMs: 500, to: addressOf("n1"), message: { sequence: 78 } },
    ]);
  });

  test("G11: is ignored for targets that are not members", () => {
    const { agent } = relaying();
    agent.hear("n1", request("stranger"));
    expect(agent.said("ping")).toHaveLength(1);
  });

  test("pitfall 62: is ignored while there are too many", () => {
    const { agent } = relaying();
    for (let sequence = 0; sequence < 2 * limits.probeErrandsMax; sequence++) {
      agent.hear("n1", request("n0", sequence));
    }
    expect(agent.said("ping")).toHaveLength(limits.probeErrandsMax);
    agent.runTo(1000);
    agent.hear("n1", request("n0"));
    expect(agent.said("ping")).toHaveLength(limits.probeErrandsMax + 1);
  });
});
