/** Groups whose logs are limited to a few entries. */
import { agentId, type AgentId, type LogIndex, type Term } from "../../core/index.ts";
import { encodeAnchor } from "../fields.ts";
import type { BaseRecord } from "../messages.ts";
import { is, TestCluster, type ClusterOptions, texts, type TestAgent } from "./test-cluster.ts";
import type { SnapshotFile } from "./test-agent.ts";

export const a1: AgentId = agentId("a1");

export function index(value: number): LogIndex {
  return value as LogIndex;
}

/** After a probe, a leader first loads one entry for the peer to compare (R99). This loads it, and drops the message. */
export function skipComparison(cluster: TestCluster, leader: TestAgent): void {
  cluster.load(leader);
  cluster.take(is("append"));
}

/** An entry with a command of one letter has 57 bytes. */
const smallLog = {
  appendBytesMax: 120,
  logTailBytesMax: 150,
  logKeptBytesMax: 1,
  logHeldBytesMax: 100_000,
} as const;

export function started(options: ClusterOptions = {}): TestCluster {
  return new TestCluster({ ...options, limits: { ...smallLog, ...options.limits } }).start();
}

/** Proposes each letter at agent 1 and replicates it to all. */
export function decide(cluster: TestCluster, letters: string): void {
  for (const letter of letters) {
    cluster.propose(cluster.agent(1), letter);
    cluster.settle();
  }
}

/** The letters in an agent's state. */
export function said(agent: TestAgent): string {
  return texts(agent.committed).join("");
}

export interface Story {
  readonly cluster: TestCluster;
  readonly leader: TestAgent;
  readonly left: TestAgent;
}

/** Agent 1 leads. Agent 3 is cut off and lacks entries 2 to 7. */
export function leftBehind(options: ClusterOptions = {}): Story {
  const cluster = started(options);
  const left = cluster.agent(3);
  cluster.isolate(left);
  decide(cluster, "abcdef");
  return { cluster, leader: cluster.agent(1), left };
}

/** The same, but agent 3 needs a snapshot. It is reachable again, and nothing is in flight to it. */
export function snapshotFor(options: ClusterOptions = {}): Story & { readonly file: SnapshotFile } {
  const story = leftBehind(options);
  const file = story.cluster.snapshots.freeze(story.leader);
  story.cluster.wire = [];
  story.cluster.heal();
  return { ...story, file };
}

export function anchorOf({ members }: TestCluster, term: number): Uint8Array {
  return encodeAnchor({ term: term as Term, time: 0, members });
}

/** `file` as it would be if its entries had that term. */
export function asOfTerm(cluster: TestCluster, { entries }: SnapshotFile, term: number): SnapshotFile {
  const others = entries.map(({ text }) => ({ term, text }));
  return cluster.snapshots.fileOf(others, anchorOf(cluster, term));
}

export function baseOf(
  given: Pick<BaseRecord, "members" | "hardState"> & { index: number; term: number; time?: number },
): BaseRecord {
  const snapshot = { digest: new Uint8Array(4), byteLength: 7 };
  return { kind: "base", snapshot, time: 0, ...given, index: index(given.index), term: given.term as Term };
}

export function modeOf(leader: TestAgent, { id }: TestAgent): string | undefined {
  return leader.core.status().peers.find((peer) => peer.id === id)?.mode;
}
