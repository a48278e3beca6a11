/** What an administrator does to Debian's Postgres while a role with few rights uses it. `database.test.ts` says if it is missing. */
import { tmpdir } from "node:os";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { type PostgresServer, startPostgres } from "../../bench/postgres.ts";
import { LocalCopy } from "../../src/database/local-copy.ts";
import { schema } from "../../src/database/postgres.ts";
import { openEngine } from "../../src/database/url.ts";
import { Writer } from "../../src/database/writer.ts";
import { Agent, connect, type QuorateError } from "../../src/index.ts";
import { silentLogger } from "../../src/platform/logger.ts";
import { missingPackage } from "../support/debian.ts";

const missing = await missingPackage(["postgresql"]);
let postgres: PostgresServer;

/** Makes a role, and the tables in a schema of the same name. `admin` runs statements there as the superuser. */
async function placeOf(name: string): Promise<{ url: string; admin: (text: string) => Promise<unknown> }> {
  const admin = async (text: string): Promise<unknown> =>
    postgres.query(`SET search_path = ${name}; ${text}`);
  await admin(`CREATE ROLE ${name} LOGIN; CREATE SCHEMA ${name}; GRANT USAGE ON SCHEMA ${name} TO ${name}; ${schema}
    GRANT SELECT, INSERT, UPDATE, DELETE ON quorate_heads, quorate_parts TO ${name}`);
  return { url: postgres.url.replace("postgres@", `${name}@`), admin };
}

