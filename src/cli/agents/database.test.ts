/** Goal: an interrupted `recover` can be repeated. Method: an engine in memory stands in for Postgres, and fails midway. */
import { expect, test, vi } from "vitest";
import { MemoryEngine } from "../../../test/support/database-place.ts";
import { Postgres } from "../../database/postgres.ts";
import type { CommandContext } from "../context.ts";
import { recoverDatabase } from "./database.ts";

test("E6: the recovery of a folder whose tables were dropped can be repeated after an interruption", async () => {
  const engine = new MemoryEngine();
  const stopped = "it had transaction 9 of epoch 1, and then none";
  engine.stored = {
    epoch: 1,
    number: 9,
    writer: "",
    replica: "",
    address: "",
    leaseMs: 0,
    generation: 1,
    stopped,
    hasKeys: false,
  };
  let fails = true;
  using _head = vi.spyOn(Postgres.prototype, "head").mockImplementation(engine.head.bind(engine));
  using _parts = vi.spyOn(Postgres.prototype, "parts").mockImplementation(engine.parts.bind(engine));
  using _commit = vi.spyOn(Postgres.prototype, "commit").mockImplementation(async (...given) => {
    if (fails && engine.rows.length > 0) throw new Error("killed");
    return engine.commit(...given);
  });
  const context = { result: () => {} } as unknown as CommandContext;
  const recover = async () => recoverDatabase("postgres://127.0.0.1:26999/unused", true, context);
  await expect(recover()).rejects.toThrow("killed");
  fails = false;
  engine.stored = { ...engine.stored, leaseMs: 0 };
  await recover();
  expect(engine.stored).toMatchObject({ generation: 2, stopped: "" });
});
