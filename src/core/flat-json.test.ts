/** Commands are applied by other releases too, so the fast reader must give what `JSON.parse` gives, or nothing. */
import { deepEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { flatObjectAt } from "./flat-json.ts";
import { encodeText } from "./text.ts";

const power = fc
  .tuple(fc.nat(16), fc.integer({ min: -1, max: 1 }))
  .map(([digits, off]) => 10 ** digits + off);

/** Parses the text between two extra braces, to catch reads beyond its range. */
function flatObjectIn(json: string): object | undefined {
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
      const parsed = read && (JSON.parse(json) as object);
      deepEqual(Object.entries(read ?? {}), Object.entries(parsed ?? {}));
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
  '{"__proto__":1}',
  '{"toString":1}',
  "}",
])("%s is left to the engine", (json) => {
  expect(flatObjectIn(json)).toBeUndefined();
});

test("a lease's command and its answer are read on the fast path", () => {
  const command = { name: "deploy/eu", claim: "9f.1", ttlMs: 10_000, waitMs: 0 };
  for (const call of [command, { kind: "held", token: 1_798_234_000_007 }])
    expect(flatObjectIn(JSON.stringify(call))).toEqual(call);
});
