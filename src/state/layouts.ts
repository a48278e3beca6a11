/** Layouts for the codecs of state machines, in addition to those of the log. */
import type { Codec } from "../core/index.ts";
import { decode, type Layout } from "../log/layout.ts";

/** All bytes that are left. Reading copies them. */
export const rest: Layout<Uint8Array> = {
  write: (value, head) => head.raw(value),
  read: (head) => head.rest().slice(),
};

/** All items that are left. */
export function untilEnd<T>(item: Layout<T>): Layout<readonly T[]> {
  return {
    write(items, head, tail) {
      for (const one of items) item.write(one, head, tail);
    },
    read(head, tail) {
      const items: T[] = [];
      while (head.remaining > 0) items.push(item.read(head, tail));
      return items;
    },
  };
}

export function codecOf<T>(layout: Layout<T>): Codec<T> {
  return {
    write: (value, writer) => layout.write(value, writer, []),
    decode: (bytes) => decode(layout, bytes),
  };
}
