/**
 * Goal: roles hold on every way into an agent, and at every agent. Method: three real agents on loopback, and clients with
 * tokens, certificates or neither, by the library and by HTTP.
 */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { Agent as HttpAgent, request, type IncomingMessage } from "node:http";
import { request as secureRequest } from "node:https";
import { createServer } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { TestKeys } from "../../test/support/keys.ts";
import { freePort, temporaryFolder } from "../../test/support/runtime.ts";
import { ClientPool } from "../client/client-pool.ts";
import { RemoteBackup } from "../client/remote-backup.ts";
import { QuorateError } from "../core/errors.ts";
import type { GrantOptions } from "../faces/access-face.ts";
import { standardState, type BuiltInState } from "../faces/state-kinds.ts";
import type { Log } from "../faces/types.ts";
import { defineMachine } from "../state/index.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { authoritiesIn } from "../net/tls/credentials.ts";
import { newToken, tokenBytes } from "../net/token.ts";
import { Agent, connect } from "./agent-face.ts";
import { createConsensus } from "./create-consensus.ts";
import type { ConnectOptions } from "./host-options.ts";

const call = { timeoutMs: 20_000 };

interface Cluster {
  /** The handle of the program that hosts the first agent. */
  readonly own: Log<BuiltInState>;
  readonly addresses: readonly string[];
  readonly folder: string;
  readonly id: string | undefined;
}

async function cluster(ids: readonly string[], keys?: TestKeys): Promise<Cluster> {
  const folder = temporaryFolder();
  const addresses = await Promise.all(ids.map(async () => `127.0.0.1:${await freePort()}`));
  const peers = ids.map((id, at) => ({ id, address: addresses[at]! }));
  const logs: Log<BuiltInState>[] = [];
  let known: string | undefined;
  for (const { id, address: listen } of peers) {
    const dataDir = join(folder, id);
    ({ cluster: known } = Agent.init({ id, dataDir, cluster: known }));
    const agent = await Agent.start({ id, dataDir, listen, peers, keys: keys?.folder });
    onTestFinished(() => agent.close());
    logs.push(agent.group("main", { mechanism: "raft", members: ids, state: standardState }));
  }
  await Promise.all(logs.map(async (log) => log.ready(call)));
  return { own: logs[0]!, addresses, folder, id: known };
}

async function client(options: ConnectOptions) {
  const host = await connect({ ...options, ...call });
  onTestFinished(() => host.close());
  return { host, log: host.group() };
}

/** The code with which it rejects, and the outcome. */
async function fate(work: Promise<unknown> | AsyncIterable<unknown>): Promise<string> {
  try {
    await (work instanceof Promise ? work : work[Symbol.asyncIterator]().next());
    return "done";
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return `${error.code} ${error.outcome}`;
  }
}

const denied = "DENIED notDone";

