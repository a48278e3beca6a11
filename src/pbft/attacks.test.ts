/**
 * Goal: bugs found by attacks on this protocol stay fixed. Method: the same lie, loss or crash against one real member.
 */
import { describe, expect, test } from "vitest";
import { concatBytes, entryTime, limits, type Sequence } from "../core/index.ts";
import { bytesOf } from "./batches.ts";
import type { Batch } from "./messages.ts";
import { statusMs, TestMember, viewChangeTimeoutMs } from "./test-member.ts";
import { status } from "./test-messages.ts";

const clockDifference = limits.clockDifferenceMsMax * 1000;

/** Another member sends it this decision. */
function learn(member: TestMember, batch: Batch): void {
  const decision = member.messages.decision(member.core.executed + 1, batch, [0, 2, 3]);
  member.receive(member.others[0]!, { kind: "decisions", decisions: [decision] });
}

/** The batches that it accepted, by sequence number. */
const accepted = (member: TestMember): readonly number[] =>
  member.sentOf("prepare").map(({ sequence }) => sequence);

describe("a sequence number that is closed", () => {
  test("B6: stays closed in a view that started after it, even for a member that has yet to reach it", () => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    const stable = messages.checkpointProof(4, new Uint8Array(32).fill(1), [0, 1, 2]);
    const changes = [0, 1, 2].map((place) => ({ place, change: messages.viewChange(place, 2, [], stable) }));
    member.receive(1, messages.newView(2, changes, [], 4));
    expect(member.core.view).toBe(2);
    for (const sequence of [1, 4, 5]) {
      member.receive(1, messages.prePrepare(sequence, member.batch("forged", 2), 2));
    }
    expect(accepted(member), "only numbers after the checkpoint").toEqual([5]);
  });

  test("B2: gets no second vote of a member that caught up past it", () => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    member.receive(0, messages.prePrepare(1, member.batch("first")));
    for (let sequence = 1; sequence <= 16; sequence++) learn(member, member.batch(`at ${sequence}`));
    expect([member.core.executed, member.core.stable]).toEqual([16, 0]);
    for (const sequence of [1, 2, 8])
      member.receive(0, messages.prePrepare(sequence, member.batch("second")));
    expect(accepted(member)).toEqual([1]);
  });
});

describe("a request", () => {
  test("B14: is skipped if another one in its batch is a full window ahead", () => {
    const member = TestMember.woken();
    const { messages } = member;
    const far = limits.requestNumbersMax + 5;
    const requests = [
      messages.request(3, "new", far),
      messages.request(3, "old", 5),
      messages.request(2, "other"),
    ];
    member.decide(1, member.batch(requests));
    expect(member.texts).toEqual(["new", "other"]);
    member.restart().settle();
    member.decide(2, member.batch([messages.request(3, "older", 4), messages.request(3, "next", far + 1)]));
    expect(member.texts).toEqual(["new", "other", "next"]);
  });

  test("B15: is broadcast until it is executed, because messages may be lost and members that accepted it do not wait for it", () => {
    const member = TestMember.woken();
    member.propose("x");
    for (let time = 0; time < 4; time++) {
      member.clearSent().advance(limits.statusPauseMsMax + 1);
      for (const place of member.others) expect(member.sentOf("request", place), `${time}`).not.toEqual([]);
    }
    const { request } = member.sentOf("request")[0]!;
    const batch = member.batch([request]);
    member.receive(0, member.messages.prePrepare(1, batch));
    member.clearSent().advance(limits.statusPauseMsMax + 1);
    expect(member.sentOf("request")).toEqual([{ kind: "request", request }]);
    learn(member, batch);
    member.clearSent().advance(limits.statusPauseMsMax + 1);
    expect(member.sentOf("request")).toEqual([]);
  });

  test("B14: does not expire while a primary skips it and orders later ones of the same member", () => {
    const member = TestMember.woken();
    member.propose("left out");
    const { request } = member.sentOf("request")[0]!;
    let served = 0;
    while (member.propose("served").kind === "accepted") {
      const { request: next } = member.sentOf("request").at(-1)!;
      learn(member.clearSent(), member.batch([next]));
      served += 1;
      expect(served, "the member must stop at some point").toBeLessThan(limits.requestNumbersMax);
    }
    learn(member, member.batch([request]));
    expect(member.texts.at(-1)).toBe("left out");
    expect(member.propose("and on").kind).toBe("accepted");
  });
});

