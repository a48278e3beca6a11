import type { FaceClock, FaceTimer } from "../platform/face-clock.ts";

interface Task {
  atMs: number;
  task: () => void;
  referenced: boolean;
}

/** A clock that advances only when a test says so. */
export class FakeClock implements FaceClock {
  #nowMs = 0;
  #sleptMs = 0;
  #unique = 0;
  #seed: number;
  readonly #tasks = new Set<Task>();
  #soon: (() => void)[] = [];

  constructor(seed = 1) {
    this.#seed = seed;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  passedMs(): number {
    return this.#nowMs + this.#sleptMs;
  }

  /** Lets the machine sleep: time passes, but not for its timers. */
  sleep(ms: number): void {
    this.#sleptMs += ms;
  }

  /** Lets the process stall: time passes, and its timers fire late. */
  stall(ms: number): void {
    this.#nowMs += ms;
  }

  after(delayMs: number, task: () => void): FaceTimer {
    const entry: Task = { atMs: this.#nowMs + delayMs, task, referenced: false };
    this.#tasks.add(entry);
    return {
      ref: () => void (entry.referenced = true),
      unref: () => void (entry.referenced = false),
      clear: () => void this.#tasks.delete(entry),
    };
  }

  soon(task: () => void): void {
    this.#soon.push(task);
  }

  idle(task: () => void): void {
    this.#soon.push(task);
  }

  random(): number {
    this.#seed = (Math.imul(this.#seed, 1_103_515_245) + 12_345) & 0x7fff_ffff;
    return this.#seed / 0x8000_0000;
  }

  nonce(): number {
    return 1 + Math.floor(this.random() * (Number.MAX_SAFE_INTEGER - 1));
  }

  unique(): string {
    this.#unique += 1;
    return `unique-${this.#unique}`;
  }

  /** Whether a real process would stay alive. */
  get keepsAlive(): boolean {
    return [...this.#tasks].some((task) => task.referenced);
  }

  get timers(): number {
    return this.#tasks.size;
  }

  /** Runs the tasks that `soon` and `idle` have delayed. */
  tick(): void {
    while (this.#soon.length > 0) {
      const tasks = this.#soon;
      this.#soon = [];
      for (const task of tasks) task();
    }
  }

  /** Advances time, and runs all timers that are due by then. */
  advance(ms: number): void {
    const untilMs = this.#nowMs + ms;
    this.tick();
    for (;;) {
      // A set keeps its order, so timers of the same time run in the order in which they were set.
      let due: Task | undefined;
      for (const task of this.#tasks)
        if (task.atMs <= untilMs && task.atMs < (due?.atMs ?? Infinity)) due = task;
      if (due === undefined) break;
      this.#nowMs = Math.max(this.#nowMs, due.atMs);
      this.#tasks.delete(due);
      due.task();
      this.tick();
    }
    this.#nowMs = untilMs;
  }
}

/** Lets all due promise callbacks run. */
export async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}
