/** `quorate tour agents`: runs `examples/coding-agents` with a few tasks. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Command } from "commander";

import type { CommandContext } from "../context.ts";
import { exitCodes, refusal } from "../failure.ts";
import { untilInterrupted } from "../interrupts.ts";
import { newCommand } from "../options.ts";
import { packageRoot } from "../package-root.ts";

const tasks = 8;

export function agentsCommand(context: CommandContext): Command {
  const command = newCommand("agents", "four coding agents share a git repository, and one is killed", [
    "quorate tour agents",
  ]);
  return context.act(command, async () => {
    const git = spawnSync("git", ["--version"]);
    // Ctrl-C ends git, too.
    if (git.status !== 0 && git.signal === null)
      throw refusal("NO_SUCH_PROGRAM", "This tour needs git.", "Install it.");
    const example = spawn(
      process.execPath,
      [join(packageRoot, "examples/coding-agents/main.mjs"), String(tasks)],
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    // Finish even if the reader of our output has gone, so that the example does not outlive us.
    process.stdout.on("error", () => {});
    const closed = once(example, "close");
    void untilInterrupted(context.interrupts).then(() => example.kill("SIGINT"));
    for await (const line of createInterface(example.stdout)) context.result({ line }, [line]);
    await closed;
    if (context.interrupts.aborted) return exitCodes.interrupted;
    return example.exitCode === 0 ? exitCodes.ok : exitCodes.failed;
  });
}