describe("logged time", () => {
  test("B15: allows a group to accept batches after a restart, however long it ran before", () => {
    const member = TestMember.woken().decideThrough(1);
    member.timeMs += 600_000;
    member.decideThrough(2).restart().settle();
    member.decideThrough(3);
    expect(member.texts).toEqual(["at 1", "at 2", "at 3"]);
  });

  test("stays within the allowed clock difference, however many batches a faulty primary uses to push it ahead", () => {
    const member = TestMember.woken();
    const ahead = (by: number): Batch => ({ ...member.batch("x"), time: member.now.wall + by });
    for (let step = 1; step <= 5; step++) {
      member.decide(member.core.executed + 1, ahead(step * (clockDifference - 1000)));
    }
    expect(member.texts).toEqual(["x"]);
    expect(entryTime(member.entries.at(-1)!, 0)).toBeLessThanOrEqual(member.now.wall + clockDifference);
  });

  test("B15: stands still under the next primary until the clocks catch up, and its batches are accepted", () => {
    const member = TestMember.woken();
    const time = member.now.wall + clockDifference;
    member.decide(1, { ...member.batch("ahead"), time });
    const primary = TestMember.woken({ place: 0, messages: member.messages });
    learn(primary, { ...member.batch("ahead"), time });
    primary.restart().settle();
    primary.propose("next");
    primary.settle();
    const proposed = primary.sentOf("prePrepare").at(-1)!;
    member.clearSent().receive(0, proposed);
    expect(accepted(member)).toEqual([2]);
    expect(entryTime(member.decide(2, proposed.batch).entries.at(-1)!, 0)).toBe(time);
  });

  test("B32: can't jump to a batch of an earlier view after a new primary's commands: padding takes all its possible numbers", () => {
    const member = TestMember.woken({ limits: { inFlightBatchesMax: 3 } });
    const { messages } = member;
    member.receive(2, messages.viewChange(2, 2)).receive(3, messages.viewChange(3, 2)).settle();
    expect(member.sentOf("prePrepare"), "while no request waits").toEqual([]);
    member.propose("x");
    member.settle();
    const proposed = member.sentOf("prePrepare");
    // The first primary had executed nothing, so its batches have the numbers 1 to 3.
    expect(proposed.map(({ sequence, batch }) => [sequence, bytesOf(batch.requests) > 0])).toEqual([
      [1, false],
      [2, false],
      [3, true],
    ]);
  });

  test("B32: a new primary pads after a restart, too, and a backup executes that without any command", () => {
    const options = { limits: { inFlightBatchesMax: 3 } };
    const member = TestMember.woken(options);
    const { messages } = member;
    member.receive(2, messages.viewChange(2, 2)).receive(3, messages.viewChange(3, 2)).settle();
    const newView = member.sentOf("newView")[0]!;
    member.restart().propose("x");
    const backup = TestMember.woken({ ...options, place: 2, messages }).receive(1, newView);
    member.settle();
    const proposed = member.sentOf("prePrepare");
    for (const message of proposed) backup.receive(1, message);
    expect(accepted(backup)).toEqual([1, 2, 3]);
    for (const { sequence, batch } of proposed) backup.decide(sequence, batch, 2);
    expect(backup.texts).toEqual(["x"]);
  });

  test("B15: is right again once the primary's clock is, although it has proposed a batch an hour ahead", () => {
    const primary = TestMember.woken({ place: 0 });
    for (const wallErrorMs of [3_600_000, 0]) {
      primary.restart().wallErrorMs = wallErrorMs;
      primary.propose("x");
      primary.settle();
    }
    const { batch } = primary.sentOf("prePrepare").find(({ sequence }) => sequence === 2)!;
    expect(batch.time).toBeLessThan(primary.now.wall + clockDifference);
  });

  test("B32: has a no-op in each batch until the first one is executed, because a view change may drop that", () => {
    const primary = TestMember.woken({ place: 0 });
    const order = (): Batch => {
      primary.propose("x");
      primary.settle();
      return primary.sentOf("prePrepare").at(-1)!.batch;
    };
    primary.decide(1, order()).settle();
    primary.wallErrorMs = 60_000;
    const [first, second] = [order(), order()];
    primary.decide(2, first).settle();
    expect([first, second, order()].map(({ setsClock }) => setsClock)).toEqual([true, true, false]);
  });

  test("B32: jumps only with a no-op if the primary's clock is set back and then corrected", () => {
    const primary = TestMember.woken({ place: 0 });
    /** Orders a batch 20 s later, and returns its stamp relative to the right time. */
    const orderWith = (wallErrorMs: number): { errorMs: number; setsClock: boolean } => {
      primary.timeMs += 20_000;
      primary.wallErrorMs = wallErrorMs;
      primary.propose("x");
      primary.settle();
      const { sequence, batch } = primary.sentOf("prePrepare").at(-1)!;
      const errorMs = Math.round((batch.time - primary.now.wall) / 1000) + wallErrorMs;
      primary.decide(sequence, batch).settle();
      return { errorMs, setsClock: batch.setsClock };
    };
    expect([0, -12_000, 0, -5500, 0].map(orderWith)).toMatchObject([
      { errorMs: 0, setsClock: true },
      { errorMs: -7000, setsClock: false },
      { errorMs: 0, setsClock: true },
      { errorMs: -500, setsClock: false },
      { errorMs: -500, setsClock: false },
    ]);
  });
});

