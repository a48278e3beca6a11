/** Groups during membership changes, and what tests check of them. */
import { assert, planMembers, type Members } from "../../core/index.ts";
import { changeOf, shown, TestCluster, texts, type ClusterOptions, type TestAgent } from "./test-cluster.ts";

export const accepted = { kind: "accepted" };
export const started = (options?: ClusterOptions): TestCluster => new TestCluster(options).start();

/** The configuration that the agent's core uses. */
export const inForce = (agent: TestAgent): string => shown(agent.core.status().members);
export const peersOf = ({ core }: TestAgent): string =>
  core
    .status()
    .peers.map(({ id }) => id)
    .toSorted()
    .join(" ");
export const toldMembers = (agent: TestAgent): string[] =>
  agent.eventsOf("members").map(({ members }) => shown(members));

export function cutOff(cluster: TestCluster, ...numbers: number[]): void {
  for (const number of numbers) cluster.isolate(cluster.agent(number));
}

/** Whether a command is committed within two heartbeats. */
export function decides(cluster: TestCluster, text: string): boolean {
  const { leader } = cluster;
  if (leader === undefined) return false;
  cluster.propose(leader, text);
  cluster.run(120);
  return texts(leader.committed).includes(text);
}

/** Handles one message, sync or load at a time. Time passes only if there is nothing else to do. */
export function stepUntil(cluster: TestCluster, reached: () => boolean): void {
  for (let steps = 0; steps < 10_000 && !reached(); steps++) {
    const sent = cluster.wire.shift();
    const writing = cluster.agents.find(
      (agent) => agent.running && !agent.diskHangs && agent.durable < agent.records.length,
    );
    const reading = cluster.agents.find((agent) => agent.running && agent.loads.length > 0);
    if (sent !== undefined) cluster.deliver(sent);
    else if (writing !== undefined) cluster.sync(writing);
    else if (reading !== undefined) cluster.load(reading);
    else {
      cluster.pass(1);
      for (const agent of cluster.agents) {
        if (agent.running && agent.core.deadline <= cluster.now.monotonic) cluster.wake(agent);
      }
    }
  }
  assert(reached(), "the condition is reached within 10,000 steps");
}

export function planned(members: Members, change: string): Members {
  const result = planMembers(members, changeOf(change));
  if (result.kind === "fault") throw new Error(result.fault);
  return result.members;
}

/** a4 and a5 replace a2 and a3. All have the joint configuration in their logs, but not on disk yet. */
export function jointEverywhere(): TestCluster {
  const cluster = started({ voters: 3, learners: 2 });
  for (const number of [2, 3, 4, 5]) cluster.agent(number).diskHangs = true;
  cluster.change(cluster.agent(1), "+a4 +a5 -a2 -a3");
  cluster.run(20);
  const isEverywhere = cluster.agents.every((agent) => inForce(agent) === "a1 a4 a5 | outgoing a1 a2 a3");
  assert(isEverywhere, "everybody has the joint configuration");
  assert(cluster.agent(1).core.commitIndex === 1, "the joint configuration is not committed");
  return cluster;
}
