import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { AssertionError } from "./assert.ts";
import {
  ByteReader,
  ByteWriter,
  concatBytes,
  equalBytes,
  readUint16,
  readUint32,
  readUint53,
  writeUint16,
  writeUint32,
  writeUint53,
} from "./bytes.ts";
import { MalformedError } from "./errors.ts";

const uint53 = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });

describe("numbers in bytes", () => {
  it("are little-endian, as DataView defines it", async () => {
    await fc.assert(
      fc.property(uint53, fc.nat(5), (value, at) => {
        const bytes = new Uint8Array(16);
        const view = new DataView(bytes.buffer);
        writeUint53(bytes, at, value);
        expect(view.getBigUint64(at, true)).toBe(BigInt(value));
        expect(readUint53(bytes, at)).toBe(value);
        writeUint32(bytes, at, value % 2 ** 32);
        expect(view.getUint32(at, true)).toBe(value % 2 ** 32);
        expect(readUint32(bytes, at)).toBe(value % 2 ** 32);
        writeUint16(bytes, at, value % 2 ** 16);
        expect(view.getUint16(at, true)).toBe(value % 2 ** 16);
        expect(readUint16(bytes, at)).toBe(value % 2 ** 16);
      }),
    );
  });

  it("are read exactly up to 2^53 - 1, and rejected above", () => {
    const bytes = Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x1f, 0);
    expect(readUint53(bytes, 0)).toBe(Number.MAX_SAFE_INTEGER);
    expect(() => readUint53(Uint8Array.of(0, 0, 0, 0, 0, 0, 0x20, 0), 0)).toThrow(MalformedError);
    expect(() => readUint53(Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1), 0)).toThrow(MalformedError);
  });

  it.each([-1, 0.5, 2 ** 53, Number.NaN])("reject %d", (value) => {
    expect(() => {
      writeUint53(new Uint8Array(8), 0, value);
    }).toThrow(AssertionError);
  });
});

describe("byte arrays", () => {
  it("are equal only if every byte is", async () => {
    const bytes = fc.uint8Array({ maxLength: 4, max: 2 });
    await fc.assert(
      fc.property(bytes, bytes, (a, b) => {
        expect(equalBytes(a, b)).toBe(a.join() === b.join());
      }),
    );
    expect(equalBytes(Uint8Array.of(1), Uint8Array.of(1, 2))).toBe(false);
  });

  it("are concatenated into a new array", () => {
    const part = Uint8Array.of(1, 2);
    const whole = concatBytes([part, new Uint8Array(0), Uint8Array.of(3)]);
    part[0] = 9;
    expect(whole).toEqual(Uint8Array.of(1, 2, 3));
  });
});

