import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ByteWriter } from "./bytes.ts";
import { MalformedError } from "./errors.ts";
import { limits } from "./limits.ts";
import { decodeText, encodeText } from "./text.ts";
import {
  canonicalJson,
  decodeJson,
  encodeJson,
  type Json,
  NotPlainError,
  plainJson,
  writeJson,
} from "./json.ts";

const json = fc.jsonValue({ maxDepth: 4 }) as fc.Arbitrary<Json>;

/** Nested arrays of this depth. */
function nested(depth: number): unknown {
  let value: unknown = 1;
  for (let level = 0; level < depth; level++) value = [value];
  return value;
}

describe("plain data", () => {
  it("is the same after encoding and decoding", async () => {
    await fc.assert(
      fc.property(json, (value) => {
        expect(decodeJson(encodeJson(value))).toEqual(JSON.parse(JSON.stringify(value)));
      }),
    );
  });

  it("is copied and shares nothing with the original", () => {
    const inner = { a: 1 };
    const copy = plainJson({ one: inner, two: inner }) as { one: object; two: object };
    expect(copy).toEqual({ one: { a: 1 }, two: { a: 1 } });
    expect(copy.one).not.toBe(inner);
    expect(copy.one).not.toBe(copy.two);
  });

  it("has no undefined properties and no negative zero, and keeps the order of keys", () => {
    expect(Object.keys(plainJson({ b: 1, gone: undefined, a: 2 }) as object)).toEqual(["b", "a"]);
    expect(Object.is(plainJson(-0), 0)).toBe(true);
    expect(plainJson(Object.create(null))).toEqual({});
  });

  it("treats __proto__ as an ordinary key and never changes a prototype", () => {
    const parsed = JSON.parse('{"__proto__":{"admin":true}}') as unknown;
    const copy = plainJson(parsed) as Record<string, unknown>;
    expect(Object.hasOwn(copy, "__proto__")).toBe(true);
    expect(copy["admin"]).toBeUndefined();
    expect(JSON.stringify(copy)).toBe('{"__proto__":{"admin":true}}');
  });

  it.each<[string, unknown]>([
    ["NaN", Number.NaN],
    ["infinity", Number.POSITIVE_INFINITY],
    ["undefined", undefined],
    ["a hole", [1, , 2]], // oxlint-disable-line no-sparse-arrays -- a hole is the point
    ["undefined in an array", [undefined]],
    ["a bigint", 1n],
    ["a symbol", Symbol("s")],
    ["a function", () => 1],
    ["a map", new Map()],
    ["bytes", new Uint8Array(1)],
    ["an instance of a class", new (class Account {})()],
    ["a promise", Promise.resolve(1)],
  ])("is not %s, which JSON would silently change or drop", (_what, value) => {
    expect(() => plainJson(value)).toThrow(NotPlainError);
    expect(() => plainJson({ deep: [value] })).toThrow(NotPlainError);
    expect(() => encodeJson(value)).toThrow(
      expect.objectContaining({ code: "BAD_VALUE", outcome: "notDone" }),
    );
  });

  it("is rejected if it is too deep, cyclic, or repeats itself too often", () => {
    expect(plainJson(nested(limits.jsonDepthMax))).toBeDefined();
    expect(() => plainJson(nested(limits.jsonDepthMax + 1))).toThrow("nested more than 128 deep");
    const circle: unknown[] = [];
    circle.push(circle);
    expect(() => plainJson(circle)).toThrow(NotPlainError);
    let doubling: unknown = 1;
    for (let level = 0; level < 60; level++) doubling = [doubling, doubling];
    expect(() => plainJson(doubling)).toThrow("too many values");
  });

  it("is rejected if the bytes are not JSON or not UTF-8", () => {
    for (const bytes of [new Uint8Array(0), encodeText("{"), encodeText("undefined"), Uint8Array.of(0xff)]) {
      expect(() => decodeJson(bytes)).toThrow(MalformedError);
    }
  });
});

describe("the canonical form", () => {
  it("is JSON, and the same for equal values with any order of keys", async () => {
    const reversed = (value: Json): Json => {
      if (Array.isArray(value)) return (value as readonly Json[]).map(reversed);
      if (typeof value !== "object" || value === null) return value;
      return plainJson(
        Object.fromEntries(
          Object.entries(value)
            .toReversed()
            .map(([key, inner]) => [key, reversed(inner)]),
        ),
      );
    };
    await fc.assert(
      fc.property(json, (value) => {
        const plain = plainJson(value);
        expect(canonicalJson(reversed(plain))).toBe(canonicalJson(plain));
        expect(JSON.parse(canonicalJson(plain))).toEqual(plain);
      }),
    );
  });

  it("differs for different values", () => {
    const values: Json[] = [
      1,
      "1",
      [1],
      { a: 1 },
      { a: "1" },
      { a: 1, b: null },
      [],
      {},
      null,
      false,
      "",
      [[]],
      [{}],
    ];
    expect(new Set(values.map(canonicalJson)).size).toBe(values.length);
  });
});

it("writes a text as `JSON.stringify` does, whichever code unit is in it", () => {
  const texts = [...Array.from({ length: 0x1_0000 }, (_, code) => `a${String.fromCharCode(code)}`), "", "😀"];
  const wrong = texts.filter((text) => {
    const writer = new ByteWriter();
    writeJson(writer, text);
    return decodeText(writer.finish()) !== JSON.stringify(text);
  });
  expect(wrong).toEqual([]);
});
