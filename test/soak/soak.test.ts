/** A soak leaves no processes or files, however it ends. We kill the command in the middle of a run. */
import { spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { allGone } from "../cli/harness.ts";
import { temporaryFolder, until } from "../support/runtime.ts";

const program = fileURLToPath(new URL("main.ts", import.meta.url));

/** The processes with data folders below this one. */
function agentsBelow(folder: string): number[] {
  try {
    const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
    const owners = names.filter((name) => /owner\.\d+$/.test(name));
    return owners.map(
      (name) => (JSON.parse(readFileSync(join(folder, name), "utf8")) as { pid: number }).pid,
    );
  } catch {
    // Folders may be renamed while we read them.
    return [];
  }
}

test("kill -9 leaves no agent and no file, even if an agent is stopped", { timeout: 60_000 }, async () => {
  const folder = temporaryFolder();
  const soak = spawn(process.execPath, [program, "--seed", "1"], {
    env: { ...process.env, TMPDIR: folder },
    stdio: "ignore",
  });
  onTestFinished(() => void soak.kill("SIGKILL"));
  await until(() => agentsBelow(folder).length >= 3, "agents run", 30_000);
  const pids = agentsBelow(folder);
  process.kill(pids[0]!, "SIGSTOP");
  soak.kill("SIGKILL");
  await allGone(pids);
  await until(() => readdirSync(folder).length === 0, "the folder is empty");
  expect(soak.exitCode).toBe(null);
});
