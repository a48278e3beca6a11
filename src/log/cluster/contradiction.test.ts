/**
 * Old copies of data folders are restored, and voters that lost their promises elect a leader without all committed entries.
 * A member that has these entries must detect it, keep them, and stop answering. The protocol itself, with late and repeated
 * messages, never causes this alarm: the model tests and the simulator check that.
 */
import { describe, expect, test } from "vitest";
import { never, stampEntry, type LogIndex, type Run, type Term, type Ticket } from "../../core/index.ts";
import type { Append } from "../messages.ts";
import {
  append,
  command,
  is,
  runOf,
  TestCluster,
  texts,
  type Envelope,
  type TestAgent,
} from "./test-cluster.ts";
import { preVoteRequestOf, voteRequest } from "./test-mechanism.ts";
import { anchorOf, decide, snapshotFor, started as startedSmall } from "./test-stories.ts";

/** Agent 2 follows a1 and knows that three entries of term 1 are committed. Only the last one stays in memory. */
function decided(): { readonly cluster: TestCluster; readonly agent: TestAgent } {
  const cluster = new TestCluster({ limits: { logTailBytesMax: 1 } });
  const agent = cluster.agent(2);
  cluster.wake(agent);
  const runs = [1, 2, 3].map((index) => runOf(index, 1));
  cluster.tell(agent, "a1", append(1, [0, 0], 3, ...runs));
  cluster.settle();
  expect(agent.core).toMatchObject({ commitIndex: 3, appliedIndex: 3 });
  return { cluster, agent };
}

/** What it has sent since the last call. */
function words(cluster: TestCluster, agent: TestAgent): unknown[] {
  cluster.sync(agent);
  return cluster.take(({ from }) => from === agent.id).map(({ message }) => message);
}

const objection = { kind: "appendRejected", hintIndex: 3, hintTerm: 1 };

/** The entry of `runOf` at that index. */
const named = (index: number, term: number): unknown => ({ term, time: index });

