/** Goal: an agent reports changed values, and sends nothing without need. Method: one agent, with simulated peers. */
import { describe, expect, test } from "vitest";
import { agentId, encodeText, limits } from "../core/index.ts";
import { Ledger } from "./ledger.ts";
import { aCard, addressOf, cardsOf, SteppedAgent } from "./test-members.ts";
import { gossipProfiles } from "./timings.ts";
import { keyFor } from "./test-values.ts";

const [k, l] = [keyFor("max/k"), keyFor("max/l")];
const write = (agent: SteppedAgent, key: string, value: number): void =>
  agent.act((core, now, out) => core.write(key, value, now, out));
const keysTold = (agent: SteppedAgent): (readonly string[])[] =>
  agent.events.flatMap((event) => (event.kind === "values" ? [event.keys] : []));

describe("an agent", () => {
  test("reports once each key that an input changed, by any writer", () => {
    const agent = new SteppedAgent({ known: [aCard("b")] });
    write(agent, k, 1);
    const ledger = new Ledger(agentId("b"), 5);
    for (const key of [k, l, k]) ledger.write(key, encodeText("2"));
    agent.hear("b", { kind: "news", news: [ledger.since(0), ledger.since(1)] });
    expect(keysTold(agent)).toEqual([[k], [l, k]]);
  });

  test("reports the keys that disappear with a forgotten member", () => {
    const timings = { ...gossipProfiles.lan, forgetMs: 60_000 };
    const agent = new SteppedAgent({ known: [aCard("b")], timings });
    const ledger = new Ledger(agentId("b"), 5);
    ledger.write(k, encodeText("2"));
    agent.hear("b", { kind: "news", news: [ledger.since(0)] });
    agent.hear("b", { kind: "news", news: [{ ...aCard("b"), kind: "left", by: agentId("b") }] });
    agent.runTo(61_000);
    expect(keysTold(agent)).toEqual([[k], [k]]);
    expect(agent.core.values.stateOf(k)).toBeUndefined();
  });

  test.for(["waits", "leaves"])(
    "G8: copies a gone member's values into only half of its ledger, until it %s",
    (until) => {
      const timings = { ...gossipProfiles.lan, forgetMs: 2_400_000 };
      const agent = new SteppedAgent({ known: [aCard("b")], timings });
      const ledger = new Ledger(agentId("b"), 5);
      const value = "x".repeat(limits.ledgerBytesMax / 10);
      for (let number = 0; number < 8; number++) {
        const key = keyFor(`last/${number}`);
        agent.act((core, now, out) => core.write(key, { stamp: 1, by: "a#1", value: 1 }, now, out));
        ledger.write(key, encodeText(JSON.stringify({ stamp: 2, by: "b#1", value })));
      }
      agent.hear("b", { kind: "deltas", deltas: [ledger.since(0)], wantsReceipt: false });
      agent.hear("b", { kind: "news", news: [{ ...aCard("b"), kind: "left", by: agentId("b") }] });
      const copies = (): number => Math.floor(agent.core.values.own!.byteLength / value.length);
      agent.runTo(99_000);
      expect(copies()).toBe(4);
      if (until === "waits") agent.runTo(200_000);
      else agent.act((core, now, out) => core.leave(now, out));
      expect(copies()).toBe(8);
    },
  );

  test("reports a member whose clock is ahead, once for more keys than an outbox holds", () => {
    const agent = new SteppedAgent({ known: [aCard("b")] });
    const ledger = new Ledger(agentId("b"), 5);
    const stamp = 2 * limits.clockAheadMsMax * 4096;
    for (let key = 0; key <= limits.laneEffectsMax; key++)
      ledger.write(keyFor(`last/${key}`), encodeText(JSON.stringify({ stamp, by: "b#1", value: 1 })));
    agent.hear("b", { kind: "news", news: [ledger.since(0)] });
    expect(agent.events.filter(({ kind }) => kind === "clockAhead")).toEqual([
      { kind: "clockAhead", member: "b" },
    ]);
  });

  test("takes the ledgers of more writers that want receipts than an outbox holds", () => {
    const known = cardsOf(limits.laneEffectsMax + 1);
    const agent = new SteppedAgent({ known });
    const deltas = known.map(({ member }) => {
      const ledger = new Ledger(member, 5);
      ledger.write(keyFor(`max/${member}`), encodeText("2"));
      return ledger.since(0);
    });
    agent.hear("n0", { kind: "deltas", deltas, wantsReceipt: true });
    expect(keysTold(agent)[0]).toHaveLength(known.length);
  });

  test("G16: asks for the values as it joins, without waiting for a ping", () => {
    const seeds = ["b", "c"].map(addressOf);
    const agent = new SteppedAgent({ seeds });
    for (const peer of ["b", "c", "d"])
      agent.hear(peer, { kind: "exchange", from: aCard(peer), wantsAnswer: false, cards: [], doubts: [] });
    expect(agent.said("compare").map(({ to }) => to)).toEqual(seeds);
  });

  test("G10: with rumours but no peers wakes as rarely as without rumours", () => {
    const wakesIn = (agent: SteppedAgent): number => {
      let wakes = 0;
      agent.runTo(agent.nowMs + 60_000, () => {
        wakes += 1;
        return false;
      });
      return wakes;
    };
    const agent = new SteppedAgent();
    const silent = wakesIn(agent);
    write(agent, k, 1);
    expect(wakesIn(agent) - silent).toBeLessThan(65);
    // A member that joins gets the rumours.
    agent.hear("b", { kind: "news", news: [aCard("b")] });
    agent.runTo(agent.nowMs + 2000);
    expect(agent.said("news").some(({ message }) => message.news.some(({ kind }) => kind === "delta"))).toBe(
      true,
    );
  });
});
