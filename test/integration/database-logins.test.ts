/** Databases that want TLS or a login: one member of Debian's etcd, and its Postgres. `database.test.ts` says if they are missing. */
import { spawn } from "node:child_process";
import {
  chmodSync,
  chownSync,
  copyFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { startPostgres } from "../../bench/postgres.ts";
import { endProcess } from "../../bench/processes.ts";
import { freePort } from "../support/ports.ts";
import { makeMissingKeys } from "../../src/cli/keys/key-folder.ts";
import { openEngine } from "../../src/database/url.ts";
import { Agent } from "../../src/index.ts";
import { missingPackage } from "../support/debian.ts";

const missing = await missingPackage(["postgresql", "pgbouncer", "etcd-server"]);
const slow = { timeoutMs: 30_000 };
let folder = "";
/** Each file has a key, its certificate, and that of the authority. */
const pem = (name: string): string => join(folder, `${name}.pem`);

async function headAt(url: string): Promise<unknown> {
  const engine = await openEngine(url);
  await using _open = { [Symbol.asyncDispose]: async () => engine.close() };
  return await engine.head();
}

describe.skipIf(missing !== undefined)("a database", { timeout: 120_000 }, () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "quorate-logins-"));
    await makeMissingKeys(folder, ["server", "ann"]);
    await makeMissingKeys(join(folder, "foreign"), ["ann"]);
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  test("etcd takes a password or a certificate, and a replica logs in again when its token is revoked", async () => {
    const [plain, secure, peer] = await Promise.all(
      [0, 1, 2].map(async () => `127.0.0.1:${await freePort()}`),
    );
    // etcd's trust file may hold only certificates.
    const certificates = readFileSync(pem("server"), "utf8").match(
      /-+BEGIN CERTIFICATE[^]*?END CERTIFICATE-+/g,
    );
    writeFileSync(pem("trusted"), certificates?.at(-1) ?? "");
    const flags = {
      "data-dir": join(folder, "etcd"),
      "listen-client-urls": `http://${plain},https://${secure}`,
      "advertise-client-urls": `http://${plain}`,
      "listen-peer-urls": `http://${peer}`,
      "initial-advertise-peer-urls": `http://${peer}`,
      "initial-cluster": `default=http://${peer}`,
      "cert-file": pem("server"),
      "key-file": pem("server"),
      "trusted-ca-file": pem("trusted"),
      "client-cert-auth": "true",
    };
    const etcd = spawn(
      "etcd",
      Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
      { stdio: "ignore" },
    );
    await using _stop = { [Symbol.asyncDispose]: async () => endProcess(etcd, "SIGKILL") };
    const admin = async (path: string, body: object, authorization = ""): Promise<{ token: string }> => {
      const headers = authorization === "" ? {} : { authorization };
      const answer = await fetch(`http://${plain}/v3/auth/${path}`, {
        method: "POST",
        headers,
        body: JSON.stringify(body),
      });
      expect({ path, status: answer.status }).toEqual({ path, status: 200 });
      return (await answer.json()) as { token: string };
    };
    await vi.waitFor(async () => admin("role/add", { name: "own" }), 30_000);
    const perm = { permType: "READWRITE", key: btoa("/quorate/"), range_end: btoa("/quorate0") };
    await admin("role/grant", { name: "own", perm });
    for (const [name, role] of [
      ["root", "root"],
      ["ann", "own"],
    ]) {
      await admin("user/add", { name, password: "p@ss" });
      await admin("user/grant", { user: name, role });
    }
    await admin("enable", {});

    await expect(headAt(`etcd://${plain}`)).rejects.toMatchObject({ code: "DENIED" });
    await expect(headAt(`etcd://ann:wrong@${plain}`)).rejects.toMatchObject({
      code: "DENIED",
      message: /^(?!.*wrong@).*password/,
    });
    await expect(headAt(`etcd://${secure}`)).rejects.toMatchObject({ hint: /etcds:/ });
    await expect(headAt(`etcds://${secure}?cacert=${pem("foreign/ann")}`)).rejects.toMatchObject({
      message: /certificate/,
      hint: /cacert/,
    });

    const warnings: string[] = [];
    const logger = { info: () => {}, warn: (line: string) => void warnings.push(line), error: () => {} };
    await using agent = await Agent.start({ id: "a", dataDir: `etcd://ann:p%40ss@${plain}`, logger });
    const { map } = agent.group().state;
    await map.put("k", 1, slow);
    // Setting a password revokes the user's tokens.
    const { token } = await admin("authenticate", { name: "root", password: "p@ss" });
    await admin("user/changepw", { name: "ann", password: "p@ss" }, token);
    await map.put("k", 2, slow);
    expect(warnings.filter((line) => line.includes("token"))).toEqual([]);
    const files = `cacert=${pem("ann")}&cert=${pem("ann")}&key=${pem("ann")}`;
    expect(await headAt(`etcds://${secure}?${files}`)).toMatchObject({ replica: /^a at/ });

    copyFileSync(pem("foreign/ann"), pem("renewed"));
    const engine = await openEngine(`etcds://${secure}?${files.replaceAll(pem("ann"), pem("renewed"))}`);
    await using _open = { [Symbol.asyncDispose]: async () => engine.close() };
    rmSync(pem("renewed"));
    await expect(engine.head()).rejects.toMatchObject({ code: "CANNOT_CONNECT" });
    copyFileSync(pem("ann"), pem("renewed"));
    expect(await engine.head()).toBeDefined();
  });

  test("Postgres has its certificate checked only with sslmode=verify-full, as psql does", async () => {
    const postgres = await startPostgres(tmpdir());
    await using _stop = { [Symbol.asyncDispose]: async () => postgres.stop() };
    await expect(headAt(`${postgres.url}?sslmode=require`)).rejects.toMatchObject({
      code: "DENIED",
      message: /SSL/,
    });
    const data = (await postgres.query<{ data_directory: string }>("SHOW data_directory"))[0]!.data_directory;
    const { uid, gid } = statSync(data);
    for (const file of ["server.crt", "server.key"].map((name) => join(data, name))) {
      copyFileSync(pem("server"), file);
      chmodSync(file, 0o600);
      chownSync(file, uid, gid);
    }
    await postgres.query("ALTER SYSTEM SET ssl = on");
    await postgres.query("SELECT pg_reload_conf()");
    await vi.waitFor(async () => headAt(`${postgres.url}?sslmode=require`), 30_000);
    const checked = `${postgres.url}?sslmode=verify-full&sslrootcert=`;
    expect(await headAt(checked + pem("ann"))).toBeUndefined();
    await expect(headAt(checked + pem("foreign/ann"))).rejects.toMatchObject({
      code: "DENIED",
      message: /certificate/,
    });

    expect(await headAt(`${postgres.url}?ssl=false`)).toBeUndefined();
    expect(await headAt(`${postgres.url}?ssl=require&sslrootcert=${pem("ann")}`)).toBeUndefined();
    for (const password of ["50%off", "a b"])
      expect(await headAt(checked.replace("@", `:${password}@`) + pem("ann"))).toBeUndefined();
    expect(await headAt(`postgres://postgres@/?host=127.0.0.1&port=${postgres.port}`)).toBeUndefined();

    writeFileSync(join(data, "pg_hba.conf"), "hostssl all all 127.0.0.1/32 trust\n");
    await postgres.query("SELECT pg_reload_conf()");
    await vi.waitFor(
      async () => expect(headAt(`${postgres.url}?sslmode=disable`)).rejects.toThrow("pg_hba"),
      30_000,
    );
    expect(await headAt(postgres.url)).toBeUndefined();
    expect(await headAt(`${postgres.url}?sslmode=allow`)).toBeUndefined();
    for (const options of [
      "ssl=true",
      "ssl=true&sslmode=allow",
      "sslmode=allow&sslmode=verify-full",
      `sslmode=allow&sslrootcert=${pem("foreign/ann")}`,
    ])
      await expect(headAt(`${postgres.url}?${options}`)).rejects.toThrow("certificate");
  });
});
