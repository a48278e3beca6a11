/**
 * Goal: a new view re-proposes exactly what may have been decided. Method: the real member is the primary, and the test
 * checks what it proposes; or it is a backup, and the test is a primary with one lie.
 */
import { describe, expect, test } from "vitest";
import { nullBatch } from "./batches.ts";
import type {
  Batch,
  CheckpointProof,
  NewView,
  PreparedProof,
  SignedViewChange,
  ViewChange,
} from "./messages.ts";
import { TestMember, viewChangeTimeoutMs } from "./test-member.ts";

/** A new primary's first batches only take up numbers (B32). */
const padding = { batch: { requests: [{ number: 0 }] } };

/**
 * Two members send these view changes. The real member, the primary of that view, has nothing prepared, and starts the
 * view.
 */
function begun(
  view: number,
  show: (member: TestMember) => readonly (readonly PreparedProof[])[],
): TestMember {
  const member = TestMember.woken({ place: (view - 1) % 4 });
  for (const [position, prepared] of show(member).entries()) {
    const place = member.others[position]!;
    member.receive(place, member.messages.viewChange(place, view, prepared));
  }
  expect(member.core.view).toBe(view);
  return member;
}

/** Whether it proposed exactly these, in order. */
function expectProposed(member: TestMember, batches: readonly Batch[], before = 0): void {
  const [newView] = member.sentOf("newView");
  const { view } = member.core;
  const expected = batches.map((batch, position) =>
    member.messages.sign(
      member.place,
      "prePrepare",
      view,
      before + 1 + position,
      member.messages.digests.ofBatch(batch),
    ),
  );
  expect(newView?.proposed).toEqual(expected);
}

describe("what a new view re-proposes", () => {
  test("nothing, if nothing was prepared", () => {
    expectProposed(
      begun(2, () => [[], []]),
      [],
    );
  });

  test.each([
    [0, 1],
    [1, 0],
  ])("B6: for each number, the batch of the highest view, shown by member %i", (one, other) => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    const [old, newer] = [member.batch("old"), member.batch("newer", 3)];
    member.receive(
      one,
      messages.viewChange(
        one,
        4,
        [1, 2].map((at) => messages.prepared(at, newer, [1, 3], 3)),
      ),
    );
    member.receive(other, messages.viewChange(other, 4, [messages.prepared(1, old, [2, 3], 1)]));
    expectProposed(member, [newer, newer]);
  });

  test("pitfall 36: null batches in gaps, up to the last prepared number", () => {
    let last: Batch | undefined;
    const member = begun(2, (one) => {
      last = one.batch("last");
      return [[], [one.messages.prepared(3, last, [2, 3])]];
    });
    expectProposed(member, [nullBatch, nullBatch, last!]);
  });

  test("pitfall 34: only numbers after the highest checkpoint, even if some members show an older one", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const [before, behind] = [member.batch("before"), member.batch("behind")];
    const stable = messages.checkpointProof(4, new Uint8Array(32).fill(1), [0, 2, 3]);
    member.receive(
      0,
      messages.viewChange(0, 2, [messages.prepared(2, before, [2, 3]), messages.prepared(5, behind, [2, 3])]),
    );
    member.receive(2, messages.viewChange(2, 2, [], stable));
    expectProposed(member, [behind], 4);
  });

  test("batches that the new primary itself has prepared", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const batch = member.batch("x");
    member.receive(0, messages.prePrepare(1, batch)).receive(2, messages.prepare(2, 1, batch));
    for (const place of [2, 3]) member.receive(place, messages.viewChange(place, 2));
    expectProposed(member, [batch]);
  });

  test("nothing before a quorum has asked for that very view", () => {
    const member = TestMember.woken();
    const { messages } = member;
    member.receive(2, messages.viewChange(2, 2)).receive(3, messages.viewChange(3, 3));
    member.receive(3, { kind: "request", request: messages.request(3, "x") });
    expect([member.core.view, member.sentOf("newView"), member.sentOf("prePrepare")]).toEqual([2, [], []]);
  });

  test("comes first: a primary that lacks one of the batches orders no request, which may be in it", () => {
    const member = TestMember.woken({ limits: { inFlightBatchesMax: 2 } });
    const { messages } = member;
    const [old, fresh] = [messages.request(3, "old"), messages.request(3, "fresh")];
    const batch = member.batch([old]);
    for (const place of [2, 3])
      member.receive(place, messages.viewChange(place, 2, [messages.prepared(1, batch, [2, 3])]));
    for (const request of [old, fresh]) member.receive(3, { kind: "request", request });
    expect(member.sentOf("prePrepare")).toEqual([]);
    member.receive(2, { kind: "batchAnswer", sequence: member.sentOf("batchRequest")[0]!.sequence, batch });
    member.decide(1, batch, 2);
    expect(member.sentOf("prePrepare")).toMatchObject([
      padding,
      { sequence: 3, batch: { requests: [fresh] } },
    ]);
  });

  test("only what valid view changes prove: with fewer than a quorum of them, the primary waits", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const unproven = messages.prepared(1, member.batch("x"), [3]);
    member.receive(2, messages.viewChange(2, 2)).receive(3, messages.viewChange(3, 2, [unproven]));
    expect(member.sentOf("newView")).toEqual([]);
    member.receive(0, messages.viewChange(0, 2));
    expect(member.sentOf("newView")[0]?.changes.map(({ place }) => place)).toEqual([0, 1, 2]);
  });
});

