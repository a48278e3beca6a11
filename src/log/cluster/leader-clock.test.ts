/** Timestamps in the log while wall clocks are set or machines are suspended. */
import { describe, expect, test } from "vitest";
import { entryKind, entryLength, entryTime, type EntryKind, type Micros } from "../../core/index.ts";
import { TestCluster, type ClusterOptions, type TestAgent } from "./test-cluster.ts";

const second = 1_000_000;

/** Time passes only where a test says so. */
class Clocks {
  readonly cluster: TestCluster;
  readonly start: number;

  constructor(options: ClusterOptions = {}) {
    this.cluster = new TestCluster(options).start();
    this.start = this.cluster.now.wall;
  }

  get leader(): TestAgent {
    return this.cluster.leader!;
  }

  setWall(bySeconds: number): void {
    const { now } = this.cluster;
    now.wall = (now.wall + bySeconds * second) as Micros;
  }

  propose(...texts: string[]): ReturnType<TestCluster["propose"]> {
    const result = this.cluster.propose(this.leader, ...texts);
    this.cluster.settle();
    return result;
  }

  /** For each entry of the leader: its kind, and its timestamp in milliseconds after the start. */
  get entries(): [EntryKind, number][] {
    return this.leader.records.flatMap((record) => {
      if (record.kind !== "entries") return [];
      const { bytes } = record.run;
      const found: [EntryKind, number][] = [];
      for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset))
        found.push([entryKind(bytes, offset), (entryTime(bytes, offset) - this.start) / 1000]);
      return found;
    });
  }
}

describe("logged time", () => {
  test("pitfall 18: R98: follows the monotonic clock, even if the wall clock is set back or a little ahead", () => {
    const clocks = new Clocks();
    clocks.cluster.run(20);
    clocks.propose("before");
    clocks.setWall(1);
    clocks.cluster.run(30);
    clocks.propose("a second ahead", "and another command");
    clocks.setWall(-3600);
    clocks.cluster.run(10);
    clocks.propose("set back");
    expect(clocks.entries).toEqual([
      ["noop", 0],
      ["command", 20],
      ["command", 50],
      ["command", 50],
      ["command", 60],
    ]);
  });

  test("pitfall 18: R98: jumps only at a no-op entry, and continues from there", () => {
    const clocks = new Clocks();
    clocks.propose("before");
    clocks.setWall(3600);
    clocks.cluster.run(10);
    const result = clocks.propose("after", "and after that");
    clocks.cluster.run(10);
    clocks.propose("later");
    expect(clocks.entries).toEqual([
      ["noop", 0],
      ["command", 0],
      ["noop", 3_600_010],
      ["command", 3_600_010],
      ["command", 3_600_010],
      ["command", 3_600_020],
    ]);
    expect(result, "the first of the commands").toEqual({ kind: "accepted", count: 2, first: 4 });
    expect(clocks.cluster.agent(3).committed).toHaveLength(6);
  });

  test("R98: jumps in a group of one, and for forwarded commands, too", () => {
    const alone = new Clocks({ voters: 1 });
    alone.setWall(2);
    expect(alone.propose("alone")).toMatchObject({ first: 3 });
    const three = new Clocks();
    three.setWall(2);
    three.cluster.propose(three.cluster.agent(2), "sent on");
    three.cluster.settle();
    const entries = [
      ["noop", 0],
      ["noop", 2000],
      ["command", 2000],
    ];
    expect([alone.entries, three.entries]).toEqual([entries, entries]);
  });

  test("R98: one no-op entry follows a pause of the agent", () => {
    const clocks = new Clocks({ voters: 1 });
    clocks.cluster.run(10);
    clocks.cluster.now.paused = 6000 as Micros;
    clocks.propose("after");
    clocks.propose("later");
    expect(clocks.entries.map(([kind]) => kind)).toEqual(["noop", "noop", "command", "command"]);
  });

  test("R98: no no-op entry voids a long idle time because of a short pause in it", () => {
    const clocks = new Clocks({ voters: 1 });
    for (const paused of [4000, 8000, 12_000]) {
      clocks.cluster.run(10);
      clocks.cluster.now.paused = paused as Micros;
      clocks.propose("rare");
    }
    expect(clocks.entries.map(([kind]) => kind)).toEqual(["noop", "command", "command", "command"]);
  });

  test("R98: does not jump at a membership change", () => {
    const clocks = new Clocks();
    clocks.setWall(60);
    clocks.cluster.change(clocks.leader, "-a3");
    clocks.cluster.settle();
    expect(clocks.entries).toEqual([
      ["noop", 0],
      ["members", 0],
      ["members", 0],
    ]);
  });

  test("R40, R98: does not jump for commands that are refused", () => {
    const clocks = new Clocks({ limits: { uncommittedBytesMax: 100 } });
    clocks.setWall(60);
    const { cluster, leader } = clocks;
    cluster.isolate(leader);
    cluster.propose(leader, "fits");
    clocks.setWall(60);
    expect(cluster.propose(leader, "too much").kind).toBe("overloaded");
    cluster.heal();
    cluster.run(100);
    cluster.transfer(leader, 2);
    expect(cluster.propose(leader, "too late").kind).toBe("busy");
    expect(clocks.entries.map(([kind]) => kind)).toEqual(["noop", "noop", "command"]);
  });

  test("R37, R98: continues from the end of the log if a new leader's wall clock is behind", () => {
    const clocks = new Clocks();
    clocks.cluster.run(40);
    clocks.propose("before");
    clocks.setWall(-3600);
    clocks.cluster.transfer(clocks.leader, 2);
    clocks.cluster.settle();
    clocks.cluster.run(10);
    clocks.propose("after");
    expect(clocks.entries).toEqual([
      ["noop", 0],
      ["command", 40],
      ["noop", 40],
      ["command", 50],
    ]);
  });
});
