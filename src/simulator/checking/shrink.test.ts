/** A wrong history is reduced to a few calls that contradict each other. */
import { describe, expect, it } from "vitest";
import { Prng } from "../../core/prng.ts";
import { checkLinearizable } from "./linearizable.ts";
import { mapModel, type MapInput, type MapOutput } from "./map.ts";
import type { Operation } from "./operations.ts";
import { registerModel, type RegisterInput, type RegisterOutput } from "./register.ts";
import { verdictLines } from "./verdict-lines.ts";
import { shrinkHistory } from "./shrink.ts";
import { call, never, trueHistory } from "./test-histories.ts";

const register = registerModel();
const write = (
  client: number,
  times: [number, number],
  value: number,
): Operation<RegisterInput, RegisterOutput> =>
  call(client, times, { kind: "write", value }, { kind: "written" });
const read = (
  client: number,
  times: [number, number],
  value: number,
): Operation<RegisterInput, RegisterOutput> => call(client, times, { kind: "read" }, { kind: "read", value });

const written = (version: number): MapOutput => ({ kind: "written", version });
const found = (version: number, value: string): MapOutput => ({ kind: "found", version, value });

describe("a wrong history", () => {
  it("shrinks to the stale read and both writes", () => {
    const load = {
      clients: 4,
      calls: 60,
      unknownShare: 0.1,
      inputOf: (prng: Prng, value: number): RegisterInput =>
        prng.chance(0.5) ? { kind: "read" } : { kind: "write", value },
    };
    const before = trueHistory(register, new Prng(1), load);
    const story = [write(1, [1000, 1001], 101), write(2, [1002, 1003], 102), read(3, [1004, 1006], 101)];
    const after = trueHistory(register, new Prng(2), load).map((operation) => ({
      ...operation,
      called: operation.called + 1005,
      returned: operation.returned + 1005,
    }));
    expect(shrinkHistory(register, [...after, ...story, ...before])).toEqual(story);
  });

  it("shrinks to a single read if its value was never written", () => {
    const strange = read(2, [4, 5], 9);
    expect(shrinkHistory(register, [write(1, [0, 1], 1), read(1, [2, 3], 1), strange])).toEqual([strange]);
  });

  it("treats a call that was still open at the first error as one of unknown outcome", () => {
    const slow = [write(1, [0, 100], 1), read(4, [0, 100], 9)];
    const shrunk = shrinkHistory(register, [
      ...slow,
      read(2, [1, 2], 1),
      read(2, [3, 4], 2),
      write(3, [5, 6], 2),
    ]);
    expect(shrunk).toEqual([read(2, [3, 4], 2)]);
  });

  it("keeps both sides of a contradiction, even if each looks wrong without the writes", () => {
    const put = call<MapInput, MapOutput>(1, [0, 1], { kind: "put", key: "k", value: "a" }, written(5));
    const swap = { kind: "cas", key: "k", expectedVersion: 5, value: "b" } as const;
    const cas = call<MapInput, MapOutput>(2, [2, 3], swap, written(6));
    const get = call<MapInput, MapOutput>(3, [4, 5], { kind: "get", key: "k" }, found(5, "a"));
    expect(shrinkHistory(mapModel, [put, cas, get])).toEqual([cas, get]);
  });

  it("is the only kind that shrinks: a correct history gives undefined", () => {
    expect(shrinkHistory(register, [write(1, [0, 1], 1), read(1, [2, 3], 1)])).toBeUndefined();
  });

  it("is reported in a few lines", () => {
    const lost = call<RegisterInput, RegisterOutput>(4, [0, never], { kind: "write", value: 7 });
    const writes = Array.from({ length: 9 }, (_, at) => write(1, [10 * at, 10 * at + 5], at));
    const history = [lost, ...writes, read(2, [91, 92], 7), read(3, [93, 95], 8)];
    expect(verdictLines(checkLinearizable(register, history))).toEqual([
      "not linearizable: 11 calls can be put in order, and then nothing fits",
      "  … 3 before these",
      "  30–35 client 1: write value 3 → written",
      "  40–45 client 1: write value 4 → written",
      "  50–55 client 1: write value 5 → written",
      "  60–65 client 1: write value 6 → written",
      "  70–75 client 1: write value 7 → written",
      "  80–85 client 1: write value 8 → written",
      "  0– client 4: write value 7 → outcome unknown",
      "  91–92 client 2: read → read value 7",
      "then there is 7, and by 95 one of these should have been next:",
      "  93–95 client 3: read → read value 8, where read value 7 is right",
    ]);
  });
});
