/**
 * Goal: a table machine has the same state on every agent, whenever digests and snapshots are taken. Method: two
 * machines get the same commands; one is constantly digested and restored, the other never.
 */
import { deepEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { StateLog } from "../../test/support/state-log.ts";
import { MalformedError } from "../core/index.ts";
import { callBytes, type MachineCall } from "./calls.ts";
import { TableMachine, type TableMachineParts } from "./table.ts";
import { TestTable } from "./test-table.ts";

const parts: TableMachineParts = {
  version: 1,
  commands: {
    put: (table, fields, context) => {
      const row = { now: context.now, token: context.nextToken() };
      table.set(`row ${fields.name("key")}`, row);
      return { ...row, size: table.size };
    },
    putLazily: (table, fields, { now }) => {
      table.setLazily(`row ${fields.name("key")}`, { now });
      return table.size;
    },
    flush: (table) => table.flush().size,
    look: (table, fields) => table.get(`row ${fields.name("key")}`) ?? null,
    remove: (table, fields) => {
      table.delete(`row ${fields.name("key")}`);
      return table.size;
    },
    refuse: () => {
      throw new MalformedError("never");
    },
  },
  queries: {},
};

describe("a table machine", () => {
  it("gives plain calls to a user's subclass, patch or wrapper", () => {
    const calls: MachineCall[] = [];
    const apply = (call: MachineCall): number => calls.push(structuredClone(call));
    class Extended extends TableMachine {}
    Object.assign(Extended.prototype, { apply });
    const [patched, inner] = [Object.assign(new TableMachine(parts), { apply }), new TableMachine(parts)];
    const log = new StateLog({ extended: new Extended(parts), patched });
    const session = log.open(1);
    const bytes = callBytes("put", { key: "a" });
    log.command(session, 1, bytes, { machine: "extended" });
    log.command(session, 2, bytes, { machine: "patched" });
    calls.push(inner.commands.decodeAt!(bytes, 0, bytes.length));
    deepEqual(
      calls,
      Array.from({ length: 3 }, () => ({ name: "put", argument: { key: "a" } })),
    );
  });

  it("S9, S12: has the same state, however often it is digested and restored", async () => {
    const step = fc.tuple(
      fc.constantFrom("put", "putLazily", "look", "remove", "refuse", "setClock"),
      fc.constantFrom("a", "b"),
      fc.constantFrom(0, 1, 5000),
      fc.constantFrom("digest", "restore", "nothing"),
    );
    const told = (table: TestTable, name: string, key: string, ms: number): unknown => {
      if (name === "setClock") return table.setClock(table.timeMs + ms);
      table.timeMs += ms;
      try {
        return table.call("ann", name, { key });
      } catch (error) {
        return String(error);
      }
    };
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const watched = new TestTable(parts);
        const quiet = new TestTable(parts);
        for (const [name, key, ms, look] of steps) {
          deepEqual(told(watched, name, key, ms), told(quiet, name, key, ms));
          if (look === "digest") watched.digest();
          if (look === "restore") watched.restore();
        }
        expect(watched.digest()).toBe(quiet.digest());
      }),
      { numRuns: 150 },
    );
  });

  it.each(["put", "putLazily"])(
    "S51: has a row once, if it was missed, then added by %s, encoded and replaced",
    (put) => {
      const table = new TestTable(parts);
      table.call("ann", "put", { key: "b" });
      expect(table.call("ann", "look", { key: "a" })).toBeNull();
      table.call("ann", put, { key: "a" });
      if (put === "putLazily") table.call("ann", "flush", {});
      // With the head and the other row.
      expect(table.call("ann", "putLazily", { key: "a" })).toBe(3);
    },
  );
});
