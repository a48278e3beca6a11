/** What an administrator does to Debian's Postgres while a role with few rights uses it. `database.test.ts` says if it is missing. */
import { tmpdir } from "node:os";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { type PostgresServer, startPostgres } from "../../bench/postgres.ts";
import { schema } from "../../src/database/postgres.ts";
import { Agent } from "../../src/index.ts";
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
  beforeAll(async () => void (postgres = await startPostgres(tmpdir())), 60_000);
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
});
