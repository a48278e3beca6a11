/** Reads and writes little-endian numbers without allocating objects. 8-byte numbers stay below 2^53, where JavaScript is exact. */
import { assert } from "./assert.ts";
import { MalformedError } from "./errors.ts";
import { flatBytesMax, writeFlatObject } from "./flat-json.ts";
import { decodeText, encodeTextInto, utf8BytesMax } from "./text.ts";

export const emptyBytes: Uint8Array = new Uint8Array(0);

const uint32Range = 0x1_0000_0000;
const highWordMax = 0x1f_ffff;

export function readUint16(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8);
}

export function readUint32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

/** A whole number of 8 bytes. Throws {@link MalformedError} from 2^53 on. */
export function readUint53(bytes: Uint8Array, at: number): number {
  const high = readUint32(bytes, at + 4);
  if (high > highWordMax) throw new MalformedError("a number of 8 bytes is not below 2^53");
  return joinWords(high, readUint32(bytes, at));
}

/**
 * Joins two 32-bit words. If `high` is 0 we return `low` itself, because the engine turns the result of a multiplication by
 * 2^32 into a heap-allocated double, even if it is small.
 */
export function joinWords(high: number, low: number): number {
  return high === 0 ? low : high * uint32Range + low;
}

export function writeUint16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

export function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

export function writeUint53(bytes: Uint8Array, at: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, "8 bytes hold a whole number from 0 and below 2^53");
  writeUint32(bytes, at, value | 0);
  writeUint32(bytes, at + 4, (value / uint32Range) | 0);
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && hasAt(a, 0, b);
}

