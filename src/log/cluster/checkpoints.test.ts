/**
 * Goal: members whose states differ after the same entries report it, and no others do. Method: one member's state machine is not
 * deterministic.
 */
import { describe, expect, it } from "vitest";
import { type LogIndex, Prng } from "../../core/index.ts";
import { logHibernation as hibernation } from "../options.ts";
import { leads, type TestAgent, TestCluster } from "./test-cluster.ts";

/** Three agents with a leader, and a checkpoint at every fourth entry. The leader's first entry has index 1. */
function group(seed = 1): TestCluster {
  return new TestCluster({ seed, limits: { checkpointEntriesMax: 4 } }).start();
}

function decide(cluster: TestCluster, count: number): void {
  for (let number = 0; number < count; number++) {
    cluster.propose(cluster.agent(1), `value ${number}`);
    cluster.settle();
  }
}

/** Until the next heartbeat. */
function beat(cluster: TestCluster): void {
  cluster.run(60);
}

describe("checkpoints", () => {
  it("R21: runs are split at checkpoints, and a digest is requested only there", () => {
    const cluster = group();
    const leader = cluster.agent(1);
    cluster.propose(leader, ...Array.from({ length: 9 }, (_, number) => `value ${number}`));
    for (let round = 0; round < 3; round++) {
      for (const sent of cluster.take(() => true)) cluster.deliver(sent);
      for (const agent of cluster.agents) cluster.sync(agent);
    }
    expect(leader.commits.map(({ run, digestAfter }) => [run.last, digestAfter])).toEqual([
      [4, true],
      [8, true],
      [10, false],
    ]);
  });

  it("R21: members with equal states report nothing", () => {
    const cluster = group();
    decide(cluster, 20);
    beat(cluster);
    for (const agent of cluster.agents) expect(agent.eventsOf("diverged")).toEqual([]);
  });

  it("pitfall 18: R21: a follower with a different state learns it with the next heartbeat, once for each checkpoint", () => {
    const cluster = group();
    decide(cluster, 6);
    cluster.agent(3).wrongState = true;
    decide(cluster, 2);
    beat(cluster);
    beat(cluster);
    expect(cluster.agent(3).eventsOf("diverged")).toEqual([{ kind: "diverged", index: 8 }]);
    expect(cluster.agent(2).eventsOf("diverged")).toEqual([]);
  });

  it("R21: all followers detect a leader with a different state", () => {
    const cluster = group();
    cluster.agent(1).wrongState = true;
    decide(cluster, 8);
    beat(cluster);
    expect(cluster.agent(2).eventsOf("diverged")).toEqual([{ kind: "diverged", index: 8 }]);
    expect(cluster.agent(3).eventsOf("diverged")).toEqual([{ kind: "diverged", index: 8 }]);
  });

  it("R21: a lagging follower keeps the leader's checkpoint until it gets there", () => {
    const cluster = group();
    const follower = cluster.agent(3);
    decide(cluster, 2);
    const heartbeat = (index: number): void =>
      cluster.tell(follower, "a1", {
        kind: "heartbeat",
        term: follower.core.term,
        commit: 0 as LogIndex,
        round: 1,
        checkpoint: { index: index as LogIndex, digest: Uint8Array.of(1, 2, 3) },
      });
    heartbeat(8);
    // A later checkpoint does not replace it, otherwise a follower that keeps lagging would never compare.
    heartbeat(4000);
    expect(follower.eventsOf("diverged")).toEqual([]);
    decide(cluster, 6);
    expect(follower.eventsOf("diverged")).toEqual([{ kind: "diverged", index: 8 }]);
  });

  it("R21: a checkpoint that this agent no longer remembers is not compared", () => {
    const cluster = group();
    decide(cluster, 4 * 70);
    const follower = cluster.agent(3);
    cluster.tell(follower, "a1", {
      kind: "heartbeat",
      term: follower.core.term,
      commit: 0 as LogIndex,
      round: 1,
      checkpoint: { index: 8 as LogIndex, digest: Uint8Array.of(1, 2, 3) },
    });
    expect(follower.eventsOf("diverged")).toEqual([]);
  });
});

