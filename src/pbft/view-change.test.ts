/**
 * Goal: a view ends only if a correct member wants it to, and no member is left behind. Method: one real member; its
 * peers complain, leave, resign or stay silent.
 */
import { describe, expect, test } from "vitest";
import type { AgentId, Sequence, Term } from "../core/index.ts";
import { TestMember, viewChangeTimeoutMs } from "./test-member.ts";
import { status } from "./test-messages.ts";

const view = (number: number): Term => number as Term;
const complaint = status({ complains: true });

/** A member that waits for another member's request. */
function waiting(options: ConstructorParameters<typeof TestMember>[0] = {}): TestMember {
  const member = TestMember.woken(options);
  return member.receive(3, { kind: "request", request: member.messages.request(3, "x") });
}

/** Its last view: `left` if it is in a view change, `in` if it is active. */
const viewOf = ({ core }: TestMember): string => `${core.role === "candidate" ? "left" : "in"} ${core.view}`;

describe("a member that waits too long", () => {
  test("B12: complains, but keeps voting in its view", () => {
    const member = waiting().advance(viewChangeTimeoutMs - 1);
    expect(member.sentOf("status").some(({ complains }) => complains)).toBe(false);
    member.advance(60_000);
    expect(member.sentOf("status").at(-1)).toMatchObject({ complains: true, isActive: true, view: 1 });
    expect([viewOf(member), member.sentOf("viewChange")]).toEqual(["in 1", []]);
    member.receive(0, member.messages.prePrepare(1, member.batch("late")));
    expect(member.sentOf("prepare")).toHaveLength(1);
  });

  test("waits longer by the slack of a busy agent", () => {
    const member = waiting();
    member.slackMs = 1000;
    expect(member.advance(viewChangeTimeoutMs + 900).core.complains).toBe(false);
    expect(member.advance(200).core.complains).toBe(true);
  });

  test("complains although every turn of its busy agent is late", () => {
    const member = waiting();
    member.slackMs = 1000;
    for (let turn = 0; turn < 3; turn++) {
      member.timeMs += 500;
      member.wake();
    }
    expect(member.core.complains).toBe(true);
  });

  test("complains at once if the slack has fallen, and does not look late", () => {
    const member = waiting();
    member.slackMs = 1000;
    member.advance(viewChangeTimeoutMs + 900).slackMs = 0;
    member.receive(2, status({}));
    expect(member.core.deadline).toBe(member.now.monotonic);
    expect(member.advance(0).core.complains).toBe(true);
  });

  test("leaves the view once f + 1 members complain", () => {
    const member = waiting().advance(viewChangeTimeoutMs + 100);
    member.receive(2, complaint);
    expect(viewOf(member)).toBe("left 2");
    expect(member.sentOf("viewChange")).toHaveLength(1);
    member.clearSent().receive(0, member.messages.prePrepare(1, member.batch("late")));
    expect(member.sentOf("prepare"), "B3: it no longer votes in that view").toEqual([]);
    member.restart().settle();
    member.receive(0, member.messages.prePrepare(1, member.batch("late")));
    expect([viewOf(member), member.sentOf("prepare")]).toEqual(["left 2", []]);
  });

  test("B12: stays in its view if the others do not complain about it", () => {
    const member = waiting().advance(viewChangeTimeoutMs + 100);
    member.receive(2, status()).receive(3, { ...complaint, view: view(2) });
    expect([member.core.complains, viewOf(member)]).toEqual([true, "in 1"]);
  });

  test("B15: is patient while the primary executes other requests, but not for ever", () => {
    const member = waiting({ limits: { checkpointSequences: 64 } });
    const complains = Array.from(
      { length: 40 },
      (_, at) => member.advance(0.9 * viewChangeTimeoutMs).decideThrough(at + 1).core.complains,
    );
    expect([complains.slice(0, 30).includes(true), complains.at(-1)]).toEqual([false, true]);
  });

  test("B15: complains about its oldest request, although later ones arrive", () => {
    const member = waiting().advance(viewChangeTimeoutMs - 50);
    member.receive(2, { kind: "request", request: member.messages.request(2, "later") });
    expect(member.advance(60).core.complains).toBe(true);
  });

  test("stays in its view while others complain, if it waits for nothing itself", () => {
    const member = TestMember.woken();
    for (const place of member.others) member.receive(place, complaint);
    expect(viewOf(member)).toBe("in 1");
  });

  test("withdraws its complaint once something is executed", () => {
    const member = waiting().advance(viewChangeTimeoutMs + 100);
    const batch = member.batch([member.messages.request(3, "x", 1)]);
    member.decide(1, batch).clearSent().advance(60);
    member.receive(3, status({ asks: true }));
    expect(member.sentOf("status").at(-1)?.complains).toBe(false);
    member.receive(2, complaint);
    expect(viewOf(member)).toBe("in 1");
  });

  test("pitfall 43: does not wait for a request that was executed before it arrived", () => {
    const member = TestMember.woken();
    const request = member.messages.request(3, "x");
    member.decide(1, member.batch([request]));
    member.clearSent().receive(3, { kind: "request", request }).advance(10_000);
    expect(member.sentOf("request"), "it is not forwarded").toEqual([]);
    expect(member.sentOf("status").some(({ complains }) => complains)).toBe(false);
    member.receive(2, complaint);
    expect(viewOf(member)).toBe("in 1");
  });

  test("pitfall 43: stops sending a request that it executed during a view change", () => {
    const member = TestMember.woken();
    const { messages } = member;
    member.propose("x");
    const batch = member.batch([member.sentOf("request")[0]!.request]);
    member.receive(0, messages.viewChange(0, 2));
    member.receive(2, { kind: "decisions", decisions: [messages.decision(1, batch, [0, 2, 3])] });
    expect([viewOf(member), member.texts]).toEqual(["left 2", ["x"]]);
    expect(member.clearSent().advance(10_000).sentOf("request")).toEqual([]);
  });

  test("restarts its timeout after it was suspended itself", () => {
    const member = waiting();
    member.timeMs += 60_000;
    member.wake();
    member.advance(viewChangeTimeoutMs - 20);
    expect(member.sentOf("status").some(({ complains }) => complains)).toBe(false);
  });

  test("keeps waiting for the new view after a pause that its slack covers", () => {
    const member = TestMember.woken({ place: 2 });
    for (const place of [0, 3]) member.receive(place, member.messages.viewChange(place, 2));
    member.slackMs = 2000;
    member.timeMs += 1000;
    member.wake();
    expect(viewOf(member)).toBe("left 2");
  });
});

