/** Groups of three members in the test's process. */
import type { Group, Log } from "../faces/types.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus, type ConsensusOptions } from "./create-consensus.ts";

const opened = new Set<Group>();

/** For `afterEach`. */
export async function closeAll(): Promise<void> {
  const closing = [...opened].map((group) => group.close());
  opened.clear();
  await Promise.all(closing);
}

/** A group of members a, b, c in a network of its own, closed after the test. */
export function abc(network: MemoryNetwork = new MemoryNetwork(), options: ConsensusOptions = {}): Log {
  return keep(createConsensus("raft", "a", ["b", "c"], { network, ...options }) as Log);
}

export function keep<G extends Group>(group: G): G {
  opened.add(group);
  return group;
}

/** The leader, once there is one. */
export async function leaderOf(group: Log): Promise<Log> {
  await group.ready();
  for await (const { leader } of group.watch()) if (leader !== undefined) return keep(group.peer(leader));
  throw new Error("the watch ended");
}
