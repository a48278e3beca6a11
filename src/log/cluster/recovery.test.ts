/** Recovery from the records of an earlier run. */
import { describe, expect, test } from "vitest";
import {
  agentId,
  AssertionError,
  createOutbox,
  membersOf,
  Prng,
  unknownMembers,
  type AgentId,
  type LogIndex,
  type Members,
  type Micros,
  type RecordNumber,
  type Term,
} from "../../core/index.ts";
import type { BaseRecord, LogEnd, LogProtocol, LogRecord } from "../messages.ts";
import type { ReplicatedLog } from "../replicated-log.ts";
import { wholeLog } from "../whole-log.ts";
import { createCore, grants, voteRequest, type End } from "./test-mechanism.ts";
import { runOf, TestCluster, texts, append, type Content } from "./test-cluster.ts";
import { baseOf, index } from "./test-stories.ts";

const members: Members = membersOf([agentId("a"), agentId("b"), agentId("c")]);
const now = { monotonic: 1_000_000 as Micros, wall: 1 as Micros };

function coreFrom(records: readonly LogRecord[], next: number, applied?: LogEnd): ReplicatedLog {
  return createCore(
    {
      self: members.voters[0]!,
      members,
      prng: new Prng(1),
      electionTimeoutMs: [150, 300],
      heartbeatMs: 50,
      applied,
    },
    {
      records,
      next: next as RecordNumber,
    },
  );
}

