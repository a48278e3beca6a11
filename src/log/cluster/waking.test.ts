/**
 * Every event wakes a sleeping group, or the members that it concerns. Each test lets a group fall asleep, causes one event,
 * and checks which members wake, what is sent at once, and that the group works a moment later.
 */
import { describe, expect, test } from "vitest";
import { type LogIndex, type Term, type Ticket } from "../../core/index.ts";
import { command, heartbeatMs, is, TestCluster, texts, type TestAgent } from "./test-cluster.ts";
import { kindOf, preVoteAnswerOf, preVoteRequestOf, voteRequest } from "./test-mechanism.ts";
import { asleep, electionTimeoutMaxMs, hibernation, kinds, sentWithin, sleeps } from "./test-sleep.ts";

const preVote = preVoteRequestOf(2, [1, 1]);

describe("R53: events that may change something", () => {
  const heartbeats = ["heartbeat to a2", "heartbeat to a3"];

  const forAll: Record<string, (cluster: TestCluster, leader: TestAgent) => void> = {
    "a proposal": (cluster, leader) => void cluster.propose(leader, "x"),
    "a read": (cluster, leader) => void cluster.read(leader),
    "a change of members": (cluster, leader) =>
      void cluster.step(leader, (core, out) => core.changeMembers({ steps: [] }, cluster.now, out)),
    "a transfer": (cluster, leader) =>
      void cluster.step(leader, (core, out) => core.transferLeadership(leader.id, cluster.now, out)),
    "a change of rules": (cluster, leader) =>
      void cluster.step(leader, (core, out) => core.changeRules(new Uint8Array(1), cluster.now, out)),
    "a forwarded command": (cluster, leader) =>
      cluster.tell(leader, "a2", { kind: "forward", term: 1 as Term, commands: [command("x")] }),
    "a follower's read": (cluster, leader) =>
      cluster.tell(leader, "a2", { kind: "readRequest", ticket: 1 as Ticket }),
  };

  test.each(Object.keys(forAll))("wake the leader by %s: all members hear of it at once", (what) => {
    const cluster = asleep();
    const leader = cluster.agent(1);
    forAll[what]!(cluster, leader);
    expect(sleeps(leader)).toBe(false);
    expect(leader.core.hibernation).toBeUndefined();
    expect(kinds(cluster.wire).slice(0, 2)).toEqual(heartbeats);
    cluster.settle();
    expect(cluster.agents.map(sleeps)).toEqual([false, false, false]);
    cluster.run(heartbeatMs * 8);
    expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
    expect(leader.core.term).toBe(1);
  });

  const forOne: Record<string, (cluster: TestCluster, leader: TestAgent) => void> = {
    "a wakeUp message": (cluster, leader) => cluster.tell(leader, "a2", { kind: "wakeUp", term: 1 as Term }),
    "a pre-vote request": (cluster, leader) => cluster.tell(leader, "a2", preVote),
    "a link that comes up": (cluster, leader) => cluster.tellLink(leader, cluster.agent(2), true),
  };

  test.each(Object.keys(forOne))(
    "wake the leader by %s: only the leader, and the others sleep on",
    (what) => {
      const cluster = asleep();
      const [leader, second, third] = [cluster.agent(1), cluster.agent(2), cluster.agent(3)];
      forOne[what]!(cluster, leader);
      expect(sleeps(leader)).toBe(false);
      expect(leader.core.hibernation?.present).toEqual(["a3"]);
      expect(kinds(cluster.wire)[0]).toBe("heartbeat to a2");
      cluster.settle();
      expect([leader, second, third].map(sleeps)).toEqual([false, false, true]);
      cluster.run(heartbeatMs * 8);
      expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
      expect(leader.core.term).toBe(1);
    },
  );

  test("R90: a follower that learns of a higher term from a late answer has its election timer again", () => {
    const cluster = asleep();
    const follower = cluster.agent(2);
    cluster.tell(follower, "a3", { kind: "heartbeatAnswer", term: 5 as Term, round: 1 });
    expect(follower.core.deadline - cluster.now.monotonic).toBeLessThanOrEqual(electionTimeoutMaxMs * 1000);
  });

  test("a leader that is awake for one member stays leader while the others sleep, for any time", () => {
    const cluster = asleep();
    const [leader, second] = [cluster.agent(1), cluster.agent(2)];
    cluster.tell(leader, "a3", { kind: "wakeUp", term: 1 as Term });
    cluster.cut.add("a3>a1");
    cluster.run(heartbeatMs * 15);
    expect([leader, second].map(sleeps)).toEqual([false, true]);
    expect(leader.core.role).toBe("leader");
    expect(leader.core.term).toBe(1);
  });

  const atAFollower: Record<string, (cluster: TestCluster, follower: TestAgent) => void> = {
    "a proposal": (cluster, follower) => void cluster.propose(follower, "x"),
    "a read": (cluster, follower) => void cluster.read(follower),
    "a campaign on request": (cluster, follower) =>
      cluster.step(follower, (core, out) => core.campaign(cluster.now, out)),
    "a pre-vote request of another member": (cluster, follower) => cluster.tell(follower, "a3", preVote),
    "a link to its leader that is new": (cluster, follower) =>
      cluster.tellLink(follower, cluster.agent(1), true),
    "a link to its leader that broke": (cluster, follower) =>
      cluster.tellLink(follower, cluster.agent(1), false),
  };

  test.each(Object.keys(atAFollower))(
    "wake a follower by %s: it asks its leader, which answers at once",
    (what) => {
      const cluster = asleep();
      const [leader, follower] = [cluster.agent(1), cluster.agent(2)];
      atAFollower[what]!(cluster, follower);
      expect(sleeps(follower)).toBe(false);
      expect(kinds(cluster.wire)[0]).toBe("wakeUp to a1");
      cluster.settle();
      expect([leader, follower].map(sleeps)).toEqual([false, false]);
      expect(follower.core.leader).toBe("a1");
      cluster.run(heartbeatMs * 8);
      expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
      expect(cluster.agents.map(({ core }) => core.leader)).toEqual(["a1", "a1", "a1"]);
      expect(follower.core.term).toBe(1);
    },
  );

  test("a message of its leader wakes a follower, which then need not ask", () => {
    const cluster = asleep();
    cluster.tell(cluster.agent(2), "a1", {
      kind: "heartbeat",
      term: 1 as Term,
      commit: 1 as LogIndex,
      round: 9,
    });
    expect(sleeps(cluster.agent(2))).toBe(false);
    expect(kinds(cluster.wire)).toEqual(["heartbeatAnswer to a1"]);
  });

  test("the broken link of another follower does not wake a follower", () => {
    const cluster = asleep();
    cluster.tellLink(cluster.agent(2), cluster.agent(3), false);
    cluster.tellLink(cluster.agent(2), cluster.agent(3), true);
    expect(sleeps(cluster.agent(2))).toBe(true);
    expect(cluster.wire).toEqual([]);
  });

  test("late answers and candidates that are not members wake no one", () => {
    const cluster = asleep();
    const [leader, follower] = [cluster.agent(1), cluster.agent(2)];
    cluster.tell(leader, "a2", { kind: "heartbeatAnswer", term: 1 as Term, round: 1 });
    cluster.tell(leader, "a2", { kind: "hibernating", term: 1 as Term, last: 1 as LogIndex });
    cluster.tell(follower, "a1", { kind: "commit", term: 1 as Term, commit: 1 as LogIndex });
    expect([leader, follower].map(sleeps)).toEqual([true, true]);
    cluster.run(1000);
    const strange = preVoteRequestOf(7, [99, 6]);
    for (const agent of [leader, follower]) {
      cluster.tell(agent, "stranger", strange);
      cluster.tell(agent, "stranger", voteRequest(7, [99, 6]));
      expect(sleeps(agent)).toBe(true);
      expect(agent.core.term).toBe(1);
    }
    const refusal = preVoteAnswerOf(strange, "refused", 1, [1, 1]);
    expect(cluster.wire.map(({ message }) => message)).toEqual([refusal, refusal]);
  });

  test("a member that restarts finds its leader, and deposes no one", () => {
    const cluster = asleep();
    cluster.crash(cluster.agent(3));
    cluster.restart(cluster.agent(3));
    cluster.run(electionTimeoutMaxMs + heartbeatMs * 8);
    expect(cluster.agents.map(({ core }) => core.leader)).toEqual(["a1", "a1", "a1"]);
    expect(cluster.agent(1).core.term).toBe(1);
    expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
  });
});

