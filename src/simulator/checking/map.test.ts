/** Correct and wrong histories of a map with versions. The answers are those of our own map, whose versions rise. */
import { describe, expect, it } from "vitest";
import { checkLinearizable } from "./linearizable.ts";
import { mapModel, type MapInput, type MapOutput } from "./map.ts";
import type { Operation } from "./operations.ts";
import { call, never } from "./test-histories.ts";

type MapOperation = Operation<MapInput, MapOutput>;

const key = "k";
const get = (client: number, times: [number, number], value: string, version?: number): MapOperation =>
  call(client, times, { kind: "get", key }, { kind: "found", value, version });
const getNothing = (client: number, times: [number, number]): MapOperation =>
  call(client, times, { kind: "get", key }, { kind: "absent" });
const put = (client: number, times: [number, number], value: string, version?: number): MapOperation =>
  call(client, times, { kind: "put", key, value }, { kind: "written", version });
const lostPut = (client: number, called: number, value: string): MapOperation =>
  call(client, [called, never], { kind: "put", key, value });

const verdict = (...history: MapOperation[]): string => checkLinearizable(mapModel, history).kind;

describe("a map", () => {
  it("refuses versions that are texts, by which 9 would follow 10", () => {
    const output = { kind: "written", version: "9" as never } as const;
    expect(() => verdict({ ...put(1, [0, 1], "a"), output })).toThrow("not texts");
  });

  it("refuses a write without a value, with which every read without one would fit", () => {
    const none = undefined as never;
    expect(() => verdict(put(1, [0, 1], none), get(2, [2, 3], none))).toThrow("has a `value`");
  });

  it("gives rising versions, even after a write that was never answered", () => {
    expect(verdict(put(1, [0, 1], "a", 4), put(2, [2, 3], "b", 9))).toBe("linearizable");
    expect(verdict(put(1, [0, 1], "a", 9), put(2, [2, 3], "b", 4))).toBe("notLinearizable");
    expect(verdict(put(1, [0, 1], "a", 9), lostPut(2, 2, "b"), get(3, [3, 4], "b", 8))).toBe(
      "notLinearizable",
    );
    expect(verdict(put(1, [0, 1], "a", 9), lostPut(2, 2, "b"), get(3, [3, 4], "b", 10))).toBe("linearizable");
  });

  it("has the same version of a write for all readers", () => {
    const lost = [lostPut(1, 0, "a"), get(2, [1, 2], "a", 5)];
    expect(verdict(...lost, get(3, [3, 4], "a", 5))).toBe("linearizable");
    expect(verdict(...lost, get(3, [3, 4], "a", 6))).toBe("notLinearizable");
  });

  it("only swaps the expected version, and returns the actual one", () => {
    const cas = (expectedVersion: number, output: MapOutput): MapOperation =>
      call(2, [2, 3], { kind: "cas", key, value: "b", expectedVersion }, output);
    const before = put(1, [0, 1], "a", 4);
    expect(verdict(before, cas(4, { kind: "written", version: 5 }))).toBe("linearizable");
    expect(verdict(before, cas(3, { kind: "written", version: 5 }))).toBe("notLinearizable");
    expect(verdict(before, cas(3, { kind: "conflict", version: 4 }))).toBe("linearizable");
    expect(verdict(before, cas(3, { kind: "conflict", version: 0 }))).toBe("notLinearizable");
    expect(verdict(before, cas(4, { kind: "conflict", version: 4 }))).toBe("notLinearizable");
    expect(verdict(cas(0, { kind: "written", version: 5 }))).toBe("linearizable");
  });

  it("removes deleted keys, and tells whether they existed", () => {
    const remove = (kind: "deleted" | "absent"): MapOperation =>
      call(2, [2, 3], { kind: "delete", key }, { kind });
    const before = put(1, [0, 1], "a", 4);
    expect(verdict(before, remove("deleted"), getNothing(1, [4, 5]))).toBe("linearizable");
    expect(verdict(before, remove("deleted"), get(1, [4, 5], "a", 4))).toBe("notLinearizable");
    expect(verdict(before, remove("absent"))).toBe("notLinearizable");
    expect(verdict(remove("deleted"))).toBe("notLinearizable");
    expect(verdict(before, remove("deleted"), put(1, [4, 5], "c", 3))).toBe("notLinearizable");
  });

  it("appends each text once, in the same order for all readers", () => {
    const append = (client: number, value: string): MapOperation =>
      call(client, [0, 5], { kind: "append", key, value }, { kind: "written" });
    const both = [append(1, "x"), append(2, "y")];
    expect(verdict(...both, get(3, [6, 7], "yx"))).toBe("linearizable");
    expect(verdict(...both, get(3, [6, 7], "xyx"))).toBe("notLinearizable");
    expect(verdict(...both, get(3, [1, 2], "x"), get(3, [6, 7], "yx"))).toBe("notLinearizable");
  });
});

it("knows that a cas for an absent key can't conflict with an absent key", () => {
  const input = { kind: "cas", key: "k", value: "v", expectedVersion: 0 } as const;
  expect(mapModel.step(mapModel.initial, input, { kind: "conflict" })).toBeUndefined();
});
