/** Goal: `recover` gets a stopped folder going, also after an interruption. Method: an engine in memory stands in for Postgres. */
import { expect, test, vi } from "vitest";
import { MemoryEngine } from "../../../test/support/database-place.ts";
import { LocalCopy } from "../../database/local-copy.ts";
import { Postgres } from "../../database/postgres.ts";
import { Writer } from "../../database/writer.ts";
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

test("E6: a stopped folder with files but no entries starts empty", async () => {
  const engine = new MemoryEngine();
  const writer = (await Writer.take(engine, undefined, {}))!;
  using copy = await LocalCopy.open(engine);
  copy.create();
  await copy.store(writer);
  await writer.flush({ stopped: "it had transaction 9 of epoch 1, and then 3 of epoch 1" });
  await writer.release();
  using _head = vi.spyOn(Postgres.prototype, "head").mockImplementation(engine.head.bind(engine));
  using _parts = vi.spyOn(Postgres.prototype, "parts").mockImplementation(engine.parts.bind(engine));
  using _commit = vi.spyOn(Postgres.prototype, "commit").mockImplementation(engine.commit.bind(engine));
  const result = vi.fn<CommandContext["result"]>();
  await recoverDatabase("postgres://127.0.0.1:26999/unused", true, { result } as unknown as CommandContext);
  expect(engine.stored).toMatchObject({ generation: 2, stopped: "" });
  expect(String(result.mock.calls[0]![1])).toContain("the group starts empty");
});
