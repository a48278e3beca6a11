/**
 * Goal: members that contradict themselves are detected, and no correct member is ever accused. Method: one real member
 * receives contradicting messages; then histories with more than f faulty members and two decisions for one number.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { byzantineQuorum, concatBytes, MalformedError, type Term } from "../core/index.ts";
import {
  decodeEvidence,
  encodeEvidence,
  isProof,
  type VerificationContext,
  type Evidence,
  type SignedStatement,
} from "./evidence.ts";
import type { Batch, Decision, NewView, ReplicaIndex, SignedViewChange } from "./messages.ts";
import { groupDigest } from "./statements.ts";
import { TestMember, type AnyMessage } from "./test-member.ts";
import { cluster, group, MessageFactory } from "./test-messages.ts";

const contextOf = ({ names, secrets }: MessageFactory): VerificationContext => {
  const cryptography = secrets.of(names[0]!);
  const { members } = secrets;
  return { group: groupDigest(cryptography, cluster, group, members), members, cryptography };
};

/**
 * Finds the faulty members after two different batches were decided for one number, which takes more than f of them.
 * With at most 2f, this proves at least f + 1 guilty. `digestOf`: the digest of a decision's batch. `began`: the
 * new-view messages of the views between the two decisions.
 */
function findLiars(
  context: VerificationContext,
  decisions: readonly [Decision, Decision],
  digestOf: (decision: Decision) => Uint8Array,
  began: readonly NewView[],
): readonly Evidence[] {
  const [first, last] = decisions.toSorted((one, other) => one.view - other.view) as [Decision, Decision];
  const statementsOf = (decision: Decision): Map<ReplicaIndex, SignedStatement> => {
    const { sequence, commits } = decision;
    const digest = digestOf(decision);
    return new Map(commits.map(({ place, signature }) => [place, { sequence, digest, signature }]));
  };
  const before = statementsOf(first);
  const found: Evidence[] = [];
  if (first.view === last.view) {
    for (const [place, signed] of statementsOf(last)) {
      const other = before.get(place);
      if (other !== undefined)
        found.push({
          kind: "twoWords",
          place,
          said: "commit",
          view: first.view,
          statements: [other, signed],
        });
    }
  }
  for (const { changes } of began) {
    for (const { place, change } of changes) {
      const commit = before.get(place);
      if (commit !== undefined) found.push({ kind: "forgotten", place, view: first.view, commit, change });
    }
  }
  const proven = found.filter((evidence) => isProof(context, evidence));
  return proven.filter(({ place }, at) => proven.findIndex((earlier) => earlier.place === place) === at);
}

/** The members that it reports, with the evidence. */
function accusedBy(member: TestMember): readonly ReplicaIndex[] {
  return member.events.flatMap((event) => {
    if (event.kind !== "lied") return [];
    const evidence = decodeEvidence(event.evidence);
    expect(isProof(contextOf(member.messages), evidence)).toBe(true);
    expect(member.messages.names[evidence.place]).toBe(event.accused);
    return [evidence.place];
  });
}

