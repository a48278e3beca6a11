import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import { limits } from "../core/limits.ts";
import { freePort } from "../../test/support/runtime.ts";
import { QuorateError } from "../core/errors.ts";
import { defineMachine } from "../state/index.ts";
import { Agent, connect, type Host, type RunningAgent } from "./agent-face.ts";
import { leases, map, queues } from "../faces/state-kinds.ts";
import type { Log } from "../faces/types.ts";

const folders: string[] = [];
const hosts: Host[] = [];

afterEach(async () => {
  await Promise.all(hosts.splice(0).map((host) => host.close()));
  for (const made of folders.splice(0)) rmSync(made, { recursive: true, force: true });
});

function folder(): string {
  const made = mkdtempSync(join(tmpdir(), "quorate-hosts-"));
  folders.push(made);
  return made;
}

/** A machine whose state soon exceeds the size of a frame; its query returns all of it. */
const list = defineMachine({
  version: 1,
  initial: () => ({ items: [] as string[] }),
  commands: {
    add: (state, item: string) => state.items.push(item),
  },
  queries: {
    all: (state) => state.items,
    count: (state) => state.items.length,
  },
});

/** One agent with one group, `main`, that holds a map. */
async function oneAgent({ within = folder(), listen = "127.0.0.1:0" } = {}): Promise<{
  agent: RunningAgent;
  main: Log<{ map: ReturnType<typeof map<string>> }>;
}> {
  const dataDir = join(within, "a");
  Agent.init({ id: "a", dataDir });
  const agent = await Agent.start({ id: "a", dataDir, listen });
  hosts.push(agent);
  return {
    agent,
    main: agent.group("main", { mechanism: "raft", members: ["a"], state: { map: map<string>() } }),
  };
}

