/** Goal: values survive the old form of MessagePack, and no input does harm. Method: examples, and random values. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { MalformedError } from "../../core/errors.ts";
import { encodeText } from "../../core/text.ts";
import { GoStruct, pack, Unpacker, type Packed } from "./msgpack.ts";
import { harmless, outcomeOf } from "./test-outcome.ts";

const bytes = (...values: number[]) => Uint8Array.from(values);

/** Lists and fields as plain objects, to compare them. */
function plain(value: Packed): unknown {
  if (value instanceof GoStruct)
    return Object.fromEntries(value.names.map((name) => [name, plain(value.get(name))]));
  return Array.isArray(value) ? value.map((item) => plain(item as Packed)) : value;
}

describe("packing", () => {
  test.each([
    ["a small number", 7, bytes(7)],
    ["a port", 7946, bytes(0xcd, 0x1f, 0x0a)],
    ["a time of serf's", 2 ** 40, bytes(0xcf, 0, 0, 1, 0, 0, 0, 0, 0)],
    ["a short text", "ab", bytes(0xa2, 97, 98)],
    ["bytes, like a text", encodeText("ab"), bytes(0xa2, 97, 98)],
    ["nothing", undefined, bytes(0xc0)],
    ["fields, by name", { b: true, a: [] }, bytes(0x82, 0xa1, 97, 0x90, 0xa1, 98, 0xc3)],
  ])("gives the bytes that Go expects: %s", (_, value, expected) => {
    expect(pack(value)).toEqual(expected);
  });

  test("never uses the newer types for texts and bytes, which old programs do not know", () => {
    expect(pack(new Uint8Array(32))[0]).toBe(0xda);
    expect(pack(new Uint8Array(70_000))[0]).toBe(0xdb);
  });

  test("preserves the value", async () => {
    const value = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        fc.constant(undefined),
        fc.boolean(),
        fc.maxSafeNat(),
        fc.uint8Array({ maxLength: 300 }),
        fc.array(tie("value"), { maxLength: 20 }),
        fc.dictionary(fc.string(), tie("value"), { maxKeys: 20, noNullPrototype: true }),
      ),
    })).value;
    await fc.assert(
      fc.property(value, (input) => {
        expect(plain(new Unpacker(pack(input as Uint8Array)).value())).toEqual(input);
      }),
      { numRuns: 100 },
    );
  });
});

describe("unpacking", () => {
  test("accepts the newer types", () => {
    expect(new Unpacker(bytes(0xd9, 1, 97)).value()).toEqual(bytes(97));
    expect(new Unpacker(bytes(0xc4, 1, 97)).value()).toEqual(bytes(97));
    expect(new Unpacker(bytes(0xd4, 5, 97)).value(), "an extension").toEqual(bytes(97));
    expect(new Unpacker(bytes(0xd1, 0xff, 0xfe)).value()).toBe(-2);
    expect(new Unpacker(bytes(0xcb, 0x3f, 0xf0, 0, 0, 0, 0, 0, 0)).value()).toBe(1);
  });

  test("gives the zero value for an absent field, since other versions have other fields", () => {
    const fields = new Unpacker(pack({})).fields();
    expect([fields.number("a"), fields.text("a"), fields.flag("a"), fields.list("a")]).toEqual([
      0,
      "",
      false,
      [],
    ]);
  });

  test("rejects a length beyond the input", () => {
    for (const kind of [0xdb, 0xdd, 0xdf, 0xc6, 0xc9]) {
      expect(() => new Unpacker(bytes(kind, 0xff, 0xff, 0xff, 0xff, 0)).value()).toThrow(MalformedError);
    }
  });

  test("rejects deep nesting", () => {
    expect(() => new Unpacker(new Uint8Array(10_000).fill(0x91)).value()).toThrow("nested too deeply");
  });

  test("never causes another error, whatever the bytes are", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), (input) => {
        expect(harmless).toContain(outcomeOf(() => new Unpacker(input).value()));
      }),
      { numRuns: 1000 },
    );
  });
});
