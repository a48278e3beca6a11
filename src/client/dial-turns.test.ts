/** Goal: a crowd of clients wastes no TLS handshakes. Method: real sockets, and agents that answer late. */
import { join } from "node:path";
import tls from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeAgent, testCluster } from "../../test/support/fake-agent.ts";
import { TestKeys } from "../../test/support/keys.ts";
import { freePort, until } from "../../test/support/runtime.ts";
import { limits } from "../core/limits.ts";
import { wireVersionMax } from "../core/wire-version.ts";
import { holdTimers, speedUpTimers, turns } from "../net/test-timers.ts";
import { Credentials } from "../net/tls/credentials.ts";
import { ClientPool } from "./client-pool.ts";
import { dialsPerTurn } from "./dial-turns.ts";
import { client, silentServer } from "./test-gateways.ts";

async function agentWithKeys(): Promise<{ agent: FakeAgent; credentials: Credentials }> {
  const keys = await TestKeys.make("agent_1");
  const agent = await new FakeAgent("agent_1", await freePort(), {}, testCluster, wireVersionMax, {
    credentials: new Credentials(join(keys.folder, "agent_1.pem")),
  }).start();
  agent.host().lead("leader", "agent_1", 1);
  return { agent, credentials: new Credentials(await keys.add("ann", { isAgent: false })) };
}

test("a crowd dials a few at a time, and a client that closes meanwhile not at all", async () => {
  const { agent, credentials } = await agentWithKeys();
  using dial = vi.spyOn(tls, "connect");
  holdTimers();
  const crowd = Array.from({ length: 3 * dialsPerTurn }, () =>
    client({ agents: [agent.address], credentials }),
  );
  await turns(() => dial.mock.calls.length > 0);
  expect(dial).toHaveBeenCalledTimes(dialsPerTurn);
  crowd.pop()!.pool.close();
  await turns(() => crowd.every(({ gateway }) => gateway.agent === "agent_1"));
  expect(dial).toHaveBeenCalledTimes(crowd.length);
});

test("the groups of one client share a turn", async () => {
  const { agent, credentials } = await agentWithKeys();
  using watch = vi.spyOn(ClientPool.prototype, "watch");
  const { pool } = client({ agents: [agent.address], credentials });
  for (let count = 0; count < dialsPerTurn; count++) pool.gateway("main");
  await turns(() => watch.mock.calls.length > 0);
  expect(watch).toHaveBeenCalledTimes(1 + dialsPerTurn);
});

test("a client waits longer for an agent that has answered its TLS handshake, but not for ever", async () => {
  const { agent, credentials } = await agentWithKeys();
  const other = await silentServer();
  using identify = vi.spyOn(agent.guard, "identify").mockReturnValue(new Promise(() => {}));
  speedUpTimers();
  const startedAtMs = performance.now();
  client({ agents: [agent.address, other.address], credentials });
  await until(() => other.dials > 0, "it tries the other one");
  expect(identify).toHaveBeenCalledOnce();
  expect(performance.now() - startedAtMs).toBeGreaterThan(limits.clientSilenceMsMax);
  expect(performance.now() - startedAtMs).toBeLessThan(limits.handshakeMsMax);
});

test.each([
  [5000, 1250],
  [1000, 250],
])("so does a new client with a timeout of %i ms, for a quarter of it", async (connectTimeoutMs, waitMs) => {
  const { agent, credentials } = await agentWithKeys();
  const other = await silentServer();
  using identify = vi.spyOn(agent.guard, "identify").mockReturnValue(new Promise(() => {}));
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  using dial = vi.spyOn(tls, "connect");
  const pool = new ClientPool({ agents: [agent.address, other.address], credentials, connectTimeoutMs });
  onTestFinished(() => pool.close());
  pool.open().catch(() => {});
  await turns(() => identify.mock.calls.length > 0);
  vi.advanceTimersByTime(waitMs);
  expect(dial).toHaveBeenCalledOnce();
  vi.advanceTimersByTime(200);
  expect(dial).toHaveBeenCalledTimes(2);
});
