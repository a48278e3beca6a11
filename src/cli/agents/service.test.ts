/**
 * Goal: systemd and launchd read the units as meant, whatever a path contains, and no agent is started again and again on a damaged disk.
 * Method: `systemd-analyze`, another parser of property lists, and the shell that launchd would run.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";

import { temporaryFolder } from "../../../test/support/runtime.ts";
import { agentId } from "../../core/ids.ts";
import { createClusterFolder } from "../cluster/cluster-folder.ts";
import { run } from "../program.ts";
import { isForOtherFolder, launchdPlist, type Service, systemdUnit } from "./service.ts";

const dataFolder = `/srv/it's 100% "mine" & <$HOME> é/a`;

function running(...command: readonly string[]): Service {
  return { id: "a", dataFolder, command, user: "root" };
}

test("systemd accepts the unit, and % and $ are escaped", ({ skip }) => {
  const unit = systemdUnit(running(process.execPath, "agent", "--data", dataFolder));
  expect(unit).toContain(`"--data" "/srv/it's 100%% \\"mine\\" & <$$HOME> é/a"\n`);
  expect(unit).toContain("\nRestartPreventExitStatus=1\n");
  const file = join(temporaryFolder(), "quorate-a.service");
  writeFileSync(file, unit);
  const { error, status, stderr } = spawnSync("systemd-analyze", ["verify", file], { encoding: "utf8" });
  skip(error !== undefined, "systemd-analyze is not there");
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
});

test.each([systemdUnit, launchdPlist])("another project's unit of the same name is noticed: %#", (unitOf) => {
  const file = join(temporaryFolder(), "quorate-a");
  const unit = unitOf(running("/new/node"));
  const isOther = (old: string): boolean => {
    writeFileSync(file, old);
    return isForOtherFolder(file, unit);
  };
  expect(isForOtherFolder(file, unit)).toBe(false);
  expect(isOther("")).toBe(false);
  expect(isOther(unitOf(running("/old/node")))).toBe(false);
  expect(isOther(unitOf({ ...running("/new/node"), dataFolder: "/srv/other/a" }))).toBe(true);
});

/** What `quorate service` prints with these options for the agent. */
async function printedWith(options: string): Promise<{ out: string; err: string }> {
  const folder = join(temporaryFolder(), "fleet");
  await createClusterFolder(folder, [{ id: agentId("a"), address: "127.0.0.1:7400" }]);
  const printed = { out: "", err: "" };
  const out = { write: (text: string) => (printed.out += text) };
  const err = { write: (text: string) => (printed.err += text) };
  const argv = ["service", "--data", folder, "--", ...options.split(" ")];
  await run(argv, { out, err, environment: {} }, new AbortController().signal);
  return printed;
}

test.skipIf(process.platform === "win32").each(["--keys k.pem", "--keys=k.pem"])(
  "the unit has an absolute path for %s, since a service runs in another folder",
  async (options) => expect((await printedWith(options)).out).toContain(resolve("k.pem")),
);

test.skipIf(process.platform === "win32")(
  "a second data folder among the agent's options is refused",
  async () => {
    expect((await printedWith("--data other")).err).toContain("The service sets --data itself.");
  },
);

test.skipIf(process.platform === "win32").each([
  ["--join nope", "is not host:port"],
  ["--advertise 0.0.0.0:7400", "every interface"],
  ["--election-timeout 5ms", "[5, 10]"],
  ["--lost a/b", "not a name"],
  ["--keys=", "name is empty"],
])("there is no unit for %s, with which the agent would be restarted for ever", async (options, why) => {
  expect(await printedWith(options)).toEqual({ out: "", err: expect.stringContaining(why) as string });
});

/** The property list as launchd sees it; undefined if Python is not there. */
function readBack(service: Service): { readonly ProgramArguments: readonly string[] } | undefined {
  const read = "import json, plistlib, sys; print(json.dumps(plistlib.loads(sys.stdin.buffer.read())))";
  const { error, stdout } = spawnSync("python3", ["-c", read], {
    encoding: "utf8",
    input: launchdPlist(service),
  });
  return error === undefined ? (JSON.parse(stdout) as { ProgramArguments: string[] }) : undefined;
}

test("launchd gets every argument as it is", ({ skip }) => {
  const found = readBack(running("node", "agent", "--data", dataFolder));
  skip(found === undefined, "Python is not there");
  expect(found).toMatchObject({ Label: "quorate.a", KeepAlive: { SuccessfulExit: false } });
  expect(found?.ProgramArguments.slice(-4)).toEqual(["node", "agent", "--data", dataFolder]);
});

test("under launchd, exit code 1 ends the service, others start it again, and SIGTERM reaches the agent", async ({
  skip,
}) => {
  const [shell = "", ...wrapper] = readBack(running())?.ProgramArguments ?? [];
  skip(shell === "", "Python is not there");
  const exitCodeOf = (code: number) => spawnSync(shell, [...wrapper, "sh", "-c", `exit ${code}`]).status;
  expect([0, 1, 2, 3].map(exitCodeOf)).toEqual([0, 0, 2, 3]);

  const agent =
    "process.once('SIGTERM', () => process.exit(7)); setInterval(() => {}, 1000); console.log('runs')";
  const service = spawn(shell, [...wrapper, process.execPath, "-e", agent], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(service.stdout, "data");
  service.kill("SIGTERM");
  expect(await once(service, "exit")).toEqual([7, null]);
});
