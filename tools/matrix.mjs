/**
 * Runs tests on other versions of Node, which micromamba installs from conda-forge. `npm run matrix` runs all tests on each supported
 * version. Numbers choose versions, and other arguments go to vitest: `npm run matrix -- 24 src/log`.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const given = process.argv.slice(2);
const asked = given.filter((word) => /^\d+$/.test(word));
const forVitest = given.filter((word) => !asked.includes(word));

/** The folder with the programs of this major version. @param {string} version */
function install(version) {
  const prefix = join(root, "node_modules", ".cache", "matrix", `node-${version}`);
  const programs = join(prefix, "bin");
  if (existsSync(join(programs, "node"))) return programs;
  console.log(`matrix: installing Node ${version}`);
  const args = [
    "create",
    "-qy",
    "-p",
    prefix,
    "--override-channels",
    "-c",
    "conda-forge",
    `nodejs=${version}`,
  ];
  const { error, status } = spawnSync("micromamba", args, { stdio: "inherit" });
  if (status === 0) return programs;
  const why =
    error === undefined ? "" : " Install micromamba, or run `npx vitest run` with a Node of your own.";
  console.error(`matrix: could not install Node ${version}.${why}`);
  return process.exit(1);
}

const rows = (asked.length > 0 ? asked : ["20", "22", "24", "26"]).map((version) => {
  const programs = install(version);
  // Tests that start processes must find the same Node.
  const env = { ...process.env, PATH: `${programs}${delimiter}${process.env["PATH"] ?? ""}` };
  const args = [
    join(root, "node_modules", "vitest", "vitest.mjs"),
    "run",
    "--experimental.fsModuleCache",
    ...forVitest,
  ];
  const { status } = spawnSync(join(programs, "node"), args, {
    cwd: root,
    env,
    stdio: "inherit",
    timeout: 30 * 60_000,
  });
  return { node: version, result: status === 0 ? "ok" : "FAILED" };
});
console.table(rows);
process.exitCode = rows.every(({ result }) => result === "ok") ? 0 : 1;
