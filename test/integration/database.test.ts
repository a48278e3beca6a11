/** Data folders in real databases: Debian's Postgres, also behind PgBouncer, and three members of etcd. Without them, these tests say why they are left out. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { type EtcdCluster, startEtcd } from "../../bench/etcd.ts";
import { postgresPrograms, type PostgresServer, startPostgres } from "../../bench/postgres.ts";
import type { Head } from "../../src/database/engine.ts";
import { GrpcClient } from "../../src/database/grpc.ts";
import { Etcd } from "../../src/database/etcd.ts";
import { schema } from "../../src/database/postgres.ts";
import { Notes } from "../support/runtime.ts";
import { journalIn } from "../support/database-place.ts";
import { FileLoader } from "../../src/database/file-loader.ts";
import { openEngine } from "../../src/database/url.ts";
import { Writer } from "../../src/database/writer.ts";
import { Agent, connect, defineMachine, type QuorateError } from "../../src/index.ts";
import { nodeFaceClock } from "../../src/platform/face-clock.ts";
import { runJournalTests } from "../../src/testing/journals.ts";
import { ensureBuilt, root, Workplace } from "../cli/harness.ts";
import { type Database, soakReplicas } from "../soak/replicas.ts";
import { missingPackage } from "../support/debian.ts";
import { silentLogger } from "../../src/platform/logger.ts";
import pg from "pg";
import { freePort } from "../support/ports.ts";
import { rejectionOf } from "../support/rejection-of.ts";
import { makeMissingKeys } from "../../src/cli/keys/key-folder.ts";

const missing = await missingPackage(["postgresql", "pgbouncer", "etcd-server"]);
const slow = { timeoutMs: 30_000 };
let [postgres, etcd, pooler, folders] = [{} as PostgresServer, {} as EtcdCluster, "", 0];
const etcdAt = (addresses: readonly string[]): string => `etcd://${addresses.join()}`;
const etcdPorts = (): number[] => etcd.endpoints.map((endpoint) => Number(new URL(endpoint).port));
const inNewFolder = (url: string): string => `${url}?folder=f${++folders}`;
const urls = {
  Postgres: () => inNewFolder(postgres.url),
  PgBouncer: () => inNewFolder(pooler),
  etcd: () => inNewFolder(etcdAt(etcdPorts().map((port) => `127.0.0.1:${port}`))),
};

async function sqlAt(url: string, text: string): Promise<void> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    await client.query(text);
  } finally {
    await client.end();
  }
}

test.runIf(missing !== undefined)(`the tests of databases are left out: ${missing}`, () =>
  expect(missing).toBeTypeOf("string"),
);

describe.skipIf(missing !== undefined)("a data folder", { timeout: 180_000 }, () => {
  const servers = new AsyncDisposableStack();
  beforeAll(async () => {
    ensureBuilt();
    postgres = servers.adopt(await startPostgres(tmpdir()), async (server) => server.stop());
    etcd = servers.adopt(await startEtcd(tmpdir()), async (cluster) => cluster.stop());
    pooler = await postgres.startPooler();
  });
  afterAll(async () => servers.disposeAsync());

  describe.each(["PgBouncer", "etcd"] as const)("in %s", (engine) => {
    describe("passes the acceptance tests for disks", () => {
      runJournalTests(
        test,
        journalIn(async () => openEngine(urls[engine]())),
      );
    });

    test("is shared by the replicas of a program, whose handles go on through a takeover", async () => {
      const dataDir = urls[engine]();
      const counter = defineMachine({
        version: 1,
        initial: () => ({ n: 0 }),
        commands: { add: (state, by: number) => (state.n += by) },
        queries: {},
      });
      const spec = { mechanism: "raft", state: { counter } } as const;
      const [first, second] = await Promise.all([
        Agent.start({ id: "a", dataDir }),
        Agent.start({ id: "b", dataDir }),
      ]);
      const groups = [first, second].map((agent) => agent.group("own", spec));
      expect(
        (await Promise.all(groups.map(async ({ state }) => state.counter.add(1, slow)))).toSorted(
          (a, b) => a - b,
        ),
      ).toEqual([1, 2]);
      await using client = await connect({ data: dataDir });
      await using third = await Agent.start({ id: "c", dataDir });
      const last = third.group("own", spec);
      await Promise.all([first.close(), second.close()]);
      expect([
        await last.state.counter.add(1, slow),
        await client.group("own", spec).state.counter.add(1, slow),
      ]).toEqual([3, 4]);
      expect(() => third.group("more", { mechanism: "raft", members: ["a", "b"] })).toThrow("has one member");
    });

    test("is restored from a backup, serves commands, and is backed up again", async () => {
      await using place = new Workplace();
      const data = ["--data", urls[engine]()];
      await place.serve();
      await place.json(["put", "model", "v42"]);
      await place.json(["backup", "there.snapshot"]);
      expect(await place.run(["get", "model", ...data])).toMatchObject({
        code: 1,
        stderr: /has no data folder yet/,
      });
      await place.json(["restore", "there.snapshot", ...data]);
      expect(await place.run(["restore", "there.snapshot", ...data])).toMatchObject({
        code: 1,
        stderr: /has a data folder already/,
      });
      await place.start(["up", ...data]).shows(/active at/);
      await place.json(["put", "more", "1", ...data]);
      expect(await place.runProcess(["get", "model"], "", { QUORATE_DATA: data[1]! })).toMatchObject({
        code: 0,
        stdout: /v42/,
      });
      for (const command of [["down"], ["up", "--mechanism", "raft", "--replication-quorum", "2"]])
        expect(await place.run([...command, ...data])).toMatchObject({
          code: 2,
          stderr: /not for a data folder in a database/,
        });
      await place.json(["backup", "back.snapshot", ...data]);
      await place.json(["restore", "back.snapshot", "--data", "back"]);
      await place.serve({ data: "back" });
      expect((await place.run(["get", "more", "--data", "back"])).stdout).toBe("1\n");
    });
  });

  test("is copied by a standby before its start resolves", async () => {
    const dataDir = urls.Postgres();
    await using active = await Agent.start({ id: "a", dataDir });
    await active.group().state.map.put("model", "v42", slow);
    let end = (): void => {};
    const mayEnd = new Promise<boolean>((resolve) => (end = () => resolve(false)));
    const follow = vi.spyOn(FileLoader.prototype, "follow").mockReturnValueOnce(mayEnd);
    onTestFinished(() => follow.mockRestore());
    const started = vi.fn<() => void>();
    const starting = Agent.start({ id: "b", dataDir }).finally(started);
    // It has seen several renewals by then.
    await vi.waitUntil(() => follow.mock.calls.length > 10, slow.timeoutMs);
    expect(started).not.toHaveBeenCalled();
    end();
    await (await starting).close();
  });

  test("E9: is applied by a standby, whose takeover replays nothing", async () => {
    const dataDir = urls.Postgres();
    const applied = { active: 0, standby: 0 };
    const specOf = (replica: keyof typeof applied) => {
      const add = (state: { n: number }): number => {
        applied[replica] += 1;
        return ++state.n;
      };
      const counter = defineMachine({
        version: 1,
        initial: () => ({ n: 0 }),
        commands: { add },
        queries: {},
      });
      return { mechanism: "raft", state: { counter } } as const;
    };
    await using active = await Agent.start({ id: "a", dataDir });
    await using standby = await Agent.start({ id: "b", dataDir });
    const first = active.group("own", specOf("active")).state.counter;
    const second = standby.group("own", specOf("standby")).state.counter;
    for (let count = 0; count < 3; count++) await first.add(undefined, slow);
    await expect.poll(() => applied).toEqual({ active: 3, standby: 3 });
    await first.add(undefined, slow);
    await active.close();
    expect(await second.add(undefined, slow)).toBe(5);
    expect(applied.standby).toBe(5);
  });

  test("E3: answers no read once its lease is over, until it has renewed it", async () => {
    await using agent = await Agent.start({ id: "a", dataDir: urls.Postgres() });
    const { map } = agent.group().state;
    await map.put("k", 1, slow);
    // Each clock reading jumps ahead, as if the machine had slept.
    let ms = nodeFaceClock.passedMs();
    const sleeping = vi.spyOn(nodeFaceClock, "passedMs").mockImplementation(() => (ms += 10_000));
    await expect(
      map.get("k", { timeoutMs: 300 }).finally(() => sleeping.mockRestore()),
    ).rejects.toMatchObject({ outcome: "notDone" });
    expect((await map.get("k", slow))?.value).toBe(1);
  });

  test("E6: that is rolled back stops, and after `recover --force` continues with higher versions and tokens", async () => {
    await using place = new Workplace();
    const dataDir = urls.Postgres();
    const errors: Error[] = [];
    await using agent = await Agent.start({ id: "a", dataDir, onFatal: (error) => errors.push(error) });
    const { map, leases } = agent.group().state;
    await map.put("k", "yesterday", slow);
    await using client = await connect({ data: dataDir, ...slow });
    const values = client.group("load", { mechanism: "gossip" }).values()[Symbol.asyncIterator]();
    const watched = rejectionOf(values.next());
    const own = `WHERE folder = 'f${folders}'`;
    await postgres.query(
      `BEGIN ISOLATION LEVEL REPEATABLE READ; CREATE TABLE heads AS SELECT * FROM quorate_heads ${own}; CREATE TABLE parts AS SELECT * FROM quorate_parts ${own}; COMMIT`,
    );
    const [version, { token }] = [await map.put("k", "today", slow), await leases.acquire("lock")];
    await postgres.query(
      ["heads", "parts"]
        .map(
          (table) =>
            `DELETE FROM quorate_${table} ${own}; INSERT INTO quorate_${table} SELECT * FROM ${table};`,
        )
        .join(" "),
    );
    await vi.waitUntil(() => errors.length > 0, 30_000);
    expect((errors[0] as QuorateError).code).toBe("DIVERGED");
    expect(await watched).toMatchObject({ code: "DIVERGED" });
    await client.close();
    await expect(Agent.start({ id: "b", dataDir })).rejects.toThrow("has gone back in time");
    expect(await place.json(["recover", "--data", dataDir])).toMatchObject({ changed: false });
    await place.json(["recover", "--data", dataDir, "--force"]);
    await using next = await Agent.start({ id: "b", dataDir });
    const { state } = next.group();
    expect((await state.map.get("k", slow))?.value).toBe("yesterday");
    expect(await state.map.put("k", "later")).toBeGreaterThan(version);
    expect((await state.leases.acquire("lock")).token).toBeGreaterThan(token);
  });

  test("E5: that is rolled back is stopped by its replica once the database takes that write", async () => {
    await postgres.query("CREATE DATABASE refusing");
    const dataDir = postgres.url.replace(/postgres$/, "refusing");
    const [warn, onFatal] = [vi.fn<(line: string) => void>(), vi.fn<() => void>()];
    await using _ = await Agent.start({ id: "a", dataDir, logger: { ...silentLogger, warn }, onFatal });
    const refusal = (code: string): string =>
      `CREATE OR REPLACE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ${code}; END'`;
    const tellsOf = async (cause: string): Promise<boolean> =>
      vi.waitUntil(() => onFatal.mock.calls.length > 0 || warn.mock.calls.join().includes(cause), 30_000);
    await sqlAt(
      dataDir,
      `${refusal("read_only_sql_transaction")}; UPDATE quorate_heads SET number = 1;
       CREATE TRIGGER refusal BEFORE UPDATE ON quorate_heads FOR EACH ROW WHEN (NEW.stopped <> '') EXECUTE FUNCTION refuse()`,
    );
    await tellsOf("is read-only");
    await sqlAt(dataDir, refusal("disk_full"));
    await tellsOf("disk_full");
    await sqlAt(dataDir, "DROP TRIGGER refusal ON quorate_heads");
    await vi.waitUntil(() => onFatal.mock.calls.length > 0, 30_000);
    await expect(Agent.start({ id: "b", dataDir })).rejects.toThrow("has gone back in time");
  });

  test("E8: that was copied leads neither clients nor replicas to the original's replica", async () => {
    await using place = new Workplace();
    const [data, copy] = [urls.Postgres(), urls.Postgres()];
    await using original = await Agent.start({ id: "a", dataDir: data });
    const { map } = original.group().state;
    await map.put("k", "original", slow);
    const copied = (table: string): string =>
      `CREATE TEMP TABLE copy AS SELECT * FROM ${table} WHERE folder = 'f${folders - 1}'; UPDATE copy SET folder = 'f${folders}'; INSERT INTO ${table} SELECT * FROM copy; DROP TABLE copy;`;
    await postgres.query(
      `BEGIN ISOLATION LEVEL REPEATABLE READ; ${copied("quorate_heads")} ${copied("quorate_parts")} COMMIT`,
    );
    const { code, stderr } = await place.run(["get", "k", "--data", copy, "--timeout", "1s"]);
    expect([code, stderr]).toEqual([1, expect.stringMatching(/No replica .* is active/)]);
    await using second = await Agent.start({ id: "b", dataDir: copy });
    await second.group().state.map.put("k", "copy", slow);
    expect((await map.get("k", slow))?.value).toBe("original");
  });

  test("E8: keeps its clients from another cluster at the port of an earlier replica", async () => {
    const data = urls.Postgres();
    const first = await Agent.start({ id: "a", dataDir: data });
    first.group();
    await using client = await connect({ data, ...slow });
    const { map } = client.group().state;
    await map.put("who", "ours", slow);
    await first.close();
    await using stranger = await Agent.start({ id: "s", dataDir: urls.Postgres(), listen: first.address });
    await stranger.group().state.map.put("who", "theirs", slow);
    await expect(map.get("who", { timeoutMs: 1000 })).rejects.toMatchObject({ outcome: "notDone" });
    await using second = await Agent.start({ id: "b", dataDir: data });
    second.group();
    expect((await map.get("who", slow))?.value).toBe("ours");

    // `recover` makes the folder itself a new cluster.
    await second.close();
    await using place = new Workplace();
    await place.json(["recover", "--data", data, "--force"]);
    await using third = await Agent.start({ id: "c", dataDir: data });
    third.group();
    expect((await map.get("who", slow))?.value).toBe("ours");
  });

  test("E8: keeps a standby's own handles from another cluster at the port of the active replica", async () => {
    const dataDir = urls.Postgres();
    await using place = new Workplace();
    const port = `${await freePort()}`;
    const active = place.start(["up", "--data", dataDir, "--port", port]);
    await active.shows(/active at/);
    await place.json(["put", "who", "ours", "--data", dataDir]);
    await using standby = await Agent.start({ id: "b", dataDir });
    // The standby passes connections on until the lease is over.
    await active.end("SIGKILL");
    await using stranger = await Agent.start({
      id: "s",
      dataDir: urls.Postgres(),
      listen: `127.0.0.1:${port}`,
    });
    await stranger.group().state.map.put("who", "theirs", slow);
    expect((await standby.group().state.map.get("who", slow))?.value).toBe("ours");
  });

  test("E5: that is rolled back ends the leases of its clients at once", async () => {
    await postgres.query("CREATE DATABASE leasing");
    const dataDir = postgres.url.replace(/postgres$/, "leasing");
    await using agent = await Agent.start({ id: "a", dataDir, onFatal: () => {} });
    const own = await agent.group().state.leases.acquire("own", { ttlMs: 3_600_000 });
    await using client = await connect({ data: dataDir, ...slow });
    const other = await client.group().state.leases.acquire("other", { ttlMs: 3_600_000 });
    await sqlAt(dataDir, "UPDATE quorate_heads SET number = 1");
    await vi.waitUntil(() => own.signal.aborted && other.signal.aborted, 30_000);
    expect(String(own.signal.reason)).toContain("may have been lost with the group's data");
  });

  test("is not replaced by an empty one if its head or its tables are gone", async () => {
    await postgres.query("CREATE DATABASE gone");
    const dataDir = postgres.url.replace(/postgres$/, "gone");
    const sql = async (text: string): Promise<void> => sqlAt(dataDir, text);
    await (await Agent.start({ id: "a", dataDir })).close();
    await sql("DELETE FROM quorate_heads");
    await expect(Agent.start({ id: "a", dataDir })).rejects.toThrow("has files, but no head");
    await sql("DELETE FROM quorate_parts");
    const errors: Error[] = [];
    await using _ = await Agent.start({ id: "a", dataDir, onFatal: (error) => errors.push(error) });
    await sql("DROP TABLE quorate_heads, quorate_parts");
    await vi.waitUntil(() => errors.length > 0, 30_000);
    await expect(Agent.start({ id: "b", dataDir })).rejects.toThrow("has gone back in time");
    await sql("ALTER DATABASE gone SET default_transaction_read_only = on");
    await expect(Agent.start({ id: "c", dataDir: `${dataDir}?folder=other` })).rejects.toThrow(
      "is read-only",
    );
  });

  test("keeps the data of a dump that was restored while a replica looked", async () => {
    await using place = new Workplace();
    await postgres.query("CREATE DATABASE restored");
    const dataDir = postgres.url.replace(/postgres$/, "restored");
    const errors: Error[] = [];
    await using agent = await Agent.start({ id: "a", dataDir, onFatal: (error) => errors.push(error) });
    const version = await agent.group().state.map.put("k", "precious", slow);
    await sqlAt(dataDir, "CREATE TABLE dump AS SELECT * FROM quorate_parts");
    await sqlAt(dataDir, "DROP TABLE quorate_heads, quorate_parts");
    await vi.waitUntil(() => errors.length > 0, 30_000);
    // The replica has written a stopped head, so the dump's own is refused.
    await sqlAt(dataDir, "INSERT INTO quorate_parts SELECT * FROM dump");
    await place.json(["recover", "--data", dataDir, "--force"]);
    await using next = await Agent.start({ id: "b", dataDir });
    const { map } = next.group().state;
    expect((await map.get("k", slow))?.value).toBe("precious");
    expect(await map.put("k", "later")).toBeGreaterThan(version);
  });

  test("answers HTTP when its replica is active for the second time", async () => {
    const dataDir = urls.Postgres();
    const lines: string[] = [];
    const logger = { ...silentLogger, info: (line: string) => void lines.push(line) };
    await using agent = await Agent.start({ id: "a", dataDir, logger });
    const { map } = agent.group().state;
    const status = async (): Promise<number> => (await fetch(`http://${agent.address}/v1/map/k`)).status;
    await map.put("k", 1, slow);
    expect(await status()).toBe(200);
    await postgres.query(
      `UPDATE quorate_heads SET epoch = epoch + 1, number = number + 1, writer = 'gone' WHERE folder = 'f${folders}'`,
    );
    await vi.waitUntil(() => lines.filter((line) => line.includes("is active")).length === 2, 30_000);
    await map.get("k", slow);
    expect(await status()).toBe(200);
  });

  test.each(["cancel", "terminate"])(
    "E4: acknowledges nothing that a synchronous standby lacks, even if an operator says %s",
    async (verb) => {
      // A role or server may be set to send no warnings.
      const engine = await openEngine(`${urls.Postgres()}&options=-c%20client_min_messages%3Derror`);
      const writer = (await Writer.take(engine, undefined, { leaseMs: 60_000 }))!;
      const requireStandby = async (name: string): Promise<void> => {
        await postgres.query(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`);
        await postgres.query("SELECT pg_reload_conf()");
      };
      onTestFinished(async () =>
        requireStandby("").then(async () => writer.release().then(async () => engine.close())),
      );
      const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
      const waits = async (): Promise<boolean> => (await postgres.query(`SELECT 1 ${waiting}`)).length > 0;
      await requireStandby("away");
      // The writer's next renewal waits, once the setting holds.
      await vi.waitUntil(waits, 30_000);
      const { number } = writer.head;
      await postgres.query(`SELECT pg_${verb}_backend(pid) ${waiting}`);
      await vi.waitUntil(async () => (await engine.head())!.number > number, 30_000);
      await vi.waitUntil(waits, 30_000);
      expect(writer.head.number).toBe(number);
      await requireStandby("");
      await writer.flush();
    },
  );

  test("E7: reads nothing from a standby, whatever it lacks, and leaves it once the name leads to the primary", async () => {
    await postgres.query("CREATE DATABASE moved");
    const url = postgres.url.replace(/postgres$/, "moved");
    // A connection keeps the settings of its start, as it keeps its server.
    const leadTo = async (server: string) =>
      postgres.query(`ALTER DATABASE moved SET test.server = ${server}`);
    await sqlAt(
      url,
      `ALTER DATABASE moved SET search_path = public, pg_catalog;
       CREATE FUNCTION public.pg_is_in_recovery() RETURNS boolean LANGUAGE sql AS $$ SELECT current_setting('test.server') = 'standby' $$`,
    );
    await leadTo("standby");
    const engine = await openEngine(url);
    onTestFinished(async () => engine.close());
    for (const replayed of ["", schema]) {
      await sqlAt(url, replayed);
      await expect(engine.head()).rejects.toThrow("is a read-only standby");
      await expect(engine.parts([[0, 0]], 1)).rejects.toThrow("is a read-only standby");
    }
    await leadTo("promoted");
    expect([await engine.head(), await engine.parts([[0, 0]], 1)]).toEqual([undefined, [[]]]);
  });

  test("leaves no query waiting in Postgres while its table is locked", async () => {
    await postgres.query("CREATE DATABASE locked");
    const dataDir = postgres.url.replace(/postgres$/, "locked");
    await sqlAt(dataDir, schema);
    const [engine, locker] = [await openEngine(dataDir), new pg.Client(dataDir)];
    await locker.connect();
    onTestFinished(async () => {
      await Promise.all([engine.close(), locker.end()]);
    });
    await locker.query("BEGIN; LOCK TABLE quorate_heads");
    await Promise.all([
      expect(engine.head()).rejects.toMatchObject({ code: "CANNOT_CONNECT" }),
      expect(Writer.take(engine, undefined, {})).rejects.toHaveProperty(
        "hint",
        expect.stringContaining("a lock"),
      ),
    ]);
    const waiting = "SELECT 1 FROM pg_locks WHERE NOT granted AND relation = 'quorate_heads'::regclass";
    await expect.poll(async () => (await locker.query(waiting)).rowCount, { timeout: 10_000 }).toBe(0);
  });

  test.each(["prefer", "allow", "require"])(
    "on a server without TLS takes sslmode=%s as psql does",
    async (mode) => {
      const engine = await openEngine(`${urls.Postgres()}&sslmode=${mode}`);
      onTestFinished(async () => engine.close());
      const code = await engine.head().catch((error: QuorateError) => error.code);
      expect(code).toBe(mode === "require" ? "DENIED" : undefined);
    },
  );

  test.each([
    ["user", () => pooler.replace("postgres@", "nobody@")],
    ["database", () => pooler.replace(/postgres$/, "other")],
    ["option", () => `${pooler}?options=-csearch_path=other`],
  ])("is denied if PgBouncer does not know the %s", async (_, url) => {
    const engine = await openEngine(url());
    onTestFinished(async () => engine.close());
    await expect(engine.head()).rejects.toMatchObject({ code: "DENIED" });
  });

  test.each([
    ["put k 1", "SIGKILL"],
    ["put k 1", "SIGSTOP"],
    ["gossip members", "SIGKILL"],
  ] as const)("makes `%s` wait for the takeover after %s", async (command, signal) => {
    await using place = new Workplace();
    const environment = { QUORATE_DATA: `"${urls.Postgres()}"` };
    const first = place.start(["up", "--json"], environment);
    const pid = Number((await first.shows(/"pid": ?(\d+)/))[1]);
    await place.start(["agent", "--listen", "127.0.0.1:0"], environment).shows(/standing by/);
    process.kill(pid, signal);
    expect(
      await place.runProcess([...command.split(" "), "--timeout", "30s"], "", environment),
    ).toMatchObject({
      code: 0,
    });
    await first.end("SIGKILL");
  });

  test("is followed through a takeover by the commands that run until Ctrl-C", async () => {
    await using place = new Workplace();
    const data = urls.Postgres();
    const replica = (): ReturnType<Workplace["start"]> =>
      place.start(["agent", "--data", data, "--listen", "127.0.0.1:0"]);
    const first = replica();
    await first.shows(/127\.0\.0\.1:\d+/);
    const [status, backups, gates] = [
      place.start(["status", "--watch", `--data=${data}`]),
      place.start(["backup", "backups", "--every", "1s", "--json", "--data", data]),
      place.start(["gates", "--watch", "--data", data]),
    ];
    await using client = await connect({ data, ...slow });
    const { state } = client.group();
    const ask = async (gate: string): Promise<unknown> =>
      state.gates.once(gate, {}, () => null, { approvers: ["ann"], whenAsked: "return", ...slow });
    await ask("before");
    await Promise.all([status.shows(/leader/), backups.shows(/"index"/), gates.shows(/gate=before/)]);
    const [, address = ""] = await replica().shows(/standing by[^]*?(127\.0\.0\.1:\d+)/);
    await first.end("SIGKILL");
    const version = await state.map.put("k", "after", slow);
    await ask("after");
    await Promise.all([status.shows(new RegExp(address)), gates.shows(new RegExp(`${address}/#gate=after`))]);
    await vi.waitUntil(
      () => [...backups.stdout.matchAll(/"index": ?(\d+)/g)].some(([, index]) => Number(index) >= version),
      30_000,
    );
    expect(await Promise.all([status, backups, gates].map(async (command) => command.end()))).toEqual([
      0, 0, 0,
    ]);
  });

  test("that was served with keys is not served without", async () => {
    await using place = new Workplace();
    await makeMissingKeys(place.folder, ["agent_1"]);
    const dataDir = urls.etcd();
    await (await Agent.start({ id: "a", dataDir, keys: join(place.folder, "agent_1.pem") })).close();
    await expect(Agent.start({ id: "b", dataDir })).rejects.toThrow("is served with keys");
  });

  test("in Postgres commits even while the event loop is blocked", async () => {
    const engine = await openEngine(`${postgres.url}?folder=meanwhile`);
    const writer = (await Writer.take(engine, undefined, {}))!;
    writer.close();
    const committed = engine.commit(writer.head, {
      head: { ...writer.head, number: 7 },
      puts: [],
      deletes: [],
    });
    // This blocks the event loop, as applying does.
    const wait = `SET statement_timeout = '30s'; DO $$ BEGIN
      WHILE (SELECT number FROM quorate_heads WHERE folder = 'meanwhile') <> 7 LOOP PERFORM pg_sleep(0.01); END LOOP; END $$`;
    execFileSync(join(postgresPrograms()!, "psql"), [postgres.url, "-c", wait], { timeout: 40_000 });
    expect(await committed).toBe(true);
    await engine.close();
  });

  test("outlasts a login that is refused for a while", async () => {
    await postgres.query("CREATE ROLE rotated SUPERUSER LOGIN");
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
    await using agent = await Agent.start({
      id: "a",
      dataDir: urls.Postgres().replace("postgres@", "rotated@"),
      logger,
    });
    const { map } = agent.group().state;
    await postgres.query("ALTER ROLE rotated NOLOGIN");
    await postgres.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'rotated'");
    await vi.waitUntil(() => warnings.some((line) => line.includes("not permitted to log in")), 30_000);
    await postgres.query("ALTER ROLE rotated LOGIN");
    expect(await map.put("k", 1, slow)).toBeGreaterThan(0);
  });

  test("needs rights only to its two tables, as docs/database.md grants them", async () => {
    const page = readFileSync(join(root, "docs/database.md"), "utf8");
    expect(page).toContain(schema);
    await postgres.query(
      "CREATE ROLE quorate LOGIN; CREATE SCHEMA own; GRANT USAGE ON SCHEMA own TO quorate; ALTER ROLE quorate SET search_path = own",
    );
    const dataDir = postgres.url.replace("postgres@", "quorate:secret@");
    await expect(Agent.start({ id: "a", dataDir })).rejects.toMatchObject({
      code: "DENIED",
      message: /^(?!.*secret).*permission denied/,
    });
    await postgres.query(`SET search_path = own; ${/```sql\n([^`]*GRANT[^`]*)/.exec(page)?.[1]}`);
    await using agent = await Agent.start({ id: "a", dataDir });
    expect(await agent.group().state.map.put("k", 1, slow)).toBeGreaterThan(0);
  });

  test("in etcd refuses writes long before the quota is reached, and still answers reads, also after a takeover", async () => {
    const engine = await openEngine(urls.etcd());
    const used = 0.8 * 2 ** 31 - (await engine.room())!;
    await engine.close();
    let isFull = false;
    const warnings: string[] = [];
    const logger = {
      ...silentLogger,
      warn: (line: string) => void warnings.push(line),
      error: (line: string) => void (isFull ||= line.includes("is full")),
    };
    const folder = urls.etcd();
    await using agent = await Agent.start({
      id: "a",
      dataDir: `${folder}&quota=${(used + 25e6) / 0.8}`,
      logger,
    });
    const { map } = agent.group().state;
    await map.put("0", "first", slow);
    for (let key = 1; key < 200 && !isFull; key++)
      await map.put(String(key), "x".repeat(200_000), { timeoutMs: 500 }).catch(() => {});
    expect(isFull).toBe(true);
    expect(warnings.filter((line) => /quota.*compact/.test(line))).toHaveLength(1);
    expect(await map.size(slow)).toBeLessThan(125);
    expect(await map.get("0", slow)).toBeDefined();
    await agent.close();
    await using next = await Agent.start({ id: "b", dataDir: `${folder}&quota=${(used + 10e6) / 0.8}` });
    expect(await next.group().state.map.get("0", slow)).toBeDefined();
  });

  test("in etcd refuses writes near the quota, also if its journal could recycle a segment", async () => {
    const folder = urls.etcd();
    for (const id of ["a", "b"]) {
      await using agent = await Agent.start({ id, dataDir: folder });
      await agent.group().state.map.put("k", id, slow);
    }
    await using tight = await Agent.start({ id: "c", dataDir: `${folder}&quota=1000000` });
    const { map } = tight.group().state;
    expect(await map.get("k", slow)).toMatchObject({ value: "b" });
    await expect(map.put("k", "c", { timeoutMs: 1000 })).rejects.toMatchObject({ code: "DISK_FULL" });
  });

  test("in etcd stays active if a burst of writes reaches the quota", async () => {
    const room = vi.spyOn(Etcd.prototype, "room").mockResolvedValue(14e6);
    onTestFinished(() => room.mockRestore());
    const notes = new Notes();
    await using agent = await Agent.start({ id: "a", dataDir: urls.etcd(), logger: notes });
    // From now on, the replica only counts what it writes.
    room.mockRejectedValue(new Error("no answer"));
    const { map } = agent.group().state;
    const put = async (key: number) => map.put(String(key), "x".repeat(900_000), slow);
    void Promise.allSettled(Array.from({ length: 20 }, async (_, key) => put(key)));
    await expect.poll(() => notes.lines.join(), { timeout: slow.timeoutMs }).toMatch(/is full|stops/);
    // A linearizable read waits for the commands that were accepted.
    expect(await map.size(slow)).toBeLessThan(20);
    expect(notes.lines.join()).not.toContain("stops");
  });

  test("in etcd is read in closed ranges, except at its end, and no part is missed", async () => {
    const engine = await openEngine(urls.etcd());
    onTestFinished(async () => engine.close());
    const keys = ["1,0", "1,1", "1,2", "2,0", "2,300", "2,301", "5,0", "5,1", "6,0", "6,1"];
    const keyOf = (text: string) => text.split(",").map(Number) as [number, number];
    const puts = keys
      .map(keyOf)
      .map(([file, part]) => ({ file, part, at: 0, length: 1, bytes: Uint8Array.of(1) }));
    await engine.commit("any", { head: {} as Head, puts, deletes: [] });
    const after = async (count: number, ...from: string[]): Promise<string[][]> =>
      (await engine.parts(from.map(keyOf), count)).map((page) =>
        page.map(({ file, part }) => `${file},${part}`),
      );
    for (const count of [1, 2, 3, 20])
      for (const [at, key] of keys.entries()) {
        const [page = []] = await after(count, key);
        const rest = keys.slice(at + 1, at + 1 + count);
        expect(page).toEqual(rest.slice(0, Math.max(page.length, 2)));
      }
    expect(await after(20, "1,0")).toEqual([keys.slice(1)]);
    using call = vi.spyOn(GrpcClient.prototype, "call");
    expect(await after(1, "1,2", "2,301", "5,1", "6,1")).toEqual([["2,0"], ["5,0"], ["6,0"], []]);
    expect(JSON.stringify(call.mock.calls).match(/parts0/g)).toHaveLength(1);
    expect(call).toHaveBeenCalledOnce();
  });

  test("in etcd logs that others have filled it, also while nothing is written", async () => {
    const notes = new Notes();
    await using agent = await Agent.start({ id: "a", dataDir: urls.etcd(), logger: notes });
    await agent.group().state.map.put("k", "a", slow);
    const room = vi.spyOn(Etcd.prototype, "room");
    onTestFinished(() => room.mockRestore());
    // By then, the watch of a local disk would sleep.
    await expect.poll(() => room.mock.calls.length).toBeGreaterThan(2);
    room.mockResolvedValue(0);
    await expect.poll(() => notes.lines.join()).toContain("the disk is full");
  });

  // This test comes last, since it kills a member of etcd for good.
  test.each<[string, () => Database]>([
    [
      "Postgres",
      () => ({
        ports: [postgres.port],
        url: ([at]) => `postgres://postgres@${at}/postgres?folder=soak`,
        hurt: async () => postgres.crash(),
      }),
    ],
    [
      "etcd",
      () => ({
        ports: etcdPorts(),
        url: (all) => `${etcdAt(all)}/soak`,
        hurt: async () => etcd.kill(await etcd.leader()),
      }),
    ],
  ])(
    "E2 E4: in %s keeps one history while replicas are killed, paused and cut off, and the database fails",
    async (_name, database) => {
      const seed = Date.now();
      const { findings, epochs, answers } = await soakReplicas(
        join(root, "dist/cli/quorate.cjs"),
        database(),
        seed,
      );
      expect({ seed, findings }).toEqual({ seed, findings: [] });
      expect(epochs).toBeGreaterThan(2);
      expect(answers).toBeGreaterThan(50);
    },
  );
});
