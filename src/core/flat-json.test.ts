/** Commands are applied by other releases too, so the fast reader and writer must give what the engine's JSON gives, or nothing. */
import { deepEqual, equal } from "node:assert/strict";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ByteWriter } from "./bytes.ts";
import { flatBytesMax, type FlatObject, flatObjectAt, writeFlatObject } from "./flat-json.ts";
import { decodeText, encodeText } from "./text.ts";

const power = fc
  .tuple(fc.nat(16), fc.integer({ min: -1, max: 1 }))
  .map(([digits, off]) => 10 ** digits + off);

/** Parses the text between two extra braces, to catch reads beyond its range. */
function flatObjectIn(json: string): FlatObject | undefined {
  const bytes = encodeText(`{${json}}`);
  return flatObjectAt(bytes, 1, bytes.length - 1);
}

test("an object is read as JSON.parse reads it, or not at all, also after a random edit", async () => {
  const key = fc.constantFrom("a", "aba", "aca", "", "1", "__proto__", "constructor", "ä");
  const fields = fc.array(fc.tuple(key, fc.oneof(fc.string({ maxLength: 4 }), power, fc.nat(12))), {
    maxLength: 4,
  });
  const signs = fc.constantFrom("", ...'{}[]",:\\0-.e \n\0ä'.split(""));
  const change = fc.option(fc.tuple(fc.nat(), fc.nat(1), signs), { freq: 3 });
  await fc.assert(
    fc.property(fields, change, (pairs, changed) => {
      const whole = `{${pairs.map((pair) => pair.map((part) => JSON.stringify(part)).join(":")).join(",")}}`;
      const [place, dropped, sign] = changed ?? [0, 0, ""];
      const at = place % (whole.length + 1);
      const json = whole.slice(0, at) + sign + whole.slice(at + dropped);
      const read = flatObjectIn(json);
      if (read === undefined) return;
      const parsed = new Map(Object.entries(JSON.parse(json) as object));
      deepEqual(Object.entries(read.toPlain()), [...parsed]);
      for (const name of [...parsed.keys(), "a", "toString"]) equal(read.get(name), parsed.get(name));
    }),
    { numRuns: 5000 },
  );
});

test.each([
  '{"a":01}',
  '{"a":9007199254740993}',
  '{"a":1,}',
  '{"a":}',
  '{"a":"}',
  '{"a":1}}',
  '{"a":"b""c":1}',
  "}",
])("%s is left to the engine", (json) => {
  expect(flatObjectIn(json)).toBeUndefined();
});

test("a value is written as JSON.stringify writes it, between other fields", async () => {
  const text = fc.oneof(fc.string({ maxLength: 4 }), fc.string({ unit: "binary", maxLength: 2 }));
  const odd = fc.constantFrom(-0, -1, 0.5, 1e21, Number.NaN, undefined, null, true, "\ud800", "\x7f", "\x1f");
  const field = fc.oneof(text, power, fc.nat(), fc.maxSafeNat(), odd);
  const flat = fc.dictionary(fc.oneof(fc.constantFrom("1", "__proto__", "toJSON"), text), field, {
    maxKeys: 4,
  });
  await fc.assert(
    fc.property(fc.oneof({ arbitrary: flat, weight: 4 }, fc.jsonValue(), fc.date()), (value) => {
      const written = new ByteWriter().characters("<").json(value).characters(">").finish();
      equal(decodeText(written), `<${JSON.stringify(value)}>`);
    }),
    { numRuns: 5000 },
  );
});

test("the writer stays within its room, whatever the object's length", () => {
  for (let length = 0; length <= flatBytesMax; length++) {
    const text = "x".repeat(length);
    for (const value of [{ text }, { [text]: "" }, { text, number: 999_999_999_999_999 }]) {
      const bytes = new Uint8Array(2 * flatBytesMax);
      const end = writeFlatObject(value, bytes, 1);
      if (end !== undefined) equal(decodeText(bytes, 1, end), JSON.stringify(value));
      equal(bytes[0], 0);
      equal(Math.max(...bytes.subarray(1 + flatBytesMax)), 0);
    }
  }
});

test("what a program has added to the prototype of all objects is not written", () => {
  const writer = new ByteWriter();
  Reflect.set(Object.prototype, "added", 1);
  try {
    writer.json({ own: 1 });
  } finally {
    Reflect.deleteProperty(Object.prototype, "added");
  }
  expect(decodeText(writer.finish())).toBe('{"own":1}');
});

test("a lease's command and its answer are read and written on the fast path", () => {
  const command = { name: "deploy/eu", claim: "9f.1", ttlMs: 10_000, waitMs: 0 };
  for (const call of [command, { kind: "held", token: 1_798_234_000_007 }]) {
    const json = JSON.stringify(call);
    expect(flatObjectIn(json)?.toPlain()).toEqual(call);
    expect(writeFlatObject(call, new Uint8Array(flatBytesMax), 0)).toBe(json.length);
  }
});
