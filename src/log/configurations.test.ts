/**
 * Goal: the newest configuration in the log is in force, and the one as of any index is found after appends, truncations and
 * compactions. Method: examples, and random runs that are compared with a plain list.
 */
import { equal } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { agentId, membersOf, type LogIndex, type Members } from "../core/index.ts";
import { Configurations } from "./configurations.ts";

const group = (...names: string[]): Members => membersOf(names.map((name) => agentId(name)));
const at = (index: number): LogIndex => index as LogIndex;

describe("the configurations of a log", () => {
  test("the newest is in force at once, and each is found by index", () => {
    const configurations = new Configurations(group("a"));
    configurations.add(at(5), group("a", "b"));
    configurations.add(at(9), group("b"));
    expect(configurations.newest).toEqual(group("b"));
    expect(configurations.newestIndex).toBe(9);
    expect(configurations.previous).toEqual(group("a", "b"));
    const found = [0, 4, 5, 8, 9, 100].map((index) => configurations.at(at(index)).voters.join(""));
    expect(found).toEqual(["a", "a", "ab", "ab", "b", "b"]);
  });

  test("a truncation restores the previous one, but never removes the one at the start of the log", () => {
    const configurations = new Configurations(group("a"));
    configurations.add(at(5), group("a", "b"));
    configurations.add(at(9), group("b"));
    configurations.truncate(at(9));
    expect(configurations.newestIndex).toBe(9);
    configurations.truncate(at(8));
    expect(configurations.newest).toEqual(group("a", "b"));
    configurations.truncate(at(0));
    expect(configurations.newest).toEqual(group("a"));
    expect(configurations.previous).toBeUndefined();
  });

  test("a new start replaces all earlier ones and keeps later ones", () => {
    const configurations = new Configurations(group("a"));
    configurations.add(at(5), group("a", "b"));
    configurations.add(at(9), group("b"));
    configurations.startAt(at(7), group("a", "b"));
    expect(configurations.newest).toEqual(group("b"));
    expect(configurations.previous).toEqual(group("a", "b"));
    expect(() => configurations.at(at(6))).toThrow("before the start of the log");
    configurations.startAt(at(20), group("c"));
    expect(configurations.newest).toEqual(group("c"));
    expect(configurations.newestIndex).toBe(20);
  });

  test("they are added in log order", () => {
    const configurations = new Configurations(group("a"));
    configurations.add(at(5), group("b"));
    expect(() => configurations.add(at(5), group("c"))).toThrow("in log order");
  });

  test("a plain list gives the same results", async () => {
    const step = fc.record({
      kind: fc.constantFrom("add", "truncate", "startAt"),
      distance: fc.integer({ min: 0, max: 6 }),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const founding = group("a0");
        const configurations = new Configurations(founding);
        let list = [{ index: 0, members: founding }];
        for (const [position, { kind, distance }] of steps.entries()) {
          const last = list.at(-1)!.index;
          const members = group(`a${position + 1}`);
          if (kind === "add") {
            configurations.add(at(last + 1 + distance), members);
            list.push({ index: last + 1 + distance, members });
          } else if (kind === "truncate") {
            const bound = Math.max(list[0]!.index, last - distance);
            configurations.truncate(at(bound));
            list = list.filter(({ index }) => index <= bound);
          } else {
            const start = Math.max(list[0]!.index, last - distance);
            configurations.startAt(at(start), members);
            list = [{ index: start, members }, ...list.filter(({ index }) => index > start)];
          }
          equal(configurations.newest, list.at(-1)!.members);
          expect(configurations.newestIndex).toBe(list.at(-1)!.index);
          for (let index = list[0]!.index; index < list.at(-1)!.index + 3; index++) {
            const naive = list.findLast((one) => one.index <= index)!.members;
            equal(configurations.at(at(index)), naive);
          }
        }
      }),
    );
  });
});