/** Whether `bytes` has `part[from … to)` at offset `at`. */
export function hasAt(
  bytes: Uint8Array,
  at: number,
  part: Uint8Array,
  from = 0,
  to: number = part.length,
): boolean {
  for (let place = from; place < to; place++) if (bytes[at + place - from] !== part[place]) return false;
  return true;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let total = 0;
  for (const part of parts) total += part.length;
  const whole = new Uint8Array(total);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** The engine keeps arrays up to this length in its own heap. */
const heapBytesMax = 64;

/**
 * A part of `bytes`, for reading: a view, or a copy if the array is in the engine's heap. A view would move such an array
 * out of the heap, which takes as long as twenty copies. If `byteOffset` is not 0, the array is a view already and another
 * view is cheaper.
 */
export function partOf(bytes: Uint8Array, from: number, to: number = bytes.length): Uint8Array {
  const isView = bytes.length > heapBytesMax || bytes.byteOffset > 0;
  return isView ? bytes.subarray(from, to) : bytes.slice(from, to);
}

/** Reusable buffers for writers without an array of their own. Usually there is just one, since few structures are nested. */
const scratchBuffers: Uint8Array[] = [];
const scratchBytes = 1024;

/** Writes small structures field by field: one, or several in one array (with {@link cut}). Grows as needed. */
export class ByteWriter {
  readonly #arrayBytes: number;
  /** Empty until the first write. */
  #bytes: Uint8Array = emptyBytes;
  #usesScratch = false;
  #start = 0;
  #length = 0;

  /** `arrayBytes`: length of the arrays that several structures share. 0: the writer makes only one structure. */
  constructor(arrayBytes = 0) {
    this.#arrayBytes = arrayBytes;
  }

  get capacity(): number {
    return this.#bytes.length;
  }

  /** Bytes of the current structure. */
  get byteLength(): number {
    return this.#length - this.#start;
  }

  uint8(value: number): this {
    assert(value >= 0 && value <= 0xff, "one byte holds 0 to 255");
    const at = this.#reserve(1);
    this.#bytes[at] = value;
    return this;
  }

  uint16(value: number): this {
    assert(value >= 0 && value <= 0xffff, "two bytes hold 0 to 65,535");
    const at = this.#reserve(2);
    writeUint16(this.#bytes, at, value);
    return this;
  }

  uint32(value: number): this {
    assert(value >= 0 && value < uint32Range, "four bytes hold a whole number below 2^32");
    const at = this.#reserve(4);
    writeUint32(this.#bytes, at, value);
    return this;
  }

  uint53(value: number): this {
    const at = this.#reserve(8);
    writeUint53(this.#bytes, at, value);
    return this;
  }

  /** Writes bytes without their length. */
  raw(value: Uint8Array): this {
    const at = this.#reserve(value.length);
    this.#bytes.set(value, at);
    return this;
  }

  /** Writes the length (4 bytes), then the bytes. */
  bytes(value: Uint8Array): this {
    return this.uint32(value.length).raw(value);
  }

  /** Writes the length in bytes (2 bytes), then UTF-8. */
  text(value: string): this {
    const before = this.uint16(0).byteLength;
    const byteLength = this.characters(value).byteLength - before;
    assert(byteLength <= 0xffff, "two bytes hold the length of a text");
    writeUint16(this.#bytes, this.#start + before - 2, byteLength);
    return this;
  }

  /** Writes UTF-8 without its length. */
  characters(value: string): this {
    const at = this.#reserve(value.length * utf8BytesMax);
    this.#length = at + encodeTextInto(value, this.#bytes, at);
    return this;
  }

  /** Writes plain data as JSON in UTF-8, without its length. */
  json(plain: unknown): this {
    const at = this.#reserve(flatBytesMax);
    const end = writeFlatObject(plain, this.#bytes, at);
    this.#length = end ?? at;
    return end === undefined ? this.characters(JSON.stringify(plain)) : this;
  }

  zeros(byteLength: number): this {
    const at = this.#reserve(byteLength);
    this.#bytes.fill(0, at, at + byteLength);
    return this;
  }

  /** Returns what was written. Don't use the writer afterwards, unless {@link drop} begins the next structure in its place. */
  finish(): Uint8Array {
    if (!this.#usesScratch) return this.#bytes.subarray(this.#start, this.#length);
    const structure = this.#bytes.slice(0, this.#length);
    this.#releaseScratch();
    this.#bytes = emptyBytes;
    this.#length = 0;
    return structure;
  }

  /** Returns what was written since the last cut, and starts the next structure in the same array. */
  cut(): Uint8Array {
    assert(!this.#usesScratch, "only a writer with shared arrays can cut");
    const structure = this.finish();
    this.#start = this.#length;
    return structure;
  }

  /** Discards what was written since the last cut. */
  drop(): void {
    this.#length = this.#start;
  }

  /** Returns the offset to write at. May replace the array, so call it before using `this.#bytes`. */
  #reserve(byteLength: number): number {
    if (this.#length + byteLength > this.#bytes.length) this.#grow(byteLength);
    const at = this.#length;
    this.#length = at + byteLength;
    return at;
  }

  /** Allocates a new array and moves the current structure there. Structures that were cut stay in the old one. */
  #grow(byteLength: number): void {
    const written = this.byteLength;
    if (written === 0 && this.#arrayBytes === 0 && byteLength <= scratchBytes) {
      this.#bytes = scratchBuffers.pop() ?? new Uint8Array(scratchBytes);
      this.#usesScratch = true;
      return;
    }
    const grown = new Uint8Array(Math.max(this.#arrayBytes, written * 2, written + byteLength));
    grown.set(this.#bytes.subarray(this.#start, this.#length));
    if (this.#usesScratch) this.#releaseScratch();
    this.#bytes = grown;
    this.#start = 0;
    this.#length = written;
  }

  #releaseScratch(): void {
    scratchBuffers.push(this.#bytes);
    this.#usesScratch = false;
  }
}

/** Reads what {@link ByteWriter} wrote. Throws {@link MalformedError} on anything else and never reads past the end. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  uint8(): number {
    return this.#bytes[this.#take(1)]!;
  }

  uint16(): number {
    return readUint16(this.#bytes, this.#take(2));
  }

  uint32(): number {
    return readUint32(this.#bytes, this.#take(4));
  }

  uint53(): number {
    return readUint53(this.#bytes, this.#take(8));
  }

  /** A view or a copy: see {@link partOf}. */
  raw(byteLength: number): Uint8Array {
    const at = this.#take(byteLength);
    return partOf(this.#bytes, at, at + byteLength);
  }

  /** Like {@link raw}, after their length. */
  bytes(): Uint8Array {
    return this.raw(this.uint32());
  }

  skip(byteLength: number): void {
    this.#take(byteLength);
  }

  text(): string {
    return this.characters(this.uint16());
  }

  characters(byteLength: number): string {
    const at = this.#take(byteLength);
    return decodeText(this.#bytes, at, at + byteLength);
  }

  /** Everything that is left: the array itself, or as {@link partOf} gives it. */
  rest(): Uint8Array {
    const at = this.#take(this.remaining);
    return at === 0 ? this.#bytes : partOf(this.#bytes, at);
  }

  /** Throws if bytes are left. */
  end(): void {
    if (this.remaining !== 0) throw new MalformedError("bytes left over behind the last field");
  }

  #take(byteLength: number): number {
    const at = this.#at;
    if (at + byteLength > this.#bytes.length) throw new MalformedError("it ends in the middle of a field");
    this.#at = at + byteLength;
    return at;
  }
}

/** Compares four bytes at a time, because a journal writes whole segments of zeros. */
export function isZero(bytes: Uint8Array): boolean {
  const head = -bytes.byteOffset & 3;
  if (bytes.length < head) return bytes.every((byte) => byte === 0);
  const words = new Int32Array(bytes.buffer, bytes.byteOffset + head, (bytes.length - head) >> 2);
  for (let at = 0; at < head; at++) if (bytes[at] !== 0) return false;
  for (let at = 0; at < words.length; at++) if (words[at] !== 0) return false;
  for (let at = head + words.byteLength; at < bytes.length; at++) if (bytes[at] !== 0) return false;
  return true;
}
