/** How a client finds the leader. The agents have real sockets and fake groups. */
import { connect, createServer } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { FakeAgent, fakeCluster, testCluster } from "../../test/support/fake-agent.ts";
import { freePort, pause, until } from "../../test/support/runtime.ts";
import { notDone } from "../core/errors.ts";
import { agentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { Connection } from "../net/connection.ts";
import { deniedError } from "../net/gateway.ts";
import { speedUpTimers } from "../net/test-timers.ts";
import { deniedStart } from "../state/access.ts";
import { ClientLink, overdueLinksMax } from "./client-link.ts";
import { ClientPool } from "./client-pool.ts";
import { command, client, listen, leads, silentServer } from "./test-gateways.ts";

/** A client at the leader, agent 1, through a proxy that can drop all traffic. It knows the address of agent 2. */
async function behindProxy() {
  const { agents, groups } = await fakeCluster(2);
  leads(groups, 0);
  const proxy = { isStuck: false, dialled: 0 };
  const middle = createServer((near) => {
    proxy.dialled += 1;
    const far = connect(agents[0]!.port, "127.0.0.1");
    near.on("data", (bytes) => proxy.isStuck || far.write(bytes));
    far.on("data", (bytes) => proxy.isStuck || near.write(bytes));
    for (const socket of [near, far]) socket.on("error", () => {});
    onTestFinished(() => {
      near.destroy();
      far.destroy();
    });
  });
  onTestFinished(() => void middle.close());
  const port = await freePort();
  await new Promise<void>((resolve) => middle.listen(port, "127.0.0.1", resolve));
  for (const agent of agents) agent.agents = [{ id: agents[1]!.id, address: agents[1]!.address }];
  const { gateway, log } = client({ agents: [`127.0.0.1:${port}`] });
  await until(() => log.includes("interrupted"), "it is there");
  log.splice(0);
  return { groups, gateway, log, proxy };
}

/** Links ping often, and no silence closes them. */
function neverGiveUpLinks(): void {
  const keepAlive: Connection["keepAlive"] = Reflect.get(Connection.prototype, "keepAlive");
  const spy = vi.spyOn(Connection.prototype, "keepAlive").mockImplementation(function (this: Connection) {
    keepAlive.call(this, 20, Number.POSITIVE_INFINITY);
  });
  onTestFinished(() => spy.mockRestore());
}

/** Links send no pings, so only the test makes them overdue. */
function neverPing(): void {
  const spy = vi.spyOn(Connection.prototype, "keepAlive").mockReturnValue();
  onTestFinished(() => spy.mockRestore());
}

/** A client at the leader, agent 1, whose pong is overdue. `others` are its further addresses. */
async function overdue(...others: string[]) {
  neverPing();
  const use = vi.spyOn(ClientLink.prototype, "use");
  onTestFinished(() => use.mockRestore());
  const { agents, groups } = await fakeCluster(2);
  leads(groups, 0);
  const { pool, gateway, log } = client({ agents: [agents[0]!.address, ...others] });
  await until(() => log.includes("interrupted"), "it is there");
  log.splice(0);
  const link = use.mock.contexts[0] as ClientLink;
  link.overdueChanged(true);
  return { groups, pool, gateway, log, link };
}

/** An agent of another cluster, which leads it in term 5. */
async function stranger() {
  const watch = vi.spyOn(ClientPool.prototype, "watch");
  onTestFinished(() => watch.mockRestore());
  const agent = await new FakeAgent("agent_2", await freePort(), {}, new Uint8Array(16).fill(9)).start();
  agent.host().lead("leader", "agent_2", 5);
  const wasLeft = (): boolean => agent.notes.count("another cluster") > 0;
  const visits = (): number => watch.mock.calls.filter(([target]) => target === agent.address).length;
  return { agent, address: agent.address, guard: agent.guard, wasLeft, visits };
}

describe("another cluster at a given address", () => {
  test("neither teaches nor denies the client anything while a pong is overdue", async () => {
    const { address, guard, wasLeft } = await stranger();
    vi.spyOn(guard, "identify").mockReturnValue(
      deniedError(`${deniedStart}the token is unknown or revoked.`),
    );
    const { groups, gateway } = await overdue(address);
    await until(wasLeft, "it has been there");
    leads(groups, 1, 2);
    await until(() => gateway.status()?.self === "agent_2", "it goes to a new leader");
    expect(gateway.status()?.term).toBe(2);
  });

  test("is used only once no agent of the client's own cluster answers, with or without a leader", async () => {
    const { address, wasLeft } = await stranger();
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 0);
    const { pool, gateway } = client({ agents: [agents[0]!.address, address] });
    await until(() => gateway.agent === "agent_1", "it is at its own");
    for (const group of groups) group.lead("follower", undefined, 2);
    await until(wasLeft, "it has looked for a leader there");
    await agents[0]!.close();
    const second = pool.gateway("main");
    const terms = (): unknown[] =>
      [gateway, second].map((one) => one.agent === "agent_2" && one.status()?.term);
    await until(() => !terms().includes(false), "both have an agent");
    expect(terms()).toEqual([2, 2]);
    await agents[1]!.close();
    await expect.poll(terms).toEqual([5, 5]);
  });

  test("is used for a group that the client's own cluster does not host", async () => {
    const { address } = await stranger();
    const own = await new FakeAgent("agent_2", await freePort()).start();
    const { pool } = await ClientPool.connect({ agents: [own.address, address] });
    onTestFinished(() => pool.close());
    const gateway = pool.gateway("main");
    await until(() => gateway.status()?.term === 5, "it is there");
    // The client's other groups stay where they are.
    expect([pool.isForeign(testCluster), pool.addressOf("agent_2")]).toEqual([false, own.address]);
  });

  test("has its own reported addresses, so a group there fails over", async () => {
    const other = await new FakeAgent("agent_2", await freePort(), {}, new Uint8Array(16).fill(9)).start();
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 0);
    const { pool } = await ClientPool.connect({ agents: [other.address, agents[0]!.address] });
    onTestFinished(() => pool.close());
    const gateway = pool.gateway("main");
    await until(() => gateway.agent === "agent_1", "it has found the group");
    await agents[0]!.close();
    await until(() => gateway.agent === "agent_2", "it goes on at a reported address");
  });

  test("is not used because the client's own agent was silent for a moment", async () => {
    speedUpTimers();
    const { address, visits } = await stranger();
    const silent = await silentServer();
    const { pool, gateway } = client({ agents: [silent.address, address] });
    pool.adopt(testCluster);
    await until(() => visits() > 1, "it has been there in two rounds");
    await until(() => silent.dials > 2 || gateway.agent !== undefined, "it has decided");
    expect(gateway.agent).toBeUndefined();
  });

  test("is not used because the client's own agent has too many clients", async () => {
    const { address, visits } = await stranger();
    const { agents } = await fakeCluster(1);
    const full = notDone("OVERLOADED", "It is full.", "Wait.");
    vi.spyOn(agents[0]!.guard, "identify").mockReturnValue(full);
    const { pool, gateway } = client({ agents: [agents[0]!.address, address], retryMsMax: 1 });
    pool.adopt(testCluster);
    pool.fleet().ask({ kind: "fleet" }, () => {});
    await until(() => visits() > 6 || pool.isForeign(testCluster), "it has decided");
    expect([gateway.agent, pool.isForeign(testCluster)]).toEqual([undefined, false]);
  });

  test("takes over one group, and the others still fail over in their own cluster", async () => {
    const { agent, address } = await stranger();
    const { agents } = await fakeCluster(2);
    for (const host of [agent, agents[0]!]) host.host("small");
    const { pool, gateway } = client({ agents: [agents[0]!.address, address] });
    const small = pool.gateway("small");
    await until(() => gateway.agent === "agent_1" && small.agent === "agent_1", "both are at their own");
    agents[0]!.hub("small").close();
    await until(() => small.agent === "agent_2", "one has moved");
    await agents[0]!.close();
    await until(() => gateway.agent === "agent_2", "the other one goes on");
    expect(gateway.cluster).not.toBe(small.cluster);
  });

  test("gets no order that a pinned client forwards to the leader of its group", async () => {
    const { agent, address } = await stranger();
    const { agents } = await fakeCluster(2);
    const [near, leader, foreign] = [agents[0]!.host("small"), agents[1]!.host("small"), agent.host("small")];
    const { pool } = client({ agents: [agents[0]!.address, address], pin: true });
    const gateway = pool.gateway("small");
    await until(() => gateway.agent === "agent_1", "it is at its own");
    pool.adopt(new Uint8Array(16).fill(9));
    await pool.find({ mayChange: false });
    gateway.order({ kind: "transfer", to: undefined }, () => {});
    await until(() => near.orders.length === 1, "it has asked its agent");
    near.orders[0]!.done({ kind: "notLeader", leader: agents[1]!.id });
    await until(() => leader.orders.length + foreign.orders.length === 1, "it has forwarded the order");
    expect(foreign.orders).toEqual([]);
  });

  test("is not asked for shared values while the client's own cluster answers", async () => {
    const { address } = await stranger();
    const { agents } = await fakeCluster(1);
    const pool = new ClientPool({ agents: [address, agents[0]!.address] });
    onTestFinished(() => pool.close());
    pool.learn({ agent: "agent_1", groups: [], agents: [] }, testCluster);
    expect((await pool.find({ mayChange: false })).target).toBe(agents[0]!.address);
  });
});

