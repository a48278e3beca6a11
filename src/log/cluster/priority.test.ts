/** The preferred voter campaigns first and gets the leadership. Without it, another one leads soon (R42). */
import { describe, expect, test } from "vitest";
import { assert, AssertionError, type LogIndex, type Term } from "../../core/index.ts";
import { is, leads, TestCluster, type ClusterOptions, type TestAgent } from "./test-cluster.ts";
import { kindOf, preVoteAnswerOf } from "./test-mechanism.ts";
import { inForce, stepUntil } from "./test-membership.ts";

const electionTimeoutMaxMs = 300;
const settledMs = 10 * electionTimeoutMaxMs;

/** Agent 1 leads and has told all followers the priorities of the others. */
function started(priorities: readonly number[], options: ClusterOptions = {}): TestCluster {
  const cluster = new TestCluster({ voters: priorities.length, ...options, priorities }).start();
  cluster.run(200);
  expect(leads(cluster.agent(1))).toBe(true);
  return cluster;
}

/** How long until this agent starts a pre-vote if it hears no one. */
const timeLeftMs = (cluster: TestCluster, agent: TestAgent): number =>
  (agent.core.deadline - cluster.now.monotonic) / 1000;

describe("after the leader fails", () => {
  test("R42: the voter with the highest priority campaigns first, whatever the other timeouts", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const cluster = started([50, 50, 50, 100, 50], { seed });
      cluster.crash(cluster.agent(1));
      cluster.run(600);
      expect(cluster.leader?.id, `seed ${seed}`).toBe("a4");
    }
  });

  test("R42: if that one has failed, too, another leads after at most one more longest timeout", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const cluster = started([50, 100, 10, 50, 10], { seed });
      for (const number of [1, 2]) cluster.crash(cluster.agent(number));
      const preVoteTimes: number[] = [];
      cluster.onSent = ({ message }) => {
        if (message.kind === kindOf.preVoteRequestOf) preVoteTimes.push(cluster.now.monotonic);
      };
      const before = cluster.now.monotonic;
      cluster.run(3 * electionTimeoutMaxMs);
      expect(preVoteTimes[0]! - before).toBeLessThanOrEqual(2 * electionTimeoutMaxMs * 1000);
      expect(cluster.leader, `seed ${seed}`).toBeDefined();
    }
  });

  test("R42: the preferred voter's head start is halved with every attempt", () => {
    const cluster = started([50, 100, 0, 0, 0].map((priority) => Math.max(priority, 1)));
    const agent = cluster.agent(3);
    cluster.isolate(agent);
    const longest: number[] = [];
    for (let attempt = 0; attempt < 6; attempt++) {
      cluster.pass(timeLeftMs(cluster, agent));
      cluster.wake(agent);
      // The first wake only finds that the leader was heard meanwhile.
      if (cluster.take(is(kindOf.preVoteRequestOf)).length === 0) continue;
      longest.push(timeLeftMs(cluster, agent));
      // The others are available, so the timeouts do not grow (R96).
      for (const id of ["a4", "a5"]) cluster.tell(agent, id, preVoteAnswerOf(agent.preVote, "refused", 1));
    }
    for (const [at, timeout] of longest.entries()) {
      const headStartMs = (electionTimeoutMaxMs * 0.99) / 2 ** (at + 1);
      expect(timeout).toBeGreaterThanOrEqual(150 + headStartMs - 1);
      expect(timeout).toBeLessThanOrEqual(electionTimeoutMaxMs + headStartMs);
    }
    expect(longest.length).toBeGreaterThan(3);
  });

  test("R42: no agent waits for a voter that has long been gone, since the leader no longer announces it", () => {
    const cluster = started([50, 100, 50]);
    cluster.crash(cluster.agent(2));
    cluster.run(1000);
    const told = new Set<number | undefined>();
    cluster.onSent = ({ message }) => {
      if (message.kind === "heartbeat") told.add(message.nextPriority);
    };
    cluster.run(100);
    expect(told).toEqual(new Set([50]));
    cluster.crash(cluster.agent(1));
    cluster.run(1);
    for (let looks = 0; looks < 5; looks++) {
      expect(timeLeftMs(cluster, cluster.agent(3))).toBeLessThanOrEqual(electionTimeoutMaxMs);
      cluster.run(100);
    }
  });

  test("with equal priorities, timeouts are as without priorities", () => {
    const cluster = started([70, 70, 70]);
    cluster.crash(cluster.agent(1));
    cluster.run(1);
    for (const number of [2, 3]) {
      expect(timeLeftMs(cluster, cluster.agent(number))).toBeLessThanOrEqual(electionTimeoutMaxMs);
    }
  });
});

