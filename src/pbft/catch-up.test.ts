/**
 * Goal: a member gets what it lacks from any peer without trusting it, and a group in which all have everything is
 * silent. Method: one real member that is behind its peers, or ahead of them.
 */
import { describe, expect, test } from "vitest";
import { limits, never, type AgentId, type Sequence, type Term } from "../core/index.ts";
import type { Decision } from "./messages.ts";
import { forwardAfterMs, statusMs, TestMember, viewChangeTimeoutMs } from "./test-member.ts";
import { status } from "./test-messages.ts";

const at = (sequence: number): Sequence => sequence as Sequence;

describe("a member that lacks decisions", () => {
  test("asks one peer after the other while it gets no answer", () => {
    const member = TestMember.woken();
    for (const place of member.others) member.receive(place, status({ executed: at(3) }));
    member.clearSent().advance(100 * statusMs);
    const asked = member.sent.flatMap(({ to, message }) => (message.kind === "decisionsRequest" ? [to] : []));
    expect(asked.slice(0, 4)).toEqual(["m3", "m4", "m1", "m3"]);
  });

  test("asks for more as soon as it gets an answer", () => {
    const member = TestMember.woken()
      .receive(2, status({ executed: at(2) }))
      .clearSent();
    const decision = member.messages.decision(1, member.batch("x"), [0, 2, 3]);
    member.receive(2, { kind: "decisions", decisions: [decision] });
    expect(member.sentOf("decisionsRequest", 2)).toEqual([{ kind: "decisionsRequest", after: 1 }]);
  });

  test("B29: fetches no more while its state machine is far behind, also after a restart", () => {
    const member = TestMember.woken({ limits: { uncommittedBytesMax: 1000, applyBytesMax: 400 } });
    const offer = (): void => {
      member.deliver(0, status({ executed: at(100) }));
      for (let count = 0; count < 10; count++) {
        const batch = member.batch("x".repeat(300));
        const decision = member.messages.decision(member.core.executed + 1, batch, [0, 2, 3]);
        member.deliver(0, { kind: "decisions", decisions: [decision] });
        // Its disk keeps up.
        member.timeMs += 10;
        member.wake();
        member.sync();
      }
    };
    offer();
    expect(member.core.executed).toBe(4);
    expect(member.sentOf("decisionsRequest").at(-1)?.after).toBe(3);
    member.restart();
    offer();
    expect(member.core.executed).toBe(4);
    member.settle();
    member.clearSent().advance(10 * statusMs);
    expect(member.sentOf("decisionsRequest").at(-1)?.after).toBe(4);
  });

  test("B29: asks at a checkpoint vote far ahead, unless its state machine is far behind", () => {
    const lowered = { uncommittedBytesMax: 1000, applyBytesMax: 400, checkpointSequences: 16 };
    const asksAfter = (batches: number): boolean => {
      const member = TestMember.woken({ limits: lowered });
      for (let sequence = 1; sequence <= batches; sequence++) {
        const decision = member.messages.decision(sequence, member.batch("x".repeat(300)), [0, 2, 3]);
        member.deliver(0, { kind: "decisions", decisions: [decision] });
        member.timeMs += 10;
        member.wake();
        member.sync();
      }
      member.clearSent().deliver(0, member.messages.checkpoint(0, 16, new Uint8Array(32)));
      return member.sentOf("decisionsRequest").length > 0;
    };
    expect([asksAfter(0), asksAfter(4)]).toEqual([true, false]);
  });

  test("B11: executes only batches that a quorum committed, no matter who sends them", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const batch = member.batch("x");
    const right = messages.decision(1, batch, [0, 2, 3]);
    const [one, ...others] = right.commits;
    const wrong: Record<string, Decision> = {
      "too few": { ...right, commits: others },
      "one of them twice": { ...right, commits: [one!, one!, others[0]!] },
      "another batch": { ...right, batch: member.batch("other") },
      "another view": { ...right, view: 2 as Term },
      "another number": { ...messages.decision(2, batch, [0, 2, 3]), sequence: at(1) },
    };
    for (const [what, decision] of Object.entries(wrong)) {
      // Bypasses the codec, which rejects some of these.
      const message = { kind: "decisions", decisions: [decision] } as const;
      member.step((core, now, out) => core.receive("m1" as AgentId, message, now, out));
      expect(member.core.executed, `${what}`).toBe(0);
    }
    member.receive(3, { kind: "decisions", decisions: [right] });
    expect(member.texts).toEqual(["x"]);
  });
});

