/**
 * Goal: a Multi-Paxos leader has the newest log among the voters that promised (P2). Method: agents start with different
 * logs, and one campaigns on request while time stands still.
 */
import { assert, describe, expect, test } from "vitest";
import type { Term } from "../../core/index.ts";
import {
  is,
  leads,
  runOf,
  TestCluster,
  type ClusterOptions,
  type Envelope,
  type TestAgent,
} from "./test-cluster.ts";
import { mechanism } from "./test-mechanism.ts";
import { cutOff, inForce, started, stepUntil } from "./test-membership.ts";
import { decide, leftBehind } from "./test-stories.ts";

const termsOf = (agent: TestAgent): number[] => agent.log.map(({ term }) => term);
const times = (count: number, term: number): number[] => Array.from({ length: count }, () => term);

/** Agent n starts with entries of these terms, and has heard of the latest term. There is no leader. */
function holding(logs: readonly (readonly number[])[], options: ClusterOptions = {}): TestCluster {
  const cluster = new TestCluster({ ...options, voters: logs.length });
  const term = Math.max(...logs.flat()) as Term;
  for (const [at, agent] of cluster.agents.entries()) {
    cluster.wake(agent);
    agent.write([{ kind: "hardState", term }]);
    agent.write([{ kind: "entries", run: runOf(1, ...logs[at]!) }]);
    cluster.sync(agent, 1);
    cluster.crash(agent, 2);
    cluster.restart(agent);
  }
  return cluster;
}

/** Makes the agent a candidate. That takes two pre-votes, since it first gives way to a newer log. */
function stand(cluster: TestCluster, agent: TestAgent): void {
  cluster.elect(agent);
  cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
  stepUntil(cluster, () => agent.core.role === "candidate");
}

