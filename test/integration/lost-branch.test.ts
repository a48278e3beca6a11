/**
 * Goal: restoring an old copy of a data folder loses decisions. A member that still has them keeps them and reports this, and its data can be
 * saved. Method: real agents and sockets in this process; their folders are copied and restored while they are closed.
 */
import { cpSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../../src/agent/agent.ts";
import { backUp } from "../../src/client/back-up.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import { connect, map } from "../../src/index.ts";
import type { GroupStatus } from "../../src/net/gateway.ts";
import { mapMachine } from "../../src/state/index.ts";
import { failure, freePort, Notes, temporaryFolder, until } from "../support/runtime.ts";

const ids = ["agent_1", "agent_2", "agent_3"] as const;
type Id = (typeof ids)[number];

class Cluster {
  readonly folder = temporaryFolder();
  readonly notes = new Notes();
  readonly #id = newClusterId();
  readonly #addresses = new Map<Id, string>();
  readonly #running = new Map<Id, AgentRuntime>();

  #timing = {};

  async prepare(timing: { electionTimeoutMs?: [number, number] } = {}): Promise<this> {
    this.#timing = timing;
    for (const id of ids) {
      this.#addresses.set(id, `127.0.0.1:${await freePort()}`);
      createDataFolder(join(this.folder, id), { agent: id, cluster: this.#id });
    }
    return this;
  }

  addressOf(id: Id): string {
    return this.#addresses.get(id) ?? "";
  }

  async run(...those: readonly Id[]): Promise<void> {
    for (const id of those) {
      const agent = await AgentRuntime.start({
        id,
        dataDir: join(this.folder, id),
        listen: this.addressOf(id),
        peers: ids.map((peer) => ({ id: peer, address: this.addressOf(peer) })),
        groups: [
          { name: "main", mechanism: "raft", members: ids, machines: { map: mapMachine() }, ...this.#timing },
        ],
        logger: this.notes,
      });
      this.#running.set(id, agent);
      onTestFinished(async () => agent.close());
    }
  }

  async close(...those: readonly Id[]): Promise<void> {
    for (const id of those) await this.#running.get(id)?.close();
  }

  statusAt(id: Id): GroupStatus | undefined {
    return this.#running.get(id)?.hub("main")?.status();
  }

  /** Writes the keys, with a client that knows only that agent's address. */
  async put(through: Id, ...keys: readonly string[]): Promise<void> {
    const host = await connect({ agents: [this.addressOf(through)], timeoutMs: 10_000 });
    const group = host.group("main", { mechanism: "raft", state: { map: map<string>() } });
    for (const key of keys) await group.state.map.put(key, "x");
    await host.close();
  }
}

test(
  "a member with decisions that the others lost stays stopped across restarts and can be backed up; the others go on",
  { timeout: 60_000 },
  async () => {
    const cluster = await new Cluster().prepare();
    const at = (name: string): string => join(cluster.folder, name);
    await cluster.run("agent_1", "agent_2", "agent_3");
    await cluster.put("agent_1", "first");
    await cluster.close("agent_1", "agent_2", "agent_3");
    cpSync(at("agent_1"), at("copy"), { recursive: true });
    await cluster.run("agent_1", "agent_3");
    await cluster.put("agent_1", "a", "b", "c", "d", "e");
    await cluster.close("agent_1", "agent_3");
    renameSync(at("agent_1"), at("newer"));
    renameSync(at("copy"), at("agent_1"));
    // In later terms than the third agent knows: otherwise that one could become leader, and these two would learn of its entries.
    for (let round = 0; round < 3; round++) {
      await cluster.close("agent_1", "agent_2");
      await cluster.run("agent_1", "agent_2");
      await cluster.put("agent_1", "other");
    }
    await cluster.run("agent_3");
    await until(() => cluster.statusAt("agent_3")?.contradiction !== undefined, "agent_3 finds out");
    await cluster.put("agent_3", "more");

    const path = at("saved.snapshot");
    const from = { agents: [cluster.addressOf("agent_3")], group: "main", at: "local" } as const;
    const { signal } = new AbortController();
    const machines = { map: mapMachine() };
    const watched = { timeoutMs: 10_000, signal, onProgress: () => {} };
    const saved = await backUp({ path, existing: "keep", machines, ...from, ...watched });
    expect(saved.snapshot.index).toBeGreaterThanOrEqual(6);

    await cluster.close("agent_3");
    await cluster.run("agent_3");
    expect(cluster.statusAt("agent_3")?.contradiction).toBeDefined();
    const pinned = await connect({ agents: [cluster.addressOf("agent_3")], pin: true });
    onTestFinished(async () => pinned.close());
    const group = pinned.group("main", { mechanism: "raft", state: { map: map<string>() } });
    const error = await failure(async () => group.state.map.get("a", { timeoutMs: 300 }));
    expect(error.code).toBe("DIVERGED");
  },
);

test(
  "R5: a member that was found to lack acknowledged entries starts again only with its latest folder",
  { timeout: 60_000 },
  async () => {
    // Only the leader knows what was acknowledged, so a slow machine must not cause an election.
    const cluster = await new Cluster().prepare({ electionTimeoutMs: [1500, 2500] });
    const at = (name: string): string => join(cluster.folder, name);
    await cluster.run(...ids);
    await cluster.put("agent_1", "first");
    await cluster.close("agent_3");
    cpSync(at("agent_3"), at("copy"), { recursive: true });
    await cluster.put("agent_1", "second");
    await cluster.run("agent_3");
    await cluster.put("agent_1", "third");
    const leader = () =>
      [cluster.statusAt("agent_1"), cluster.statusAt("agent_2")].find((one) => one?.role === "leader");
    await until(
      () => leader()?.peers.every(({ matched }) => matched === leader()?.last) === true,
      "all have all",
    );
    await cluster.close("agent_3");
    renameSync(at("agent_3"), at("newer"));
    renameSync(at("copy"), at("agent_3"));
    await cluster.run("agent_3");
    await until(() => cluster.statusAt("agent_3") === undefined, "agent_3 finds out");

    // A new leader does not know what it had acknowledged.
    await cluster.close(...ids);
    await expect(cluster.run("agent_3")).rejects.toMatchObject({ code: "DATA_CORRUPT" });
    renameSync(at("agent_3"), at("copy"));
    renameSync(at("newer"), at("agent_3"));
    await cluster.run("agent_3");
    expect(cluster.statusAt("agent_3")).toBeDefined();
  },
);
