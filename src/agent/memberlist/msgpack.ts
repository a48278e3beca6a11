/**
 * MessagePack in the old form that Go's memberlist uses, where texts and bytes are one type, "raw". We read both as
 * bytes, and the caller decides by the field. Newer forms are read, but never written.
 */
import { concatBytes, partOf } from "../../core/bytes.ts";
import { MalformedError } from "../../core/errors.ts";
import { decodeText, encodeText } from "../../core/text.ts";

/** The limit of a field that is a `uint32` in Go. */
export const uint32Max = 0xffff_ffff;

export type Packable =
  | undefined
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Packable[]
  | { readonly [name: string]: Packable };

/** `undefined` is Go's nil: an empty list, an empty text, or no value. */
export type Packed = undefined | boolean | number | Uint8Array | readonly Packed[] | GoStruct;

/** Real messages have five levels. */
const depthMax = 16;

/** A Go struct. An absent field has its zero value, so that old and new versions understand each other. */
export class GoStruct {
  readonly #values: ReadonlyMap<string, Packed>;

  constructor(values: ReadonlyMap<string, Packed>) {
    this.#values = values;
  }

  get names(): readonly string[] {
    return [...this.#values.keys()];
  }

  get(name: string): Packed {
    return this.#values.get(name);
  }

  /** An integer from 0 to `max`. */
  number(name: string, max: number = Number.MAX_SAFE_INTEGER): number {
    const value = this.#values.get(name) ?? 0;
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0 && value <= max) return value;
    throw new MalformedError("a number is out of range");
  }

  flag(name: string): boolean {
    return this.#values.get(name) === true;
  }

  bytes(name: string): Uint8Array {
    return asBytes(this.#values.get(name));
  }

  text(name: string): string {
    return decodeText(this.bytes(name));
  }

  list(name: string): readonly Packed[] {
    const value = this.#values.get(name) ?? [];
    if (Array.isArray(value)) return value as readonly Packed[];
    throw new MalformedError("a field is not a list");
  }

  fields(name: string): GoStruct {
    return asFields(this.#values.get(name) ?? new GoStruct(new Map()));
  }
}

export function asFields(value: Packed): GoStruct {
  if (value instanceof GoStruct) return value;
  throw new MalformedError("a value has no fields");
}

export function asBytes(value: Packed): Uint8Array {
  if (value === undefined) return new Uint8Array(0);
  if (value instanceof Uint8Array) return value;
  throw new MalformedError("a value is neither text nor bytes");
}

// ── writing ──

export function pack(value: Packable): Uint8Array {
  const parts: Uint8Array[] = [];
  packInto(parts, value);
  return concatBytes(parts);
}

function packInto(parts: Uint8Array[], value: Packable): void {
  if (value === undefined) parts.push(Uint8Array.of(0xc0));
  else if (typeof value === "boolean") parts.push(Uint8Array.of(value ? 0xc3 : 0xc2));
  else if (typeof value === "number") parts.push(packedNumber(value));
  else if (typeof value === "string") packInto(parts, encodeText(value));
  else if (value instanceof Uint8Array) parts.push(head(value.length, 0xa0, 31, 0xda), value);
  else if (Array.isArray(value)) {
    parts.push(head(value.length, 0x90, 15, 0xdc));
    for (const item of value as readonly Packable[]) packInto(parts, item);
  } else {
    // Go writes the fields of a struct in order of their names.
    const entries = Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1));
    parts.push(head(entries.length, 0x80, 15, 0xde));
    for (const [name, field] of entries) {
      packInto(parts, name);
      packInto(parts, field);
    }
  }
}

/** The kind with the length: in the same byte, or in two bytes after `long`, or in four after `long + 1`. */
function head(length: number, short: number, shortMax: number, long: number): Uint8Array {
  if (length <= shortMax) return Uint8Array.of(short | length);
  return length <= 0xffff ? bigEndian(long, length, 2) : bigEndian(long + 1, length, 4);
}

/** Only for whole numbers from 0 on: memberlist and Serf send no others. */
function packedNumber(value: number): Uint8Array {
  if (value <= 0x7f) return Uint8Array.of(value);
  if (value <= 0xff) return bigEndian(0xcc, value, 1);
  if (value <= 0xffff) return bigEndian(0xcd, value, 2);
  return value <= uint32Max ? bigEndian(0xce, value, 4) : bigEndian(0xcf, value, 8);
}

function bigEndian(kind: number, value: number, size: number): Uint8Array {
  const bytes = Buffer.alloc(1 + size, kind);
  if (size === 8) bytes.writeBigUInt64BE(BigInt(value), 1);
  else bytes.writeUIntBE(value, 1, size);
  return bytes;
}

// ── reading ──

/** The start of a value: its kind, and where its content is. */
interface Token {
  readonly kind: "value" | "bytes" | "list" | "fields";
  /** For values and bytes, the end. For lists and fields, where the first item begins. */
  readonly end: number;
  readonly start: number;
  /** Number of items or fields. */
  readonly count: number;
}

