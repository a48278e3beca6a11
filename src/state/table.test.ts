/**
 * Goal: a table machine has the same state on every agent, whenever digests and snapshots are taken. Method: two
 * machines get the same commands; one is constantly digested and restored, the other never.
 */
import { deepEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MalformedError } from "../core/index.ts";
import type { TableMachineParts } from "./table.ts";
import { TestTable } from "./test-table.ts";

const parts: TableMachineParts = {
  version: 1,
  commands: {
    put: (table, fields, context) => {
      const row = { now: context.now, token: context.nextToken() };
      table.set(`row ${fields.name("key")}`, row);
      return { ...row, size: table.size };
    },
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
  it("S9, S12: has the same state, however often it is digested and restored", async () => {
    const step = fc.tuple(
      fc.constantFrom("put", "remove", "refuse", "setClock"),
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
});
