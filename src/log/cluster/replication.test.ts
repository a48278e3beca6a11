/** How entries get from the leader to every log, and from there to the state machines. */
import { describe, expect, test } from "vitest";
import {
  AssertionError,
  encodeCommand,
  encodeText,
  entryTime,
  stampEntry,
  type LogIndex,
  type Micros,
  type Run,
  type Term,
} from "../../core/index.ts";
import type { Append, AppendRejected } from "../messages.ts";
import { command, is, runOf, TestCluster, texts, type Envelope, type TestAgent } from "./test-cluster.ts";
import { started } from "./test-membership.ts";

const to = (id: string) => (sent: Envelope) => sent.to === id;

function entry(index: number, term: number, text = "x"): Run {
  const bytes = encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 0 }, encodeText(text));
  stampEntry(bytes, 0, index as LogIndex, term as Term, 1);
  return { first: index as LogIndex, last: index as LogIndex, bytes };
}

function append(
  values: Partial<Record<"term" | "prevIndex" | "prevTerm" | "commit", number>>,
  ...runs: Run[]
): Append {
  const { term = 1, prevIndex = 0, prevTerm = 0, commit = 0 } = values;
  return {
    kind: "append",
    term: term as Term,
    prevIndex: prevIndex as LogIndex,
    prevTerm: prevTerm as Term,
    commit: commit as LogIndex,
    runs,
  };
}

/** A follower with entries of these terms in its log, the last sent by leader a1. */
function followerWith(cluster: TestCluster, terms: readonly number[]): TestAgent {
  const agent = cluster.agent(2);
  cluster.wake(agent);
  const runs = terms.map((term, position) => entry(position + 1, term, `old${position + 1}`));
  cluster.tell(agent, "a1", append({ term: terms.at(-1) ?? 0 }, ...runs));
  cluster.sync(agent);
  cluster.wire = [];
  return agent;
}

