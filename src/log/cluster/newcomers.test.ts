/**
 * Goal: a new member does no harm, and votes only once it has caught up (R25). Method: new members that are unreachable, have
 * hanging disks, keep up under load or do not, and are asked for votes too early.
 */
import { describe, expect, test } from "vitest";
import { enterJoint, leaveJoint, never, present, unknownMembers } from "../../core/index.ts";
import {
  append,
  changeOf,
  runOf,
  type ClusterOptions,
  type Content,
  type TestCluster,
} from "./test-cluster.ts";
import { grants, mechanism, voteRequest } from "./test-mechanism.ts";
import { accepted, cutOff, decides, inForce, planned, started, stepUntil } from "./test-membership.ts";

describe("R25: new voters have caught up", () => {
  test("an unreachable new member stays a learner, and the group continues without it", () => {
    const cluster = started();
    cluster.join();
    cutOff(cluster, 4);
    cluster.change(cluster.agent(1), "+a4");
    cluster.run(3000);
    expect(inForce(cluster.agent(1))).toBe("a1 a2 a3 | learners a4 | next a1 a2 a3 a4");
    expect(decides(cluster, "as before")).toBe(true);
    cluster.heal();
    cluster.run(300);
    expect(inForce(cluster.agent(4))).toBe("a1 a2 a3 a4");
  });

  test("a new member without durable entries stays a learner, although it answers", () => {
    const cluster = started({ voters: 1 });
    cluster.join().diskHangs = true;
    cluster.change(cluster.agent(1), "+a2");
    cluster.run(2000);
    expect(inForce(cluster.agent(1))).toBe("a1 | learners a2 | next a1 a2");
    expect(decides(cluster, "alone")).toBe(true);
    cluster.agent(2).diskHangs = false;
    cluster.run(300);
    expect(inForce(cluster.agent(1))).toBe("a1 a2");
  });

  test("new members are promoted together, once the last one is ready", () => {
    const cluster = started({ voters: 1 });
    cluster.join();
    cluster.join();
    cutOff(cluster, 3);
    cluster.change(cluster.agent(1), "+a2 +a3");
    cluster.run(1000);
    expect(inForce(cluster.agent(2))).toBe("a1 | learners a2 a3 | next a1 a2 a3");
    cluster.heal();
    cluster.run(300);
    expect(inForce(cluster.agent(2))).toBe("a1 a2 a3");
  });

  /** One command each millisecond, while the new member's disk finishes each record this many milliseconds late. */
  function underLoad(latencyMs: number): TestCluster {
    const cluster = started({ voters: 1 });
    const [leader, newcomer] = [cluster.agent(1), cluster.join()];
    newcomer.diskHangs = true;
    cluster.change(leader, "+a2");
    const written: number[] = [];
    for (let passed = 0; passed < 2000 && inForce(leader).includes("next"); passed++) {
      cluster.propose(leader, `load ${passed}`);
      cluster.run(1);
      written.push(newcomer.records.length);
      cluster.sync(newcomer, written[passed - latencyMs] ?? 0);
    }
    const { matched, mode } = leader.core.status().peers[0]!;
    expect(mode).toBe("replicate");
    expect(matched).toBeGreaterThan(10);
    return cluster;
  }

  test.each([60, 120])("under load, a new member that keeps up %d ms behind is promoted", (latencyMs) => {
    expect(inForce(underLoad(latencyMs).agent(1))).toBe("a1 a2 | outgoing a1");
  });

  test("a new member that lags by more than an election timeout is not promoted", () => {
    expect(inForce(underLoad(400).agent(1))).toBe("a1 | learners a2 | next a1 a2");
  });

  test("a change is refused if too many of its voters are silent, and names them; it waits for new members instead", () => {
    const cluster = started();
    cluster.crash(cluster.agent(3));
    cluster.run(500);
    const leader = cluster.agent(1);
    const { lastIndex } = leader.core;
    expect(cluster.change(leader, "-a2")).toEqual({ kind: "notReady", agents: ["a3"] });
    expect(leader.core.lastIndex).toBe(lastIndex);
    expect(cluster.change(leader, "-a2 +a4")).toEqual(accepted);
  });

  test("a change waits if too few of the new voters are still heard, even without a new member", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.crash(cluster.agent(3));
    // They were silent for less than an election takes: not long enough to refuse the change, but it must wait.
    cluster.run(200);
    expect(cluster.change(leader, "-a2")).toEqual(accepted);
    cluster.run(1000);
    expect(inForce(leader)).toBe("a1 a2 a3 | next a1 a3");
    cluster.restart(cluster.agent(3));
    cluster.run(300);
    expect(inForce(leader)).toBe("a1 a3");
  });
});

