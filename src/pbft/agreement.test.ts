/**
 * Goal: a batch is decided exactly if a quorum agreed on it. Method: one real member; the test sends valid and invalid
 * messages as its peers.
 */
import { describe, expect, test } from "vitest";
import { encodeCommand, type GroupName } from "../core/index.ts";
import { nullBatch } from "./batches.ts";
import type { Batch, PrePrepare } from "./messages.ts";
import { TestMember } from "./test-member.ts";
import { command, MessageFactory } from "./test-messages.ts";

const quorums = [1, 2, 2, 3, 4, 4, 5];
const bySize = quorums.map((quorum, position) => ({ members: position + 1, quorum }));
const several = bySize.slice(1);

const hasCommitted = (member: TestMember): boolean => member.sentOf("commit").length > 0;

describe("the path of a batch", () => {
  test("the primary gives a request its sequence number and broadcasts the batch", () => {
    const primary = TestMember.woken({ place: 0 });
    primary.propose("x", "y");
    expect(primary.sentOf("prePrepare"), "not before the batch is on its disk").toEqual([]);
    primary.settle();
    const [proposed] = primary.sentOf("prePrepare");
    expect(proposed).toMatchObject({ view: 1, sequence: 1, batch: { requests: [{ proposer: 0 }] } });
    expect(primary.sent.map(({ to }) => to)).toEqual(["m2", "m3", "m4"]);
    expect(primary.sentOf("prepare"), "its pre-prepare is its vote").toEqual([]);
  });

  test("the primary does the same with a request of another member", () => {
    const primary = TestMember.woken({ place: 0 });
    const request = primary.messages.request(2, "x");
    primary.receive(2, { kind: "request", request });
    expect(primary.sentOf("prePrepare")[0]?.batch.requests).toEqual([request]);
  });

  test.each(several)(
    "B4: of $members members a batch is prepared with $quorum, of which one is the primary",
    ({ members, quorum }) => {
      const member = TestMember.woken({ members });
      const batch = member.batch("x");
      member.receive(0, member.messages.prePrepare(1, batch));
      let said = 2;
      for (const place of member.others.slice(1)) {
        expect(hasCommitted(member)).toBe(said >= quorum);
        member.receive(place, member.messages.prepare(place, 1, batch));
        said += 1;
      }
      expect(hasCommitted(member)).toBe(true);
    },
  );

  test.each(several)("B11: of $members members any $quorum commits decide it", ({ members, quorum }) => {
    const member = TestMember.woken({ members });
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch));
    // Without a prepare, this member sends no commit, unless its own prepare suffices in a small group.
    let said = hasCommitted(member) ? 1 : 0;
    for (const place of member.others) {
      expect(member.core.executed).toBe(said >= quorum ? 1 : 0);
      member.receive(place, member.messages.commit(place, 1, batch));
      said += 1;
    }
    expect(member.texts).toEqual(said >= quorum ? ["x"] : []);
  });

  test("a group of one decides as soon as the batch is on disk, and not before", () => {
    const member = TestMember.woken({ members: 1, place: 0 });
    member.propose("x");
    expect(member.core.executed).toBe(0);
    member.settle();
    expect(member.texts).toEqual(["x"]);
    expect(member.sent).toEqual([]);
  });

  test("B5: a batch that is decided early waits for the ones before it", () => {
    const member = TestMember.woken();
    const [first, second] = [member.batch("first"), member.batch("second")];
    member.decide(2, second);
    expect([member.core.executed, member.texts]).toEqual([0, []]);
    member.decide(1, first);
    expect([member.core.executed, member.texts]).toEqual([2, ["first", "second"]]);
  });

  test("votes that arrive before the proposal count once it arrives", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    for (const place of [2, 3]) {
      member.receive(
        place,
        member.messages.prepare(place, 1, batch),
        member.messages.commit(place, 1, batch),
      );
    }
    expect(hasCommitted(member)).toBe(false);
    member.receive(0, member.messages.prePrepare(1, batch));
    expect(hasCommitted(member)).toBe(true);
    expect(member.texts, "two peers and this member are a quorum").toEqual(["x"]);
  });
});