describe("an agent in this process", () => {
  test("does not call itself too old for a queue that is a state of another kind", async () => {
    const { agent } = await oneAgent();
    agent.group("other", { mechanism: "raft", members: ["a"], state: { jobs: leases() } });
    const { jobs } = agent.group("other", { mechanism: "raft", state: { jobs: queues() } }).state;
    expect(await rejectionOf(jobs.enqueue("mail", 1))).toMatchObject({ code: "REJECTED" });
  });

  test("refuses a group beyond its limit, and keeps serving the others", { timeout: 60_000 }, async () => {
    const { agent, main } = await oneAgent();
    const host = (name: string): unknown => agent.group(name, { mechanism: "raft", members: ["a"] });
    for (let count = 2; count <= limits.groupsPerAgentMax; count++) host(`group-${count}`);
    expect(() => host("one-more")).toThrow(expect.objectContaining({ code: "BAD_OPTION" }));
    expect(() => host("main")).not.toThrow();
    // All groups elect their leaders at the same time, which takes long on a busy machine.
    expect(await main.state.map.put("key", "value", { timeoutMs: 30_000 })).toBeGreaterThan(0);
  });

  test("answers 300 calls at once whose answers are 100 KB each, over one connection", async () => {
    const { agent, main } = await oneAgent();
    const value = "x".repeat(100_000);
    const version = await main.state.map.put("key", value);
    const client = await connect({ agents: [agent.address] });
    hosts.push(client);
    const far = client.group("main", { mechanism: "raft", state: { map: map<string>() } });
    // The answers so far were small, so all calls are sent at once.
    await Promise.all(Array.from({ length: 1000 }, (_, at) => far.state.map.put(`small ${at % 10}`, "")));
    const calls = Array.from({ length: 300 }, () => far.state.map.cas("key", version + 1, "other"));
    for (const answer of await Promise.all(calls)) {
      expect(answer).toEqual({ kind: "conflict", version, value });
    }
  });

  test("refuses a reply that is too large for a frame, and keeps working", async () => {
    const dataDir = join(folder(), "a");
    Agent.init({ id: "a", dataDir });
    const failures: Error[] = [];
    const agent = await Agent.start({
      id: "a",
      dataDir,
      listen: "127.0.0.1:0",
      onFatal: (error) => failures.push(error),
    });
    hosts.push(agent);
    const main = agent.group("main", { mechanism: "raft", members: ["a"], state: { list } });
    const client = await connect({ agents: [agent.address] });
    hosts.push(client);
    const remote = client.group("main", { mechanism: "raft", state: { list } });
    for (let count = 0; count < 5; count++) await main.state.list.add("x".repeat(900_000));

    const error = await rejectionOf(remote.state.list.all());
    expect(error).toMatchObject({ code: "REJECTED", outcome: "notDone" });
    expect(error.message).toContain("3145728 bytes");
    expect(await remote.state.list.count()).toBe(5);
    expect(await remote.propose("goes on")).toBe("goes on");
    expect(failures).toEqual([]);
  });

  test("its handle and a client's use the same group", async () => {
    const { agent, main } = await oneAgent();
    await main.state.map.put("k", "from the agent");
    const client = await connect({ agents: [agent.address], name: "cleo" });
    hosts.push(client);
    const same = client.group("main", { mechanism: "raft", state: { map: map<string>() } });
    expect((await same.state.map.get("k"))?.value).toBe("from the agent");
    await same.propose({ by: "client" });
    for await (const { value, proposer } of main.entries()) {
      expect({ value, proposer }).toEqual({ value: { by: "client" }, proposer: "cleo" });
      break;
    }
    await same.ready();
    expect(same.status()).toMatchObject({ self: "a", leader: "a", role: "leader" });
    expect(await same.startElection()).toBe(true);
    expect(await same.appendEntries(["x"])).toBe(true);
  });

  test("three agents that know only addresses find each other, whatever the order of their starts, and again after a restart", async () => {
    const place = folder();
    const ids = ["a", "b", "c"] as const;
    const ports = [await freePort(), await freePort(), await freePort()];
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    const { cluster } = Agent.init({ id: "a", dataDir: join(place, "a") });
    for (const id of ["b", "c"]) Agent.init({ id, dataDir: join(place, id), cluster });
    const start = async (at: number): Promise<Log<{ map: ReturnType<typeof map<string>> }>> => {
      const agent = await Agent.start({
        id: ids[at] ?? "",
        dataDir: join(place, ids[at] ?? ""),
        listen: addresses[at],
        join: addresses,
      });
      hosts.push(agent);
      return agent.group("main", { mechanism: "raft", members: ids, state: { map: map<string>() } });
    };
    const [first, second] = [await start(2), await start(0)];
    expect(await first.state.map.put("k", "by two")).toBeGreaterThan(0);
    const third = await start(1);
    expect((await third.state.map.get("k"))?.value).toBe("by two");
    // Clients also learn about the agents that were found.
    const client = await connect({ agents: [addresses[1] ?? ""] });
    hosts.push(client);
    await hosts[0]?.close();
    const far = client.group("main", { mechanism: "raft", state: { map: map<string>() } });
    expect(await far.state.map.put("k", "without c")).toBeGreaterThan(0);
    expect((await second.state.map.get("k"))?.value).toBe("without c");
    const again = await start(2);
    expect((await again.state.map.get("k"))?.value).toBe("without c");
  });

  test("a client's thousand calls at once are applied once each, in order", async () => {
    const { agent, main } = await oneAgent();
    const client = await connect({ agents: [agent.address] });
    hosts.push(client);
    const same = client.group("main", { mechanism: "raft", state: { map: map<string>() } });
    const versions = await Promise.all(
      Array.from({ length: 1000 }, (_, number) => same.state.map.put(`${number}`, "v")),
    );
    expect(versions).toEqual(versions.toSorted((a, b) => a - b));
    expect(new Set(versions).size).toBe(1000);
    expect(await main.state.map.size()).toBe(1000);
  });

  test("a client's watch without an index begins when it is made, not when the client connected", async () => {
    const { agent, main } = await oneAgent();
    const client = await connect({ agents: [agent.address] });
    hosts.push(client);
    const same = client.group("main", { mechanism: "raft", state: { map: map<string>() } });
    await same.ready();
    for (const value of ["1", "2", "3"]) await main.state.map.put("k", value);
    const changes = same.state.map.watch("k");
    await same.state.map.put("k", "4");
    for await (const { value } of changes) {
      expect(value).toBe("4");
      break;
    }
  });

  test("a watch without an index begins now, even while a restarted agent still applies its log", async () => {
    const dataDir = join(folder(), "a");
    Agent.init({ id: "a", dataDir });
    const spec = { mechanism: "raft", members: ["a"], state: { map: map<string>() } } as const;
    const options = { id: "a", dataDir, listen: "127.0.0.1:0" };
    const first = await Agent.start(options);
    const written = first.group("main", spec).state.map;
    await Promise.all(Array.from({ length: 2000 }, (_, n) => written.put(`k/${n}`, "old")));
    await first.close();
    const second = await Agent.start(options);
    hosts.push(second);
    const own = second.group("main", spec).state.map;
    const client = await connect({ agents: [second.address] });
    hosts.push(client);
    const theirs = client.group("main", { mechanism: "raft", state: spec.state }).state.map;
    const watches = [own.watch("k/"), theirs.watch("k/")];
    await theirs.put("k/0", "new");
    for (const changes of watches) {
      for await (const { value } of changes) {
        expect(value).toBe("new");
        break;
      }
    }
  });

  test("decided values survive a restart", async () => {
    const dataDir = join(folder(), "a");
    Agent.init({ id: "a", dataDir });
    const spec = { mechanism: "raft", members: ["a"], state: { map: map<string>() } } as const;
    const first = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
    await first.group("main", spec).state.map.put("k", "kept");
    await first.close();
    const second = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
    hosts.push(second);
    expect((await second.group("main", spec).state.map.get("k"))?.value).toBe("kept");
  });

  test("closing an agent or a client closes its handles, and is idempotent", async () => {
    const { agent, main } = await oneAgent();
    const client = await connect({ agents: [agent.address] });
    const same = client.group("main", { mechanism: "raft" });
    await same.propose(1);
    await Promise.all([client.close(), client.close()]);
    expect(await rejectionOf(same.propose(2))).toMatchObject({ code: "CLOSED", outcome: "notDone" });
    expect(() => client.group("main", { mechanism: "raft" })).toThrow(QuorateError);
    await agent.close();
    await agent.close();
    expect(await rejectionOf(main.propose(2))).toMatchObject({ code: "CLOSED", outcome: "notDone" });
  });
});

