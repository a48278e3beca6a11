/**
 * Goal: requests are executed once, in one order, and answered only when that is certain. Method: one real member,
 * which gets the same request repeatedly in every possible way.
 */
import { describe, expect, test } from "vitest";
import { limits } from "../core/limits.ts";
import { createOutbox, type LogIndex, type Micros, type Sequence, type Term } from "../core/index.ts";
import { stampOf } from "./batches.ts";
import type { Batch, PbftProtocol, Request, Stamp } from "./messages.ts";
import { RequestNumbers } from "./request-numbers.ts";
import { Requests } from "./requests.ts";
import { forwardAfterMs, statusMs, TestMember, viewChangeTimeoutMs } from "./test-member.ts";
import { status } from "./test-messages.ts";

const answered = (member: TestMember): number =>
  member.events.filter(({ kind }) => kind === "readable").length;

describe("a request is executed once", () => {
  test("pitfall 41: B14: even if a primary puts it into two batches, or twice into one", () => {
    const member = TestMember.woken();
    const request = member.messages.request(3, "x");
    member.decide(1, member.batch([request, member.messages.request(2, "y"), request]));
    member.decide(2, member.batch([request, member.messages.request(2, "z")]));
    expect(member.texts).toEqual(["x", "y", "z"]);
  });

  test("pitfall 41: B14: even if it was executed before the last restart", () => {
    const member = TestMember.woken();
    const request = member.messages.request(3, "x");
    member
      .decide(1, member.batch([request]))
      .restart()
      .settle();
    member.decide(2, member.batch([request]));
    expect([member.core.executed, member.texts]).toEqual([2, ["x"]]);
  });

  test("pitfall 42: B14: in any order in which a primary takes the requests of one member", () => {
    const member = TestMember.woken();
    const [older, newer] = [member.messages.request(3, "older"), member.messages.request(3, "newer")];
    member.decide(1, member.batch([newer])).decide(2, member.batch([older]));
    expect(member.texts).toEqual(["newer", "older"]);
  });

  test("pitfall 48: B16: even if a peer sends its decision again and a new view re-proposes it", () => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    const batch = member.batch("x");
    member.decide(1, batch);
    member.receive(2, { kind: "decisions", decisions: [messages.decision(1, batch, [0, 1, 2])] });
    const prepared = [messages.prepared(1, batch, [1, 2])];
    const changes = [0, 1, 2].map((place) => ({ place, change: messages.viewChange(place, 2, prepared) }));
    member.receive(1, messages.newView(2, changes, [batch]), messages.prePrepare(1, batch, 2));
    for (const place of [0, 2]) member.receive(place, messages.prepare(place, 1, batch, 2));
    for (const place of [0, 1, 2]) member.receive(place, messages.commit(place, 1, batch, 2));
    expect([member.core.view, member.core.executed, member.texts]).toEqual([2, 1, ["x"]]);
    expect(
      member.sentOf("commit").map(({ view }) => view),
      "it votes again for members that lack the decision",
    ).toEqual([1, 2]);
  });
});

