/** Goal: a busy agent waits longer for its peers, but not for ever. Method: all agents get a second of slack, then one thing fails. */
import { expect, test } from "vitest";
import { microsFromMs } from "../../core/index.ts";
import { electionTimeoutMs, is, TestCluster } from "./test-cluster.ts";
import { hibernation, sleeps } from "./test-sleep.ts";

const slackMs = 1000;
const longestMs = electionTimeoutMs[1] + slackMs;

function busy(seed = 1): TestCluster {
  const cluster = new TestCluster({ seed }).start();
  cluster.now.slack = microsFromMs(slackMs);
  return cluster;
}

test.each<[string, (cluster: TestCluster) => void]>([
  ["hears no one", ({ cut }) => void cut.add("a2>a1").add("a3>a1")],
  [
    "waits for its disk",
    (cluster) => {
      cluster.agent(1).diskHangs = true;
      cluster.propose(cluster.agent(1), "x");
    },
  ],
])("pitfall 23: R104: a leader that %s steps down only after the slack", (_, fail) => {
  const cluster = busy();
  fail(cluster);
  cluster.run(slackMs);
  expect(cluster.agent(1).core.role).toBe("leader");
  cluster.run(longestMs + 100 - slackMs);
  expect(cluster.agent(1).core.role).toBe("follower");
});

test("pitfall 23: R104: a leader whose turn was late stays", () => {
  const cluster = busy();
  cluster.pass(slackMs);
  cluster.wake(cluster.agent(1));
  expect(cluster.agent(1).core.role).toBe("leader");
});

test("pitfall 23: R104: followers campaign later, and further apart", () => {
  const waitsMs = Array.from({ length: 12 }, (_, seed) => {
    const cluster = busy(seed);
    cluster.run(100);
    cluster.crash(cluster.agent(1));
    let waitedMs = 0;
    for (; cluster.leader === undefined && waitedMs <= longestMs; waitedMs += 10) cluster.run(10);
    return waitedMs;
  });
  expect(Math.min(...waitsMs)).toBeGreaterThan(slackMs / 2);
  expect(Math.max(...waitsMs)).toBeLessThanOrEqual(longestMs);
  expect(Math.max(...waitsMs) - Math.min(...waitsMs)).toBeGreaterThan(electionTimeoutMs[1]);
});

test("R104: followers don't wait out a slack that ended with their link to the leader", () => {
  const cluster = busy();
  cluster.run(electionTimeoutMs[1]);
  cluster.crash(cluster.agent(1));
  cluster.now.slack = microsFromMs(0);
  for (const follower of cluster.agents.slice(1)) cluster.tellLink(follower, cluster.agent(1), false);
  cluster.run(electionTimeoutMs[1]);
  expect(cluster.leader).toBeDefined();
});

test.each([
  ["campaigns if its turn is late by less than its share of the slack", slackMs / 2, "a2"],
  ["counts as paused if its turn is later", longestMs, undefined],
])("R104: a follower %s", (_, lateMs, leader) => {
  const cluster = busy();
  cluster.crash(cluster.agent(1));
  const follower = cluster.agent(2);
  for (let turn = 0; turn < 2; turn++) {
    cluster.pass(Math.ceil((follower.core.deadline - cluster.now.monotonic) / 1000) + lateMs);
    cluster.wake(follower);
    cluster.settle();
  }
  expect(cluster.leader?.id).toBe(leader);
});

test("R104: an idle group hibernates although the answers come late", () => {
  const cluster = new TestCluster({ hibernation }).start();
  cluster.now.slack = microsFromMs(slackMs);
  const answers = cluster.delay(is("hibernating"), () => cluster.run(slackMs / 2));
  for (const answer of answers) cluster.deliver(answer);
  expect(cluster.agents.map(sleeps)).toEqual([true, true, true]);
});