describe("a leader whose log contradicts committed entries", () => {
  test.each<[what: string, Append, index: number, own: unknown, theirs: unknown]>([
    ["another entry", append(2, [1, 1], 2, runOf(2, 2)), 2, { term: 1 }, named(2, 2)],
    [
      "another entry after matching ones",
      append(2, [1, 1], 2, runOf(2, 1, 2, 2)),
      3,
      named(3, 1),
      named(3, 2),
    ],
    ["a different last entry before the append", append(2, [3, 2], 3), 3, named(3, 1), { term: 2 }],
    ["a different earlier entry before the append", append(2, [2, 2], 2), 2, { term: 1 }, { term: 2 }],
  ])("pitfall 26: R99: %s: nothing is acknowledged or truncated", (_, message, index, own, theirs) => {
    const { cluster, agent } = decided();
    const before = [...agent.log];
    cluster.tell(agent, "a3", message);
    const contradiction = {
      kind: "entry",
      index,
      own,
      theirs,
      from: "a3",
      term: 2,
      decided: { index: 3, term: 1 },
    };
    expect(agent.eventsOf("contradicted")).toMatchObject([{ contradiction }]);
    expect(agent.core.status().contradiction).toEqual(contradiction);
    expect(agent.log).toEqual(before);
    expect(words(cluster, agent)).toMatchObject([{ ...objection, term: 2 }]);
  });

  test("pitfall 26: R99: a different entry with the same index and term is a contradiction, too, in memory or on disk", () => {
    for (const index of [2, 3]) {
      const { cluster, agent } = decided();
      cluster.tell(agent, "a1", append(1, [index - 1, 1], 3, entry(index, 1, "other")));
      cluster.settle();
      const contradiction = {
        kind: "entry",
        index,
        own: named(index, 1),
        theirs: named(1, 1),
        from: "a1",
        term: 1,
      };
      expect(agent.eventsOf("contradicted")).toMatchObject([{ contradiction }]);
    }
  });

  test("pitfall 26: R99: the member then does not vote or campaign, refuses reads and proposals, and has no deadline", () => {
    const { cluster, agent } = decided();
    cluster.tell(agent, "a3", append(2, [1, 1], 2, runOf(2, 2)));
    words(cluster, agent);
    cluster.tell(agent, "a3", preVoteRequestOf(9, [9, 9]));
    cluster.tell(agent, "a3", voteRequest(9, [9, 9]));
    cluster.tell(agent, "a3", { kind: "heartbeat", term: 9 as Term, commit: 0 as LogIndex, round: 1 });
    cluster.tellLink(agent, cluster.agent(1), true);
    cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
    expect(cluster.read(agent)).toEqual({ kind: "closed" });
    expect(cluster.propose(agent, "x")).toEqual({ kind: "notLeader" });
    expect(words(cluster, agent)).toEqual([]);
    expect([agent.core.deadline, agent.core.term]).toEqual([never, 2]);
    cluster.tell(agent, "a3", append(9, [1, 1], 2, runOf(2, 2)));
    expect(words(cluster, agent), "it answers only appends").toMatchObject([{ ...objection, term: 9 }]);
  });

  test("R99: a stopped member accepts no snapshot, and reports only its first contradiction", () => {
    const { cluster, agent } = decided();
    cluster.tell(agent, "a1", append(1, [1, 1], 3, entry(2, 1, "other")));
    cluster.tell(agent, "a3", append(2, [3, 2], 3));
    words(cluster, agent);
    cluster.load(agent);
    const entries = Array.from({ length: 5 }, () => ({ term: 2, text: "theirs" }));
    cluster.snapshots.arrive(
      agent,
      cluster.agent(3).id,
      cluster.snapshots.fileOf(entries, anchorOf(cluster, 2)),
    );
    expect(agent.eventsOf("contradicted")).toMatchObject([{ contradiction: { from: "a3" } }]);
    expect([agent.core.lastIndex, words(cluster, agent)]).toEqual([3, []]);
  });

  test("R99: an entry that is replaced while it is loaded is no contradiction, and later ones are still compared", () => {
    const { cluster, agent } = decided();
    cluster.tell(agent, "a1", append(1, [3, 1], 3, runOf(4, 1), runOf(5, 1)));
    cluster.settle();
    const repeated = append(1, [3, 1], 3, runOf(4, 1));
    for (const message of [repeated, repeated]) cluster.tell(agent, "a1", message);
    expect(agent.loads, "one comparison at a time").toHaveLength(1);
    cluster.tell(agent, "a3", append(2, [3, 1], 3, runOf(4, 2)));
    cluster.settle();
    expect(agent.eventsOf("contradicted")).toEqual([]);
    cluster.tell(agent, "a3", append(2, [1, 1], 3, entry(2, 1, "other")));
    cluster.settle();
    expect(agent.eventsOf("contradicted")).toHaveLength(1);
  });

  test("its waiting reads are refused", () => {
    const { cluster, agent } = decided();
    cluster.read(agent);
    cluster.tell(agent, "a1", {
      kind: "readAnswer",
      ticket: ticketOf(cluster),
      outcome: { kind: "index", index: 9 as LogIndex },
    });
    cluster.tell(agent, "a3", append(2, [1, 1], 2, runOf(2, 2)));
    expect(agent.eventsOf("readRefused")).toHaveLength(1);
  });

  test("it stays stopped after a restart, and a remembered commit index still counts", () => {
    const { cluster, agent } = decided();
    const end = { index: 3 as LogIndex, term: 1 as Term };
    cluster.tell(agent, "a3", append(2, [1, 1], 2, runOf(2, 2)));
    const { contradiction } = agent.core.status();
    cluster.crash(agent);
    cluster.restart(agent, undefined, { decided: end, contradiction });
    cluster.settle();
    expect(agent.core).toMatchObject({ appliedIndex: 3, deadline: never });
    expect(agent.core.status().contradiction).toEqual(contradiction);

    cluster.crash(agent);
    cluster.restart(agent, undefined, { decided: end });
    cluster.settle();
    expect(agent.core).toMatchObject({ appliedIndex: 3, commitIndex: 3 });
    cluster.tell(agent, "a3", append(3, [1, 1], 2, runOf(2, 3)));
    expect(agent.eventsOf("contradicted")).toHaveLength(1);
    expect(agent.log).toHaveLength(3);
  });

  test("R5: a journal that ends before the remembered entry is damaged", () => {
    const { cluster, agent } = decided();
    cluster.crash(agent);
    const remembers = { decided: { index: 4 as LogIndex, term: 1 as Term } };
    expect(() => cluster.restart(agent, undefined, remembers)).toThrow(/ends at entry 3, .* up to 4/);
  });

  test("an older copy of the journal may lack the remembered entry, which then does not count", () => {
    const { cluster, agent } = decided();
    cluster.crash(agent);
    cluster.restart(agent, undefined, { decided: { index: 3 as LogIndex, term: 2 as Term } });
    expect(agent.core.commitIndex).toBe(0);
  });
});

