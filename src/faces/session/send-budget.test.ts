/** Goal: large commands do not flood a group. Method: sessions over gateways that the test drives. */
import { expect, test } from "vitest";
import { ordinaryCall, undoingCall } from "../options.ts";
import { writeBytes } from "./pending-command.ts";
import { SendBudget } from "./send-budget.ts";
import { opened, run } from "./test-session.ts";

const large = "x".repeat(900_000);
const small = { machine: "m", write: writeBytes, decode: () => {} };

test("a large command waits for those of other handles; a small one does not", async () => {
  const budget = new SendBudget();
  const [busy, other] = [await opened({ budget }), await opened({ budget })];
  const answers = Array.from({ length: 5 }, async () => run(busy, large));
  busy.clock.tick();
  answers.push(run(other, "small"), run(other, large));
  other.clock.tick();
  other.gateway.deliverAll();
  expect(other.gateway.applied).toHaveLength(1);
  busy.gateway.deliverAll();
  busy.clock.tick();
  other.gateway.deliverAll();
  expect(await Promise.all(answers)).toHaveLength(7);
});

test("commands in flight count after their callers have left, but a release does not wait for them", async () => {
  const budget = new SendBudget();
  const [busy, other, holder] = [
    await opened({ budget }),
    await opened({ budget }),
    await opened({ budget }),
  ];
  const left = Promise.allSettled(Array.from({ length: 5 }, async () => run(busy, large, { timeoutMs: 10 })));
  busy.clock.advance(20);
  await left;
  holder.session.isPinned = true;
  for (const it of [other, holder]) {
    for (let count = 0; count < 5; count++) void run(it, large);
    it.clock.tick();
  }
  expect([other.gateway.proposals, holder.gateway.proposals]).toEqual([0, 0]);
  void holder.session.run(small, Uint8Array.of(1), undoingCall);
  holder.clock.tick();
  expect([other.gateway.proposals, holder.gateway.proposals]).toEqual([0, 1]);
  // The holder's writes are still unanswered, and take no room from others.
  busy.session.close();
  busy.clock.tick();
  expect(other.gateway.proposals).toBe(1);
});

test("renewals do not wait for other handles, even when they let a large command go first", async () => {
  const budget = new SendBudget();
  const [busy, holder] = [await opened({ budget }), await opened({ budget })];
  for (let count = 0; count < 5; count++) void run(busy, large);
  busy.clock.tick();
  void run(holder, large);
  holder.clock.advance(1);
  const renewal = { ...ordinaryCall, overtakes: true };
  for (let count = 0; count < 300; count++) void holder.session.run(small, Uint8Array.of(1), renewal);
  holder.clock.tick();
  holder.gateway.deliverAll();
  expect(holder.gateway.applied).toHaveLength(301);
});

test("a lost large command is sent again once, however often the client was interrupted", async () => {
  const it = await opened();
  const propose = it.gateway.propose.bind(it.gateway);
  let copies = 0;
  it.gateway.propose = (commands, options) => {
    const isLost = commands[0]!.length > large.length && ++copies === 1;
    if (!isLost) propose(commands, options);
  };
  const answer = run(it, large);
  for (let count = 0; count < 3; count++) {
    it.clock.tick();
    it.session.interrupted();
  }
  it.clock.tick();
  it.gateway.deliverAll();
  expect([await answer, copies]).toEqual([large, 2]);
});
