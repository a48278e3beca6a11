/** Simulated time, as a queue of events. Simultaneous events run first in, first out, so a run depends only on its seed. */
import { assert } from "../../core/assert.ts";
import { never, type Micros } from "../../core/ids.ts";
import { Queue } from "../../core/queue.ts";
import { DeadlineHeap, type Timed } from "../../driver/heap.ts";

export interface Scheduled {
  readonly time: number;
  /** Counts the calls of `after`. */
  readonly order: number;
  task: (() => void) | undefined;
}

/** All events of one instant, in order. */
interface Instant extends Timed {
  readonly events: Queue<Scheduled>;
}

export class EventQueue {
  readonly #instants = new Map<number, Instant>();
  readonly #heap = new DeadlineHeap<Instant>();
  #now = 0;
  #happened = 0;
  #waiting = 0;
  #scheduled = 0;

  /** Microseconds since the run began. */
  get now(): number {
    return this.#now;
  }

  get waiting(): number {
    return this.#waiting;
  }

  /** Number of events that have run. */
  get happened(): number {
    return this.#happened;
  }

  /** Schedules `task`. Delays are rounded up to whole microseconds. */
  after(delayMicros: number, task: () => void): Scheduled {
    assert(delayMicros >= 0, "an event can't be in the past");
    const event: Scheduled = { time: this.#now + Math.ceil(delayMicros), order: this.#scheduled++, task };
    let instant = this.#instants.get(event.time);
    if (instant === undefined) {
      instant = { deadline: never, heapPosition: -1, events: new Queue() };
      this.#instants.set(event.time, instant);
      this.#heap.set(instant, event.time as Micros);
    }
    instant.events.push(event);
    this.#waiting += 1;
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
    const instant = this.#heap.first();
    const event = instant?.events.take();
    if (instant === undefined || event === undefined) return false;
    this.#now = event.time;
    this.#waiting -= 1;
    if (instant.events.count === 0) {
      this.#heap.remove(instant);
      this.#instants.delete(event.time);
    }
    const { task } = event;
    event.task = undefined;
    if (task === undefined) return true;
    this.#happened += 1;
    task();
    return true;
  }
}
