/**
 * Snapshots, as one agent and its leader handle them: what is kept, what is removed, and what a restart finds. Method: agents
 * stepped by hand, with limits of a few entries. `model.test.ts` does the same at random.
 */
import { describe, expect, test } from "vitest";
import {
  agentId,
  AssertionError,
  createOutbox,
  entryTime,
  membersOf,
  Prng,
  type Members,
  type Micros,
  type RecordNumber,
  type Term,
} from "../../core/index.ts";
import { encodeAnchor } from "../fields.ts";
import type { LogProtocol, LogRecord } from "../messages.ts";
import type { ReplicatedLog } from "../replicated-log.ts";
import { createCore, kindOf, preVoteAnswerOf, voteAnswer, voteRequest } from "./test-mechanism.ts";
import { append, is, runOf, type Content, type TestAgent, type TestCluster } from "./test-cluster.ts";
import type { SnapshotFile } from "./test-agent.ts";
import {
  a1,
  anchorOf,
  asOfTerm,
  decide,
  index,
  leftBehind,
  said,
  snapshotFor,
  started,
} from "./test-stories.ts";

describe("a snapshot taken by this agent", () => {
  test("R30, R31: the log is compacted once the record of the snapshot is durable", () => {
    const cluster = started();
    decide(cluster, "abcdef");
    const agent = cluster.agent(2);
    cluster.run(60);
    expect(agent.core.status()).toMatchObject({ base: 0, first: 1, last: 7 });
    cluster.snapshots.take(agent);
    expect(agent.core.status(), "not yet").toMatchObject({ base: 7, first: 1 });
    expect(agent.core.neededFrom).toBe(1);
    cluster.sync(agent);
    const { first } = agent.core.status();
    expect(first, "the last record stays").toBe(7);
    expect(agent.core.neededFrom).toBe(agent.core.recordOf(index(7)));
    expect(agent.core.recordOf(index(6))).toBeUndefined();
    expect(agent.core.termAt(index(6)), "the term of the entry before the next one").toBe(1);
    decide(cluster, "g");
    expect(said(agent)).toBe("abcdefg");
  });

  test("R20: a restart begins with its state and delivers the entries after it", () => {
    const cluster = started();
    decide(cluster, "abc");
    const agent = cluster.agent(2);
    cluster.snapshots.take(agent);
    decide(cluster, "de");
    cluster.crash(agent);
    cluster.restart(agent);
    expect(agent.core.status()).toMatchObject({ base: 4, last: 6, committed: 4, applied: 4 });
    expect(said(agent)).toBe("abc");
    cluster.run(60);
    expect(said(agent)).toBe("abcde");
  });

  test("R20: if its record is lost in a crash, the previous one counts, with everything that belongs to it", () => {
    const cluster = started();
    decide(cluster, "abc");
    const agent = cluster.agent(2);
    cluster.snapshots.take(agent);
    decide(cluster, "def");
    cluster.snapshots.take(agent);
    expect(agent.core.base?.index).toBe(7);
    cluster.crash(agent);
    cluster.restart(agent);
    expect(agent.core.status()).toMatchObject({ base: 4, last: 7, applied: 4 });
    cluster.run(60);
    expect(said(agent)).toBe("abcdef");
  });

  test("R3: term and vote outlive the records in which they were written first", () => {
    const cluster = started();
    decide(cluster, "abc");
    const agent = cluster.agent(2);
    const hardState = agent.records.findIndex(({ kind }) => kind === "hardState") + 1;
    cluster.snapshots.take(agent);
    cluster.sync(agent);
    expect(agent.core.neededFrom).toBeGreaterThan(hardState);
    cluster.crash(agent);
    cluster.restart(agent);
    expect(agent.core).toMatchObject({ term: 1, votedFor: "a1" });
    cluster.tell(agent, "a3", voteRequest(1, [99, 1]));
    cluster.sync(agent);
    expect(cluster.take(is(kindOf.voteAnswer)).map(({ message }) => message)).toEqual([
      voteAnswer(1, "refused", [4, 1]),
    ]);
  });

  test("R31: replaced entries are needed for as long as later records build on them", () => {
    const cluster = started();
    decide(cluster, "abc");
    const agent = cluster.agent(2);
    cluster.run(60);
    cluster.isolate(agent);
    cluster.tell(agent, "a1", append(1, [4, 1], 4, runOf(5, 1)));
    cluster.snapshots.take(agent);
    cluster.tell(agent, "a1", append(1, [5, 1], 4, runOf(6, 1)));
    cluster.sync(agent);
    const { first } = agent.core.status();
    expect([first, agent.core.neededFrom]).toEqual([5, agent.core.recordOf(index(5))]);
    const { neededFrom } = agent.core;
    // A leader of term 2 has another entry 5. Its term is durable, but not yet that entry.
    cluster.tell(agent, "a3", append(2, [4, 1], 4, runOf(5, 2)));
    cluster.sync(agent, agent.records.length - 1);
    expect(agent.core.neededFrom).toBe(neededFrom);
    cluster.crash(agent);
    cluster.restart(agent);
    expect([agent.core.lastIndex, agent.core.termAt(index(5))]).toEqual([6, 1]);
    // Now it is. The record of the old entry 6 comes after the base and builds on the old entry 5.
    cluster.tell(agent, "a3", append(2, [4, 1], 4, runOf(5, 2)));
    cluster.sync(agent);
    expect(agent.core.neededFrom).toBe(neededFrom);
    cluster.crash(agent);
    cluster.restart(agent);
    expect([agent.core.lastIndex, agent.core.termAt(index(5))]).toEqual([5, 2]);
  });

  test("R31: no record before a base that ended the log is needed", () => {
    const { cluster, left, file } = snapshotFor();
    cluster.snapshots.arrive(left, a1, file);
    const record = left.records.length;
    cluster.tell(left, "a1", append(1, [7, 1], 7, runOf(8, 1)));
    cluster.sync(left);
    expect(left.core.neededFrom).toBe(record);
    cluster.tell(left, "a2", append(2, [7, 1], 7, runOf(8, 2)));
    cluster.sync(left);
    expect(left.core.neededFrom).toBe(record);
    cluster.crash(left);
    cluster.restart(left);
    expect(left.core).toMatchObject({ lastIndex: 8, term: 2 });
  });

  test("R23: a base repeats the members without a new event", () => {
    const cluster = started();
    decide(cluster, "a");
    const agent = cluster.agent(2);
    cluster.snapshots.take(agent);
    cluster.sync(agent);
    expect(agent.eventsOf("members")).toEqual([]);
  });

  test("R36: a tail of limited size before it is kept, and lagging peers get their entries from there", () => {
    const bounds = { logKeptBytesMax: 600, logHeldBytesMax: 1 };
    const { cluster, leader, left } = leftBehind({ limits: bounds });
    cluster.snapshots.take(leader);
    cluster.settle();
    cluster.heal();
    cluster.run(200);
    expect([left.core.base, said(left)]).toEqual([undefined, "abcdef"]);
    decide(cluster, "0123456789");
    cluster.snapshots.take(leader);
    cluster.settle();
    const { base, first } = leader.core.status();
    expect((base - first) * 57).toBeLessThanOrEqual(600);
    expect((base - first) * 57).toBeGreaterThan(300);
  });

  test("the base has the same name, size and anchor as the snapshot", () => {
    const cluster = started();
    decide(cluster, "a");
    const agent = cluster.agent(1);
    expect(agent.core.base).toBeUndefined();
    const { snapshot } = cluster.snapshots.freeze(agent);
    cluster.snapshots.take(agent);
    expect(agent.core.base).toEqual(snapshot);
    cluster.sync(agent);
    cluster.crash(agent);
    cluster.restart(agent);
    expect(agent.core.base).toEqual(snapshot);
  });

  test("one that is not newer than the base changes nothing", () => {
    const cluster = started();
    decide(cluster, "a");
    const agent = cluster.agent(1);
    const older = cluster.snapshots.freeze(agent);
    decide(cluster, "b");
    const newer = cluster.snapshots.freeze(agent);
    for (const file of [newer, older, newer]) cluster.snapshots.store(agent, file);
    expect(agent.records.filter(({ kind }) => kind === "base")).toHaveLength(2);
    expect(agent.core.base?.index).toBe(3);
  });

  test("R30: one with unapplied entries or a wrong anchor is a bug of the driver", () => {
    const cluster = started();
    decide(cluster, "a");
    const agent = cluster.agent(1);
    const { snapshot } = cluster.snapshots.freeze(agent);
    const anchor = encodeAnchor({ term: 9 as Term, time: 0, members: cluster.members });
    for (const wrong of [{ index: index(3) }, { anchor }, { anchor: new Uint8Array(3) }]) {
      const taken = { ...snapshot, ...wrong };
      expect(() => cluster.step(agent, (core, out) => core.snapshotTaken(taken, cluster.now, out))).toThrow(
        AssertionError,
      );
    }
  });

  test("a new member that has not reached the entry that adds it does not write a base without members", () => {
    const cluster = started({ voters: 1 });
    decide(cluster, "ab");
    const newcomer = cluster.join();
    cluster.tell(newcomer, "a1", append(1, [0, 0], 3, runOf(1, 1, 1, 1)));
    cluster.sync(newcomer);
    cluster.apply(newcomer);
    expect(newcomer.applied).toBe(3);
    cluster.snapshots.take(newcomer);
    expect(newcomer.core.base).toBeUndefined();
  });

  test("a group of one: its log stays within its limits for ever", () => {
    const cluster = started({ voters: 1, limits: { logKeptBytesMax: 200 } });
    const agent = cluster.agent(1);
    for (let round = 0; round < 20; round++) {
      decide(cluster, "0123456789");
      cluster.snapshots.take(agent);
      cluster.settle();
      const { base, first } = agent.core.status();
      expect(base - first).toBeLessThanOrEqual(5);
      expect(agent.records.length - agent.core.neededFrom).toBeLessThan(10);
    }
    cluster.crash(agent);
    cluster.restart(agent);
    cluster.run(400);
    expect(said(agent)).toHaveLength(200);
  });

  test("R37: a leader continues from the logged time at the end of the snapshot, whatever its clock says", () => {
    const cluster = started({ voters: 1 });
    const agent = cluster.agent(1);
    decide(cluster, "a");
    const { wall } = cluster.now;
    cluster.snapshots.take(agent);
    const base = agent.records.at(-1);
    // Only the base is left, as after a snapshot from a peer, and the clock is wrong.
    const { core, out } = coreFrom(base === undefined ? [] : [base], 9, cluster.members);
    const early = { monotonic: 1 as Micros, wall: 5 as Micros };
    core.wake(early, out);
    core.durable(9 as RecordNumber, early, out);
    expect(core.role).toBe("leader");
    const noop = out.records.toArray().find((record) => record.kind === "entries");
    expect(noop?.kind === "entries" && entryTime(noop.run.bytes, 0)).toBe(wall);
  });
});

