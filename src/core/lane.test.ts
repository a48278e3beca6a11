import { describe, expect, it } from "vitest";
import { AssertionError } from "./assert.ts";
import { clearOutbox, createOutbox, type Protocol } from "./boundary.ts";
import { Lane } from "./lane.ts";
import { limits } from "./limits.ts";

describe("a lane", () => {
  it("returns what was pushed, in order", () => {
    const lane = new Lane<string>(3);
    for (const effect of ["a", "b", "c"]) lane.push(effect);
    expect(lane.count).toBe(3);
    expect([lane.at(0), lane.at(1), lane.at(2)]).toEqual(["a", "b", "c"]);
    expect(lane.toArray()).toEqual(["a", "b", "c"]);
  });

  it("holds exactly its capacity, and fails an assertion beyond it", () => {
    const lane = new Lane<number>(2);
    lane.push(1);
    lane.push(2);
    expect(() => {
      lane.push(3);
    }).toThrow("a lane overflows");
    expect(lane.toArray()).toEqual([1, 2]);
  });

  it("can only be read up to the effects pushed since the last clear", () => {
    const lane = new Lane<number>(4);
    lane.push(1);
    lane.push(2);
    lane.clear();
    expect(lane.count).toBe(0);
    expect(() => lane.at(0)).toThrow(AssertionError);
    lane.push(3);
    expect(lane.toArray()).toEqual([3]);
    expect(() => lane.at(1)).toThrow(AssertionError);
  });

  it("accepts `undefined` as an effect", () => {
    const lane = new Lane<undefined>(1);
    lane.push(undefined);
    expect(lane.count).toBe(1);
  });

  it("can't have a capacity of 0", () => {
    expect(() => new Lane(0)).toThrow(AssertionError);
  });
});

describe("an outbox", () => {
  it("has room in every lane for any single input, and is emptied by one call", () => {
    const out = createOutbox<Protocol>();
    const lanes = Object.values(out) as Lane<object>[];
    expect(lanes).toHaveLength(8);
    for (const lane of lanes) {
      expect(lane.capacity).toBe(limits.laneEffectsMax);
      lane.push({});
    }
    clearOutbox(out);
    for (const lane of lanes) expect(lane.count).toBe(0);
  });
});
