/**
 * Goal: a removed voter no longer counts, is not needed, learns of its removal, and disturbs no one (R26). Method: leaders
 * and followers are removed, told or not, and lost at the worst moment.
 */
import { describe, expect, test } from "vitest";
import { limits, never } from "../../core/index.ts";
import { TestCluster, texts } from "./test-cluster.ts";
import { cutOff, decides, inForce, peersOf, started, stepUntil } from "./test-membership.ts";

describe("R26: removed voters", () => {
  test("pitfall 14: a leader that removes itself leads until that is committed, and then transfers leadership", () => {
    const cluster = started();
    const [leader, follower] = [cluster.agent(1), cluster.agent(2)];
    cluster.change(leader, "-a1");
    stepUntil(cluster, () => inForce(leader) === "a2 a3");
    expect(leader.core.role).toBe("leader");
    cutOff(cluster, 3);
    cluster.run(100);
    expect(leader.core.commitIndex, "it does not count itself").toBe(2);
    expect(leader.core.role).toBe("leader");
    cluster.heal();
    cluster.run(100);
    expect(leader.core.commitIndex).toBe(3);
    expect(follower.core.commitIndex, "the others were told").toBeGreaterThanOrEqual(3);
    expect(leader.core.role).toBe("learner");
    expect(["a2", "a3"]).toContain(cluster.leader?.id);
    expect(decides(cluster, "without it")).toBe(true);
    const { term } = leader.core;
    cluster.run(3000);
    expect(leader.core.term, "it does not campaign").toBe(term);
  });

  test("R12: a pre-candidate that learns from a snapshot that its removal is committed stops", () => {
    const cluster = started();
    const [leader, , removed] = [cluster.agent(1), cluster.agent(2), cluster.agent(3)];
    cluster.change(leader, "-a3");
    stepUntil(cluster, () => inForce(removed) === "a1 a2");
    cluster.isolate(removed);
    cluster.settle();
    const file = cluster.snapshots.freeze(leader);
    stepUntil(cluster, () => removed.preVote !== undefined);
    cluster.snapshots.arrive(removed, leader.id, file);
    expect(removed.core.commitIndex).toBe(leader.core.commitIndex);
    const { preVote } = removed;
    cluster.run(3000);
    expect([removed.core.role, removed.preVote]).toEqual(["learner", preVote]);
  });

  test("R14: an agent that learns of its removal refuses its waiting reads, since no leader answers it any more", () => {
    const cluster = started();
    const leaver = cluster.agent(3);
    expect(cluster.read(leaver).kind).toBe("ticket");
    cluster.take(({ message }) => message.kind === "readRequest");
    cluster.change(cluster.agent(1), "-a3");
    cluster.run(100);
    expect(inForce(leaver)).toBe("a1 a2");
    expect(leaver.eventsOf("readRefused").map(({ refusal }) => refusal)).toEqual([
      { kind: "notLeader", leader: "a1" },
    ]);
    expect(cluster.read(leaver)).toEqual({ kind: "notLeader", leader: "a1" });
  });

  test("R14: a learner refuses its waiting reads if its leader is silent, and then knows of no leader", () => {
    const cluster = new TestCluster({ voters: 3, learners: 1 }).start();
    const learner = cluster.agent(4);
    expect(cluster.read(learner).kind).toBe("ticket");
    cluster.take(({ message }) => message.kind === "readRequest");
    // New members do not change this for reads that already wait.
    cluster.join();
    cluster.change(cluster.agent(1), "~a5");
    stepUntil(cluster, () => inForce(learner).includes("a5"));
    cutOff(cluster, 4);
    cluster.change(cluster.agent(1), "-a4");
    cluster.run(3000);
    expect(learner.eventsOf("readRefused")).toHaveLength(1);
    expect(cluster.read(learner)).toEqual({ kind: "notLeader" });
    expect(learner.core.deadline).toBe(never);
  });

  test.each([3, 4])(
    "R14: without its leader, a%d refuses confirmed reads that wait for an entry",
    (number) => {
      const cluster = new TestCluster({ voters: 3, learners: 1 }).start();
      const reader = cluster.agent(number);
      cluster.propose(cluster.agent(1), "x");
      cluster.take(({ to, message }) => to === reader.id && message.kind === "append");
      cluster.settle();
      expect(cluster.read(reader).kind).toBe("ticket");
      cluster.settle();
      cutOff(cluster, number);
      cluster.run(100);
      expect(reader.eventsOf("readRefused")).toEqual([]);
      cluster.run(3000);
      expect(reader.eventsOf("readRefused").map(({ refusal }) => refusal)).toEqual([{ kind: "notLeader" }]);
      expect(reader.eventsOf("readable")).toEqual([]);
    },
  );

  test("R40: after a leader removes itself, another one leads at once", () => {
    const cluster = started({ voters: 5 });
    cluster.change(cluster.agent(1), "-a1");
    cluster.settle();
    expect(cluster.leader?.core.term).toBe(2);
    expect(cluster.leader?.id).not.toBe("a1");
    expect(cluster.propose(cluster.leader!, "at once").kind).toBe("accepted");
  });

  test("R26, R27: a leader that is being replaced first brings the new member up to date, and no command is lost", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    const newcomer = cluster.join();
    cluster.change(leader, "-a1 +a4");
    stepUntil(cluster, () => inForce(leader) === "a2 a3 a4 | outgoing a1 a2 a3");
    cluster.propose(leader, "x");
    cluster.run(1000);
    expect(cluster.agents.map(inForce)).toEqual(Array(4).fill("a2 a3 a4"));
    expect(leader.core.role).toBe("learner");
    expect(cluster.leader?.core.term).toBe(2);
    expect(texts(newcomer.committed)).toEqual(["x"]);
    cluster.elect(leader);
    expect(leader.core.role, "it does not campaign any more").toBe("learner");
    expect(cluster.transfer(cluster.leader!, 4)).toEqual({ kind: "accepted" });
    cluster.run(100);
    expect(newcomer.core.role).toBe("leader");
  });

  test("R40: a removed leader steps down even if no one takes over", () => {
    const cluster = started({ voters: 5 });
    const leader = cluster.agent(1);
    cluster.change(leader, "-a1");
    stepUntil(cluster, () => leader.core.status().successor !== undefined);
    cluster.crash(cluster.find(leader.core.status().successor!));
    cluster.run(250);
    expect(leader.core.role, "it waits for its successor").toBe("leader");
    cluster.run(100);
    expect(leader.core.role).toBe("learner");
    cluster.run(1500);
    expect(decides(cluster, "without it")).toBe(true);
  });

  test("R40: a removed leader steps down at once if the link to its successor breaks", () => {
    const cluster = started({ voters: 5 });
    const leader = cluster.agent(1);
    cluster.change(leader, "-a1");
    stepUntil(cluster, () => leader.core.status().successor !== undefined);
    const successor = leader.core.status().successor!;
    cluster.step(leader, (core, out) => core.linkChanged(successor, false, cluster.now, out));
    expect(leader.core.role).toBe("learner");
  });

  test("R40: a leader whose removal is committed during a transfer leads until the transfer ends", () => {
    const cluster = started({ voters: 5 });
    const leader = cluster.agent(1);
    cluster.change(leader, "-a1");
    stepUntil(cluster, () => inForce(leader) === "a2 a3 a4 a5");
    cluster.cut.add("a1>a2");
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "accepted" });
    cluster.run(100);
    expect([leader.core.role, leader.core.commitIndex]).toEqual(["leader", 3]);
    cluster.run(300);
    expect([leader.core.role, decides(cluster, "without it")]).toEqual(["learner", true]);
  });

  test("one of the last two voters removes itself, and the other leads alone", () => {
    const cluster = started({ voters: 2 });
    cluster.change(cluster.agent(1), "-a1");
    cluster.run(1000);
    expect(cluster.leader).toBe(cluster.agent(2));
    cluster.crash(cluster.agent(1));
    expect(decides(cluster, "alone")).toBe(true);
  });

  test("thesis, figure 4.6: a removed voter with the longest log campaigns until its removal is committed", () => {
    const cluster = started({ voters: 2 });
    const [removed, other] = [cluster.agent(1), cluster.agent(2)];
    cluster.change(removed, "-a1");
    stepUntil(cluster, () => inForce(removed) === "a2");
    cluster.crash(removed, removed.records.length - removed.durable);
    cluster.wire = [];
    cluster.run(1000);
    expect(inForce(other)).toBe("a2 | outgoing a1 a2");
    expect(cluster.leader, "the other one needs its vote").toBeUndefined();
    cluster.restart(removed);
    cluster.run(1500);
    expect(cluster.leader).toBe(other);
    expect([inForce(removed), inForce(other)]).toEqual(["a2", "a2"]);
    expect(removed.core.role).toBe("learner");
  });

  test("a removed member gets the entry that removes it and hears that it is committed, then nothing more", () => {
    const cluster = started();
    const [leader, removed] = [cluster.agent(1), cluster.agent(3)];
    cluster.change(leader, "-a3");
    cluster.run(60);
    expect(inForce(removed)).toBe("a1 a2");
    expect(removed.core.commitIndex).toBe(3);
    expect(peersOf(leader)).toBe("a2 a3");
    cluster.run(600);
    expect(peersOf(leader)).toBe("a2");
    const said: string[] = [];
    cluster.onSent = ({ from }) => said.push(from);
    cluster.run(3000);
    expect(said).not.toContain("a3");
    expect(removed.core.term).toBe(1);
  });

  test("a removed member that returns soon still learns of its removal", () => {
    const cluster = started();
    cutOff(cluster, 3);
    cluster.change(cluster.agent(1), "-a3");
    cluster.run(300);
    cluster.heal();
    cluster.run(150);
    expect(inForce(cluster.agent(3))).toBe("a1 a2");
    expect(cluster.agent(3).core.commitIndex).toBe(3);
  });

  test("R95: the leader forgets a removed member's acknowledgements if its link was down, since it may be a new agent", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.propose(leader, "x");
    cluster.settle();
    cluster.change(leader, "-a3");
    cluster.run(100);
    expect(leader.core.status().peers.find(({ id }) => id === "a3")?.matched).toBe(4);
    const commits: number[] = [];
    cluster.onSent = ({ to, message }) => {
      if (to === "a3" && message.kind === "heartbeat") commits.push(message.commit);
    };
    cluster.cut.add("a1>a3");
    for (const up of [false, true]) cluster.tellLink(leader, cluster.agent(3), up);
    cluster.run(200);
    expect(new Set(commits)).toEqual(new Set([0]));
    cluster.run(1000);
    expect(peersOf(leader), "it is still dropped on time").toBe("a2");
  });

  test("R95: it also forgets them if the link was down at the removal, since messages may pass before the link is up", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.propose(leader, "x");
    cluster.settle();
    cluster.cut.add("a1>a3").add("a3>a1");
    cluster.tellLink(leader, cluster.agent(3), false);
    cluster.change(leader, "-a3");
    cluster.run(100);
    expect(inForce(leader)).toBe("a1 a2");
    expect(leader.core.status().peers.find(({ id }) => id === "a3")?.matched).toBe(0);
  });

  test("R25: a member that was just removed and returns starts as a learner, however much it had", () => {
    const cluster = started();
    cluster.change(cluster.agent(1), "-a3");
    cluster.run(100);
    expect(peersOf(cluster.agent(1))).toBe("a2 a3");
    cluster.change(cluster.agent(1), "+a3");
    expect(inForce(cluster.agent(1))).toBe("a1 a2 | learners a3 | next a1 a2 a3");
    cluster.run(300);
    expect(inForce(cluster.agent(1))).toBe("a1 a2 a3");
  });

  test("a later leader also tells a removed member, if the removal is not committed yet", () => {
    const cluster = started();
    const [first, second, removed] = [cluster.agent(1), cluster.agent(2), cluster.agent(3)];
    cluster.change(first, "-a3");
    stepUntil(cluster, () => inForce(second) === "a1 a2");
    cluster.sync(second);
    cluster.crash(first, first.records.length - first.durable);
    cluster.wire = [];
    expect(inForce(removed)).toBe("a1 a2 | outgoing a1 a2 a3");
    cluster.pass(400);
    cluster.restart(first);
    cluster.elect(second);
    expect(peersOf(second)).toBe("a1 a3");
    cluster.run(100);
    expect(inForce(removed)).toBe("a1 a2");
    expect(removed.core.commitIndex).toBe(4);
  });

  test("a removed member that has not learned of it disturbs no one", () => {
    const cluster = started();
    cutOff(cluster, 3);
    cluster.change(cluster.agent(1), "-a3");
    cluster.run(2000);
    expect(peersOf(cluster.agent(1))).toBe("a2");
    cluster.heal();
    cluster.run(3000);
    expect(cluster.agents.map(({ core }) => core.term)).toEqual([1, 1, 1]);
    expect(cluster.leader).toBe(cluster.agent(1));
  });

  test("a member that knows of its removal accepts no proposals and reads, and names the leader", () => {
    const cluster = started();
    cluster.change(cluster.agent(1), "-a3");
    cluster.run(100);
    const refused = { kind: "notLeader", leader: "a1" };
    expect(cluster.propose(cluster.agent(3), "x")).toEqual(refused);
    expect(cluster.read(cluster.agent(3))).toEqual(refused);
  });

  test("a member that does not know yet is refused by the leader, so that its callers need not wait", () => {
    const cluster = started();
    const removed = cluster.agent(3);
    cluster.cut.add("a1>a3");
    cluster.change(cluster.agent(1), "-a3");
    cluster.settle();
    cluster.heal();
    expect(cluster.propose(removed, "x")).toEqual({ kind: "accepted", count: 1 });
    expect(cluster.read(removed).kind).toBe("ticket");
    cluster.settle();
    const refusal = { kind: "notLeader", leader: "a1" };
    expect(removed.eventsOf("refused")[0]).toMatchObject({ refusal });
    expect(removed.eventsOf("readRefused")[0]).toMatchObject({ refusal });
    expect(texts(cluster.agent(1).log)).toEqual([]);
  });

  test("a leader that is being removed still gets requests, and its answers count", () => {
    const cluster = started();
    const [leader, follower] = [cluster.agent(1), cluster.agent(2)];
    cluster.change(leader, "-a1");
    stepUntil(cluster, () => inForce(leader) === "a2 a3");
    for (const number of [2, 3]) cluster.agent(number).diskHangs = true;
    cluster.settle();
    expect([leader.core.role, inForce(follower)]).toEqual(["leader", "a2 a3"]);
    expect(cluster.read(follower).kind).toBe("ticket");
    expect(cluster.propose(follower, "x").kind).toBe("accepted");
    cluster.settle();
    expect(follower.eventsOf("readable")).toHaveLength(1);
    expect(texts(leader.log)).toEqual(["x"]);
  });

  test("R16: the leader notifies at most votersMax removed members", () => {
    const learners = limits.votersMax + 3;
    const cluster = started({ voters: 1, learners });
    const ids = cluster.agents.slice(1).map(({ id }) => `-${id}`);
    cluster.change(cluster.agent(1), ids.join(" "));
    expect(cluster.agent(1).core.status().peers).toHaveLength(limits.votersMax);
    cluster.settle();
    cluster.change(cluster.agent(1), "~b");
    expect(peersOf(cluster.agent(1)), "the next change drops them").toBe("b");
  });
});