describe("a member reports", () => {
  type Heard = readonly (readonly [from: ReplicaIndex, message: AnyMessage])[];
  const lies: Record<
    string,
    { liar: ReplicaIndex; heard: (messages: MessageFactory, one: Batch, other: Batch) => Heard }
  > = {
    "a primary that proposes two batches for one number": {
      liar: 0,
      heard: (messages, one, other) => [
        [0, messages.prePrepare(1, one)],
        [0, messages.prePrepare(1, other)],
      ],
    },
    "a primary that sent another batch to a member, which forwards it": {
      liar: 0,
      heard: (messages, one, other) => [
        [0, messages.prePrepare(1, one)],
        [3, messages.prePrepare(1, other)],
      ],
    },
    "a member that prepares two batches for one number": {
      liar: 2,
      heard: (messages, one, other) => [
        [2, messages.prepare(2, 1, one)],
        [2, messages.prepare(2, 1, other)],
      ],
    },
    "a member that commits two batches for one number": {
      liar: 2,
      heard: (messages, one, other) => [
        [2, messages.commit(2, 1, one)],
        [2, messages.commit(2, 1, other)],
      ],
    },
  };
  test.each(Object.entries(lies))("%s", (_, { liar, heard }) => {
    const member = TestMember.woken();
    const messages = heard(member.messages, member.batch("one"), member.batch("other"));
    for (const [from, message] of messages) member.receive(from, message);
    expect(accusedBy(member)).toEqual([liar]);
    for (const [from, message] of messages) member.receive(from, message);
    expect(accusedBy(member), "once").toEqual([liar]);
  });

  test("no member whose messages were forged, or that votes differently in another view", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const [one, other] = [member.batch("one"), member.batch("other")];
    member.receive(0, messages.prePrepare(1, one));
    member.receive(
      2,
      messages.prepare(2, 1, one),
      { ...messages.prepare(3, 1, other) },
      messages.prepare(2, 1, other, 2),
    );
    member.receive(3, {
      ...messages.prePrepare(1, other),
      signature: messages.prepare(0, 1, other).signature,
    });
    member.receive(
      2,
      messages.commit(2, 1, one),
      messages.commit(2, 2, other),
      messages.commit(2, 1, other, 2),
    );
    expect(accusedBy(member)).toEqual([]);
  });

  test("an equivocating primary, once another member forwards the conflicting pre-prepare", () => {
    const [member, another] = [TestMember.woken(), TestMember.woken({ place: 2 })];
    const { messages } = member;
    member.receive(0, messages.prePrepare(1, member.batch("one")));
    another.receive(0, messages.prePrepare(1, another.batch("other")));
    for (const message of another.sentOf("prepare", 1)) member.receive(2, message);
    for (const message of member.sentOf("prePrepare", 2)) another.receive(1, message);
    expect(accusedBy(another)).toEqual([0]);
  });
});

describe("a proof", () => {
  const messages = new MessageFactory(4);
  const context = contextOf(messages);
  const member = TestMember.woken({ messages });
  const [one, other] = [member.batch("one"), member.batch("other")];
  const word = (batch: Batch, sequence = 1, view = 1) => {
    const { digest, signature, ...rest } = messages.commit(2, sequence, batch, view);
    return { sequence: rest.sequence, digest, signature };
  };
  const view = 1 as Term;
  const two: Evidence = {
    kind: "twoWords",
    place: 2,
    said: "commit",
    view,
    statements: [word(one), word(other)],
  };
  const change = messages.viewChange(2, 3);
  const forgotten: Evidence = { kind: "forgotten", place: 2, view, commit: word(one), change };

  test("is valid for anyone with the group's keys, but not for another group", () => {
    expect([two, forgotten].map((evidence) => isProof(context, evidence))).toEqual([true, true]);
    const elsewhere = { ...context, group: new Uint8Array(32) };
    expect([two, forgotten].map((evidence) => isProof(elsewhere, evidence))).toEqual([false, false]);
  });

  test("survives encoding, and invalid bytes are malformed", () => {
    for (const evidence of [two, forgotten]) {
      const bytes = encodeEvidence(evidence);
      expect(decodeEvidence(bytes)).toEqual(evidence);
      for (const bent of [bytes.subarray(1), concatBytes([bytes, bytes]), new Uint8Array(bytes.length)]) {
        expect(() => decodeEvidence(bent)).toThrow(MalformedError);
      }
    }
  });

  const shown = messages.viewChange(2, 3, [messages.prepared(1, one, [1, 2])]);
  const settled = messages.viewChange(2, 3, [], messages.checkpointProof(4, new Uint8Array(32), [0, 1, 2]));

  test.each<[string, Evidence]>([
    ["a view change that shows only another number", { ...forgotten, commit: word(one, 2), change: shown }],
    [
      "a view change that shows only an earlier view",
      { ...forgotten, view: 2 as Term, commit: word(one, 1, 2), change: shown },
    ],
  ])("is: %s", (_, evidence) => {
    expect(isProof(context, evidence)).toBe(true);
  });

  test.each(["viewChange", "newView"] as const)(
    "is: two of %s for one view, whatever their numbers",
    (said) => {
      const signed = ({ sequence, digest }: SignedStatement): SignedStatement => ({
        sequence,
        digest,
        signature: messages.sign(2, said, view, sequence, digest),
      });
      const proves = (second: SignedStatement): boolean =>
        isProof(context, { ...two, said, statements: [signed(word(one)), signed(second)] });
      expect([word(other), word(one, 4), word(one)].map(proves)).toEqual([true, true, false]);
    },
  );

  const nothing: Record<string, Evidence> = {
    "one statement twice": { ...two, statements: [word(one), word(one)] },
    "statements for two numbers": { ...two, statements: [word(one), word(other, 2)] },
    "statements for two views": { ...two, statements: [word(one), word(other, 1, 2)] },
    "statements of another kind": { ...two, said: "prepare" },
    "statements of another member": { ...two, place: 3 },
    "statements of an unknown member": { ...two, place: 4 },
    "a view change that shows the batch": { ...forgotten, change: shown },
    "a view change with a later checkpoint": { ...forgotten, change: settled },
    "a view change with a checkpoint at that number": { ...forgotten, commit: word(one, 4), change: settled },
    "a commit that the member did not sign": {
      ...forgotten,
      commit: { ...word(one), signature: word(other).signature },
    },
    "a view change to an earlier view": {
      ...forgotten,
      view: 3 as Term,
      commit: word(one, 1, 3),
    },
    "a view change that another member truncated": { ...forgotten, change: { ...shown, prepared: [] } },
  };
  test.each(Object.entries(nothing))("is not: %s", (_, evidence) => {
    expect(isProof(context, evidence)).toBe(false);
  });
});