describe.runIf(mechanism === "paxos")("P2: a candidate copies the newest log", () => {
  test("an agent with a newer log campaigns first, once", () => {
    const cluster = holding([[1], [1, 1, 1], [1]]);
    const agent = cluster.agent(1);
    cluster.elect(agent);
    expect([agent.core.role, agent.core.term]).toEqual(["follower", 1]);
    cluster.elect(agent);
    expect([agent.core.role, agent.core.term]).toEqual(["leader", 2]);
    for (const one of cluster.agents) expect(termsOf(one)).toEqual([1, 1, 1, 2]);
  });

  test("a candidate does not give way to an equal log", () => {
    const cluster = holding([[1, 1], [1, 1], [1]]);
    cluster.elect(cluster.agent(1));
    expect(leads(cluster.agent(1))).toBe(true);
  });

  test("pitfall 31: the newest log is the one whose last entry has the highest term, however short it is", () => {
    const cluster = holding([
      [1, 1, 2, 2, 2, 2],
      [1, 1, 2, 2, 2, 2, 2],
      [1, 1, 3],
    ]);
    stand(cluster, cluster.agent(1));
    cluster.settle();
    for (const agent of cluster.agents) expect(termsOf(agent)).toEqual([1, 1, 3, 4]);
  });

  test("P3: only the logs of a quorum matter, and entries of other logs may be removed", () => {
    const cluster = holding([[1], [1, 1], [1, 1, 2, 2]]);
    cutOff(cluster, 3);
    stand(cluster, cluster.agent(1));
    cluster.settle();
    cluster.heal();
    cluster.run(200);
    for (const agent of cluster.agents) expect(termsOf(agent)).toEqual([1, 1, 3]);
  });

  test("pitfall 31: it copies in parts, from the journal if they are not in memory, without waiting in between", () => {
    const cluster = holding([[1], times(30, 1), [1]], {
      limits: { appendBytesMax: 200, logTailBytesMax: 300 },
    });
    const pieces: Envelope[] = [];
    cluster.onSent = (sent) => {
      if (sent.message.kind === "suffix") pieces.push(sent);
    };
    const before = cluster.now.monotonic;
    stand(cluster, cluster.agent(1));
    cluster.settle();
    expect(leads(cluster.agent(1))).toBe(true);
    expect(cluster.now.monotonic, "time stood still").toBe(before);
    expect(termsOf(cluster.agent(1))).toEqual([...times(30, 1), 2]);
    expect(pieces.length).toBeGreaterThan(5);
  });

  test("to find where two logs diverge, it needs at most one request for each term", () => {
    const cluster = holding([
      [1, ...times(60, 2), 5],
      [1, ...times(60, 3), ...times(60, 4), 6],
    ]);
    let questions = 0;
    cluster.onSent = ({ message }) => {
      if (message.kind === "suffixRequest") questions += 1;
    };
    stand(cluster, cluster.agent(1));
    cluster.settle();
    expect(termsOf(cluster.agent(1))).toEqual([...termsOf(cluster.agent(2)).slice(0, 122), 7]);
    expect(questions).toBeLessThanOrEqual(4);
  });

  test("a repeated part counts once, and a lost one is requested again in the next candidacy", () => {
    const cluster = holding([[1], times(9, 1), [1]], { limits: { appendBytesMax: 120 } });
    const agent = cluster.agent(1);
    stand(cluster, agent);
    stepUntil(cluster, () => cluster.wire.some(is("suffix")));
    const [piece] = cluster.take(is("suffix"));
    cluster.deliver(piece!);
    const length = agent.log.length;
    expect(length).toBeGreaterThan(1);
    cluster.deliver(piece!);
    expect([agent.log.length, cluster.take(is("suffixRequest")).length]).toEqual([length, 1]);
    cluster.settle();
    expect(agent.core.role).toBe("candidate");
    cluster.run(1000);
    expect(cluster.leader?.log.slice(0, 9)).toEqual(cluster.agent(2).log.slice(0, 9));
  });

  test("if its older entries are compacted, the snapshot comes first and then the rest", () => {
    const { cluster, leader, left } = leftBehind({ limits: { logHeldBytesMax: 1 } });
    const other = cluster.agent(2);
    cluster.run(60);
    cluster.snapshots.take(other);
    cluster.sync(other);
    decide(cluster, "gh");
    expect(other.core.status().first).toBeGreaterThan(2);
    cluster.crash(leader);
    cluster.heal();
    cluster.pass(400);
    stand(cluster, left);
    cluster.settle();
    expect(left.core.status().base).toBe(7);
    expect(left.core.role, "it had campaigned with another log").toBe("follower");
    cluster.elect(left);
    expect(leads(left)).toBe(true);
    expect(left.committed.map(({ text }) => text).join("")).toBe("abcdefgh");
  });

  test("pitfall 31: if the log has other members, their promises are needed, too", () => {
    const cluster = started({ voters: 3, learners: 2 });
    cutOff(cluster, 2);
    cluster.change(cluster.agent(1), "+a4 +a5 -a2 -a3");
    stepUntil(cluster, () => inForce(cluster.agent(3)) === "a1 a4 a5 | outgoing a1 a2 a3");
    cluster.crash(cluster.agent(1));
    cluster.wire = [];
    cluster.heal();
    cutOff(cluster, 4);
    cluster.pass(400);
    const agent = cluster.agent(2);
    expect(inForce(agent)).toBe("a1 a2 a3 | learners a4 a5");
    stand(cluster, agent);
    cluster.settle();
    expect([inForce(agent), agent.core.role]).toEqual(["a1 a4 a5 | outgoing a1 a2 a3", "candidate"]);
    expect(cluster.agent(5).core.votedFor, "it was asked at once").toBe(agent.id);
    cluster.heal();
    cluster.run(2000);
    expect(inForce(cluster.leader!)).toBe("a1 a4 a5");
  });
});

describe.runIf(mechanism === "paxos")("P4: a voter that promised", () => {
  /** Agent 1 has requested what it lacks from agent 2, which has not received that yet. */
  function asking(): { cluster: TestCluster; request: Envelope } {
    const cluster = holding([[1], [1, 1, 1], [1]]);
    stand(cluster, cluster.agent(1));
    stepUntil(cluster, () => cluster.wire.some(is("suffixRequest")));
    const [request] = cluster.take(is("suffixRequest"));
    assert(request?.to === "a2");
    cluster.wire = [];
    return { cluster, request };
  }

  test("sends its log to no other agent", () => {
    const { cluster, request } = asking();
    cluster.deliver({ ...request, from: cluster.agent(3).id });
    expect(cluster.wire).toEqual([]);
    cluster.deliver(request);
    expect(cluster.wire.map(({ to, message }) => [to, message.kind])).toEqual([["a1", "suffix"]]);
  });

  test("pitfall 31: stops sending its log after a promise in a later term: the candidate gives up, and another one leads", () => {
    const { cluster, request } = asking();
    const [first, second, third] = cluster.agents;
    cutOff(cluster, 1);
    stand(cluster, third!);
    cluster.settle();
    expect([third!.core.role, third!.core.term, second!.core.votedFor]).toEqual(["leader", 3, "a3"]);
    cluster.heal();
    cluster.deliver(request);
    expect([cluster.wire, second!.loads]).toEqual([[], []]);
    cluster.run(200);
    expect(first!.core.leader).toBe("a3");
    expect(first!.log).toEqual(third!.log);
  });
});

