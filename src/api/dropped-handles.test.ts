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
import { RemoteGateway } from "../client/remote-gateway.ts";
import { standardState } from "../faces/state-kinds.ts";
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

test("handles that are dropped after a call give up their gateways", async () => {
  const closed = vi.spyOn(RemoteGateway.prototype, "close");
  for (let call = 0; call < 20; call++) await client.group().state.map.put("key", call);
  for (let round = 0; round < 10 && closed.mock.calls.length < 20; round++) await collect();
  expect(new Set(closed.mock.contexts).size).toBe(20);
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
