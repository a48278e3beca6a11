/**
 * UTF-8. Every runtime has `TextEncoder` and `TextDecoder`, but TypeScript declares them only in the libraries of the browser and
 * of Node, which the pure folders must not use.
 */
import { MalformedError } from "./errors.ts";

interface Encoder {
  encode(text: string): Uint8Array;
  encodeInto(text: string, into: Uint8Array): { readonly written: number };
}
interface Decoder {
  decode(bytes: Uint8Array): string;
}
declare const TextEncoder: new () => Encoder;
declare const TextDecoder: new (label: "utf-8", options: { fatal: boolean; ignoreBOM: boolean }) => Decoder;

const encoder = new TextEncoder();
// `ignoreBOM` keeps a leading byte-order mark in the text, so that decoding returns the original.
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Most bytes that one UTF-16 code unit takes in UTF-8. */
export const utf8BytesMax = 3;

/** Buffer for short texts. Encoding into it and copying takes a quarter of the time that the engine needs for a new array. */
const short = new Uint8Array(256);
const shortCharactersMax: number = short.length / utf8BytesMax;
/** Views of `short` by length: creating one takes longer than decoding a short text. */
const shortViews: Uint8Array[] = [];

/** Up to this length, a loop over ASCII characters is faster than a call of the encoder or decoder. */
const loopedCharactersMax = 36;
const asciiMax = 0x7f;
const notAscii = /[\u0080-\uffff]/;

export function encodeText(text: string): Uint8Array {
  if (text.length > shortCharactersMax) return encoder.encode(text);
  return short.slice(0, encoder.encodeInto(text, short).written);
}

/** Writes the text at `at`, which must have room for `utf8BytesMax` bytes per character. Returns the number of bytes written. */
export function encodeTextInto(text: string, bytes: Uint8Array, at: number): number {
  if (text.length <= loopedCharactersMax) {
    let written = 0;
    for (; written < text.length; written++) {
      const code = text.charCodeAt(written);
      if (code > asciiMax) break;
      bytes[at + written] = code;
    }
    if (written === text.length) return written;
  }
  return encoder.encodeInto(text, bytes.subarray(at)).written;
}

/** Length in UTF-8. A lone surrogate counts as three bytes, like the replacement that the encoder writes. */
export function utf8Length(text: string): number {
  let length = text.length;
  // The engine's search is much faster than our loop, so a huge text of ASCII is refused quickly.
  for (let at = text.search(notAscii); at >= 0 && at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code <= asciiMax) continue;
    length += code < 0x800 ? 1 : 2;
    // A surrogate pair takes four bytes.
    const isPair = code >= 0xd800 && code < 0xdc00 && (text.charCodeAt(at + 1) & 0xfc00) === 0xdc00;
    if (isPair) at += 1;
  }
  return length;
}

/** False if the text has lone surrogates, which UTF-8 can't represent. */
export function isWellFormed(text: string): boolean {
  return text.isWellFormed();
}

/** At most the first `length` UTF-16 code units. Unlike `slice`, it never cuts an emoji in half, which UTF-8 could not represent. */
export function startOfText(text: string, length: number): string {
  return text.slice(0, (text.codePointAt(length - 1) ?? 0) > 0xffff ? length - 1 : length);
}

/** The text in `bytes[from … to)`. Throws {@link MalformedError} if they are not UTF-8. */
export function decodeText(bytes: Uint8Array, from = 0, to: number = bytes.length): string {
  try {
    const length = to - from;
    const ascii = length <= loopedCharactersMax ? asciiAt(bytes, from, length) : undefined;
    if (ascii !== undefined) return ascii;
    if (length === bytes.length) return decoder.decode(bytes);
    if (length > short.length) return decoder.decode(bytes.subarray(from, to));
    for (let at = 0; at < length; at++) short[at] = bytes[from + at]!;
    return decoder.decode((shortViews[length] ??= short.subarray(0, length)));
  } catch (cause) {
    throw new MalformedError("not UTF-8", { cause });
  }
}

/** Lists of character codes, by length. */
const codeLists: number[][] = [];

/** Undefined if a byte is not ASCII. */
function asciiAt(bytes: Uint8Array, from: number, length: number): string | undefined {
  const codes = (codeLists[length] ??= Array.from({ length }, () => 0));
  for (let at = 0; at < length; at++) {
    const code = bytes[from + at]!;
    if (code > asciiMax) return undefined;
    codes[at] = code;
  }
  return String.fromCharCode.apply(null, codes);
}

const recentNameBytesMax = 64;
const recentNames = Array.from({ length: 256 }, () => "");

/**
 * Like {@link decodeText}, for recurring names such as those of commands. Caches short ASCII names: that skips the decoder, and
 * the engine looks up a property faster by a string that it has seen.
 */
export function decodeName(bytes: Uint8Array, from: number, to: number): string {
  const length = to - from;
  if (length === 0 || length > recentNameBytesMax) return decodeText(bytes, from, to);
  const place = (length + 7 * bytes[from]! + 31 * bytes[to - 1]!) % recentNames.length;
  const recent = recentNames[place]!;
  let same = 0;
  while (same < length && recent.charCodeAt(same) === bytes[from + same]) same += 1;
  if (same === length && recent.length === length) return recent;
  const name = decodeText(bytes, from, to);
  if (name.length === length) recentNames[place] = name;
  return name;
}

/** Throws {@link MalformedError} unless `bytes[from … to)` are UTF-8. */
export function requireText(bytes: Uint8Array, from: number, to: number): void {
  for (let at = from; at < to; at++) if (bytes[at]! > asciiMax) return void decodeText(bytes, from, to);
}