describe("no answer comes too early", () => {
  test("pitfall 53: a read waits until it is ordered and everything before it is applied", () => {
    const member = TestMember.woken();
    member.read();
    const { request } = member.sentOf("request")[0]!;
    expect(answered(member)).toBe(0);
    member.decide(2, member.batch([request]));
    expect(answered(member), "another request may be ordered first").toBe(0);
    const decision = member.messages.decision(1, member.batch("x"), [0, 2, 3]);
    member.deliver(2, { kind: "decisions", decisions: [decision] });
    expect([member.core.executed, answered(member)], "the state machine lags behind").toEqual([2, 0]);
    member.settle();
    expect([answered(member), member.texts]).toEqual([1, ["x"]]);
  });

  test("pitfall 53: a read does not share a request that was sent before it", () => {
    const member = TestMember.woken();
    const [first, second, third] = [member.read(), member.read(), member.read()];
    expect([second === first, second === third]).toEqual([false, true]);
  });

  test("pitfall 53: reads behind a request that takes long are refused, and never use that request", () => {
    const member = TestMember.woken();
    const refused = (): unknown[] =>
      member.events.flatMap((event) => (event.kind === "readRefused" ? [event.ticket] : []));
    member.read();
    const { request } = member.sentOf("request")[0]!;
    const tickets = [member.read()];
    member.advance(2 * viewChangeTimeoutMs - 1);
    expect(refused(), "a view change has time to finish").toEqual([]);
    member.advance(limits.statusPauseMsMax);
    expect(refused()).toEqual(tickets);
    tickets.push(member.read());
    member.advance(limits.statusPauseMsMax);
    expect(refused(), "for as long as that lasts").toEqual(tickets);

    member.read();
    member.clearSent().decide(1, member.batch([request]));
    expect(answered(member), "only the first read, however slow the link was").toBe(1);
    member.decide(2, member.batch([member.sentOf("request")[0]!.request]));
    expect(answered(member)).toBe(2);
  });

  test("B13: a read before the first wake waits for it, and then gets a reserved request number", () => {
    const member = new TestMember();
    member.read();
    expect([member.records, member.sent]).toEqual([[], []]);
    member.wake();
    member.settle();
    const { request } = member.sentOf("request")[0]!;
    expect(answered(member)).toBe(0);
    member.decide(1, member.batch([request]));
    expect(answered(member)).toBe(1);
  });

  test("pitfall 54: nothing is applied before a quorum has committed it, even if all members accepted it", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch));
    for (const place of [2, 3]) member.receive(place, member.messages.prepare(place, 1, batch));
    member.receive(0, member.messages.commit(0, 1, batch));
    expect([member.core.executed, member.texts]).toEqual([0, []]);
    member.receive(2, member.messages.commit(2, 1, batch));
    expect(member.texts).toEqual(["x"]);
  });
});

/** Unsigned, with that many bytes. */
const sized = (number: number, size = 1): Request => ({
  proposer: 0,
  number,
  commands: new Uint8Array(size),
  signature: new Uint8Array(),
});

test.each<[string, Partial<Batch>, Partial<Stamp>]>([
  ["adds no entry of its own", {}, { opens: false, closes: false }],
  ["opens with a no-op if it sets the clock", { setsClock: true }, { opens: true }],
  ["opens with a no-op in a later view", { view: 3 as Term }, { opens: true, term: 3 as Term }],
  ["turns neither term nor time back", { view: 1 as Term, time: 4 }, { term: 2 as Term, time: 5 }],
  ["gets an entry if all its requests are repeated", { requests: [sized(1)] }, { closes: true }],
  [
    "skips a request that is a window behind any earlier one in it",
    { requests: [limits.requestNumbersMax + 2, 3, 2].map((number) => sized(number)) },
    { repeated: [2] },
  ],
])("B5: a batch before a checkpoint %s", (_, change, expected) => {
  const position = { index: 7 as LogIndex, term: 2 as Term, time: 5 };
  const numbers = new RequestNumbers();
  numbers.add(1);
  const batch = { view: position.term, time: 6, setsClock: false, requests: [sized(2)], ...change };
  expect(stampOf(batch, position, [numbers], true)).toMatchObject(expected);
});