describe("restart", () => {
  test("R20: term, vote and log are restored, and all committed entries are delivered again", () => {
    const cluster = new TestCluster().start();
    cluster.propose(cluster.agent(1), "x", "y");
    cluster.settle();
    const agent = cluster.agent(2);
    cluster.crash(agent);
    cluster.restart(agent);
    expect(agent.core).toMatchObject({
      role: "follower",
      term: 1,
      votedFor: "a1",
      lastIndex: 3,
      commitIndex: 0,
    });
    cluster.run(60);
    expect(texts(agent.committed)).toEqual(["x", "y"]);
  });

  test("R20: records that were not durable may survive or not; both give a valid log", () => {
    for (const surviving of [0, 1, 2]) {
      const cluster = new TestCluster().start();
      const agent = cluster.agent(2);
      agent.diskHangs = true;
      cluster.propose(cluster.agent(1), "x");
      cluster.propose(cluster.agent(1), "y");
      cluster.settle();
      cluster.crash(agent, surviving);
      agent.diskHangs = false;
      cluster.restart(agent);
      expect(agent.core.lastIndex).toBe(1 + surviving);
      cluster.run(200);
      expect(texts(agent.committed)).toEqual(["x", "y"]);
    }
  });

  test("R20: a group that lost power keeps everything that was committed", () => {
    const cluster = new TestCluster({ voters: 5 }).start();
    cluster.propose(cluster.agent(1), "x");
    cluster.settle();
    for (const agent of cluster.agents) cluster.crash(agent);
    for (const agent of cluster.agents) cluster.restart(agent);
    cluster.run(700);
    for (const agent of cluster.agents) expect(texts(agent.committed)).toEqual(["x"]);
  });

  test("R95: an agent that rejoins is not bound by its old acknowledgements", () => {
    const id = members.voters[0]!;
    const timings = { electionTimeoutMs: [150, 300], heartbeatMs: 50 } as const;
    const options = { self: id, members: unknownMembers, prng: new Prng(1), ...timings };
    const out = createOutbox<LogProtocol>();
    const leader = members.voters[1]!;
    const farewell = { kind: "heartbeat", term: 3 as Term, commit: 5 as LogIndex, round: 1 } as const;
    const core = createCore(
      { ...options, beginsAnew: { term: 3 as Term, index: 5 as LogIndex } },
      { records: [], next: 9 as RecordNumber },
    );
    core.wake(now, out);
    core.receive(leader, farewell, now, out);
    expect([core.lastIndex, core.commitIndex]).toEqual([0, 0]);

    const records = out.records.toArray();
    const restarted = createCore(options, { records, next: (9 + records.length) as RecordNumber });
    restarted.wake(now, out);
    restarted.receive(leader, farewell, now, out);
    expect([restarted.lastIndex, restarted.commitIndex], "not after a restart either").toEqual([0, 0]);
    const answers = out.sends.toArray().map(({ message }) => message);
    expect(answers, "messages of its old term are outdated").toEqual([
      expect.objectContaining({ kind: "heartbeatAnswer", term: 4 }),
      expect.objectContaining({ kind: "heartbeatAnswer", term: 4 }),
    ]);

    const entries: Content[] = [
      [1, members],
      [3, "x"],
    ];
    restarted.receive(leader, append(4, [0, 0], 2, runOf(1, ...entries)), now, out);
    restarted.receive(leader, { ...farewell, term: 4 as Term, commit: 2 as LogIndex }, now, out);
    expect([restarted.lastIndex, restarted.commitIndex], "new acknowledgements count").toEqual([2, 2]);

    const lost = createCore(options, { records: [], next: 9 as RecordNumber });
    lost.wake(now, out);
    expect(() => lost.receive(leader, farewell, now, out)).toThrow("has acknowledged entries up to 5");
  });

  test("R97: an agent that rejoins votes only for logs with its removal and follows no earlier leader, even after a restart", () => {
    const [self, stale, fresh] = members.voters as readonly [AgentId, AgentId, AgentId];
    const timings = { electionTimeoutMs: [150, 300], heartbeatMs: 50 } as const;
    const options = { self, members: unknownMembers, prng: new Prng(1), ...timings };
    const removedAt = { term: 3 as Term, index: 5 as LogIndex };
    const votes = (core: ReplicatedLog, from: AgentId, end: End, candidacy: number): boolean => {
      const out = createOutbox<LogProtocol>();
      core.receive(from, voteRequest(candidacy, end), now, out);
      return grants(out.sendsOnceDurable.toArray()[0]?.message);
    };
    const out = createOutbox<LogProtocol>();
    const core = createCore({ ...options, beginsAnew: removedAt }, { records: [], next: 9 as RecordNumber });
    core.wake(now, out);
    expect(core.term).toBe(4);
    core.receive(stale, append(3, [0, 0], 1, runOf(1, [1, members])), now, out);
    expect([core.lastIndex, votes(core, stale, [9, 2], 4), votes(core, stale, [4, 3], 5)]).toEqual([
      0,
      false,
      false,
    ]);

    const records = out.records.toArray();
    const next = (9 + records.length) as RecordNumber;
    const restarted = createCore(options, { records, next });
    restarted.wake(now, createOutbox<LogProtocol>());
    expect(votes(restarted, stale, [4, 3], 6)).toBe(false);
    expect(votes(restarted, fresh, [5, 3], 7)).toBe(true);
  });

  test("R97: an agent that rejoins does not campaign in an old configuration with itself as the only voter", () => {
    const [self, leader] = members.voters as readonly [AgentId, AgentId, AgentId];
    const core = createCore(
      {
        self,
        members: unknownMembers,
        prng: new Prng(1),
        electionTimeoutMs: [150, 300],
        heartbeatMs: 50,
        beginsAnew: { term: 3 as Term, index: 5 as LogIndex },
      },
      { records: [], next: 9 as RecordNumber },
    );
    const out = createOutbox<LogProtocol>();
    core.wake(now, out);
    const alone = membersOf([self]);
    const hear = (prev: readonly [number, number], entry: Content): void => {
      const present = { ...now, monotonic: core.deadline };
      core.receive(leader, append(4, prev, prev[0] + 1, runOf(prev[0] + 1, entry)), present, out);
      core.durable((8 + out.records.toArray().length) as RecordNumber, present, out);
      for (let timeout = 0; timeout < 3; timeout++) core.wake({ ...now, monotonic: core.deadline }, out);
    };
    hear([0, 0], [1, alone]);
    expect([core.commitIndex, core.role, core.term], "an old entry made it the only voter").toEqual([
      1,
      "follower",
      4,
    ]);
    hear([1, 1], [4, "x"]);
    expect([core.commitIndex, core.role]).toEqual([2, "candidate"]);
  });

  test("R20: an entries record replaces the log from its first index on", () => {
    const core = coreFrom(
      [
        { kind: "base", index: 0 as LogIndex, term: 0 as Term, time: 0, members },
        { kind: "hardState", term: 1 as Term },
        { kind: "entries", run: runOf(1, 1) },
        { kind: "entries", run: runOf(2, 1, 1) },
        { kind: "hardState", term: 2 as Term },
        { kind: "entries", run: runOf(2, 2) },
      ],
      7,
    );
    expect([core.lastIndex, core.termAt(1 as LogIndex), core.termAt(2 as LogIndex)]).toEqual([2, 1, 2]);
  });

  test("R16: recovery keeps only the tail in memory, and loads older committed entries from the journal", () => {
    const cluster = new TestCluster({
      limits: { logTailBytesMax: 200, applyBytesMax: 150, appendBytesMax: 120 },
    }).start();
    for (let number = 1; number <= 30; number++) {
      cluster.propose(cluster.agent(1), `c${number}`);
      cluster.settle();
    }
    const agent = cluster.agent(2);
    cluster.crash(agent);
    cluster.restart(agent);
    cluster.tell(agent, "a1", { kind: "commit", term: 1 as Term, commit: 31 as LogIndex });
    expect(agent.loads).toMatchObject([{ first: 1, bytesMax: 150 }]);
    expect(agent.commits).toEqual([]);
    cluster.settle();
    expect(texts(agent.committed)).toEqual(Array.from({ length: 30 }, (_, at) => `c${at + 1}`));
  });

  test("R10: only one load is open, and its result fits into the window", () => {
    const cluster = new TestCluster({ limits: { logTailBytesMax: 100, applyBytesMax: 130 } }).start();
    for (let number = 1; number <= 10; number++) {
      cluster.propose(cluster.agent(1), `c${number}`);
      cluster.settle();
    }
    const agent = cluster.agent(2);
    cluster.crash(agent);
    cluster.restart(agent);
    cluster.tell(agent, "a1", { kind: "commit", term: 1 as Term, commit: 8 as LogIndex });
    cluster.tell(agent, "a1", { kind: "commit", term: 1 as Term, commit: 11 as LogIndex });
    expect(agent.loads).toHaveLength(1);
    cluster.load(agent);
    expect([agent.commits.length, agent.loads.length], "the loaded entries must be applied first").toEqual([
      1, 0,
    ]);
    expect(agent.commits[0]!.run.bytes.byteLength).toBeLessThanOrEqual(130);
    cluster.apply(agent);
    expect(agent.loads).toHaveLength(1);
  });

  test("R21: loaded entries are delivered completely, split at the checkpoints", () => {
    const cluster = new TestCluster({ limits: { logTailBytesMax: 100, checkpointEntriesMax: 2 } }).start();
    for (let number = 1; number <= 7; number++) {
      cluster.propose(cluster.agent(1), `c${number}`);
      cluster.settle();
    }
    const agent = cluster.agent(2);
    cluster.crash(agent);
    cluster.restart(agent);
    cluster.tell(agent, "a1", { kind: "commit", term: 1 as Term, commit: 7 as LogIndex });
    cluster.load(agent);
    expect(agent.commits.map(({ run, digestAfter }) => [run.first, run.last, digestAfter])).toEqual([
      [1, 2, true],
      [3, 4, true],
      [5, 6, true],
      [7, 7, false],
    ]);
    expect(agent.loads).toEqual([]);
  });

  test("R10: if the journal lacks committed entries, an assertion fails", () => {
    const cluster = new TestCluster({ limits: { logTailBytesMax: 100, applyBytesMax: 130 } }).start();
    for (const text of ["1", "2", "3", "4"]) {
      cluster.propose(cluster.agent(1), text);
      cluster.settle();
    }
    const agent = cluster.agent(2);
    cluster.crash(agent);
    cluster.restart(agent);
    cluster.tell(agent, "a1", { kind: "commit", term: 1 as Term, commit: 5 as LogIndex });
    const { ticket } = agent.loads[0]!;
    expect(() =>
      cluster.step(agent, (core, out) => core.loaded(ticket, undefined, cluster.now, out)),
    ).toThrow(AssertionError);
  });
});

