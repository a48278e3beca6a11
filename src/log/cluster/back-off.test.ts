/**
 * R96: back-off of pre-votes. Goal: an isolated agent asks less and less often, but a group that can have a leader gets one
 * without delay. Method: an agent is cut off for long, and then hears of others in every possible way.
 */
import { describe, expect, test } from "vitest";
import { agentId, type LogIndex, type Term } from "../../core/index.ts";
import {
  electionTimeoutMs,
  TestCluster,
  woken,
  type ClusterOptions,
  type TestAgent,
} from "./test-cluster.ts";
import { kindOf, preVoteAnswerOf, preVoteRequestOf } from "./test-mechanism.ts";

const [shortestMs, longestMs] = electionTimeoutMs;

/** Milliseconds until its next pre-vote if nothing happens. */
function timeout(cluster: TestCluster, agent: TestAgent): number {
  return (agent.core.deadline - cluster.now.monotonic) / 1000;
}

function preVote(cluster: TestCluster, agent: TestAgent): void {
  cluster.pass(timeout(cluster, agent));
  cluster.wake(agent);
  cluster.settle();
}

/** Agent 1 was cut off for long, and its latest pre-vote has just failed, so its timeout is long. */
function alone(options: ClusterOptions = {}): { cluster: TestCluster; agent: TestAgent } {
  const cluster = new TestCluster({ voters: 5, ...options });
  for (const each of cluster.agents) cluster.wake(each);
  const agent = cluster.agent(1);
  cluster.isolate(agent);
  for (let count = 0; count < 10; count++) preVote(cluster, agent);
  expect(timeout(cluster, agent)).toBeGreaterThan(longestMs);
  return { cluster, agent };
}

function isUsual(cluster: TestCluster, agent: TestAgent): boolean {
  const waits = timeout(cluster, agent);
  return waits >= shortestMs && waits <= longestMs;
}

test("every election timeout is drawn from the whole range", () => {
  const cluster = woken();
  const agent = cluster.agent(1);
  cluster.isolate(agent);
  const lengths = new Set<number>();
  for (let attempt = 0; attempt < 30; attempt++) {
    preVote(cluster, agent);
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "refused"));
    cluster.settle();
    const length = agent.core.deadline - cluster.now.monotonic;
    expect(length).toBeGreaterThanOrEqual(150_000);
    expect(length).toBeLessThanOrEqual(300_000);
    lengths.add(length);
  }
  expect(lengths.size).toBeGreaterThan(25);
  expect(Math.min(...lengths)).toBeLessThan(175_000);
  expect(Math.max(...lengths)).toBeGreaterThan(275_000);
});

describe("R96: pre-votes without an answer from a quorum", () => {
  test("start at the usual intervals, then back off to eight times those", () => {
    const cluster = new TestCluster();
    const agent = cluster.agent(1);
    cluster.wake(agent);
    cluster.isolate(agent);
    const waits = [1, 1, 1, 1, 2, 4, 8, 8, 8, 8].map((stretch) => {
      preVote(cluster, agent);
      expect(timeout(cluster, agent)).toBeGreaterThanOrEqual(shortestMs * stretch);
      expect(timeout(cluster, agent)).toBeLessThanOrEqual(longestMs * stretch);
      return timeout(cluster, agent);
    });
    expect(new Set(waits).size, "each timeout is random").toBe(waits.length);
  });

  test("back off at all members if only half of the voters are available", () => {
    const cluster = new TestCluster({ voters: 4 });
    for (const agent of cluster.agents) cluster.wake(agent);
    for (const number of [3, 4]) cluster.crash(cluster.agent(number));
    let preVotes = 0;
    cluster.onSent = ({ message }) => (preVotes += message.kind === kindOf.preVoteRequestOf ? 1 : 0);
    cluster.run(10_000);
    preVotes = 0;
    cluster.run(10_000);
    const most = (2 * 3 * 10_000) / (8 * shortestMs);
    expect(preVotes).toBeGreaterThan(0);
    expect(preVotes).toBeLessThanOrEqual(most);
  });
});

describe("R96: the usual timeout returns", () => {
  test("once a quorum was heard since the last pre-vote, whatever it said", () => {
    const { cluster, agent } = alone();
    const before = agent.core.deadline;
    cluster.tell(agent, "a2", preVoteRequestOf(1));
    cluster.tell(agent, "a2", preVoteRequestOf(1));
    expect(agent.core.deadline).toBe(before);
    cluster.tell(agent, "a3", { kind: "wakeUp", term: 0 as Term });
    expect(isUsual(cluster, agent)).toBe(true);
  });

  test("but not if the agents heard are not voters", () => {
    const { cluster, agent } = alone({ learners: 1 });
    const before = agent.core.deadline;
    for (const id of ["a2", "a6", "stranger"]) cluster.tell(agent, id, preVoteRequestOf(1));
    expect(agent.core.deadline).toBe(before);
  });

  test("but not if one was heard before the last pre-vote and the other after it", () => {
    const { cluster, agent } = alone();
    cluster.tell(agent, "a2", preVoteRequestOf(1));
    preVote(cluster, agent);
    cluster.tell(agent, "a3", preVoteRequestOf(1));
    expect(timeout(cluster, agent)).toBeGreaterThan(longestMs);
  });

  test("once a leader is heard, so that its follower campaigns in time if it fails soon", () => {
    const { cluster, agent } = alone();
    cluster.tell(agent, "a2", { kind: "heartbeat", term: 3 as Term, commit: 0 as LogIndex, round: 1 });
    cluster.settle();
    expect(agent.core.leader).toBe(agentId("a2"));
    expect(isUsual(cluster, agent)).toBe(true);
  });

  test("once the link to a voter comes up", () => {
    const { cluster, agent } = alone({ learners: 1 });
    const before = agent.core.deadline;
    cluster.tellLink(agent, cluster.agent(6), true);
    cluster.tellLink(agent, cluster.agent(2), false);
    expect(agent.core.deadline).toBe(before);
    cluster.tellLink(agent, cluster.agent(2), true);
    expect(isUsual(cluster, agent)).toBe(true);
  });
});

describe("R96: an agent that was isolated for long", () => {
  const aMinute = 60_000;

  test("leads or follows within the usual time after another one returns", () => {
    const cluster = new TestCluster().start();
    const [leader, other] = [cluster.agent(1), cluster.agent(2)];
    cluster.propose(leader, "x");
    cluster.settle();
    cluster.crash(other);
    cluster.crash(cluster.agent(3));
    cluster.run(aMinute);
    expect(cluster.leader).toBeUndefined();
    cluster.restart(other);
    cluster.run(2 * longestMs);
    expect(cluster.leader).toBeDefined();
  });

  test("elects a leader within the longest back-off, even if no link reports that the others are back", () => {
    const cluster = new TestCluster().start();

    for (const agent of cluster.agents) cluster.isolate(agent);
    cluster.run(aMinute);
    expect(cluster.leader).toBeUndefined();
    cluster.heal();
    cluster.run(8 * longestMs + longestMs);
    expect(cluster.leader).toBeDefined();
  });
});
