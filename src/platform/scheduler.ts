/**
 * The driver's scheduler on Node's event loop. `soon` uses `setImmediate`, so that a turn takes every waiting input; `at`
 * uses timers.
 *
 * The scheduler of an in-process group keeps the process alive only while pending calls hold it. An agent that
 * listens is kept alive by its sockets.
 */
import type { Micros } from "../core/ids.ts";
import { Queue } from "../core/queue.ts";
import type { Clock, Scheduler } from "../driver/world.ts";
import { systemClock } from "./clock.ts";

/** Node's timers are limited to 31 bits of milliseconds. After this time we check the clock and wait again. */
const waitMsMax = 60 * 60 * 1000;

export class LoopScheduler implements Scheduler {
  readonly #clock: Clock;
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #run = (): void => this.#runTasks();
  readonly #runEarly = (): void => {
    if (this.#immediate === undefined) this.#runTasks();
  };
  #tasks = new Queue<() => void>();
  /** Tasks for the end of the current batch, or of the next one if none runs. */
  #afterBatch = new Queue<() => void>();
  #isRunning = false;
  #immediate: NodeJS.Immediate | undefined;
  #holds: number;

  /** `alive`: `always` keeps the process alive while a task waits; `held` only between {@link hold} and its release. */
  constructor(alive: "always" | "held" = "always", clock: Clock = systemClock) {
    this.#clock = clock;
    this.#holds = alive === "always" ? 1 : 0;
  }

  /** All waiting tasks run in one `setImmediate`. Tasks added by these run in the next one. */
  soon(task: () => void): void {
    this.#tasks.push(task);
    if (this.#immediate === undefined) this.#arm();
  }

  /** Runs `task` in the next tick, which is sooner and cheaper. Like `soon` if a batch runs or waits, so that I/O can't starve. */
  early(task: () => void): void {
    if (this.#isRunning || this.#immediate !== undefined) return this.soon(task);
    this.#tasks.push(task);
    process.nextTick(this.#runEarly);
  }

  /** Reserves the next batch its place in the event loop. Tasks from earlier immediates then run in the same iteration. */
  expectTasks(): void {
    if (this.#immediate === undefined) this.#arm();
  }

  /** Runs `task` after the current batch. If none runs, like `soon`. */
  afterBatch(task: () => void): void {
    this.#afterBatch.push(task);
    if (!this.#isRunning && this.#immediate === undefined) this.#arm();
  }

  /** The earlier name of `afterBatch`, kept for compatibility. */
  afterwards(task: () => void): void {
    this.afterBatch(task);
  }

  at(instant: Micros, task: () => void): () => void {
    let timer: NodeJS.Timeout;
    const arm = (): void => {
      const waitMs = Math.max(0, (instant - this.#clock.monotonic()) / 1000);
      timer = setTimeout(
        () => {
          this.#timers.delete(timer);
          // Timers count whole milliseconds and may fire a little early.
          if (this.#clock.monotonic() < instant) arm();
          else task();
        },
        Math.min(Math.ceil(waitMs), waitMsMax),
      );
      this.#timers.add(timer);
      if (this.#holds === 0) timer.unref();
    };
    arm();
    return () => {
      clearTimeout(timer);
      this.#timers.delete(timer);
    };
  }

  /** Keeps the process alive until the returned function is called. Calling it again does nothing. */
  hold(): () => void {
    this.#holds += 1;
    if (this.#holds === 1) this.#each("ref");
    let held = true;
    return () => {
      if (!held) return;
      held = false;
      this.#holds -= 1;
      if (this.#holds === 0) this.#each("unref");
    };
  }

  close(): void {
    for (const timer of this.#timers) clearTimeout(timer);
    clearImmediate(this.#immediate);
    this.#immediate = undefined;
    this.#timers.clear();
    this.#tasks = new Queue();
    this.#afterBatch = new Queue();
  }

  #arm(): void {
    this.#immediate = setImmediate(this.#run);
    if (this.#holds === 0) this.#immediate.unref();
  }

  #runTasks(): void {
    this.#immediate = undefined;
    this.#isRunning = true;
    try {
      // Those that are added meanwhile run in the next batch.
      for (let left = this.#tasks.count; left > 0 && this.#tasks.count > 0; left--) this.#tasks.take()();
      while (this.#afterBatch.count > 0) this.#afterBatch.take()();
    } finally {
      this.#isRunning = false;
      // If a task throws, the remaining ones must still run.
      if (this.#immediate === undefined && this.#tasks.count + this.#afterBatch.count > 0) this.#arm();
    }
  }

  #each(what: "ref" | "unref"): void {
    for (const timer of this.#timers) timer[what]();
    this.#immediate?.[what]();
  }
}
