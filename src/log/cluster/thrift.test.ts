/** Thrifty replication. The leader a1 gets a write each millisecond. a2 acknowledges first, so a3 is the spare follower. */
import { describe, expect, test } from "vitest";
import { logThrift } from "../options.ts";
import { type ClusterOptions, TestCluster, texts } from "./test-cluster.ts";

/** Returns the number of messages of this kind that each follower got. */
function write(cluster: TestCluster, count: number, text = "x", kind = "append"): number[] {
  const receivers: string[] = [];
  cluster.onSent = ({ to, message }) => {
    if (message.kind === kind) receivers.push(to);
  };
  for (let done = 0; done < count; done++) {
    cluster.run(1);
    cluster.propose(cluster.agent(1), text);
    cluster.settle();
  }
  return cluster.agents.slice(1).map(({ id }) => receivers.filter((to) => to === id).length);
}

function busy(options: ClusterOptions = {}): TestCluster {
  const cluster = new TestCluster({ thrift: logThrift, ...options }).start();
  write(cluster, 125);
  return cluster;
}

const lagOf = (cluster: TestCluster, number: number): number =>
  cluster.agent(1).core.lastIndex - cluster.agent(number).core.lastIndex;
const uncommitted = ({ leader }: TestCluster): number => leader!.core.lastIndex - leader!.core.commitIndex;

describe("R29: a spare follower", () => {
  test.each([
    [{ voters: 3 }, [50, 5]],
    [{ voters: 5 }, [50, 50, 5, 5]],
    [{ voters: 2 }, [50]],
    [{ thrift: undefined }, [50, 50]],
    [{ priorities: [90, 10, 60] }, [50, 50]],
  ])("gets one append in 10 ms, and delays no commit: %o", (options, appends) => {
    const cluster = busy(options);
    expect(write(cluster, 50)).toEqual(appends);
    expect(uncommitted(cluster)).toBe(0);
  });

  test("has all entries 10 ms after the last write", () => {
    const cluster = busy();
    expect(lagOf(cluster, 3)).toBeGreaterThan(0);
    cluster.run(10);
    expect(lagOf(cluster, 3)).toBe(0);
  });

  test("is not woken for the commit index, and knows it 10 ms after its last append", () => {
    const cluster = busy();
    const { core } = cluster.agent(3);
    expect(write(cluster, 30, "x", "commit")).toEqual([30, 0]);
    // End with a write that it gets at once, and acknowledges after the commit.
    cluster.run(15);
    write(cluster, 1);
    cluster.run(10);
    expect(core.commitIndex).toBe(cluster.agent(1).core.lastIndex);
  });

  test("takes the place of a follower that stalls", () => {
    const cluster = busy();
    cluster.isolate(cluster.agent(2));
    write(cluster, 1);
    expect(uncommitted(cluster)).toBe(1);
    cluster.run(10);
    expect(uncommitted(cluster)).toBe(0);
    expect(write(cluster, 20)[1]).toBe(20);
  });

  test("gets a short burst of writes, and large ones, at once", () => {
    const cluster = busy();
    expect(write(cluster, 3, "x".repeat(65_536))[1]).toBeGreaterThanOrEqual(3);
    expect(lagOf(cluster, 3)).toBe(0);
    cluster.run(30);
    expect(write(cluster, 90)).toEqual([90, 90]);
  });

  test("does not keep its own readers waiting", () => {
    const cluster = busy();
    cluster.read(cluster.agent(3));
    cluster.settle();
    expect(cluster.agent(3).eventsOf("readable")).toHaveLength(1);
  });

  test("does not keep its own writers waiting", () => {
    const cluster = busy();
    cluster.propose(cluster.agent(3), "own");
    cluster.settle();
    expect(texts(cluster.agent(3).committed).at(-1)).toBe("own");
  });

  test("can be given the leadership at once", () => {
    const cluster = busy();
    cluster.transfer(cluster.agent(1), 3);
    cluster.settle();
    expect(cluster.leader?.id).toBe("a3");
  });
});