describe("when more than f members are faulty and two batches are decided for one number", () => {
  interface History {
    readonly messages: MessageFactory;
    readonly liars: readonly ReplicaIndex[];
    readonly decisions: readonly [Decision, Decision];
    /** Members whose view changes started the view of the second decision. */
    readonly changes: readonly SignedViewChange[];
  }

  /** The faulty members vote for both decisions, each correct one for one of them. */
  function history(members: number, liarCount: number, view: number): History {
    const messages = new MessageFactory(members);
    const { quorum } = byzantineQuorum(members);
    const liars = messages.places.slice(0, liarCount);
    const correct = messages.places.slice(liarCount);
    const first = [...liars, ...correct.slice(0, quorum - liarCount)];
    const second = [...liars, ...correct.slice(liarCount - quorum)].toSorted((one, another) => one - another);
    const batch = (text: string, of: number): Batch => ({
      view: of as Term,
      time: 1,
      setsClock: false,
      requests: [messages.request(0, text)],
    });
    const [one, other] = [batch("one", 1), batch("other", view)];
    const prepared = messages.prepared(1, one, messages.places.slice(1, quorum));
    const changes = second.map((place) => {
      const isHidden = liars.includes(place) || !first.includes(place);
      return { place, change: messages.viewChange(place, view, isHidden ? [] : [prepared]) };
    });
    const decisions = [messages.decision(1, one, first), messages.decision(1, other, second, view)] as const;
    return { messages, liars, decisions, changes };
  }

  const named = ({ messages, decisions, changes }: History, view: number): readonly ReplicaIndex[] => {
    const began = view === 1 ? [] : [messages.newView(view, changes)];
    const digestOf = ({ batch }: Decision): Uint8Array => messages.digests.ofBatch(batch);
    return findLiars(contextOf(messages), decisions, digestOf, began).map(({ place }) => place);
  };

  /** For all groups with f > 0: from f + 1 to 2f faulty members. */
  const tooMany = fc
    .integer({ min: 4, max: 13 })
    .chain((members) => {
      const { faulty } = byzantineQuorum(members);
      return fc.record({
        members: fc.constant(members),
        liarCount: fc.integer({ min: faulty + 1, max: 2 * faulty }),
        view: fc.integer({ min: 1, max: 3 }),
      });
    })
    .filter(({ members, liarCount }) => 2 * byzantineQuorum(members).quorum - members <= liarCount);

  test("at least f + 1 of them are proven faulty, and no correct member: in one view, and over several", async () => {
    await fc.assert(
      fc.property(tooMany, ({ members, liarCount, view }) => {
        const past = history(members, liarCount, view);
        const found = named(past, view);
        expect(found.length).toBeGreaterThan(byzantineQuorum(members).faulty);
        expect(past.liars).toEqual(expect.arrayContaining([...found]));
      }),
    );
  });
});