describe("an old copy and a lagging member elect a leader", () => {
  /** Agent 3 led in term 2 and committed entries with agent 1, which is then restored to term 1. Agent 2 missed term 2. */
  function lostBranch(): TestCluster {
    const cluster = new TestCluster().start();
    const [copied, lagging, whole] = [1, 2, 3].map((number) => cluster.agent(number)) as [
      TestAgent,
      TestAgent,
      TestAgent,
    ];
    cluster.propose(copied, "a");
    cluster.settle();
    const { length } = copied.records;
    cluster.crash(lagging);
    cluster.transfer(copied, 3);
    cluster.settle();
    cluster.propose(whole, "b", "c");
    cluster.settle();
    expect([whole.core.role, whole.core.term, texts(copied.committed)]).toEqual([
      "leader",
      2,
      ["a", "b", "c"],
    ]);
    cluster.isolate(whole);
    cluster.run(1000);
    cluster.crash(copied);
    copied.keepRecords(length);
    copied.durable = length;
    cluster.restart(copied);
    cluster.restart(lagging);
    cluster.elect(copied);
    cluster.propose(copied, "x");
    cluster.settle();
    expect([copied.core.role, copied.core.term]).toEqual(["leader", 2]);
    return cluster;
  }

  function meet(cluster: TestCluster): void {
    const [copied, , whole] = cluster.agents as [TestAgent, TestAgent, TestAgent];
    cluster.heal();
    cluster.tellLink(copied, whole, true);
    cluster.tellLink(whole, copied, true);
    cluster.run(200);
  }

  test("pitfall 26: R99: in a repeated term, the third agent finds out, whatever it remembers, and the others continue", () => {
    for (const restarts of [false, true]) {
      const cluster = lostBranch();
      const whole = cluster.agent(3);
      if (restarts) {
        cluster.crash(whole);
        cluster.restart(whole);
      }
      meet(cluster);
      expect(whole.eventsOf("contradicted"), `restarts: ${restarts}`).toHaveLength(1);
      expect(texts(whole.log)).toEqual(["a", "b", "c"]);
      cluster.propose(cluster.agent(1), "y");
      cluster.settle();
      expect(texts(cluster.agent(2).committed)).toEqual(["a", "x", "y"]);
    }
  });

  test.each([0, 1])(
    "pitfall 26: R99: it also finds out if its answer to a probe is lost, and %i entries later it is probed again",
    (later) => {
      const cluster = lostBranch();
      const [copied, , whole] = cluster.agents as [TestAgent, TestAgent, TestAgent];
      cluster.propose(copied, "y", "z");
      cluster.settle();
      cluster.heal();
      const isAcknowledgement = ({ from, message }: Envelope): boolean =>
        from === whole.id && message.kind === "appendMatched";
      cluster.delay(isAcknowledgement, () => {
        cluster.tellLink(copied, whole, true);
        cluster.settle();
        if (later > 0) cluster.propose(copied, "later");
        cluster.settle();
      });
      meet(cluster);
      expect(texts(whole.log)).toEqual(["a", "b", "c"]);
      expect(whole.eventsOf("contradicted")).toHaveLength(1);
    },
  );

  test("R99: it takes no entry either if its answer arrives after the next probe has left", () => {
    const cluster = lostBranch();
    const [copied, , whole] = cluster.agents as [TestAgent, TestAgent, TestAgent];
    cluster.propose(copied, "y", "z", "more");
    cluster.settle();
    cluster.heal();
    const [late] = cluster.delay(is("appendMatched"), () => {
      cluster.tellLink(copied, whole, true);
      cluster.settle();
    });
    cluster.tellLink(copied, whole, true);
    cluster.deliver(late!);
    cluster.settle();
    expect(whole.eventsOf("contradicted")).toHaveLength(1);
    expect(texts(whole.log)).toEqual(["a", "b", "c"]);
  });

  test("the leader is told, and treats that member as absent", () => {
    const cluster = lostBranch();
    const [copied, lagging, whole] = cluster.agents as [TestAgent, TestAgent, TestAgent];
    cluster.transfer(copied, 2);
    cluster.settle();
    expect([lagging.core.role, lagging.core.term]).toEqual(["leader", 3]);
    cluster.heal();
    cluster.tellLink(lagging, whole, true);
    cluster.run(50);
    expect(whole.eventsOf("contradicted")).toHaveLength(1);
    const { committed } = whole.core.status();
    expect(lagging.eventsOf("objected")).toEqual([{ kind: "objected", by: "a3", index: committed, term: 2 }]);
    expect(lagging.core.status().peers.find(({ id }) => id === "a3")).toMatchObject({ objectsAt: committed });
    cluster.crash(copied);
    cluster.run(1000);
    expect(lagging.core.role, "no other agent would acknowledge anything").not.toBe("leader");
  });

  test("R99: after a probe, the leader sends the entry at which the logs matched, also from its journal", () => {
    const cluster = startedSmall();
    const [leader, follower] = [cluster.agent(1), cluster.agent(2)];
    decide(cluster, "a");
    cluster.isolate(follower);
    decide(cluster, "bcdef");
    cluster.heal();
    const firstSent: number[] = [];
    cluster.onSent = ({ message }) => {
      if (message.kind === "append") firstSent.push(...message.runs.map(({ first }) => first));
    };
    cluster.tellLink(leader, follower, true);
    cluster.settle();
    expect(firstSent.filter((first) => first <= 2)).toEqual([2]);
  });

  /** Agent 3 has a snapshot up to entry 7 of another history. It has answered the leader's second entry. */
  function behindItsFollower(): { cluster: TestCluster; leader: TestAgent; exchange: () => void } {
    const { cluster: earlier, leader: founder, left: ahead, file } = snapshotFor();
    earlier.snapshots.arrive(ahead, founder.id, file);
    words(earlier, ahead);
    const cluster = startedSmall();
    const leader = cluster.agent(1);
    const exchange = (): void => {
      cluster.sync(leader);
      for (const { message } of cluster.take(({ to }) => to === "a3")) earlier.tell(ahead, "a1", message);
      earlier.sync(ahead);
      for (const { message } of earlier.take(() => true)) cluster.tell(leader, "a3", message);
    };
    cluster.propose(leader, "x");
    exchange();
    return { cluster, leader, exchange };
  }

  test("pitfall 26: R99: a member whose log starts after the leader's ends does not count for a quorum", () => {
    const { cluster, leader, exchange } = behindItsFollower();
    expect(leader.core.status()).toMatchObject({ last: 2, committed: 1 });
    expect(leader.eventsOf("objected")).toEqual([{ kind: "objected", by: "a3", index: 7 }]);
    // Nor once the leader's log has grown up to that start.
    for (const text of ["3", "4", "5", "6", "7"]) cluster.propose(leader, text);
    exchange();
    expect(leader.core.status()).toMatchObject({ last: 7, committed: 1 });
    cluster.propose(leader, "8");
    expect(cluster.take(({ to }) => to === "a3")).toMatchObject([{ message: { prevIndex: 7 } }]);
  });

  test("R99: the leader confirms no read of a member with another history", () => {
    const { cluster, leader } = behindItsFollower();
    cluster.tell(leader, "a3", { kind: "readRequest", ticket: 1 as Ticket });
    const answers = cluster.take(({ message }) => message.kind === "readAnswer");
    expect(answers).toMatchObject([{ to: "a3", message: { outcome: { kind: "notLeader" } } }]);
  });

  test("a late rejection is no objection, even if it names an entry that the leader has compacted", () => {
    const cluster = startedSmall();
    const leader = cluster.agent(1);
    decide(cluster, "abcdef");
    cluster.snapshots.take(leader);
    cluster.settle();
    expect(leader.core.status().first).toBeGreaterThan(3);
    const { term } = leader.core;
    const late = {
      kind: "appendRejected",
      term,
      prevIndex: 1 as LogIndex,
      hintIndex: 2 as LogIndex,
    } as const;
    cluster.tell(leader, "a2", { ...late, hintTerm: term });
    cluster.tell(leader, "a2", { ...late, hintIndex: leader.core.lastIndex, hintTerm: term });
    expect(leader.eventsOf("objected")).toEqual([]);
    const beyond = { ...late, hintIndex: (leader.core.lastIndex + 1) as LogIndex, hintTerm: term };
    for (const message of [beyond, beyond]) cluster.tell(leader, "a2", message);
    expect(leader.eventsOf("objected")).toHaveLength(1);
  });
});

function entry(index: number, term: number, text: string): Run {
  const bytes = command(text);
  stampEntry(bytes, 0, index as LogIndex, term as Term, 1);
  return { first: index as LogIndex, last: index as LogIndex, bytes };
}

/** The ticket of the read request in flight. */
function ticketOf(cluster: TestCluster): Ticket {
  for (const { message } of cluster.wire) if (message.kind === "readRequest") return message.ticket;
  throw new Error("there is no request");
}
