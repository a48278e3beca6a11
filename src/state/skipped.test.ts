import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ByteReader, ByteWriter } from "../core/bytes.ts";
import { limits } from "../core/index.ts";
import { readIndices, SkippedEntries, writeIndices } from "./skipped.ts";

describe("entries without effect", () => {
  it("are remembered up to a limit, and then dropped one by one, oldest first", () => {
    const skipped = new SkippedEntries();
    for (let count = 1; count <= limits.skippedEntriesMax; count++) skipped.add(count * 10);
    expect([10, 20, 25, limits.skippedEntriesMax * 10].map((index) => skipped.has(index))).toEqual([
      true,
      true,
      false,
      true,
    ]);
    const newest = limits.skippedEntriesMax * 10 + 1;
    skipped.add(newest);
    expect([10, 20, newest].map((index) => skipped.has(index))).toEqual([false, true, true]);
  });
});

it.each([3, 72, 80, 2 ** 40])(
  "indices with gaps of up to %i are read back, from at most ten bytes each",
  async (max) => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max }), { maxLength: 200 }), (gaps) => {
        let index = 0;
        const indices = gaps.map((gap) => (index += gap));
        const writer = new ByteWriter();
        writeIndices(writer, indices);
        expect(writer.byteLength).toBeLessThanOrEqual(10 * indices.length);
        expect(readIndices(new ByteReader(writer.finish()))).toEqual(indices);
      }),
    );
  },
);