describe("members in view changes to different views", () => {
  test("B15: reach a common view, even if no view has a quorum and one member is silent", () => {
    const member = TestMember.woken({ place: 3 });
    const { messages } = member;
    member.receive(0, messages.viewChange(0, 3)).receive(2, messages.viewChange(2, 2));
    expect([member.core.role, member.core.view]).toEqual(["candidate", 2]);
    member.advance(4 * viewChangeTimeoutMs);
    expect(member.core.view, "the highest of the views").toBe(3);
  });

  test("B12: forward the primary's resignation, in case they are the only ones to get it", () => {
    const member = TestMember.woken({ place: 3 });
    const change = member.messages.viewChange(0, 2);
    member.receive(0, change);
    expect(member.core.view).toBe(2);
    for (const place of [1, 2]) expect(member.sentOf("viewChange", place)).toContainEqual(change);
    const other = TestMember.woken({ place: 2, messages: member.messages });
    other.receive(3, change);
    expect(other.core.view, "also if it is forwarded").toBe(2);
  });
});

describe("a snapshot", () => {
  test("B16: may replace a state whose earlier checkpoint is reported only afterwards", () => {
    const ahead = TestMember.woken({ place: 2 });
    const { messages } = ahead;
    ahead.decideThrough(8).stabilize(8);
    const snapshot = ahead.takeSnapshot();
    const digest = ahead.sentOf("checkpoint").at(-1)!.digest;
    const checkpoint = messages.checkpointProof(8, digest, [0, 2, 3]);
    const proof = messages.snapshotProof(checkpoint, snapshot.hash!, [0, 2]);
    const member = TestMember.woken({ messages });
    const decisions = ahead.recordsOf("executed").map(({ decision }) => decision);
    member.deliver(2, { kind: "decisions", decisions: decisions.slice(0, 4) });
    member.deliver(2, { kind: "snapshotNews", proof });
    member.snapshots.set(snapshot.index, ahead.entries);
    member.step((core, now, out) => core.snapshotArrived(messages.names[2]!, snapshot, now, out));
    while (member.texts.length < 4) member.applyNext();
    member.settle();
    expect([member.core.executed, member.texts]).toEqual([8, ahead.texts]);
  });
});

describe("recovery", () => {
  /** A member with a compacted log, whose snapshots each took longer than one checkpoint interval. */
  function oldMember(): TestMember {
    const member = TestMember.woken({ limits: { logKeptBytesMax: 1, logTailBytesMax: 1 } });
    for (const checkpoint of [4, 12]) {
      member.decideThrough(checkpoint).stabilize(checkpoint);
      member.takeSnapshot(() => member.decideThrough(checkpoint + 5).stabilize(checkpoint + 4));
      member.certifySnapshot();
    }
    return member;
  }

  test("B5, B17: can start anywhere before the records it needs, because a journal drops whole segments", () => {
    const { core } = oldMember();
    expect(core.neededFrom).toBeGreaterThan(10);
    const said = new Set<string>();
    for (let from = 1; from <= core.neededFrom; from++) {
      const member = oldMember();
      member.restart(from).settle();
      expect([member.core.executed, member.core.stable], `from record ${from}`).toEqual([17, 16]);
      expect(member.events.filter(({ kind }) => kind === "diverged")).toEqual([]);
      member.clearSent().decideThrough(20);
      said.add(
        member
          .sentOf("checkpoint")
          .map(({ sequence, digest }) => `${sequence} ${digest.join(" ")}`)
          .join(),
      );
      expect(member.texts).toHaveLength(20);
    }
    expect([...said], "its checkpoint votes agree").toHaveLength(1);
  });

  test("B14: restores which requests were executed, including those after the base", () => {
    const member = oldMember();
    const done = member.recordsOf("executed").flatMap(({ decision }) => decision.batch.requests);
    member.restart().settle();
    member.decide(18, member.batch([...done.slice(-10), member.messages.request(0, "new")]));
    expect(member.texts).toHaveLength(18);
    expect(member.core.executed).toBe(18 as Sequence);
  });
});

/** The member enters view 2, which re-proposes nothing. */
function inSecondView(member: TestMember): TestMember {
  const { messages } = member;
  return member.receive(
    1,
    messages.newView(
      2,
      [0, 1, 3].map((place) => ({ place, change: messages.viewChange(place, 2) })),
    ),
  );
}

