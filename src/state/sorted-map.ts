/**
 * Items sorted by key, in a two-level tree with leaves of up to a few hundred. Freezing is immediate: a frozen view
 * shares the leaves, and later changes copy only the leaf that they touch.
 */
import { assert } from "../core/index.ts";
import { firstPosition } from "../core/search.ts";

/** Items must be immutable. */
export interface Keyed {
  readonly key: string;
}

interface Leaf<V> {
  readonly items: V[];
  /** Generation in which this leaf was created. Leaves of earlier generations are shared with a frozen view. */
  readonly age: number;
}

const leafItemsMax = 256;
const leafItemsMin = 64;

export class SortedMap<V extends Keyed> {
  /** Invariant: no leaf is empty, and keys ascend within and across leaves. */
  #leaves: Leaf<V>[] = [];
  #age = 0;

  /** Adds an item, whose key must be new. */
  add(item: V): void {
    if (this.#leaves.length === 0) {
      this.#leaves.push({ items: [item], age: this.#age });
      return;
    }
    const at = this.#leafOf(item.key);
    const { items } = this.#ownLeaf(at);
    if (items.at(-1)!.key < item.key) items.push(item);
    else items.splice(positionOf(items, item.key), 0, item);
    if (items.length > leafItemsMax) this.#split(at);
  }

  /** Deletes the item with this key, which must be there. */
  delete(key: string): void {
    const at = this.#leafOf(key);
    const { items } = this.#ownLeaf(at);
    const position = positionOf(items, key);
    assert(items[position]?.key === key, "only keys that are there are deleted");
    items.splice(position, 1);
    if (items.length < leafItemsMin) this.#join(at);
  }

  firstFrom(from: string): V | undefined {
    const at = this.#leafOf(from);
    if (at < 0) return undefined;
    const { items } = this.#leaves[at]!;
    return items[positionOf(items, from)] ?? this.#leaves[at + 1]?.items[0];
  }

  /** Items from `from` on, in order. Don't change the map while reading. */
  *itemsFrom(from: string): Generator<V, void, undefined> {
    let at = this.#leafOf(from);
    if (at < 0) return;
    let place = positionOf(this.#leaves[at]!.items, from);
    for (; at < this.#leaves.length; at++, place = 0) {
      const { items } = this.#leaves[at]!;
      for (; place < items.length; place++) yield items[place]!;
    }
  }

  /** All items as they are now, in order, to be read once. Takes time in proportion to the leaves. */
  freeze(): Iterable<V> {
    this.#age += 1;
    return itemsOf([...this.#leaves]);
  }

  /** Takes time in proportion to the items. */
  checkInvariants(): void {
    let before: string | undefined;
    for (const leaf of this.#leaves) {
      assert(leaf.items.length > 0, "no leaf is empty");
      assert(leaf.items.length <= leafItemsMax, "no leaf is too long");
      for (const item of leaf.items) {
        assert(before === undefined || before < item.key, "keys rise");
        before = item.key;
      }
    }
  }

  /** Index of the last leaf that starts at or before the key, or of the first leaf. -1 if there is none. */
  #leafOf(key: string): number {
    const leaves = this.#leaves;
    // Keys often rise: those of a snapshot, a log or a counter.
    if (leaves.length > 0 && leaves.at(-1)!.items[0]!.key <= key) return leaves.length - 1;
    const behind = firstPosition(0, leaves.length, (at) => leaves[at]!.items[0]!.key > key);
    return behind === 0 ? Math.min(0, leaves.length - 1) : behind - 1;
  }

  /** The leaf, copied first if a frozen view shares it. */
  #ownLeaf(at: number): Leaf<V> {
    const leaf = this.#leaves[at]!;
    if (leaf.age === this.#age) return leaf;
    const own = { items: leaf.items.slice(), age: this.#age };
    this.#leaves[at] = own;
    return own;
  }

  #split(at: number): void {
    const { items } = this.#ownLeaf(at);
    // Split the last leaf at its end, so that ascending keys (a log, a counter) leave full leaves behind.
    const isLast = at === this.#leaves.length - 1;
    const kept = isLast ? leafItemsMax : leafItemsMax / 2;
    this.#leaves.splice(at + 1, 0, { items: items.splice(kept), age: this.#age });
  }

  /** Merges a small leaf with a neighbour, if the result still has room to grow. */
  #join(at: number): void {
    const { items } = this.#leaves[at]!;
    if (items.length === 0) {
      this.#leaves.splice(at, 1);
      return;
    }
    const left = at > 0 ? at - 1 : at;
    const right = left + 1;
    if (right >= this.#leaves.length) return;
    const both = [...this.#leaves[left]!.items, ...this.#leaves[right]!.items];
    if (both.length > leafItemsMax - leafItemsMin) return;
    this.#leaves.splice(left, 2, { items: both, age: this.#age });
  }
}

function* itemsOf<V>(leaves: readonly Leaf<V>[]): Generator<V, void, undefined> {
  for (const { items } of leaves) yield* items;
}

/** The position of the key, or where it would be inserted. */
function positionOf(items: readonly Keyed[], key: string): number {
  return firstPosition(0, items.length, (at) => items[at]!.key >= key);
}
