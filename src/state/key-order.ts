/**
 * Slots in the order of their keys, in a two-level tree with leaves of up to a few hundred. It holds only numbers, and
 * compares keys where they lie in their records: a string and an object for each key would be most of a large state's heap.
 *
 * Freezing is immediate: a frozen view shares the leaves, and later changes copy only the leaf that they touch.
 */
import { assert } from "../core/index.ts";
import { firstPosition } from "../core/search.ts";

/** Compares the slot's key with `bytes[from … to)`, like {@link compareKeys}. */
export type CompareKeyOf = (slot: number, bytes: Uint8Array, from: number, to: number) => number;

const leafSlotsMax = 256;
const leafSlotsMin = 64;

class Leaf {
  /** Outside the heap, where the garbage collector need not scan them. One more than the limit: we split after adding. */
  readonly slots = new Int32Array(leafSlotsMax + 1);
  count = 0;
  /** When this leaf was created. Leaves of earlier generations are shared with a frozen view. */
  readonly generation: number;

  constructor(generation: number) {
    this.generation = generation;
  }

  get last(): number {
    return this.slots[this.count - 1]!;
  }

  insert(position: number, slot: number): void {
    if (position < this.count) this.slots.copyWithin(position + 1, position, this.count);
    this.slots[position] = slot;
    this.count += 1;
  }

  /** Adds the other leaf's slots from `position` on. */
  appendFrom(other: Leaf, position = 0): this {
    this.slots.set(other.slots.subarray(position, other.count), this.count);
    this.count += other.count - position;
    return this;
  }
}

export class KeyOrder {
  readonly #compare: CompareKeyOf;
  /** Invariant: no leaf is empty, and keys ascend within and across leaves. */
  readonly #leaves: Leaf[] = [];
  /** Where the last search ended. Tried first, because keys often ascend, as in a log or a counter. */
  #leaf = 0;
  #position = 0;
  #generation = 0;

  constructor(compare: CompareKeyOf) {
    this.#compare = compare;
  }

