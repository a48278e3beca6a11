/** The quorum sizes of a new group: an omitted one follows from the other, also after later changes of members. */
import { expect, test } from "vitest";
import { agentId } from "../core/ids.ts";
import { quorumOf } from "../core/quorum.ts";
import { foundersOf, type QuorumOptions } from "./group-options.ts";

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
