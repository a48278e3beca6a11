/** Goal: in a database, programs and commands that lack a user's machine lose none of its commands. Method: replicas on Debian's Postgres. */
import { tmpdir } from "node:os";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type PostgresServer, startPostgres } from "../../bench/postgres.ts";
import { Agent, connect, defineMachine, map } from "../../src/index.ts";
import { ensureBuilt, Workplace } from "../cli/harness.ts";
import { missingPackage } from "../support/debian.ts";

const missing = await missingPackage(["postgresql"]);
const slow = { timeoutMs: 30_000 };
const counter = defineMachine({
  version: 1,
  initial: () => ({ n: 0 }),
  commands: { add: (state, by: number) => (state.n += by) },
  queries: {},
});
const spec = { mechanism: "raft", state: { counter, map: map<string>() } } as const;

describe.skipIf(missing !== undefined)("a group with a user's machine", { timeout: 120_000 }, () => {
  let postgres: PostgresServer;
  beforeAll(async () => {
    ensureBuilt();
    postgres = await startPostgres(tmpdir());
  });
  afterAll(async () => postgres.stop());

  test("E10: ends a replica that lacks the machine, and goes on at the next one", async () => {
    const dataDir = `${postgres.url}?folder=lacking`;
    const errors: Error[] = [];
    await using first = await Agent.start({ id: "a", dataDir });
    await first.group("main", spec).state.counter.add(5, slow);
    await using lacking = await Agent.start({ id: "b", dataDir, onFatal: (error) => errors.push(error) });
    lacking.group();
    await first.close();
    await expect.poll(() => errors, { timeout: 30_000 }).toMatchObject([{ code: "DATA_VERSION" }]);
    expect(errors[0]!.message).toContain("counter");
    await using next = await Agent.start({ id: "c", dataDir });
    expect(await next.group("main", spec).state.counter.add(1, slow)).toBe(6);
  });

  test("E10: goes on at a replica that lacks only unused kinds, and refuses commands for those", async () => {
    const dataDir = `${postgres.url}?folder=unused`;
    await using first = await Agent.start({ id: "a", dataDir });
    await first.group().state.map.put("k", "kept", slow);
    await using next = await Agent.start({ id: "b", dataDir });
    const { state } = next.group("main", spec);
    await first.close();
    await using client = await connect({ data: dataDir, ...slow });
    await expect(client.group().state.queues.enqueue("mail", 1, slow)).rejects.toMatchObject({
      code: "BAD_OPTION",
      outcome: "notDone",
    });
    expect([(await state.map.get("k", slow))?.value, await state.counter.add(1, slow)]).toEqual(["kept", 1]);
  });

  test("E11: is not served after an interrupted restore, until that is repeated", async () => {
    await using place = new Workplace();
    const [source, dataDir] = [`${postgres.url}?folder=source`, `${postgres.url}?folder=cut`];
    await using first = await Agent.start({ id: "a", dataDir: source });
    await first.group("main", spec).state.counter.add(5, slow);
    await place.json(["backup", "saved", "--data", source]);
    const restore = ["restore", "saved", "--data", dataDir];
    await postgres.query(
      "ALTER TABLE quorate_heads ADD CONSTRAINT cut CHECK (folder <> 'cut' OR generation = 0)",
    );
    const stuck = place.start(restore);
    const parts = async () => postgres.query("SELECT 1 FROM quorate_parts WHERE folder = 'cut'");
    await expect.poll(parts, { timeout: 30_000 }).not.toEqual([]);
    await stuck.end("SIGKILL");
    await postgres.query("ALTER TABLE quorate_heads DROP CONSTRAINT cut");
    await postgres.query("UPDATE quorate_heads SET lease_ms = 0 WHERE folder = 'cut'");
    await expect(Agent.start({ id: "b", dataDir })).rejects.toMatchObject({ code: "DATA_MISSING" });
    await place.json(restore);
    await using next = await Agent.start({ id: "b", dataDir });
    expect(await next.group("main", spec).state.counter.add(1, slow)).toBe(6);
    // It has loaded all groups, so a standby need not wait for the longer lease.
    expect(await postgres.query("SELECT lease_ms FROM quorate_heads WHERE folder = 'cut'")).toEqual([
      { lease_ms: 1500 },
    ]);
  });

  test.each(["log", "snapshot"])(
    "E6: goes on above all lost versions after `recover`, from a %s",
    async (folder) => {
      await using place = new Workplace();
      const dataDir = `${postgres.url}?folder=${folder}`;
      const own = `WHERE folder = '${folder}'`;
      await using first = await Agent.start({ id: "a", dataDir });
      const before = first.group("main", spec).state;
      await before.counter.add(1, slow);
      if (folder === "snapshot") await place.json(["backup", "saved.snapshot", "--data", dataDir]);
      await before.counter.add(10, slow);
      await postgres.query(`CREATE TABLE dump_${folder} AS SELECT * FROM quorate_parts ${own}`);
      const lost = await Promise.all(
        Array.from({ length: 50 }, async () => before.map.put("k", "lost", slow)),
      );
      await first.close();
      await postgres.query(
        `DELETE FROM quorate_parts ${own}; INSERT INTO quorate_parts SELECT * FROM dump_${folder}`,
      );
      await place.json(["recover", "--data", dataDir, "--force"]);
      await using next = await Agent.start({ id: "b", dataDir });
      const after = next.group("main", spec).state;
      expect(await after.map.get("k", slow)).toBeUndefined();
      expect(await after.map.put("k", "new", slow)).toBeGreaterThan(Math.max(...lost));
      expect(await after.counter.add(100, slow)).toBe(111);
    },
  );
});
