/** Goal: a recovery by force loses no command of a machine that it lacks. Method: a real agent with one more map, recovered without it. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../agent/agent.ts";
import { recoverByForce } from "../files/recover.ts";
import { map } from "../faces/state-kinds.ts";
import { Agent, connect } from "./agent-face.ts";
import { mapMachine } from "../state/map.ts";

const slow = { timeoutMs: 15_000 };

test.each([
  ["without a snapshot", 0],
  ["after a snapshot", 10_000],
])("S32: a recovery keeps the commands of a user's machine %s", async (_, bytes) => {
  const dataDir = mkdtempSync(join(tmpdir(), "quorate-recover-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  Agent.init({ id: "a", dataDir });
  const start = async () => {
    const group = { name: "main", mechanism: "raft", members: ["a"], snapshotLogBytes: 8192 };
    const groups = [{ ...group, machines: { orders: mapMachine() } }];
    const agent = await AgentRuntime.start({
      id: "a",
      dataDir,
      listen: "127.0.0.1:0",
      gossip: false,
      groups,
    });
    const client = await connect({ agents: [agent.address], ...slow });
    const close = async (): Promise<void> => client.close().then(async () => agent.close());
    onTestFinished(close);
    const { orders } = client.group("main", { mechanism: "raft", state: { orders: map<string>() } }).state;
    return { agent, orders, close };
  };
  const first = await start();
  await first.orders.put("k", "x".repeat(bytes), slow);
  await expect.poll(() => (first.agent.hub("main")!.status()!.base?.index ?? 0) > 0).toBe(bytes > 0);
  const version = await first.orders.put("k", "last", slow);
  await first.close();
  // Record the map as a custom machine.
  writeFileSync(join(dataDir, "kinds.json"), JSON.stringify({ main: { orders: "custom" } }));
  const { unmoved } = await recoverByForce(dataDir, Date.now());
  const { orders } = await start();
  expect((await orders.get("k", slow))?.version).toBe(version);
  expect(unmoved).toEqual(["main"]);
});