describe("a snapshot from a peer", () => {
  test("R32, R33: it becomes the base, then replaces the state once that is durable, and then commits continue", () => {
    const { cluster, left, file } = snapshotFor();
    cluster.snapshots.arrive(left, a1, file);
    expect(left.core.status()).toMatchObject({ base: 7, first: 8, last: 7, committed: 7, applied: 1 });
    expect(left.core.status().durable).toBe(1);
    expect(left.eventsOf("restore")).toEqual([]);
    expect(cluster.take(is("appendMatched")), "R34: acknowledged only once its record is durable").toEqual(
      [],
    );
    cluster.sync(left);
    expect(left.eventsOf("restore")).toEqual([{ kind: "restore", snapshot: file.snapshot }]);
    expect(cluster.take(is("appendMatched")).map(({ to, message }) => [to, message])).toEqual([
      ["a1", { kind: "appendMatched", term: 1, matched: 7 }],
    ]);
    cluster.tell(left, "a1", append(1, [7, 1], 8, runOf(8, 1)));
    cluster.sync(left);
    expect(
      [left.core.commitIndex, left.core.status().durable, left.commits],
      "the state is not replaced yet",
    ).toEqual([8, 8, []]);
    cluster.snapshots.restore(left);
    expect(left.commits.map(({ run }) => run.first)).toEqual([8]);
    cluster.apply(left);
    expect(left.core.appliedIndex).toBe(8);
  });

  test("R33: runs that were delivered may be applied until the restore, and none of them after it", () => {
    const { cluster, leader, left } = leftBehind();
    cluster.heal();
    for (const at of [2, 3, 4]) cluster.tell(left, "a1", append(1, [at - 1, 1], at, runOf(at, 1)));
    cluster.sync(left);
    expect(left.commits).toHaveLength(3);
    cluster.snapshots.arrive(left, leader.id, cluster.snapshots.freeze(leader));
    cluster.apply(left);
    expect([left.core.appliedIndex, left.commits.length]).toEqual([2, 2]);
    cluster.sync(left);
    expect(left.commits, "the driver has dropped them").toEqual([]);
    expect(() =>
      cluster.step(left, (core, out) => core.applied(index(3), undefined, cluster.now, out)),
    ).toThrow(AssertionError);
    cluster.snapshots.restore(left);
    expect(left.core.appliedIndex).toBe(7);
    expect(said(left)).toBe("abcdef");
  });

  test("an open journal load for the old state is forgotten", () => {
    const { cluster, left, file } = snapshotFor({ limits: { logTailBytesMax: 60, applyBytesMax: 60 } });
    cluster.tell(left, "a1", append(1, [1, 1], 1, runOf(2, 1)));
    cluster.tell(left, "a1", append(1, [2, 1], 1, runOf(3, 1)));
    cluster.sync(left);
    cluster.tell(left, "a1", { kind: "commit", term: 1 as Term, commit: index(3) });
    expect(left.loads).toMatchObject([{ first: 2 }]);
    cluster.snapshots.arrive(left, a1, file);
    const { ticket } = left.loads.shift()!;
    cluster.step(left, (core, out) => core.loaded(ticket, runOf(2, 1), cluster.now, out));
    expect(left.commits).toEqual([]);
    cluster.settle();
    expect(said(left)).toBe("abcdef");
  });

  test("R14: reads wait for the state", () => {
    const { cluster, left, file } = snapshotFor();
    cluster.tell(left, "a1", { kind: "heartbeat", term: 1 as Term, commit: index(1), round: 99 });
    cluster.read(left);
    const asked = cluster.take(is("readRequest"))[0]!.message;
    const ticket = asked.kind === "readRequest" ? asked.ticket : undefined;
    cluster.tell(left, "a1", {
      kind: "readAnswer",
      ticket: ticket!,
      outcome: { kind: "index", index: index(6) },
    });
    cluster.snapshots.arrive(left, a1, file);
    cluster.sync(left);
    expect(left.eventsOf("readable")).toEqual([]);
    cluster.snapshots.restore(left);
    expect(left.eventsOf("readable")).toEqual([{ kind: "readable", ticket }]);
  });

  test("R20: a crash before its record is durable restores the old state, a later one the snapshot", () => {
    for (const surviving of [0, 1]) {
      const { cluster, left, file } = snapshotFor();
      cluster.snapshots.arrive(left, a1, file);
      cluster.crash(left, surviving);
      cluster.restart(left);
      expect(left.core.status()).toMatchObject(
        surviving === 0 ? { base: 0, last: 1, applied: 0 } : { base: 7, last: 7, applied: 7 },
      );
      cluster.run(200);
      expect(said(left)).toBe("abcdef");
    }
  });

  test("pitfall 16: R32, R6: entries that contradict it are removed with all after them, and their late writes do not count", () => {
    const { cluster, left, file } = snapshotFor();
    left.diskHangs = true;
    // Entries 2 to 9, from a leader of term 2 that no one else heard.
    cluster.tell(left, "a2", append(2, [1, 1], 1, runOf(2, 2, 2, 2, 2, 2, 2, 2, 2)));
    expect(left.core.lastIndex).toBe(9);
    const before = left.records.length;
    cluster.snapshots.arrive(left, a1, asOfTerm(cluster, file, 3));
    expect(left.core.status()).toMatchObject({ term: 3, last: 7, committed: 7, durable: 1 });
    expect(left.core.termAt(index(7))).toBe(3);
    cluster.sync(left, before);
    expect(left.core.status().durable).toBe(1);
    cluster.sync(left);
    expect(left.core.status().durable).toBe(7);
    cluster.crash(left);
    left.diskHangs = false;
    expect(left.log).toHaveLength(7);
  });

  test("pitfall 16: R32: one that the log already covers is acknowledged but not installed", () => {
    const cluster = started();
    decide(cluster, "abc");
    const [leader, agent] = [cluster.agent(1), cluster.agent(2)];
    cluster.snapshots.take(leader);
    cluster.settle();
    decide(cluster, "d");
    const records = agent.records.length;
    for (let times = 0; times < 2; times++) {
      cluster.snapshots.arrive(agent, leader.id, leader.files.get(4)!);
      expect(cluster.take(is("appendMatched")).map(({ message }) => message)).toEqual([
        { kind: "appendMatched", term: 1, matched: 5 },
      ]);
    }
    expect([agent.records.length, agent.core.base, agent.restoring]).toEqual([records, undefined, undefined]);
  });

  test("R32: if the log has its entries by now, they are committed and applied", () => {
    const { cluster, left, file } = snapshotFor();
    cluster.tell(left, "a1", append(1, [1, 1], 1, runOf(2, 1, 1, 1, 1, 1, 1, 1)));
    const recordCount = left.records.length;
    expect(left.core).toMatchObject({ lastIndex: 8, commitIndex: 1 });
    cluster.snapshots.arrive(left, a1, file);
    expect(left.core).toMatchObject({ lastIndex: 8, commitIndex: 7, base: undefined });
    expect(left.records).toHaveLength(recordCount);
    expect(cluster.take(is("appendMatched")), "R34: its entries are not durable yet").toEqual([]);
    cluster.sync(left);
    expect(cluster.take(is("appendMatched")).map(({ message }) => message)).toContainEqual({
      kind: "appendMatched",
      term: 1,
      matched: 7,
    });
  });

  test("pitfall 16: R32: one that contradicts committed entries stops the member and changes nothing else", () => {
    const cluster = started();
    decide(cluster, "abc");
    const [leader, agent] = [cluster.agent(1), cluster.agent(2)];
    const records = agent.records.length;
    cluster.snapshots.arrive(agent, leader.id, asOfTerm(cluster, cluster.snapshots.freeze(leader), 9));
    const named = { index: 4, own: { term: 1, time: expect.any(Number) as number }, theirs: { term: 9 } };
    const contradiction = { kind: "entry", ...named, from: "a1", term: 1 };
    expect(agent.eventsOf("contradicted")).toMatchObject([{ contradiction }]);
    expect([agent.records.length, agent.core.term, cluster.take(is("appendMatched"))]).toEqual([
      records,
      1,
      [],
    ]);
  });

  test("one with an invalid anchor is ignored", () => {
    const { cluster, left, file } = snapshotFor();
    const nobody = encodeAnchor({ term: 1 as Term, time: 0, members: membersOf([]) });
    const whole = anchorOf(cluster, 1);
    const noTerm = anchorOf(cluster, 0);
    const longer = new Uint8Array([...whole, 0]);
    for (const anchor of [new Uint8Array(0), whole.subarray(0, -1), longer, nobody, noTerm]) {
      cluster.snapshots.arrive(left, a1, { ...file, snapshot: { ...file.snapshot, anchor } });
    }
    expect([left.core.base, left.core.lastIndex, cluster.wire]).toEqual([undefined, 1, []]);
  });

  test("a leader ignores it, and so does any agent before its first wake", () => {
    const { cluster, leader, left, file } = snapshotFor();
    const later = { ...file, snapshot: { ...file.snapshot, index: index(50) } };
    cluster.snapshots.arrive(leader, left.id, later);
    expect(leader.core).toMatchObject({ role: "leader", lastIndex: 7 });
    const { core, out } = coreFrom([], 1, cluster.members);
    core.snapshotArrived(a1, file.snapshot, cluster.now, out);
    expect(out.records.count).toBe(0);
  });

  test("R2: one of a later term ends the current term and any candidacy", () => {
    const { cluster, left, file } = snapshotFor();
    cluster.tell(left, "a1", { kind: "campaignNow", term: 1 as Term });
    expect(left.core.role).toBe("candidate");
    cluster.snapshots.arrive(left, a1, asOfTerm(cluster, file, 4));
    expect(left.core).toMatchObject({ role: "follower", term: 4, votedFor: undefined });
    cluster.sync(left);
    cluster.crash(left);
    cluster.restart(left);
    expect(left.core).toMatchObject({ term: 4, lastIndex: 7 });
  });

  test.each(["pre-vote", "candidacy"])("R102: one of an earlier or the same term ends a %s, too", (stage) => {
    const { cluster, left, file } = snapshotFor();
    if (stage === "candidacy") cluster.tell(left, "a1", { kind: "campaignNow", term: 1 as Term });
    else cluster.step(left, (core, out) => core.campaign(cluster.now, out));
    cluster.snapshots.arrive(left, a1, file);
    cluster.sync(left);
    const approval =
      stage === "candidacy" ? voteAnswer(2, "granted") : preVoteAnswerOf(left.preVote, "granted", 1);
    cluster.tell(left, "a2", approval);
    expect(left.core).toMatchObject({ role: "follower", lastIndex: 7 });
  });

  test("pitfall 15: R23: its members are in force from then on, and after a restart", () => {
    const { cluster, left, file } = snapshotFor();
    const members: Members = membersOf([a1, agentId("a2")], [left.id]);
    const anchor = encodeAnchor({ term: 1 as Term, time: 0, members });
    cluster.snapshots.arrive(left, a1, { ...file, snapshot: { ...file.snapshot, anchor } });
    expect([left.core.role, left.core.status().members]).toEqual(["learner", members]);
    expect(left.core.deadline).toBe(Number.POSITIVE_INFINITY);
    cluster.sync(left);
    cluster.crash(left);
    cluster.restart(left);
    expect(left.core.role).toBe("learner");
  });

  test("R23: members from entries that it replaces are no longer in force", () => {
    const { cluster, left, file } = snapshotFor();
    const others = membersOf(cluster.members.voters, [agentId("a4")]);
    const entries: Content[] = Array.from({ length: 8 }, () => [2, "void"]);
    cluster.tell(left, "a2", append(2, [1, 1], 0, runOf(2, ...entries, [2, others])));
    expect(left.core.status().members).toEqual(others);
    cluster.snapshots.arrive(left, a1, asOfTerm(cluster, file, 3));
    expect(left.core.status().members).toEqual(cluster.members);
    expect(left.eventsOf("members").map((event) => event.members)).toEqual([others, cluster.members]);
  });

  test("a leader's checkpoint inside the snapshot is not waited for", () => {
    const { cluster, left, file } = snapshotFor({ limits: { checkpointEntriesMax: 2 } });
    const checkpoint = (at: number) => ({ index: index(at), digest: Uint8Array.of(1) });
    const heartbeat = { kind: "heartbeat", term: 1 as Term, commit: index(1), round: 90 } as const;
    cluster.tell(left, "a1", { ...heartbeat, checkpoint: checkpoint(6) });
    cluster.snapshots.arrive(left, a1, file);
    cluster.sync(left);
    cluster.snapshots.restore(left);
    cluster.tell(left, "a1", { ...heartbeat, checkpoint: checkpoint(8) });
    cluster.tell(left, "a1", append(1, [7, 1], 8, runOf(8, 1)));
    cluster.sync(left);
    cluster.apply(left);
    expect(left.eventsOf("diverged"), "8 is compared").toEqual([{ kind: "diverged", index: 8 }]);
  });
});

