/** The example of a panel: five real models, installed as its first lines say. */
import { execFileSync, type ExecFileSyncOptionsWithStringEncoding, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ensureBuilt, root } from "../cli/harness.ts";
import { environmentOfUser } from "../support/environment.ts";

test.runIf(process.platform === "linux" && process.arch === "x64")(
  "the majority of five models adds better than add3 alone, and four that agree are right over 99 % of the time",
  () => {
    ensureBuilt();
    const folder = mkdtempSync(join(tmpdir(), "quorate-panel-"));
    try {
      cpSync(join(root, "examples/panel"), folder, {
        recursive: true,
        filter: (path) => !path.includes("node_modules"),
      });
      const manifest = readFileSync(join(folder, "package.json"), "utf8").replace(
        "file:../..",
        `file:${root}`,
      );
      writeFileSync(join(folder, "package.json"), manifest);
      const options: ExecFileSyncOptionsWithStringEncoding = {
        cwd: folder,
        encoding: "utf8",
        stdio: ["ignore", "pipe", "ignore"],
        // The test's own timeout cannot end a synchronous call.
        timeout: 120_000,
      };
      execFileSync("npm", ["install", "--omit=optional", "--no-package-lock"], {
        ...options,
        env: environmentOfUser,
      });
      // The library logs over a megabyte.
      const run = spawnSync(process.execPath, ["panel.mjs"], {
        ...options,
        stdio: "pipe",
        maxBuffer: 2 ** 26,
      });
      if (run.status !== 0)
        throw new Error(`It ended with ${run.signal ?? run.status}: ${run.stderr.slice(-2000)}`);
      const lines = run.stdout;
      const right = (title: string): number =>
        Number(new RegExp(`^${title} +([\\d.]+) %`, "m").exec(lines)?.[1]);
      expect(right("majority")).toBeGreaterThan(right("add3 alone"));
      expect(right("at least four of five")).toBeGreaterThan(99);
      expect(lines).toMatch(/worth \d\.\d independent voters/);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  },
  120_000,
);