describe("when a preferred voter returns", () => {
  test("R42: it gets the leadership once it has been caught up for a while, and not before", () => {
    const cluster = new TestCluster({ priorities: [50, 50, 100] }).start();
    cluster.run(settledMs - 100);
    expect(leads(cluster.agent(1))).toBe(true);
    cluster.run(300);
    expect(leads(cluster.agent(3))).toBe(true);
    const { term } = cluster.agent(3).core;
    cluster.run(3 * settledMs);
    expect([leads(cluster.agent(3)), cluster.agent(3).core.term], "and keeps it").toEqual([true, term]);
  });

  test("R42: it does not get the leadership while its disk is full", () => {
    const cluster = started([50, 50, 100]);
    cluster.agent(3).core.noteDisk("full");
    cluster.run(2 * settledMs);
    expect(leads(cluster.agent(1))).toBe(true);
    cluster.agent(3).core.noteDisk("free");
    cluster.run(settledMs + 300);
    expect(leads(cluster.agent(3))).toBe(true);
  });

  test("R42: with a full disk it campaigns last, and gives up a leadership that it gets", () => {
    const cluster = started([50, 50, 100]);
    cluster.agent(3).core.noteDisk("full");
    cluster.run(200);
    cluster.crash(cluster.agent(1));
    cluster.run(700);
    expect(cluster.leader?.id).toBe("a2");
    cluster.transfer(cluster.agent(2), 3);
    cluster.run(100);
    expect(cluster.leader?.id).toBe("a3");
    cluster.run(settledMs + 200);
    expect(cluster.leader?.id).toBe("a2");
  });

  test("R42: it gets the leadership even if the leader's heartbeats are sometimes late", () => {
    const cluster = started([50, 50, 100]);
    for (let passed = 0; passed < settledMs; passed += 500) {
      cluster.run(390);
      cluster.pass(110);
    }
    cluster.run(200);
    expect([leads(cluster.agent(3)), cluster.agent(3).core.term]).toEqual([true, 2]);
  });

  test("the one with the highest priority gets it", () => {
    const cluster = new TestCluster({ voters: 5, priorities: [50, 60, 90, 80, 50] }).start();
    cluster.run(settledMs + 200);
    expect(leads(cluster.agent(3))).toBe(true);
  });

  test("R42: an unstable one does not get the leadership", () => {
    const cluster = started([50, 50, 100]);
    for (let times = 0; times < 6; times++) {
      cluster.run(settledMs - 600);
      cluster.isolate(cluster.agent(3));
      cluster.run(200);
      cluster.heal();
    }
    expect([leads(cluster.agent(1)), cluster.agent(1).core.term]).toEqual([true, 1]);
  });

  test("R42: one that does not take over is not asked again soon", () => {
    const cluster = started([50, 50, 100]);
    const leader = cluster.agent(1);
    let attempts = 0;
    let before: string | undefined;
    for (let passed = 0; passed < 3 * settledMs; passed += 10) {
      cluster.pass(10);
      for (const agent of cluster.agents) {
        if (agent.core.deadline <= cluster.now.monotonic) cluster.wake(agent);
      }
      cluster.take(is("campaignNow"));
      cluster.settle();
      const { successor } = leader.core.status();
      if (successor !== undefined && before === undefined) attempts += 1;
      before = successor;
    }
    expect(attempts).toBeGreaterThanOrEqual(2);
    expect(attempts).toBeLessThanOrEqual(3);
  });

  test("R42: one that reaches too few voters to keep the leadership gets it less and less often", () => {
    const cluster = started([50, 100, 50, 50, 50]);
    const [, ...others] = cluster.agents;
    for (const one of others) for (const other of others) cluster.cut.add(`${one.id}>${other.id}`);
    let tried = 0;
    cluster.onSent = ({ message }) => {
      if (message.kind === "campaignNow") tried++;
    };
    cluster.run(20 * settledMs);
    expect(tried).toBeGreaterThan(2);
    expect(tried).toBeLessThan(6);
    cluster.cut.clear();
    cluster.run(2 ** 6 * settledMs);
    expect(cluster.leader?.id, "but it gets it again").toBe("a2");
  });

  test("not one that lags, however long it is available", () => {
    const cluster = started([50, 50, 100]);
    const [leader, heir] = [cluster.agent(1), cluster.agent(3)];
    for (let times = 0; times < 150; times++) {
      expect(cluster.propose(leader, "x").kind, "no transfer holds up commands").toBe("accepted");
      cluster.run(30);
      heir.diskHangs = true;
    }
    expect(leads(leader)).toBe(true);
    heir.diskHangs = false;
    cluster.run(settledMs + 300);
    expect(leads(heir)).toBe(true);
  });

  test("not a learner, nor an agent whose version has no priorities", () => {
    const cluster = new TestCluster({ learners: 1, priorities: [50, 50, 50, 100] }).start();
    cluster.run(2 * settledMs);
    expect(leads(cluster.agent(1))).toBe(true);
    const old = new TestCluster({ priorities: [10, 10, 10] }).start();
    for (let times = 0; times < settledMs / 5; times++) {
      old.tell(old.agent(1), "a2", { kind: "heartbeatAnswer", term: 1 as Term, round: 1 });
      old.run(10);
    }
    expect(leads(old.agent(1))).toBe(true);
  });

  test("R42: a learner's priority has no effect", () => {
    const cluster = new TestCluster({ learners: 1, priorities: [50, 50, 50, 100] }).start();
    const told = new Set<number | undefined>();
    cluster.onSent = ({ message }) => {
      if (message.kind === "heartbeat") told.add(message.nextPriority);
    };
    cluster.run(1000);
    expect(told).toEqual(new Set([undefined, 50]));
  });

  test("the latest priority counts: it may have changed with a restart", () => {
    const cluster = new TestCluster().start();
    const answer = { kind: "heartbeatAnswer", term: 1 as Term, round: 0 } as const;
    cluster.tell(cluster.agent(1), "a3", { ...answer, priority: 100 });
    cluster.run(2 * settledMs);
    expect(leads(cluster.agent(1))).toBe(true);
  });

  test("an idle group sleeps without an unavailable preferred voter", () => {
    const cluster = started([50, 50, 100], { hibernation: { quietBeats: 2, renewalMs: 60_000 } });
    cluster.crash(cluster.agent(3));
    for (const number of [1, 2]) cluster.tellLink(cluster.agent(number), cluster.agent(3), false);
    cluster.run(1000);
    expect(cluster.agent(1).core.status().hibernating).toBe(true);
  });

  // With one quiet beat, the leader would ask its peers to sleep before it knows any priority.
  test.each([1, 2])(
    "R42: an idle group that sleeps after %i quiet beats waits for the preferred leader first",
    (quietBeats) => {
      const cluster = new TestCluster({
        priorities: [50, 50, 100],
        hibernation: { quietBeats, renewalMs: 60_000 },
      }).start();
      cluster.run(settledMs + 100);
      expect(leads(cluster.agent(3))).toBe(true);
      cluster.run(1000);
      expect(cluster.agents.map(({ core }) => core.status().hibernating)).toEqual([true, true, true]);
    },
  );
});

