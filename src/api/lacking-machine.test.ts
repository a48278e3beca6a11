/** Goal: a program that lacks a machine does not change that machine's state. Method: programs take turns on one agent's folder. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../agent/agent.ts";
import { map } from "../faces/state-kinds.ts";
import { newClusterId } from "../files/cluster-id.ts";
import { createDataFolder } from "../files/data-folder.ts";
import { silentLogger } from "../platform/logger.ts";
import { mapMachine } from "../state/index.ts";
import { connect } from "./agent-face.ts";

function newFolder(): string {
  const path = mkdtempSync(join(tmpdir(), "quorate-lacking-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  createDataFolder(path, { agent: "a", cluster: newClusterId() });
  return path;
}

/** An agent with maps of these names, and a client that expects `map` and `extra`. */
async function run(dataDir: string, ...kinds: string[]) {
  const warnings: string[] = [];
  const machines = Object.fromEntries(kinds.map((name) => [name, mapMachine()]));
  const agent = await AgentRuntime.start({
    id: "a",
    dataDir,
    listen: "127.0.0.1:0",
    gossip: false,
    logger: { ...silentLogger, warn: (line) => void warnings.push(line) },
    groups: [{ name: "main", mechanism: "raft", members: ["a"], machines }],
  });
  const client = await connect({ agents: [agent.address] });
  return {
    ...client.group("main", { mechanism: "raft", state: { map: map(), extra: map() } }).state,
    warnings,
    status: () => agent.hub("main")!.status(),
    snapshot: async () => new Promise((resolve) => void agent.hub("main")!.backUp("local", resolve)),
    [Symbol.asyncDispose]: async () => {
      await client.close();
      await agent.close();
    },
  };
}

test("D56: a command that was refused for lack of its machine has no effect once the machine is there", async () => {
  const folder = newFolder();
  {
    await using before = await run(folder, "map");
    await before.map.put("k", 1);
    await expect(before.extra.put("k", 1)).rejects.toMatchObject({ code: "BAD_OPTION", outcome: "notDone" });
  }
  await using after = await run(folder, "map", "extra");
  expect(await after.extra.get("k")).toBeUndefined();
});

test("D58: a refused command does not stop snapshots", async () => {
  await using agent = await run(newFolder(), "map");
  await agent.map.put("k", 1);
  await expect(agent.extra.put("k", 1)).rejects.toMatchObject({ code: "BAD_OPTION" });
  expect(await agent.snapshot()).toMatchObject({ kind: "opened" });
});

test("D58: an agent that lacks a used machine says so, and keeps its commands", async () => {
  const folder = newFolder();
  {
    await using first = await run(folder, "map", "extra", "unused");
    await first.extra.put("k", "kept");
  }
  const seen: unknown[] = [];
  const without = async (): Promise<void> => {
    await using lacking = await run(folder, "map");
    await lacking.map.put("k", 1);
    expect(lacking.status()?.snapshotFailure).toContain('"extra", which this program lacks');
    seen.push([await lacking.snapshot(), ...lacking.warnings]);
  };
  await without();
  await without();
  await using last = await run(folder, "map", "extra");
  expect((await last.extra.get("k"))?.value).toBe("kept");
  const refused = [{ kind: "failed" }, expect.stringContaining('"extra", which this program lacks')];
  expect(seen).toMatchObject([refused, refused]);
  expect([await last.snapshot(), ...last.warnings]).toMatchObject([{ kind: "opened" }]);
});
