/** The options of a new group. An omitted quorum size follows from the other, also after later changes of members. */
import { expect, test } from "vitest";
import { agentId } from "../core/ids.ts";
import { quorumOf } from "../core/quorum.ts";
import { checkGroup, foundersOf, type QuorumOptions } from "./group-options.ts";

const five = ["a", "b", "c", "d", "e"].map(agentId);

test.each<[QuorumOptions, decide: number[], elect: number[]]>([
  [{}, [2, 3, 3, 4], [2, 3, 3, 4]],
  [{ replicationQuorum: 2 }, [2, 2, 2, 2], [2, 3, 4, 6]],
  [{ replicationQuorum: 4 }, [3, 4, 4, 4], [2, 3, 3, 4]],
  [{ electionQuorum: 4 }, [2, 2, 2, 2], [3, 4, 4, 6]],
  [{ replicationQuorum: 3, electionQuorum: 3 }, [2, 3, 3, 4], [2, 3, 3, 4]],
])("P7: quorums of five founders with %o, at three, four, five and seven voters", (chosen, decide, elect) => {
  const { quorums } = foundersOf("paxos", five, chosen);
  const counts = [3, 4, 5, 7];
  expect(counts.map((count) => quorumOf(count, quorums, "replication"))).toEqual(decide);
  expect(counts.map((count) => quorumOf(count, quorums, "election"))).toEqual(elect);
});

const keys = new Map(five.map((id, at) => [id, new Uint8Array(32).fill(at)]));
const keysWith = (key: unknown) => new Map<unknown, unknown>([...keys, ["b", key]]);
const check = (options: object): unknown =>
  checkGroup(five[0]!, { name: "main", mechanism: "paxos", members: five, ...options });

test.each<[object, string]>([
  [{ mechanism: "pbft", keys: keysWith(keys.get(five[0]!)) }, "a and b have the same key"],
  [{ mechanism: "pbft", keys: keysWith(new Uint8Array(31)) }, "key of b is missing"],
  [{ mechanism: "pbft", keys: keysWith("k".repeat(32)) }, "key of b is missing"],
  [{ mechanism: "pbft" }, "key of a is missing"],
  [{ mechanism: "pbft", keys, joining: true }, "Nobody can join"],
  [{ mechanism: "pbft", keys, replicationQuorum: 2 }, "4 of 5 decide"],
  [{ replicationQuorum: 2.5 }, "replicationQuorum is 2.5"],
  [{ snapshotLogBytes: 4095 }, "snapshotLogBytes is 4095"],
  [{ logHeldBytes: Number.POSITIVE_INFINITY }, "logHeldBytes is"],
  [{ electionPriority: -1 }, "electionPriority is -1"],
  [{ electionTimeoutMs: [9, 20], heartbeatMs: 1 }, "electionTimeoutMs is"],
  [{ electionTimeoutMs: ["150", 300] }, "electionTimeoutMs is"],
])("bad options are refused, case %#", (options, message) => {
  expect(() => check(options)).toThrow(message);
});
