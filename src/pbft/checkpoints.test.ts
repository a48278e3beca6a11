/**
 * Goal: the window advances, and a state is installed, only with a quorum's signatures. Method: one real member with a
 * checkpoint at every fourth number, whose peers sign what the test wants. Snapshots come from a second real member
 * that is ahead.
 */
import { describe, expect, test } from "vitest";
import type { Snapshot } from "../core/index.ts";
import { encodeContent, decodeContent } from "./fields.ts";
import type { CheckpointProof, SnapshotProof } from "./messages.ts";
import { TestMember } from "./test-member.ts";
import { status } from "./test-messages.ts";

const otherDigest = new Uint8Array(32).fill(9);

/** Its checkpoint vote for that number. */
const ownDigest = (member: TestMember, sequence: number): Uint8Array =>
  member.sentOf("checkpoint").find((vote) => vote.sequence === sequence)!.digest;

describe("a checkpoint", () => {
  test("follows every fourth number, and is the same at every member", () => {
    const messages = new TestMember().messages;
    const members = [1, 2].map((place) => TestMember.woken({ place, messages }));
    for (let sequence = 1; sequence <= 9; sequence++) {
      const batch = members[0]!.batch(`at ${sequence}`);
      for (const member of members) member.decide(sequence, batch);
      if (sequence === 8) for (const member of members) member.stabilize(4);
    }
    const [one, other] = members.map((member) =>
      member.sentOf("checkpoint").map(({ sequence, digest }) => ({ sequence, digest })),
    );
    expect(one!.map(({ sequence }) => sequence)).toEqual([4, 8]);
    expect(one).toEqual(other);
  });

  test("B20: gets a member's vote only once a crash can't take its batch from that member", () => {
    const member = TestMember.woken().decideThrough(3);
    const decision = member.messages.decision(4, member.batch("last"), [0, 2, 3]);
    member.deliver(0, { kind: "decisions", decisions: [decision] });
    member.applyNext();
    expect(member.sentOf("checkpoint")).toEqual([]);
    member.sync();
    expect(member.sentOf("checkpoint")).toMatchObject([{ sequence: 4 }]);
    expect(member.restart().core.executed).toBe(4);
  });

  test("covers the executed requests, which are not part of the state machine", () => {
    const messages = new TestMember().messages;
    const members = [1, 2].map((place) => TestMember.woken({ place, messages }));
    const time = members[0]!.now.wall;
    for (const sequence of [1, 2, 3]) {
      const batch = members[0]!.batch(`at ${sequence}`);
      for (const member of members) member.decide(sequence, batch);
    }
    for (const [position, member] of members.entries()) {
      const request = messages.request(0, "x", 100 + position);
      member.decide(4, { ...member.batch([request]), time });
    }
    expect(ownDigest(members[0]!, 4)).not.toEqual(ownDigest(members[1]!, 4));
  });

  test("is stable once a quorum signed it: then the window advances, and older slots are dropped", () => {
    const member = TestMember.woken().decideThrough(4);
    const digest = ownDigest(member, 4);
    const later = member.messages.prePrepare(9, member.batch("x"));
    member.receive(0, member.messages.checkpoint(0, 4, digest), later);
    expect([member.core.stable, member.sentOf("prepare").at(-1)!.sequence]).toEqual([0, 4]);
    member.receive(2, member.messages.checkpoint(2, 4, digest));
    expect(member.core.stable).toBe(4);
    member.receive(0, later);
    expect(member.sentOf("prepare").at(-1)!.sequence).toBe(9);
    expect(member.recordsOf("stable")).toHaveLength(1);
  });

  test("B8: is not stable with votes for another state, of one member only, or for a number between checkpoints", () => {
    const member = TestMember.woken().decideThrough(5);
    const digest = ownDigest(member, 4);
    member.receive(0, member.messages.checkpoint(0, 4, digest), member.messages.checkpoint(0, 4, digest));
    member.receive(2, member.messages.checkpoint(2, 4, otherDigest));
    member.receive(3, member.messages.checkpoint(2, 4, digest));
    for (const place of member.others) member.receive(place, member.messages.checkpoint(place, 5, digest));
    expect(member.core.stable).toBe(0);
    member.receive(3, member.messages.checkpoint(3, 4, digest));
    expect(member.core.stable).toBe(4);
  });

  test("B8: advances a member's window only once the member has reached it", () => {
    const ahead = TestMember.woken({ place: 2 });
    const member = TestMember.woken({ messages: ahead.messages });
    const batches = [1, 2, 3, 4].map((sequence) => ahead.batch(`at ${sequence}`));
    for (const [position, batch] of batches.entries()) ahead.decide(position + 1, batch);
    const digest = ownDigest(ahead, 4);
    for (const place of member.others) member.receive(place, member.messages.checkpoint(place, 4, digest));
    member.receive(0, {
      kind: "checkpointNews",
      proof: member.messages.checkpointProof(4, digest, [0, 2, 3]),
    });
    expect(member.core.stable).toBe(0);
    for (const [position, batch] of batches.entries()) member.decide(position + 1, batch);
    expect(member.core.stable).toBe(4);
  });

  test("gets an empty log entry if its batch has none, so that states can be compared", () => {
    const member = TestMember.woken().decideThrough(3);
    const before = member.entries.length;
    member.decide(4, member.batch([{ ...member.messages.request(0, []) }]));
    expect(member.entries).toHaveLength(before + 1);
    expect(member.sentOf("checkpoint")).toHaveLength(1);
  });

  test("pitfall 50: a member whose state differs from the quorum's reports it", () => {
    const member = TestMember.woken().decideThrough(3);
    member.hasWrongState = true;
    member.decideThrough(4);
    for (const place of member.others)
      member.receive(place, member.messages.checkpoint(place, 4, otherDigest));
    expect(member.events.filter(({ kind }) => kind === "diverged")).toHaveLength(1);
  });

  test("B8: is stable as soon as the member reaches it, after the others' votes or their proof", () => {
    const { ahead, proof } = aheadWithSnapshot();
    const { messages } = ahead;
    const [voted, told] = [TestMember.woken({ messages }), TestMember.woken({ messages })];
    for (const place of [0, 2]) voted.receive(place, messages.checkpoint(place, 4, proof.checkpoint.digest));
    told.receive(0, { kind: "checkpointNews", proof: proof.checkpoint });
    const decisions = ahead.recordsOf("executed").map(({ decision }) => decision);
    for (const member of [voted, told])
      expect(member.receive(2, { kind: "decisions", decisions }).core.stable).toBe(4);
  });

  test("B15: gets a member's vote again in answer to a status, because the first may be lost", () => {
    const member = TestMember.woken().decideThrough(4);
    const votes = member.sentOf("checkpoint");
    expect(member.clearSent().receive(3, status()).sentOf("checkpoint", 3)).toEqual(votes);
  });

  test("is ignored if it is already stable", () => {
    const member = TestMember.woken().decideThrough(6).stabilize(4);
    const { records } = member;
    const count = records.length;
    const proof = member.messages.checkpointProof(4, ownDigest(member, 4), [0, 2, 3]);
    member.receive(0, { kind: "checkpointNews", proof });
    expect([member.records.length, member.core.stable, member.core.executed]).toEqual([count, 4, 6]);
    member.decideThrough(8);
    expect(member.core.executed).toBe(8);
  });
});