describe("proposals and reads after a sleep", () => {
  /** How many times all messages in flight must be delivered until `done`. */
  function hops(cluster: TestCluster, done: () => boolean): number {
    for (let count = 0; ; count++) {
      for (const agent of cluster.agents) {
        cluster.sync(agent);
        cluster.apply(agent);
      }
      if (done()) return count;
      for (const sent of cluster.take(() => true)) cluster.deliver(sent);
    }
  }

  test.each([1, 2])("a proposal at agent %i is committed as fast as without a sleep", (number) => {
    const measure = (cluster: TestCluster): number => {
      const agent = cluster.agent(number);
      cluster.propose(agent, "x");
      return hops(cluster, () => texts(agent.committed).includes("x"));
    };
    expect(measure(asleep())).toBe(measure(new TestCluster().start()));
  });

  test("R54: a leader that was deposed while asleep answers no read", () => {
    const cluster = asleep();
    const [old, next] = [cluster.agent(1), cluster.agent(2)];
    cluster.isolate(old);
    for (const follower of [next, cluster.agent(3)]) cluster.tellLink(follower, old, false);
    cluster.run(electionTimeoutMaxMs * 2);
    expect(cluster.leader).not.toBe(old);
    expect(sleeps(old)).toBe(true);
    cluster.read(old);
    cluster.run(electionTimeoutMaxMs * 2);
    expect(old.eventsOf("readable")).toEqual([]);
    expect(old.eventsOf("readRefused")).toHaveLength(1);
    expect(old.core.role).toBe("follower");
    cluster.heal();
    cluster.run(1000);
    expect(old.core.leader).toBe(cluster.leader!.id);
  });

  test("R54: answers from before the sleep confirm no read after it", () => {
    const cluster = asleep();
    const leader = cluster.agent(1);
    cluster.read(leader);
    // The last round before the hibernation.
    cluster.tell(leader, "a2", { kind: "heartbeatAnswer", term: 1 as Term, round: 2 });
    expect(leader.eventsOf("readable")).toEqual([]);
    cluster.settle();
    expect(leader.eventsOf("readable")).toHaveLength(1);
  });

  test("a leader that wakes has one election timeout to hear its quorum again", () => {
    const cluster = asleep();
    const leader = cluster.agent(1);
    cluster.run(5000);
    cluster.isolate(leader);
    cluster.propose(leader, "x");
    cluster.run(250);
    expect(leader.core.role).toBe("leader");
    cluster.run(150);
    expect(leader.core.role).toBe("follower");
  });
});