describe("a vote counts", () => {
  test("once for each member, even if it arrives several times", () => {
    const member = TestMember.woken({ members: 5 });
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch));
    for (let time = 0; time < 5; time++) member.receive(2, member.messages.prepare(2, 1, batch));
    expect(hasCommitted(member)).toBe(false);
    for (let time = 0; time < 5; time++) member.receive(2, member.messages.commit(2, 1, batch));
    expect(member.core.executed).toBe(0);
  });

  test("B4: not if it is a prepare of the primary, whose vote is the pre-prepare", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch), member.messages.prepare(0, 1, batch));
    expect(hasCommitted(member)).toBe(false);
    member.receive(2, member.messages.prepare(2, 1, batch));
    expect(hasCommitted(member)).toBe(true);
  });

  test("pitfall 33: B11: only for its batch, not for another one with the same number", () => {
    const member = TestMember.woken();
    const [one, other] = [member.batch("one"), member.batch("other")];
    member.receive(0, member.messages.prePrepare(1, one));
    member.receive(2, member.messages.prepare(2, 1, other));
    expect(hasCommitted(member), "prepares for another batch").toBe(false);
    member.receive(0, member.messages.commit(0, 1, one));
    member.receive(2, member.messages.commit(2, 1, other));
    member.receive(3, member.messages.commit(3, 1, one));
    expect(member.core.executed, "commits for two batches").toBe(0);
    member.receive(2, member.messages.prepare(2, 1, one));
    expect(hasCommitted(member), "of two votes for one view, the first counts").toBe(false);
  });

  test("only for its view, not for the same batch in another view", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch));
    member.receive(0, member.messages.commit(0, 1, batch, 1));
    member.receive(2, member.messages.commit(2, 1, batch, 5));
    member.receive(3, member.messages.commit(3, 1, batch, 1));
    expect(member.core.executed).toBe(0);
  });

  test.each([
    ["batch", 1],
    ["view", 2],
  ])("B15: although the first member commits for another %s", (_, view) => {
    const member = TestMember.woken();
    const { messages } = member;
    const batch = member.batch("x");
    member.receive(
      0,
      messages.prePrepare(1, batch),
      messages.commit(0, 1, view === 1 ? member.batch("other") : batch, view),
    );
    for (const place of [2, 3])
      member.receive(place, messages.prepare(place, 1, batch), messages.commit(place, 1, batch));
    expect(member.texts).toEqual(["x"]);
  });

  test("although a forged one came before it, and one of an earlier view after it", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const batch = member.batch("x");
    member.receive(0, messages.prePrepare(1, batch));
    member.receive(
      2,
      messages.commit(3, 1, batch, 2),
      messages.commit(2, 1, batch, 2),
      messages.commit(2, 1, batch),
    );
    for (const place of [0, 3]) member.receive(place, messages.commit(place, 1, batch, 2));
    expect(member.texts).toEqual(["x"]);
  });

  test("only if its sender signed it", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch));
    // Signed with another member's key.
    member.receive(3, member.messages.prepare(2, 1, batch));
    expect(hasCommitted(member)).toBe(false);
    member.receive(3, member.messages.prepare(3, 1, batch));
    expect(hasCommitted(member), "a forged vote does not block the real one").toBe(true);
  });

  test("B9: only in the group, and as the kind of message, that it was signed for", () => {
    const member = TestMember.woken();
    const elsewhere = new MessageFactory(4, "other" as GroupName);
    const batch = member.batch("x");
    member.receive(0, elsewhere.prePrepare(1, batch));
    expect(member.sentOf("prepare"), "a proposal in another group").toEqual([]);
    member.receive(0, member.messages.prePrepare(1, batch));
    member.receive(2, elsewhere.prepare(2, 1, batch));
    member.receive(3, { ...member.messages.commit(3, 1, batch), kind: "prepare" });
    expect(hasCommitted(member)).toBe(false);
  });
});

