/**
 * Goal: a handle that is dropped without `close` leaves nothing behind, and one that still waits or holds something goes
 * on. Method: a client of a real agent, and full collections between the steps.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { collectGarbage } from "../../test/support/collect-garbage.ts";
import { ClientPool } from "../client/client-pool.ts";
import { RemoteGateway } from "../client/remote-gateway.ts";
import { standardState } from "../faces/state-kinds.ts";
import type { QuorateError } from "../core/errors.ts";
import { LeaseLine } from "../faces/leases/lease-line.ts";
import { TableClient } from "../faces/table-client.ts";
import { nodeFaceClock } from "../platform/face-clock.ts";
import { Agent, connect, type Host, type RunningAgent } from "./agent-face.ts";

let place: string;
let agent: RunningAgent;
let client: Host;

beforeEach(async () => {
  place = mkdtempSync(join(tmpdir(), "quorate-dropped-"));
  const dataDir = join(place, "a");
  Agent.init({ id: "a", dataDir });
  agent = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
  await agent.group("main", { mechanism: "raft", members: ["a"], state: standardState }).ready();
  client = await connect({ agents: [agent.address] });
});

afterEach(async () => {
  vi.restoreAllMocks();
  await client.close();
  await agent.close();
  rmSync(place, { recursive: true });
});

/** A weak reference keeps its target until the turn is over, and finalizers run in a later one. */
async function collect(): Promise<void> {
  await nextTurn();
  collectGarbage();
  await nextTurn();
}

test("handles share one gateway, and give it up once all are dropped", async () => {
  const closed = vi.spyOn(RemoteGateway.prototype, "close");
  await Promise.all(Array.from({ length: 20 }, async (_, call) => client.group().state.map.put("key", call)));
  for (let round = 0; round < 10 && closed.mock.calls.length === 0; round++) await collect();
  expect(new Set(closed.mock.contexts).size).toBe(1);
});

test("while no agent answers, handles share a young search, and take no open session", async () => {
  const opened = vi.spyOn(ClientPool.prototype, "gateway");
  const startMs = performance.now();
  const clock = vi.spyOn(performance, "now").mockReturnValue(startMs);
  await using first = client.group();
  await Promise.all([1, 2, 3].map(async (value) => client.group().state.map.put("key", value)));
  await agent.close();
  await expect.poll(() => (opened.mock.results[0]!.value as RemoteGateway).problem()).toBeDefined();
  const signal = AbortSignal.timeout(50);
  await expect(client.group().state.map.put("key", 4, { signal })).rejects.toMatchObject({
    outcome: "notDone",
  });
  expect(opened).toHaveBeenCalledTimes(1);
  clock.mockReturnValue(startMs + 1000);
  expect(client.group()).not.toBe(first);
  expect(opened).toHaveBeenCalledTimes(2);
});

test("a dropped gossip handle is collected, unless a call waits", async () => {
  const dropped = new WeakRef(client.group("fleet", { mechanism: "gossip" }));
  const next = client.group("fleet", { mechanism: "gossip" }).values()[Symbol.asyncIterator]().next();
  await collect();
  expect(dropped.deref()).toBeUndefined();
  await client.close();
  expect(await next).toMatchObject({ done: true });
});

test("a handle for each write costs the log one entry, and closing one leaves the others open", async () => {
  vi.spyOn(nodeFaceClock, "nowMs").mockReturnValue(nodeFaceClock.nowMs());
  const first = client.group();
  const index = await first.state.map.put("key", 0);
  const second = client.group();
  expect(await second.state.map.put("key", 1)).toBe(index + 1);
  expect(await first.state.map.put("key", 2)).toBe(index + 2);
  await second.close();
  await expect(second.state.map.put("key", 3)).rejects.toMatchObject({ code: "CLOSED" });
  expect(await client.group().state.map.put("key", 3)).toBe(index + 3);
  const last = client.group();
  await last.ready();
  expect(last.status().applied).toBe(index + 3);
});

test("a handle gets its session back from one that closes, and keeps it while it holds a lease", async () => {
  vi.spyOn(nodeFaceClock, "nowMs").mockReturnValue(nodeFaceClock.nowMs());
  const { map, leases } = client.group().state;
  const index = await map.put("key", 0);
  const request = async (): Promise<number> => {
    await using group = client.group();
    return await group.state.map.put("key", 1);
  };
  expect([await request(), await request()]).toEqual([index + 1, index + 2]);
  await leases.acquire("deploy", { ttlMs: 600_000 });
  // The lease, a new session, the write.
  expect(await request()).toBe(index + 5);
});

test("a session whose request id a caller has got is not handed on, so a retry finds the answer", async () => {
  const { map } = client.group().state;
  await map.put("key", 0);
  const abort = new AbortController();
  const written = map.put("key", 1, { signal: abort.signal }).catch((error: unknown) => error);
  nodeFaceClock.soon(() => abort.abort());
  const { requestId } = (await written) as QuorateError;
  expect(requestId).toMatch(/^@/);
  await expect.poll(async () => (await map.get("key"))?.value).toBe(1);
  const version = (await map.get("key"))?.version;
  await client.group().state.map.put("other", 1);
  expect(await client.group().state.map.put("key", 1, { requestId })).toBe(version);
});

test("handles that wait for one lease share a watch, which outlasts the handle that began it", async () => {
  const { leases } = agent.group().state;
  const held = await leases.acquire("deploy");
  const watches = vi.spyOn(TableClient.prototype, "follow");
  const first = client.group();
  const refused = first.state.leases.acquire("deploy").catch((error: unknown) => error);
  await expect.poll(() => watches.mock.calls.length).toBe(1);
  const waits = vi.spyOn(LeaseLine.prototype, "wait");
  const turns = Array.from({ length: 5 }, async () =>
    (await client.group().state.leases.acquire("deploy")).release(),
  );
  await expect.poll(() => waits.mock.calls.length).toBeGreaterThanOrEqual(5);
  await first.close();
  expect(await refused).toMatchObject({ code: "CLOSED" });
  await held.release();
  await Promise.all(turns);
  expect(watches).toHaveBeenCalledTimes(2);
});

test("a call of a dropped handle gets its answer", async () => {
  const written = client.group().state.map.put("key", 1);
  const read = client.group().state.map.get("other");
  await collect();
  expect(await written).toBeGreaterThan(0);
  expect(await read).toBeUndefined();
});

test("a command of a dropped handle that waits for a leader rejects when the client closes", async () => {
  agent.group("half", { mechanism: "raft", members: ["a", "b"], state: standardState });
  const written = client
    .group("half")
    .state.map.put("key", 1)
    .catch((error: unknown) => error);
  await collect();
  await collect();
  await client.close();
  expect(await written).toMatchObject({ code: "CLOSED" });
});

test("a watch of a dropped handle goes on between its items", async () => {
  const changes = client.group().state.map.watch("", { from: 1 })[Symbol.asyncIterator]();
  for (const key of ["first", "second"]) {
    await collect();
    await agent.group().state.map.put(key, 1);
    expect((await changes.next()).value).toMatchObject({ key });
  }
});

test("closing the client releases the lease of a dropped handle", async () => {
  await client.group().state.leases.acquire("deploy");
  await collect();
  await client.close();
  expect((await agent.group().state.leases.get("deploy")).holders).toEqual([]);
});
