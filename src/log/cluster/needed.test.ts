/**
 * Goal: a group always finds a leader, even if the agent with the newest log would usually not campaign (R45). Method: the
 * last entries of a lost leader are only on a learner, or on a voter of priority 0.
 */
import { describe, expect, test } from "vitest";
import { never } from "../../core/index.ts";
import { texts, type TestCluster, append, runOf } from "./test-cluster.ts";
import { mechanism, preVoteAnswerOf, preVoteRequestOf } from "./test-mechanism.ts";
import { cutOff, decides, inForce, planned, started, stepUntil } from "./test-membership.ts";

/** Of a candidate with an empty log. */
const preVote = preVoteRequestOf(2);

/**
 * Of the voters a1, a2 and a3, a1 has an uncommitted change that makes the learner a4 a voter. Then a3 was elected without
 * a1, and failed when only a4 had heard of that.
 */
function leftToTheLearner(): TestCluster {
  const cluster = started({ voters: 3, learners: 1 });
  const [first, second, third, learner] = [1, 2, 3, 4].map((number) => cluster.agent(number));
  cluster.run(200);
  cutOff(cluster, 1);
  expect(cluster.change(first!, "+a4")).toEqual({ kind: "accepted" });
  cluster.settle();
  cluster.pass(400);
  cluster.step(third!, (core, out) => core.campaign(cluster.now, out));
  stepUntil(cluster, () => third!.core.role === "leader");
  cluster.cut.add("a3>a2");
  cluster.settle();
  cluster.crash(third!);
  cluster.heal();
  expect([first, second, learner].map((agent) => inForce(agent!))).toEqual([
    "a1 a2 a3 a4 | outgoing a1 a2 a3",
    "a1 a2 a3 | learners a4",
    "a1 a2 a3 | learners a4",
  ]);
  return cluster;
}

describe("R45: an agent that refuses others because its log is newer", () => {
  test.runIf(mechanism === "raft")(
    "pitfall 13: campaigns although it is a learner, and transfers leadership once its entries are committed",
    () => {
      const cluster = leftToTheLearner();
      const learner = cluster.agent(4);
      const ledBy = new Set<string>();
      cluster.onSent = ({ from, message }) => {
        if (message.kind === "append") ledBy.add(from);
      };
      cluster.run(3000);
      expect([...ledBy][0]).toBe("a4");
      expect(learner.core.role).toBe("learner");
      expect(learner.core.deadline, "it does not campaign again").toBe(never);
      expect(cluster.leader?.id).toMatch(/a[12]/);
      expect(decides(cluster, "with one voter less")).toBe(true);
    },
  );

  test.runIf(mechanism === "raft")(
    "R42: also a voter of priority 0, until another one is available and has caught up",
    () => {
      const cluster = started({ priorities: [50, 0, 50] });
      cluster.cut.add("a1>a3");
      cluster.propose(cluster.agent(1), "x");
      cluster.settle();
      expect(cluster.agent(1).core.commitIndex).toBe(2);
      cluster.crash(cluster.agent(1));
      cluster.run(2000);
      expect(cluster.leader?.id).toBe("a2");
      cluster.run(3000);
      expect(cluster.leader?.id).toBe("a3");
      expect(texts(cluster.agent(3).committed)).toEqual(["x"]);
    },
  );

  test.runIf(mechanism === "raft")(
    "does not campaign while it hears a leader, or hears one soon after",
    () => {
      const cluster = started({ voters: 3, learners: 1 });
      const learner = cluster.agent(4);
      cluster.tell(learner, "a2", preVote);
      expect(learner.core.deadline).toBe(never);
      cluster.cut.add("a1>a4");
      cluster.run(200);
      cluster.tell(learner, "a2", preVote);
      expect(learner.core.deadline).toBeGreaterThanOrEqual(cluster.now.monotonic + 150_000);
      cluster.heal();
      cluster.run(1000);
      expect([learner.core.term, learner.core.deadline]).toEqual([1, never]);
    },
  );

  test("R26: does not campaign if it is known to be removed", () => {
    const cluster = started();
    const removed = cluster.agent(3);
    cluster.change(cluster.agent(1), "-a3");
    cluster.run(2000);
    cluster.tell(removed, "a2", preVote);
    const { last } = removed.core.status();
    // In Multi-Paxos an old log is no reason to refuse.
    const answer = preVoteAnswerOf(preVote, mechanism === "paxos" ? "granted" : "refused", 1, [last, 1]);
    expect(cluster.wire.map(({ message }) => message)).toEqual([answer]);
    expect(removed.core.deadline).toBe(never);
  });

  test.runIf(mechanism === "raft")(
    "R97: does not campaign before its log includes it as a member, since earlier entries are outdated",
    () => {
      const cluster = started();
      const newcomer = cluster.join();
      cluster.tell(newcomer, "a1", append(1, [5, 1], 0));
      const members = planned(cluster.members, "~a4");
      cluster.tell(newcomer, "a1", append(1, [0, 0], 0, runOf(1, [1, members], [1, "x"])));
      cluster.pass(400);
      cluster.tell(newcomer, "a2", preVote);
      expect(newcomer.core.deadline).toBe(never);
      cluster.tell(newcomer, "a1", append(1, [2, 1], 0, runOf(3, [1, "y"], [1, "z"], [1, "end"])));
      cluster.pass(400);
      cluster.tell(newcomer, "a2", preVote);
      expect(newcomer.core.deadline).not.toBe(never);
    },
  );
});

describe.runIf(mechanism === "paxos")("the leader in Multi-Paxos", () => {
  test("P2: copies entries that only a learner has, with the members in them", () => {
    const cluster = leftToTheLearner();
    const learner = cluster.agent(4);
    expect(learner.log.at(-1)).toEqual({ term: 2, text: "" });
    cluster.run(1000);
    expect(cluster.leader?.id).toMatch(/a[12]/);
    expect(cluster.leader?.log.slice(0, 2)).toEqual(learner.log.slice(0, 2));
    expect(inForce(cluster.agent(1)), "the change that only this one had was not committed").toBe(
      "a1 a2 a3 | learners a4",
    );
    expect(decides(cluster, "with one voter less")).toBe(true);
  });

  test("P2: may be a preferred voter, although only a voter of priority 0 has all committed entries", () => {
    const firstLeaders = new Set<string>();
    for (let seed = 1; seed <= 20; seed++) {
      const cluster = started({ priorities: [50, 0, 50], seed });
      cluster.cut.add("a1>a3");
      cluster.propose(cluster.agent(1), "x");
      cluster.settle();
      expect([cluster.agent(1).core.commitIndex, cluster.agent(3).log.length]).toEqual([2, 1]);
      cluster.crash(cluster.agent(1));
      stepUntil(cluster, () => cluster.leader !== undefined);
      firstLeaders.add(cluster.leader!.id);
      cluster.run(5000);
      expect(cluster.leader?.id, `seed ${seed}`).toBe("a3");
      expect(texts(cluster.agent(3).committed)).toEqual(["x"]);
    }
    expect([...firstLeaders].toSorted(), "either survivor may be elected first").toEqual(["a2", "a3"]);
  });
});
