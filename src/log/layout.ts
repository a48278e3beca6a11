/**
 * Layouts describe messages and records as bytes. One description serves both directions, so that reading accepts what writing
 * produces and nothing else.
 */
import { ByteReader, ByteWriter, emptyBytes, MalformedError, type Encoded } from "../core/index.ts";

/** A {@link ByteWriter}, or a frame that is being written. */
export interface FieldWriter {
  uint8(value: number): this;
  uint16(value: number): this;
  uint32(value: number): this;
  uint53(value: number): this;
  raw(value: Uint8Array): this;
  bytes(value: Uint8Array): this;
  text(value: string): this;
}

export interface Layout<T> {
  /** `tail`: bulk data, sent after the head without a copy. */
  write(value: T, head: FieldWriter, tail: Uint8Array[]): void;
  read(head: ByteReader, tail: ByteReader): T;
}

// ── values ──

export const uint8: Layout<number> = {
  write: (value, head) => head.uint8(value),
  read: (head) => head.uint8(),
};
export const uint16: Layout<number> = {
  write: (value, head) => head.uint16(value),
  read: (head) => head.uint16(),
};
export const uint32: Layout<number> = {
  write: (value, head) => head.uint32(value),
  read: (head) => head.uint32(),
};
export const uint53: Layout<number> = {
  write: (value, head) => head.uint53(value),
  read: (head) => head.uint53(),
};

export const boolean: Layout<boolean> = {
  write: (value, head) => head.uint8(value ? 1 : 0),
  read(head) {
    const value = head.uint8();
    if (value > 1) throw new MalformedError("a boolean is 0 or 1");
    return value === 1;
  },
};

export const text: Layout<string> = {
  write: (value, head) => head.text(value),
  read: (head) => head.text(),
};

/** Bytes with their length. Reading copies them, so that keeping them does not keep the whole message in memory. */
export const bytes: Layout<Uint8Array> = {
  write: (value, head) => head.bytes(value),
  read: (head) => head.bytes().slice(),
};

/** A fixed number of bytes. Reading copies them. */
export function fixedBytes(byteLength: number): Layout<Uint8Array> {
  return {
    write: (value, head) => head.raw(value),
    read: (head) => head.raw(byteLength).slice(),
  };
}

/** Takes no space. */
export function constant<T>(value: T): Layout<T> {
  return { write: () => {}, read: () => value };
}

/** One of these values, encoded as its position: add new ones at the end. `what`: for errors. */
export function oneOf<T>(what: string, values: readonly T[]): Layout<T> {
  return {
    write: (value, head) => head.uint8(values.indexOf(value)),
    read(head) {
      const value = values[head.uint8()];
      if (value === undefined) throw new MalformedError(`${what} of an unknown kind`);
      return value;
    },
  };
}

// ── structures ──

export function optional<T>(layout: Layout<T>): Layout<T | undefined> {
  return {
    write(value, head, tail) {
      boolean.write(value !== undefined, head, tail);
      if (value !== undefined) layout.write(value, head, tail);
    },
    read: (head, tail) => (boolean.read(head, tail) ? layout.read(head, tail) : undefined),
  };
}

/** Undefined is written as `none`. */
export function orNone<T>(layout: Layout<T>, none: T): Layout<T | undefined> {
  return {
    write: (value, head, tail) => layout.write(value ?? none, head, tail),
    read(head, tail) {
      const value = layout.read(head, tail);
      return value === none ? undefined : value;
    },
  };
}

export function list<T>(
  layout: Layout<T>,
  countMax: number,
  countLayout: Layout<number> = uint16,
): Layout<readonly T[]> {
  return {
    write(items, head, tail) {
      countLayout.write(items.length, head, tail);
      for (const item of items) layout.write(item, head, tail);
    },
    read(head, tail) {
      const count = countLayout.read(head, tail);
      if (count > countMax) throw new MalformedError("a list is longer than its limit");
      return Array.from({ length: count }, () => layout.read(head, tail));
    },
  };
}