describe("finding the leader", () => {
  test("handles that open together share one request for the status", async () => {
    const { agents, groups } = await fakeCluster(1);
    const status = vi.spyOn(groups[0]!, "status");
    const { pool } = client({ agents: [agents[0]!.address] });
    const gateways = Array.from({ length: 100 }, () => pool.gateway("main"));
    await until(() => gateways.every(({ agent }) => agent === "agent_1"), "all have found the agent");
    expect(status).toHaveBeenCalledOnce();
  });

  test("it goes where the leader is, and follows it", async () => {
    const { agents, groups } = await fakeCluster(3);
    leads(groups, 2);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => gateway.agent === "agent_3", "it finds the leader");
    await until(() => agents[0]!.server.clientCount === 0, "it leaves the first agent");
    expect(gateway.status()?.leader).toBe("agent_3");
    leads(groups, 1, 2);
    await until(() => gateway.agent === "agent_2", "it follows");
    expect(log.filter((line) => line === "interrupted").length).toBeGreaterThanOrEqual(3);
    gateway.propose([command(5, 1)]);
    await until(() => groups[1]!.proposals.length === 1, "commands go to the leader");
  });

  test("it calls `others` for new addresses once its only known agent is gone", async () => {
    // The two agents don't know each other, as if the second had joined while this client was suspended.
    const [first, second] = (await Promise.all(
      ["agent_1", "agent_2"].map(async (id) => new FakeAgent(id, await freePort()).start()),
    )) as [FakeAgent, FakeAgent];
    for (const agent of [first, second]) agent.host();
    const there = [first.address];
    const { gateway, log } = client({ agents: [first.address], others: () => there });
    await until(() => log.includes("interrupted"), "the first is found");
    there.push(second.address);
    await first.close();
    await until(() => gateway.agent === "agent_2", "the second is found");
  });

  test("pinned to one agent it stays there, and is told when forwarded commands may be lost", async () => {
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 1);
    const { gateway, log } = client({ agents: [agents[0]!.address], pin: true });
    await until(() => log.includes("interrupted"), "an agent is found");
    await pause(50);
    expect(gateway.agent).toBe("agent_1");
    log.splice(0);
    leads(groups, 1, 2);
    await until(() => log.includes("interrupted"), "another term");
    expect(log).toEqual(["status agent_1 follower 2", "interrupted"]);
    log.splice(0);
    groups[0]!.lead("candidate", undefined, 3);
    await until(() => log.length > 0, "a mere change of role");
    expect(log).toEqual(["status agent_1 candidate 3"]);
  });

  test("a leader that can't be reached does not keep it from the agent that answers", async () => {
    const { agents, groups } = await fakeCluster(2);
    agents[0]!.agents = [
      { id: agents[0]!.id, address: agents[0]!.address },
      { id: agents[1]!.id, address: `127.0.0.1:${await freePort()}` },
    ];
    leads(groups, 1);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    gateway.propose([command(5, 1)]);
    await until(() => groups[0]!.proposals.length === 1, "the follower takes it");
    expect(gateway.agent).toBe("agent_1");
    expect(gateway.problem()).toBeUndefined();
  });

  test("it leaves an agent that has known no leader for a second for one that does, even right after connecting", async () => {
    speedUpTimers();
    const { agents, groups } = await fakeCluster(4);
    leads(groups, 0);
    const { gateway } = client({ agents: [agents[0]!.address] });
    await until(() => gateway.agent === "agent_1", "it finds the leader");
    // Agent 2 is down, and agent 3 is cut off like agent 1.
    await agents[1]!.close();
    groups[0]!.lead("candidate", undefined, 2);
    groups[2]!.lead("candidate", undefined, 2);
    groups[3]!.lead("leader", "agent_4", 2);
    const begun = client({ agents: [agents[0]!.address] });
    const held = listen(gateway);
    await until(() => gateway.agent === "agent_4" && begun.gateway.agent === "agent_4", "both go on");
    expect(held).toContain("interrupted");
    expect(held.filter((line) => line.startsWith("status agent_3"))).toEqual([]);
  });

  test("it leaves an agent without a leader even for one that is far away", async () => {
    speedUpTimers();
    const { agents, groups } = await fakeCluster(2);
    groups[0]!.lead("candidate", undefined, 2);
    groups[1]!.lead("leader", "agent_2", 2);
    const { pool, gateway } = client({ agents: [agents[0]!.address] });
    await until(() => gateway.agent === "agent_1", "it is at the near one");
    const watch = pool.watch.bind(pool);
    // TCP, TLS, hello and status take four round trips, here of 100 ms.
    vi.spyOn(pool, "watch").mockImplementation((target, watcher) => {
      const dialling = setTimeout(() => watch(target, watcher), 400);
      return () => clearTimeout(dialling);
    });
    await until(() => gateway.agent === "agent_2", "it has waited long enough");
  });

  test("if no agent knows a leader, it stays with its agent and keeps asking the others", async () => {
    speedUpTimers();
    const { agents, groups } = await fakeCluster(2);
    for (const group of groups) group.lead("follower", undefined, 2);
    let rounds = 0;
    const last = createServer((socket) => {
      rounds += 1;
      socket.on("error", () => {});
      socket.destroy();
    });
    onTestFinished(() => void last.close());
    const port = await freePort();
    await new Promise<void>((resolve) => last.listen(port, "127.0.0.1", resolve));
    const { gateway, log } = client({
      agents: [...agents.map(({ address }) => address), `127.0.0.1:${port}`],
    });
    await until(() => rounds === 2, "it has asked the others twice");
    expect(gateway.agent).toBe("agent_1");
    expect(log).toEqual(["status agent_1 follower 2", "interrupted"]);
    groups[1]!.lead("leader", "agent_2", 3);
    await until(() => gateway.agent === "agent_2", "it goes where there is a leader at last");
  });

  test("it fails over from an agent that stops answering", async () => {
    speedUpTimers();
    const { groups, gateway, proxy } = await behindProxy();
    proxy.isStuck = true;
    groups[1]!.lead("follower", undefined, 2);
    await until(() => gateway.agent === "agent_2", "it is given up for the other one");
    expect(proxy.dialled, "it goes to the one that it has watched").toBe(1);
  });

  test("it leaves a leader that hangs once the others have replaced it, without waiting for the link's timeout", async () => {
    neverGiveUpLinks();
    const { groups, gateway, log, proxy } = await behindProxy();
    const asked = vi.spyOn(groups[1]!, "status");
    proxy.isStuck = true;
    await until(() => asked.mock.calls.length > 0, "it watches the other one");
    leads(groups, 1, 2);
    await until(() => gateway.agent === "agent_2", "it goes to the new leader");
    // It did not move while the other one still named the old leader.
    expect(log[0]).toBe("status agent_2 leader 2");
  });

  test.each([
    ["a leader that has stepped down", 0, 300],
    ["a follower", 1, 1000],
  ])("it gives %s without a leader time for an election, and then asks the others", async (_, leader, ms) => {
    const { agents, groups } = await fakeCluster(2);
    neverPing();
    // The client can't follow agent 2.
    agents[0]!.agents = [];
    leads(groups, leader);
    const { pool, gateway, log } = client({ agents: agents.map(({ address }) => address) });
    await until(() => log.includes("interrupted"), "it is there");
    const watch = vi.spyOn(pool, "watch");
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    onTestFinished(() => void vi.useRealTimers());
    groups[0]!.lead("follower", undefined, 2);
    while (gateway.status()?.term !== 2) await new Promise(setImmediate);
    vi.advanceTimersByTime(ms - 1);
    expect(watch).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1);
    expect(watch).toHaveBeenCalledOnce();
  });

  test.each([
    ["names the same leader", "follower", "agent_1"],
    ["claims to lead in the same term", "leader", "agent_3"],
  ] as const)(
    "while a pong is overdue, it watches another agent, and stays if that %s",
    async (_, role, leader) => {
      const other = await new FakeAgent("agent_3", await freePort()).start();
      other.host().lead(role, leader, 1);
      const visits = vi.spyOn(other.guard, "identify");
      const { pool, gateway, log, link } = await overdue(other.address);
      await until(() => pool.addressOf("agent_3") !== undefined, "the other one has answered");
      link.overdueChanged(false);
      await until(() => other.server.clientCount === 0, "it has left the other one");
      expect([gateway.agent, log, visits.mock.calls.length]).toEqual(["agent_1", [], 1]);
    },
  );

  test.each([
    ["five round trips on a slow link", 600, 200, 1000],
    ["no longer after one slow answer", 0, 1000, 300],
    ["no longer after one slow handshake", 1000, 0, 300],
    ["at most half of a call's default time", 1000, 1000, 2500],
  ])("before it tries the next agent, it waits %s", async (_, openMs, statusMs, waitMs) => {
    neverPing();
    const { agents } = await fakeCluster(2);
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    onTestFinished(() => void vi.useRealTimers());
    const ask = vi.spyOn(ClientLink.prototype, "request");
    onTestFinished(() => ask.mockRestore());
    const connected = ClientPool.connect({ agents: [agents[0]!.address] });
    vi.advanceTimersByTime(openMs);
    while (ask.mock.calls.length === 0) await new Promise(setImmediate);
    vi.advanceTimersByTime(statusMs);
    const { pool } = await connected;
    onTestFinished(() => pool.close());
    const watch = vi.spyOn(pool, "watch").mockReturnValue(() => {});
    const gateway = pool.gateway("main");
    while (watch.mock.calls.length === 0) await new Promise(setImmediate);
    vi.advanceTimersByTime(waitMs - 1);
    expect(gateway.problem()).toBeUndefined();
    vi.advanceTimersByTime(1);
    expect(gateway.problem()?.message).toContain(`within ${waitMs} ms`);
  });

  test("while a pong is overdue, it skips another agent that is silent", async () => {
    const { groups, gateway } = await overdue((await silentServer()).address);
    groups[1]!.lead("leader", "agent_2", 2);
    await until(() => gateway.agent === "agent_2", "it goes to the new leader", limits.handshakeMsMax / 2);
  });

  test("only some links of a process count as overdue at a time, and one that closes makes room", async () => {
    neverPing();
    const use = vi.spyOn(ClientLink.prototype, "use");
    onTestFinished(() => use.mockRestore());
    const { agents } = await fakeCluster(1);
    for (let count = 0; count <= overdueLinksMax; count++) client({ agents: [agents[0]!.address] });
    await until(() => use.mock.contexts.length > overdueLinksMax, "all are there");
    const links = use.mock.contexts as ClientLink[];
    const [first, last] = [links[0]!, links.at(-1)!];
    for (const link of links) link.overdueChanged(true);
    expect([first.isOverdue, last.isOverdue]).toEqual([true, false]);
    first.close("the test says so");
    await until(() => !first.isOverdue, "it is closed");
    last.overdueChanged(true);
    expect(last.isOverdue).toBe(true);
  });

  test("it skips an agent that accepts connections but never answers, like a suspended process", async () => {
    const { agents } = await fakeCluster(1);
    const silent = await silentServer();
    const { gateway } = client({ agents: [silent.address, agents[0]!.address] });
    // Well before the handshake times out.
    await until(() => gateway.agent === "agent_1", "the other one is asked", limits.handshakeMsMax / 2);
  });

  test("it does not wait again for an agent that was silent when it connected", async () => {
    const { agents } = await fakeCluster(1);
    const silent = await silentServer();
    const { pool } = await ClientPool.connect({ agents: [silent.address, agents[0]!.address] });
    onTestFinished(() => pool.close());
    const watch = vi.spyOn(pool, "watch");
    const gateway = pool.gateway("main");
    await until(() => gateway.agent === "agent_1", "it is there");
    expect(watch.mock.calls[0]![0]).toBe(agents[0]!.address);
  });

  test("connecting finds an agent that comes back while another one hangs", async () => {
    const port = await freePort();
    const silent = await silentServer();
    const pool = new ClientPool({ agents: [`127.0.0.1:${port}`, silent.address] });
    onTestFinished(() => pool.close());
    const found = pool.find();
    await until(() => silent.dials > 0, "the first has failed");
    await new FakeAgent("agent_1", port).start();
    expect((await found).target).toBe(`127.0.0.1:${port}`);
  });

  test("it skips a silent leader once the agent that named it is gone", async () => {
    const { agents, groups } = await fakeCluster(2);
    const silent = await silentServer();
    agents[0]!.agents = [...agents[0]!.agents, { id: agentId("agent_3"), address: silent.address }];
    const { gateway } = client({ agents: [agents[0]!.address] });
    await until(() => gateway.agent === "agent_1", "it is there");
    groups[0]!.lead("follower", "agent_3", 2);
    await until(() => silent.dials > 0, "it goes to the leader");
    await agents[0]!.close();
    await until(() => gateway.agent === "agent_2", "another one is asked", limits.handshakeMsMax / 2);
  });

  test("it skips an agent without the group, and reports that if no other agent has it", async () => {
    const { agents } = await fakeCluster(1);
    const without = await new FakeAgent("agent_9", await freePort()).start();
    const { gateway } = client({ agents: [without.address, agents[0]!.address] });
    await until(() => gateway.agent === "agent_1", "it finds the one that has it");
    const alone = client({ agents: [without.address] }).gateway;
    await until(() => alone.problem() !== undefined, "the problem is known");
    expect(alone.problem()?.code).toBe("GROUP_MISMATCH");
    expect(alone.problem()?.message).toContain("does not host a group main");
  });

  test("it leaves a member that has stopped, and reports that if there is no other", async () => {
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 0);
    const { gateway } = client({ agents: [agents[0]!.address] });
    await until(() => gateway.agent === "agent_1", "it finds the leader");
    groups[0]!.stop();
    groups[1]!.lead("follower", undefined, 2);
    await until(() => gateway.agent === "agent_2", "it goes elsewhere");
    expect(gateway.problem()).toBeUndefined();
    const pinned = client({ agents: [agents[0]!.address], pin: true }).gateway;
    await until(() => pinned.problem() !== undefined, "the problem is known");
    expect(pinned.problem()?.code).toBe("DIVERGED");
    expect(pinned.status()?.contradiction).toMatchObject({ from: "agent_9" });
  });

  test("it fails over if its agent closes the group", async () => {
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 0);
    const { gateway } = client({ agents: [agents[0]!.address] });
    await until(() => gateway.agent === "agent_1", "it finds the leader");
    agents[0]!.hub().close();
    await until(() => gateway.agent === "agent_2", "it goes elsewhere");
  });

  test("it keeps trying while nobody answers, and says why", async () => {
    const port = await freePort();
    const { gateway, log } = client({ agents: [`127.0.0.1:${port}`] });
    await until(() => gateway.problem() !== undefined, "the problem is known");
    expect(gateway.problem()?.code).toBe("CANNOT_CONNECT");
    const late = new FakeAgent("agent_1", port);
    late.host();
    await late.start();
    await until(() => log.includes("interrupted"), "it is found at last");
    expect(gateway.problem()).toBeUndefined();
  });
});

test.each([
  { denying: 1, heard: "status agent_2 leader 1" },
  { denying: 2, heard: "closed DENIED" },
])("if $denying of 2 agents deny a token, the client hears: $heard", async ({ denying, heard }) => {
  const { agents, groups } = await fakeCluster(2);
  leads(groups, 1);
  const denial = deniedError(`${deniedStart}the token is unknown or revoked.`);
  for (const { guard } of agents.slice(0, denying)) vi.spyOn(guard, "identify").mockReturnValue(denial);
  const { log } = client({ agents: agents.map(({ address }) => address) });
  await expect.poll(() => log).toContain(heard);
});
