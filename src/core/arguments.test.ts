/** How invalid values are described and options are read. `src/api/invalid-*.test.ts` tests what users see of it. */
import { describe, expect, it } from "vitest";
import { type OptionList, readOptions, shown, thrownMessage } from "./arguments.ts";

interface Sample {
  readonly timeoutMs?: number;
  readonly name?: string;
}

const list: OptionList<Sample> = {
  of: "a sample",
  noun: "option",
  like: '{ name: "x" }',
  names: { timeoutMs: true, name: true },
};

describe("the description of an invalid value", () => {
  it.each<[unknown, string]>([
    ["text", '"text"'],
    ["x".repeat(61), `"${"x".repeat(60)}"…`],
    [`postgres://ann:p@ss/${"w".repeat(60)}@127.0.0.1/db`, '"postgres://…@127.0.0.1/db"'],
    ["postgres://db/x?password=a&b@c&user=ann", '"postgres://db/x?password=…"'],
    ["postgres://db:5432/x?password=p@ssword", '"postgres://db:5432/x?password=…"'],
    ["host=db sslpassword = 'a b'", '"host=db sslpassword =…"'],
    ["https://example.com/@ann", '"https://example.com/@ann"'],
    [-0.5, "-0.5"],
    [Number.NaN, "NaN"],
    [true, "true"],
    [undefined, "undefined"],
    [null, "null"],
    [10n, "10n"],
    [Symbol("s"), "a symbol"],
    [() => 1, "a function"],
    [[1], "an array"],
    [{ a: 1 }, "an object"],
    [Object.create(null), "an object"],
    [new Map(), "an object (Map)"],
    [{ constructor: "x" }, "an object"],
  ])("%o is shown as %s", (value, text) => {
    expect(shown(value)).toBe(text);
  });

  it("works even if reading the value throws", () => {
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    expect(shown(proxy)).toBe("an object");
    expect(thrownMessage(proxy)).toBe("an object");
    expect(thrownMessage("text")).toBe('"text"');
    expect(thrownMessage(new Error("It failed."))).toBe("It failed");
    expect(thrownMessage(new AggregateError([new Error("refused")], ""))).toBe("refused");
  });
});

describe("options", () => {
  it("are read once each, by name, own or inherited", () => {
    let reads = 0;
    const inherited = {
      get name() {
        reads += 1;
        return "x";
      },
    };
    expect(readOptions(list, Object.create(inherited))).toEqual({ name: "x" });
    expect(reads).toBe(1);
    expect(readOptions(list, { name: undefined })).toEqual({});
  });

  it("ignore what other libraries add to Object.prototype", () => {
    Object.defineProperty(Object.prototype, "shared", { value: true, enumerable: true, configurable: true });
    let given: object;
    try {
      given = readOptions(list, { name: "x" });
    } finally {
      Reflect.deleteProperty(Object.prototype, "shared");
    }
    expect(Object.keys(given)).toEqual(["name"]);
  });

  it.each([
    ["timeout", "timeoutMs"],
    ["TIMEOUT_MS", "timeoutMs"],
    ["nmae", "name"],
    ["namee", "name"],
    ["id", undefined],
    ["x".repeat(1_000_000), undefined],
  ])("that are unknown are rejected, with a suggestion if a known name is similar", (wrong, right) => {
    const all = "The options are: name, timeoutMs.";
    const hint = right === undefined ? all : `Did you mean ${right}? ${all}`;
    expect(() => readOptions(list, { [wrong]: 1 })).toThrow(
      expect.objectContaining({ code: "BAD_OPTION", outcome: "notDone", hint }),
    );
  });
});