test.runIf(mechanism === "paxos")(
  "P7: a founder with other quorum sizes can't win, follows, and learns the right ones from the log",
  () => {
    const quorums = { replicationQuorum: 1, electionQuorum: 3 };
    const cluster = new TestCluster({ voters: 3, quorums: { replicationQuorum: 2, electionQuorum: 2 } });
    const odd = cluster.agent(3);
    cluster.wake(odd);
    cluster.sync(odd);
    const [base] = odd.records;
    assert(base?.kind === "base");
    odd.records[0] = { ...base, members: { ...base.members, quorums } };
    cluster.crash(odd);
    cluster.restart(odd);
    for (const agent of cluster.agents) if (agent !== odd) cluster.wake(agent);
    cluster.elect(odd);
    expect(odd.core.role).not.toBe("leader");
    cluster.elect(cluster.agent(1));
    cluster.run(1000);
    expect(cluster.leader?.id).not.toBe("a3");
    cluster.snapshots.take(odd);
    cluster.run(100);
    cluster.change(cluster.leader!, "~a4");
    cluster.run(100);
    expect(odd.core.status().members.quorums).toEqual({ replicationQuorum: 2, electionQuorum: 2 });
  },
);

describe.runIf(mechanism === "paxos")("after a change of members or a partition", () => {
  test("P1: a candidate that copies entries of its own term gives up", () => {
    const cluster = started({ voters: 3, learners: 2 });
    const [winner, outdated] = [cluster.agent(1), cluster.agent(3)];
    cluster.isolate(outdated);
    cluster.change(winner, "+a4 +a5");
    cluster.run(400);
    cluster.crash(winner);
    cluster.pass(160);
    cluster.restart(winner);
    for (const link of ["a2>a3", "a3>a2"]) cluster.cut.delete(link);
    const late = cluster.delay(
      (sent) => is("suffixRequest")(sent) || (is("prepare")(sent) && sent.from === "a1" && sent.to === "a2"),
      () => {
        for (const agent of [outdated, winner])
          cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
        cluster.settle();
        cluster.change(winner, "-a4 -a5");
        cluster.settle();
      },
    );
    expect([outdated.core.role, outdated.core.term]).toEqual(["candidate", winner.core.term]);
    cluster.wire.push(...late);
    cluster.settle();
    expect([winner.core.role, outdated.core.role]).toEqual(["leader", "follower"]);
    cluster.heal();
    cluster.run(1000);
    expect(outdated.log).toEqual(winner.log);
  });

  test("P5: new voters promise before they know the quorum sizes", () => {
    const cluster = started({ voters: 3, quorums: { replicationQuorum: 2, electionQuorum: 2 } });
    const leader = cluster.agent(1);
    cluster.run(300);
    for (let count = 0; count < 8; count++) {
      cluster.propose(leader, "x".repeat(200_000));
      cluster.settle();
    }
    const newcomers = [cluster.join(), cluster.join()];
    cluster.change(leader, "+a4 +a5");
    stepUntil(cluster, () => inForce(leader).includes("outgoing"));
    for (const agent of newcomers) cluster.isolate(agent);
    cluster.settle();
    expect(newcomers.flatMap(({ core }) => core.status().members.voters)).toEqual([]);
    cluster.crash(leader);
    cluster.restart(leader);
    cluster.heal();
    cluster.run(1200);
    expect(cluster.leader && inForce(cluster.leader)).toMatch(/^a1 a2 a3 a4 a5/);
  });

  test("P5: failed pre-votes do not lengthen the wait for a lost part", () => {
    const cluster = started({ voters: 5 });
    const hub = cluster.agent(5);
    cluster.isolate(hub);
    decide(cluster, "x");
    for (const agent of cluster.agents) cluster.isolate(agent);
    cluster.run(4000);
    for (const agent of cluster.agents.slice(0, 4)) {
      for (const link of [`${agent.id}>a5`, `a5>${agent.id}`]) cluster.cut.delete(link);
      cluster.tellLink(hub, agent, true);
    }
    expect(cluster.delay(is("suffix"), () => cluster.run(300))).toHaveLength(1);
    cluster.run(900);
    expect(leads(hub)).toBe(true);
  });
});
