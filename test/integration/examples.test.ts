/** Goal: examples that start processes keep to their own agents, and end. Method: real runs, in the environment of a user with other agents. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { newToken } from "../../src/net/token.ts";
import { ensureBuilt, root } from "../cli/harness.ts";
import { environmentOfUser } from "../support/environment.ts";
import { temporaryFolder } from "../support/runtime.ts";

/** Runs the example, and interrupts it at a line with `text`. Resolves to its exit code, and the files that it has left. */
async function runUntil(text: string, words: readonly string[], more: Record<string, string> = {}) {
  ensureBuilt();
  const folder = temporaryFolder();
  const own = { TMPDIR: folder, QUORATE_DATA: join(folder, "mine"), QUORATE_ACCESS_TOKEN: newToken() };
  const child = spawn(process.execPath, words, {
    cwd: join(root, "examples"),
    env: { ...environmentOfUser, ...own, ...more },
    stdio: ["ignore", "pipe", "ignore"],
  });
  onTestFinished(() => void child.kill("SIGINT"));
  createInterface(child.stdout).on("line", (line) => {
    if (line.includes(text)) child.kill("SIGINT");
  });
  const [code] = (await once(child, "close")) as [number | null];
  return { code, left: readdirSync(folder) };
}

test("one-laptop leaves the user's agents alone, and removes its own after Ctrl-C", async () => {
  expect(await runUntil("members add", ["one-laptop.mjs"])).toEqual({ code: 130, left: [] });
}, 60_000);

test("coding agents go on after a commit has failed", async () => {
  const tools = temporaryFolder();
  const git = `#!/bin/sh\ncase "$4" in change*) mkdir '${tools}/failed' && exit 1;; esac\nPATH=\${PATH#*:} exec git "$@"\n`;
  writeFileSync(join(tools, "git"), git, { mode: 0o755 });
  const PATH = `${tools}:${process.env["PATH"]}`;
  const { code } = await runUntil(": committed", ["coding-agents/main.mjs", "3"], { PATH });
  expect([code, readdirSync(tools)]).toEqual([130, ["failed", "git"]]);
}, 60_000);