describe("without keys", { timeout: 60_000 }, () => {
  test("an unknown token is denied although another agent hangs", async () => {
    const { addresses } = await cluster(["a"]);
    const port = await freePort();
    const hanging = createServer((socket) => socket.resume().on("error", () => {})).listen(port, "127.0.0.1");
    onTestFinished(() => void hanging.close());
    const options = { agents: [...addresses, `127.0.0.1:${port}`], token: newToken(), timeoutMs: 200 };
    // The search has the same timeout as the call. Here the call's always ends first.
    const { find } = ClientPool.prototype as { find: (this: ClientPool) => ReturnType<ClientPool["find"]> };
    const late = vi.spyOn(ClientPool.prototype, "find").mockImplementation(async function (this: ClientPool) {
      return find.call(this).catch(async () => new Promise<never>(() => {}));
    });
    onTestFinished(() => late.mockRestore());
    // On a busy machine, the denial may take longer than one call waits.
    await expect.poll(async () => fate(connect(options))).toBe(denied);
  });

  test("S39: a token works at once at every agent, for its prefix and nothing else", async () => {
    const { own, addresses } = await cluster(["a", "b", "c"]);
    for (const address of addresses) {
      const token = await own.access.newToken("ci", "write", { prefixes: ["ci/"], ...call });
      const { host, log } = await client({ agents: [address], pin: true, token });
      const { map, leases, queues, gates } = log.state;
      await map.put("ci/last", 1, call);
      await (await leases.acquire("ci/deploy", call)).release();
      await queues.enqueue("ci/jobs", 1, call);
      await (await queues.claim("ci/jobs", call))?.acknowledge();
      await gates.once(`ci/${address}`, {}, () => 1, call);
      expect(await map.get("ci/last", call)).toMatchObject({ value: 1 });
      const backup = { agents: [address], token: tokenBytes(token), group: "main", at: "local" } as const;
      const fates = await Promise.all(
        [
          map.put("model", 1, call),
          map.get("model", { at: "local", ...call }),
          map.watch("c"),
          leases.acquire("deploy", call),
          leases.list(call),
          log.propose(1, call),
          log.entries(),
          log.history(),
          log.access.list(call),
          log.access.grant("ci", "admin", call),
          log.startElection(call),
          log.changeMembers({ c: "removed" }, call),
          host.group("main", { mechanism: "gossip" }).getValue("k"),
          RemoteBackup.open({ ...backup, ...call, signal: new AbortController().signal }),
        ].map(fate),
      );
      expect(fates).toEqual(fates.map(() => denied));
    }
  });

  test("S39: a revocation ends what the client waits for, and it does not get in again", async () => {
    const { own, addresses } = await cluster(["a"]);
    const token = await own.access.newToken("ci", "read", call);
    const { log } = await client({ agents: addresses, token });
    await log.ready(call);
    const watching = fate(log.state.map.watch("", { from: 1 }));
    // In one batch: the write is applied before the agent looks at its watchers.
    await Promise.all([own.access.revoke("ci", call), own.state.map.put("secret", 1, call)]);
    expect(await watching).toBe(denied);
    expect(await fate(connect({ agents: addresses, token }))).toBe(denied);
    expect(await fate(connect({ agents: addresses, token: newToken() }))).toBe(denied);
  });

  test("a token in the place of a name is refused, and so stays out of the log", async () => {
    await using log = createConsensus("raft", "a", [], { network: new MemoryNetwork() });
    const [{ access }, token] = [log, newToken()];
    const calls = [access.revoke(`${token}\n`), access.grant(token, "read"), access.newLogin(token)];
    expect(await Promise.all(calls.map(fate))).toEqual(calls.map(() => "BAD_OPTION notDone"));
  });

  test("a grant with `expected` replaces only that role and those prefixes", async () => {
    const { access } = (await cluster(["a"])).own;
    await access.grant("bob", "read", { ...call, prefixes: ["x/"] });
    const [listed] = await access.list(call);
    const grant = async (name: string, expected: GrantOptions["expected"]) =>
      fate(access.grant(name, "write", { ...call, expected }));
    for (const outdated of [null, { role: "read" }, { role: "write", prefixes: ["x/"] }] as const)
      expect(await grant("bob", outdated)).toBe("REJECTED notDone");
    expect(await grant("ann", listed)).toBe("REJECTED notDone");
    expect(await grant("ann", "read" as never)).toBe("BAD_OPTION notDone");
    expect(await access.list(call)).toEqual([listed]);
    expect([await grant("ann", null), await grant("bob", listed)]).toEqual(["done", "done"]);
  });

  test("S52: callers that share a command get the leases that their role allows, and the history names each", async () => {
    const { own, addresses } = await cluster(["a"]);
    const token = await own.access.newToken("ci", "write", { prefixes: ["ci/"], ...call });
    // With a new client each time, because the size of its last tick decides which calls share.
    const lockAll = async (names: readonly string[]): Promise<string[]> => {
      const { log } = await client({ agents: addresses, token });
      await expect.poll(() => log.status().rules?.number).toBeGreaterThan(1);
      const lock = async (name: string) => (await log.state.leases.acquire(name)).release();
      // Calls share only if their deadlines are close, and a busy machine may pause us between two.
      const nowMs = performance.now();
      const clock = vi.spyOn(performance, "now").mockReturnValue(nowMs);
      const fates = Promise.all(names.map(async (name) => fate(lock(name))));
      await new Promise(setImmediate);
      clock.mockRestore();
      return fates;
    };
    const names = Array.from({ length: 30 }, (_, at) => `ci/${at}`);
    const done = names.map(() => "done");
    expect(await lockAll(names)).toEqual(done);
    expect(await lockAll(names.with(20, "deploy"))).toEqual(done.with(20, denied));
    const shared = (await Array.fromAsync(own.history())).filter(
      (logged) => logged.command === "acquire" && logged.names.length > 1,
    );
    expect(shared).toMatchObject([
      { names: names.slice(16), applied: true },
      { names: names.with(20, "deploy").slice(16), applied: false },
    ]);
  });

  test("a token from a call that is repeated with its request id works", async () => {
    const { own, addresses } = await cluster(["a"]);
    const make = async (): Promise<string> => own.access.newToken("ci", "read", { ...call, requestId: "ci" });
    await make();
    const { log } = await client({ agents: addresses, token: await make() });
    expect(await log.access.me(call)).toMatchObject({ name: "ci" });
  });

  test("clients of the socket and the port are admins until the group decides otherwise; agents remain admins", async () => {
    const { own, addresses, folder, id } = await cluster(["a", "b", "c"]);
    const { log: bySocket } = await client({ agents: [join(folder, "b", "agent.sock")], pin: true });
    const { log: byPort } = await client({ agents: addresses });
    const token = await bySocket.access.newToken("root", "admin", call);
    expect(await fate(bySocket.access.grant("@local", "read", call))).toBe(denied);
    await (await client({ agents: addresses, token })).log.access.grant("@local", "read", call);
    // It has the name of an agent by chance, and knows the cluster's id, as every client does that has followed a leader.
    const { log: namesake } = await client({ agents: addresses, name: "b", cluster: id });
    for (const log of [bySocket, byPort, namesake]) {
      expect(await log.state.map.get("k", call)).toBeUndefined();
      expect(await fate(log.state.map.put("k", 1, call))).toBe(denied);
    }
    // The first agent passes its order on to the leader.
    for (const to of ["b", "c"]) expect(await own.transferLeadership(to, call)).toBe(to);
  });

  test("the history shows a one-letter command of a program's machine by its name", async () => {
    const m = defineMachine({
      version: 1,
      initial: () => ({ n: 0 }),
      commands: { x: (state, by: number) => (state.n += by) },
      queries: {},
    });
    await using log = createConsensus("raft", "a", [], { state: { m }, network: new MemoryNetwork() });
    await log.state.m.x(5);
    const commands = [];
    for await (const { state, command } of log.history()) commands.push(`${state} ${command}`);
    expect(commands).toContain("m x");
  });

  test("the history says who changed what, and by which proof", async () => {
    const { own, addresses } = await cluster(["a"]);
    const token = await own.access.newToken("ci", "write", { prefixes: ["ci/"], ...call });
    const { log } = await client({ agents: addresses, token, name: "job-7" });
    const version = await log.state.map.put("ci/last", "a secret", call);
    await fate(log.state.map.delete("model", call));
    const read = async (from?: number): Promise<unknown[]> => {
      const commands = [];
      for await (const command of own.history({ from })) commands.push(command);
      return commands;
    };
    const who = {
      proposer: "job-7",
      via: "token",
      proven: "ci",
      state: "map",
      timeMs: expect.any(Number) as number,
    };
    const last = [
      { ...who, index: version, command: "put", names: ["ci/last"], applied: true },
      { ...who, index: version + 1, command: "delete", names: ["model"], applied: false },
    ];
    expect(await read(version)).toEqual(last);
    await log.close();
    expect(await read()).toMatchObject([{ via: "agent", command: "grant", names: ["ci"] }, ...last]);
    expect(await read(version)).toEqual(last);
  });
});

