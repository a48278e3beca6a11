/** Too few voters are left, so an operator lets one of them continue alone, with everything on its disk. */
import { describe, expect, test } from "vitest";
import { agentId, AssertionError, entryTime, membersOf, Prng, type RecordNumber } from "../../core/index.ts";
import { forceMembers } from "../force.ts";
import type { LogOptions } from "../options.ts";
import { TestCluster, texts, type TestAgent } from "./test-cluster.ts";

function optionsOf(cluster: TestCluster, agent: TestAgent): LogOptions {
  const { members } = cluster;
  return { self: agent.id, members, prng: new Prng(3), electionTimeoutMs: [150, 300], heartbeatMs: 50 };
}

function survivorOf(
  cluster: TestCluster,
  number: number,
  wall = 77,
  members = membersOf([cluster.agent(number).id]),
): ReturnType<typeof forceMembers> {
  const agent = cluster.agent(number);
  const records = agent.records.slice(0, agent.durable);
  return forceMembers(
    optionsOf(cluster, agent),
    { records, next: (records.length + 1) as RecordNumber },
    members,
    wall,
  );
}

describe("forced members", () => {
  test("R60: the survivor leads alone with everything in its log, committed or not", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.leader!;
    cluster.propose(leader, "decided");
    cluster.settle();
    // The others are lost for good, and one more entry is only on this disk.
    cluster.isolate(leader);
    cluster.propose(leader, "alone");
    cluster.sync(leader);
    const number = cluster.agents.indexOf(leader) + 1;
    const { before, records } = survivorOf(cluster, number);
    expect(before).toMatchObject({ term: leader.core.term, last: leader.core.lastIndex });
    leader.write(records);
    cluster.crash(leader, records.length);
    cluster.restart(leader);
    cluster.settle();
    expect(leader.core.role).toBe("leader");
    expect(leader.core.status().members.voters).toEqual([leader.id]);
    cluster.propose(leader, "after");
    cluster.settle();
    expect(texts(leader.committed)).toEqual(["decided", "alone", "after"]);
  });

  test("R60: it starts in a new term, above all that it knows, and votes for itself", () => {
    const cluster = new TestCluster().start();
    const { before, records } = survivorOf(cluster, 2);
    expect(records[0]).toEqual({ kind: "hardState", term: before.term + 1, votedFor: "a2" });
  });

  test.each([
    [77, 5_000_000],
    [9_000_000, 9_000_000],
  ])("R37: with the wall clock at %d, logged time continues from %d", (wall, time) => {
    const record = survivorOf(new TestCluster().start(), 2, wall).records.at(-1);
    expect(record?.kind === "entries" && entryTime(record.run.bytes, 0)).toBe(time);
  });

  test("R60, R102: a forced voter with a new key is asked for its vote, and nothing is committed without it", () => {
    const cluster = new TestCluster().start();
    const [survivor, other] = [cluster.agent(2), agentId("a4")];
    const members = { ...membersOf([survivor.id, other]), keys: new Map([[other, new Uint8Array(32)]]) };
    const { records } = survivorOf(cluster, 2, 77, members);
    survivor.write(records);
    cluster.crash(survivor, records.length);
    cluster.restart(survivor);
    cluster.step(survivor, (core, out) => core.campaign(cluster.now, out));
    expect([cluster.wire.map(({ to }) => to), survivor.core.commitIndex]).toEqual([[other], 0]);
  });

  test("the survivor is one of the new voters", () => {
    const cluster = new TestCluster().start();
    const agent = cluster.agent(1);
    expect(() =>
      forceMembers(
        optionsOf(cluster, agent),
        { records: [], next: 1 as RecordNumber },
        membersOf([agentId("b")]),
        1,
      ),
    ).toThrow(AssertionError);
  });
});
