/**
 * Goal: a member never sends anything that a crash could make untrue. Method: one real member with a disk that the test
 * controls. Power fails after every single record, and we compare its messages after the restart with those sent
 * before.
 */
import { describe, expect, test, vi } from "vitest";
import { logIndex, type Sequence, type Term } from "../core/index.ts";
import { PbftState } from "./state.ts";
import { TestMember } from "./test-member.ts";
import { promisesOf } from "./test-promises.ts";
import { MessageFactory, status } from "./test-messages.ts";

/** A member without any data asks for help. */
function askFor(member: TestMember): void {
  member.advance(statusPause);
  member.receive(member.others.at(-1)!, status({ asks: true, view: 1 as Term }));
}
const statusPause = 40;

/** A backup gets two batches, one of which is decided, and then a view change. */
function aBackupsLife(member: TestMember): void {
  const { messages } = member;
  const [one, two] = [member.batch("one"), member.batch("two")];
  member.deliver(0, messages.prePrepare(1, one));
  member.deliver(0, messages.prePrepare(2, two));
  for (const place of [2, 3]) member.deliver(place, messages.prepare(place, 1, one));
  for (const place of [2, 3]) member.deliver(place, messages.prepare(place, 2, two));
  for (const place of [0, 2, 3]) member.deliver(place, messages.commit(place, 1, one));
  for (const place of [2, 3]) member.deliver(place, messages.viewChange(place, 2));
}

function aPrimarysLife(member: TestMember): void {
  const { messages } = member;
  member.propose("one");
  member.propose("two");
  for (const [position, { batch }] of member.recordsOf("accepted").entries()) {
    for (const place of [2, 3]) member.deliver(place, messages.prepare(place, position + 1, batch));
    for (const place of [1, 2, 3]) member.deliver(place, messages.commit(place, position + 1, batch));
  }
}

describe.each([
  { who: "a backup", place: 1, live: aBackupsLife },
  { who: "a primary", place: 0, live: aPrimarysLife },
])("$who", ({ place, live }) => {
  test("B2, B3: sends the same messages after a crash, whatever was on disk by then", () => {
    const records = recordsOfWhole(place, live);
    for (let durable = 2; durable <= records; durable++) {
      const member = TestMember.woken({ place });
      liveWith(member, live, durable);
      const before = promisesOf(member);
      member.clearSent().restart().settle();
      askFor(member);
      promisesOf(member, before);
      // More requests in the same view.
      const other = member.batch("other");
      if (place !== 0)
        member.receive(0, member.messages.prePrepare(1, other), member.messages.prePrepare(2, other));
      else member.propose("other");
      member.settle();
      promisesOf(member, before);
    }
  });
});

/** The number of records written without a crash. */
function recordsOfWhole(place: number, live: (member: TestMember) => void): number {
  const member = TestMember.woken({ place });
  live(member);
  member.settle();
  live(member);
  member.settle();
  expect(member.records.length).toBeGreaterThan(4);
  return member.records.length;
}

/** Runs the scenario three times. Only the first `durable` records reach the disk. */
function liveWith(member: TestMember, live: (member: TestMember) => void, durable: number): void {
  for (let time = 0; time < 3; time++) {
    live(member);
    member.sync(Math.min(durable, member.records.length));
  }
}

describe("before a message leaves", () => {
  test("pitfall 40: B4: a commit waits until its prepared record is on disk, so that a later view re-proposes the batch even after a crash", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const batch = member.batch("x");
    member.receive(0, messages.prePrepare(1, batch));
    member.deliver(2, messages.prepare(2, 1, batch));
    expect(member.sentOf("commit")).toEqual([]);
    member.sync();
    expect(member.sentOf("commit")).toHaveLength(1);
    member.restart().settle();
    for (const place of [2, 3]) member.receive(place, messages.viewChange(place, 2));
    expect(member.sentOf("viewChange")[0]?.prepared).toEqual([messages.prepared(1, batch, [1, 2])]);
  });

  test("a vote that is not on disk was not sent, so the member may vote differently after a crash", () => {
    const member = TestMember.woken();
    member.deliver(0, member.messages.prePrepare(1, member.batch("one")));
    member.restart().settle();
    expect(member.sentOf("prepare")).toEqual([]);
    const other = member.batch("other");
    member.receive(0, member.messages.prePrepare(1, other));
    expect(member.sentOf("prepare")[0]?.digest).toEqual(member.messages.digests.ofBatch(other));
  });
});

