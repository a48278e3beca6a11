/**
 * Goal: members whose states differ after the same entries report it, and no others do. Method: one member's state machine is not
 * deterministic.
 */
import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../core/index.ts";
import { TestCluster } from "./test-cluster.ts";

/** Three agents with a leader, and a checkpoint at every fourth entry. The leader's first entry has index 1. */
function group(): TestCluster {
  return new TestCluster({ limits: { checkpointEntriesMax: 4 } }).start();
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