describe("what a core starts from", () => {
  test("R20: record numbers continue, and without a snapshot all records are needed", () => {
    const fresh = coreFrom([], 1);
    expect(fresh.neededFrom).toBe(1);
    const core = coreFrom(
      [
        { kind: "base", index: 0 as LogIndex, term: 0 as Term, time: 0, members },
        { kind: "hardState", term: 1 as Term },
        { kind: "entries", run: runOf(1, 1) },
      ],
      44,
    );
    expect(core.neededFrom).toBe(41);
    expect(core.recordOf(1 as LogIndex)).toBe(43);
    const out = createOutbox<LogProtocol>();
    core.wake(now, out);
    expect(out.records.count, "a group is founded once").toBe(0);
    expect(() => core.durable(44 as RecordNumber, now, out)).toThrow(AssertionError);
  });

  test("R10: after a snapshot, the log and the delivery start from the base", () => {
    const base: LogRecord = { kind: "base", index: 1 as LogIndex, term: 1 as Term, time: 0, members };
    const core = coreFrom(
      [base, { kind: "hardState", term: 1 as Term }, { kind: "entries", run: runOf(2, 1) }],
      4,
    );
    expect(core).toMatchObject({ lastIndex: 2, commitIndex: 1, appliedIndex: 1 });
    const out = createOutbox<LogProtocol>();
    core.wake(now, out);
    core.receive(members.voters[1]!, { kind: "commit", term: 1 as Term, commit: 2 as LogIndex }, now, out);
    expect(out.commits.toArray().map((commit) => commit.run.first)).toEqual([2]);
  });

  test("the members come from the base, not from the options", () => {
    const others: Members = { ...members, learners: [members.voters[0]!], voters: members.voters.slice(1) };
    const core = coreFrom(
      [{ kind: "base", index: 0 as LogIndex, term: 0 as Term, time: 0, members: others }],
      2,
    );
    expect(core.role).toBe("learner");
    expect(core.status().members).toEqual(others);
  });

  test("R2, R3: records with a falling term or a changed vote are rejected", () => {
    const base: LogRecord = { kind: "base", index: 0 as LogIndex, term: 0 as Term, time: 0, members };
    const state = (term: number, vote?: number): LogRecord => ({
      kind: "hardState",
      term: term as Term,
      ...(vote === undefined ? {} : { votedFor: members.voters[vote]! }),
    });
    expect(() => coreFrom([base, state(2), state(1)], 4)).toThrow(AssertionError);
    expect(() => coreFrom([base, state(2, 0), state(2, 1)], 4)).toThrow(AssertionError);
    expect(() => coreFrom([base, state(2, 0), state(2)], 4)).toThrow(AssertionError);
    expect(() => coreFrom([state(2, 0)], 2)).toThrow(AssertionError);
    expect(coreFrom([base, state(2), state(2, 1)], 4).votedFor).toBe("b");
  });
});