describe("priority 0", () => {
  test("R42: never campaigns by itself, even without a leader", () => {
    const cluster = started([50, 0, 0]);
    cluster.crash(cluster.agent(1));
    cluster.run(20_000);
    expect(cluster.agents.slice(1).map(({ core }) => [core.role, core.term])).toEqual([
      ["follower", 1],
      ["follower", 1],
    ]);
    expect(cluster.agent(2).core.deadline).toBe(Number.POSITIVE_INFINITY);
  });

  test("votes like any other", () => {
    const cluster = started([50, 0, 50]);
    cluster.crash(cluster.agent(1));
    cluster.run(1000);
    expect(leads(cluster.agent(3))).toBe(true);
  });

  test("campaigns on request until there is a result, then waits again", () => {
    const cluster = started([50, 0, 0]);
    cluster.crash(cluster.agent(1));
    cluster.isolate(cluster.agent(2));
    cluster.run(1000);
    cluster.elect(cluster.agent(2));
    cluster.run(1000);
    expect(leads(cluster.agent(2)), "no other agent hears it").toBe(false);
    cluster.heal();
    cluster.run(1000);
    expect(leads(cluster.agent(2)), "it kept campaigning").toBe(true);
    cluster.isolate(cluster.agent(2));
    cluster.run(10_000);
    expect(cluster.agent(2).core.role).toBe("follower");
    expect(cluster.agent(2).core.deadline, "it has stepped down").toBe(Number.POSITIVE_INFINITY);
  });

  test("leads if it gets the leadership, and transfers it to a voter of higher priority", () => {
    const cluster = started([50, 0, 50]);
    cluster.transfer(cluster.agent(1), 2);
    cluster.settle();
    expect(leads(cluster.agent(2))).toBe(true);
    cluster.run(settledMs + 200);
    expect(leads(cluster.agent(2))).toBe(false);
    expect(cluster.leader).toBeDefined();
  });

  test("is a leader's last choice as successor, even if it has more of the log", () => {
    const cluster = started([50, 0, 50]);
    cluster.cut.add("a1>a3");
    cluster.propose(cluster.agent(1), "x");
    cluster.settle();
    cluster.transfer(cluster.agent(1));
    expect(cluster.agent(1).core.status().successor).toBe("a3");
    const only = started([50, 0, 0]);
    only.transfer(only.agent(1));
    expect(only.agent(1).core.status().successor).toBeDefined();
  });

  test("leads at once if it is the only voter", () => {
    const cluster = new TestCluster({ voters: 1, priorities: [0] });
    cluster.wake(cluster.agent(1));
    cluster.settle();
    expect(leads(cluster.agent(1))).toBe(true);
  });

  test("leads again if it was the only voter, and the new one does not know of the change yet", () => {
    const cluster = started([0]);
    const leader = cluster.agent(1);
    const newcomer = cluster.join();
    cluster.change(leader, "+a2");
    stepUntil(cluster, () => inForce(leader) === "a1 a2 | outgoing a1");
    cluster.crash(leader, leader.records.length - leader.durable);
    cluster.wire = [];
    expect(inForce(newcomer)).toBe("a1 | learners a2 | next a1 a2");
    cluster.restart(leader);
    cluster.run(1000);
    expect([leads(leader), inForce(newcomer)]).toEqual([true, "a1 a2"]);
  });
});

