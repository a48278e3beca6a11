/**
 * Goal: the output of Go's compressor is decompressed. Method: a compressor like Go's, written for this test. The
 * vectors of `agent/memberlist` have the output of real programs.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { equalBytes } from "../../core/bytes.ts";
import { Prng } from "../../core/prng.ts";
import { decompress } from "./lzw.ts";
import { harmless, outcomeOf } from "./test-outcome.ts";

/** Writes the longest known text, and adds that text with the next byte to the table. A full table starts anew. */
function compress(input: Uint8Array): Uint8Array {
  const packed: number[] = [];
  let [window, windowBits, codeBits] = [0, 0, 9];
  const write = (code: number): void => {
    window |= code << windowBits;
    windowBits += codeBits;
    for (; windowBits >= 8; windowBits -= 8) {
      packed.push(window & 0xff);
      window >>>= 8;
    }
  };
  let codes = new Map<string, number>();
  let last = 257;
  write(256);
  let known = "";
  const codeOf = (text: string): number => (text.length === 1 ? text.charCodeAt(0) : codes.get(text)!);
  for (const byte of input) {
    const longer = known + String.fromCharCode(byte);
    if (longer.length === 1 || codes.has(longer)) {
      known = longer;
      continue;
    }
    write(codeOf(known));
    known = String.fromCharCode(byte);
    last += 1;
    if (last === 1 << codeBits) codeBits += 1;
    if (last < 4095) {
      codes.set(longer, last);
      continue;
    }
    write(256);
    [codes, last, codeBits] = [new Map<string, number>(), 257, 9];
  }
  if (known !== "") {
    write(codeOf(known));
    last += 1;
    if (last === 1 << codeBits) codeBits += 1;
  }
  write(257);
  if (windowBits > 0) packed.push(window);
  return Uint8Array.from(packed);
}

describe("compressed data", () => {
  test("is decompressed correctly, however repetitive it is", async () => {
    const letters = fc
      .array(fc.integer({ min: 0, max: 3 }), { maxLength: 3000 })
      .map((list) => Uint8Array.from(list));
    await fc.assert(
      fc.property(fc.oneof(letters, fc.uint8Array({ maxLength: 3000 })), (input) => {
        expect(equalBytes(decompress(compress(input), 3000), input)).toBe(true);
      }),
    );
  });

  test("may fill the table of codes, which then starts anew", () => {
    const random = new Prng(1);
    const input = Uint8Array.from({ length: 30_000 }, () => random.between(0, 255));
    expect(equalBytes(decompress(compress(input), input.length), input)).toBe(true);
  });

  test("is rejected as soon as the result exceeds the limit", () => {
    const packed = compress(new Uint8Array(10_000));
    expect(() => decompress(packed, 9999)).toThrow("too long");
  });

  test("never causes another error, whatever its bytes are", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (input) => {
        expect(harmless).toContain(outcomeOf(() => decompress(input, 1000)));
      }),
      { numRuns: 300 },
    );
  });
});
