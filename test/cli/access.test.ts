/**
 * Goal: roles work for an operator with commands alone, and outlast restarts and restores. Method: real processes; the
 * Python file of the guide as one more client.
 */
import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";

import { TableClient } from "../../src/faces/table-client.ts";
import { freePort } from "../support/runtime.ts";
import { root, Workplace } from "./harness.ts";

test(
  "a token works over TLS; a backup keeps the roles; --local-admin restores access",
  { timeout: 90_000 },
  async () => {
    await using place = new Workplace();
    const address = `127.0.0.1:${await freePort()}`;
    await place.run(["init", `a=${address}`, "--data", "fleet", "--keys", "keys"]);
    const start = async (data: string, ...flags: readonly string[]) => {
      const agent = place.start(["agent", "--data", data, ...flags]);
      await agent.shows(/a listens on/);
      return agent;
    };
    const as = async (token: unknown, ...args: readonly string[]) =>
      place.runAs(String(token), [...args, "--agent", address, "--keys", "keys/authority.crt"]);
    const first = await start("fleet/a");
    const { token: admin } = await place.json([
      "access",
      "token",
      "root",
      "--role",
      "admin",
      "--data",
      "fleet",
    ]);
    const ci = (await as(admin, "access", "token", "ci", "--role", "write", "--prefix", "ci/")).stdout;

    // The program starts with another authority, and reads its file again once that has changed.
    await place.run(["init", `b=${address}`, "--data", "other", "--keys", "foreign"]);
    const script = [
      "import os, shutil",
      "from quorate import Quorate",
      `q = Quorate("https://${address}", keys="foreign/authority.crt")`,
      'os.replace(shutil.copy("keys/authority.crt", "new.crt"), "foreign/authority.crt")',
      'q.put("ci/last", 7)',
    ].join("\n");
    const env = { PATH: process.env["PATH"], PYTHONPATH: join(root, "examples"), QUORATE_ACCESS_TOKEN: ci };
    const python = spawnSync("python3", ["-B", "-c", script], { cwd: place.folder, env, encoding: "utf8" });
    expect(python).toMatchObject({ status: 0, stderr: "" });
    expect(await as(ci, "get", "ci/last")).toMatchObject({ code: 0, stdout: "7\n" });
    expect((await as(ci, "backup", "all.backup")).stderr).toContain('ci may only use what begins with "ci/"');
    expect((await as(admin, "log", "--by", "ci")).stdout).toMatch(
      /^\d+ {2}\S+Z {2}ci \(token ci\) {2}map put ci\/last\n$/,
    );

    // The command under a lock has the same rights, besides the fencing token.
    const inner = [process.execPath, join(root, "dist/cli/quorate.cjs"), "access", "me", "--data", "fleet"];
    const locked = await place.runProcess(["lock", "ci/deploy", "--data", "fleet", "--", ...inner], "", {
      QUORATE_ACCESS_TOKEN: ci,
    });
    expect(locked).toMatchObject({ code: 0, stdout: "ci has the role write in ci/…\n" });
    await as(admin, "vote", "open", "ci/merge", "Merge?", "--voters", "ci,root");
    expect((await as(ci, "vote", "cast", "ci/merge", "yes")).stdout).toContain("ci has voted");
    expect((await as(ci, "vote", "cast", "ci/merge", "yes", "--as", "root")).stderr).toContain(
      "proves ci, not root",
    );
    expect((await as(admin, "access", "grant", "ci", "--role", "read")).stderr).toContain(
      "--prefix ci/, or lift",
    );

    // A token also counts for the status if the certificate beside it has no role.
    await place.run(["keys", "--client", "bob"]);
    await as(admin, "access", "revoke", "@others");
    const status = ["status", "--agent", address, "--keys", "keys/bob.pem"];
    expect((await place.run(status)).stderr).toContain("the certificate of bob has no role");
    expect(await place.runProcess(status, "", { QUORATE_ACCESS_TOKEN: ci })).toMatchObject({ code: 0 });

    expect(await as(admin, "access", "revoke", "@local")).toMatchObject({ code: 0 });
    expect(await as(admin, "backup", "all.backup")).toMatchObject({ code: 0 });
    await first.end();
    await place.run(["init", `a=${address}`, "--data", "again", "--keys", "keys", "--from", "all.backup"]);
    const second = await start("again/a");
    expect(await as(ci, "get", "ci/last")).toMatchObject({ code: 0, stdout: "7\n" });
    expect((await place.run(["get", "ci/last", "--data", "again"])).stderr).toContain(
      "@local has the role none",
    );
    expect(await place.run(["put", "k", "1", "--data", "again"])).toMatchObject({ code: 1 });
    expect(await place.run(["status", "--data", "again"])).toMatchObject({ code: 0 });

    await second.end();
    await start("again/a", "--local-admin");
    const { token } = await place.json([
      "access",
      "token",
      "root",
      "--role",
      "admin",
      "--data",
      "again/a",
      "--pin",
    ]);
    expect((await as(token, "access")).stdout).toMatch(/^ci +write in ci\/… +its token$/m);
    expect((await as(admin, "access")).stderr).toContain("the token is unknown or revoked");
  },
);

test("new keys name the hosts that were given", async () => {
  await using place = new Workplace();
  await place.run(["keys", "a", "--host", "Agents.Example.com", "--host", "[fd00::1]"]);
  const certificate = new X509Certificate(readFileSync(join(place.folder, "keys/a.pem")));
  expect([certificate.checkHost("agents.example.com"), certificate.checkIP("fd00::1")]).not.toContain(
    undefined,
  );
  await place.run(["init", "c=192.0.2.1:7400", "--data", "fleet"]);
  expect(
    new X509Certificate(readFileSync(join(place.folder, "keys/c.pem"))).checkIP("192.0.2.1"),
  ).toBeDefined();
  expect(await place.run(["keys", "b", "--host", "example.com:7400"])).toMatchObject({ code: 2 });
});

test("commands don't undo what another admin has changed since they listed the grants", async () => {
  await using place = new Workplace();
  await place.serve();
  const list = vi.spyOn(TableClient.prototype, "list");
  onTestFinished(() => list.mockRestore());
  /** The next lists look as they did before the first grant. */
  const outdate = (count: number): void => {
    for (let at = 0; at < count; at++) list.mockResolvedValueOnce([]);
  };
  const roles = async (token: string) => (await place.runAs(token, ["access", "list", "--json"])).stdout;
  const admin = String((await place.json(["access", "token", "admin", "--role", "admin"]))["token"]);
  await place.json(["access", "revoke", "ann"]);
  await place.json(["access", "grant", "bob", "--role", "read", "--prefix", "x/"]);
  const before = await roles(admin);
  outdate(1);
  expect((await place.run(["login", "ann"])).stderr).toContain("ann is revoked");
  for (const command of ["grant", "token"]) {
    outdate(1);
    expect((await place.run(["access", command, "bob", "--role", "write"])).stderr).toContain("limited to");
  }
  expect(await roles(admin)).toBe(before);

  // It lists the rules, and then the grants twice.
  outdate(3);
  const rule = ["gates", "rule", "a:*", "--of", "bob"];
  expect(await place.json(rule)).toMatchObject({ admin: { name: "admin-2" } });
  await place.runAs(admin, ["access", "revoke", "@local"]);
  const revoked = await roles(admin);
  outdate(3);
  expect(await place.runAs(admin, rule)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("From now on") as string,
  });
  expect(await roles(admin)).toBe(revoked);
});