describe("a member that is ahead", () => {
  const sent = (member: TestMember): readonly number[] =>
    member.sentOf("decisions", 3).flatMap(({ decisions }) => decisions.map(({ sequence }) => sequence));

  test("sends decisions from memory, each with its proof", () => {
    const member = TestMember.woken().decideThrough(6);
    member.clearSent().receive(3, { kind: "decisionsRequest", after: at(2) });
    expect(sent(member)).toEqual([3, 4, 5, 6]);
    const [first] = member.sentOf("decisions", 3);
    const another = TestMember.woken({ place: 3, messages: member.messages }).decideThrough(2);
    another.receive(1, first!);
    expect(another.texts).toEqual(member.texts);
  });

  test("reads older ones from its journal", () => {
    const member = TestMember.woken().decideThrough(8).stabilize(8).clearSent();
    member.receive(3, { kind: "decisionsRequest", after: at(0) });
    expect(sent(member)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  });

  test("sends the proof of its stable checkpoint after the decision that reaches it", () => {
    const member = TestMember.woken().decideThrough(5).stabilize(4).clearSent();
    member.receive(3, { kind: "decisionsRequest", after: at(4) }, { kind: "decisionsRequest", after: at(3) });
    expect(member.sent.map(({ message }) => message.kind)).toEqual([
      "decisions",
      "decisions",
      "checkpointNews",
    ]);
  });

  test("reads its journal for each peer, one read at a time", () => {
    const member = TestMember.woken().decideThrough(4).stabilize(4).clearSent();
    member.deliver(2, { kind: "decisionsRequest", after: at(3) });
    for (const after of [2, 0]) member.deliver(3, { kind: "decisionsRequest", after: at(after) });
    member.settle();
    member.receive(3, { kind: "decisionsRequest", after: at(1) });
    expect(sent(member)).toEqual([3, 4, 2, 3, 4]);
  });

  test.each([
    ["decisions", limits.decisionsPerMessageMax, 1],
    ["bytes", 1, limits.batchBytesMax / 2],
  ])("sends no more %s than a message may hold", (_, fitting, size) => {
    const member = TestMember.woken({ limits: { checkpointSequences: 64 } });
    const batch = member.batch("x".repeat(size));
    for (let sequence = 1; sequence <= fitting + 1; sequence++)
      member.deliver(0, {
        kind: "decisions",
        decisions: [member.messages.decision(sequence, batch, [0, 2, 3])],
      });
    member.deliver(3, { kind: "decisionsRequest", after: at(0) });
    expect(sent(member)).toHaveLength(fitting);
  });

  test("limits its help, so that a faulty member can't keep it busy", () => {
    const member = TestMember.woken();
    member.receive(0, member.messages.prePrepare(1, member.batch("x")));
    member.clearSent().advance(statusMs);
    for (let time = 0; time < 10; time++) member.receive(3, status());
    expect(member.sent.filter(({ message }) => message.kind === "prepare")).toHaveLength(1);
  });
});

describe("a large batch on a slow link", () => {
  const large = "x".repeat(20_000);
  const sending = (): TestMember => {
    const primary = TestMember.woken({ place: 0 });
    primary.propose(large);
    primary.settle();
    return primary;
  };

  test("is sent again only after a timeout, however often the backup asks", () => {
    const primary = sending();
    const copies = [];
    for (let passed = 0; passed < forwardAfterMs + statusMs; passed += statusMs) {
      copies.push(primary.receive(3, status()).sentOf("prePrepare", 3).length);
      primary.advance(statusMs);
    }
    expect(copies.slice(-2)).toEqual([1, 2]);
  });

  test("is not sent again while later ones are new on the link", () => {
    const primary = sending().advance(forwardAfterMs - 1);
    primary.propose(large);
    primary.advance(1).receive(3, status());
    expect(primary.sentOf("prePrepare", 3).map(({ sequence }) => sequence)).toEqual([1, 2]);
  });

  test("is sent again at once on a new connection", () => {
    const primary = sending();
    primary.step((core, now, out) => core.linkChanged("m4" as AgentId, true, now, out));
    expect(primary.receive(3, status()).sentOf("prePrepare", 3)).toHaveLength(2);
  });

  test("is sent once to a member that asks twice for its decision", () => {
    const member = TestMember.woken();
    const request = { kind: "decisionsRequest", after: at(0) } as const;
    member.decide(1, member.batch(large)).receive(3, request, request).receive(2, request);
    expect([3, 2].map((place) => member.sentOf("decisions", place).length)).toEqual([1, 1]);
  });

  test("is asked of a second peer only after twice the time that the last one took", () => {
    const member = TestMember.woken();
    for (const place of member.others) member.receive(place, status({ executed: at(9) }));
    member.advance(1000).clearSent();
    const decisions = [member.messages.decision(1, member.batch(large), [0, 2, 3])];
    member.receive(2, { kind: "decisions", decisions });
    expect(member.advance(1500).sentOf("decisionsRequest")).toHaveLength(1);
    expect(member.advance(3000).sentOf("decisionsRequest").length).toBeGreaterThan(1);
  });

  test("B24: is not awaited from a peer whose link broke, nor asked of it until it reports again", () => {
    const member = TestMember.woken();
    const askedWithin = (ms: number): Set<string> => {
      const { sent } = member.clearSent().advance(ms);
      return new Set(sent.flatMap(({ to, message }) => (message.kind === "decisionsRequest" ? [to] : [])));
    };
    for (const place of member.others) member.receive(place, status({ executed: at(9) }));
    const decisions = [member.messages.decision(1, member.batch(large), [0, 2, 3])];
    member.advance(15_000).clearSent().receive(2, { kind: "decisions", decisions });
    const { to } = member.sent.find(({ message }) => message.kind === "decisionsRequest")!;
    member.step((core, now, out) => core.linkChanged(to, false, now, out));
    const asked = askedWithin(15_000);
    expect([asked.size, asked.has(to)]).toEqual([2, false]);
    member.receive(member.messages.names.indexOf(to), status({ executed: at(9) }));
    expect(askedWithin(15_000)).toContain(to);
  });

  test.each([
    ["only a liar claimed to have it", [2], false],
    ["the link was down meanwhile", [0, 2, 3], true],
  ])("earns the next peer no time if it came late because %s", (_, ahead, wasDown) => {
    const member = TestMember.woken();
    for (const place of ahead) member.receive(place, status({ executed: at(9) }));
    member.advance(15_000);
    if (wasDown) member.step((core, now, out) => core.linkChanged("m3" as AgentId, true, now, out));
    const decisions = [member.messages.decision(1, member.batch(large), [0, 2, 3])];
    member.receive(2, { kind: "decisions", decisions }).clearSent();
    expect(member.advance(6000).sentOf("decisionsRequest")).not.toEqual([]);
  });
});

describe("a member that waits for another member's request", () => {
  test("broadcasts it when it complains, in case no other member has it", () => {
    const member = TestMember.woken();
    const request = member.messages.request(3, "x");
    member.receive(3, { kind: "request", request }).clearSent();
    member.advance(viewChangeTimeoutMs + statusMs);
    for (const place of member.others)
      expect(member.sentOf("request", place)).toEqual([{ kind: "request", request }]);
  });
});

describe("a member that waits for its own request", () => {
  test("B15: broadcasts it when it complains, even if it has a sequence number, because members that accepted it do not wait", () => {
    const primary = TestMember.woken({ place: 0 });
    primary.propose("x");
    primary.settle();
    const [proposed] = primary.sentOf("prePrepare");
    primary.clearSent().advance(viewChangeTimeoutMs + statusMs);
    for (const place of primary.others)
      expect(primary.sentOf("request", place)).toEqual([
        { kind: "request", request: proposed!.batch.requests[0] },
      ]);
  });

  test("B13: sends it only once its request number is reserved on disk", () => {
    const member = new TestMember();
    member.wake();
    member.propose("x");
    // Nothing is written meanwhile.
    for (let passed = 0; passed <= viewChangeTimeoutMs + statusMs; passed += statusMs) {
      member.timeMs += statusMs;
      member.wake();
    }
    expect(member.sentOf("status").at(-1)).toMatchObject({ complains: true });
    expect(member.sentOf("request")).toEqual([]);
  });
});

describe("when all members have everything", () => {
  test("the group is silent, and no timer runs", () => {
    const member = TestMember.woken().decideThrough(2);
    for (const place of member.others) member.receive(place, status({ executed: at(2) }));
    member.advance(statusMs * 4).clearSent();
    expect(member.core.deadline).toBe(never);
    member.advance(1_000_000);
    expect(member.sent).toEqual([]);
  });

  test("a restored link makes the member broadcast its status", () => {
    const member = TestMember.woken();
    member.step((core, now, out) => core.linkChanged("m3" as AgentId, true, now, out));
    expect(member.sentOf("status").at(-1)).toMatchObject({ asks: true });
    expect(member.sent).toHaveLength(3);
  });
});
