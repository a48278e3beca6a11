/** Goal: simultaneous pre-votes end with one leader. Method: the leader crashes, and the other two ask before either hears the other. */
import { expect, test } from "vitest";
import { electionTimeoutMs, TestCluster } from "./test-cluster.ts";

function askTogether(cluster: TestCluster): void {
  cluster.crash(cluster.agent(1));
  cluster.pass(electionTimeoutMs[1]);
  for (const agent of cluster.agents.slice(1))
    cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
  cluster.settle();
}

test("pitfall 23: R105: two voters that ask at the same time elect a leader in one term", () => {
  const cluster = new TestCluster().start();
  askTogether(cluster);
  expect([cluster.leader?.id, cluster.leader?.core.term]).toEqual(["a2", 2]);
});

test("R105: the voter with the newer log does not give way", () => {
  const cluster = new TestCluster().start();
  cluster.cut.add("a1>a2");
  cluster.propose(cluster.agent(1), "x");
  cluster.settle();
  askTogether(cluster);
  expect(cluster.leader?.id).toBe("a3");
});

test("R105: a voter that gave way to one that can't win campaigns again", () => {
  const cluster = new TestCluster({ voters: 5 }).start();
  for (const { id } of cluster.agents) cluster.cut.add(`${id}>a2`);
  askTogether(cluster);
  expect(cluster.leader).toBeUndefined();
  cluster.run(electionTimeoutMs[1]);
  expect(cluster.leader).toBeDefined();
});

test("pitfall 23: R105: the only voter that reaches a quorum gives way once, though the others keep asking", () => {
  const cluster = new TestCluster({ voters: 5 }).start();
  const others = cluster.agents.slice(0, -1);
  for (const one of others) for (const other of others) cluster.cut.add(`${one.id}>${other.id}`);
  askTogether(cluster);
  askTogether(cluster);
  expect(cluster.leader?.id).toBe("a5");
});

test("R105: a voter gives way again in the next term", () => {
  const cluster = new TestCluster().start();
  askTogether(cluster);
  cluster.crash(cluster.agent(2));
  cluster.restart(cluster.agent(2));
  askTogether(cluster);
  expect([cluster.leader?.id, cluster.leader?.core.term]).toEqual(["a2", 3]);
});