describe("without faults", () => {
  test("a command reaches every log, disk and state machine with the same bytes", () => {
    const cluster = started({ learners: 1 });
    expect(cluster.propose(cluster.agent(1), "x", "y")).toEqual({ kind: "accepted", count: 2, first: 2 });
    cluster.settle();
    for (const agent of cluster.agents) {
      expect(texts(agent.committed)).toEqual(["x", "y"]);
      expect(agent.core.appliedIndex).toBe(3);
    }
    const runs = cluster.agents.map(({ records }) => records.findLast((one) => one.kind === "entries")?.run);
    expect(new Set(runs).size, "all share one object: runs are not copied").toBe(1);
  });

  test("peers with the same progress share one message", () => {
    const cluster = started();
    cluster.propose(cluster.agent(1), "x");
    const [first, second] = cluster.wire.map(({ message }) => message);
    expect(first).toBe(second);
  });

  test("every peer is told the new commit index at once, by its own message or by the next append", () => {
    const cluster = started();
    cluster.propose(cluster.agent(1), "x");
    cluster.settle();
    expect(cluster.agents.map(({ core }) => core.commitIndex)).toEqual([2, 2, 2]);
    cluster.propose(cluster.agent(1), "y");
    for (const agent of cluster.agents) cluster.sync(agent);
    const appends = cluster.take(is("append"));
    for (const sent of appends) cluster.deliver(sent);
    for (const agent of cluster.agents) cluster.sync(agent);
    for (const sent of cluster.take(is("appendMatched"))) cluster.deliver(sent);
    expect(cluster.take(is("commit")).map((sent) => [sent.to, sent.message])).toEqual([
      ["a2", { kind: "commit", term: 1, commit: 3 }],
      ["a3", { kind: "commit", term: 1, commit: 3 }],
    ]);
    cluster.propose(cluster.agent(1), "z");
    expect(cluster.wire[0]?.message).toMatchObject({ kind: "append", commit: 3 });
  });

  test("R94: a peer is told at once if its callers wait or it has much to apply, else with the next message", () => {
    const cluster = started();
    const decided = (): unknown => {
      const news: Envelope[] = [];
      for (let round = 0; round < 6; round++) {
        news.push(...cluster.take(is("commit")));
        for (const sent of cluster.take(() => true)) cluster.deliver(sent);
        for (const agent of cluster.agents) cluster.sync(agent);
      }
      for (const sent of news) cluster.deliver(sent);
      return news.map(({ to: peer, channel }) => [peer, channel]);
    };
    cluster.propose(cluster.agent(1), "the leader's own");
    expect(decided()).toEqual([
      ["a2", "lazy"],
      ["a3", "lazy"],
    ]);
    cluster.propose(cluster.agent(2), "forwarded");
    expect(decided()).toEqual([
      ["a2", "urgent"],
      ["a3", "lazy"],
    ]);
    cluster.propose(cluster.agent(1), ...Array.from({ length: 16 }, () => "one of many"));
    expect(decided()).toEqual([
      ["a2", "urgent"],
      ["a3", "lazy"],
    ]);
    cluster.propose(cluster.agent(1), "the leader's own, later");
    expect(decided()).toEqual([
      ["a2", "lazy"],
      ["a3", "lazy"],
    ]);
  });

  test("R8: a lagging peer is told no higher commit index than it has entries", () => {
    const cluster = started();
    cluster.propose(cluster.agent(1), "x");
    const late = cluster.take(to("a3"));
    cluster.settle();
    expect(cluster.agent(1).core.commitIndex).toBe(2);
    cluster.run(60);
    expect(cluster.agent(3).core.commitIndex).toBe(1);
    cluster.wire.push(...late);
    cluster.settle();
    expect(cluster.agent(3).core.commitIndex).toBe(2);
  });

  test("logged time never falls, with any clocks and any leader", () => {
    const cluster = started();
    cluster.propose(cluster.agent(1), "x");
    cluster.settle();
    cluster.now.wall = 1000 as Micros;
    cluster.propose(cluster.agent(1), "y");
    cluster.settle();
    cluster.crash(cluster.agent(1));
    cluster.run(700);
    cluster.now.wall = 900 as Micros;
    cluster.propose(cluster.leader!, "z");
    cluster.settle();
    const times = cluster.leader!.records.flatMap((one) =>
      one.kind === "entries" ? [entryTime(one.run.bytes, 0)] : [],
    );
    expect(times).toEqual([...times].sort((a, b) => a - b));
    expect(times.length).toBeGreaterThanOrEqual(5);
    cluster.now.wall = 9_000_000_000 as Micros;
    cluster.propose(cluster.leader!, "later");
    expect(
      entryTime(
        cluster.leader!.records.flatMap((one) => (one.kind === "entries" ? [one.run] : [])).at(-1)!.bytes,
        0,
      ),
    ).toBe(9_000_000_000);
  });

  test("the caller's bytes are copied before they are stamped", () => {
    const cluster = started();
    const bytes = command("x");
    const before = bytes.slice();
    cluster.step(cluster.agent(1), (core, out) => core.propose([bytes], cluster.now, out));
    expect(bytes).toEqual(before);
  });

  test("a batch is split into runs that fit into one message each", () => {
    const cluster = started({ limits: { appendBytesMax: 150 } });
    cluster.propose(cluster.agent(1), "1", "2", "3", "4", "5");
    const runs = cluster.agent(1).records.flatMap((one) => (one.kind === "entries" ? [one.run] : []));
    expect(runs.map(({ first, last }) => [first, last])).toEqual([
      [1, 1],
      [2, 3],
      [4, 5],
      [6, 6],
    ]);
    expect(runs.every(({ bytes }) => bytes.byteLength <= 150)).toBe(true);
    cluster.settle();
    expect(texts(cluster.agent(3).committed)).toEqual(["1", "2", "3", "4", "5"]);
  });

  test("an empty batch is accepted, and an incomplete command is a bug", () => {
    const cluster = started();
    expect(cluster.propose(cluster.agent(1))).toMatchObject({ kind: "accepted", count: 0 });
    expect(cluster.propose(cluster.agent(2))).toMatchObject({ kind: "accepted", count: 0 });
    expect(cluster.wire).toEqual([]);
    const half = command("x").subarray(0, -1);
    expect(() => cluster.agent(1).core.propose([half], cluster.now, {} as never)).toThrow(AssertionError);
  });
});