describe("a member accepts", () => {
  test("B2: one batch for a number in a view, even if the primary signs others", () => {
    const member = TestMember.woken();
    const [one, other] = [member.batch("one"), member.batch("other")];
    member.receive(0, member.messages.prePrepare(1, one), member.messages.prePrepare(1, other));
    expect(member.sentOf("prepare").map(({ digest }) => digest)).toEqual([
      member.messages.digests.ofBatch(one),
    ]);
    expect(member.recordsOf("accepted")).toHaveLength(1);
  });

  test("B2: only the decided batch for a number that it has executed", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const batch = member.batch("x");
    member.receive(2, { kind: "decisions", decisions: [messages.decision(1, batch, [0, 2, 3])] });
    member.receive(0, messages.prePrepare(1, member.batch("other")), messages.prePrepare(1, batch));
    expect(member.sentOf("prepare")).toEqual([messages.prepare(1, 1, batch)]);
  });

  test("nothing from an agent that is no other member, and nothing before its first wake", () => {
    for (const [member, from] of [
      [TestMember.woken(), 4],
      [TestMember.woken(), 1],
      [new TestMember(), 0],
    ] as const) {
      member.receive(from, member.messages.prePrepare(1, member.batch("x")));
      expect(member.recordsOf("accepted")).toEqual([]);
    }
  });

  test("a pre-prepare that another member forwards", () => {
    const member = TestMember.woken();
    member.receive(3, member.messages.prePrepare(1, member.batch("x")));
    expect(member.sentOf("prepare")).toHaveLength(1);
  });

  const refused: Record<string, (member: TestMember) => PrePrepare> = {
    "of another view": (member) => member.messages.prePrepare(1, member.batch("x", 5), 5),
    "that was first proposed in another view": (member) =>
      member.messages.prePrepare(1, { ...member.batch("x"), view: 0 as Batch["view"] }),
    "before the window": (member) => member.messages.prePrepare(0, member.batch("x")),
    "beyond the window": (member) => member.messages.prePrepare(9, member.batch("x")),
    "signed by another member": (member) => {
      const { messages } = member;
      const batch = member.batch("x");
      const signature = messages.sign(2, "prePrepare", 1, 1, messages.digests.ofBatch(batch));
      return { ...messages.prePrepare(1, batch), signature };
    },
    "with a request of no member": (member) =>
      member.messages.prePrepare(1, member.batch([{ ...member.messages.request(2, "x"), proposer: 4 }])),
    "with other commands under the number and signature of a waiting request": (member) => {
      const request = member.messages.request(2, "x");
      member.receive(2, { kind: "request", request });
      return member.messages.prePrepare(1, member.batch([{ ...request, commands: command("forged") }]));
    },
    "without requests": (member) => member.messages.prePrepare(1, member.batch([])),
    "that is null, if the view re-proposes nothing": (member) => member.messages.prePrepare(1, nullBatch),
    "from ten seconds ahead": (member) =>
      member.messages.prePrepare(1, { ...member.batch("x"), time: member.now.wall + 10_000_001 }),
    "from ten seconds ago": (member) =>
      member.messages.prePrepare(1, { ...member.batch("x"), time: member.now.wall - 10_000_001 }),
  };
  test.each(Object.entries(refused))("no batch %s", (_, make) => {
    const member = TestMember.woken();
    member.receive(0, make(member));
    expect(member.sentOf("prepare")).toEqual([]);
    member.receive(0, member.messages.prePrepare(1, member.batch("right")));
    expect(member.sentOf("prepare"), "it still accepts a valid batch").toHaveLength(1);
  });

  test("B22: a batch that took over ten seconds only if all its requests have waited here since then", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const [known, later] = [messages.request(2, "known"), messages.request(3, "later")];
    const { time } = member.receive(2, { kind: "request", request: known }).batch([known]);
    member.timeMs += 15_000;
    member.receive(3, { kind: "request", request: later });
    const batches = [
      { ...member.batch([known]), time: time - 10_000_001 },
      { ...member.batch([known, later]), time },
      { ...member.batch([known, messages.request(0, "unknown")]), time },
      { ...member.batch([messages.request(2, "other", known.number)]), time },
      { ...member.batch([known]), time },
    ];
    for (const [before, batch] of batches.entries())
      member.receive(0, messages.prePrepare(before + 1, batch));
    expect(member.sentOf("prepare").map(({ sequence }) => sequence)).toEqual([5]);
  });

  test("pitfall 52: no request that its proposer did not sign, as a backup or as the primary", () => {
    const [member, primary] = [TestMember.woken(), TestMember.woken({ place: 0 })];
    const forged = { ...member.messages.request(2, "x"), signature: new Uint8Array(64) };
    member.receive(0, member.messages.prePrepare(1, member.batch([forged])));
    expect(member.sentOf("prepare")).toEqual([]);
    primary.receive(2, { kind: "request", request: forged });
    expect(primary.sentOf("prePrepare")).toEqual([]);
  });

  test("no entry that clients may not propose, even with a valid signature", () => {
    const member = TestMember.woken();
    for (const kind of ["members", "forcedMembers", "noop", "checkpoint"] as const) {
      const commands = encodeCommand({ kind, session: 0, sequence: 0, unsettled: 0 }, new Uint8Array(3));
      const request = { proposer: 2, number: 1, commands, signature: new Uint8Array() };
      const digest = member.messages.digests.ofRequest(request);
      const signature = member.messages.sign(2, "request", 2, 1, digest);
      member.receive(0, member.messages.prePrepare(1, member.batch([{ ...request, signature }])));
      expect({ kind, said: member.sentOf("prepare") }).toEqual({ kind, said: [] });
    }
  });
});