describe("after a restart", () => {
  test("votes are resent in the same bytes to a member that lacks them", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch)).receive(2, member.messages.prepare(2, 1, batch));
    const [prepare, commit] = [member.sentOf("prepare"), member.sentOf("commit")];
    expect([prepare, commit].map(({ length }) => length)).toEqual([1, 1]);
    member.clearSent().restart().settle();
    askFor(member);
    expect([member.sentOf("prepare"), member.sentOf("commit")]).toEqual([prepare, commit]);
  });

  test("a member's own votes still count towards a quorum", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch)).restart().settle();
    member.receive(2, member.messages.prepare(2, 1, batch));
    expect(member.sentOf("commit"), "one other, the primary, and itself").toHaveLength(1);
    member.clearSent().restart().settle();
    for (const place of [0, 2]) member.receive(place, member.messages.commit(place, 1, batch));
    expect(member.texts).toEqual(["x"]);
  });

  test("S32: a group that replaces another one starts after the given index", () => {
    const startsBehind = logIndex(1_800_000_000_000_000);
    const member = TestMember.woken({ members: 1, place: 0, startsBehind });
    const bounds = (): object => {
      const { first, last, applied } = member.core.status();
      return { first, last, applied };
    };
    expect(bounds()).toEqual({ first: startsBehind + 1, last: startsBehind, applied: startsBehind });
    member.propose("x");
    member.settle();
    const after = bounds();
    expect(after).toMatchObject({ first: startsBehind + 1 });
    expect(member.core.status().last).toBeGreaterThan(startsBehind);
    member.restart().settle();
    // And a no-op that starts its clock (B31).
    expect(bounds()).toEqual({ ...after, last: startsBehind + 3, applied: startsBehind + 3 });
    expect(member.texts).toEqual(["x"]);
  });

  test("a group of one decides the batches that it had accepted", () => {
    const member = TestMember.woken({ members: 1, place: 0 });
    member.propose("x");
    member.sync(member.records.findIndex(({ kind }) => kind === "accepted") + 1);
    expect(member.core.executed).toBe(0);
    member.restart().settle();
    expect(member.texts).toEqual(["x"]);
  });

  test("a primary continues after the sequence numbers that it has assigned", () => {
    const member = TestMember.woken({ place: 0 });
    member.propose("one");
    member.settle();
    member.clearSent().restart().settle();
    member.propose("two");
    member.settle();
    const numbers = member.sentOf("prePrepare").map(({ sequence }) => sequence);
    expect(numbers).toContain(2);
  });

  test("pitfall 39: a batch without requests is remembered, so that the next one gets the next number", () => {
    const member = TestMember.woken();
    const empty = { view: 0 as Term, time: 0, setsClock: false, requests: [] };
    const decision = member.messages.decision(1, empty, [0, 2, 3]);
    member.receive(0, { kind: "decisions", decisions: [decision] });
    expect(member.core.executed).toBe(1);
    member.restart().settle();
    expect(member.core.executed).toBe(1 as Sequence);
    member.decide(2, member.batch("x"));
    member.settle();
    expect(member.texts).toEqual(["x"]);
    // Neither batch was executed twice.
    expect(member.records.filter(({ kind }) => kind === "executed")).toHaveLength(2);
  });

  test("B13: no request number is used twice, even if the request itself never reached the disk", () => {
    const member = TestMember.woken();
    member.propose("one");
    const [first] = member.sentOf("request");
    member.restart().settle();
    member.clearSent();
    member.propose("two");
    expect(member.sentOf("request")[0]!.request.number).toBeGreaterThan(first!.request.number);
  });

  test("B13: a member that runs out of request numbers reserves more, and sends each request once", () => {
    const begin = vi.spyOn(PbftState.prototype, "begin");
    const member = TestMember.woken();
    const state = begin.mock.contexts[0] as PbftState;
    begin.mockRestore();
    // Skips a million requests.
    const last = (state.nextNumber = state.numbersDurable);
    const sent = (): number[] => member.sentOf("request").map(({ request }) => request.number);
    for (const text of ["one", "two"]) member.propose(text);
    expect(sent()).toEqual([last]);
    member.settle();
    expect(sent()).toEqual([last, last + 1]);
  });

  test("B13: no request number is used before it is reserved on disk", () => {
    const member = new TestMember();
    member.wake();
    member.propose("one");
    expect(member.sentOf("request")).toEqual([]);
    member.settle();
    expect(member.sentOf("request")).toHaveLength(1);
  });

  test("B16: the state machine gets all entries once more, from the start or after its snapshot", () => {
    const member = TestMember.woken();
    member.decideThrough(3).restart().settle();
    expect(member.texts).toEqual(["at 1", "at 2", "at 3"]);
    member.decideThrough(4).stabilize(4).takeSnapshot();
    member.certifySnapshot().decideThrough(6).restart();
    expect(member.texts).toEqual(["at 1", "at 2", "at 3", "at 4"]);
    member.settle();
    expect(member.texts).toEqual(["at 1", "at 2", "at 3", "at 4", "at 5", "at 6"]);
  });
});

test("B30: a member whose disk hangs gathers only a few large batches, and continues afterwards", () => {
  const member = TestMember.woken({ limits: { uncommittedBytesMax: 1000 } });
  const decideNext = (): void => {
    const batch = member.batch("x".repeat(300));
    const decision = member.messages.decision(member.core.executed + 1, batch, [0, 2, 3]);
    member.deliver(0, { kind: "decisions", decisions: [decision] });
    member.applyNext();
  };
  for (let count = 0; count < 10; count++) decideNext();
  expect(member.core.executed).toBe(3);
  member.settle();
  decideNext();
  expect(member.core.executed).toBe(4);
});

test("a member whose disk hangs does not gather records without end, and continues afterwards", () => {
  const member = TestMember.woken();
  const decideNext = (): void => {
    const decision = member.messages.decision(member.core.executed + 1, member.batch("x"), [0, 2, 3]);
    member.deliver(0, { kind: "decisions", decisions: [decision] });
  };
  for (let count = 0; count < 1200; count++) decideNext();
  const { executed } = member.core;
  expect(executed).toBeLessThan(1100);
  member.sync();
  decideNext();
  expect(member.core.executed).toBe(executed + 1);
});

test("B28: a member does not restart with other members", () => {
  for (const count of [3, 5]) {
    const member = TestMember.woken().decideThrough(4).stabilize(4);
    member.messages = new MessageFactory(count);
    const foreign = expect.objectContaining({ code: "DATA_FOREIGN" }) as Error;
    expect(() => member.restart(1)).toThrow(foreign);
    // Without decisions, the stable checkpoint tells.
    member.records = member.records.filter(({ kind }) => kind !== "executed");
    member.durable = member.records.length;
    expect(() => member.restart(1)).toThrow(foreign);
  }
});
