/**
 * Goal: a crash at a rare moment neither stalls a group nor breaks a promise. Method: we steer four members to that moment, which
 * random seeds don't reach. Then the faults end, and the group must execute all requests.
 */
import { describe, expect, it } from "vitest";
import type { PbftLimits } from "../../pbft/options.ts";
import { ByzantineGroup } from "./group.ts";
import type { Member } from "./member.ts";
import { playGroup } from "./play.ts";

class Group extends ByzantineGroup {
  /** The member stays silent, also after the faults end. */
  lose(member: Member): void {
    this.liars.set(member.id, {});
    this.isLinked = (from) => from !== member;
  }

  decide(batches: number): void {
    for (let count = 0; count < batches; count++) {
      this.propose(this.members[0]!);
      this.run(50_000);
    }
  }

  restart(...members: readonly Member[]): void {
    for (const member of members) {
      member.crash(1);
      member.start();
    }
    this.run(50_000);
  }
}

type Four = readonly [Member, Member, Member, Member];

function failureOf(
  limits: Partial<PbftLimits>,
  steer: (group: Group, members: Four) => void,
): string | undefined {
  const group = new Group({ seed: 1, members: 4, limits, segmentRecords: 1 });
  const [m1, m2, m3, m4] = group.members;
  return playGroup(group, 1, () => {
    group.run(100_000);
    steer(group, [m1!, m2!, m3!, m4!]);
  }).failure?.detail;
}

const manySnapshots = { checkpointSequences: 1, snapshotLogBytes: 1, logKeptBytesMax: 1 };

describe("a member that restarts", () => {
  it("B13: reuses no request number, even if it became primary before its first sync", () => {
    const failure = failureOf({}, (group, [m1, m2, m3, m4]) => {
      group.syncMicros.set(m2.id, 60_000_000);
      group.restart(m2);
      group.propose(m2);
      m1.resign();
      group.run(5000);
      for (const member of [m1, m3, m4]) member.suspend();
      group.run(500_000);
      m2.crash();
      for (const member of [m1, m3, m4]) member.resume();
      group.syncMicros.clear();
      m2.start();
      group.propose(m2);
    });
    expect(failure).toBeUndefined();
  });

  it("B15: still serves the first decisions if its journal starts with them", () => {
    const failure = failureOf(
      { checkpointSequences: 2, snapshotLogBytes: 300 },
      (group, [m1, m2, m3, m4]) => {
        group.isolate(m4.id);
        for (const { id } of [m2, m3]) group.deaf.set(id, new Set(["snapshot"]));
        group.decide(1);
        // Writes the view again, so that the journal can drop all before the first batch.
        group.restart(m2, m3);
        while (m2.core?.base === undefined) group.decide(1);
        group.decide(2);
        group.restart(m2, m3);
        group.cut(m2.id, m4.id, false);
        group.run(5_000_000);
        expect(m4.applied).toBe(m1.applied);
      },
    );
    expect(failure).toBeUndefined();
  });

  it("B15: makes a received snapshot's checkpoint stable if the crash came between the two records", () => {
    const failure = failureOf(manySnapshots, (group, [m1, , , m4]) => {
      // Only the liar gets a quorum for the checkpoints.
      group.liars.set(m1.id, { lie: (message) => (message.kind.startsWith("checkpoint") ? [] : [message]) });
      group.isolate(m4.id);
      group.decide(2);
      group.cut(m1.id, m4.id, false);
      while (m4.core?.base === undefined) group.run(10);
      m4.crash(0.5);
      group.lose(m1);
      m4.start();
      expect(m4.core.stable).toBe(2);
    });
    expect(failure).toBeUndefined();
  });

  it("proves its last snapshot with the vote of one other member", () => {
    const failure = failureOf(manySnapshots, (group, [m1, m2, , m4]) => {
      group.deaf.set(m2.id, new Set(["snapshot"]));
      group.decide(1);
      for (const member of [m1, m4]) group.isolate(member.id);
      group.deaf.clear();
      group.restart(m2);
      expect(m2.core?.offered).toBe(m2.applied);
    });
    expect(failure).toBeUndefined();
  });
});

describe("a member whose disk hangs", () => {
  it("B20: shows no proof that contains its own vote", () => {
    const failure = failureOf({ checkpointSequences: 1 }, (group, [m1, m2, , m4]) => {
      group.syncMicros.set(m2.id, 1_000_000);
      group.isLinked = (from, to, message) =>
        to !== m4 || from === m2 || !message?.kind.startsWith("checkpoint");
      group.propose(m1);
      group.run(500_000);
      expect([m2.core?.stable, m4.core?.stable]).toEqual([1, 0]);
    });
    expect(failure).toBeUndefined();
  });
});

it("a member that was down votes again while the group stays busy", () => {
  const group = new Group({
    seed: 1,
    members: 4,
    limits: { checkpointSequences: 16 },
    timeoutFactor: 2,
    delayMinMicros: 200,
    delayMicros: 0,
  });
  const [m1, m4] = [group.members[0]!, group.members[3]!];
  group.start();
  m4.crash();
  for (let count = 0; count < 400; count++) {
    if (count === 60) m4.start();
    group.propose(m1);
    group.run(1500);
  }
  expect(m4.core?.stable).toBe(m1.core?.stable);
});
