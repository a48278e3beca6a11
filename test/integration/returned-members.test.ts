/**
 * Goal: a member that lost its disk, was removed and added again with a new key works with all others, even with one that was away all the time;
 * and no other agent is accepted under its name. Method: real agents and sockets in this process; one is closed before the removal and
 * started after the return.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../../src/agent/agent.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import { connect, map } from "../../src/index.ts";
import { mapMachine } from "../../src/state/index.ts";
import { freePort, Notes, temporaryFolder, until } from "../support/runtime.ts";

// With three, no member could be removed while another one is away.
const ids = ["agent_1", "agent_2", "agent_3", "agent_4"] as const;
type Id = (typeof ids)[number];

class Cluster {
  readonly #parent = temporaryFolder();
  readonly #id = newClusterId();
  readonly #addresses = new Map<Id, string>();
  readonly #running = new Map<Id, AgentRuntime>();
  readonly notes = new Notes();

  async start(): Promise<this> {
    for (const id of ids) this.#addresses.set(id, `127.0.0.1:${await freePort()}`);
    for (const id of ids) this.makeFolder(id);
    for (const id of ids) await this.run(id);
    return this;
  }

  agent(id: Id): AgentRuntime {
    const agent = this.#running.get(id);
    if (agent === undefined) throw new Error(`${id} does not run`);
    return agent;
  }

  makeFolder(id: Id): void {
    rmSync(join(this.#parent, id), { recursive: true, force: true });
    createDataFolder(join(this.#parent, id), { agent: id, cluster: this.#id });
  }

  async run(id: Id, joining = false): Promise<void> {
    const main = { name: "main", mechanism: "raft", members: ids, joining, machines: { map: mapMachine() } };
    const agent = await AgentRuntime.start({
      id,
      dataDir: join(this.#parent, id),
      listen: this.addressOf(id),
      peers: ids.map((peer) => ({ id: peer, address: this.addressOf(peer) })),
      // Keeps hardly any log, so that a member that was away needs a snapshot; and long election timeouts prevent elections on a busy machine.
      groups: [{ ...main, snapshotLogBytes: 4096, logHeldBytes: 4096, electionTimeoutMs: [800, 1600] }],
      logger: this.notes,
    });
    this.#running.set(id, agent);
    onTestFinished(async () => agent.close());
  }

  addressOf(id: Id): string {
    return this.#addresses.get(id) ?? "";
  }

  async client() {
    const host = await connect({ agents: [...this.#addresses.values()], timeoutMs: 10_000 });
    onTestFinished(async () => host.close());
    return host.group("main", { mechanism: "raft", state: { map: map<string>() } });
  }

  /** Removes the agent, and adds it again with a new folder. */
  async replaceDisk(id: Id): Promise<void> {
    const group = await this.client();
    await group.changeMembers({ [id]: "removed" });
    await this.agent(id).close();
    this.makeFolder(id);
    await this.run(id, true);
    await group.changeMembers(
      { [id]: "voter" },
      { addresses: { [id]: this.addressOf(id) }, timeoutMs: 20_000 },
    );
  }

  isLinked(one: Id, other: Id): boolean {
    return this.agent(one).links.some(({ id, up }) => id === other && up);
  }
}

describe("a member that has come back with a new disk", { timeout: 60_000 }, () => {
  test("is known to a member that was away from before the removal, and that caught up with a snapshot", async () => {
    const cluster = await new Cluster().start();
    const group = await cluster.client();
    await group.state.map.put("k", "before");
    await cluster.agent("agent_3").close();
    await cluster.replaceDisk("agent_2");
    await group.transferLeadership("agent_1");
    for (let at = 0; at < 40; at++) await group.state.map.put("k", "x".repeat(1000));

    await cluster.run("agent_3");
    await until(() => cluster.isLinked("agent_3", "agent_2"), "the two talk to each other");
    expect(cluster.notes.count("gets the snapshot")).toBeGreaterThan(0);

    // Its disk is lost again, and this time nothing has been decided since.
    await cluster.agent("agent_2").close();
    cluster.makeFolder("agent_2");
    cluster.notes.lines.length = 0;
    await cluster.run("agent_2", true);
    await until(() => cluster.notes.count("agent_2 has another key than before") >= 2, "both refuse it");
    expect(cluster.isLinked("agent_3", "agent_2")).toBe(false);
  });

  test("is known to a member that was away, even if the returned one leads and so no other leader can announce its key", async () => {
    const cluster = await new Cluster().start();
    const group = await cluster.client();
    await group.state.map.put("k", "before");
    await cluster.agent("agent_3").close();
    await cluster.replaceDisk("agent_2");
    await group.transferLeadership("agent_2");
    await cluster.run("agent_3");
    await until(() => cluster.isLinked("agent_3", "agent_2"), "the two talk to each other", 20_000);
    expect(cluster.agent("agent_2").hub("main")?.status()?.role).toBe("leader");
    const applied = (): number => cluster.agent("agent_3").hub("main")?.status()?.applied ?? 0;
    const index = await group.state.map.put("k", "after");
    await until(() => applied() >= index, "it has caught up");
  });

  test("can take in a newcomer as the leader, even if its snapshot has its former key", async () => {
    const cluster = await new Cluster().start();
    const group = await cluster.client();
    await cluster.replaceDisk("agent_2");
    for (const key of ["k", "l", "m"]) await group.state.map.put(key, "x".repeat(20_000));
    await cluster.replaceDisk("agent_2");
    await group.transferLeadership("agent_2");
    await cluster.replaceDisk("agent_3");
    expect(cluster.isLinked("agent_3", "agent_2")).toBe(true);
  });
});
