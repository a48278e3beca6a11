/**
 * Writes small JSON values straight into bytes, and reads the simplest of them. Commands, answers and rows of leases and queues
 * are such values, and the engine takes 1.5 to 2 times as long for flat ones. Anything else falls back to `JSON`: escapes, characters
 * beyond ASCII, fractions, negative numbers.
 */
import { decodeName, decodeText } from "./text.ts";

/** The value is not small and simple, or does not fit. Bytes from the start on may have been overwritten. */
export const notWritten = -1;

/** The engine is faster beyond these. */
const charactersMax = 64;
const depthMax = 4;

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const colon = 0x3a;
const zero = 0x30;
const openingBrace = 0x7b;
const closingBrace = 0x7d;
/** Digits are computed in groups that fit into 32 bits. */
const groupDigits = 8;
const groupRange = 10 ** groupDigits;

/** Writes at `at` what `JSON.stringify` gives for plain data, in UTF-8. Returns where it ends, or {@link notWritten}. */
export function putSmallJson(value: unknown, bytes: Uint8Array, at: number, depth = 0): number {
  // Room for any number or literal, and for the delimiter after it.
  if (at + 2 * groupDigits + 2 > bytes.length) return notWritten;
  if (typeof value === "string") return putString(value, bytes, at);
  if (typeof value === "number") return putNumber(value, bytes, at);
  if (typeof value === "boolean" || value === null) return putWord(String(value), bytes, at);
  if (typeof value !== "object" || depth === depthMax) return notWritten;
  return Array.isArray(value) ? putArray(value, bytes, at, depth) : putObject(value, bytes, at, depth);
}

function putArray(items: readonly unknown[], bytes: Uint8Array, start: number, depth: number): number {
  let at = start;
  for (const item of items) {
    at = putSmallJson(item, bytes, at + 1, depth + 1);
    if (at === notWritten) return notWritten;
    bytes[at] = comma;
  }
  return enclose(bytes, start, at, 0x5b);
}

function putObject(object: object, bytes: Uint8Array, start: number, depth: number): number {
  // A row of a user's table may hold a `Date`, or another object with `toJSON`.
  if (object.constructor !== Object) return notWritten;
  let at = start;
  // oxlint-disable-next-line guard-for-in -- `Object.keys` would make an array; inherited keys are refused below.
  for (const key in object) {
    if (!Object.prototype.hasOwnProperty.call(object, key)) return notWritten;
    const value: unknown = object[key as keyof object];
    if (value === undefined) continue;
    at = putString(key, bytes, at + 1);
    if (at === notWritten) return notWritten;
    bytes[at] = colon;
    at = putSmallJson(value, bytes, at + 1, depth + 1);
    if (at === notWritten) return notWritten;
    bytes[at] = comma;
  }
  return enclose(bytes, start, at, openingBrace);
}

/** Adds the brackets. The closing one replaces the comma at `last`, and its ASCII code is the opening one's plus 2. */
function enclose(bytes: Uint8Array, start: number, last: number, opening: number): number {
  const end = Math.max(last, start + 1);
  if (end >= bytes.length) return notWritten;
  bytes[start] = opening;
  bytes[end] = opening + 2;
  return end + 1;
}

function putString(text: string, bytes: Uint8Array, at: number): number {
  const { length } = text;
  if (length > charactersMax || at + length + 2 > bytes.length) return notWritten;
  bytes[at] = quote;
  for (let place = 0; place < length; place++) {
    const code = text.charCodeAt(place);
    if (!standsForItself(code)) return notWritten;
    bytes[at + 1 + place] = code;
  }
  bytes[at + length + 1] = quote;
  return at + length + 2;
}

function standsForItself(code: number): boolean {
  return code >= 0x20 && code <= 0x7f && code !== quote && code !== backslash;
}

function putWord(word: string, bytes: Uint8Array, at: number): number {
  for (let place = 0; place < word.length; place++) bytes[at + place] = word.charCodeAt(place);
  return at + word.length;
}

function putNumber(number: number, bytes: Uint8Array, at: number): number {
  if (!Number.isSafeInteger(number) || number < 0) return notWritten;
  if (number < groupRange) return putDigits(number, 1, bytes, at);
  const high = Math.floor(number / groupRange);
  return putDigits(number - high * groupRange, groupDigits, bytes, putDigits(high, 1, bytes, at));
}

/** Writes a number below `groupRange`, zero-padded to `digitsMin`. */
function putDigits(number: number, digitsMin: number, bytes: Uint8Array, at: number): number {
  let left = number | 0;
  let digits = 1;
  for (let power = 10; power <= left; power *= 10) digits += 1;
  const end = at + Math.max(digits, digitsMin);
  for (let place = end - 1; place >= at; place--) {
    const rest = (left / 10) | 0;
    bytes[place] = zero + left - rest * 10;
    left = rest;
  }
  return end;
}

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
