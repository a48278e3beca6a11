/**
 * Goal: an agent with the wrong founders loses no decision, and the check for it refuses no right one (R103). Method: such agents campaign
 * while the members that could refuse them for their logs are cut off.
 */
import { describe, expect, test } from "vitest";
import { agentId, membersOf, type LogIndex } from "../../core/index.ts";
import { changeOf, texts, type TestCluster } from "./test-cluster.ts";
import { grants, mechanism, preVoteRequestOf, voteRequest } from "./test-mechanism.ts";
import { cutOff, decides, inForce, started, stepUntil } from "./test-membership.ts";

const named = (names: string) => names.split(" ").map((id) => agentId(id));

describe.each([
  ["pre-vote", preVoteRequestOf],
  ["vote", voteRequest],
])("a %s", (what, request) => {
  /** Whether agent 2 grants it to a candidate with the newest log. */
  function isGranted(cluster: TestCluster, index: number, voters: string): boolean {
    cutOff(cluster, 2);
    cluster.run(1000);
    cluster.heal();
    const base = { index: index as LogIndex, voters: named(voters) };
    cluster.tell(cluster.agent(2), "a3", { ...request(9, [99, 8]), base });
    cluster.sync(cluster.agent(2));
    return cluster.wire.some(({ message }) => grants(message));
  }

  test(`R103: a candidate with other founders gets no ${what}`, () => {
    expect(isGranted(started(), 0, "a3 a2 a1")).toBe(true);
    const cluster = started();
    expect(isGranted(cluster, 0, "a2 a3")).toBe(false);
    expect(cluster.agent(2).eventsOf("otherFounders")).toEqual([
      { kind: "otherFounders", candidate: "a3", theirs: ["a2", "a3"], own: ["a1", "a2", "a3"] },
    ]);
  });

  test("R103: goes to a candidate whose snapshot has a change that the voter lacks", () => {
    expect(isGranted(started(), 50, "a2 a3")).toBe(true);
  });

  test("R103: goes to a candidate that lacks a change, if its founders are the same", () => {
    const cluster = started({ voters: 4 });
    cluster.change(cluster.agent(1), "-a4");
    cluster.run(200);
    expect(isGranted(cluster, 0, "a1 a2 a3 a4")).toBe(true);
  });

  test.each([
    ["a1 a2 a3 a4", true],
    ["a2 a3 a4", false],
  ])("R103: after a removal is compacted, the founders %s get it: %s", (founders, expected) => {
    const cluster = started({ voters: 4 });
    cluster.change(cluster.agent(1), "-a4");
    cluster.run(200);
    cluster.snapshots.take(cluster.agent(2));
    expect(isGranted(cluster, 0, founders)).toBe(expected);
    expect(cluster.agent(2).eventsOf("otherFounders")).toEqual([]);
  });
});

test.runIf(mechanism === "paxos")(
  "R103: a late founder that names fewer founders does not lead with a lagging voter",
  () => {
    const cluster = started({ voters: 5 });
    const wrong = cluster.replace(5, membersOf(named("a3 a4 a5")));
    cutOff(cluster, 4, 5);
    expect(decides(cluster, "kept")).toBe(true);
    cluster.heal();
    cutOff(cluster, 1, 2, 3);
    cluster.run(5000);
    expect(wrong.eventsOf("role").filter(({ role }) => role === "leader")).toEqual([]);
    cluster.heal();
    cluster.crash(wrong);
    cluster.run(3000);
    expect(texts(cluster.agent(4).committed)).toContain("kept");
  },
);

describe("a new agent that was started as a founder", () => {
  const wrongFounders = membersOf(named("a1 a2 a4"));

  test("R103: it does not lead, although it reaches a majority of the founders that it names", () => {
    const cluster = started();
    cutOff(cluster, 1, 3);
    const outsider = cluster.join(wrongFounders);
    cluster.run(5000);
    expect(outsider.core.term).toBeLessThanOrEqual(1);
    expect(cluster.leader).toBeUndefined();
  });

  test("R103: it does not lead while it catches up, although its log is newer than a lagging voter's", () => {
    const cluster = started({ limits: { appendBytesMax: 100, inFlightAppendsMax: 1 } });
    const leader = cluster.agent(1);
    cutOff(cluster, 2);
    for (let count = 0; count < 10; count++) cluster.propose(leader, "x");
    cluster.settle();
    const newcomer = cluster.join(wrongFounders);
    const change = { ...changeOf("+a4"), keys: new Map([[newcomer.id, new Uint8Array(32).fill(4)]]) };
    cluster.step(leader, (core, out) => core.changeMembers(change, cluster.now, out));
    stepUntil(cluster, () => {
      cluster.apply(leader);
      return newcomer.core.durableIndex > 2;
    });
    cluster.wire = [];
    cluster.heal();
    cutOff(cluster, 1, 3);
    cluster.run(2000);
    expect(cluster.leader).toBeUndefined();
    cluster.heal();
    cluster.run(5000);
    expect(inForce(newcomer)).toBe("a1 a2 a3 a4");
  });

  test("R24: once it is added, it takes the members from the log, also after a restart", () => {
    const cluster = started();
    const newcomer = cluster.join(wrongFounders);
    const change = { ...changeOf("+a4"), keys: new Map([[newcomer.id, new Uint8Array(32).fill(4)]]) };
    cluster.step(cluster.agent(1), (core, out) => core.changeMembers(change, cluster.now, out));
    cluster.run(500);
    expect(inForce(newcomer)).toBe("a1 a2 a3 a4");
    cluster.crash(newcomer);
    cluster.restart(newcomer);
    expect(inForce(newcomer)).toBe("a1 a2 a3 a4");
  });
});
