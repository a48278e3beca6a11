/** Goal: a read has no effect for its caller, even if it needs a command. Method: abort it while that command is under way. */
import { expect, test, vi } from "vitest";
import { queueParts, TableMachine } from "../state/index.ts";
import { checkRead } from "./options.ts";
import { TableClient } from "./table-client.ts";
import { SmallWorld } from "./test-world.ts";

async function withSession() {
  const small = new SmallWorld({ queues: new TableMachine(queueParts) });
  const ann = small.join("ann");
  const table = new TableClient(ann.client, "queues", { of: "queue" });
  const ending = new AbortController();
  const call = { timeoutMs: 1000, signal: ending.signal, requestId: "" };
  await small.during(100, table.command("tick", {}, call));
  return { small, ann, table, ending, call };
}

test("a command that is part of a read fails with notDone, and any other with unknown", async () => {
  const { small, ann, table, ending, call } = await withSession();
  const ends = Promise.allSettled([table.commandToRead("tick", {}, call), table.command("tick", {}, call)]);
  ann.clock.tick();
  ending.abort();
  expect(await small.during(100, ends)).toMatchObject([
    { reason: { outcome: "notDone" } },
    { reason: { outcome: "unknown" } },
  ]);
});

test("a command that was under way when its session ended stays unknown if its repeat fails", async () => {
  const { small, ann, table, ending, call } = await withSession();
  const ends = Promise.allSettled([table.commandWithClaim("tick", {}, call)]);
  ann.clock.tick();
  ann.client.session.clusterChanged();
  ending.abort();
  expect(await small.during(100, ends)).toMatchObject([{ reason: { code: "ABORTED", outcome: "unknown" } }]);
});

test("another command under a used request id is refused with the remedy", async () => {
  const { small, table, call } = await withSession();
  const named = { ...call, requestId: "x" };
  await small.during(100, table.command("tick", {}, named));
  const other = small.during(100, table.command("look", { name: "a" }, named));
  await expect(other).rejects.toHaveProperty("hint", expect.stringContaining("a new request id"));
});

test("a listing goes on after its first page", async () => {
  const { table } = await withSession();
  const ask = vi.spyOn(table, "ask");
  ask.mockResolvedValueOnce({ queues: [{ name: "a" }], next: "a" });
  ask.mockResolvedValueOnce({ queues: [{ name: "b" }] });
  expect(await table.list(checkRead({}))).toEqual([{ name: "a" }, { name: "b" }]);
  expect(ask.mock.calls.map(([, argument]) => argument)).toEqual([{}, { after: "a" }]);
});
