/**
 * Goal: a group has a leader whenever one of its voters can lead, even if few of the others reach each other (P5). Method:
 * different logs, then links that are cut at random for good.
 */
import { ok } from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { Prng, type AgentId } from "../../core/index.ts";
import { electionTimeoutMs, TestCluster, type Envelope } from "./test-cluster.ts";
import { mechanism } from "./test-mechanism.ts";
import { seedsTo } from "../../../test/support/seeds.ts";

const [, longestMs] = electionTimeoutMs;

function cut(cluster: TestCluster, one: AgentId, other: AgentId): void {
  cluster.cut.add(`${one}>${other}`).add(`${other}>${one}`);
}

/** Each follower lacks some committed entries. */
function withOldLogs(prng: Prng, seed: number): TestCluster {
  const cluster = new TestCluster({ voters: prng.pick([3, 4, 5]), seed }).start();
  for (const text of ["x", "y", "z"]) {
    for (const agent of cluster.agents) if (prng.chance(0.3)) cluster.isolate(agent);
    if (cluster.leader !== undefined) cluster.propose(cluster.leader, text);
    cluster.run(30);
    cluster.heal();
  }
  return cluster;
}

/** The voters that reach a majority, including themselves, after some links are cut. */
function cutAtRandom(cluster: TestCluster, prng: Prng): ReadonlySet<AgentId> {
  const names = cluster.agents.map(({ id }) => id);
  const share = prng.pick([0.2, 0.4, 0.6]);
  for (const [at, one] of names.entries()) {
    for (const other of names.slice(at + 1)) if (prng.chance(share)) cut(cluster, one, other);
  }
  const reached = (one: AgentId): number =>
    names.filter((other) => !cluster.cut.has(`${one}>${other}`)).length;
  return new Set(names.filter((one) => reached(one) > names.length / 2));
}

describe("with partial connectivity", () => {
  test.runIf(mechanism === "paxos")(
    "P5: if some voter reaches a majority, such a voter leads within four longest election timeouts",
    () => {
      let elections = 0;
      const seeds = seedsTo(150);
      for (const seed of seeds) {
        const prng = new Prng(seed);
        const cluster = withOldLogs(prng, seed);
        const { term } = cluster.agent(1).core;
        const able = cutAtRandom(cluster, prng);
        if (able.size === 0) continue;
        const isLed = (): boolean =>
          cluster.agents.some(({ id, core }) => core.role === "leader" && able.has(id));
        let aloneMs = 0;
        for (let passedMs = 0; passedMs < 10 * longestMs; passedMs += 10) {
          cluster.run(10);
          aloneMs = isLed() ? 0 : aloneMs + 10;
          ok(aloneMs <= 4 * longestMs, `seed ${seed}`);
        }
        if (cluster.agents.some(({ core }) => core.term > term)) elections += 1;
      }
      expect(elections).toBeGreaterThan(seeds.length / 8);
    },
  );

  /** Only agent 2 reaches the others, and it lacks entries that agent 1 had committed with them. Agent 1 has failed. */
  function hub(): TestCluster {
    const cluster = new TestCluster({ voters: 5 }).start();
    const [leader, second, ...others] = cluster.agents;
    cluster.isolate(second!);
    cluster.propose(leader!, "x");
    cluster.settle();
    cluster.heal();
    cluster.crash(leader!);
    for (const one of others) for (const other of others) if (one !== other) cut(cluster, one.id, other.id);
    return cluster;
  }

  test("R11, P5: the only well-connected voter has an old log: it wins in Multi-Paxos, and no one does in Raft", () => {
    const cluster = hub();
    cluster.run(10 * longestMs);
    expect(cluster.leader?.id).toBe(mechanism === "paxos" ? "a2" : undefined);
  });

  test.runIf(mechanism === "paxos")("P5: it leads even if copying the log takes long", () => {
    const cluster = hub();
    const slowMs = longestMs + 100;
    const late: { readonly sent: Envelope; readonly atMs: number }[] = [];
    let passedMs = 0;
    const deliver = cluster.deliver.bind(cluster);
    cluster.deliver = (sent) => {
      if (sent.message.kind === "suffix") late.push({ sent, atMs: passedMs + slowMs });
      else deliver(sent);
    };
    for (; passedMs < 20 * longestMs && cluster.agent(2).core.role !== "leader"; passedMs++) {
      cluster.run(1);
      while (late[0] !== undefined && late[0].atMs <= passedMs) deliver(late.shift()!.sent);
    }
    expect(cluster.agent(2).core.role).toBe("leader");
  });

  test.runIf(mechanism === "paxos")(
    "a voter that reaches an election quorum but no write quorum does not lead",
    () => {
      const quorums = { replicationQuorum: 4, electionQuorum: 2 };
      const cluster = new TestCluster({ voters: 5, quorums }).start();
      const { term } = cluster.agent(1).core;
      cluster.crash(cluster.agent(4));
      cluster.crash(cluster.agent(5));
      cluster.run(20 * longestMs);
      expect([cluster.leader, cluster.agent(1).core.term]).toEqual([undefined, term]);
    },
  );
});
