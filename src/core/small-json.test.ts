/** Rows are hashed into digests, so the fast writer must give the very bytes of `JSON.stringify`, with any room left. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { ByteWriter } from "./bytes.ts";
import { notWritten, putSmallJson } from "./small-json.ts";
import { decodeText } from "./text.ts";

const text = fc.oneof(fc.string({ maxLength: 70 }), fc.string({ unit: "binary", maxLength: 3 }));
const power = fc
  .tuple(fc.nat(16), fc.integer({ min: -1, max: 1 }))
  .map(([digits, off]) => 10 ** digits + off);
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 6 },
    fc.oneof(text, power, fc.maxSafeNat(), fc.double(), fc.constantFrom(true, false, null, -0)),
    fc.array(tie("value"), { maxLength: 3 }),
    fc.dictionary(text, fc.option(tie("value"), { nil: undefined }), { maxKeys: 3 }),
  ),
}));

test("a value is written as JSON.stringify writes it, or not at all", () => {
  fc.assert(
    fc.property(value, fc.nat(200), fc.nat(3), (given, room, at) => {
      const bytes = new Uint8Array(room);
      const end = putSmallJson(given, bytes, at);
      const put = end === notWritten ? undefined : decodeText(bytes.subarray(at, end));
      expect([undefined, JSON.stringify(given)]).toContain(put);
      const written = new ByteWriter(room + 1).uint8(0x20).json(given).finish();
      expect(decodeText(written)).toBe(` ${JSON.stringify(given)}`);
    }),
    { numRuns: 3000 },
  );
});

test("a lease's row takes the fast way, if it has room", () => {
  const row = { places: 1, holdings: [{ claim: "9f.1", since: 1_798_234_000_007, ended: false }], none: [] };
  const { length } = JSON.stringify(row);
  expect(putSmallJson(row, new Uint8Array(200), 0)).toBe(length);
  expect(putSmallJson(row, new Uint8Array(length - 1), 0)).toBe(notWritten);
});