describe("a member that learns of view changes", () => {
  test("pitfall 45: stays while all of their senders may be faulty, however far or many the views are", () => {
    const member = TestMember.woken();
    for (const later of [1000, 1001, 2000]) member.receive(2, member.messages.viewChange(2, later));
    expect(viewOf(member)).toBe("in 1");
    member.receive(2, member.messages.prepare(2, 1, member.batch("x"), 1_000_000));
    expect(viewOf(member)).toBe("in 1");
  });

  test("joins f + 1 of them, in the lowest of their views", () => {
    const member = TestMember.woken();
    member.receive(2, member.messages.viewChange(2, 1000));
    member.receive(3, member.messages.viewChange(3, 3));
    expect(viewOf(member)).toBe("left 3");
    expect(member.sentOf("viewChange").map((change) => change.view)).toEqual([3]);
  });

  test("ignores a view change with a wrong signature", () => {
    const member = TestMember.woken();
    member.receive(2, member.messages.viewChange(2, 2));
    member.receive(3, member.messages.viewChange(2, 2), {
      ...member.messages.viewChange(3, 2),
      view: view(3),
    });
    expect(viewOf(member)).toBe("in 1");
  });

  test("follows a primary that resigns, but only to the next view", () => {
    const member = TestMember.woken();
    member.receive(0, member.messages.viewChange(0, 3));
    expect(viewOf(member)).toBe("in 1");
    const other = TestMember.woken();
    other.receive(0, other.messages.viewChange(0, 2));
    expect(viewOf(other)).toBe("left 2");
  });
});

describe("a primary that transfers leadership", () => {
  const transfer = (member: TestMember, to?: string): unknown =>
    member.step((core, now, out) => core.transferLeadership(to as AgentId | undefined, now, out));

  test("resigns only in favour of the next view's primary", () => {
    const primary = TestMember.woken({ place: 0 });
    expect(transfer(primary, "m3")).toEqual({ kind: "notReady", agents: ["m3"] });
    expect(viewOf(primary)).toBe("in 1");
    expect(transfer(primary, "m2")).toEqual({ kind: "accepted" });
    expect(viewOf(primary)).toBe("left 2");
  });

  test("keeps leading if the named successor's link is down", () => {
    const primary = TestMember.woken({ place: 0 });
    primary.step((core, now, out) => core.linkChanged("m2" as AgentId, false, now, out));
    expect(transfer(primary, "m2")).toEqual({ kind: "notReady", agents: ["m2"] });
    expect(viewOf(primary)).toBe("in 1");
  });

  test("a backup can't, and neither can the primary of a group of one", () => {
    expect(transfer(TestMember.woken())).toEqual({ kind: "notLeader", leader: "m1" });
    expect(transfer(TestMember.woken({ members: 1, place: 0 }))).toEqual({ kind: "notReady", agents: [] });
  });
});

