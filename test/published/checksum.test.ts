import { crc32 as native } from "node:zlib";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { crc32 } from "../../src/core/index.ts";

describe("the platform's CRC-32, which production uses for large blocks", () => {
  it("gives the numbers of our own, from any seed", async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 300 }),
        fc.integer({ min: 0, max: 0xffff_ffff }),
        (bytes, seed) => {
          expect(native(bytes, seed)).toBe(crc32(bytes, seed));
        },
      ),
    );
  });
});