  /** The key must be new. */
  add(slot: number, bytes: Uint8Array, from: number, to: number): void {
    if (this.#leaves.length === 0) return this.append(slot);
    const at = this.#leafOf(bytes, from, to);
    const leaf = this.#ownLeaf(at);
    const isLast = this.#compare(leaf.last, bytes, from, to) < 0;
    leaf.insert(isLast ? leaf.count : this.#positionIn(leaf, bytes, from, to), slot);
    if (leaf.count > leafSlotsMax) this.#split(at);
  }

  /** Like `add`, without a search: the slot's key must sort after all others. */
  append(slot: number): void {
    const leaves = this.#leaves;
    if (leaves.length === 0 || leaves[leaves.length - 1]!.count === leafSlotsMax)
      leaves.push(new Leaf(this.#generation));
    const leaf = this.#ownLeaf(leaves.length - 1);
    leaf.insert(leaf.count, slot);
  }

  /** The key must have this slot. */
  delete(slot: number, key: Uint8Array): void {
    const at = this.#leafOf(key, 0, key.length);
    const leaf = this.#ownLeaf(at);
    const position = leaf.slots.indexOf(slot);
    assert(position >= 0 && position < leaf.count, "only keys that are there are deleted");
    leaf.slots.copyWithin(position, position + 1, leaf.count);
    leaf.count -= 1;
    if (leaf.count < leafSlotsMin) this.#join(at);
  }

  /** Whether this key would be the last. */
  isBehindAll(bytes: Uint8Array, from: number, to: number): boolean {
    const leaves = this.#leaves;
    return leaves.length === 0 || this.#compare(leaves[leaves.length - 1]!.last, bytes, from, to) < 0;
  }

  /** The first of `slotsFrom`, without the cost of a generator. */
  firstFrom(key: Uint8Array): number | undefined {
    if (this.#leaves.length === 0) return undefined;
    const at = this.#leafOf(key, 0, key.length);
    const leaf = this.#leaves[at]!;
    const position = this.#positionIn(leaf, key, 0, key.length);
    return position < leaf.count ? leaf.slots[position] : this.#leaves[at + 1]?.slots[0];
  }

  /** The slots from `key` on, in order. Don't change anything while reading. */
  slotsFrom(key: Uint8Array): Iterable<number> {
    if (this.#leaves.length === 0) return [];
    const at = this.#leafOf(key, 0, key.length);
    return slotsOf(this.#leaves, at, this.#positionIn(this.#leaves[at]!, key, 0, key.length));
  }

  /** All slots as they are now, in order, to be read once. Takes time in proportion to the leaves. */
  freeze(): Iterable<number> {
    this.#generation += 1;
    return slotsOf([...this.#leaves], 0, 0);
  }

  checkInvariants(): void {
    for (const { count } of this.#leaves) {
      assert(count > 0, "no leaf is empty");
      assert(count <= leafSlotsMax, "no leaf is too long");
    }
  }

  /** Index of the last leaf that starts at or before the key, or of the first leaf. There must be one. */
  #leafOf(bytes: Uint8Array, from: number, to: number): number {
    const leaves = this.#leaves;
    const startsBehind = (at: number): boolean =>
      at >= leaves.length || this.#compare(leaves[at]!.slots[0]!, bytes, from, to) > 0;
    return (this.#leaf = Math.max(0, firstPositionNear(this.#leaf + 1, leaves.length, startsBehind) - 1));
  }

  /** The position of the key, or where it would be inserted. */
  #positionIn({ slots, count }: Leaf, bytes: Uint8Array, from: number, to: number): number {
    const isReached = (at: number): boolean => at >= count || this.#compare(slots[at]!, bytes, from, to) >= 0;
    return (this.#position = firstPositionNear(this.#position + 1, count, isReached));
  }

  /** The leaf, copied first if a frozen view shares it. */
  #ownLeaf(at: number): Leaf {
    const leaf = this.#leaves[at]!;
    if (leaf.generation === this.#generation) return leaf;
    return (this.#leaves[at] = new Leaf(this.#generation).appendFrom(leaf));
  }

  #split(at: number): void {
    const leaf = this.#ownLeaf(at);
    // Split the last leaf at its end, so that ascending keys (a log, a counter) leave full leaves behind.
    const isLast = at === this.#leaves.length - 1;
    const kept = isLast ? leafSlotsMax : leafSlotsMax / 2;
    this.#leaves.splice(at + 1, 0, new Leaf(this.#generation).appendFrom(leaf, kept));
    leaf.count = kept;
  }

  /** Merges a small leaf with a neighbour, if the result still has room to grow. */
  #join(at: number): void {
    if (this.#leaves[at]!.count === 0) {
      this.#leaves.splice(at, 1);
      return;
    }
    const left = at > 0 ? at - 1 : at;
    const [first, second] = [this.#leaves[left]!, this.#leaves[left + 1]];
    if (second === undefined || first.count + second.count > leafSlotsMax - leafSlotsMin) return;
    this.#ownLeaf(left).appendFrom(second);
    this.#leaves.splice(left + 1, 1);
  }
}

/**
 * Compares two texts in UTF-8 as JavaScript compares strings: by UTF-16 code units. Snapshots have their keys in that order.
 * Negative if the first comes first.
 */
export function compareKeys(
  one: Uint8Array,
  oneFrom: number,
  oneTo: number,
  other: Uint8Array,
  otherFrom: number,
  otherTo: number,
): number {
  const length = Math.min(oneTo - oneFrom, otherTo - otherFrom);
  for (let at = 0; at < length; at++) {
    const a = one[oneFrom + at]!;
    const b = other[otherFrom + at]!;
    if (a !== b) return rankOf(a) - rankOf(b);
  }
  return oneTo - oneFrom - (otherTo - otherFrom);
}

/** U+E000 to U+FFFF begin with these bytes. They sort after the characters that UTF-16 writes as surrogates. */
function rankOf(byte: number): number {
  return byte === 0xee || byte === 0xef ? byte + 0x100 : byte;
}

/** Like `firstPosition` from 0 on, but tries `guess` (at least 1) first. `isReached` must be true from `count` on. */
function firstPositionNear(guess: number, count: number, isReached: (position: number) => boolean): number {
  return isReached(guess) && !isReached(guess - 1) ? guess : firstPosition(0, count, isReached);
}

function* slotsOf(
  leaves: readonly Leaf[],
  firstLeaf: number,
  first: number,
): Generator<number, void, undefined> {
  for (let at = firstLeaf, place = first; at < leaves.length; at++, place = 0) {
    const { slots, count } = leaves[at]!;
    for (; place < count; place++) yield slots[place]!;
  }
}
