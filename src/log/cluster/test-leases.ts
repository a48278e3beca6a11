/** Groups that read by lease. */
import type { Micros, Term } from "../../core/index.ts";
import type { HeartbeatAnswer } from "../messages.ts";
import {
  electionTimeoutMs,
  heartbeatMs,
  TestCluster,
  type ClusterOptions,
  type TestAgent,
} from "./test-cluster.ts";

export const [shortestMs, longestMs] = electionTimeoutMs;

/** Agent 1 leads, and all others have pledged. That takes two heartbeats: the first only writes the pledge's length. */
export function pledging(options: ClusterOptions = {}): TestCluster {
  const cluster = new TestCluster({ leases: "all", ...options }).start();
  cluster.run(2 * heartbeatMs);
  return cluster;
}

/** Agent 1 has just sent a heartbeat, and all others have answered it at once. */
export function leased(options: ClusterOptions = {}): { cluster: TestCluster; leader: TestAgent } {
  const cluster = pledging(options);
  const leader = cluster.agent(1);
  beat(cluster, leader);
  cluster.settle();
  return { cluster, leader };
}

/** Advances time by one interval, so that the leader sends its next heartbeat. */
export function beat(cluster: TestCluster, leader: TestAgent): void {
  cluster.pass(heartbeatMs);
  cluster.wake(leader);
}

/** Whether it answers a read at once, without any message. */
export function readsByLease(cluster: TestCluster, agent: TestAgent): boolean {
  const [before, sent] = [agent.eventsOf("readable").length, cluster.wire.length];
  const { kind } = cluster.read(agent);
  const isAnswered = kind === "ticket" && agent.eventsOf("readable").length > before;
  // Otherwise the read waits for a round. Drop its messages, so that the round renews no lease.
  if (!isAnswered) cluster.wire.length = sent;
  return isAnswered && cluster.wire.length === sent;
}

/** An answer to a heartbeat of the leader of term 1. */
export function answerTo(round: number, pledgeMs?: number): HeartbeatAnswer {
  const pledge = pledgeMs === undefined ? {} : { pledge: (pledgeMs * 1000) as Micros };
  return { kind: "heartbeatAnswer", term: 1 as Term, round, ...pledge };
}