describe("how a follower handles an append", () => {
  test("R8: it applies the leader's commit index only up to the end of the message", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1, 1, 1]);
    cluster.tell(agent, "a1", append({ prevIndex: 2, prevTerm: 1, commit: 4 }));
    expect(agent.core.commitIndex).toBe(2);
    cluster.tell(agent, "a1", append({ prevIndex: 2, prevTerm: 1, commit: 9 }, entry(3, 1, "old3")));
    expect(agent.core.commitIndex).toBe(3);
  });

  test("R9: an old append that the log already has truncates nothing", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1, 2, 2]);
    const before = agent.records.length;
    cluster.tell(agent, "a1", append({ term: 2, prevIndex: 1, prevTerm: 1 }, entry(2, 1, "old2")));
    expect([agent.core.lastIndex, agent.records.length]).toEqual([4, before]);
    expect(cluster.wire.at(-1)?.message).toMatchObject({ kind: "appendMatched", matched: 2 });
  });

  test("R9: an entry of another term replaces its counterpart and everything after it", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1, 2, 2]);
    const runs = [entry(2, 1, "old2"), entry(3, 3, "new3")];
    cluster.tell(agent, "a3", append({ term: 3, prevIndex: 1, prevTerm: 1 }, ...runs));
    expect(agent.log.map(({ term, text }) => [term, text])).toEqual([
      [1, "old1"],
      [1, "old2"],
      [3, "new3"],
    ]);
    expect(agent.records.at(-1)).toMatchObject({ kind: "entries", run: { first: 3, last: 3 } });
    expect(agent.core.status().durable).toBe(2);
  });

  test("R9: an append that starts before the commit index adds its new entries", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1]);
    cluster.tell(agent, "a1", append({ prevIndex: 2, prevTerm: 1, commit: 2 }));
    cluster.tell(agent, "a3", append({ term: 3 }, entry(1, 1, "old1"), entry(2, 1, "old2"), entry(3, 3)));
    expect(texts(agent.log)).toEqual(["old1", "old2", "x"]);
  });

  test("an append before the commit index is acknowledged", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1, 1]);
    cluster.tell(agent, "a1", append({ prevIndex: 3, prevTerm: 1, commit: 3 }));
    cluster.sync(agent);
    cluster.wire = [];
    cluster.tell(agent, "a3", append({ term: 4, prevIndex: 1, prevTerm: 1 }));
    cluster.sync(agent);
    expect(cluster.wire.at(-1)?.message).toEqual({ kind: "appendMatched", term: 4, matched: 1 });
  });

  test("R5: an acknowledgement waits for the disk, even if the message added nothing", () => {
    const cluster = new TestCluster();
    const agent = cluster.agent(2);
    cluster.wake(agent);
    const message = append({}, entry(1, 1));
    cluster.tell(agent, "a1", message);
    cluster.tell(agent, "a1", message);
    expect(cluster.wire).toEqual([]);
    cluster.sync(agent, agent.records.length - 1);
    expect(cluster.wire).toEqual([]);
    cluster.sync(agent);
    expect(cluster.wire.map(({ message: { kind } }) => kind)).toEqual(["appendMatched", "appendMatched"]);
  });

  test("pitfall 24: R5: if a leader counts on lost entries, the agent fails with DATA_CORRUPT", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1]);
    for (const kind of ["heartbeat", "commit"] as const) {
      const message = { kind, term: 1 as Term, commit: 3 as LogIndex, round: 1 };
      expect(() => cluster.tell(agent, "a1", message)).toThrow(
        expect.objectContaining({
          code: "DATA_CORRUPT",
          message: "The journal ends at entry 2, but this member has acknowledged entries up to 3.",
        }),
      );
    }
  });

  test("the commit index comes from heartbeats and commit messages, but not from a past leader", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 2, 2]);
    cluster.tell(agent, "a1", { kind: "heartbeat", term: 2 as Term, commit: 1 as LogIndex, round: 1 });
    expect(agent.core.commitIndex).toBe(1);
    cluster.tell(agent, "a1", { kind: "commit", term: 2 as Term, commit: 2 as LogIndex });
    expect(agent.core.commitIndex).toBe(2);
    cluster.tell(agent, "a3", { kind: "commit", term: 1 as Term, commit: 3 as LogIndex });
    cluster.tell(agent, "a3", { kind: "heartbeat", term: 1 as Term, commit: 3 as LogIndex, round: 1 });
    expect([agent.core.commitIndex, agent.core.leader]).toEqual([2, "a1"]);
  });

  test("an append of a past term is rejected with the current one", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 2]);
    cluster.tell(agent, "a3", append({ term: 1, prevIndex: 2, prevTerm: 2 }, entry(3, 1)));
    expect(agent.core.lastIndex).toBe(2);
    expect(cluster.wire.at(-1)?.message).toMatchObject({ kind: "appendRejected", term: 2, prevIndex: 2 });
  });

  test("the hint is the end of the log after a gap, and the last entry that may match after a term conflict", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1, 3, 3]);
    const hint = (prevIndex: number, prevTerm: number): unknown => {
      cluster.tell(agent, "a1", append({ term: 9, prevIndex, prevTerm }));
      cluster.sync(agent);
      return cluster.take(() => true).at(-1)?.message;
    };
    expect(hint(7, 4)).toMatchObject({
      kind: "appendRejected",
      term: 9,
      prevIndex: 7,
      hintIndex: 4,
      hintTerm: 3,
    });
    expect(hint(4, 2)).toMatchObject({ prevIndex: 4, hintIndex: 2, hintTerm: 1 });
    expect(hint(3, 1)).toMatchObject({ prevIndex: 3, hintIndex: 2, hintTerm: 1 });
  });

  test("a hint is never below the commit index", () => {
    const cluster = new TestCluster();
    const agent = followerWith(cluster, [1, 1, 3, 3]);
    cluster.tell(agent, "a1", append({ term: 3, prevIndex: 4, prevTerm: 3, commit: 3 }));
    cluster.tell(agent, "a3", append({ term: 4, prevIndex: 4, prevTerm: 1 }));
    cluster.sync(agent);
    expect(cluster.wire.at(-1)?.message).toMatchObject({ kind: "appendRejected", hintIndex: 3, hintTerm: 3 });
  });
});

