/** Goal: the command's options reach the runtime. Method: its own parser, without starting an agent. */
import { expect, test } from "vitest";
import type { CommandContext } from "../context.ts";
import { agentCommand, type AgentOptions, runtimeOptionsOf } from "./agent.ts";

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