describe("a second snapshot", () => {
  /** The third agent lags behind two snapshots, at 4 and 7. */
  function two(): { cluster: TestCluster; left: TestAgent; first: SnapshotFile; second: SnapshotFile } {
    const cluster = started();
    const left = cluster.agent(3);
    const leader = cluster.agent(1);
    cluster.isolate(left);
    decide(cluster, "abc");
    const first = cluster.snapshots.freeze(leader);
    decide(cluster, "def");
    const second = cluster.snapshots.freeze(leader);
    cluster.heal();
    cluster.wire = [];
    return { cluster, left, first, second };
  }

  test("pitfall 16: R33: before the first is durable: the state is replaced only by the second", () => {
    const { cluster, left, first, second } = two();
    cluster.snapshots.arrive(left, a1, first);
    cluster.snapshots.arrive(left, a1, second);
    cluster.sync(left, left.records.length - 1);
    expect([left.eventsOf("restore"), left.core.status().durable]).toEqual([[], 4]);
    cluster.sync(left);
    expect(left.eventsOf("restore").map(({ snapshot }) => snapshot.index)).toEqual([7]);
    cluster.snapshots.restore(left);
    expect(said(left)).toBe("abcdef");
  });

  test("pitfall 16: R33: while the first replaces the state: the second replaces it instead", () => {
    const { cluster, left, first, second } = two();
    cluster.snapshots.arrive(left, a1, first);
    cluster.sync(left);
    cluster.snapshots.arrive(left, a1, second);
    cluster.sync(left);
    expect(left.eventsOf("restore").map(({ snapshot }) => snapshot.index)).toEqual([4, 7]);
    expect(() =>
      cluster.step(left, (core, out) => core.applied(index(4), undefined, cluster.now, out)),
    ).toThrow(AssertionError);
    cluster.snapshots.restore(left);
    expect([left.applied, left.core.appliedIndex]).toEqual([7, 7]);
  });

  test("R33: the first may finish before the second is durable", () => {
    const { cluster, left, first, second } = two();
    cluster.snapshots.arrive(left, a1, first);
    cluster.sync(left);
    cluster.snapshots.arrive(left, a1, second);
    cluster.snapshots.restore(left);
    expect([left.core.appliedIndex, left.commits]).toEqual([4, []]);
    cluster.sync(left);
    cluster.snapshots.restore(left);
    expect(said(left)).toBe("abcdef");
  });

  test("an older one after a newer one changes nothing", () => {
    const { cluster, left, first, second } = two();
    cluster.snapshots.arrive(left, a1, second);
    cluster.snapshots.arrive(left, a1, first);
    cluster.settle();
    expect([left.core.base?.index, said(left)]).toEqual([7, "abcdef"]);
  });

  test("an own snapshot that finishes after a newer one arrived changes nothing", () => {
    const { cluster, left, second } = two();
    cluster.settle();
    const own = cluster.snapshots.freeze(left);
    cluster.snapshots.arrive(left, a1, second);
    cluster.snapshots.store(left, own);
    cluster.settle();
    expect(left.core.base?.index).toBe(7);
    expect(() => cluster.snapshots.freeze(left)).not.toThrow();
  });

  test("R33: no snapshot is taken of a state that is being replaced", () => {
    const { cluster, left, second } = two();
    cluster.snapshots.arrive(left, a1, second);
    cluster.sync(left);
    expect(() => cluster.snapshots.freeze(left)).toThrow(AssertionError);
  });
});

/** Agent a1 with these records. The last one has the number before `next`. */
function coreFrom(
  records: readonly LogRecord[],
  next: number,
  members: Members,
): { core: ReplicatedLog; out: ReturnType<typeof createOutbox<LogProtocol>> } {
  const core = createCore(
    { self: a1, members, prng: new Prng(1), electionTimeoutMs: [150, 300], heartbeatMs: 50 },
    { records, next: next as RecordNumber },
  );
  return { core, out: createOutbox<LogProtocol>() };
}