/** A member that is ahead, and has a proven snapshot. */
function aheadWithSnapshot(): { ahead: TestMember; snapshot: Snapshot; proof: SnapshotProof } {
  const ahead = TestMember.woken({ place: 2 });
  ahead.decideThrough(4).stabilize(4);
  const snapshot = ahead.takeSnapshot();
  ahead.certifySnapshot();
  const checkpoint = ahead.messages.checkpointProof(4, ownDigest(ahead, 4), [0, 2, 3]);
  return { ahead, snapshot, proof: ahead.messages.snapshotProof(checkpoint, snapshot.hash!, [0, 2]) };
}

describe("a snapshot", () => {
  test("is taken only at a checkpoint", () => {
    const member = TestMember.woken().decideThrough(3);
    expect([member.core.snapshotDue, member.core.anchor()]).toEqual([false, undefined]);
    member.decideThrough(4);
    expect(member.core.snapshotDue).toBe(true);
    expect(decodeContent(member.core.anchor()!)).toMatchObject({ sequence: 4, index: member.entries.length });
    member.decideThrough(5);
    expect([member.core.snapshotDue, member.core.anchor()]).toEqual([false, undefined]);
  });

  test("is taken at the same checkpoints everywhere, by the growth of the log", () => {
    const bytes = TestMember.woken()
      .decideThrough(6)
      .entries.reduce((sum, entry) => sum + entry.length, 0);
    const limits = { snapshotLogBytes: bytes };
    const member = TestMember.woken({ limits }).decideThrough(4);
    expect(member.core.snapshotDue).toBe(false);
    member.decideThrough(8);
    expect(member.core.snapshotDue).toBe(true);
    const another = TestMember.woken({ limits, place: 2 }).decideThrough(4);
    another.restart().settle();
    another.decideThrough(8).stabilize(8);
    expect(another.core.snapshotDue, "also after a restart").toBe(true);
    another.decideThrough(12);
    expect(another.core.snapshotDue, "the log growth is counted from the last snapshot").toBe(false);
    another.decideThrough(16);
    expect(another.core.snapshotDue).toBe(true);
  });

  test("pitfall 49: B17: of a peer is accepted only with a quorum for the state and f + 1 signatures for the bytes", () => {
    const { ahead, snapshot, proof } = aheadWithSnapshot();
    const { messages } = ahead;
    const member = TestMember.woken({ messages });
    const wanted = (one: Snapshot): boolean => member.core.wantsSnapshot(one);
    expect(wanted(snapshot), "without signatures").toBe(false);
    const { checkpoint, signatures } = proof;
    const [one] = signatures;
    const wrong: readonly SnapshotProof[] = [
      { ...proof, signatures: [one!] },
      { ...proof, signatures: [one!, one!] },
      { ...proof, digest: otherDigest },
      messages.snapshotProof(
        { ...checkpoint, signatures: checkpoint.signatures.slice(1) },
        proof.digest,
        [0, 2],
      ),
      messages.snapshotProof({ ...checkpoint, digest: otherDigest }, proof.digest, [0, 2]),
    ];
    for (const each of wrong) {
      member.step((core, now, out) =>
        core.receive(messages.names[0]!, { kind: "snapshotNews", proof: each }, now, out),
      );
      expect(wanted(snapshot)).toBe(false);
    }
    member.receive(0, { kind: "snapshotNews", proof });
    expect(wanted(snapshot)).toBe(true);
    expect(wanted({ ...snapshot, digest: otherDigest }), "another state").toBe(false);
    const content = decodeContent(snapshot.anchor);
    const anchor = encodeContent({ ...content, time: content.time + 1 });
    expect(wanted({ ...snapshot, anchor }), "an anchor with another time").toBe(false);
    expect(wanted({ ...snapshot, anchor: snapshot.anchor.subarray(1) }), "no anchor at all").toBe(false);
  });

  test("pitfall 49: B17: is not installed if its bytes differ, even with the same state digest", () => {
    const { ahead, snapshot, proof } = aheadWithSnapshot();
    const member = TestMember.woken({ messages: ahead.messages }).receive(0, { kind: "snapshotNews", proof });
    member.receiveSnapshot({ ...snapshot, hash: otherDigest }, ahead.entries);
    expect(member.core.executed).toBe(0);
    member.receiveSnapshot(snapshot, ahead.entries);
    expect(member.core.executed).toBe(4);
  });

  test("pitfall 51: is ignored if the member has passed it by then", () => {
    const { ahead, snapshot, proof } = aheadWithSnapshot();
    const member = TestMember.woken({ messages: ahead.messages }).receive(0, { kind: "snapshotNews", proof });
    const decisions = ahead.recordsOf("executed").map(({ decision }) => decision);
    member.receive(2, { kind: "decisions", decisions }).decideThrough(5);
    expect(member.core.wantsSnapshot(snapshot)).toBe(false);
    member.receiveSnapshot(snapshot, ahead.entries);
    expect(member.events.filter(({ kind }) => kind === "restore")).toEqual([]);
    expect([member.core.executed, member.texts]).toEqual([5, [...ahead.texts, "at 5"]]);
  });

  test("brings a member that lags to its checkpoint, also after a crash", () => {
    const { ahead, snapshot, proof } = aheadWithSnapshot();
    const member = TestMember.woken({ messages: ahead.messages });
    member.receive(0, { kind: "snapshotNews", proof });
    member.receiveSnapshot(snapshot, ahead.entries);
    expect([member.core.executed, member.core.stable, member.texts]).toEqual([4, 4, ahead.texts]);
    expect(member.events.filter(({ kind }) => kind === "restore")).toHaveLength(1);
    expect(member.core.wantsSnapshot(snapshot), "it has reached that checkpoint").toBe(false);
    member.restart().settle();
    expect([member.core.executed, member.texts]).toEqual([4, ahead.texts]);
    member.decideThrough(5);
    expect(member.texts.at(-1)).toBe("at 5");
  });

  test("B16: replaces the state only once its base is on disk, and later batches wait for that", () => {
    const { ahead, snapshot, proof } = aheadWithSnapshot();
    const { messages } = ahead;
    const member = TestMember.woken({ messages }).receive(0, { kind: "snapshotNews", proof });
    const batch = member.batch("at 5");
    member.decide(5, batch).deliver(0, messages.prePrepare(6, member.batch("at 6")));
    member.snapshots.set(snapshot.index, [...ahead.entries]);
    member.step((core, now, out) => core.snapshotArrived(messages.names[0]!, snapshot, now, out));
    member.deliver(0, { kind: "decisions", decisions: [messages.decision(5, batch, [0, 2, 3])] });
    member.sync(member.durable + 1);
    expect([member.core.executed, member.events.some(({ kind }) => kind === "restore")]).toEqual([4, false]);
    member.settle();
    expect(member.texts).toEqual([...ahead.texts, "at 5"]);
  });

  test("B17: of the member itself does not replace a later one that arrived meanwhile", () => {
    const { ahead } = aheadWithSnapshot();
    const { messages } = ahead;
    const decisions = ahead.recordsOf("executed").map(({ decision }) => decision);
    const later = ahead.decideThrough(8).takeSnapshot();
    const proof = messages.snapshotProof(
      messages.checkpointProof(8, ownDigest(ahead, 8), [0, 2, 3]),
      later.hash!,
      [0, 2],
    );
    const member = TestMember.woken({ messages });
    member.receive(2, { kind: "decisions", decisions }, { kind: "snapshotNews", proof });
    expect(member.core.wantsSnapshot({ ...later, index: member.core.status().last }), "another index").toBe(
      false,
    );
    member.takeSnapshot(() => member.receiveSnapshot(later, ahead.entries));
    expect([member.core.base?.index, member.texts]).toEqual([later.index, ahead.texts]);
  });

  test("B6: releases no record of a batch that is prepared after its checkpoint", () => {
    const { ahead, snapshot, proof } = aheadWithSnapshot();
    const { messages } = ahead;
    const member = TestMember.woken({ messages });
    const batch = member.batch("x");
    member.receive(0, messages.prePrepare(5, batch)).receive(2, messages.prepare(2, 5, batch));
    member.receive(0, { kind: "snapshotNews", proof }).receiveSnapshot(snapshot, ahead.entries);
    expect(member.core.neededFrom).toBeGreaterThan(1);
    member.restart().receive(0, messages.viewChange(0, 2));
    expect(member.sentOf("viewChange").at(-1)?.prepared).toEqual([messages.prepared(5, batch, [1, 2])]);
  });

  test("pitfall 41: B14: contains the executed requests, so that none is executed again", () => {
    const { ahead, snapshot, proof } = aheadWithSnapshot();
    const [executed] = ahead.recordsOf("executed").map(({ decision }) => decision.batch.requests);
    const member = TestMember.woken({ messages: ahead.messages });
    member.receive(0, { kind: "snapshotNews", proof });
    member.receiveSnapshot(snapshot, ahead.entries);
    member.decide(5, member.batch([...executed!, member.messages.request(0, "new")]));
    expect(member.texts).toEqual([...ahead.texts, "new"]);
  });

  test("B8: makes its member repeat its checkpoint vote after a restart, because others may need it", () => {
    const member = TestMember.woken().decideThrough(4);
    const [said] = member.sentOf("checkpoint");
    member.takeSnapshot();
    member.receive(0, member.messages.snapshot(0, 4, member.sentOf("snapshot")[0]!.digest));
    member.clearSent().restart().settle();
    expect(member.sentOf("checkpoint")).toEqual([said]);
    for (const place of [0, 2]) member.receive(place, member.messages.checkpoint(place, 4, said!.digest));
    expect(member.core.stable).toBe(4);
  });

  test("leaves the first entry of the log in the journal, or its readers would wait for ever", () => {
    const member = TestMember.woken({ limits: { logKeptBytesMax: 600 } });
    for (let sequence = 4; sequence <= 32; sequence += 4) {
      member.decideThrough(sequence).stabilize(sequence).takeSnapshot();
      const { core } = member.certifySnapshot();
      expect(core.recordOf(core.status().first)).toBeGreaterThanOrEqual(core.neededFrom);
    }
    expect(member.core.status().first).toBeGreaterThan(1);
  });

  test("releases old records only once their replacements are on disk", () => {
    const member = TestMember.woken({ limits: { logKeptBytesMax: 1, logTailBytesMax: 1 } });
    member.decideThrough(4).stabilize(4).takeSnapshot();
    member.certifySnapshot().decideThrough(8).stabilize(8);
    const { hash } = member.takeSnapshot();
    const { neededFrom } = member.core;
    member.deliver(0, member.messages.snapshot(0, 8, hash!));
    member.sync();
    member.sync(member.durable + 1);
    expect(member.records.length, "there is more to write").toBeGreaterThan(member.durable);
    expect(member.core.neededFrom).toBe(neededFrom);
    member.settle();
    expect(member.core.neededFrom).toBeGreaterThan(neededFrom);
  });

  test("replaces the log: a restart needs fewer records, and members that need older ones are offered the snapshot", () => {
    const member = TestMember.woken({ limits: { logKeptBytesMax: 1, logTailBytesMax: 1 } });
    member.decideThrough(4).stabilize(4);
    member.takeSnapshot();
    member.certifySnapshot().decideThrough(8).stabilize(8);
    const snapshot = member.takeSnapshot();
    member.certifySnapshot().decideThrough(9);
    expect(member.core.neededFrom).toBeGreaterThan(10);
    member.restart().settle();
    expect([member.core.executed, member.core.stable, member.texts.length]).toEqual([9, 8, 9]);
    member.clearSent().receive(3, { kind: "decisionsRequest", after: 0 as CheckpointProof["sequence"] });
    expect(member.sentOf("snapshotNews", 3)[0]?.proof).toMatchObject({
      checkpoint: { sequence: 8 },
      digest: snapshot.hash,
    });
    expect(member.transfers).toEqual([{ to: "m4", index: snapshot.index }]);
  });

  test("B17: does not replace the log until another member signed the same hash, because no member could install it", () => {
    const member = TestMember.woken({ limits: { logKeptBytesMax: 1, logTailBytesMax: 1 } });
    for (const sequence of [4, 8]) {
      member.decideThrough(sequence).stabilize(sequence).takeSnapshot();
      member.receive(0, member.messages.snapshot(0, sequence, otherDigest)).clearSent();
    }
    member.receive(3, { kind: "decisionsRequest", after: 0 as CheckpointProof["sequence"] });
    expect(member.sentOf("decisions", 3)[0]?.decisions[0]?.sequence).toBe(1);
    expect([member.sentOf("snapshotNews"), member.transfers]).toEqual([[], []]);
  });
});

test("a member that does not know that its checkpoint is stable learns it in answer to its status", () => {
  const member = TestMember.woken().decideThrough(4).stabilize(4).clearSent();
  const executed = member.core.executed;
  member.advance(40).receive(3, status());
  expect(member.sentOf("checkpointNews", 3), "that member has not reached the checkpoint").toEqual([]);
  member.advance(40).receive(3, status({ executed }));
  expect(member.sentOf("checkpointNews", 3)[0]?.proof.sequence).toBe(4);
});

test("a member that lags proves its snapshot, although the others have a later stable checkpoint", () => {
  const { ahead } = aheadWithSnapshot();
  const member = TestMember.woken({ messages: ahead.messages });
  const decisions = ahead.recordsOf("executed").map(({ decision }) => decision);
  const { index } = member.receive(2, { kind: "decisions", decisions }).takeSnapshot();
  ahead.decideThrough(8).stabilize(8).clearSent();
  ahead.receive(1, status({ executed: member.core.executed }));
  member.receive(2, ...ahead.sentOf("checkpointNews", 1), ...ahead.sentOf("snapshot", 1));
  expect(member.core.offered).toBe(index);
});