describe("if the leader chooses the successor", () => {
  test("it takes the one with the highest priority", () => {
    const cluster = started([90, 50, 70, 60]);
    cluster.transfer(cluster.agent(1));
    expect(cluster.agent(1).core.status().successor).toBe("a3");
  });

  test("it prefers a longer log to a higher priority, since that voter is ready sooner", () => {
    const cluster = started([90, 50, 70, 60]);
    cluster.cut.add("a1>a3");
    cluster.propose(cluster.agent(1), "x");
    cluster.settle();
    cluster.transfer(cluster.agent(1));
    expect(cluster.agent(1).core.status().successor).toBe("a4");
  });
});

test("a priority is an integer from 0 to 100", () => {
  for (const priority of [-1, 101, 1.5, Number.NaN]) {
    expect(() => new TestCluster({ voters: 1, priorities: [priority] })).toThrow(AssertionError);
  }
});

describe("the priority that a follower was told", () => {
  /** How long after the leader's last message it starts a pre-vote. */
  function pollsAfterMs(priority: number, ...told: (number | undefined)[]): number {
    const cluster = new TestCluster({ priorities: [50, 50, priority] });
    for (const agent of cluster.agents) cluster.wake(agent);
    const agent = cluster.agent(3);
    for (const [at, nextPriority] of told.entries()) {
      cluster.tell(agent, "a1", {
        kind: "heartbeat",
        term: 1 as Term,
        commit: 0 as LogIndex,
        round: at + 1,
        ...(nextPriority !== undefined && { nextPriority }),
      });
    }
    cluster.sync(agent);
    cluster.isolate(agent);
    cluster.wire = [];
    let passedMs = 0;
    for (; !cluster.take(({ from }) => from === "a3").some(is(kindOf.preVoteRequestOf)); passedMs++) {
      assert(passedMs < 10 * electionTimeoutMaxMs, "its election timer fires");
      cluster.pass(1);
      if (agent.core.deadline <= cluster.now.monotonic) cluster.wake(agent);
    }
    return passedMs;
  }

  test("R42: makes its timeout longer in proportion, and never shorter", () => {
    expect(pollsAfterMs(1, 100)).toBeGreaterThanOrEqual(150 + 297);
    expect(pollsAfterMs(100, 1)).toBeGreaterThanOrEqual(150);
    expect(pollsAfterMs(100, 1)).toBeLessThanOrEqual(electionTimeoutMaxMs);
  });

  test("R42: is replaced by the next heartbeat", () => {
    expect(pollsAfterMs(1, 100, undefined)).toBeLessThanOrEqual(electionTimeoutMaxMs);
  });

  test("R42: has its full effect again after a leader was heard, however many attempts there were", () => {
    const cluster = started([50, 100, 1]);
    const agent = cluster.agent(3);
    cluster.isolate(agent);
    // Not long enough for the preferred voter to lead: then the timeout would grow by less.
    cluster.run(2000);
    cluster.heal();
    cluster.run(300);
    expect(cluster.leader?.id).toBe("a1");
    cluster.crash(cluster.agent(2));
    cluster.crash(cluster.agent(1));
    const before = cluster.now.monotonic;
    let polledAt = 0;
    cluster.onSent = ({ message }) => {
      if (message.kind === kindOf.preVoteRequestOf) polledAt ||= cluster.now.monotonic;
    };
    cluster.run(700);
    expect(polledAt - before).toBeGreaterThan(390_000);
  });
});