describe("a new member", () => {
  test("knows no members, and never campaigns, not on request or after a restart either", () => {
    const cluster = started({ voters: 1 });
    const newcomer = cluster.join();
    expect(newcomer.records).toEqual([{ kind: "base", index: 0, term: 0, time: 0, members: unknownMembers }]);
    const said: string[] = [];
    cluster.onSent = ({ from }) => said.push(from);
    cluster.elect(newcomer);
    cluster.run(3000);
    cluster.crash(newcomer);
    cluster.restart(newcomer);
    cluster.run(3000);
    expect(said).not.toContain("a2");
    expect(newcomer.core).toMatchObject({ role: "learner", term: 0, deadline: never });
  });

  test("accepts no proposals and reads before it is a member", () => {
    const cluster = started({ voters: 1 });
    const newcomer = cluster.join();
    expect(cluster.propose(newcomer, "x")).toEqual({ kind: "notLeader" });
    cluster.tell(newcomer, "a1", append(1, [0, 0], 0, runOf(1, [1, "x"])));
    expect(cluster.propose(newcomer, "x")).toEqual({ kind: "notLeader", leader: "a1" });
    expect(cluster.read(newcomer)).toEqual({ kind: "notLeader", leader: "a1" });
  });

  test("pitfall 13: votes if asked, since the candidate may know that it is a voter", () => {
    const cluster = started({ voters: 2, learners: 1 });
    const joint = enterJoint(planned(cluster.members, "+a3"));
    const [candidate, learner] = [cluster.agent(2), cluster.agent(3)];
    // Only a2 has the configuration in which a3 votes, and a1 has failed.
    const entries: Content[] = [
      [1, joint],
      [1, leaveJoint(joint)],
    ];
    cluster.tell(candidate, "a1", append(1, [1, 1], 2, runOf(2, ...entries)));
    cluster.settle();
    cluster.crash(cluster.agent(1));
    cluster.pass(400);
    expect(inForce(learner)).toBe("a1 a2 | learners a3");
    cluster.elect(candidate);
    expect(candidate.core.role).toBe("leader");
    expect(inForce(learner)).toBe("a1 a2 a3");
  });

  test("pitfall 26: votes for no one while it has no log, since another agent may have had its name", () => {
    const cluster = started({ voters: 1 });
    const newcomer = cluster.join();
    cluster.tell(newcomer, "a9", voteRequest(4, [9, 3]));
    cluster.sync(newcomer);
    expect(cluster.wire.map(({ message }) => grants(message))).toEqual([false]);
  });

  test("R97: does not elect a leader that has missed the removal of its name", () => {
    const cluster = started();
    const [leader, , stale] = cluster.agents;
    cutOff(cluster, 3);
    cluster.join();
    cluster.isolate(stale!);
    cluster.change(leader!, "+a4 -a2");
    cluster.run(1500);
    expect(inForce(cluster.leader!)).toBe("a1 a3 a4");
    // It has a new disk and waits to be added again, but a3 still counts it as the old voter.
    cluster.replace(2);
    cluster.heal();
    cluster.crash(cluster.agent(1));
    cluster.crash(cluster.agent(4));
    cluster.run(3000);
    expect(stale!.core.role).not.toBe("leader");
  });

  test("pitfall 26: is first told the end of a log, even if its link comes up after the change", () => {
    const cluster = started({ voters: 1 });
    const leader = cluster.agent(1);
    const newcomer = cluster.join();
    cluster.change(leader, "~a2");
    cluster.wire = [];
    cluster.tellLink(leader, newcomer, true);
    const [probe] = cluster.take(({ to }) => to === "a2");
    expect(probe?.message).toMatchObject({ kind: "append", prevIndex: leader.core.lastIndex, runs: [] });
  });

  test("R97: keeps the first log end that it is told, and ignores later ones", () => {
    const cluster = started({ voters: 1 });
    const newcomer = cluster.join();
    for (const end of [5, 2, 9]) cluster.tell(newcomer, "a1", append(1, [end, 1], 0));
    cluster.pass(400);
    cluster.tell(newcomer, "a9", voteRequest(2, [4, 1]));
    expect(newcomer.core.votedFor).toBeUndefined();
    cluster.tell(newcomer, "a9", voteRequest(2, [5, 1]));
    expect(newcomer.core.votedFor).toBe("a9");
  });

  test("R97: does not lead in an old configuration that had its name, not after a restart either", () => {
    const cluster = started({ voters: 1, limits: { appendBytesMax: 1 } });
    cluster.join();
    cluster.join();
    cluster.change(cluster.agent(1), "+a2 +a3 -a1");
    cluster.run(1000);
    const leader = present(cluster.leader, "one of the new voters leads");
    expect(inForce(leader)).toBe("a2 a3");

    const newcomer = cluster.replace(1);
    cluster.change(leader, "+a1");
    stepUntil(cluster, () => inForce(newcomer) === "a1 | learners a2 a3 | next a2 a3");
    cutOff(cluster, 1);
    cluster.run(3000);
    expect(newcomer.core.role).toBe("follower");
    cluster.crash(newcomer);
    cluster.restart(newcomer);
    cluster.run(3000);
    expect(newcomer.core.role).toBe("follower");

    cluster.heal();
    cluster.run(1000);
    expect(inForce(newcomer)).toBe("a2 a3 a1");
    cluster.transfer(leader, 1);
    cluster.run(100);
    expect(newcomer.core.role).toBe("leader");
  });

  test("R90: starts its election timer only at its join point, even if an earlier entry made it a voter", () => {
    const cluster = started({ voters: 1 });
    const newcomer = cluster.join();
    const joint = enterJoint(planned(cluster.members, "+a2"));
    const promotion: Content[] = [
      [1, joint],
      [1, leaveJoint(joint)],
    ];
    cluster.tell(newcomer, "a1", append(1, [3, 1], 0));
    cluster.tell(newcomer, "a1", append(1, [0, 0], 0, runOf(1, ...promotion)));
    expect(inForce(newcomer)).toBe("a1 a2");
    expect(newcomer.core.deadline).toBe(never);
    cluster.tell(newcomer, "a1", { kind: "campaignNow", term: newcomer.core.term });
    expect(newcomer.core.role, "R97: not on its leader's request either").toBe("follower");
    cluster.tell(newcomer, "a1", append(1, [2, 1], 0, runOf(3, [1, "x"])));
    expect(newcomer.core.deadline).not.toBe(never);
  });
});

