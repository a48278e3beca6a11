import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MalformedError } from "./errors.ts";
import {
  decodeName,
  decodeText,
  encodeText,
  encodeTextInto,
  isWellFormed,
  utf8BytesMax,
  utf8Length,
  startOfText,
} from "./text.ts";

/** One to four bytes in UTF-8. fast-check's own Unicode strings take a second to set up. */
const character = fc
  .oneof(fc.nat(0x7f), fc.nat(0x7ff), fc.nat(0xffff), fc.nat(0x10_ffff))
  .filter((code) => code < 0xd800 || code > 0xdfff)
  .map((code) => String.fromCodePoint(code));

describe("text", () => {
  it("is the same after encoding and decoding, in every script", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: character, maxLength: 40 }), (text) => {
        expect(decodeText(encodeText(text))).toBe(text);
      }),
    );
  });

  it("is cut before a character that fits only in half", () => {
    expect([0, 1, 2, 3, 4, 9].map((length) => startOfText("a😀b", length))).toEqual([
      "",
      "a",
      "a",
      "a😀",
      "a😀b",
      "a😀b",
    ]);
  });

  it("is decoded correctly as a name, whatever names are cached", () => {
    // "aaaaaaaai" has the same place in the cache as "a".
    const names = [
      "",
      "a",
      "aaaaaaaai",
      "aa",
      "aba",
      "aca",
      "abca",
      "aäa",
      "a\u00C3\u00A4a",
      "a".repeat(65),
      "é",
    ];
    for (const name of names.flatMap((one) => names.flatMap((other) => [one, other]))) {
      const bytes = encodeText(`<${name}>`);
      expect(decodeName(bytes, 1, bytes.length - 1)).toBe(name);
    }
    expect(() => decodeName(Uint8Array.of(0xe9), 0, 1)).toThrow(MalformedError);
  });

  it("is encoded the same way into a larger array, and changes no other bytes", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: character, maxLength: 200 }), fc.nat(9), (text, at) => {
        const bytes = new Uint8Array(10 + text.length * utf8BytesMax).fill(0xff);
        const written = encodeTextInto(text, bytes, at);
        expect(bytes.subarray(at, at + written)).toEqual(new TextEncoder().encode(text));
        expect(encodeText(text)).toEqual(new TextEncoder().encode(text));
        expect(bytes.every((byte, place) => byte === 0xff || (place >= at && place < at + written))).toBe(
          true,
        );
      }),
    );
  });

  it("has the length that the encoder gives it, also with lone surrogates", async () => {
    const unit = fc.oneof(character, fc.constantFrom("\uD800", "\uDC00"));
    await fc.assert(
      fc.property(fc.array(unit, { maxLength: 10 }), (units) => {
        expect(utf8Length(units.join(""))).toBe(new TextEncoder().encode(units.join("")).length);
      }),
    );
  });

  it("is well formed without lone surrogates", () => {
    expect(["", "a", "é€😀"].map(isWellFormed)).toEqual([true, true, true]);
    expect(["\uD800", "\uDC00a", "\uDC00\uD800"].map(isWellFormed)).toEqual([false, false, false]);
  });

  it.each([
    ["", []],
    ["a", [0x61]],
    ["é", [0xc3, 0xa9]],
    ["€", [0xe2, 0x82, 0xac]],
    ["😀", [0xf0, 0x9f, 0x98, 0x80]],
  ])("%j is encoded as UTF-8", (text, bytes) => {
    expect([...encodeText(text)]).toEqual(bytes);
  });

  it("keeps a leading byte-order mark", () => {
    expect(decodeText(encodeText("\uFEFFa"))).toBe("\uFEFFa");
  });

  it.each([
    ["a byte that never occurs", [0xff]],
    ["the end of a character without its beginning", [0x80]],
    ["the beginning of a character without its end", [0xe2, 0x82]],
    ["an overlong encoding", [0xc0, 0x80]],
    ["half of a surrogate pair", [0xed, 0xa0, 0x80]],
    ["a code point above U+10FFFF", [0xf4, 0x90, 0x80, 0x80]],
  ])("is rejected if it contains %s", (_what, bytes) => {
    expect(() => decodeText(Uint8Array.from(bytes))).toThrow(MalformedError);
  });

  it("replaces lone surrogates in UTF-8 by the replacement character", () => {
    expect(decodeText(encodeText("\uD800"))).toBe("\uFFFD");
  });
});