describe("a backup in a new view", () => {
  /** Other members had prepared batch 1, so the view re-proposes it. */
  function taken(): { member: TestMember; batch: Batch; newView: NewView } {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    const batch = member.batch("x");
    const changes = [
      { place: 0, change: messages.viewChange(0, 2, [messages.prepared(2, batch, [1, 2])]) },
      { place: 1, change: messages.viewChange(1, 2) },
      { place: 2, change: messages.viewChange(2, 2) },
    ];
    return { member, batch, newView: messages.newView(2, changes, [nullBatch, batch]) };
  }

  test("pitfall 37: asks for a batch that it never saw, and accepts the others meanwhile", () => {
    const { member, batch, newView } = taken();
    const digest = member.messages.digests.ofBatch(batch);
    member.receive(1, newView);
    expect(
      member.sentOf("prepare").map(({ sequence }) => sequence),
      "the null batch",
    ).toEqual([1]);
    expect(member.sentOf("batchRequest")).toEqual([{ kind: "batchRequest", sequence: 2, digest }]);
    const sequence = member.sentOf("batchRequest")[0]!.sequence;
    member.receive(2, { kind: "batchAnswer", sequence, batch: member.batch("other") });
    expect(member.sentOf("prepare")).toHaveLength(1);
    member.receive(2, { kind: "batchAnswer", sequence, batch });
    expect(member.sentOf("prepare").at(-1)).toMatchObject({ sequence: 2, view: 2, digest });
  });

  test("keeps every batch that it accepted while a later view may need it", () => {
    const member = TestMember.woken();
    const batch = member.batch("x");
    member.receive(0, member.messages.prePrepare(1, batch));
    const digest = member.messages.digests.ofBatch(batch);
    member.receive(3, { kind: "batchRequest", sequence: member.sentOf("prepare")[0]!.sequence, digest });
    expect(member.sentOf("batchAnswer", 3)[0]?.batch).toEqual(batch);
  });

  test("B6: accepts no other batch for a re-proposed number, even if the primary signs it", () => {
    const { member, newView } = taken();
    member.receive(1, newView, member.messages.prePrepare(2, member.batch("other", 2), 2));
    expect(member.sentOf("prepare").map(({ sequence }) => sequence)).toEqual([1]);
    member.receive(1, member.messages.prePrepare(3, member.batch("new", 2), 2));
    expect(member.sentOf("prepare").map(({ sequence }) => sequence)).toEqual([1, 3]);
  });

  test("B6: accepts nothing there before it has the new-view message", () => {
    const { member } = taken();
    for (const place of [0, 2]) member.receive(place, member.messages.viewChange(place, 2));
    member.receive(1, member.messages.prePrepare(2, member.batch("other", 2), 2));
    expect([member.core.view, member.sentOf("prepare")]).toEqual([2, []]);
  });

  test("B6: keeps to the first new-view message, although the primary signs another valid one", () => {
    const { member, newView } = taken();
    const { messages } = member;
    const changes = [0, 1, 2].map((place) => ({ place, change: messages.viewChange(place, 2) }));
    member.receive(
      1,
      newView,
      messages.newView(2, changes),
      messages.prePrepare(2, member.batch("other", 2), 2),
    );
    expect(member.sentOf("prepare").map(({ sequence }) => sequence)).toEqual([1]);
  });

  test("B7: votes for no re-proposed batch beyond its own window", () => {
    const { member, batch } = taken();
    const { messages } = member;
    const stable = messages.checkpointProof(4, new Uint8Array(32), [0, 1, 2]);
    const prepared = [messages.prepared(10, batch, [1, 2])];
    const changes = [0, 1, 2].map((place) => ({
      place,
      change: messages.viewChange(place, 2, prepared, stable),
    }));
    member.receive(
      1,
      messages.newView(2, changes, [...Array.from({ length: 5 }, () => nullBatch), batch], 4),
    );
    member.receive(1, { kind: "batchAnswer", sequence: prepared[0]!.sequence, batch });
    expect(member.sentOf("prepare").map(({ sequence }) => sequence)).toEqual([5, 6, 7, 8]);
  });

  test("B7: votes for the rest as soon as its window moves", () => {
    const member = TestMember.woken({ place: 3 }).decideThrough(4);
    const { messages } = member;
    const stable = messages.checkpointProof(4, member.sentOf("checkpoint")[0]!.digest, [0, 1, 2]);
    const prepared = [messages.prepared(9, nullBatch, [1, 2])];
    const changes = [0, 1, 2].map((place) => ({
      place,
      change: messages.viewChange(place, 2, prepared, stable),
    }));
    member.receive(
      1,
      messages.newView(
        2,
        changes,
        Array.from({ length: 5 }, () => nullBatch),
        4,
      ),
    );
    expect(member.sentOf("prepare").at(-1)?.sequence).toBe(8);
    expect(member.stabilize(4).sentOf("prepare").at(-1)?.sequence).toBe(9);
  });

  test("B6: accepts no other batch after a restart either", () => {
    const { member, batch, newView } = taken();
    member.receive(1, newView).restart().settle();
    member.clearSent().receive(1, member.messages.prePrepare(2, member.batch("other", 2), 2));
    expect(member.sentOf("prepare")).toEqual([]);
    member.receive(1, member.messages.prePrepare(2, batch, 2));
    expect(member.sentOf("prepare")).toHaveLength(1);
  });

  test("pitfall 38: resubmits a request that had a number in the old view but was prepared nowhere", () => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    member.propose("mine");
    const { request } = member.sentOf("request")[0]!;
    member.receive(0, messages.prePrepare(1, member.batch([request])));
    const changes = [0, 1, 2].map((place) => ({ place, change: messages.viewChange(place, 2) }));
    member.clearSent().receive(1, messages.newView(2, changes));
    expect(member.sentOf("request", 1)).toEqual([{ kind: "request", request }]);
  });

  test("pitfall 38: orders waiting requests as the new primary, from the first free number", () => {
    const member = TestMember.woken({ limits: { inFlightBatchesMax: 2 } });
    const { messages } = member;
    const request = messages.request(3, "x");
    member
      .receive(3, { kind: "request", request })
      .receive(0, messages.prePrepare(1, member.batch([request])));
    member.advance(viewChangeTimeoutMs - 50);
    for (const place of [2, 3]) member.receive(place, messages.viewChange(place, 2));
    expect(member.sentOf("prePrepare")).toMatchObject([
      padding,
      { view: 2, sequence: 2, batch: { requests: [request] } },
    ]);
  });
});

