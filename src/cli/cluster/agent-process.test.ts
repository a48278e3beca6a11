/** How long we wait for an agent to start. Method: a process that sends an agent's messages, and fake timers. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { AgentProcess } from "./agent-process.ts";

/** Twice the timeout for a silent agent. */
const longMs = 60_000;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
});

afterEach(() => {
  vi.useRealTimers();
});

function agentThat(does: string): { agent: AgentProcess; folder: string; nextChange: () => Promise<void> } {
  const folder = temporaryFolder();
  const program = join(folder, "agent.cjs");
  writeFileSync(program, does);
  let changed = (): void => {};
  const agent = new AgentProcess({
    id: "agent_1",
    address: "127.0.0.1:1",
    dataFolder: folder,
    logFile: join(folder, "log"),
    program,
    onChange: () => changed(),
  });
  const nextChange = async (): Promise<void> => new Promise((resolve) => (changed = resolve));
  return { agent, folder, nextChange };
}

test("there is no timeout while an agent loads its state", async () => {
  const { agent, folder, nextChange } = agentThat(`
    const { existsSync } = require("node:fs");
    process.send({ kind: "reading" });
    const timer = setInterval(() => {
      if (!existsSync(require("node:path").join(process.argv[4], "read"))) return;
      clearInterval(timer);
      process.send({ kind: "listening", id: "agent_1", address: "127.0.0.1:1" });
    }, 10);
  `);
  const started = agent.start();
  await nextChange();
  expect(agent.isReading).toBe(true);
  vi.advanceTimersByTime(longMs);
  expect([agent.state, agent.isReading]).toEqual(["starting", true]);
  writeFileSync(join(folder, "read"), "");
  await started;
  expect([agent.state, agent.isReading]).toEqual(["running", false]);
  await agent.kill();
});

test("the time in which we are suspended does not count against an agent's start or stop", async () => {
  const { agent } = agentThat(`
    process.send({ kind: "listening", id: "agent_1", address: "127.0.0.1:1" });
    process.on("message", () => process.exit(0));
  `);
  // After a suspension, all pending timers fire before any message is read.
  const started = agent.start();
  vi.runOnlyPendingTimers();
  await started;
  const stopped = agent.stop();
  vi.runOnlyPendingTimers();
  await stopped;
  expect(agent.note).toBe("ended with code 0");
});

test("an agent that never reports is killed", async () => {
  const { agent } = agentThat("setInterval(() => {}, 1000);");
  const started = agent.start();
  // It may reject before the test awaits it.
  started.catch(() => {});
  vi.advanceTimersByTime(longMs);
  await expect(started).rejects.toThrow(/did not start/);
  expect(agent.state).toBe("down");
});

test("an agent whose log can't be opened says why it is left out", async () => {
  const { agent } = agentThat("");
  mkdirSync(agent.logFile);
  await expect(agent.start()).rejects.toThrow(agent.logFile);
  expect(agent.leftOut).toMatch(/^agent_1 is not started: .*log/);
});

test("an agent whose process can't be started has the system's error, and no hint at its empty log", async () => {
  const { agent } = agentThat("");
  const { execPath } = process;
  process.execPath = `${execPath}-gone`;
  const started = agent.start();
  process.execPath = execPath;
  await expect(started).rejects.toMatchObject({ failure: { code: "ENOENT" } });
});

test.skipIf(process.platform === "win32")(
  "an agent's error counts even if its exit is seen first",
  async () => {
    // The shell shares the agent's channel, and writes to it once we have reaped the agent.
    const { agent } = agentThat(`
    const report = JSON.stringify({ kind: "failed", failure: { code: "EIO", message: "The disk failed." } });
    const script = 'while kill -0 $1; do :; done; echo "$0" >&3';
    const stdio = ["ignore", "ignore", "ignore", 3];
    require("node:child_process").spawn("/bin/sh", ["-c", script, report, process.pid], { stdio });
    process.exit(1);
  `);
    await expect(agent.start()).rejects.toThrow("agent_1: The disk failed.");
  },
);
