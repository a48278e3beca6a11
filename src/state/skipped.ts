import { limits, Queue } from "../core/index.ts";

/**
 * Remembers which log entries had no effect, such as repeats and commands out of order, so that streams of decided
 * values can skip them. Agents that applied the same entries remember the same ones. Very old ones are dropped.
 */
export class SkippedEntries {
  readonly #indices = new Set<number>();
  readonly #inLogOrder = new Queue<number>();

  add(index: number): void {
    this.#indices.add(index);
    this.#inLogOrder.push(index);
    if (this.#inLogOrder.count > limits.skippedEntriesMax) this.#indices.delete(this.#inLogOrder.take());
  }

  after(start: number): number[] {
    return this.#inLogOrder.toArray().filter((index) => index > start);
  }

  has(index: number): boolean {
    return this.#indices.has(index);
  }
}