describe("paper, figure 7", () => {
  // Followers with more entries than the leader come last: a majority votes before them, so a Multi-Paxos leader copies
  // nothing from them.
  const logs: readonly (readonly number[])[] = [
    [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
    [1, 1, 1, 4, 4, 5, 5, 6, 6],
    [1, 1, 1, 4],
    [1, 1, 1, 4, 4, 4, 4],
    [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
    [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
    [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
  ];

  test("R17, R91: followers with missing or extra entries, or both, get the leader's log within two appends", () => {
    const cluster = new TestCluster({ voters: logs.length });
    for (const [at, agent] of cluster.agents.entries()) {
      cluster.wake(agent);
      agent.write([{ kind: "hardState", term: 7 as Term }]);
      agent.write([{ kind: "entries", run: runOf(1, ...logs[at]!) }]);
      cluster.sync(agent, 1);
      cluster.crash(agent, 2);
      cluster.restart(agent);
    }
    const leader = cluster.agent(1);
    const appends = new Map<string, number>();
    const matched = new Set<string>();
    cluster.onSent = ({ from, to: receiver, message }) => {
      if (message.kind === "appendMatched") matched.add(from);
      const isAppend = from === "a1" && message.kind === "append" && !matched.has(receiver);
      if (isAppend) appends.set(receiver, (appends.get(receiver) ?? 0) + 1);
    };
    cluster.elect(leader);
    expect(leader.core.role).toBe("leader");
    expect(leader.core.term).toBe(8);
    for (const agent of cluster.agents) {
      expect(agent.log.map(({ term }) => term)).toEqual([...logs[0]!, 8]);
      expect(agent.log).toEqual(leader.log);
    }
    expect(leader.core.commitIndex).toBe(11);
    expect(Math.max(...appends.values())).toBeLessThanOrEqual(2);
    cluster.run(50);
    expect(cluster.agents.map(({ core }) => core.appliedIndex)).toEqual(logs.map(() => 11));
  });
});

describe("pipelining", () => {
  test("R16: the window limits the messages in flight, and each answer makes room", () => {
    const cluster = started({ limits: { inFlightAppendsMax: 3 } });
    for (const text of ["1", "2", "3", "4", "5"]) cluster.propose(cluster.agent(1), text);
    const sent = cluster.take(to("a2"));
    expect(sent).toHaveLength(3);
    cluster.deliver(sent[0]!);
    cluster.sync(cluster.agent(2));
    for (const answer of cluster.take(is("appendMatched"))) cluster.deliver(answer);
    expect(cluster.take(to("a2")).map(({ message }) => message)).toMatchObject([
      {
        kind: "append",
        prevIndex: 4,
        runs: [
          { first: 5, last: 5 },
          { first: 6, last: 6 },
        ],
      },
    ]);
  });

  test("R16: it also limits the bytes", () => {
    const cluster = started({ limits: { inFlightBytesMax: 100, appendBytesMax: 100 } });
    for (const text of ["1", "2", "3"]) cluster.propose(cluster.agent(1), text);
    expect(cluster.take(to("a2"))).toHaveLength(2);
  });

  test("R16: a message has at most as many bytes as the limit, and at least one entry", () => {
    const cluster = started({ limits: { appendBytesMax: 120, inFlightAppendsMax: 1 } });
    cluster.propose(cluster.agent(1), "0");
    for (let number = 1; number <= 5; number++)
      cluster.propose(cluster.agent(1), "x".repeat(number === 5 ? 500 : 1));
    const seen: number[] = [];
    cluster.onSent = ({ message }) => {
      if (message.kind === "append")
        seen.push(message.runs.reduce((sum, { bytes }) => sum + bytes.byteLength, 0));
    };
    cluster.settle();
    expect(cluster.agent(3).core.commitIndex).toBe(7);
    expect(seen.filter((bytes) => bytes > 120)).toEqual([556, 556]);
  });

  test("R13: reordered appends are repaired, and no acknowledgement is lost", () => {
    const cluster = started();
    for (const text of ["1", "2", "3"]) cluster.propose(cluster.agent(1), text);
    cluster.wire.reverse();
    cluster.settle();
    cluster.run(200);
    for (const agent of cluster.agents) expect(texts(agent.committed)).toEqual(["1", "2", "3"]);
  });

  test("when a link comes up again, the leader probes at once, after the last acknowledged entry", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.propose(leader, "x");
    cluster.take(to("a2"));
    cluster.settle();
    const link = (up: boolean): void =>
      cluster.step(leader, (core, out) => core.linkChanged(cluster.agent(2).id, up, cluster.now, out));
    link(false);
    cluster.propose(leader, "y");
    expect(cluster.take(to("a2")), "nothing is sent on a broken link").toEqual([]);
    cluster.settle();
    link(true);
    expect(cluster.wire.map(({ message }) => message)).toMatchObject([
      { kind: "append", prevIndex: 1, runs: [{ first: 2 }, { first: 3 }] },
    ]);
    cluster.settle();
    expect(texts(cluster.agent(2).committed)).toEqual(["x", "y"]);
    cluster.step(cluster.agent(2), (core, out) => core.linkChanged(leader.id, true, cluster.now, out));
    expect(cluster.wire).toEqual([]);
  });

  test("peers share a message only while it is up to date", () => {
    const cluster = started({ limits: { inFlightAppendsMax: 1 } });
    const leader = cluster.agent(1);
    const probed = (): unknown => {
      cluster.step(leader, (core, out) => core.linkChanged(cluster.agent(3).id, true, cluster.now, out));
      return cluster.take(to("a3")).at(-1)?.message;
    };
    cluster.propose(leader, "x");
    cluster.take(to("a3"));
    cluster.propose(leader, "y");
    expect(probed(), "more was appended").toMatchObject({ commit: 1, runs: [{ first: 2 }, { first: 3 }] });
    cluster.settle();
    cluster.run(200);
    cluster.propose(leader, "z");
    cluster.take(to("a3"));
    cluster.settle();
    expect(leader.core.commitIndex).toBe(4);
    expect(probed(), "more is committed").toMatchObject({ prevIndex: 3, commit: 4, runs: [{ first: 4 }] });
  });

  test("the leader probes after two heartbeats without an answer to an append, even after an idle time", () => {
    for (const idleMs of [1000, 1050]) {
      const cluster = started();
      cluster.run(idleMs);
      cluster.agent(3).diskHangs = true;
      let questions = 0;
      cluster.onSent = ({ message }) => {
        if (message.kind === "append" && message.runs.length === 0) questions += 1;
      };
      cluster.propose(cluster.agent(1), "x");
      cluster.run(60);
      expect(questions).toBe(0);
      cluster.run(60);
      expect(questions).toBe(1);
    }
  });

  test("heartbeat answers resume replication to a peer whose link was down", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.step(leader, (core, out) => core.linkChanged(cluster.agent(2).id, false, cluster.now, out));
    cluster.propose(leader, "x");
    cluster.run(200);
    expect(texts(cluster.agent(2).committed)).toEqual(["x"]);
  });

  test("invalid answers change nothing", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.tell(leader, "a2", { kind: "appendMatched", term: 1 as Term, matched: 50 as LogIndex });
    cluster.tell(leader, "a2", { kind: "heartbeatAnswer", term: 1 as Term, round: 50 });
    const rejected: AppendRejected = {
      kind: "appendRejected",
      term: 1 as Term,
      prevIndex: 40 as LogIndex,
      hintIndex: 90 as LogIndex,
      hintTerm: 90 as Term,
    };
    cluster.tell(leader, "a2", rejected);
    cluster.tell(leader, leader.id, { kind: "appendMatched", term: 9 as Term, matched: 1 as LogIndex });
    expect(cluster.wire).toEqual([]);
    expect([leader.core.commitIndex, leader.core.term]).toEqual([1, 1]);
  });
});

describe("commands at a follower", () => {
  test("the follower forwards them to the leader, and they come back as entries", () => {
    const cluster = started();
    expect(cluster.propose(cluster.agent(2), "x", "y")).toEqual({ kind: "accepted", count: 2 });
    cluster.settle();
    expect(texts(cluster.agent(2).committed)).toEqual(["x", "y"]);
  });

  test("without a known leader they are refused at once", () => {
    const cluster = new TestCluster();
    cluster.wake(cluster.agent(2));
    expect(cluster.propose(cluster.agent(2), "x")).toEqual({ kind: "notLeader" });
    cluster.step(cluster.agent(2), (core, out) => core.campaign(cluster.now, out));
    expect(cluster.propose(cluster.agent(2), "x")).toEqual({ kind: "notLeader" });
  });

  test("one event names all commands that the leader refuses", () => {
    const cluster = started();
    cluster.propose(cluster.agent(2), "x", "y");
    cluster.pass(400);
    cluster.wake(cluster.agent(1));
    cluster.settle();
    expect(cluster.agent(2).eventsOf("refused")).toEqual([
      {
        kind: "refused",
        commands: [
          { session: 7, sequence: 1 },
          { session: 7, sequence: 2 },
        ],
        refusal: { kind: "notLeader" },
      },
    ]);
  });

  test("a leader accepts commands of any term, but only from members", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.tell(leader, "a2", { kind: "forward", term: 0 as Term, commands: [command("x")] });
    cluster.tell(leader, "stranger", { kind: "forward", term: 1 as Term, commands: [command("y")] });
    cluster.tell(leader, "stranger", { kind: "forwardRefused", commands: [], refusal: { kind: "closed" } });
    expect(cluster.take(to("stranger")).map(({ message }) => message)).toEqual([
      {
        kind: "forwardRefused",
        commands: [{ session: 7, sequence: 1 }],
        refusal: { kind: "notLeader", leader: "a1" },
      },
    ]);
    cluster.settle();
    expect(texts(leader.committed)).toEqual(["x"]);
    expect(leader.eventsOf("refused")).toEqual([]);
  });
});