describe("waiting requests", () => {
  test.each([
    ["requests", limits.requestsPerBatchMax, 0],
    ["bytes", 2, limits.batchBytesMax / 2],
  ])("fill a batch up to its limit of %s, and the rest go into the next", (_, fitting, size) => {
    const requests = new Requests(1, limits.uncommittedBytesMax);
    for (let number = 0; number <= fitting; number++)
      requests.enqueue(requests.add(sized(number, size), 0 as Micros));
    expect([1, 2, 3].map(() => requests.takeBatch().length)).toEqual([fitting, 1, 0]);
  });

  test("are limited in number for each member, even if they are empty", () => {
    const requests = new Requests(2, 1);
    for (let number = 0; number < limits.requestNumbersMax / 2; number++)
      requests.add(sized(number, 0), 0 as Micros);
    expect([requests.hasRoom(0, 0), requests.hasRoom(1, 0)]).toEqual([false, true]);
  });

  test("are limited in bytes for each member, until they are executed", () => {
    const member = TestMember.woken({ limits: { uncommittedBytesMax: 1000 } });
    const text = "x".repeat(600);
    const proposed = (): string => member.propose(text).kind;
    expect([proposed(), member.propose("small").kind, proposed()]).toEqual([
      "accepted",
      "accepted",
      "overloaded",
    ]);
    member.decide(1, member.batch([member.sentOf("request")[0]!.request]));
    expect(proposed()).toBe("accepted");
    const [one, other] = [member.messages.request(3, text), member.messages.request(3, text)];
    member.clearSent().receive(3, { kind: "request", request: one }, { kind: "request", request: other });
    expect(member.sentOf("request", 0), "it forwards what it keeps").toEqual([
      { kind: "request", request: one },
    ]);
  });

  test.each([
    ["the limit of batches in flight", 2, 2],
    ["the end of the window (B7)", 8, 8],
  ])("are ordered up to %s", (_, inFlightBatchesMax, last) => {
    const primary = TestMember.woken({ place: 0, limits: { inFlightBatchesMax } });
    for (let count = 0; count <= last; count++) primary.propose("x");
    expect(primary.recordsOf("accepted")).toHaveLength(last);
  });
});

describe("B21: large writes", () => {
  const large = "x".repeat(70_000);

  test.each([
    ["one at a time on a slow link", 2000, 2],
    ["together on a fast link", 10, 4],
  ])("are ordered %s, and the primary sends no copies of those that wait", (_, tookMs, ordered) => {
    const primary = TestMember.woken({ place: 0 });
    const requests = (): Request[] => primary.recordsOf("accepted").flatMap(({ batch }) => batch.requests);
    for (let count = 0; count < 4; count++) primary.propose(large);
    expect(requests()).toHaveLength(1);
    primary.timeMs += tookMs;
    primary.decide(1, primary.recordsOf("accepted")[0]!.batch).advance(forwardAfterMs);
    expect([requests().length, primary.sentOf("request").length]).toEqual([ordered, 0]);
  });

  test("B23: share a batch or a request only as far as the link carries it within the first timeout", () => {
    const primary = TestMember.woken({ place: 0 });
    const batches = (): Batch[] => primary.recordsOf("accepted").map(({ batch }) => batch);
    for (let count = 0; count < 4; count++) primary.propose(large);
    primary.timeMs += forwardAfterMs;
    primary.decide(1, batches()[0]!).propose(large, large);
    expect(batches().map(({ requests }) => requests.length)).toEqual([1, 1, 1, 1, 1, 1]);
  });

  test("B25: go to the primary in their order, and not on the connection of the votes", () => {
    const { core, messages, now } = TestMember.woken();
    const out = createOutbox<PbftProtocol>();
    for (const text of [large, "small"]) core.propose([messages.request(1, text).commands], now, out);
    expect(out.sends.toArray().map(({ channel }) => channel)).toEqual(["bulk", "bulk"]);
  });

  test("share a request only once the link has proven fast, and only the oldest late one is broadcast", () => {
    const member = TestMember.woken();
    expect(member.propose(large, "small", large)).toEqual({ kind: "accepted", count: 3 });
    expect(member.sentOf("request", 0)).toHaveLength(2);
    expect(member.advance(forwardAfterMs).sentOf("request", 2)).toHaveLength(1);
    member.decide(1, member.batch([member.sentOf("request")[0]!.request]));
    member.clearSent().propose(large);
    member.decide(2, member.batch([member.sentOf("request")[0]!.request]));
    member.clearSent().propose(large, large);
    expect(member.sentOf("request", 0)).toHaveLength(1);
  });

  test.each([
    ["later if the oldest is executed", 0, false],
    ["no later if a newer one is executed", 1, true],
  ])("B26: are broadcast %s", (_, position, isBroadcast) => {
    const member = TestMember.woken();
    for (let count = 0; count < 3; count++) member.propose(large);
    const { request } = member.advance(forwardAfterMs / 2).sentOf("request")[position]!;
    member.decide(1, member.batch([request])).advance(forwardAfterMs / 2);
    expect(member.sentOf("request", 2).length > 0).toBe(isBroadcast);
    expect(member.advance(forwardAfterMs / 2).sentOf("request", 2)).toHaveLength(1);
  });

  test("are all refused if only some of their requests have room", () => {
    const member = TestMember.woken();
    for (let count = 1; count < limits.requestNumbersMax / 2; count++) member.propose("small");
    expect(member.propose(large, large).kind).toBe("overloaded");
    expect(member.propose(large).kind).toBe("accepted");
  });
});

