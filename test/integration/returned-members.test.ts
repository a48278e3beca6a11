/**
 * Goal: a member that lost its disk, was removed and added again with a new key works with all others, even with one that was away all the time;
 * and no other agent is accepted under its name. Method: real agents and sockets in this process; one is closed before the removal and
 * started after the return.
 */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { AgentRuntime } from "../../src/agent/agent.ts";
import { GroupOrders } from "../../src/agent/group-orders.ts";
import { agentId } from "../../src/core/ids.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import type { Part } from "../../src/files/repairs-file.ts";
import { connect, map } from "../../src/index.ts";
import { takesPart } from "../../src/net/gateway.ts";
import { TcpNetwork } from "../../src/net/tcp-network.ts";
import { mapMachine } from "../../src/state/index.ts";
import { rot } from "../support/rot.ts";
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

  folderOf(id: Id): string {
    return join(this.#parent, id);
  }

  makeFolder(id: Id): void {
    rmSync(this.folderOf(id), { recursive: true, force: true });
    createDataFolder(this.folderOf(id), { agent: id, cluster: this.#id });
  }

  async run(id: Id, joining = false): Promise<void> {
    this.#running.set(id, await this.runAt(id, this.folderOf(id), this.addressOf(id), joining));
  }

  async runAt(id: Id, dataDir: string, listen: string, joining = false): Promise<AgentRuntime> {
    const main = { name: "main", mechanism: "raft", members: ids, joining, machines: { map: mapMachine() } };
    const agent = await AgentRuntime.start({
      id,
      dataDir,
      listen,
      peers: ids.map((peer) => ({ id: peer, address: this.addressOf(peer) })),
      // Keeps hardly any log, so that a member that was away needs a snapshot; and long election timeouts prevent elections on a busy machine.
      groups: [{ ...main, snapshotLogBytes: 4096, logHeldBytes: 4096, electionTimeoutMs: [800, 1600] }],
      logger: this.notes,
    });
    onTestFinished(async () => agent.close());
    return agent;
  }

  /** Lets the agent store some entries, stops it, and damages its journal. */
  async damage(id: Id): Promise<void> {
    const group = await this.client();
    for (let at = 0; at < 8; at++) {
      const index = await group.state.map.put("k", "before");
      await until(() => this.agent(id).hub("main")!.appliedIndex >= index, "it has the entry");
    }
    await this.agent(id).close();
    rot(join(this.folderOf(id), "journal"));
  }

  /** Resolves to the first of these texts that an agent logs. */
  async firstOf(...texts: string[]): Promise<string> {
    const logged = (): string | undefined => texts.find((text) => this.notes.count(text) > 0);
    await until(() => logged() !== undefined, texts.join(", or "), 30_000);
    return logged()!;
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

  /** Starts a change of members, and does not follow it. */
  async plan(leader: Id, parts: Partial<Record<Id, Part>>): Promise<void> {
    const steps = Object.entries(parts).map(([id, kind]) => ({ id: agentId(id), kind }));
    const gateway = this.agent(leader).gateway("main");
    const order = async () =>
      new Promise((done) => void gateway.order({ kind: "members", change: { steps } }, done));
    await expect.poll(order).toEqual({ kind: "accepted" });
  }

  /** Once the leader has appended the entry that adds this learner, drops its messages until it has given two reports. */
  delayAddition(leader: Id, learner: Id): void {
    const agent = this.agent(leader);
    const report = agent.report.bind(agent);
    // oxlint-disable-next-line typescript/unbound-method -- we call it on each network
    const { send } = TcpNetwork.prototype;
    let reports = 0;
    const isHeld = (): boolean =>
      reports < 2 && agent.hub("main")?.status()?.learners.includes(learner) === true;
    const spies = [
      vi.spyOn(agent, "report").mockImplementation((hub) => {
        if (hub === undefined && isHeld()) reports++;
        return report(hub);
      }),
      vi.spyOn(TcpNetwork.prototype, "send").mockImplementation(function (this: TcpNetwork, ...message) {
        if (this.options.self !== leader || !isHeld()) send.apply(this, message);
      }),
    ];
    onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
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

describe("the repair of a damaged journal", { timeout: 60_000 }, () => {
  const [emptied, repaired] = ["rejoins with an empty log", "repaired; this agent"];
  const replaced = "the group has another agent_2";

  test.each(["agent_1", "agent_2"] as const)(
    "R106: an old folder leaves its successor in the group, while %s leads",
    async (leader) => {
      const cluster = await new Cluster().start();
      await cluster.damage("agent_2");
      const old = join(temporaryFolder(), "old");
      cpSync(cluster.folderOf("agent_2"), old, { recursive: true });
      await cluster.replaceDisk("agent_2");
      await (await cluster.client()).transferLeadership(leader);

      await cluster.runAt("agent_2", old, "127.0.0.1:0");
      expect(await cluster.firstOf(emptied, replaced)).toBe(replaced);
      expect(cluster.agent(leader).hub("main")!.status()!.members).toContain("agent_2");
    },
  );

  test("R106: an interrupted repair does not take over the address of a successor", async () => {
    const cluster = await new Cluster().start();
    await cluster.replaceDisk("agent_2");
    const old = join(temporaryFolder(), "old");
    createDataFolder(old, { agent: "agent_2", cluster: cluster.agent("agent_1").cluster });
    writeFileSync(join(old, "repairs.json"), JSON.stringify({ main: "voter" }));
    await cluster.runAt("agent_2", old, "127.0.0.1:0", true);
    expect(await cluster.firstOf(repaired, replaced)).toBe(replaced);
  });

  test("an interrupted repair goes on, although another folder has used its free name", async () => {
    const cluster = await new Cluster().start();
    const group = await cluster.client();
    await group.transferLeadership("agent_3");
    await group.changeMembers({ agent_2: "removed" });
    await cluster.agent("agent_2").close();
    cluster.makeFolder("agent_2");
    await cluster.run("agent_2", true);
    await until(() => cluster.isLinked("agent_3", "agent_2"), "the leader has met the other folder");
    await cluster.agent("agent_2").close();
    cluster.makeFolder("agent_2");
    writeFileSync(join(cluster.folderOf("agent_2"), "repairs.json"), JSON.stringify({ main: "voter" }));
    // Until the new entry is committed, the leader reports the other folder's key.
    cluster.delayAddition("agent_3", "agent_2");
    await cluster.run("agent_2", true);
    expect(await cluster.firstOf(repaired, replaced)).toBe(repaired);
  });

  // A new leader sends that log if it does not know yet that the removal is committed.
  test("an interrupted repair goes on, although the agent has got the log up to its removal", async () => {
    const cluster = await new Cluster().start();
    const group = await cluster.client();
    await group.transferLeadership("agent_1");
    await group.changeMembers({ agent_2: "removed" });
    const removed = cluster.agent("agent_2").hub("main")!;
    await until(() => !takesPart(removed.status()!), "its log has the removal");
    await cluster.agent("agent_2").close();
    writeFileSync(join(cluster.folderOf("agent_2"), "repairs.json"), JSON.stringify({ main: "voter" }));
    await cluster.run("agent_2");
    expect(await cluster.firstOf(repaired)).toBe(repaired);
    await expect.poll(() => cluster.agent("agent_2").hub("main")!.status()!.members).toContain("agent_2");
  });

  test("gives a voter its vote back, although a plan to replace it was waiting when the repair began", async () => {
    const cluster = await new Cluster().start();
    const group = await cluster.client();
    await group.transferLeadership("agent_1");
    await group.changeMembers({ agent_4: "learner" });
    await cluster.agent("agent_4").close();
    await cluster.damage("agent_2");
    // agent_4 is away, so this plan waits.
    await cluster.plan("agent_1", { agent_2: "removed", agent_4: "voter" });
    const orders = vi.spyOn(GroupOrders.prototype, "give");
    onTestFinished(() => orders.mockRestore());
    await cluster.run("agent_2");
    await until(() => orders.mock.calls.length > 0, "it has asked to be removed");
    await cluster.plan("agent_1", { agent_2: "voter", agent_4: "learner" });
    const [votes, staysOut] = [`${repaired} votes again`, `${repaired} was no member`];
    expect(await cluster.firstOf(votes, staysOut)).toBe(votes);
  });

  test("R106: an agent keeps its journal if the leader is of a second history", async () => {
    const cluster = await new Cluster().start();
    const others = ids.filter((id) => id !== "agent_2");
    await until(() => others.every((id) => cluster.isLinked("agent_2", id)), "it has met all founders");
    await cluster.damage("agent_2");
    await Promise.all(others.map(async (id) => cluster.agent(id).close()));
    for (const id of others) cluster.makeFolder(id);
    for (const id of ids) await cluster.run(id);
    const waits = "that leads has another data folder";
    expect(await cluster.firstOf(emptied, waits)).toBe(waits);
  });

  test("goes on once it has learnt that the leader was replaced meanwhile", async () => {
    const cluster = await new Cluster().start();
    await until(() => cluster.isLinked("agent_3", "agent_2"), "the two have met");
    await cluster.damage("agent_3");
    await cluster.replaceDisk("agent_2");
    await (await cluster.client()).transferLeadership("agent_2");
    await cluster.run("agent_3");
    expect(await cluster.firstOf(repaired)).toBe(repaired);
  });
});
