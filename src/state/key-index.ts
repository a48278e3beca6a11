/**
 * Maps keys to slots, in an array of integers. A lookup touches one cache line of the table, then the key in its
 * record. A `Map` would follow three or four pointers for each key it compares, mostly uncached for large states, and
 * would need a string for the key.
 *
 * Uses open addressing with linear probing and a keyed hash, so that a client can't choose keys that collide.
 */
import { type HashKey, keyedHash } from "./keyed-hash.ts";

/** A power of two. */
const cellsAtFirst = 16;
const waitingMax = 128;

export type IsKeyOf = (slot: number, bytes: Uint8Array, from: number, to: number) => boolean;

export class KeyIndex {
  readonly #hashKey: HashKey;
  readonly #isKeyOf: IsKeyOf;
  /**
   * Two integers per cell: the key's hash, and its slot plus 1, or 0 if the cell is free. At most half of the cells are
   * used.
   */
  #cells: Int32Array;
  /** Hash and slot of each key that was added, but has no cell yet. We insert them in batches, so that their cache misses overlap. */
  readonly #waiting: number[] = [];
  #waitingLength = 0;
  count: number = 0;

  /** Has room for `expectedCount` keys from the start. */
  constructor(hashKey: HashKey, isKeyOf: IsKeyOf, expectedCount = 0) {
    let cells = cellsAtFirst;
    while (cells < 2 * expectedCount) cells *= 2;
    this.#cells = new Int32Array(2 * cells);
    this.#hashKey = hashKey;
    this.#isKeyOf = isKeyOf;
  }

  /** The slot of the key `bytes[from … to)`; -1 if there is none. */
  find(bytes: Uint8Array, from: number, to: number): number {
    this.#putWaiting();
    const hash = keyedHash(bytes, from, to, this.#hashKey);
    const cells = this.#cells;
    const last = cells.length - 1;
    for (let cell = firstCellOf(hash, last); ; cell = (cell + 2) & last) {
      const slot = cells[cell + 1]! - 1;
      if (slot < 0 || (cells[cell] === hash && this.#isKeyOf(slot, bytes, from, to))) return slot;
    }
  }

  /** The key must have no slot yet. */
  add(slot: number, bytes: Uint8Array, from: number, to: number): void {
    this.count += 1;
    if (4 * this.count > this.#cells.length) this.#grow();
    this.#waiting[this.#waitingLength++] = keyedHash(bytes, from, to, this.#hashKey);
    this.#waiting[this.#waitingLength++] = slot;
    if (this.#waitingLength === 2 * waitingMax) this.#putWaiting();
  }

  /** The key must have this slot. */
  delete(slot: number, bytes: Uint8Array, from: number, to: number): void {
    this.#putWaiting();
    const cells = this.#cells;
    const last = cells.length - 1;
    let free = firstCellOf(keyedHash(bytes, from, to, this.#hashKey), last);
    while (cells[free + 1] !== slot + 1) free = (free + 2) & last;
    // Move later entries up, but not before their first cell, so that no gap ends a search early.
    for (let cell = (free + 2) & last; cells[cell + 1] !== 0; cell = (cell + 2) & last) {
      const home = firstCellOf(cells[cell]!, last);
      if (((cell - home) & last) < ((cell - free) & last)) continue;
      cells[free] = cells[cell]!;
      cells[free + 1] = cells[cell + 1]!;
      free = cell;
    }
    cells[free + 1] = 0;
    this.count -= 1;
  }

  #putWaiting(): void {
    const waiting = this.#waiting;
    for (let at = 0; at < this.#waitingLength; at += 2) this.#put(waiting[at]!, waiting[at + 1]!);
    this.#waitingLength = 0;
  }

  #put(hash: number, slot: number): void {
    const cells = this.#cells;
    const last = cells.length - 1;
    let cell = firstCellOf(hash, last);
    while (cells[cell + 1] !== 0) cell = (cell + 2) & last;
    cells[cell] = hash;
    cells[cell + 1] = slot + 1;
  }

  #grow(): void {
    const before = this.#cells;
    this.#cells = new Int32Array(2 * before.length);
    for (let cell = 0; cell < before.length; cell += 2) {
      if (before[cell + 1] !== 0) this.#put(before[cell]!, before[cell + 1]! - 1);
    }
  }
}

/** The cell where the search for this hash starts. `last`: the last index of the table. */
function firstCellOf(hash: number, last: number): number {
  return (2 * hash) & last;
}
