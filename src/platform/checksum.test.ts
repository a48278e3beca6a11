import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { expect, test, vi } from "vitest";
import type * as Checksums from "./checksum.ts";

test("checksums are the same before and after zlib is loaded, which happens once", async () => {
  // With a query, we get a copy of the module that no other test has used.
  const unused = "./checksum.ts?unused";
  const { checksumRange } = (await import(unused)) as typeof Checksums;
  using load = vi.spyOn(process, "getBuiltinModule");
  const bytes = randomBytes(1010);
  const loads = Array.from({ length: 40 }, (_, seed) => {
    expect(checksumRange(bytes, 3, 1003, seed)).toBe(crc32(bytes.subarray(3, 1003), seed));
    return load.mock.calls.length;
  });
  expect([loads[0], loads.at(-1)]).toEqual([0, 1]);
});
