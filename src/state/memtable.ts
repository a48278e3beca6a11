/**
 * The rows of a table that changed last, as objects, sorted by key. Most rows of leases and queues live for milliseconds.
 * A row that is deleted while it is here is never encoded, hashed or parsed.
 */
import { firstPosition } from "../core/search.ts";

export interface FreshRow {
  readonly key: string;
  value: object;
  /** Index of the command that wrote it. */
  version: number;
}

export class Memtable {
  /** Few, so an array will do. */
  #rows: FreshRow[] = [];
  /** The last search. A command looks for a row, and then changes it. */
  #lastKey = "";
  #lastPosition = 0;

  get size(): number {
    return this.#rows.length;
  }

  find(key: string): FreshRow | undefined {
    const row = this.#rows[this.#positionOf(key)];
    return row?.key === key ? row : undefined;
  }

  /** The key must be new. */
  add(row: FreshRow): void {
    this.#rows.splice(this.#positionOf(row.key), 0, row);
  }

  /** Returns false if there was no such row. */
  delete(key: string): boolean {
    const position = this.#positionOf(key);
    if (this.#rows[position]?.key !== key) return false;
    this.#rows.splice(position, 1);
    return true;
  }

  firstWith(prefix: string): FreshRow | undefined {
    const row = this.#rows[this.#positionOf(prefix)];
    return row?.key.startsWith(prefix) === true ? row : undefined;
  }

  /** Up to `count` rows from `key` on. */
  from(key: string, count: number): readonly FreshRow[] {
    const position = this.#positionOf(key);
    return this.#rows.slice(position, position + count);
  }

  /** Removes and returns all rows. */
  takeAll(): readonly FreshRow[] {
    const rows = this.#rows;
    this.#rows = [];
    this.#lastPosition = 0;
    return rows;
  }

  #positionOf(key: string): number {
    // Every insert or delete happens at the cached position, so the cache stays valid.
    if (key === this.#lastKey) return this.#lastPosition;
    const rows = this.#rows;
    this.#lastKey = key;
    return (this.#lastPosition = firstPosition(0, rows.length, (at) => rows[at]!.key >= key));
  }
}
