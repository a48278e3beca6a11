/** Goal: a command for several leases is only a shorter way to send one for each. Method: two machines get the same requests, in both forms. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { callBytes } from "./calls.ts";
import { leaseParts } from "./leases.ts";
import { needOfCommand } from "./needs.ts";
import { fullAnswer, type ShortAnswer } from "./several-leases.ts";
import { TableMachine } from "./table.ts";
import { TestTable } from "./test-table.ts";

const terms = { ttlMs: 1000, waitMs: 1000, places: 1 };
const [ann, bob] = ["ann", "bob"];

const step = fc.record({
  command: fc.constantFrom("acquire", "acquire", "release"),
  requests: fc.uniqueArray(
    fc.tuple(fc.constantFrom("a", "b", "c", "d"), fc.constantFrom(ann, bob, "cyd", "dan")),
    {
      minLength: 1,
      maxLength: 4,
      selector: ([name]) => name,
    },
  ),
  waitMs: fc.constantFrom(0, 700, 3000),
  places: fc.constantFrom(1, 2, 2, 2),
  pauseMs: fc.constantFrom(0, 1, 400, 1100),
  restores: fc.boolean(),
});

describe("a command for several leases", () => {
  it("S52: has the answers, the state and the news of one command for each", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 40 }), async (steps) => {
        const [several, single] = [new TestTable(leaseParts), new TestTable(leaseParts)];
        for (const { command, requests, waitMs, places, pauseMs, restores } of steps) {
          several.timeMs = single.timeMs += pauseMs;
          const from = [several.index + 1, single.index + 1];
          const given = { ...terms, waitMs, places };
          const [names, claims] = [requests.map(([name]) => name), requests.map(([, claim]) => claim)];
          expect(
            several
              .call<ShortAnswer[]>(ann, command, { names, claims, ...given })
              .map((short) => fullAnswer(short)),
          ).toEqual(requests.map(([name, claim]) => single.call(ann, command, { name, claim, ...given })));
          expect(several.news("", from[0])).toEqual(single.news("", from[1]));
          expect(several.ask("list", {})).toEqual(single.ask("list", {}));
          if (restores) several.restore();
        }
      }),
    );
  });

  it.each(["acquire", "release"])("S52: changes nothing if one item is wrong: %s", (command) => {
    const leases = new TestTable(leaseParts);
    leases.call(ann, "acquire", { name: "a", claim: ann, ...terms });
    const digest = leases.digest();
    const tooMany = Array.from({ length: limits.leasesPerCommandMax + 1 }, (_, at) => `n${at}`);
    const wrong: Record<string, Json>[] = [
      { names: ["a", "b", "a"], claims: [ann, ann, bob] },
      { names: ["a", "b", ""], claims: [ann, ann, ann] },
      { names: ["a", "b", "c"], claims: [ann, ann, 7] },
      { names: ["a", "b", "c"], claims: [ann, ann] },
      { names: ["a", "b"], claim: ann },
      { names: "a", claims: ann },
      { names: [], claims: [] },
      { names: tooMany, claims: tooMany },
    ];
    for (const lists of wrong)
      expect(() => leases.call(ann, command, { ...lists, ...terms })).toThrow(MalformedError);
    expect(leases.digest()).toBe(digest);
  });

  it.each(["acquire", "release"])(
    "is rejected under the first rules, in the words of the first release: %s",
    (command) => {
      const argument = { names: ["a"], claims: [ann], ...terms };
      expect(() => new TestTable(leaseParts, 1).call(ann, command, argument)).toThrow("name is not a name");
    },
  );

  it("S52: needs the role for exactly the names that it uses", () => {
    const lists = { names: ["a", "b"], claims: [ann, ann], ...terms };
    const both = { name: "c", claim: ann, ...lists };
    const needOf = (argument: Json) =>
      needOfCommand(new TableMachine(leaseParts), callBytes("acquire", argument));
    expect([needOf(lists).names, needOf(both).names]).toEqual([["a", "b"], ["c"]]);
    const leases = new TestTable(leaseParts);
    leases.call(ann, "acquire", both);
    expect(leases.ask("list", {})).toMatchObject({ leases: [{ name: "c" }] });
  });
});