describe("R102: votes count only under the voter's current key", () => {
  /** Agent 4 has become a voter, with a key, while agent 3 was cut off. The leader took a snapshot in between, and is down. */
  function grown(options?: ClusterOptions): TestCluster {
    const cluster = started(options);
    cutOff(cluster, 3);
    const change = { ...changeOf("+a4"), keys: new Map([[cluster.join().id, new Uint8Array(32).fill(4)]]) };
    cluster.step(cluster.agent(1), (core, out) => core.changeMembers(change, cluster.now, out));
    cluster.agent(4).diskHangs = true;
    cluster.settle();
    cluster.snapshots.take(cluster.agent(1));
    cluster.agent(4).diskHangs = false;
    cluster.run(500);
    cluster.crash(cluster.agent(1));
    cluster.heal();
    cluster.pass(400);
    return cluster;
  }

  /** Agent 3 was removed and still runs. The leader has just added its name again, with another key. */
  function replaced(): TestCluster {
    const cluster = started({ keyOf: () => new Uint8Array(32) });
    cluster.change(cluster.agent(1), "-a3");
    cluster.run(1000);
    const change = { ...changeOf("+a3"), keys: new Map([[cluster.agent(3).id, new Uint8Array(32).fill(3)]]) };
    cluster.step(cluster.agent(1), (core, out) => core.changeMembers(change, cluster.now, out));
    return cluster;
  }

  test("R102: what the removed agent acknowledges does not count for its successor", () => {
    const cluster = replaced();
    cluster.agent(2).diskHangs = true;
    cluster.settle();
    const successor = cluster.replace(3);
    cluster.agent(2).diskHangs = false;
    cluster.run(1000);
    expect([inForce(successor), successor.log]).toEqual(["a1 a2 a3", cluster.agent(1).log]);
  });

  test("R102: a removed agent that got its successor's log does not campaign", () => {
    const cluster = replaced();
    cluster.run(1000);
    cluster.crash(cluster.agent(1));
    cluster.pass(400);
    cluster.elect(cluster.agent(3));
    expect([inForce(cluster.agent(3)), cluster.agent(3).core.role]).toEqual(["a1 a2 a3", "follower"]);
  });

  test("R102: not even if its successor is the sole voter", () => {
    const cluster = replaced();
    cluster.run(1000);
    cluster.change(cluster.agent(1), "-a1 -a2");
    stepUntil(cluster, () => inForce(cluster.agent(3)) === "a3");
    cutOff(cluster, 3);
    cluster.run(1000);
    expect(cluster.agent(3).core.role).toBe("follower");
  });

  test("R102: an agent campaigns only once it has applied the key", () => {
    const cluster = grown();
    const agent = cluster.agent(2);
    cluster.crash(agent);
    cluster.restart(agent);
    cluster.elect(agent);
    expect(agent.core.role).toBe("follower");
    cluster.elect(agent);
    expect(agent.core.role).toBe("leader");
  });

  test.runIf(mechanism === "paxos")(
    "R102: a candidate whose copied entries a snapshot commits starts again",
    () => {
      const cluster = grown({ limits: { appendBytesMax: 1 } });
      const [sender, agent] = [cluster.agent(1), cluster.agent(3)];
      cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
      stepUntil(cluster, () => inForce(agent).includes("learners a4"));
      expect(agent.core.role).toBe("candidate");
      cluster.snapshots.arrive(agent, sender.id, sender.files.get(agent.core.lastIndex)!);
      expect(agent.core.role).toBe("follower");
    },
  );

  test.runIf(mechanism === "paxos")("R102: a candidate that copies a new key starts again", () => {
    const cluster = grown();
    const agent = cluster.agent(3);
    cluster.elect(agent);
    expect([inForce(agent), agent.core.role]).toEqual(["a1 a2 a3 a4", "follower"]);
    cluster.elect(agent);
    expect(agent.core.role).toBe("leader");
  });
});