describe("a member that has left its view alone", () => {
  function alone(): TestMember {
    const member = TestMember.woken();
    member.propose("first");
    member.advance(viewChangeTimeoutMs).receive(2, status({ complains: true }));
    expect(member.core.role).toBe("candidate");
    return member;
  }
  function learnDecision(member: TestMember): TestMember {
    const decisions = [member.messages.decision(1, member.batch("other"), [0, 2, 3])];
    return member.advance(1).clearSent().receive(2, { kind: "decisions", decisions });
  }

  test("B27: sends its requests to that view's primary at once", () => {
    const member = learnDecision(alone());
    member.propose("second");
    expect(member.sentOf("request", 0)).toHaveLength(1);
  });

  test("B27: sends the requests that it has held back, once it sees that the others go on", () => {
    const member = alone().clearSent();
    for (let count = 0; count < 20; count++) member.propose("held");
    expect(member.sentOf("request")).toEqual([]);
    expect(learnDecision(member).sentOf("request", 0)).toHaveLength(20);
  });

  test.each([
    [[0, 2, 3], 1],
    [[0, 2], 0],
  ])("B33: asks soon for a decision, however long it was idle: commits of %j", (places, asks) => {
    const member = alone().advance(60_000);
    while (member.sentOf("status").length > 0) member.clearSent().advance(statusMs);
    const batch = member.batch("other");
    for (const place of places) member.receive(place, member.messages.commit(place, 1, batch));
    expect(member.advance(statusMs).sentOf("status", 0)).toHaveLength(asks);
    // The answers show who has the decision. It asks that member with its next status.
    member.receive(2, status({ executed: 1 as Sequence })).advance(2 * statusMs);
    expect(member.sentOf("decisionsRequest", 2)).toHaveLength(asks);
  });

  test("B33: does not ask for a copy at each new decision, while an answer may be on its way", () => {
    const member = alone();
    for (const place of [0, 2]) member.receive(place, status({ executed: 1 as Sequence }));
    member.advance(60_000).clearSent();
    for (let sequence = 1; sequence <= 4; sequence++) {
      const batch = member.batch("other");
      for (const place of [0, 2, 3]) member.receive(place, member.messages.commit(place, sequence, batch));
      member.advance(statusMs);
    }
    expect(member.sentOf("decisionsRequest").length).toBeLessThanOrEqual(1);
  });
});

test("a primary orders the reads that have gathered as soon as the read before them is executed", () => {
  const primary = TestMember.woken({ place: 0 });
  primary.read();
  primary.read();
  const decision = primary.messages.decision(1, primary.recordsOf("accepted")[0]!.batch, [1, 2, 3]);
  primary.deliver(1, { kind: "decisions", decisions: [decision] });
  expect(primary.recordsOf("accepted")).toHaveLength(2);
});
