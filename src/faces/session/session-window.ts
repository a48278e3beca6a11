/**
 * The unanswered commands of one session by sequence number, in a ring buffer that grows up to its capacity.
 *
 * Invariant: every sequence below `lowest` is settled, and none from `next` on was used.
 */
import { assert } from "../../core/assert.ts";

export class SessionWindow<T> {
  readonly capacity: number;
  readonly #bytesMax: number;
  readonly #sizeOf: (item: T) => number;
  #slots: (T | undefined)[] = [undefined];
  #lowest = 1;
  #next = 1;
  #byteLength = 0;
  /** `next` at the time of the last resend. Answers to lower sequences may predate that resend, so they cause no other. */
  #afterCopies = 0;

  /** `sizeOf`: an item's size, which must not change. The window is full once the sizes add up to `bytesMax` or more. */
  constructor(capacity: number, bytesMax = 1, sizeOf: (item: T) => number = () => 0) {
    assert(capacity >= 1, "a window has room for at least one command");
    this.capacity = capacity;
    this.#bytesMax = bytesMax;
    this.#sizeOf = sizeOf;
  }

  /** The lowest sequence that is not settled; `next` if all are. */
  get lowest(): number {
    return this.#lowest;
  }

  get next(): number {
    return this.#next;
  }

  get byteLength(): number {
    return this.#byteLength;
  }

  get isEmpty(): boolean {
    return this.#lowest === this.#next;
  }

  get isFull(): boolean {
    return this.#next - this.#lowest >= this.capacity || this.#byteLength >= this.#bytesMax;
  }

  /** How many sequences up to `sequence` may still be retried: the entry's `unsettled`. */
  unsettledAt(sequence: number): number {
    return sequence - Math.min(this.#lowest, sequence) + 1;
  }

  get(sequence: number): T | undefined {
    if (sequence < this.#lowest || sequence >= this.#next) return undefined;
    return this.#slots[sequence & (this.#slots.length - 1)];
  }

  /** Returns the item's sequence. */
  add(item: T): number {
    assert(!this.isFull, "a full window takes no command");
    if (this.#next - this.#lowest === this.#slots.length) this.#grow();
    const sequence = this.#next;
    this.#slots[sequence & (this.#slots.length - 1)] = item;
    this.#byteLength += this.#sizeOf(item);
    this.#next += 1;
    return sequence;
  }

  /** Call this when the answer is known. */
  settle(sequence: number): void {
    assert(this.get(sequence) !== undefined, "a command is settled once");
    this.#clear(sequence);
  }

  /**
   * Answers come in order, so one to `sequence` shows that those to earlier commands were lost. Returns the commands to send again.
   * Undefined if there are none, or if their last copies may still be on their way.
   */
  lostBefore(sequence: number): readonly T[] | undefined {
    if (sequence <= this.#lowest || sequence < this.#afterCopies) return undefined;
    this.#afterCopies = this.#next;
    return [...this.from(0, sequence)];
  }

  /** Takes back the last sequence, so that the next command gets it. */
  retract(): void {
    assert(!this.isEmpty, "there is a sequence to take back");
    this.#next -= 1;
    this.#clear(this.#next);
  }

  /** The unanswered commands from sequence `from` up to before `end`, in order. */
  *from(from: number, end: number = this.#next): Generator<T, void, undefined> {
    for (let sequence = Math.max(from, this.#lowest); sequence < end; sequence++) {
      const item = this.get(sequence);
      if (item !== undefined) yield item;
    }
  }

  #clear(sequence: number): void {
    const slot = sequence & (this.#slots.length - 1);
    this.#byteLength -= this.#sizeOf(this.#slots[slot]!);
    this.#slots[slot] = undefined;
    while (this.#lowest < this.#next && this.get(this.#lowest) === undefined) this.#lowest += 1;
  }

  #grow(): void {
    const grown: (T | undefined)[] = Array.from({ length: this.#slots.length * 2 });
    for (let sequence = this.#lowest; sequence < this.#next; sequence++) {
      grown[sequence & (grown.length - 1)] = this.#slots[sequence & (this.#slots.length - 1)];
    }
    this.#slots = grown;
  }
}
