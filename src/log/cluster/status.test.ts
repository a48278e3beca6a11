/** What the status of an agent shows. */
import { describe, expect, test } from "vitest";
import type { Micros } from "../../core/index.ts";
import { TestCluster } from "./test-cluster.ts";

describe("status", () => {
  test("status shows roles, progress and when peers were heard", () => {
    const cluster = new TestCluster({ learners: 1 }).start();
    cluster.run(60);
    const status = cluster.agent(1).core.status();
    expect(status).toMatchObject({
      role: "leader",
      term: 1,
      leader: "a1",
      last: 1,
      durable: 1,
      committed: 1,
      applied: 1,
    });
    expect(status.peers.map(({ id, matched, mode }) => [id, matched, mode])).toEqual([
      ["a2", 1, "replicate"],
      ["a3", 1, "replicate"],
      ["a4", 1, "replicate"],
    ]);
    expect(status.peers.every(({ heardAt }) => heardAt > (0 as Micros))).toBe(true);
    expect(cluster.agent(4).core.status()).toMatchObject({ role: "learner", leader: "a1", peers: [] });
  });
});

test("an agent reports each change of its role, term or leader, once", () => {
  const cluster = new TestCluster().start();
  cluster.transfer(cluster.agent(1), 2);
  cluster.run(60);
  const reported = (number: number): string[] =>
    cluster
      .agent(number)
      .eventsOf("role")
      .map(({ role, term, leader }) => `${role} ${term} ${leader ?? "-"}`);
  expect(reported(2)).toEqual(["follower 1 -", "follower 1 a1", "candidate 2 -", "leader 2 a2"]);
  expect(reported(1)).toEqual(["candidate 1 -", "leader 1 a1", "follower 2 -", "follower 2 a2"]);
});