describe("with keys", { timeout: 60_000 }, () => {
  test("S39: a certificate is admin until its name has a role, and is refused once it has none", async () => {
    const keys = await TestKeys.make("a");
    const { own, addresses } = await cluster(["a"], keys);
    const options = { agents: addresses, keys: await keys.add("ann", { isAgent: false }) };
    const { log } = await client(options);
    await log.access.grant("bob", "read", call);
    await own.access.grant("ann", "read", call);
    expect(await fate(log.state.map.get("k", call))).toBe("done");
    expect(await fate(log.state.map.put("k", 1, call))).toBe(denied);
    await own.access.revoke("ann", call);
    expect(await fate(log.state.map.get("k", call))).toBe(denied);
    expect(await fate(connect(options))).toBe(denied);
  });

  test("a token needs TLS, and only the authority's certificate", async () => {
    const keys = await TestKeys.make("a");
    const { own, addresses } = await cluster(["a"], keys);
    const trust = join(keys.folder, "authority.crt");
    writeFileSync(trust, authoritiesIn(join(keys.folder, "a.pem")).join(""));
    const token = await own.access.newToken("ci", "write", call);
    await (await client({ agents: addresses, keys: trust, token })).log.state.map.put("k", 1, call);
    expect(await fate(connect({ agents: addresses, token }))).toBe(denied);
    const statusWith = async (headers: Record<string, string>): Promise<number | undefined> => {
      const asked = secureRequest(`https://${addresses[0]}/v1/map/k`, { ca: readFileSync(trust), headers });
      const [answer] = (await once(asked.end(), "response")) as [IncomingMessage];
      return answer.resume().statusCode;
    };
    expect([await statusWith({ authorization: `Bearer ${token}` }), await statusWith({})]).toEqual([
      200, 403,
    ]);
  });
});

