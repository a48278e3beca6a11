/** Goal: large tables can be listed, and full ones name their remedy. Method: real handles and state in simulated time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { newSigner, nodeVerifier } from "../../test/support/signers.ts";
import { sign } from "../attestation/dsse.ts";
import { limits } from "../core/limits.ts";
import { grantParts } from "../state/grants.ts";
import { gateParts, type Json, motionParts, queueParts, TableMachine } from "../state/index.ts";
import { statementParts } from "../state/statements.ts";
import { Table, type TableMachineParts } from "../state/table.ts";
import { TestTable, withRowCount } from "../state/test-table.ts";
import { rejectedError } from "./call.ts";
import { checkRead } from "./options.ts";
import { queueFace } from "./queues/queue-face.ts";
import { TableClient } from "./table-client.ts";
import { SmallWorld } from "./test-world.ts";
import { motionFace, openMotions } from "./votes/motion-face.ts";

const motion = { question: "Merge?", choices: ["yes", "no"], voters: ["ann"] };
const stored = { voters: [["ann", 1]], rule: "majority", quorum: 1, vetoes: [], sealed: true, closesInMs: 1 };
const predicate = { by: "ann", number: 1, says: "a", verdict: "affirm" };
const subject = { name: "it", sha256: "ab".repeat(32) };
const signed = sign({ subject, type: "statement", predicate }, newSigner());

test.each<[string, TableMachineParts, string, Readonly<Record<string, Json>>]>([
  ["quorate gates forget", gateParts, "enter", { hash: "h", claim: "c", ttlMs: 1 }],
  ["quorate vote forget", motionParts, "open", { ...motion, ...stored }],
  ["quorate queue remove", queueParts, "enqueue", { value: 1, key: "", delayMs: 0, attemptsMax: 1 }],
  ["quorate access", grantParts({} as never), "grant", { role: "read" }],
  ["another group", statementParts, "attest", { signed }],
])("the refusal of a full table has the remedy: %s", (remedy, parts, command, fields) => {
  const table = new TestTable(parts, undefined, nodeVerifier);
  const call = (): unknown => {
    try {
      return table.call("ann", command, { name: "a", ...fields });
    } catch (error) {
      return rejectedError((error as Error).message).hint;
    }
  };
  expect(withRowCount(limits.statementRowsMax, call)).toContain(remedy);
});

test("a login that is refused for a name without its own role has a remedy", () => {
  const table = new TestTable(grantParts({} as never));
  expect(() => table.call("ann", "invite", { name: "ann" })).toThrow(/^ann has no role of its own$/);
  expect(rejectedError("ann has no role of its own").hint).toContain("quorate login");
});

test("a list of queues looks at those that are due before it reads the next page", async () => {
  const small = new SmallWorld({ queues: new TableMachine(queueParts) });
  const queues = queueFace(small.join("ann").client, "queues");
  for (const name of ["a", "b"]) await small.during(100, queues.enqueue(name, 1, { delayMs: 1000 }));
  await small.pass(2000);
  const page = vi.spyOn(Table.prototype, "page");
  const look = vi.spyOn(TableClient.prototype, "commandToRead");
  onTestFinished(() => void vi.restoreAllMocks());
  page.mockImplementationOnce(function (this: Table) {
    return { rows: [{ key: "a", value: this.rows("queue ", 1)[0]!.value }], next: { next: "a" } };
  });
  expect(await small.during(500, queues.list())).toMatchObject([{ ready: 1 }, { ready: 1 }]);
  expect(look.mock.invocationCallOrder[0]).toBeLessThan(page.mock.invocationCallOrder[1]!);
});

test("closed motions are not sent to a client that lists open ones", async () => {
  const machine = new TableMachine(motionParts);
  const small = new SmallWorld({ motions: machine });
  const { client } = small.join("ann");
  const motions = motionFace(client, "motions");
  for (const name of ["closed", "open"]) await small.during(100, motions.open(name, motion));
  await small.during(100, motions.close("closed"));
  const query = vi.spyOn(machine, "query");
  expect(await small.during(100, motions.list({ mine: true }))).toMatchObject([{ name: "open" }]);
  expect(await small.during(100, openMotions(client, "motions", checkRead({})))).toHaveLength(1);
  for (const { value } of query.mock.results) expect(value).toMatchObject({ motions: [{ name: "open" }] });
  expect(await small.during(100, motions.list())).toHaveLength(2);
});
