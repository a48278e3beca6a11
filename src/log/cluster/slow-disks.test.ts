/** Goal: slow disks make a group slow, but don't stop it. Method: each disk syncs what it had when the sync began, after a random time. */
import { expect, test } from "vitest";
import { seedsTo } from "../../../test/support/seeds.ts";
import { TestCluster, texts } from "./test-cluster.ts";

const stepMs = 10;

/** Runs with these mean sync times, one for each agent. The leader gets a command every 100 ms. */
function runSlowly(cluster: TestCluster, syncMs: readonly number[], forMs: number): void {
  const disks = cluster.agents.map((agent, at) => ({ agent, meanMs: syncMs[at]!, through: 0, endMs: 0 }));
  for (const { agent, meanMs } of disks) agent.diskHangs = meanMs > 0;
  for (let nowMs = 0; nowMs < forMs; nowMs += stepMs) {
    if (cluster.leader !== undefined && nowMs % 100 === 0) cluster.propose(cluster.leader, "x");
    for (const disk of disks.filter(({ agent, endMs }) => agent.running && endMs <= nowMs)) {
      const { agent, meanMs } = disk;
      if (disk.through > agent.durable) cluster.sync(agent, disk.through);
      disk.through = agent.records.length;
      if (disk.through > agent.durable)
        disk.endMs = nowMs + cluster.prng.between(meanMs * 0.75, meanMs * 1.25);
    }
    cluster.run(stepMs);
  }
}

test("pitfall 28: R90: a leader stays if all disks are slow", () => {
  for (const seed of seedsTo(8)) {
    for (const ms of [200, 600, 1200]) {
      const cluster = new TestCluster({ seed }).start();
      runSlowly(cluster, [ms, ms, ms], 7000);
      const { core, committed } = cluster.agent(1);
      expect([core.role, core.term], `seed ${seed}`).toEqual(["leader", 1]);
      expect(texts(committed).length).toBeGreaterThan(30);
    }
  }
});

test("R90: a leader steps down if only its own disk is slow", () => {
  const cluster = new TestCluster().start();
  runSlowly(cluster, [280, 0, 0], 2000);
  expect(cluster.leader?.core.term).toBeGreaterThan(1);
  expect(cluster.leader).not.toBe(cluster.agent(1));
});

test("pitfall 28: R90: a leader steps down in the end if all disks hang", () => {
  const cluster = new TestCluster().start();
  runSlowly(cluster, [60_000, 60_000, 60_000], 1900);
  expect(cluster.leader).toBeUndefined();
});

test("pitfall 28: R100: an election ends although it takes longer than the timeout", () => {
  for (const seed of seedsTo(12)) {
    for (const syncMs of [
      [0, 400, 400],
      [0, 0, 400],
    ]) {
      // With a fast disk, agent 2 is the only candidate. It can't know how long the other vote takes.
      const cluster = new TestCluster({ seed, priorities: syncMs[1] === 0 ? [1, 1, 0] : [1, 1, 1] }).start();
      cluster.crash(cluster.agent(1));
      runSlowly(cluster, syncMs, 15_000);
      expect(texts(cluster.agent(2).committed).length, `seed ${seed}`).toBeGreaterThan(30);
    }
  }
});

test("pitfall 28: R100: after a long election, followers have their usual timeout again", () => {
  const cluster = new TestCluster({ voters: 5, priorities: [1, 1, 1, 0, 0] }).start();
  cluster.crash(cluster.agent(1));
  runSlowly(cluster, [0, 0, 0, 600, 600], 30_000);
  runSlowly(cluster, [0, 0, 0, 0, 0], 100);
  cluster.isolate(cluster.leader!);
  cluster.run(400);
  expect(cluster.leader).toBeDefined();
});

test("pitfall 28: R101: a transfer takes one term on slow disks", () => {
  for (const seed of seedsTo(8)) {
    for (const ms of [200, 400, 900]) {
      const cluster = new TestCluster({ seed }).start();
      runSlowly(cluster, [ms, ms, ms], 3000);
      cluster.transfer(cluster.agent(1), 2);
      runSlowly(cluster, [ms, ms, ms], 6 * ms);
      const { role, term } = cluster.agent(2).core;
      expect([role, term], `seed ${seed}, ${ms} ms`).toEqual(["leader", 2]);
    }
  }
});

test("pitfall 28: R101: one slow sync does not prolong a transfer", () => {
  const cluster = new TestCluster().start();
  const leader = cluster.agent(1);
  leader.diskHangs = true;
  cluster.propose(leader, "x");
  cluster.run(250);
  cluster.sync(leader, leader.records.length);
  leader.diskHangs = false;
  cluster.agent(2).diskHangs = true;
  cluster.propose(leader, "y");
  expect(cluster.transfer(leader, 2)).toEqual({ kind: "accepted" });
  cluster.run(400);
  expect(cluster.transfer(leader, 3)).toEqual({ kind: "accepted" });
});