describe("by HTTP", { timeout: 60_000 }, () => {
  /** All through one connection, as by a proxy. */
  function asker(address: string) {
    const agent = new HttpAgent({ keepAlive: true, maxSockets: 1 });
    onTestFinished(() => agent.destroy());
    return async (token: string | undefined, line: string, accept = "*/*"): Promise<IncomingMessage> => {
      const [method, path, body] = line.split(" ");
      const headers = {
        accept,
        "content-type": "application/json",
        ...(token && { authorization: `Bearer ${token}` }),
      };
      const asked = request(`http://${address}${path}`, { method, headers, agent });
      return ((await once(asked.end(body), "response")) as [IncomingMessage])[0];
    };
  }

  test("S39: each request is judged by its own token", async () => {
    const { own, addresses } = await cluster(["a", "b", "c"]);
    const ask = asker(addresses[1]!);
    const made = await ask(undefined, 'POST /v1/access/ci/token {"role":"write","prefixes":["ci/"]}');
    const { token: ci } = (await json(made)) as { token: string };
    const watcher = await own.access.newToken("prometheus", "read", call);
    const expected = [
      [ci, "PUT /v1/map/ci/last 1", 200],
      [ci, "GET /v1/map/ci/last", 200],
      [ci, "GET /healthz", 200],
      [ci, "PUT /v1/map/model 1", 403],
      [ci, "PUT /v1/map/ci/last?as=ann 1", 403],
      [ci, "GET /v1/map", 403],
      [ci, "GET /v1/log", 403],
      [ci, "GET /v1/decisions", 403],
      [ci, "GET /metrics", 403],
      [ci, "PUT /v1/shared/ci/k 1", 403],
      [watcher, "GET /metrics", 200],
      [watcher, "GET /v1/log", 200],
      [watcher, "GET /v1/shared", 200],
      [watcher, "PUT /v1/shared/k 1", 403],
      [watcher, "PUT /v1/leases/deploy", 403],
      [watcher, 'POST /v1/members {"members":{"c":"removed"}}', 403],
      [watcher, "DELETE /v1/access/ci", 403],
      [newToken(), "GET /healthz", 401],
      ["secret", "GET /healthz", 401],
      [undefined, "PUT /v1/map/model 1", 200],
    ] as const;
    const found = [];
    for (const [token, line] of expected)
      found.push([token, line, (await ask(token, line)).resume().statusCode]);
    expect(found).toEqual(expected);
  });

  test("S39: a revocation closes a stream before it carries what was decided later", async () => {
    const { own, addresses } = await cluster(["a"]);
    const token = await own.access.newToken("ci", "read", call);
    const stream = await asker(addresses[0]!)(token, "GET /v1/map?from=1", "text/event-stream");
    let heard = "";
    stream.on("data", (piece: Buffer) => (heard += piece.toString())).on("error", () => {});
    const ended = new Promise((resolve) => {
      stream.once("close", resolve).once("data", resolve);
    });
    await Promise.all([own.access.revoke("ci", call), own.state.map.put("secret", 1, call)]);
    await ended;
    expect(heard).toBe("");
  });
});

test("an agent whose program has not opened its group yet does not call a token revoked", async () => {
  const dataDir = join(temporaryFolder(), "a");
  Agent.init({ id: "a", dataDir });
  await using agent = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
  const headers = { authorization: `Bearer ${newToken()}` };
  expect((await fetch(`http://${agent.address}/v1/me`, { headers })).status).toBe(503);
});

test("a restarted agent that has opened only some of its groups does not call a token revoked", async () => {
  const options = { id: "a", dataDir: join(temporaryFolder(), "a"), listen: "127.0.0.1:0" };
  const spec = { mechanism: "raft", members: ["a"] } as const;
  Agent.init({ id: "a", dataDir: options.dataDir });
  await using before = await Agent.start(options);
  const token = await before.group("late", spec).access.newToken("ci", "read", call);
  await before.close();

  await using agent = await Agent.start(options);
  const statusFor = async (bearer: string): Promise<number> => {
    const headers = { authorization: `Bearer ${bearer}` };
    return (await fetch(`http://${agent.address}/v1/me?group=late`, { headers })).status;
  };
  await agent.group("early", spec).access.me(call);
  expect(await statusFor(token)).toBe(503);
  await agent.group("late", spec).access.me(call);
  expect([await statusFor(token), await statusFor(newToken())]).toEqual([200, 401]);
});