describe("a new-view message is rejected", () => {
  /** The test chooses the view change of member 0, and the proposals of the new view. */
  interface Forged {
    readonly prepared?: (member: TestMember, batch: Batch) => readonly PreparedProof[];
    readonly stable?: (member: TestMember) => CheckpointProof;
    readonly changes?: (
      member: TestMember,
      right: readonly SignedViewChange[],
    ) => readonly SignedViewChange[];
    readonly batches?: (member: TestMember, batch: Batch) => readonly Batch[];
    readonly message?: (member: TestMember, right: NewView) => NewView;
  }

  function made(member: TestMember, batch: Batch, forged: Forged): NewView {
    const { messages } = member;
    const prepared = forged.prepared?.(member, batch) ?? [messages.prepared(1, batch, [1, 2])];
    const right = [
      { place: 0, change: messages.viewChange(0, 2, prepared, forged.stable?.(member)) },
      { place: 1, change: messages.viewChange(1, 2) },
      { place: 2, change: messages.viewChange(2, 2) },
    ];
    const changes = forged.changes?.(member, right) ?? right;
    const batches = forged.batches?.(member, batch) ?? [batch];
    const message = messages.newView(2, changes, batches);
    return forged.message?.(member, message) ?? message;
  }

  const replaced = (
    right: readonly SignedViewChange[],
    make: (change: ViewChange) => ViewChange,
  ): readonly SignedViewChange[] => [...right.slice(0, 2), { place: 2, change: make(right[2]!.change) }];

  const forgeries: Record<string, Forged> = {
    "pitfall 35: with fewer view changes than a quorum": { changes: (_, right) => right.slice(0, 2) },
    "pitfall 35: with two view changes of one member": {
      changes: (_, right) => [right[0]!, right[1]!, right[1]!],
    },
    "with a view change for another view": {
      changes: ({ messages }, right) => replaced(right, () => messages.viewChange(2, 3)),
    },
    "with a view change signed by another member": {
      changes: ({ messages }, right) => replaced(right, () => messages.viewChange(3, 2)),
    },
    "with a view change that was modified": {
      changes: (_, right) =>
        replaced(right, (change) => ({ ...change, prepared: right[0]!.change.prepared })),
    },
    "pitfall 35: if a batch has too few prepares": {
      prepared: ({ messages }, batch) => [messages.prepared(1, batch, [2])],
    },
    "if a batch has one prepare twice": {
      prepared: ({ messages }, batch) => [messages.prepared(1, batch, [1, 1])],
    },
    "if a batch has a prepare of its primary": {
      prepared: ({ messages }, batch) => [messages.prepared(1, batch, [0, 2])],
    },
    "if a batch has prepares for another one": {
      prepared: (member, batch) => [
        {
          ...member.messages.prepared(1, batch, [1, 2]),
          prepares: member.messages.prepared(1, member.batch("other"), [1, 2]).prepares,
        },
      ],
    },
    "with a batch that its primary did not propose": {
      prepared: ({ messages }, batch) => [
        { ...messages.prepared(1, batch, [1, 2]), proposed: messages.prepare(0, 1, batch).signature },
      ],
    },
    "with a batch that was prepared in the new view itself": {
      prepared: ({ messages }, batch) => [messages.prepared(1, batch, [0, 2], 2)],
    },
    "with a number beyond the window": {
      prepared: ({ messages }, batch) => [messages.prepared(9, batch, [1, 2])],
      batches: (_, batch) => [...Array.from({ length: 8 }, () => nullBatch), batch],
    },
    "with one number twice": {
      prepared: ({ messages }, batch) => [
        messages.prepared(1, batch, [1, 2]),
        messages.prepared(1, batch, [1, 2]),
      ],
    },
    "pitfall 34: after a checkpoint without a quorum of signatures": {
      stable: ({ messages }) => messages.checkpointProof(4, new Uint8Array(32), [0, 2]),
      prepared: () => [],
      batches: () => [],
      message: ({ messages }, { changes }) => messages.newView(2, changes, [], 4),
    },
    "after a number that has no checkpoint": {
      stable: ({ messages }) => messages.checkpointProof(3, new Uint8Array(32), [0, 1, 2]),
      prepared: () => [],
      message: ({ messages }, { changes }) => messages.newView(2, changes, [], 3),
    },
    "that re-proposes another batch": { batches: (member) => [member.batch("other")] },
    "that omits a batch": { batches: () => [] },
    "that replaces a batch with the null batch": { batches: () => [nullBatch] },
    "that has an extra batch": { batches: (_, batch) => [batch, nullBatch] },
    "signed by another member": {
      message: ({ messages }, { changes }) => {
        return messages.newView(2, changes, [], 0, 2);
      },
      prepared: () => [],
    },
  };

  test.each(Object.entries(forgeries))("%s", (_, forged) => {
    const member = TestMember.woken({ place: 3 });
    const batch = member.batch("x");
    const message = made(member, batch, forged);
    // Bypasses the codec, which rejects some of these.
    member.step((core, now, out) => core.receive(member.messages.names[1]!, message, now, out));
    member.settle();
    expect([member.core.view, member.sentOf("prepare")]).toEqual([1, []]);
    member.receive(1, made(member, batch, {}));
    expect(member.core.view, "the valid one is accepted").toBe(2);
  });

  test.each<[string, (right: PreparedProof, other: PreparedProof) => PreparedProof]>([
    ["the known pre-prepare for another batch", ({ proposed }, other) => ({ ...other, proposed })],
    ["the known prepares for another batch", ({ prepares }, other) => ({ ...other, prepares })],
    ["a wrong pre-prepare for the known batch", (right, { proposed }) => ({ ...right, proposed })],
    ["wrong prepares for the known batch", (right, { prepares }) => ({ ...right, prepares })],
    [
      "a forged prepare that the member holds unchecked",
      (right, { prepares }) => ({ ...right, prepares: [{ ...prepares[0]!, place: 1 }, right.prepares[0]!] }),
    ],
  ])("B9: by a member that has prepared a batch, with %s", (_, forge) => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    const [batch, other] = [member.batch("x"), member.batch("other")];
    member.receive(0, messages.prePrepare(1, batch)).receive(2, messages.prepare(2, 1, batch));
    member.receive(1, {
      ...messages.prepare(1, 1, batch),
      signature: messages.prepare(2, 1, other).signature,
    });
    const right = messages.prepared(1, batch, [2, 3]);
    const forged = forge(right, messages.prepared(1, other, [2, 3]));
    member.receive(
      1,
      made(member, forged.digest === right.digest ? batch : other, { prepared: () => [forged] }),
    );
    expect(member.core.view).toBe(1);
    member.receive(1, made(member, batch, { prepared: () => [right] }));
    expect(member.core.view, "the valid one is accepted").toBe(2);
  });
});