describe.skipIf(missing !== undefined)("in Postgres", { timeout: 60_000 }, () => {
  beforeAll(async () => void (postgres = await startPostgres(tmpdir())));
  afterAll(async () => postgres.stop());

  test("E5: a replica stays through the restore of a dump, until it can stop the folder", async () => {
    const { url: dataDir, admin } = await placeOf("dumped");
    const [warn, onFatal] = [vi.fn<(line: string) => void>(), vi.fn<() => void>()];
    await using _ = await Agent.start({ id: "a", dataDir, logger: { ...silentLogger, warn }, onFatal });
    const tellsOf = async (cause: string): Promise<boolean> =>
      vi.waitUntil(() => onFatal.mock.calls.length > 0 || warn.mock.calls.join().includes(cause), 30_000);
    await admin(
      "UPDATE quorate_heads SET number = 1; ALTER TABLE quorate_heads DROP CONSTRAINT quorate_heads_pkey",
    );
    await tellsOf("no unique");
    await admin("ALTER TABLE quorate_heads ADD PRIMARY KEY (folder)");
    await vi.waitUntil(() => onFatal.mock.calls.length > 0, 30_000);
    const started = Agent.start({ id: "b", dataDir });
    onTestFinished(async () =>
      started.then(
        async (agent) => agent.close(),
        () => {},
      ),
    );
    await expect(started).rejects.toThrow("has gone back in time");
  });

  test("tables that are hidden from the role do not count as gone", async () => {
    const { url, admin } = await placeOf("hidden");
    const engine = await openEngine(url);
    onTestFinished(async () => engine.close());
    const reads = async (): Promise<unknown[]> =>
      Promise.all(
        [engine.head(), engine.parts([[0, 0]], 1)].map(async (read) => read.catch((error: unknown) => error)),
      );
    const denied = [{ code: "DENIED" }, { code: "DENIED" }];
    await admin("REVOKE USAGE ON SCHEMA hidden FROM hidden");
    expect(await reads()).toMatchObject(denied);
    await admin(`GRANT USAGE ON SCHEMA hidden TO hidden;
      ALTER TABLE quorate_heads ENABLE ROW LEVEL SECURITY; ALTER TABLE quorate_parts ENABLE ROW LEVEL SECURITY`);
    expect(await reads()).toMatchObject(denied);
    await admin(
      "CREATE POLICY own ON quorate_heads USING (true); CREATE POLICY own ON quorate_parts USING (true)",
    );
    expect(await reads()).toEqual([undefined, [[]]]);
    // The tables of other roles are none of ours.
    await admin("DROP TABLE quorate_heads, quorate_parts; CREATE SCHEMA other CREATE TABLE quorate_heads ()");
    expect(await reads()).toEqual([undefined, [[]]]);
  });

  test("a replica that may not read the files takes the lease less and less often, until it may", async () => {
    const { url: dataDir, admin } = await placeOf("unread");
    await using first = await Agent.start({ id: "a", dataDir });
    await using second = await Agent.start({ id: "b", dataDir });
    const takenAtMs: number[] = [];
    const take = Writer.take.bind(Writer);
    using _ = vi.spyOn(Writer, "take").mockImplementation(async (...all) => {
      if (takenAtMs.push(performance.now()) === 5) await admin("GRANT SELECT ON quorate_parts TO unread");
      return take(...all);
    });
    await admin("REVOKE SELECT ON quorate_parts FROM unread");
    await first.close();
    await second.group().state.map.put("k", "v", { timeoutMs: 30_000 });
    expect(takenAtMs[4]! - takenAtMs[3]!).toBeGreaterThan(1000);
  });

  test("a reader connects again once the head stands still, since the name may lead to a new primary", async () => {
    const { url, admin } = await placeOf("moved");
    const engine = await openEngine(url);
    onTestFinished(async () => engine.close());
    (await Writer.take(engine, undefined, {}))!.close();
    using clock = vi.spyOn(performance, "now");
    const readLater = async (): Promise<unknown> => {
      clock.mockReturnValue(performance.now() + 5000);
      return engine.head();
    };
    // This shows each new connection.
    await admin("ALTER ROLE moved NOLOGIN");
    await readLater();
    await admin("UPDATE quorate_heads SET number = 2");
    await readLater();
    await readLater();
    await expect(readLater()).rejects.toThrow("not permitted to log in");
  });

  test("a client that has lost its replica says that the database refuses its login", async () => {
    const { url, admin } = await placeOf("locked_out");
    await using agent = await Agent.start({ id: "a", dataDir: url });
    await using host = await connect({ data: url });
    await agent.close();
    await admin(`ALTER ROLE locked_out NOLOGIN;
      SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'locked_out'`);
    const failure = async (): Promise<unknown> =>
      host
        .group()
        .state.map.get("k", { timeoutMs: 500 })
        .catch((error: QuorateError) => error.hint);
    await expect.poll(failure).toContain("not permitted to log in");
  });

  test("a writer names a table that was dropped", async () => {
    const { url, admin } = await placeOf("dropped");
    const engine = await openEngine(url);
    onTestFinished(async () => engine.close());
    const writer = (await Writer.take(engine, undefined, {}))!;
    await admin("DROP TABLE quorate_parts");
    writer.delete([0, 0], [1, 0]);
    await expect(writer.flush()).rejects.toThrow('"quorate_parts" does not exist');
  });

  test("a page of parts that takes longer than statement_timeout is made smaller", async () => {
    const { url, admin } = await placeOf("hurried");
    const engine = await openEngine(url);
    onTestFinished(async () => engine.close());
    await admin(`INSERT INTO quorate_parts SELECT 'main', 1, part, 0, 0, 'journal/a' FROM generate_series(0, 5) part;
      ALTER TABLE quorate_parts ENABLE ROW LEVEL SECURITY; ALTER ROLE hurried SET statement_timeout = 1000;
      ALTER ROLE hurried SET enable_sort = off;
      CREATE POLICY slow ON quorate_parts USING (pg_sleep(0.2) IS NOT NULL)`);
    await expect(engine.parts([[0, 0]], 16)).rejects.toThrow("statement timeout");
    using copy = await LocalCopy.open(engine);
    const writer = (await Writer.take(engine, undefined, {}))!;
    onTestFinished(() => writer.close());
    expect((await copy.loader.load(writer)).byPath.get("journal/a")?.lastPart).toBe(5);
  });
});