describe("what is refused", () => {
  test("an agent without a data folder, and a folder that is created twice", async () => {
    const dataDir = join(folder(), "a");
    expect(await rejectionOf(Agent.start({ id: "a", dataDir }))).toMatchObject({ code: "DATA_MISSING" });
    const { cluster } = Agent.init({ id: "a", dataDir });
    expect(cluster).not.toBe("");
    expect(() => Agent.init({ id: "a", dataDir })).toThrow(QuorateError);
    const other = await rejectionOf(Agent.start({ id: "b", dataDir, listen: "127.0.0.1:0" }));
    expect(other.code).toBe("DATA_FOREIGN");
  });

  test("a group that the agent does not host, without members; peer() where members are elsewhere", async () => {
    const { agent, main } = await oneAgent();
    expect(() => agent.group("other", { mechanism: "raft" })).toThrow(/does not host/);
    expect(() => main.peer("b")).toThrow(QuorateError);
    expect(() => agent.group("other", { mechanism: "attestation" as never })).toThrow(/a kind of state/);
  });

  test("CANNOT_CONNECT if no agent answers, and nothing stays open", async () => {
    // Its disposal waits until the client has closed every connection.
    await using silent = createServer((socket) => socket.on("error", () => {}).resume());
    await once(silent.listen(0, "127.0.0.1"), "listening");
    const agents = [`127.0.0.1:${(silent.address() as AddressInfo).port}`];
    const error = await rejectionOf(connect({ agents, timeoutMs: 300 }));
    expect(error).toMatchObject({ code: "CANNOT_CONNECT" });
    const aborted = await rejectionOf(connect({ agents, signal: AbortSignal.abort() }));
    expect(aborted).toMatchObject({ code: "ABORTED", outcome: "notDone" });
    expect(await rejectionOf(connect({ agents: [] }))).toMatchObject({ code: "BAD_OPTION" });
  });

  test("with timeoutMs, connect waits that long for an agent to start", async () => {
    const within = join(folder(), ".quorate");
    const listen = `127.0.0.1:${await freePort()}`;
    const wait = { timeoutMs: 20_000 };
    const clients = [connect({ data: within, ...wait }), connect({ agents: [listen], ...wait })];
    const startedAtMs = performance.now();
    const error = await rejectionOf(connect({ data: within, timeoutMs: 700 }));
    expect(error).toMatchObject({ code: "DATA_MISSING", message: `There is no folder ${within}.` });
    expect(performance.now() - startedAtMs).toBeGreaterThan(690);
    const { main } = await oneAgent({ within, listen });
    await main.state.map.put("model", "v42");
    for (const client of await Promise.all(clients)) {
      hosts.push(client);
      expect(await client.group().state.map.get("model")).toMatchObject({ value: "v42" });
    }
  });

  test("a call of a client whose agent is gone: the error says so", async () => {
    const { agent } = await oneAgent();
    const client = await connect({ agents: [agent.address] });
    hosts.push(client);
    const same = client.group("main", { mechanism: "raft" });
    await same.propose(1);
    await agent.close();
    await expect
      .poll(async () => (await rejectionOf(same.propose(2, { timeoutMs: 300 }))).code)
      .toBe("CANNOT_CONNECT");
  });
});

test("calls at an agent that is not a member say so, and don't advise to wait", async () => {
  const { agent } = await oneAgent();
  const { state } = agent.group("other", { mechanism: "raft", joining: true, state: { map: map() } });
  const brief = { timeoutMs: 20 };
  const errors = await Promise.all([
    rejectionOf(state.map.put("k", 1, brief)),
    rejectionOf(state.map.get("k", brief)),
  ]);
  for (const { code, message, hint } of errors)
    expect([code, message, hint]).toEqual([
      "NO_QUORUM",
      expect.stringContaining("not added yet"),
      expect.stringContaining("changeMembers"),
    ]);
});
