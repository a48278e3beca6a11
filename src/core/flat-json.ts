/**
 * Reads flat JSON objects straight from bytes. Commands and answers of leases and queues are such objects, and decoding their text for
 * `JSON.parse` takes 1.6 times as long. Writing them by hand gains nothing over `JSON.stringify`.
 */
import { decodeName, decodeText } from "./text.ts";

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const colon = 0x3a;
const zero = 0x30;
const openingBrace = 0x7b;
const closingBrace = 0x7d;

/** Numbers with up to this many digits parse exactly. */
const digitsMax = 15;
/** Bounds the wasted work: we may scan a whole object before we fall back. */
const flatBytesMax = 192;

/**
 * What `JSON.parse` gives for `bytes[from … to)`, if that is an object of short texts and whole numbers without blanks. Otherwise
 * undefined. It is fast only for recurring keys.
 */
export function flatObjectAt(
  bytes: Uint8Array,
  from: number,
  to: number,
): Record<string, string | number> | undefined {
  const last = to - 1;
  if (to - from > flatBytesMax || bytes[from] !== openingBrace || bytes[last] !== closingBrace)
    return undefined;
  const object: Record<string, string | number> = {};
  for (let at = from; at === from || bytes[at] === comma;) {
    const keyEnd = stringEnd(bytes, at + 1, last);
    if (keyEnd === undefined || bytes[keyEnd] !== colon) return undefined;
    const key = decodeName(bytes, at + 2, keyEnd - 1);
    const start = keyEnd + 1;
    const isText = bytes[start] === quote;
    const end = isText ? stringEnd(bytes, start, last) : numberEnd(bytes, start);
    // To assign an inherited key calls its setter (`__proto__`), or fails where a program has frozen the prototype.
    if (end === undefined || key in Object.prototype) return undefined;
    object[key] = isText ? decodeText(bytes, start + 1, end - 1) : numberAt(bytes, start, end);
    if (end === last) return object;
    at = end;
  }
  return undefined;
}

/** The offset after the closing quote, which must come before `to`. */
function stringEnd(bytes: Uint8Array, start: number, to: number): number | undefined {
  let at = start + 1;
  while (at < to && standsForItself(bytes[at]!)) at += 1;
  return at < to && bytes[start] === quote && bytes[at] === quote ? at + 1 : undefined;
}

function standsForItself(code: number): boolean {
  return code >= 0x20 && code <= 0x7f && code !== quote && code !== backslash;
}

function numberEnd(bytes: Uint8Array, start: number): number | undefined {
  let at = start;
  while (bytes[at]! >= zero && bytes[at]! <= zero + 9) at += 1;
  const digits = at - start;
  // JSON forbids leading zeros.
  return digits >= 1 && digits <= (bytes[start] === zero ? 1 : digitsMax) ? at : undefined;
}

function numberAt(bytes: Uint8Array, from: number, to: number): number {
  let number = 0;
  for (let at = from; at < to; at++) number = number * 10 + (bytes[at]! - zero);
  return number;
}