describe("a single liar or lost message does not halt the group", () => {
  test("B15: a member still has a batch that a later view replaced, also after a restart", () => {
    const member = TestMember.woken({ place: 2 });
    const batch = member.batch("first");
    member.receive(0, member.messages.prePrepare(1, batch));
    const { sequence, digest } = member.sentOf("prepare")[0]!;
    inSecondView(member).receive(1, member.messages.prePrepare(1, member.batch("second", 2), 2));
    expect(accepted(member)).toEqual([1, 1]);
    member.restart().receive(3, { kind: "batchRequest", sequence, digest });
    expect(member.sentOf("batchAnswer")).toMatchObject([{ batch }]);
  });

  test("B15: a member executes a batch that it has replaced, once a quorum commits that in a later view", () => {
    const member = TestMember.woken({ place: 2 });
    const { messages } = member;
    const batch = member.batch("first");
    member.receive(0, messages.prePrepare(1, batch));
    inSecondView(member).receive(1, messages.prePrepare(1, member.batch("second", 2), 2));
    for (const place of [0, 1, 3]) member.receive(place, messages.commit(place, 1, batch, 4));
    expect(member.texts).toEqual(["first"]);
  });

  test("B15: a member asks again for a batch that the view re-proposes", () => {
    const member = TestMember.woken({ place: 2 });
    const { messages } = member;
    const batch = member.batch("unseen");
    const prepared = [messages.prepared(1, batch, [1, 3])];
    member.receive(
      1,
      messages.newView(
        2,
        [0, 1, 3].map((place) => ({ place, change: messages.viewChange(place, 2, prepared) })),
        [batch],
      ),
    );
    expect(
      member
        .clearSent()
        .advance(2 * statusMs)
        .sentOf("batchRequest"),
    ).toMatchObject([{ sequence: 1 }]);
  });

  test("B15: a member that left the view counts as complaining", () => {
    const member = TestMember.woken({ place: 2 });
    member.receive(1, member.messages.viewChange(1, 2)).advance(1000);
    expect(member.core.view).toBe(1);
    member.propose("starved");
    expect(member.advance(2 * viewChangeTimeoutMs).core.view).toBe(2);
  });

  test("B12: no member complains about a request that counts as executed", () => {
    const member = TestMember.woken();
    member.receive(3, { kind: "request", request: member.messages.request(3, "low", 1) });
    member.decide(1, member.batch([member.messages.request(3, "high", 5000)]));
    member.receive(3, status({ complains: true }));
    expect(member.advance(2 * viewChangeTimeoutMs).core.view).toBe(1);
  });
});

test("B7: an outdated primary proposes nothing below the snapshot that it installed", () => {
  const ahead = inSecondView(TestMember.woken({ place: 2 }))
    .decideThrough(4, 2)
    .stabilize(4);
  const snapshot = ahead.takeSnapshot();
  const proof = ahead.certifySnapshot().recordsOf("base").at(-1)!.proof!;
  const primary = TestMember.woken({ place: 0, messages: ahead.messages });
  primary.receive(3, { kind: "snapshotNews", proof }).receiveSnapshot(snapshot, ahead.entries);
  primary.receive(3, { kind: "request", request: ahead.messages.request(3, "late") });
  expect([primary.core.executed, primary.sentOf("prePrepare")]).toEqual([4, []]);
});

test("reads alone bring snapshots and compaction, and leave the signed count of bytes as it is", () => {
  const member = TestMember.woken({
    limits: { checkpointSequences: 1, snapshotLogBytes: limits.snapshotLogBytes },
  });
  const interval = limits.snapshotCheckpointsMax;
  const taken: number[] = [];
  for (let sequence = 1; sequence <= 2 * interval; sequence++) {
    learn(member.clearSent(), member.batch([member.messages.request(2, [])]));
    if (!member.stabilize(sequence).core.snapshotDue) continue;
    taken.push(member.takeSnapshot().index);
    member.certifySnapshot();
  }
  expect(taken).toEqual([interval, 2 * interval]);
  expect(member.recordsOf("base").at(-1)?.latest.sinceSnapshot).toBe(concatBytes(member.entries).length);
  // The log starts at the last sampled entry before the first snapshot.
  expect(member.records[member.core.neededFrom - 1]).toMatchObject({ decision: { sequence: 963 } });
  expect(member.restart().core.executed).toBe(2 * interval);
});

test("B15: a member that restarts from a snapshot beyond its window adopts an earlier stable checkpoint", () => {
  const member = TestMember.woken();
  for (let sequence = 1; sequence <= 16; sequence++) learn(member, member.batch("x"));
  member.takeSnapshot();
  const proof = member.messages.checkpointProof(12, new Uint8Array(32), [0, 2, 3]);
  member.restart().receive(0, { kind: "checkpointNews", proof });
  expect([member.core.stable, member.decideThrough(17).sentOf("commit").length]).toEqual([12, 1]);
});