describe("a writer and a reader", () => {
  type Field =
    | { readonly kind: "uint8" | "uint16" | "uint32" | "uint53"; readonly value: number }
    | { readonly kind: "text"; readonly value: string }
    | { readonly kind: "bytes"; readonly value: Uint8Array }
    | { readonly kind: "raw"; readonly value: Uint8Array };

  const below = (kind: "uint8" | "uint16" | "uint32" | "uint53", max: number): fc.Arbitrary<Field> =>
    fc.record({ kind: fc.constant(kind), value: fc.integer({ min: 0, max }) });

  const field: fc.Arbitrary<Field> = fc.oneof(
    below("uint8", 0xff),
    below("uint16", 0xffff),
    below("uint32", 0xffff_ffff),
    below("uint53", Number.MAX_SAFE_INTEGER),
    fc.record({ kind: fc.constant("text"), value: fc.string({ unit: "grapheme", maxLength: 20 }) }),
    fc.record({ kind: fc.constant("bytes"), value: fc.uint8Array({ maxLength: 90 }) }),
    fc.record({ kind: fc.constant("raw"), value: fc.uint8Array({ maxLength: 90 }) }),
  );

  const write = (fields: readonly Field[], writer = new ByteWriter()): Uint8Array => {
    for (const item of fields) {
      if (item.kind === "text") writer.text(item.value);
      else if (item.kind === "bytes" || item.kind === "raw") writer[item.kind](item.value);
      else writer[item.kind](item.value);
    }
    return writer.finish();
  };

  it("return every field, however often the writer had to grow", async () => {
    await fc.assert(
      fc.property(fc.array(field, { maxLength: 30 }), fc.constantFrom(0, 1, 100), (fields, arrayBytes) => {
        const reader = new ByteReader(write(fields, new ByteWriter(arrayBytes)));
        for (const item of fields) {
          const found = item.kind === "raw" ? reader.raw(item.value.byteLength) : reader[item.kind]();
          expect(found).toEqual(item.value);
        }
        reader.end();
      }),
    );
  });

  it("allow several structures in one array, which stay unchanged after a cut", async () => {
    await fc.assert(
      fc.property(fc.array(fc.array(field, { maxLength: 5 }), { maxLength: 12 }), (structures) => {
        const writer = new ByteWriter(100);
        const cut = structures.map((fields) => {
          writer.text("forgotten").drop();
          for (const item of fields) writer.bytes(write([item]));
          expect(writer.byteLength).toBe(fields.reduce((total, item) => total + 4 + write([item]).length, 0));
          return writer.zeros(3).cut();
        });
        for (const [place, fields] of structures.entries()) {
          const reader = new ByteReader(cut[place] ?? new Uint8Array(0));
          for (const item of fields) expect(reader.bytes()).toEqual(write([item]));
          expect([...reader.raw(3)]).toEqual([0, 0, 0]);
          reader.end();
        }
      }),
    );
  });

  it("keep finished structures unchanged while others are written", async () => {
    await fc.assert(
      fc.property(fc.array(fc.array(field, { maxLength: 30 }), { maxLength: 5 }), (structures) => {
        const abandoned = new ByteWriter().text("never finished");
        const writers = structures.map((_, place) => new ByteWriter().uint8(place));
        const finished = structures.map((fields, place) => write(fields, writers[place]));
        expect(abandoned.byteLength).toBe(16);
        for (const [place, fields] of structures.entries())
          expect(finished[place]).toEqual(Uint8Array.of(place, ...write(fields)));
      }),
    );
  });

  it("reject a text whose length does not fit into two bytes", () => {
    expect(() => new ByteWriter().text("x".repeat(65_536))).toThrow(AssertionError);
    expect(new ByteWriter().text("x".repeat(65_535)).finish()).toHaveLength(65_537);
  });

  it("never read past the end, and reject a message that is too short", () => {
    const whole = new ByteWriter()
      .uint8(1)
      .uint16(2)
      .uint32(3)
      .uint53(4)
      .text("five")
      .bytes(Uint8Array.of(6))
      .finish();
    for (let length = 0; length < whole.byteLength; length++) {
      const reader = new ByteReader(whole.subarray(0, length));
      expect(() => {
        reader.uint8();
        reader.uint16();
        reader.uint32();
        reader.uint53();
        reader.text();
        reader.bytes();
      }, `${length} bytes`).toThrow(MalformedError);
    }
  });

  it("reject a message that is too long, and report how much is left", () => {
    const reader = new ByteReader(Uint8Array.of(1, 2, 3));
    reader.uint8();
    expect(reader.remaining).toBe(2);
    expect(() => {
      reader.end();
    }).toThrow("left over");
    expect(reader.rest()).toEqual(Uint8Array.of(2, 3));
    reader.end();
  });

  it("reject a length that exceeds the remaining bytes", () => {
    const lying = new ByteWriter().uint32(0xffff_ffff).uint8(1).finish();
    expect(() => new ByteReader(lying).bytes()).toThrow("ends in the middle");
  });

  it.each([
    ["uint8", 256],
    ["uint8", -1],
    ["uint16", 65_536],
    ["uint32", 2 ** 32],
  ] as const)("reject a %s of %d instead of truncating it", (kind, value) => {
    expect(() => new ByteWriter()[kind](value)).toThrow(AssertionError);
  });

  it("reject text that is not UTF-8", () => {
    expect(() => new ByteReader(Uint8Array.of(1, 0, 0xff)).text()).toThrow("not UTF-8");
  });
});
