/** Goal: the SQL of the lock guide fences. Method: run it as printed on Debian's Postgres. */
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { Client } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { startPostgres } from "../../bench/postgres.ts";
import { missingPackage } from "../support/debian.ts";

const missing = await missingPackage(["postgresql"]);
const guide = readFileSync(new URL("../../docs/guides/locks-leases-leaders.md", import.meta.url), "utf8");

test.skipIf(missing !== undefined)(
  "an earlier holder can't write after a later one has read",
  { timeout: 120_000 },
  async () => {
    const [read = "", write = ""] = guide.match(/^UPDATE .*/gm) ?? [];
    const postgres = await startPostgres(tmpdir());
    onTestFinished(async () => postgres.stop());
    await postgres.query("CREATE TABLE reports AS SELECT 7 AS id, 0::bigint AS token, 'none' AS body");
    const client = new Client(postgres.url);
    await client.connect();
    onTestFinished(async () => client.end());
    const [earlier, later] = [2 ** 40, 2 ** 40 + 1];
    expect((await client.query(write, [earlier, "first"])).rowCount).toBe(1);
    expect((await client.query(read, [later])).rows).toEqual([{ body: "first" }]);
    expect((await client.query(write, [earlier, "late"])).rowCount).toBe(0);
    expect((await client.query(read, [earlier])).rowCount).toBe(0);
    expect((await client.query(write, [later, "second"])).rowCount).toBe(1);
  },
);
