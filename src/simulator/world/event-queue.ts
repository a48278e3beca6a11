/** Simulated time, as a queue of events. Simultaneous events run first in, first out, so a run depends only on its seed. */
import { assert } from "../../core/assert.ts";

export interface Scheduled {
  readonly time: number;
  /** Counts the calls of `after`. */
  readonly order: number;
  task: (() => void) | undefined;
}

export class EventQueue {
  /** A binary heap. The driver's `DeadlineHeap` does not keep the order of equal times, and a queue for each time is slower. */
  readonly #heap: Scheduled[] = [];
  #now = 0;
  #happened = 0;
  #scheduled = 0;

  /** Microseconds since the run began. */
  get now(): number {
    return this.#now;
  }

  get waiting(): number {
    return this.#heap.length;
  }

  /** Number of events that have run. */
  get happened(): number {
    return this.#happened;
  }

  /** Schedules `task`. Delays are rounded up to whole microseconds. */
  after(delayMicros: number, task: () => void): Scheduled {
    assert(delayMicros >= 0, "an event can't be in the past");
    const event: Scheduled = { time: this.#now + Math.ceil(delayMicros), order: this.#scheduled++, task };
    this.#rise(event, this.#heap.length);
    return event;
  }

  /** Runs `task` again and again until it throws or the run ends. */
  every(intervalMicros: number, task: () => void): void {
    this.after(intervalMicros, () => {
      task();
      this.every(intervalMicros, task);
    });
  }

  cancel(event: Scheduled): void {
    event.task = undefined;
  }

  /** Runs the next event. Returns false if there is none. */
  step(): boolean {
    const event = this.#takeFirst();
    if (event === undefined) return false;
    this.#now = event.time;
    const { task } = event;
    event.task = undefined;
    if (task === undefined) return true;
    this.#happened += 1;
    task();
    return true;
  }

  /** Moves the gap at the root down to a leaf, and fills it with the last event. */
  #takeFirst(): Scheduled | undefined {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return last;
    const first = heap[0];
    let gap = 0;
    for (let child = 1; child < heap.length; child = 2 * gap + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      heap[gap] = heap[child]!;
      gap = child;
    }
    this.#rise(last, gap);
    return first;
  }

  /** Puts the event into the gap at `from`, or above it. */
  #rise(event: Scheduled, from: number): void {
    const heap = this.#heap;
    let gap = from;
    for (; gap > 0 && isBefore(event, heap[(gap - 1) >> 1]!); gap = (gap - 1) >> 1)
      heap[gap] = heap[(gap - 1) >> 1]!;
    heap[gap] = event;
  }
}

function isBefore(one: Scheduled, other: Scheduled): boolean {
  return one.time < other.time || (one.time === other.time && one.order < other.order);
}
