/** Goal: the command's options reach the runtime. Method: its own parser, without starting an agent. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { CommandContext } from "../context.ts";
import { agentCommand, type AgentOptions, runtimeOptionsOf } from "./agent.ts";

test("QUORATE_NO_POLLING turns polling off", () => {
  vi.stubEnv("QUORATE_NO_POLLING", "1");
  onTestFinished(() => void vi.unstubAllEnvs());
  const command = agentCommand({ act: (given: unknown) => given } as unknown as CommandContext);
  command.parse(["--data", "a"], { from: "user" });
  expect(runtimeOptionsOf(command.opts<AgentOptions>()).ownsProcess).toBe(false);
});

test.each([
  ["--data a", { ownsProcess: true }],
  ["--data a --no-polling", { ownsProcess: false }],
  ["--data a --gossip off", { gossip: false }],
  ["--data a --gossip wan", { gossip: { profile: "wan" } }],
  ["--data a --election-timeout 3s", { electionTimeoutMs: [3000, 6000], heartbeatMs: 1000 }],
])("quorate agent %s", (line, expected) => {
  const command = agentCommand({ act: (given: unknown) => given } as unknown as CommandContext);
  expect(command.parseOptions(line.split(" "))).toEqual({ operands: [], unknown: [] });
  expect(runtimeOptionsOf(command.opts<AgentOptions>())).toMatchObject(expected);
});
