/**
 * Handles snapshots as a driver does: takes them, keeps their files for as long as the contract asks, sends them to peers,
 * and restores states from them. A snapshot consists of all entries up to its index.
 */
import { assert, present, type AgentId, type LogIndex, type Snapshot } from "../../core/index.ts";
import type { TestCluster } from "./test-cluster.ts";
import { digestOf, type Entry, type SnapshotFile, type TestAgent } from "./test-agent.ts";

/** A snapshot in transfer to a peer. */
export interface Shipment {
  readonly from: AgentId;
  readonly to: AgentId;
  readonly file: SnapshotFile;
}

export class TestSnapshots {
  readonly #cluster: TestCluster;
  /** Whether transfers start and end by themselves when the cluster settles. */
  flow = true;
  /** Transfers, oldest first. */
  underWay: Shipment[] = [];

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  // ── taking ──

  /** A snapshot of this agent's current state. */
  freeze(agent: TestAgent): SnapshotFile {
    return this.fileOf(agent.committed, agent.core.anchor());
  }

  fileOf(entries: readonly Entry[], anchor: Uint8Array): SnapshotFile {
    const index = entries.length as LogIndex;
    const snapshot = { index, digest: digestOf(entries), byteLength: 100, anchor };
    return { snapshot, entries: [...entries] };
  }

  /** Makes a snapshot durable, and reports it to the core. */
  store(agent: TestAgent, file: SnapshotFile): void {
    const { snapshot } = file;
    // The driver would neither keep it nor report it.
    if (snapshot.index > agent.core.status().base) agent.files.set(snapshot.index, file);
    this.#cluster.step(agent, (core, out) => core.snapshotTaken(snapshot, this.#cluster.now, out));
  }

  /** Takes and stores one at once. */
  take(agent: TestAgent): void {
    this.store(agent, this.freeze(agent));
  }

  // ── sending ──

  /** Starts the oldest requested transfer. Fails if the file is gone. */
  ship(agent: TestAgent): void {
    const asked = agent.running ? agent.transfers.shift() : undefined;
    if (asked === undefined) return;
    const file = agent.files.get(asked.index);
    if (file === undefined) this.report(agent, asked.to, asked.index, "failed");
    else this.underWay.push({ from: agent.id, to: asked.to, file });
  }

  /** Ends a transfer, and reports it to both cores. */
  land(shipment: Shipment | undefined = this.underWay[0]): void {
    if (shipment === undefined) return;
    this.underWay = this.underWay.filter((other) => other !== shipment);
    const { from, to, file } = shipment;
    const cluster = this.#cluster;
    const receiver = cluster.find(to);
    const passes = receiver.running && !cluster.cut.has(`${from}>${to}`);
    if (passes) this.arrive(receiver, from, file);
    this.report(cluster.find(from), to, file.snapshot.index, passes ? "stored" : "failed");
  }

  /** Delivers a snapshot, perhaps for the second time. */
  arrive(agent: TestAgent, from: AgentId, file: SnapshotFile): void {
    const { snapshot } = file;
    if (!agent.files.has(snapshot.index)) agent.files.set(snapshot.index, file);
    this.#cluster.step(agent, (core, out) => core.snapshotArrived(from, snapshot, this.#cluster.now, out));
  }

  report(agent: TestAgent, to: AgentId, index: LogIndex, outcome: "stored" | "failed"): void {
    if (!agent.running) return;
    this.#cluster.step(agent, (core, out) => core.snapshotSent(to, index, outcome, this.#cluster.now, out));
  }

  // ── restoring ──

  /** Replaces the state by the snapshot that the core asked for. */
  restore(agent: TestAgent): void {
    const snapshot = agent.running ? agent.restoring : undefined;
    if (snapshot === undefined) return;
    agent.restoring = undefined;
    this.become(agent, snapshot);
    const { index } = snapshot;
    this.#cluster.step(agent, (core, out) => core.applied(index, undefined, this.#cluster.now, out));
  }

  become(agent: TestAgent, { index, digest }: Snapshot): void {
    const file = present(agent.files.get(index), "the snapshot that a state starts from is on the disk");
    agent.committed = [...file.entries];
    agent.applied = index;
    assert(
      String(digestOf(file.entries)) === String(digest),
      "a base names the snapshot that is on the disk",
    );
  }

  /** Removes every file that the contract allows to remove. */
  removeFiles(agent: TestAgent): void {
    if (agent.down || agent.durable < agent.records.length) return;
    const kept = new Set<number>([agent.core.status().base]);
    for (const { index } of agent.transfers) kept.add(index);
    for (const { from, file } of this.underWay) if (from === agent.id) kept.add(file.snapshot.index);
    for (const index of agent.files.keys()) if (!kept.has(index)) agent.files.delete(index);
  }
}
