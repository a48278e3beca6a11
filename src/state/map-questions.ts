/** Encodes the map's questions and replies. Reads of one key are the most frequent, so they have their own code. */
import { ByteReader, ByteWriter, type Codec, encodeWith, limits, partOf } from "../core/index.ts";
import {
  boolean,
  bytes as bytesLayout,
  type Layout,
  optional,
  struct,
  text,
  uint32,
  uint53,
  union,
} from "../log/layout.ts";
import { codecOf, untilEnd } from "./layouts.ts";
import { checkKey, writeKey } from "./map-record.ts";

/** A range of keys, in JavaScript's string order: by prefix, or from `from` (inclusive) to `to` (exclusive). */
export type KeyRange =
  | { readonly kind: "prefix"; readonly prefix: string }
  | { readonly kind: "between"; readonly from: string; /** Absent: to the last key. */ readonly to?: string };

interface Page {
  /** Only keys after this one, which is the last of the previous page. */
  readonly after?: string;
  /** Maximum number of entries; never more than `limits.mapRangeEntriesMax`. */
  readonly limit: number;
}

export interface RangeQuestion extends Page {
  readonly kind: "range";
  readonly range: KeyRange;
}

export type MapQuestion =
  | { readonly kind: "get"; readonly key: Uint8Array }
  | RangeQuestion
  | { readonly kind: "size" };

export interface MapEntryView {
  readonly key: string;
  /** Index of the last command that wrote it. */
  readonly version: number;
  readonly value: Uint8Array;
}

type OtherReply =
  | { readonly kind: "absent" }
  /** `more`: there are keys after the last one. */
  | { readonly kind: "entries"; readonly entries: readonly MapEntryView[]; readonly more: boolean }
  | { readonly kind: "size"; readonly size: number };
export type MapReply =
  | { readonly kind: "found"; readonly version: number; readonly value: Uint8Array }
  | OtherReply;

const codes = { get: 0, found: 0 } as const;

/** Writing throws `BAD_VALUE` or `TOO_LARGE` for an invalid key. */
const key: Layout<string> = {
  write(value, head) {
    checkKey(value);
    head.text(value);
  },
  read: (head) => head.text(),
};
const page = { limit: uint32, after: optional(key) };

const otherQuestions = codecOf(
  union<(KeyRange & Page) | { readonly kind: "size" }>("a map question", {
    prefix: [1, struct({ ...page, prefix: key })],
    between: [2, struct({ ...page, from: key, to: optional(key) })],
    size: [3, struct({})],
  }),
);

export const mapQuestionCodec: Codec<MapQuestion> = {
  write(question, writer) {
    if (question.kind === "get") writer.uint8(codes.get).raw(question.key);
    else
      otherQuestions.write(question.kind === "size" ? question : { ...question, ...question.range }, writer);
  },
  decode(bytes) {
    if (bytes[0] === codes.get) return { kind: "get", key: partOf(bytes, 1) };
    const question = otherQuestions.decode(bytes);
    if (question.kind === "size") return question;
    const { after, limit, ...range } = question;
    return { kind: "range", range, limit, ...(after !== undefined && { after }) };
  },
};

const entry = struct<MapEntryView>({ version: uint53, key: text, value: bytesLayout });
const otherReplies = codecOf(
  union<OtherReply>("a map reply", {
    absent: [1, struct({})],
    entries: [2, struct({ more: boolean, entries: untilEnd(entry) })],
    size: [3, struct({ size: uint53 })],
  }),
);

export const mapReplyCodec: Codec<MapReply> = {
  write(reply, writer) {
    if (reply.kind === "found") writer.uint8(codes.found).uint53(reply.version).raw(reply.value);
    else otherReplies.write(reply, writer);
  },
  decode(bytes) {
    const reader = new ByteReader(bytes);
    if (reader.uint8() !== codes.found) return otherReplies.decode(bytes);
    return { kind: "found", version: reader.uint53(), value: reader.rest() };
  },
};

/** Questions as bytes, for an envelope. */
export const mapQuestions = {
  get: (name: string): Uint8Array => writeKey(new ByteWriter().uint8(codes.get), name).finish(),
  range: (range: KeyRange, options: Partial<Page> = {}): Uint8Array =>
    encodeWith(mapQuestionCodec, { kind: "range", range, limit: limits.mapRangeEntriesMax, ...options }),
  size: (): Uint8Array => encodeWith(mapQuestionCodec, { kind: "size" }),
} as const;
