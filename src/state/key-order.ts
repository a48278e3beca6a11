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

interface Leaf {
  readonly slots: number[];
  /** When this leaf was created. Leaves of earlier generations are shared with a frozen view. */
  readonly generation: number;
}

const leafSlotsMax = 256;
const leafSlotsMin = 64;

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
    const { slots } = this.#ownLeaf(at);
    if (this.#compare(slots.at(-1)!, bytes, from, to) < 0) slots.push(slot);
    else slots.splice(this.#positionIn(slots, bytes, from, to), 0, slot);
    if (slots.length > leafSlotsMax) this.#split(at);
  }

  /** Like `add`, without a search: the slot's key must sort after all others. */
  append(slot: number): void {
    const at = this.#leaves.length - 1;
    if (at >= 0 && this.#leaves[at]!.slots.length < leafSlotsMax) this.#ownLeaf(at).slots.push(slot);
    else this.#leaves.push({ slots: [slot], generation: this.#generation });
  }

  /** The key must have this slot. */
  delete(slot: number, key: Uint8Array): void {
    const at = this.#leafOf(key, 0, key.length);
    const { slots } = this.#ownLeaf(at);
    const position = slots.indexOf(slot);
    assert(position >= 0, "only keys that are there are deleted");
    slots.splice(position, 1);
    if (slots.length < leafSlotsMin) this.#join(at);
  }

  /** Whether this key would be the last. */
  isBehindAll(bytes: Uint8Array, from: number, to: number): boolean {
    const last = this.#leaves.at(-1)?.slots.at(-1);
    return last === undefined || this.#compare(last, bytes, from, to) < 0;
  }

  /** The first of `slotsFrom`, without the cost of a generator. */
  firstFrom(key: Uint8Array): number | undefined {
    if (this.#leaves.length === 0) return undefined;
    const at = this.#leafOf(key, 0, key.length);
    const { slots } = this.#leaves[at]!;
    return slots[this.#positionIn(slots, key, 0, key.length)] ?? this.#leaves[at + 1]?.slots[0];
  }

  /** The slots from `key` on, in order. Don't change anything while reading. */
  slotsFrom(key: Uint8Array): Iterable<number> {
    if (this.#leaves.length === 0) return [];
    const at = this.#leafOf(key, 0, key.length);
    return slotsOf(this.#leaves, at, this.#positionIn(this.#leaves[at]!.slots, key, 0, key.length));
  }

  /** All slots as they are now, in order, to be read once. Takes time in proportion to the leaves. */
  freeze(): Iterable<number> {
    this.#generation += 1;
    return slotsOf([...this.#leaves], 0, 0);
  }

  checkInvariants(): void {
    for (const { slots } of this.#leaves) {
      assert(slots.length > 0, "no leaf is empty");
      assert(slots.length <= leafSlotsMax, "no leaf is too long");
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
  #positionIn(slots: readonly number[], bytes: Uint8Array, from: number, to: number): number {
    const isReached = (at: number): boolean =>
      at >= slots.length || this.#compare(slots[at]!, bytes, from, to) >= 0;
    return (this.#position = firstPositionNear(this.#position + 1, slots.length, isReached));
  }

  /** The leaf, copied first if a frozen view shares it. */
  #ownLeaf(at: number): Leaf {
    const leaf = this.#leaves[at]!;
    if (leaf.generation === this.#generation) return leaf;
    const own = { slots: leaf.slots.slice(), generation: this.#generation };
    this.#leaves[at] = own;
    return own;
  }

  #split(at: number): void {
    const { slots } = this.#ownLeaf(at);
    // Split the last leaf at its end, so that ascending keys (a log, a counter) leave full leaves behind.
    const isLast = at === this.#leaves.length - 1;
    const kept = isLast ? leafSlotsMax : leafSlotsMax / 2;
    this.#leaves.splice(at + 1, 0, { slots: slots.splice(kept), generation: this.#generation });
  }

  /** Merges a small leaf with a neighbour, if the result still has room to grow. */
  #join(at: number): void {
    const { slots } = this.#leaves[at]!;
    if (slots.length === 0) {
      this.#leaves.splice(at, 1);
      return;
    }
    const left = at > 0 ? at - 1 : at;
    const [first, second] = [this.#leaves[left]!.slots, this.#leaves[left + 1]?.slots];
    if (second === undefined || first.length + second.length > leafSlotsMax - leafSlotsMin) return;
    this.#leaves.splice(left, 2, { slots: [...first, ...second], generation: this.#generation });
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
    const { slots } = leaves[at]!;
    for (; place < slots.length; place++) yield slots[place]!;
  }
}
