/**
 * Goal: whatever agents write, withdraw, forget and copy over several days, all read the last write, and no part of a
 * sum is lost (G7, G8). Method: random histories of three agents, next to a plain model.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { agentId, type Json } from "../core/index.ts";
import type { ValueChange } from "./operations.ts";
import { forgetMs, hourMs, keyFor, ValueAgents } from "./test-values.ts";

const names = ["a", "b", "c"] as const;
type Name = (typeof names)[number];
const keys = ["last/k", "last/l", "count/n", "dots/s"] as const;

const who = fc.constantFrom(...names);
const write: fc.Arbitrary<readonly [key: string, change: ValueChange]> = fc.oneof(
  fc.tuple(
    fc.constantFrom("last/k", "last/l"),
    fc.oneof(
      fc.record({ kind: fc.constant("set"), value: fc.nat(9) }),
      fc.record({ kind: fc.constant("delete") }),
    ),
  ),
  fc.tuple(
    fc.constant("count/n"),
    fc.record({ kind: fc.constant("add"), amount: fc.integer({ min: -3, max: 3 }) }),
  ),
  fc.tuple(fc.constant("dots/s"), fc.record({ kind: fc.constantFrom("insert", "remove"), value: fc.nat(3) })),
);
const step = fc.oneof(
  { weight: 8, arbitrary: fc.record({ by: who, write }) },
  { weight: 3, arbitrary: fc.record({ from: who, to: who }) },
  // The others continue for some hours.
  { weight: 2, arbitrary: fc.record({ absent: who, hours: fc.nat(9) }) },
  { weight: 1, arbitrary: fc.record({ restarts: who }) },
);
type Step = typeof step extends fc.Arbitrary<infer One> ? One : never;
const history = fc.array(step, { maxLength: 40 });

interface Played {
  readonly agents: ValueAgents<Name>;
  /** By key: the last set or delete. */
  readonly last: ReadonlyMap<string, { readonly by: Name; readonly value: Json | undefined }>;
  readonly sum: number;
}

function played(steps: readonly Step[]): Played {
  const agents = new ValueAgents(names);
  const last = new Map<string, { by: Name; value: Json | undefined }>();
  let sum = 0;
  for (const one of steps) {
    agents.nowMs += 1;
    if ("write" in one) {
      const [key, change] = one.write;
      agents.change(one.by, key, change);
      if (change.kind === "add") sum += change.amount;
      if (change.kind === "set") last.set(key, { by: one.by, value: change.value });
      if (change.kind === "delete") last.set(key, { by: one.by, value: undefined });
    } else if ("from" in one) {
      agents.send(one.from, one.to);
    } else if ("restarts" in one) {
      // Writes that no other agent has are lost with the restart.
      agents.exchangeAll();
      agents.restart(one.restarts);
    } else {
      const others = names.filter((name) => name !== one.absent);
      agents.pass(one.hours * hourMs, others);
      agents.exchangeAll();
    }
  }
  agents.exchangeAll();
  return { agents, last, sum };
}

/** What all of them read of each key; they must agree. */
function readings(agents: ValueAgents<Name>, among: readonly Name[]): (Json | undefined)[] {
  return keys.map((key) => {
    const [first, ...others] = among.map((name) => agents.read(name, key));
    expect(others).toEqual(others.map(() => first));
    return first;
  });
}

describe("G7, G8: three agents", () => {
  test("read the same once they have exchanged everything, and still do days later", async () => {
    await fc.assert(
      fc.property(history, (steps) => {
        const { agents, last, sum } = played(steps);
        const [k, l, n, s] = readings(agents, names);
        expect([k, l, n]).toEqual([last.get("last/k")?.value, last.get("last/l")?.value, sum]);
        agents.pass(3 * forgetMs);
        expect(readings(agents, names)).toEqual([k, l, n, s]);
      }),
      { numRuns: 40 },
    );
  });

  test("lose only values that no other agent has written when one leaves for good, and no old value returns", async () => {
    await fc.assert(
      fc.property(history, fc.boolean(), (steps, isLate) => {
        const { agents, last } = played(steps);
        const before = readings(agents, names);
        const isSpokenOf = (key: string): boolean =>
          ["a", "b"].some((name) =>
            agents
              .of("a")
              .ledgers.of(agentId(name))
              .some((ledger) => ledger.get(keyFor(key))?.content !== undefined),
          );
        // Either the value from before or none, and none only if no other agent has written the key.
        const allowed = keys.map((key, place) => {
          const isKept = key.startsWith("last") ? last.get(key)?.by !== "c" : isSpokenOf(key);
          const nothing = key === "count/n" ? 0 : key === "dots/s" ? [] : undefined;
          return isKept ? [before[place]] : [before[place], nothing];
        });
        agents.gone.set("c", "gone");
        // One of the two may be away for most of that time.
        agents.pass(forgetMs - hourMs, isLate ? ["a"] : ["a", "b"]);
        agents.exchangeAll(["a", "b"]);
        agents.pass(hourMs, ["a", "b"]);
        agents.gone.set("c", "unknown");
        for (const name of ["a", "b"] as const) agents.of(name).forget(agentId("c"));
        for (let hour = 0; hour < 50; hour += 5) {
          for (const [place, value] of readings(agents, ["a", "b"]).entries()) {
            expect(allowed[place]).toContainEqual(value);
          }
          agents.pass(5 * hourMs, ["a", "b"]);
        }
      }),
      { numRuns: 40 },
    );
  });
});
