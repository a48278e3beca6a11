/** Which keys changed at which revision, so that a watcher gets only what is new. */
import { limits } from "../../core/limits.ts";
import { Newest, type Numbered } from "../../gossip/index.ts";

export class KeyHistory {
  readonly #changes = new Newest<Numbered>();
  #revision = 0;
  /** With more keys than this, we look for deleted ones to forget. */
  #countMax: number;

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

  /** All keys that changed after that revision, each with its last change, in order. */
  since(revision: number): IterableIterator<Numbered> {
    return this.#changes.since(revision);
  }

  /** Forgets deleted keys if there are too many. A watcher that is far behind does not hear of those deletions. */
  forget(isGone: (key: string) => boolean): void {
    if (this.#changes.count <= this.#countMax) return;
    for (const { key } of this.#changes.values()) if (isGone(key)) this.#changes.delete(key);
    // Most keys are still in use: do not search again at each change.
    this.#countMax = Math.max(this.#countMax, 2 * this.#changes.count);
  }
}
