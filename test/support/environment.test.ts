/** Goal: tests reach neither the user's agents nor the user's repository. Method: a process loads `environment.ts` with such a user's settings. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { findDataFolder } from "../../src/client/find-socket.ts";
import { compiled } from "./compiled.ts";
import { temporaryFolder } from "./runtime.ts";

test("tests find no agents and no git settings of the user, and keep their own settings", () => {
  const home = temporaryFolder();
  mkdirSync(join(home, ".quorate"));
  writeFileSync(join(home, ".gitconfig"), "[commit]\ngpgsign = true\n");
  const ofUser = { HOME: home, TMPDIR: home, QUORATE_DATA: home, GIT_DIR: home, QUORATE_SEEDS: "all" };
  const setup = pathToFileURL(compiled(new URL("environment.ts", import.meta.url))).href;
  const printed = execFileSync(process.execPath, ["--import", setup, "-p", "JSON.stringify(process.env)"], {
    env: { ...ofUser, PATH: process.env["PATH"] },
    encoding: "utf8",
  });
  const env = JSON.parse(printed) as NodeJS.ProcessEnv;
  expect([env["QUORATE_DATA"], env["GIT_DIR"], env["QUORATE_SEEDS"]]).toEqual([undefined, undefined, "all"]);
  expect(findDataFolder(env["TMPDIR"])).toBeUndefined();
  expect(execFileSync("git", ["config", "--list"], { cwd: home, env, encoding: "utf8" })).not.toContain(
    "gpgsign",
  );
});
