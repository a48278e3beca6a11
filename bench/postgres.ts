/** Debian's Postgres with its defaults, and PgBouncer in transaction mode, on loopback. Tests use them, too. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import pg from "pg";
import { freePort } from "../test/support/ports.ts";
import { endProcess } from "./processes.ts";

const versions = "/usr/lib/postgresql";
/** Postgres and PgBouncer refuse to run as root. */
const asUser = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

/** The folder of its programs; undefined if it is not installed. */
export function postgresPrograms(): string | undefined {
  const folders = existsSync(versions)
    ? readdirSync(versions).map((version) => join(versions, version, "bin"))
    : [];
  return folders.findLast((folder) => existsSync(join(folder, "initdb")));
}

export interface PostgresServer {
  readonly port: number;
  readonly url: string;
  /** As the superuser. */
  query<Row extends object>(text: string): Promise<Row[]>;
  /** Resolves to its URL. */
  startPooler(): Promise<string>;
  /** Ends it without a checkpoint, and starts it again. */
  crash(): Promise<void>;
  stop(): Promise<void>;
}

export async function startPostgres(parentFolder: string): Promise<PostgresServer> {
  const folder = mkdtempSync(join(parentFolder, "postgres-"));
  chmodSync(folder, 0o777);
  const [programs, data, port] = [postgresPrograms() ?? "", join(folder, "data"), await freePort()];
  const options = { ...asUser, cwd: folder };
  await promisify(execFile)(
    join(programs, "initdb"),
    ["-D", data, "-U", "postgres", "-A", "trust", "--no-sync"],
    options,
  );
  const urlAt = (at: number): string => `postgres://postgres@127.0.0.1:${at}/postgres`;
  const start = async (): Promise<ChildProcess> =>
    answering(
      urlAt(port),
      spawn(
        join(programs, "postgres"),
        ["-D", data, "-p", String(port), "-h", "127.0.0.1", "-k", "", "-N", "200"],
        { ...options, stdio: "ignore" },
      ),
    );
  const children = [await start()];
  return {
    port,
    url: urlAt(port),
    query: async (text) => queryAt(urlAt(port), text),
    async startPooler() {
      const [own, settings, users] = [await freePort(), join(folder, "pgbouncer.ini"), join(folder, "users")];
      writeFileSync(users, '"postgres" ""\n');
      const lines = [
        `listen_port = ${own}`,
        "listen_addr = 127.0.0.1",
        "unix_socket_dir =",
        "pool_mode = transaction",
        "auth_type = trust",
        `auth_file = ${users}`,
      ];
      writeFileSync(
        settings,
        `[databases]\npostgres = host=127.0.0.1 port=${port}\n[pgbouncer]\n${lines.join("\n")}\n`,
      );
      children.push(
        await answering(
          urlAt(own),
          spawn("/usr/sbin/pgbouncer", [settings], { ...options, stdio: "ignore" }),
        ),
      );
      return urlAt(own);
    },
    async crash() {
      await endProcess(children[0]!, "SIGQUIT");
      children[0] = await start();
    },
    async stop() {
      await Promise.all(
        children.map(async (child, at) => endProcess(child, at === 0 ? "SIGQUIT" : "SIGKILL")),
      );
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

async function queryAt<Row extends object>(url: string, text: string): Promise<Row[]> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    return (await client.query<Row>(text)).rows;
  } finally {
    await client.end();
  }
}

/** Waits for up to two minutes, because Postgres syncs each of its thousands of files after a crash. */
async function answering(url: string, child: ChildProcess): Promise<ChildProcess> {
  for (let attempt = 0; attempt < 2_400 && child.exitCode === null; attempt++) {
    if (await queryAt(url, "SELECT 1").catch(() => false)) return child;
    await sleep(50);
  }
  child.kill("SIGKILL");
  throw new Error(`${url} did not start`);
}
