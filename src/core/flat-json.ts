/**
 * Reads and writes flat JSON objects as bytes, without a string in between. Commands and answers of leases and queues are such objects.
 * Decoding their text for `JSON.parse` takes 1.6 times as long. Writing them by hand gives 64 callers 3 % more locks, but no more tasks.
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
const numberMax = 10 ** digitsMax - 1;
/** Bounds the wasted work: we may go through a whole object before we fall back. */
export const flatBytesMax = 192;

type Field = string | number;

/** The fields of a flat object. A search here takes less time than building the object. */
export class FlatObject {
  /** Each key, followed by its value. */
  readonly #pairs: readonly Field[];

  constructor(pairs: readonly Field[]) {
    this.#pairs = pairs;
  }

  /** The last value of a repeated key counts, as in `JSON.parse`. */
  get(key: string): Field | undefined {
    const pairs = this.#pairs;
    for (let at = pairs.length - 2; at >= 0; at -= 2) if (pairs[at] === key) return pairs[at + 1];
    return undefined;
  }

  /** What `JSON.parse` gives. */
  toPlain(): Record<string, Field> {
    const pairs = this.#pairs;
    let plain: Record<string, Field> = {};
    for (let at = 0; at < pairs.length; at += 2) {
      const key = pairs[at]!;
      // To assign an inherited key calls its setter (`__proto__`), or fails where a program has frozen the prototype.
      if (key in Object.prototype) plain = { ...plain, [key]: pairs[at + 1]! };
      else plain[key] = pairs[at + 1]!;
    }
    return plain;
  }
}

/** Reads `bytes[from … to)`, if they are an object of short texts and whole numbers without blanks. It is fast only for recurring keys. */
export function flatObjectAt(bytes: Uint8Array, from: number, to: number): FlatObject | undefined {
  const last = to - 1;
  if (to - from > flatBytesMax || bytes[from] !== openingBrace || bytes[last] !== closingBrace)
    return undefined;
  const pairs: Field[] = [];
  for (let at = from; at === from || bytes[at] === comma;) {
    const keyEnd = stringEnd(bytes, at + 1, last);
    if (keyEnd === undefined || bytes[keyEnd] !== colon) return undefined;
    const start = keyEnd + 1;
    const isText = bytes[start] === quote;
    const end = isText ? stringEnd(bytes, start, last) : numberEnd(bytes, start);
    if (end === undefined) return undefined;
    const value = isText ? decodeText(bytes, start + 1, end - 1) : numberAt(bytes, start, end);
    pairs.push(decodeName(bytes, at + 2, keyEnd - 1), value);
    if (end === last) return new FlatObject(pairs);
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

/**
 * Writes what `JSON.stringify` gives, and returns the offset behind it. Undefined unless the value is a short object whose fields are
 * ASCII without escapes, or whole numbers from 0 to `numberMax`. Either way it may overwrite `flatBytesMax` bytes.
 */
export function writeFlatObject(value: unknown, bytes: Uint8Array, from: number): number | undefined {
  if (typeof value !== "object" || value === null || Object.getPrototypeOf(value) !== Object.prototype)
    return undefined;
  const last = from + flatBytesMax - 1;
  let at = from;
  for (const key in value) {
    // A program may have added to the prototype. Not `Object.hasOwn`, because the engine optimizes only this call in a `for … in`.
    if (!Object.prototype.hasOwnProperty.call(value, key)) return undefined;
    bytes[at] = at === from ? openingBrace : comma;
    const keyEnd = writeField(key, bytes, at + 1, last);
    if (keyEnd === undefined) return undefined;
    bytes[keyEnd] = colon;
    const end = writeField((value as Record<string, unknown>)[key], bytes, keyEnd + 1, last);
    if (end === undefined) return undefined;
    at = end;
  }
  bytes[at] = closingBrace;
  return at === from ? undefined : at + 1;
}

/** The offset behind the text or number, which is at most `to`. */
function writeField(field: unknown, bytes: Uint8Array, from: number, to: number): number | undefined {
  if (typeof field === "number") return from + digitsMax > to ? undefined : writeNumber(field, bytes, from);
  if (typeof field !== "string" || from + field.length + 2 > to) return undefined;
  bytes[from] = quote;
  for (let at = 0; at < field.length; at++) {
    const code = field.charCodeAt(at);
    if (!standsForItself(code)) return undefined;
    bytes[from + 1 + at] = code;
  }
  bytes[from + 1 + field.length] = quote;
  return from + field.length + 2;
}

function writeNumber(number: number, bytes: Uint8Array, from: number): number | undefined {
  if (!Number.isInteger(number) || number < 0 || number > numberMax) return undefined;
  let end = from + 1;
  for (let power = 10; power <= number; power *= 10) end += 1;
  for (let at = end - 1, rest = number; at >= from; at--) {
    const tens = Math.floor(rest / 10);
    bytes[at] = zero + (rest - tens * 10);
    rest = tens;
  }
  return end;
}
