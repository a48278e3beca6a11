import { deepEqual, equal } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { SessionWindow } from "./session-window.ts";

describe("the window of a session", () => {
  test("maps sequences to commands, and tracks the lowest unsettled one", async () => {
    const action = fc.oneof(
      { weight: 3, arbitrary: fc.constant({ kind: "add" as const }) },
      { weight: 3, arbitrary: fc.record({ kind: fc.constant("settle" as const), pick: fc.nat() }) },
      { weight: 1, arbitrary: fc.constant({ kind: "retract" as const }) },
    );
    await fc.assert(
      fc.property(fc.array(action, { maxLength: 400 }), (actions) => {
        const window = new SessionWindow<number>(200);
        const model = new Map<number, number>();
        let next = 1;
        for (const one of actions) {
          const open = [...model.keys()].toSorted((a, b) => a - b);
          if (one.kind === "add" && !window.isFull) {
            model.set(next, next * 10);
            window.add(next * 10);
            next += 1;
          } else if (one.kind === "settle" && open.length > 0) {
            const sequence = open[one.pick % open.length] ?? 0;
            window.settle(sequence);
            model.delete(sequence);
          } else if (one.kind === "retract" && open.at(-1) === next - 1) {
            window.retract();
            next -= 1;
            model.delete(next);
          }
          const lowest = Math.min(next, ...model.keys());
          deepEqual([window.lowest, window.next, window.isEmpty], [lowest, next, model.size === 0]);
          deepEqual(
            [...window.from(0)],
            [...model.keys()].toSorted((a, b) => a - b).map((key) => key * 10),
          );
          equal(window.unsettledAt(next), next - lowest + 1);
        }
      }),
      { numRuns: 60 },
    );
  });

  test("has no commands outside its range, and none beyond its capacity", () => {
    const window = new SessionWindow<string>(2);
    window.add("a");
    window.add("b");
    expect(window.isFull).toBe(true);
    expect(() => window.add("c")).toThrow(/full window/);
    expect([window.get(0), window.get(1), window.get(3)]).toEqual([undefined, "a", undefined]);
    window.settle(1);
    expect(() => window.settle(1)).toThrow(/settled once/);
  });

  test("is full once its items reach the byte limit, and has room again when they are settled", () => {
    const window = new SessionWindow<string>(100, 10, (item) => item.length);
    expect([window.add("12345"), window.isFull]).toEqual([1, false]);
    expect([window.add("1234567"), window.isFull]).toEqual([2, true]);
    window.settle(2);
    expect(window.isFull).toBe(false);
    window.add("12345");
    window.retract();
    expect(window.isFull).toBe(false);
  });
});