describe("a member whose state differs", () => {
  /** The state of that agent is wrong, and the members have compared theirs at index 8. */
  function withWrongState(number: number, seed?: number): TestCluster {
    const cluster = group(seed);
    cluster.agent(number).wrongState = true;
    decide(cluster, 8);
    cluster.run(200);
    return cluster;
  }

  const reports = ({ agents }: TestCluster): unknown[] => agents.map(({ core }) => core.status().divergedAt);

  it("R42: campaigns after the others", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const cluster = withWrongState(3, seed);
      cluster.crash(cluster.agent(1));
      cluster.run(700);
      expect(cluster.leader?.id, `seed ${seed}`).toBe("a2");
    }
  });

  it("R42: gives up a leadership that it got, and then reports it still", () => {
    const cluster = withWrongState(3);
    cluster.transfer(cluster.agent(1), 3);
    cluster.run(100);
    expect(leads(cluster.agent(3))).toBe(true);
    cluster.propose(cluster.agent(3), "to", "the", "next", "checkpoint");
    cluster.run(20_000);
    expect(leads(cluster.agent(3))).toBe(false);
    expect(reports(cluster)).toEqual([undefined, undefined, 12]);
  });

  it("R108: as a leader is outvoted by the members that it accused, and hands over", () => {
    const cluster = withWrongState(1);
    expect(reports(cluster)).toEqual([8, undefined, undefined]);
    cluster.run(4000);
    expect(leads(cluster.agent(1))).toBe(false);
    expect(reports(cluster)).toEqual([8, undefined, undefined]);
    expect(cluster.agent(2).eventsOf("converged")).toEqual([{ kind: "converged" }]);
  });

  it.each(["arrives", "is lost"])(
    "R21: learns it before it hibernates, if the first heartbeat with the digest %s",
    (fate) => {
      const cluster = new TestCluster({ hibernation, limits: { checkpointEntriesMax: 4 } }).start();
      cluster.run(10);
      cluster.agent(3).wrongState = true;
      cluster.propose(cluster.agent(1), "a", "b", "c", "d");
      // This heartbeat leaves before the leader has applied the checkpoint.
      cluster.pass((cluster.agent(1).core.deadline - cluster.now.monotonic) / 1000);
      cluster.wake(cluster.agent(1));
      cluster.settle();
      if (fate === "is lost")
        cluster.delay(
          ({ message }) => message.kind === "heartbeat",
          () => beat(cluster),
        );
      cluster.run(1000);
      expect(reports(cluster)).toEqual([undefined, undefined, 4]);
    },
  );

  it("R108: keeps itself and the leader awake", () => {
    const cluster = new TestCluster({ hibernation, limits: { checkpointEntriesMax: 4 } }).start();
    cluster.agent(3).wrongState = true;
    decide(cluster, 8);
    cluster.run(1000);
    expect(cluster.agents.map(({ core }) => core.status().hibernating)).toEqual([false, true, false]);
  });

  it("R107: is not cleared by a late heartbeat with an earlier checkpoint", () => {
    const cluster = group();
    decide(cluster, 4);
    const late = cluster.delay(
      ({ message }) => message.kind === "heartbeat",
      () => beat(cluster),
    );
    cluster.agent(3).wrongState = true;
    decide(cluster, 4);
    beat(cluster);
    for (const sent of late) cluster.deliver(sent);
    expect(reports(cluster)).toEqual([undefined, undefined, 8]);
  });

  it("R108: half of the voters don't outvote a leader", () => {
    const cluster = new TestCluster({ voters: 4, limits: { checkpointEntriesMax: 4 } }).start();
    for (const number of [3, 4]) cluster.agent(number).wrongState = true;
    decide(cluster, 8);
    cluster.run(4000);
    expect(reports(cluster)).toEqual([undefined, undefined, 8, 8]);
  });

  it("R108: as a leader does not accuse members that have restarted", () => {
    const cluster = withWrongState(3);
    cluster.transfer(cluster.agent(1), 3);
    cluster.run(100);
    cluster.crash(cluster.agent(1));
    cluster.restart(cluster.agent(1));
    cluster.run(500);
    expect([cluster.leader?.id, ...reports(cluster)]).toEqual(["a3", undefined, undefined, 8]);
  });

  function restart(cluster: TestCluster, agent: TestAgent, runMs = 700): void {
    const { divergedAt: index, divergedDigest: digest } = agent.core.status();
    cluster.crash(agent);
    cluster.restart(agent, undefined, { diverged: digest && { index: index!, digest } });
    cluster.run(runMs);
  }

  function restartFromSnapshot(cluster: TestCluster, agent: TestAgent): void {
    cluster.snapshots.take(agent);
    cluster.settle();
    restart(cluster, agent);
  }

  it("R107: reports it after a restart from a later snapshot, until a checkpoint is equal", () => {
    const cluster = withWrongState(3);
    cluster.agent(3).wrongState = false;
    restartFromSnapshot(cluster, cluster.agent(3));
    expect(reports(cluster)).toEqual([undefined, undefined, 8]);
    decide(cluster, 4);
    beat(cluster);
    expect(reports(cluster)).toEqual([undefined, undefined, undefined]);
  });

  it.each([
    ["the same", true, 8],
    ["another", false, undefined],
  ])("R107: notices by itself that a replay gives %s state", (_, isWrong, report) => {
    const cluster = withWrongState(3);
    cluster.agent(3).wrongState = isWrong;
    // The next leader has no digest to compare with.
    for (const agent of [cluster.agent(1), cluster.agent(2)]) {
      cluster.snapshots.take(agent);
      cluster.settle();
      cluster.crash(agent);
      cluster.restart(agent);
    }
    restart(cluster, cluster.agent(3));
    expect(cluster.agent(3).applied).toBeGreaterThan(8);
    expect(reports(cluster)).toEqual([undefined, undefined, report]);
  });

  /** The wrong leader a1 has accused a2, while a3 was cut off. */
  function withAccusedMember(): TestCluster {
    const cluster = group();
    cluster.agent(1).wrongState = true;
    decide(cluster, 8);
    cluster.isolate(cluster.agent(3));
    beat(cluster);
    expect(reports(cluster)).toEqual([undefined, 8, undefined]);
    return cluster;
  }

  it("R108: members that were accused at different checkpoints clear each other", () => {
    const cluster = withAccusedMember();
    cluster.heal();
    decide(cluster, 4);
    cluster.isolate(cluster.agent(2));
    beat(cluster);
    expect(reports(cluster)).toEqual([undefined, 8, 12]);
    cluster.crash(cluster.agent(1));
    cluster.heal();
    cluster.run(4000);
    expect(reports(cluster).slice(1)).toEqual([undefined, undefined]);
  });

  it("R107: reports nothing once it is the only voter", () => {
    const cluster = withAccusedMember();
    cluster.change(cluster.agent(1), "-a1 -a3");
    cluster.run(2000);
    expect(leads(cluster.agent(2))).toBe(true);
    expect(cluster.agent(2).core.status().divergedAt).toBeUndefined();
  });

  it.each([3, 5])(
    "R108: of %i voters, just the wrong minority reports in the end, and does not lead",
    (voters) => {
      for (let seed = 1; seed <= 40; seed++) {
        const prng = new Prng(seed);
        const cluster = new TestCluster({
          seed,
          voters,
          hibernation,
          limits: { checkpointEntriesMax: 4 },
        }).start();
        const anyone = (): TestAgent => prng.pick(cluster.agents);
        const wrong = new Set(Array.from({ length: (voters - 1) / 2 }, anyone));
        for (const agent of wrong) agent.wrongState = true;
        const steps = [
          () => cluster.propose(anyone(), "one", "two", "three"),
          () => cluster.transfer(cluster.leader ?? anyone(), prng.between(1, voters)),
          () => cluster.isolate(anyone()),
          () => cluster.heal(),
          () => restart(cluster, anyone(), 0),
        ];
        for (let step = 0; step < 20; step++) {
          prng.pick(steps)();
          cluster.run(prng.between(1, 200));
        }
        cluster.heal();
        for (const agent of cluster.agents) cluster.read(agent);
        cluster.run(2000);
        cluster.propose(cluster.leader!, "to", "the", "next", "checkpoint");
        cluster.run(15_000);
        const reporting = cluster.agents.filter(({ core }) => core.status().divergedAt !== undefined);
        expect(
          reporting.map(({ id }) => id),
          `seed ${seed}`,
        ).toEqual([...wrong].map(({ id }) => id).toSorted());
        expect(cluster.leader?.wrongState, `seed ${seed}`).toBe(false);
      }
    },
  );
});
