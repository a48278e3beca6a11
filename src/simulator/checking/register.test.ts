/** Correct and wrong histories of a single value that clients read, write, and compare and set. */
import { describe, expect, it } from "vitest";
import { checkLinearizable } from "./linearizable.ts";
import type { Operation } from "./operations.ts";
import { registerModel, type RegisterInput, type RegisterOutput, type RegisterValue } from "./register.ts";
import { call, never } from "./test-histories.ts";

const write = (
  client: number,
  times: [number, number],
  value: RegisterValue,
): Operation<RegisterInput, RegisterOutput> =>
  call(client, times, { kind: "write", value }, times[1] === never ? undefined : { kind: "written" });
const read = (
  client: number,
  times: [number, number],
  value: RegisterValue,
): Operation<RegisterInput, RegisterOutput> => call(client, times, { kind: "read" }, { kind: "read", value });
const cas = (
  client: number,
  times: [number, number],
  [from, to]: [RegisterValue, RegisterValue],
  swapped: boolean,
): Operation<RegisterInput, RegisterOutput> =>
  call(client, times, { kind: "cas", from, to }, { kind: "cas", swapped });

const verdict = (...history: Operation<RegisterInput, RegisterOutput>[]): string =>
  checkLinearizable(registerModel(), history).kind;

describe("a register", () => {
  it("gets no verdict if JSON has turned an unknown outcome into null", () => {
    const history = [write(1, [0, never], "a"), read(2, [2, 3], null)];
    expect(() => verdict(...(JSON.parse(JSON.stringify(history)) as typeof history))).toThrow("Infinity");
  });

  it("may have refused a compare-and-set that returned without an output", () => {
    const refused = call<RegisterInput, RegisterOutput>(2, [1, 2], { kind: "cas", from: null, to: "b" });
    const swaps = call<RegisterInput, RegisterOutput>(1, [0, never], { kind: "cas", from: null, to: "a" });
    expect(verdict(swaps, refused, read(3, [3, 4], "a"))).toBe("linearizable");
  });

  it("may answer two simultaneous reads with the old and the new value", () => {
    const during = [write(1, [0, 10], 1), read(2, [1, 2], null), read(3, [1, 2], 1)];
    expect(verdict(...during)).toBe("linearizable");
  });

  it("may not go back to the old value once a client has read the new one", () => {
    expect(verdict(write(1, [0, 10], 1), read(2, [1, 2], 1), read(3, [3, 4], null))).toBe("notLinearizable");
  });

  it("may not lose a write that was acknowledged", () => {
    expect(verdict(write(1, [0, 1], 1), read(2, [2, 3], null))).toBe("notLinearizable");
  });

  it("may not let two compare-and-sets succeed from the same value", () => {
    const both = [write(1, [0, 1], 1), cas(2, [2, 5], [1, 2], true), cas(3, [2, 5], [1, 3], true)];
    expect(verdict(...both)).toBe("notLinearizable");
    expect(verdict(...both, write(4, [2, 5], 1))).toBe("linearizable");
  });

  it("may reject a compare-and-set only if it had another value", () => {
    const refused = [write(1, [0, 1], 1), cas(2, [2, 5], [1, 2], false)];
    expect(verdict(...refused)).toBe("notLinearizable");
    expect(verdict(...refused, write(3, [0, never], 9))).toBe("linearizable");
  });

  it("distinguishes the text 1 from the number 1, and no value from any text", () => {
    expect(verdict(write(1, [0, 1], "1"), read(2, [2, 3], 1))).toBe("notLinearizable");
    expect(verdict(read(2, [2, 3], "null"))).toBe("notLinearizable");
    for (const last of [null, "nothing"])
      expect(verdict(write(1, [0, 1], null), write(2, [0, 1], "nothing"), read(3, [2, 3], last))).toBe(
        "linearizable",
      );
    expect(checkLinearizable(registerModel(7), [read(1, [0, 1], 7)]).kind).toBe("linearizable");
  });
});

it("takes an unknown answer to a write for wrong", () => {
  expect(registerModel().step(null, { kind: "write", value: 1 }, { kind: "error" } as never)).toBeUndefined();
});