describe("recovery from records before the base", () => {
  const state = (term: number): LogRecord => ({ kind: "hardState", term: term as Term });
  const entries = (first: number, ...terms: number[]): LogRecord => ({
    kind: "entries",
    run: runOf(first, ...terms),
  });
  const base = (at: number, term: number, current = term): LogRecord =>
    baseOf({ index: at, term, members, hardState: { term: current as Term } });
  const logOf = (core: ReplicatedLog): (number | undefined)[] => {
    const { first, last } = core.status();
    return Array.from({ length: last - first + 2 }, (_, at) => core.termAt(index(first - 1 + at)));
  };

  test("R31: entries around the base are kept, and those after it count", () => {
    const core = coreFrom([entries(5, 2, 2, 3), entries(8, 3), base(6, 2, 4)], 20);
    expect(
      core.status(),
      "nothing is known about the entry before the first, not even its term",
    ).toMatchObject({ base: 6, first: 6, last: 8, committed: 6, applied: 6, term: 4 });
    expect(logOf(core)).toEqual([2, 2, 3, 3]);
    expect([core.neededFrom, core.recordOf(index(6)), core.recordOf(index(8))]).toEqual([17, 17, 17]);
  });

  test("R10: a sole voter's state may be ahead of its snapshot, but only by entries of its log", () => {
    const sole = membersOf([agentId("a")]);
    const from = (at: number, term: number, voters = sole): ReplicatedLog => {
      const ahead = baseOf({ index: 6, term: 2, members: voters, hardState: { term: 4 as Term } });
      return coreFrom([entries(5, 2, 2, 3), entries(8, 3), ahead], 20, {
        index: index(at),
        term: term as Term,
      });
    };
    expect(from(7, 3).status()).toMatchObject({ base: 6, last: 8, committed: 7, applied: 7 });
    expect(from(6, 2).status()).toMatchObject({ committed: 6, applied: 6 });
    const refusal = "not one of this sole voter's";
    expect(() => from(9, 3), "behind the log").toThrow(refusal);
    expect(() => from(7, 2), "of another term").toThrow(refusal);
    expect(() => from(7, 3, members), "with other voters").toThrow(refusal);
    const older = [
      entries(4, 2, 2, 2),
      baseOf({ index: 6, term: 2, members: sole, hardState: { term: 2 as Term } }),
    ];
    expect(() => coreFrom(older, 20, { index: index(5), term: 2 as Term }), "before the base").toThrow(
      refusal,
    );
  });

  test("R31: a base right before the first entry has the term of the entry there", () => {
    const core = coreFrom([entries(5, 2, 2), base(4, 1, 2), entries(7, 2)], 20);
    expect(core.status()).toMatchObject({ base: 4, first: 5, last: 7 });
    expect(logOf(core)).toEqual([1, 2, 2, 2]);
  });

  test("R31: a base before all entries is outdated; the next one counts", () => {
    const core = coreFrom([entries(5, 2, 2), base(2, 1, 2), entries(7, 2), base(6, 2)], 20);
    expect(core.status()).toMatchObject({ base: 6, first: 6, last: 7 });
    expect(() => coreFrom([entries(5, 2, 2), base(2, 1, 2)], 20), "the same without that base").toThrow(
      "R31",
    );
  });

  test("R31: after a base with another history or later entries, the log restarts", () => {
    for (const installed of [base(6, 4), base(9, 3, 4)]) {
      const core = coreFrom([entries(5, 2, 2, 2), state(4), installed], 20);
      const { index: at, term } = installed as BaseRecord;
      expect(core.status()).toMatchObject({ base: at, first: at + 1, last: at });
      expect([core.termAt(at), core.neededFrom]).toEqual([term, 19]);
    }
  });

  test("R31: entries can be replaced, including the first entry of the log", () => {
    const records = [entries(5, 2, 2), state(3), base(4, 1, 3), entries(5, 3), base(5, 3), entries(6, 3)];
    const core = coreFrom(records, 20);
    expect(logOf(core)).toEqual([1, 3, 3]);
    const before = coreFrom([entries(5, 2, 2), entries(5, 3), base(4, 1, 3)], 20);
    expect(logOf(before)).toEqual([1, 3]);
  });

  test("R23: members come from the base and later entries; earlier configurations are not checked", () => {
    const [before, decided, newest] = ["x y z", "x y", "x"].map((ids) => {
      return membersOf(ids.split(" ").map(agentId));
    }) as [Members, Members, Members];
    const bringing = (first: number, ...contents: Content[]): LogRecord => {
      return { kind: "entries", run: runOf(first, ...contents) };
    };
    const baseWith = (at: number, ofBase: Members): LogRecord =>
      baseOf({ index: at, term: 2, members: ofBase, hardState: { term: 2 as Term } });
    const inForce = (...records: LogRecord[]): Members => coreFrom(records, 20).status().members;
    const run = bringing(5, [2, before], [2, "t"], [2, newest]);
    expect(inForce(run, baseWith(6, decided))).toEqual(newest);
    expect(inForce(run, baseWith(7, newest))).toEqual(newest);
    expect(inForce(run, baseWith(6, decided), baseWith(9, members)), "a log that restarts").toEqual(members);
    // The records between the old base and the first entry are gone.
    expect(inForce(run, baseWith(2, members), baseWith(7, newest))).toEqual(newest);
    const later = bringing(6, [2, before]);
    expect(inForce(bringing(5, [2, "t"]), baseWith(2, members), later, baseWith(5, decided))).toEqual(before);
  });

  test("R23: configurations before the base are not checked against the options, even from the first entry on", () => {
    const others = membersOf([agentId("x")]);
    const run = runOf(1, [1, others], 1);
    const ofOthers = baseOf({ index: 2, term: 1, members: others, hardState: { term: 1 as Term } });
    expect(coreFrom([{ kind: "entries", run }, ofOthers], 20).status().members).toEqual(others);
  });

  test("P7: the first configuration in the log may have other quorum sizes than the base, but no later one", () => {
    const sized = { ...members, quorums: { replicationQuorum: 2, electionQuorum: 3 } };
    const after = (...contents: Content[]): ReplicatedLog =>
      coreFrom([base(0, 0, 1), { kind: "entries", run: runOf(1, ...contents) }], 20);
    expect(after([1, sized]).status().members).toEqual(sized);
    expect(() => after([1, sized], [1, members])).toThrow("R24");
  });

  test("tools read exactly the entries after the base, without replaced ones", () => {
    const records = [entries(5, 2, 2, 2, 2), base(6, 2, 3), entries(8, 3)];
    const options = {
      self: agentId("a"),
      members,
      prng: new Prng(1),
      electionTimeoutMs: [150, 300],
      heartbeatMs: 50,
    } as const;
    const { runs, ...rest } = wholeLog(
      { ...options, limits: { logTailBytesMax: 1 } },
      { records, next: 20 as RecordNumber },
    );
    expect(runs).toEqual([runOf(7, 2), runOf(8, 3)]);
    expect(rest).toEqual({ base: records[1], last: 8, time: 8 });
  });

  test("R4, R30: a base with an earlier term than the entries before it, or behind an earlier base, is rejected", () => {
    expect(() => coreFrom([entries(5, 2, 3), base(5, 2)], 20)).toThrow("R4");
    expect(() => coreFrom([base(5, 2), entries(6, 2), base(4, 2)], 20)).toThrow("R30");
    expect(() => coreFrom([base(5, 2, 3), base(5, 2)], 20)).toThrow("R2");
    expect(() => coreFrom([entries(5, 2)], 20)).toThrow(AssertionError);
  });

  test("a data folder without snapshots is read unchanged, and its first snapshot frees records", () => {
    const founding: LogRecord = baseOf({ index: 0, term: 0, members });
    const out = createOutbox<LogProtocol>();
    const core = coreFrom([founding, state(1), entries(1, 1, 1, 1)], 4);
    expect(core.status()).toMatchObject({ base: 0, first: 1, last: 3, committed: 0 });
    core.wake(now, out);
    core.receive(members.voters[1]!, { kind: "commit", term: 1 as Term, commit: index(3) }, now, out);
    core.applied(index(3), undefined, now, out);
    const snapshot = { index: index(3), digest: new Uint8Array(4), byteLength: 9, anchor: core.anchor() };
    core.snapshotTaken(snapshot, now, out);
    core.durable(4 as RecordNumber, now, out);
    expect([core.base, core.neededFrom]).toEqual([snapshot, 3]);
  });
});
