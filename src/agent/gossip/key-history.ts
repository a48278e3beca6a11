/** Which keys changed at which revision, so that a watcher gets only what is new. */
import { limits } from "../../core/limits.ts";
import { firstPosition } from "../../core/search.ts";
import { Newest, type Numbered } from "../../gossip/index.ts";

/** Up to this many changes are quick to scan, or to sort. */
const few = 256;
/** Sorting all keys costs about as much as this many scans. */
const scansBeforeSorting = 16;

export class KeyHistory {
  readonly #changes = new Newest<Numbered>();
  #revision = 0;
  /** With more keys than this, we look for deleted ones to forget. */
  #countMax: number;
  /** The changes up to revision `#sortedAt` by key, because thousands of watchers may each look for a few keys. */
  #sorted: readonly Numbered[] = [];
  #sortedAt = 0;
  /** Changes that scans have passed over since then. */
  #missed = 0;

  constructor(countMax: number = limits.watchHistoryMax) {
    this.#countMax = countMax;
  }

  /** The revision of the last change. */
  get revision(): number {
    return this.#revision;
  }

  note(key: string): void {
    this.#revision += 1;
    this.#changes.add({ key, sequence: this.#revision });
  }

  /** All keys with this prefix that changed after that revision, each with its last change, in order. */
  *since(revision: number, prefix = ""): IterableIterator<Numbered> {
    const older = this.#revision - revision > few ? this.#lookUp(prefix) : undefined;
    for (const change of older ?? [])
      if (change.sequence > revision && this.#changes.get(change.key) === change) yield change;
    for (const change of this.#changes.since(
      older === undefined ? revision : Math.max(revision, this.#sortedAt),
    )) {
      if (change.key.startsWith(prefix)) yield change;
      else this.#missed += 1;
    }
  }

  /** The changes up to `#sortedAt` with this prefix, in order. Undefined if they are many. */
  #lookUp(prefix: string): readonly Numbered[] | undefined {
    if (this.#missed > scansBeforeSorting * this.#changes.count) {
      this.#sorted = [...this.#changes.values()].toSorted((a, b) => (a.key < b.key ? -1 : 1));
      this.#sortedAt = this.#revision;
      this.#missed = 0;
    }
    const sorted = this.#sorted;
    const first = firstPosition(0, sorted.length, (at) => sorted[at]!.key >= prefix);
    const end = firstPosition(first, sorted.length, (at) => !sorted[at]!.key.startsWith(prefix));
    return end - first > few
      ? undefined
      : sorted.slice(first, end).toSorted((a, b) => a.sequence - b.sequence);
  }

  /** Forgets deleted keys if there are too many. A watcher that is far behind does not hear of those deletions. */
  forget(isGone: (key: string) => boolean): void {
    if (this.#changes.count <= this.#countMax) return;
    const recentFrom = this.#revision - this.#countMax / 4;
    for (const { key, sequence } of this.#changes.values())
      if (sequence < recentFrom && isGone(key)) this.#changes.delete(key);
    // Most keys are still in use: do not search again at each change.
    this.#countMax = Math.max(this.#countMax, 2 * this.#changes.count);
  }
}
