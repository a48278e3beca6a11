/**
 * Agents that another user has started: with sudo, or as root in a container with the folder mounted. Each command names the owner. The test
 * runs as root and becomes `nobody` for a while, so it is skipped elsewhere.
 */
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, readdirSync, rmdirSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

import { createClusterFolder } from "../../src/cli/cluster/cluster-folder.ts";
import { agentId } from "../../src/core/ids.ts";
import { Agent, connect } from "../../src/index.ts";
import { failure, freePort } from "../support/runtime.ts";
import { openBackup } from "../../src/files/backup/backup-file.ts";
import { root, Workplace } from "./harness.ts";

const nobody = 65_534;

async function asNobody<T>(action: () => Promise<T>, id = nobody): Promise<T> {
  process.seteuid?.(id);
  try {
    return await action();
  } finally {
    process.seteuid?.(0);
  }
}

/** The other user must also be able to read this program, and to start this Node. */
async function canTry(): Promise<boolean> {
  if (process.getuid?.() !== 0) return false;
  const mayRun = async (): Promise<boolean> =>
    statSync(join(root, "package.json")).isFile() && spawnSync(process.execPath, ["-v"]).status === 0;
  return asNobody(mayRun).catch(() => false);
}

test.runIf(await canTry())(
  "a user id without a name, as in many containers, can use every command",
  async () => {
    await using place = new Workplace();
    chmodSync(place.folder, 0o755);
    const { stderr } = await asNobody(async () => place.run(["gates"]), 12_345);
    expect(stderr).toContain("There are no agents here");
  },
);

test.runIf(await canTry())("another user's empty folder is replaced by a private one", async () => {
  await using place = new Workplace();
  chmodSync(place.folder, 0o777);
  const dataDir = join(place.folder, "data");
  mkdirSync(dataDir);
  await asNobody(async () => Agent.init({ id: "a", dataDir }));
  expect(statSync(dataDir)).toMatchObject({ uid: nobody, mode: 0o40_700 });
});

test.runIf(await canTry())("a cluster is made behind a link to another user's open folder", async () => {
  await using place = new Workplace();
  const disk = join(place.folder, "disk");
  mkdirSync(disk);
  for (const folder of [place.folder, disk]) chmodSync(folder, 0o777);
  symlinkSync(disk, join(place.folder, "link"));
  await asNobody(async () =>
    createClusterFolder(join(place.folder, "link"), [{ id: agentId("a"), address: "127.0.0.1:1" }]),
  );
  expect(statSync(join(disk, "a"))).toMatchObject({ uid: nobody, mode: 0o40_700 });
});

test.runIf(await canTry())(
  "a cluster is made in another user's open folder that can't be replaced",
  async () => {
    await using place = new Workplace();
    const disk = join(place.folder, "disk");
    mkdirSync(disk);
    for (const folder of [place.folder, disk]) chmodSync(folder, 0o1777);
    await asNobody(async () => createClusterFolder(disk, [{ id: agentId("a"), address: "127.0.0.1:1" }]));
    expect(statSync(join(disk, "a"))).toMatchObject({ uid: nobody, mode: 0o40_700 });
  },
);

test.runIf(await canTry())(
  "a backup in a folder that this user can't enter is not called missing",
  async () => {
    await using place = new Workplace();
    chmodSync(place.folder, 0o700);
    const error = await asNobody(async () => failure(() => openBackup(join(place.folder, "saved"))));
    expect(error.code).toBe("DENIED");
  },
);

test.runIf(await canTry()).each(["closed", "removed"])(
  "commands that are given their agents work from a %s folder",
  async (how) => {
    await using place = new Workplace();
    chmodSync(place.folder, 0o777);
    const [data, here] = [join(place.folder, "data"), join(place.folder, "here")];
    await asNobody(async () => createClusterFolder(data, [{ id: agentId("a"), address: "127.0.0.1:1" }]));
    mkdirSync(here, 0o700);
    process.chdir(here);
    if (how === "removed") rmdirSync(here);
    const run = async (...words: readonly string[]) => asNobody(async () => place.run(words));
    expect(await run("down", "--data", data)).toMatchObject({ code: 0 });
    expect((await run("get", "k", "--data", data)).stderr).toContain(`quorate up --detach --data ${data}`);
    expect((await run("get", "k", "--agent", `127.0.0.1:${await freePort()}`)).stderr).toContain(
      "CANNOT_CONNECT",
    );
    expect((await run("get", "k")).stderr).toMatch(/here belongs to root|current folder was removed/);
  },
);

test.runIf(await canTry())("a journal's file that sudo has left is named with its owner", async () => {
  await using place = new Workplace();
  chmodSync(place.folder, 0o777);
  const data = join(place.folder, ".quorate");
  await asNobody(async () => createClusterFolder(data, [{ id: agentId("a"), address: "127.0.0.1:1" }]));
  const journal = join(data, "a/journal");
  for (const name of readdirSync(journal)) chownSync(join(journal, name), 0, 0);
  const { stdout } = await asNobody(async () => place.run(["journal", "check"]));
  expect(stdout).toMatch(/NOT READ: .*\.segment belongs to root/);
  expect(stdout).toContain(`sudo chown -R nobody ${data}\n`);
});

test.runIf(await canTry())("every command says that the agents belong to another user", async () => {
  await using place = new Workplace();
  chmodSync(place.folder, 0o755);
  expect(await place.run(["up", "--detach"])).toMatchObject({ code: 0 });
  const folder = join(place.folder, ".quorate/agent_1");
  const told = `${folder} belongs to root, and nobody may not use it.`;
  try {
    for (const command of [
      "status",
      "put k v",
      "lock deploy -- true",
      "up --detach",
      "down",
      "journal check",
    ]) {
      const { code, stderr } = await asNobody(async () => place.run(command.split(" ")));
      expect([command, code, stderr]).toEqual([command, 1, expect.stringContaining(told)]);
      expect(stderr).toContain(`sudo chown -R nobody ${join(place.folder, ".quorate")}`);
    }
    const { stdout } = await asNobody(async () => place.run(["doctor"]));
    expect(stdout).toContain(told);
    const error = await asNobody(async () => failure(async () => connect()));
    expect([error.code, error.message]).toEqual(["DENIED", told]);
  } finally {
    expect(await place.run(["down"])).toMatchObject({ code: 0 });
  }
});
