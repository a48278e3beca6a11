/**
 * The log index that the newest answer to a client's calls reflects. A watch that follows a read, or a `cas` that
 * failed, starts there: otherwise it would miss the changes between that answer and the start of the watch.
 */
export class LastSeen {
  #index = 0;
  #atMs = Number.NEGATIVE_INFINITY;

  /** Call this for the answer to a read: it reflects the state after this index. */
  read(index: number, nowMs: number): void {
    this.#index = index;
    this.#atMs = nowMs;
  }

  /**
   * Call this for the answer to a command that was applied at this index. For a repeated command that may be long ago.
   */
  wrote(index: number, nowMs: number): void {
    this.#index = Math.max(this.#index, index);
    this.#atMs = nowMs;
  }

  forget(): void {
    this.read(0, Number.NEGATIVE_INFINITY);
  }

  /** The index, or undefined if no call was answered since `atMs`. */
  since(atMs: number): number | undefined {
    return this.#atMs >= atMs ? this.#index : undefined;
  }
}