describe("the leader is lost", () => {
  test("its link breaks: another one leads within the usual time", () => {
    const cluster = asleep();
    cluster.crash(cluster.agent(1));
    for (const number of [2, 3]) cluster.tellLink(cluster.agent(number), cluster.agent(1), false);
    // Half of it, because the shortest timeout counts as over.
    cluster.run(electionTimeoutMaxMs / 2 + 1);
    expect(cluster.leader?.core.term).toBe(2);
  });

  test("R55: only one follower believes so: its pre-vote fails, and the leader stays", () => {
    const cluster = asleep();
    const [leader, mistaken, other] = [cluster.agent(1), cluster.agent(2), cluster.agent(3)];
    cluster.cut.add("a2>a1").add("a1>a2");
    cluster.tellLink(mistaken, leader, false);
    cluster.run(electionTimeoutMaxMs * 3);
    expect(leader.core.role).toBe("leader");
    expect(other.core.term).toBe(1);
    cluster.heal();
    cluster.run(electionTimeoutMaxMs + heartbeatMs * 8);
    expect(cluster.agents.map(({ core }) => core.leader)).toEqual(["a1", "a1", "a1"]);
  });

  test("R55: after a sleep, a follower votes only once the leader had time to send a message", () => {
    const cluster = asleep();
    const follower = cluster.agent(2);
    cluster.isolate(cluster.agent(1));
    cluster.run(1000);
    const answer = (): unknown => {
      cluster.take(() => true);
      cluster.tell(follower, "a3", preVote);
      return cluster.take(is(kindOf.preVoteAnswerOf))[0]?.message;
    };
    expect(answer()).toEqual(preVoteAnswerOf(preVote, "refused", 1, [1, 1]));
    cluster.pass(149);
    expect(answer()).toEqual(preVoteAnswerOf(preVote, "refused", 1, [1, 1]));
    cluster.pass(2);
    expect(answer()).toEqual(preVoteAnswerOf(preVote, "granted", 1, [1, 1]));
  });

  test("it asks for votes itself: then its followers need not wait for it", () => {
    const cluster = asleep();
    cluster.run(1000);
    const follower = cluster.agent(2);
    cluster.tell(follower, "a1", preVote);
    expect(cluster.take(is(kindOf.preVoteAnswerOf))[0]?.message).toEqual(
      preVoteAnswerOf(preVote, "granted", 1, [1, 1]),
    );
  });

  test("it restarts without a broken link: its wakeUp tells the followers that it no longer leads", () => {
    const cluster = asleep();
    const [leader, second, third] = [cluster.agent(1), cluster.agent(2), cluster.agent(3)];
    cluster.run(1000);
    cluster.crash(leader);
    cluster.restart(leader);
    cluster.settle();
    expect([second, third].map(sleeps)).toEqual([false, false]);
    cluster.run(electionTimeoutMaxMs / 2 + 1);
    expect(cluster.leader?.core.term).toBe(2);
    expect(cluster.leader).not.toBe(leader);
  });

  test("its wakeUp from an earlier term wakes no one", () => {
    const cluster = asleep();
    cluster.elect(cluster.agent(2));
    cluster.run(heartbeatMs * 8);
    const { leader } = cluster;
    const follower = cluster.agents.find((agent) => agent !== leader)!;
    cluster.tell(follower, leader!.id, { kind: "wakeUp", term: (follower.core.term - 1) as Term });
    expect(sleeps(follower)).toBe(true);
  });

  test("R52: without any notice: the sleep is not renewed and ends, and another one leads", () => {
    const cluster = asleep();
    cluster.crash(cluster.agent(1));
    cluster.run(2 * hibernation.renewalMs + 3 * electionTimeoutMaxMs);
    expect(cluster.leader?.core.term).toBe(2);
  });

  test("R52: a leader renews the sleep with one message to each member, and none wakes", () => {
    const cluster = asleep();
    const sent = sentWithin(cluster, hibernation.renewalMs);
    expect(kinds(sent).slice(0, 4).toSorted()).toEqual([
      "hibernate to a2",
      "hibernate to a3",
      "hibernating to a1",
      "hibernating to a1",
    ]);
    expect(sent.every(({ message }) => message.kind.startsWith("hibernat"))).toBe(true);
    cluster.run(5 * hibernation.renewalMs);
    expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
  });

  test("R52: a member that does not answer a renewal keeps only the leader awake; the others sleep on", () => {
    const cluster = asleep();
    const [leader, second] = [cluster.agent(1), cluster.agent(2)];
    cluster.isolate(cluster.agent(3));
    for (let passed = 0; sleeps(leader); passed += heartbeatMs) {
      expect(passed).toBeLessThanOrEqual(hibernation.renewalMs + 2 * heartbeatMs);
      cluster.run(heartbeatMs);
    }
    expect(leader.core.hibernation?.present).toEqual(["a2"]);
    cluster.run(heartbeatMs * 5);
    expect(sleeps(second)).toBe(true);
    cluster.heal();
    cluster.run(1000);
    expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
  });

  test("R52: the leader does not wait for a member whose link breaks before it answers; the others sleep on", () => {
    const cluster = asleep();
    const [leader, second, third] = [cluster.agent(1), cluster.agent(2), cluster.agent(3)];
    cluster.isolate(third);
    let asks = 0;
    cluster.onSent = ({ message }) => {
      if (message.kind === "hibernate") asks += 1;
    };
    while (asks === 0) cluster.run(1);
    cluster.tellLink(leader, third, false);
    cluster.run(heartbeatMs * 5);
    expect([leader, second].map(sleeps)).toEqual([true, true]);
    expect(leader.core.hibernation?.present).toEqual(["a2"]);
    cluster.heal();
    cluster.run(hibernation.renewalMs + 1000);
    expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
    expect(leader.core.term).toBe(1);
  });

  test.each(["hibernating", "forwardRefused"] as const)(
    "R51: an absent member that is heard again wakes only the leader, even by a late %s",
    (kind) => {
      const cluster = asleep();
      const [leader, third] = [cluster.agent(1), cluster.agent(3)];
      cluster.tellLink(leader, third, false);
      expect(sleeps(leader)).toBe(true);
      if (kind === "hibernating") cluster.tell(leader, "a3", { kind, term: 1 as Term, last: 1 as LogIndex });
      else cluster.tell(leader, "a3", { kind, commands: [], refusal: { kind: "notLeader" } });
      expect(sleeps(leader)).toBe(false);
      expect(leader.core.hibernation?.present).toEqual(["a2"]);
      expect(kinds(cluster.wire)).toEqual(["heartbeat to a3"]);
      cluster.run(heartbeatMs * 8);
      expect(leader.core.hibernation?.present).toEqual(["a2", "a3"]);
      cluster.run(3 * hibernation.renewalMs);
      expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
    },
  );

  test.each(["read", "propose"] as const)(
    "R53: a learner that gave up on its leader asks again at the next %s",
    (call) => {
      const cluster = asleep({ learners: 1 });
      const [leader, learner] = [cluster.agent(1), cluster.agent(4)];
      cluster.isolate(learner);
      cluster.read(learner);
      cluster.propose(leader, "x");
      cluster.run(heartbeatMs * 30);
      expect([sleeps(leader), learner.core.leader]).toEqual([true, undefined]);
      cluster.heal();
      cluster[call](learner);
      cluster.run(1000);
      expect(texts(learner.committed)).toEqual(["x"]);
    },
  );

  test("R52: at a renewal, absent members get a heartbeat", () => {
    const cluster = asleep({ learners: 1 });
    const [leader, learner] = [cluster.agent(1), cluster.agent(4)];
    cluster.crash(learner);
    cluster.tellLink(leader, learner, false);
    // It restarts while no one hears it, and then has nothing more to send.
    cluster.isolate(learner);
    cluster.restart(learner);
    cluster.run(100);
    cluster.heal();
    expect(sleeps(leader)).toBe(true);
    cluster.run(hibernation.renewalMs + 500);
    expect(learner.core.leader).toBe("a1");
    expect(cluster.agents.map(sleeps)).toEqual([true, true, true, true]);
  });

  test("R52: a member whose link broke while it was asked to sleep gets a heartbeat at the renewal", () => {
    const cluster = new TestCluster({ hibernation }).start();
    const [leader, second, third] = [cluster.agent(1), cluster.agent(2), cluster.agent(3)];
    while (!cluster.wire.some(is("hibernate"))) {
      cluster.settle();
      cluster.pass(1);
      if (leader.core.deadline <= cluster.now.monotonic) cluster.wake(leader);
    }
    third.asleep = true;
    cluster.tellLink(leader, third, false);
    cluster.settle();
    expect([leader, second].map(sleeps)).toEqual([true, true]);
    const sent = sentWithin(cluster, hibernation.renewalMs);
    expect(kinds(sent)).toContain("heartbeat to a3");
  });

  test("R53: a founder that starts late and never campaigns asks who leads", () => {
    const cluster = new TestCluster({ hibernation, priorities: [50, 50, 0] });
    const [leader, late] = [cluster.agent(1), cluster.agent(3)];
    cluster.crash(late);
    for (const number of [1, 2]) cluster.wake(cluster.agent(number));
    cluster.elect(leader);
    cluster.run(heartbeatMs * 30);
    expect(sleeps(leader)).toBe(true);
    cluster.restart(late);
    cluster.run(1000);
    expect(late.core.leader).toBe("a1");
  });

  test("R53: a new learner asks the leader whose probe came before its first wake", () => {
    const cluster = asleep();
    const leader = cluster.agent(1);
    cluster.change(leader, "~a4");
    cluster.run(heartbeatMs * 30);
    expect(sleeps(leader)).toBe(true);
    const learner = cluster.joinUnwoken();
    cluster.tellLink(leader, learner, true);
    cluster.settle();
    cluster.run(1000);
    expect(learner.core.leader).toBe("a1");
  });

  test("R53: a member that restarts asks who leads, and wakes only the leader", () => {
    const cluster = asleep({ learners: 1 });
    const [leader, learner] = [cluster.agent(1), cluster.agent(4)];
    cluster.crash(learner);
    cluster.restart(learner);
    cluster.settle();
    expect(learner.core.leader).toBe("a1");
    expect([2, 3].map((number) => sleeps(cluster.agent(number)))).toEqual([true, true]);
    expect(sleeps(leader)).toBe(false);
    cluster.run(heartbeatMs * 8);
    expect(cluster.agents.map(sleeps)).toEqual([true, true, true, true]);
  });
});