export function pair<T>(layout: Layout<T>): Layout<readonly [T, T]> {
  return {
    write(both, head, tail) {
      for (const one of both) layout.write(one, head, tail);
    },
    read: (head, tail) => [layout.read(head, tail), layout.read(head, tail)],
  };
}

export type FieldLayouts<T> = {
  readonly [K in keyof T]-?: Layout<object extends Pick<T, K> ? T[K] | undefined : T[K]>;
};

/** The fields in the order in which they are given. */
export function struct<T extends object>(fields: FieldLayouts<NoInfer<T>>): Layout<T> {
  const layouts = Object.entries(fields) as [keyof T, Layout<T[keyof T] | undefined>][];
  return {
    write(value, head, tail) {
      for (const [name, layout] of layouts) layout.write(value[name], head, tail);
    },
    read(head, tail) {
      const value: Partial<T> = {};
      for (const [name, layout] of layouts) {
        const field = layout.read(head, tail);
        if (field !== undefined) value[name] = field;
      }
      return value as T;
    },
  };
}

interface Tagged {
  readonly kind: string;
}

/** For each kind: its number, which is written first, and the layout of its other fields. Never change a number. */
export type Kinds<T extends Tagged> = {
  readonly [K in T["kind"]]: readonly [number, Layout<Omit<OfKind<T, K>, "kind">>];
};

/** Like `Extract`, also for a type that stands for several kinds. */
type OfKind<T extends Tagged, K> = T extends Tagged ? (K extends T["kind"] ? T : never) : never;

/** `what`: for errors. */
export function union<T extends Tagged>(what: string, kinds: Kinds<T>): Layout<T> {
  const byKind = new Map(Object.entries<readonly [number, Layout<object>]>(kinds));
  const byNumber = new Map(Array.from(byKind, ([kind, [number, layout]]) => [number, { kind, layout }]));
  return {
    write(value, head, tail) {
      const [number, layout] = byKind.get(value.kind)!;
      layout.write(value, head.uint8(number), tail);
    },
    read(head, tail) {
      const found = byNumber.get(head.uint8());
      if (found === undefined) throw new MalformedError(`${what} of an unknown kind`);
      const value: { kind?: string } = found.layout.read(head, tail);
      value.kind = found.kind;
      return value as T;
    },
  };
}

/** Checks what was read. `check` throws {@link MalformedError}. */
export function checked<T>(layout: Layout<T>, check: (value: T) => void): Layout<T> {
  return {
    write: (value, head, tail) => layout.write(value, head, tail),
    read(head, tail) {
      const value = layout.read(head, tail);
      check(value);
      return value;
    },
  };
}

/** A nested structure with a length prefix. */
export function embedded<T>(layout: Layout<T>): Layout<T> {
  return {
    write: (value, head) => head.bytes(encode(layout, value)),
    read: (head) => decode(layout, head.bytes()),
  };
}

// ── whole structures ──

export function encodeParts<T>(layout: Layout<T>, value: T): Encoded {
  const head = new ByteWriter();
  const tail: Uint8Array[] = [];
  layout.write(value, head, tail);
  return { head: head.finish(), tail };
}

/** Throws {@link MalformedError}. */
export function decodeParts<T>(layout: Layout<T>, head: Uint8Array, tail: Uint8Array): T {
  return readToEnd(layout, new ByteReader(head), tail);
}

/** Like `decodeParts`, from the reader's position. */
export function readToEnd<T>(layout: Layout<T>, head: ByteReader, tail: Uint8Array): T {
  const tailReader = new ByteReader(tail);
  const value = layout.read(head, tailReader);
  head.end();
  tailReader.end();
  return value;
}

/** For a layout without a tail. */
export function encode<T>(layout: Layout<T>, value: T): Uint8Array {
  return encodeParts(layout, value).head;
}

/** Throws {@link MalformedError}. */
export function decode<T>(layout: Layout<T>, head: Uint8Array): T {
  return decodeParts(layout, head, emptyBytes);
}
