/** Goal: a wait for receipts ends when enough members have the write (G12). Method: receipts from the test. */
import { describe, expect, test, vi } from "vitest";
import { agentId } from "../core/index.ts";
import { Receipts } from "./receipts.ts";
import { aCard, SteppedAgent } from "./test-members.ts";
import { gossipProfiles } from "./timings.ts";
import { keyFor } from "./test-values.ts";

const [b, c, d] = [agentId("b"), agentId("c"), agentId("d")];

describe("G12: a wait for receipts", () => {
  test("of a majority counts this agent, and ends when more than half of all have the write", () => {
    const receipts = new Receipts();
    receipts.want(5, "majority");
    receipts.note(b, 4);
    expect(receipts.settle([b, c, d])).toEqual([]);
    receipts.note(b, 5);
    // Two of four are not a majority.
    expect(receipts.settle([b, c, d])).toEqual([]);
    receipts.note(c, 9);
    expect(receipts.settle([b, c, d])).toEqual([{ sequence: 5, by: "majority" }]);
    expect([receipts.isWaiting, receipts.settle([b, c, d])]).toEqual([false, []]);
  });

  test("of all members ends when the last one has the write, or is gone", () => {
    const receipts = new Receipts();
    receipts.want(5, "all");
    receipts.want(6, "all");
    receipts.note(b, 6);
    receipts.note(c, 5);
    expect(receipts.settle([b, c, d])).toEqual([]);
    expect(receipts.settle([b, c])).toEqual([{ sequence: 5, by: "all" }]);
    expect(receipts.newest).toBe(6);
    expect(receipts.settle([b])).toEqual([{ sequence: 6, by: "all" }]);
  });

  test("does not count a member whose receipts were dropped", () => {
    const receipts = new Receipts();
    receipts.note(b, 5);
    // An older receipt arrives late.
    receipts.note(b, 3);
    expect(receipts.throughOf(b)).toBe(5);
    receipts.forget(b);
    receipts.want(5, "all");
    expect(receipts.settle([b])).toEqual([]);
  });

  test("ends without an event if its caller gives up, and other waits continue", () => {
    const agent = new SteppedAgent({ known: [aCard("b")] });
    for (const value of [1, 2]) agent.act((core, now, out) => core.write(keyFor("max/m"), value, now, out));
    for (const sequence of [1, 2])
      for (const by of ["all", "majority"] as const)
        agent.act((core, now, out) => core.awaitReceipts(sequence, by, now, out));
    agent.core.stopAwaiting(2, "majority");
    agent.core.stopAwaiting(9, "all");
    const { generation } = agent.core.values.own!;
    const seen = (): string[] =>
      agent.events.flatMap((one) => (one.kind === "seen" ? `${one.sequence} ${one.by}` : []));
    agent.hear("b", { kind: "receipt", from: b, generation: generation + 1, through: 2 });
    expect(seen(), "a receipt for the ledger of another life").toEqual([]);
    agent.hear("b", { kind: "receipt", from: b, generation, through: 2 });
    expect(seen()).toEqual(["1 all", "1 majority", "2 all"]);
  });

  test("pitfall 65: does not count a member that has restarted since its receipt", () => {
    const agent = new SteppedAgent({ known: [aCard("b")] });
    agent.act((core, now, out) => core.write(keyFor("max/m"), 1, now, out));
    const { generation } = agent.core.values.own!;
    const receipt = { kind: "receipt", from: b, generation, through: 1 } as const;
    const ask = (): void => agent.act((core, now, out) => core.awaitReceipts(1, "all", now, out));
    const seen = (): number => agent.events.filter(({ kind }) => kind === "seen").length;
    agent.hear("b", receipt);
    ask();
    expect(seen()).toBe(1);
    agent.hear("b", { kind: "news", news: [aCard("b", { generation: 2 })] });
    ask();
    expect(seen()).toBe(1);
    agent.hear("b", receipt);
    expect(seen()).toBe(2);
  });

  test("of a new agent lasts until its seeds have named the members, or stay silent", () => {
    const waiting = (): { agent: SteppedAgent; isSeen: () => boolean } => {
      const agent = new SteppedAgent({
        seeds: [aCard("b").address, aCard("c").address],
        timings: gossipProfiles.wan,
      });
      agent.act((core, now, out) => core.write(keyFor("max/m"), 1, now, out));
      agent.act((core, now, out) => core.awaitReceipts(1, "all", now, out));
      return { agent, isSeen: () => agent.events.some(({ kind }) => kind === "seen") };
    };
    const { agent, isSeen } = waiting();
    agent.hear("b", { kind: "exchange", from: aCard("b"), wantsAnswer: false, cards: [], doubts: [] });
    agent.runTo(300);
    expect(isSeen()).toBe(false);
    agent.hear("b", { kind: "receipt", from: b, generation: agent.core.values.own!.generation, through: 1 });
    expect(isSeen(), "b may be as new as this agent").toBe(false);
    agent.hear("c", { kind: "exchange", from: aCard("c"), wantsAnswer: false, cards: [], doubts: [] });
    agent.hear("c", { kind: "receipt", from: c, generation: agent.core.values.own!.generation, through: 1 });
    expect(isSeen()).toBe(true);

    const alone = waiting();
    alone.agent.runTo(10_000, alone.isSeen);
    expect(Math.floor(alone.agent.nowMs / 1000), "2 s are too few across the internet").toBe(3);
  });

  test("of a new agent does not take two answers of one seed for those of two seeds", () => {
    const agent = new SteppedAgent({ seeds: [aCard("b").address, aCard("c").address] });
    agent.act((core, now, out) => core.write(keyFor("max/m"), 1, now, out));
    agent.act((core, now, out) => core.awaitReceipts(1, "all", now, out));
    // The agent asks again a second after the first answer.
    for (const atMs of [10, 1020]) {
      agent.runTo(atMs);
      agent.hear("b", { kind: "exchange", from: aCard("b"), wantsAnswer: false, cards: [], doubts: [] });
    }
    agent.hear("b", { kind: "receipt", from: b, generation: agent.core.values.own!.generation, through: 1 });
    expect(agent.events.filter(({ kind }) => kind === "seen")).toEqual([]);
  });

  test("ends for 5,000 callers after one receipt, which is more than an outbox holds", () => {
    const agent = new SteppedAgent({ known: [aCard("b")] });
    agent.act((core, now, out) => core.write(keyFor("max/m"), 1, now, out));
    for (let count = 0; count < 5000; count++)
      agent.act((core, now, out) => core.awaitReceipts(1, "all", now, out));
    agent.hear("b", { kind: "receipt", from: b, generation: agent.core.values.own!.generation, through: 1 });
    agent.runTo(3000);
    expect(agent.events.filter(({ kind }) => kind === "seen")).toHaveLength(5000);
  });

  test("does not gather a long delta in each round, only to find it too long", () => {
    const agent = new SteppedAgent({ known: [aCard("b")] });
    const write = (key: number) =>
      agent.act((core, now, out) => core.write(keyFor(`max/${key}`), 1, now, out));
    for (let key = 0; key < 500; key++) write(key);
    const own = agent.core.values.own!;
    agent.hear("b", { kind: "receipt", from: b, generation: own.generation, through: 1 });
    agent.act((core, now, out) => core.awaitReceipts(500, "all", now, out));
    const since = vi.spyOn(own, "since");
    agent.runTo(300);
    expect(agent.said("deltas").length).toBeGreaterThan(0);
    expect(new Set(since.mock.calls.flat())).toEqual(new Set([500]));
  });

  test("ends at once if there are no other members", () => {
    const receipts = new Receipts();
    receipts.want(1, "all");
    receipts.want(1, "majority");
    expect(receipts.settle([])).toHaveLength(2);
  });
});