/** Kinds with a length of 1, 2 or 4 bytes. An extension has a type byte as well, and is read as bytes. */
const lengths: Readonly<Record<number, readonly [kind: Token["kind"], size: number, skipped?: number]>> = {
  0xc4: ["bytes", 1],
  0xc5: ["bytes", 2],
  0xc6: ["bytes", 4],
  0xc7: ["bytes", 1, 1],
  0xc8: ["bytes", 2, 1],
  0xc9: ["bytes", 4, 1],
  0xd9: ["bytes", 1],
  0xda: ["bytes", 2],
  0xdb: ["bytes", 4],
  0xdc: ["list", 2],
  0xdd: ["list", 4],
  0xde: ["fields", 2],
  0xdf: ["fields", 4],
};
/** The bytes that follow the kind, and how they are read. */
const numbers: Readonly<Record<number, readonly [size: number, read: (view: DataView) => number]>> = {
  0xca: [4, (view) => view.getFloat32(0)],
  0xcb: [8, (view) => view.getFloat64(0)],
  0xcc: [1, (view) => view.getUint8(0)],
  0xcd: [2, (view) => view.getUint16(0)],
  0xce: [4, (view) => view.getUint32(0)],
  0xcf: [8, (view) => Number(view.getBigUint64(0))],
  0xd0: [1, (view) => view.getInt8(0)],
  0xd1: [2, (view) => view.getInt16(0)],
  0xd2: [4, (view) => view.getInt32(0)],
  0xd3: [8, (view) => Number(view.getBigInt64(0))],
};
const constants = new Map([
  [0xc0, undefined],
  [0xc2, false],
  [0xc3, true],
]);
/** The first of five kinds: extensions of 1, 2, 4, 8 and 16 bytes. */
const firstFixedExtension = 0xd4;

/** The token at `at`. Undefined if its length has not arrived yet. Throws {@link MalformedError} on an unknown kind. */
export function tokenAt(bytes: Uint8Array, at: number): Token | undefined {
  const kind = bytes[at];
  if (kind === undefined) return undefined;
  const start = at + 1;
  if (kind <= 0x7f || kind >= 0xe0 || constants.has(kind)) {
    return { kind: "value", start, end: start, count: 0 };
  }
  if (kind <= 0x8f) return { kind: "fields", start, end: start, count: kind & 0xf };
  if (kind <= 0x9f) return { kind: "list", start, end: start, count: kind & 0xf };
  if (kind <= 0xbf) return { kind: "bytes", start, end: start + (kind & 0x1f), count: 0 };
  const number = numbers[kind];
  if (number !== undefined) return { kind: "value", start, end: start + number[0], count: 0 };
  if (kind >= firstFixedExtension && kind <= firstFixedExtension + 4) {
    return { kind: "bytes", start: start + 1, end: start + 1 + 2 ** (kind - firstFixedExtension), count: 0 };
  }
  const long = lengths[kind];
  if (long === undefined) throw new MalformedError("an unknown type of value");
  const [what, size, skipped = 0] = long;
  if (start + size > bytes.length) return undefined;
  const length = Buffer.from(bytes.buffer, bytes.byteOffset).readUIntBE(start, size);
  const content = start + size + skipped;
  if (what === "bytes") return { kind: what, start: content, end: content + length, count: 0 };
  return { kind: what, start: content, end: content, count: length };
}

/** Reads consecutive values. Never allocates more than the input can hold. */
export class Unpacker {
  readonly #bytes: Uint8Array;
  #at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = bytes;
    this.#at = at;
  }

  /** The remaining bytes, or the next `length` of them. */
  rest(length: number = this.#bytes.length - this.#at): Uint8Array {
    const end = this.#at + length;
    if (end > this.#bytes.length) throw new MalformedError("the content is truncated");
    const part = partOf(this.#bytes, this.#at, end);
    this.#at = end;
    return part;
  }

  fields(): GoStruct {
    return asFields(this.value());
  }

  value(depth = 0): Packed {
    const first = this.#at;
    const token = tokenAt(this.#bytes, first);
    if (token === undefined || token.end > this.#bytes.length || depth > depthMax) {
      throw new MalformedError("a value is truncated or nested too deeply");
    }
    this.#at = token.end;
    if (token.kind === "value") return readValue(this.#bytes, first);
    if (token.kind === "bytes") return partOf(this.#bytes, token.start, token.end);
    if (token.count > this.#bytes.length - token.end) throw new MalformedError("more items than bytes");
    if (token.kind === "list") return Array.from({ length: token.count }, () => this.value(depth + 1));
    const fields = new Map<string, Packed>();
    for (let place = 0; place < token.count; place++) {
      const name = decodeText(asBytes(this.value(depth + 1)));
      fields.set(name, this.value(depth + 1));
    }
    return new GoStruct(fields);
  }
}

function readValue(bytes: Uint8Array, at: number): Packed {
  const kind = bytes[at]!;
  if (kind <= 0x7f) return kind;
  if (kind >= 0xe0) return kind - 0x100;
  const number = numbers[kind];
  if (number === undefined) return constants.get(kind);
  const [size, read] = number;
  return read(new DataView(bytes.buffer, bytes.byteOffset + at + 1, size));
}