describe("during a view change", () => {
  /** All members have left for view 2 except its primary. */
  function leftWithQuorum(): TestMember {
    const member = TestMember.woken({ place: 3 });
    for (const place of [0, 2]) member.receive(place, member.messages.viewChange(place, 2));
    expect(viewOf(member)).toBe("left 2");
    return member;
  }

  test("a member waits without a timeout until a quorum has left the old view", () => {
    const member = TestMember.woken({ members: 7, place: 3 });
    for (const place of [0, 1, 2]) member.receive(place, member.messages.viewChange(place, 2));
    member.advance(100_000);
    expect(viewOf(member)).toBe("left 2");
    member.receive(4, member.messages.viewChange(4, 2)).advance(100_000);
    expect(member.core.view).toBe(3);
  });

  test("B15: a liar can't put off the timeout with further view changes", () => {
    const member = leftWithQuorum().advance(1.5 * viewChangeTimeoutMs);
    member.receive(0, member.messages.viewChange(0, 9)).advance(viewChangeTimeoutMs);
    expect(viewOf(member)).toBe("left 3");
  });

  test("B3: a primary that has left its view no longer sends its new-view message", () => {
    const member = TestMember.woken();
    for (const next of [2, 3])
      for (const place of [2, 3]) member.receive(place, member.messages.viewChange(place, next));
    expect(member.sentOf("newView")).toHaveLength(1);
    expect(member.clearSent().receive(0, status()).sentOf("newView")).toEqual([]);
  });

  test("B12: the new primary gets a whole timeout for requests that waited before", () => {
    const member = waiting({ place: 2 }).advance(viewChangeTimeoutMs + 10);
    const changes = [0, 1, 3].map((place) => ({ place, change: member.messages.viewChange(place, 2) }));
    member.receive(1, member.messages.newView(2, changes)).advance(viewChangeTimeoutMs - 1);
    expect([viewOf(member), member.core.complains]).toEqual(["in 2", false]);
  });

  test("pitfall 44: the timeout doubles with every view that executes nothing, up to a limit", () => {
    const member = leftWithQuorum();
    const times: number[] = [];
    // No view can start with this, not even when the member itself is the primary.
    const unproven = [member.messages.prepared(1, member.batch("x"), [0])];
    for (let next = 3; next <= 14; next++) {
      const since = member.timeMs;
      while (member.core.view < next && member.timeMs < since + 100_000) member.advance(10);
      times.push(member.timeMs - since);
      for (const place of [0, 2]) member.receive(place, member.messages.viewChange(place, next, unproven));
    }
    const expected = times.map((_, position) => viewChangeTimeoutMs * 2 ** Math.min(position + 1, 7));
    for (const [position, time] of times.entries()) {
      expect(Math.abs(time - expected[position]!), `${times.join(" ")}`).toBeLessThanOrEqual(20);
    }
  });

  test.each([
    ["keeps its longer timeout while it is young", 0, false],
    ["gets the normal timeout later", 32, true],
  ])("B15: a view that executes requests %s", (_, timeouts, complains) => {
    const member = TestMember.woken({ place: 1 });
    const { messages } = member;
    for (const place of [0, 2]) member.receive(place, messages.viewChange(place, 3));
    const changes = [0, 2, 3].map((place) => ({ place, change: messages.viewChange(place, 3) }));
    member.receive(2, messages.newView(3, changes)).advance(timeouts * viewChangeTimeoutMs);
    member
      .decide(1, member.batch("x", 3), 3)
      .receive(3, { kind: "request", request: messages.request(3, "y") });
    member.clearSent().advance(1.5 * viewChangeTimeoutMs);
    expect([member.texts, member.sentOf("status").some((sent) => sent.complains)]).toEqual([
      ["x"],
      complains,
    ]);
  });

  test("B15: padding restarts the timeout of a waiting request, but does not shorten it", () => {
    const member = TestMember.woken({ place: 1 });
    const { messages } = member;
    const complains = (): boolean => member.sentOf("status").some((sent) => sent.complains);
    for (const place of [0, 2]) member.receive(place, messages.viewChange(place, 3));
    const changes = [0, 2, 3].map((place) => ({ place, change: messages.viewChange(place, 3) }));
    member.receive(2, messages.newView(3, changes)).advance(32 * viewChangeTimeoutMs);
    member
      .receive(3, { kind: "request", request: messages.request(3, "y") })
      .advance(1.5 * viewChangeTimeoutMs);
    member.decide(1, member.batch([messages.request(2, [], 0)], 3), 3).advance(1.5 * viewChangeTimeoutMs);
    expect([member.core.executed, complains()]).toEqual([1, false]);
    member.advance(viewChangeTimeoutMs);
    expect(complains()).toBe(true);
  });

  test("B6: every view change shows what the member has prepared, however many views fail", () => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    const batch = member.batch("x");
    member.receive(0, messages.prePrepare(1, batch)).receive(2, messages.prepare(2, 1, batch));
    for (const next of [2, 3])
      for (const place of [0, 2]) member.receive(place, messages.viewChange(place, next));
    const shown = member.sentOf("viewChange").filter((change) => messages.isChangeOf(3, change));
    const proof = messages.prepared(1, batch, [2, 3]);
    expect(shown.map(({ view: left, prepared }) => [left, prepared])).toEqual([
      [2, [proof]],
      [3, [proof]],
    ]);
  });

  test("B12: requests that are executed meanwhile cause no wait in the next view", () => {
    const member = waiting({ place: 1 });
    const { messages } = member;
    const batch = member.batch([messages.request(3, "x", 1)]);
    for (const place of [0, 2]) member.receive(place, messages.viewChange(place, 3));
    member.receive(2, { kind: "decisions", decisions: [messages.decision(1, batch, [0, 2, 3])] });
    const changes = [0, 2, 3].map((place) => ({ place, change: messages.viewChange(place, 3) }));
    member
      .receive(2, messages.newView(3, changes))
      .clearSent()
      .advance(10 * viewChangeTimeoutMs);
    expect([viewOf(member), member.texts]).toEqual(["in 3", ["x"]]);
    expect(member.sentOf("status").some(({ complains }) => complains)).toBe(false);
  });

  test("pitfall 46: a member resends its view change to members in other views, so that they meet", () => {
    const member = leftWithQuorum();
    member.clearSent().advance(40).receive(1, status());
    expect(member.sentOf("viewChange", 1)).toEqual([member.messages.viewChange(3, 2)]);
  });

  test("pitfall 46: a member that is already in the view sends its new-view message", () => {
    const member = leftWithQuorum();
    const changes = [0, 1, 2].map((place) => ({ place, change: member.messages.viewChange(place, 2) }));
    const newView = member.messages.newView(2, changes);
    member.receive(1, newView);
    expect(viewOf(member)).toBe("in 2");
    member
      .clearSent()
      .advance(40)
      .receive(0, status({ view: view(2), isActive: false }));
    expect(member.sentOf("newView", 0)).toEqual([newView]);
    member.clearSent().restart().settle();
    member.advance(40).receive(0, status({ view: view(1) }));
    expect(member.sentOf("newView", 0), "after a restart, too").toEqual([newView]);
  });

  test("pitfall 47: a decision of a later view makes the member ask for that view, and the new-view message takes it there", () => {
    const member = leftWithQuorum();
    const decision = member.messages.decision(1, member.batch("x", 3), [0, 1, 2], 3);
    member.receive(1, { kind: "decisions", decisions: [decision] });
    expect([viewOf(member), member.texts]).toEqual(["left 3", ["x"]]);
    const changes = [0, 1, 2].map((place) => ({ place, change: member.messages.viewChange(place, 3) }));
    member.receive(2, member.messages.newView(3, changes));
    expect(viewOf(member)).toBe("in 3");
  });

  test("decisions of the old view are executed, and do not end the view change", () => {
    const member = leftWithQuorum();
    const decision = member.messages.decision(1, member.batch("x"), [0, 1, 2]);
    member.receive(1, { kind: "decisions", decisions: [decision] });
    expect([viewOf(member), member.texts]).toEqual(["left 2", ["x"]]);
    expect(member.core.executed).toBe(1 as Sequence);
  });

  test("B15: requests that arrive meanwhile go to the new primary", () => {
    const member = leftWithQuorum();
    member.propose("meanwhile");
    member.settle();
    expect(member.sentOf("request")).toEqual([]);
    const changes = [0, 1, 2].map((place) => ({ place, change: member.messages.viewChange(place, 2) }));
    member.receive(1, member.messages.newView(2, changes));
    expect(member.sentOf("request", 1)).toHaveLength(1);
  });
});
