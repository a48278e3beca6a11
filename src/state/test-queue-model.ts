/** A model of a queue, which searches one list of all tasks. */
import { type Claimed, ttlMs } from "./test-queues.ts";

export interface ModelTask {
  readonly id: number;
  readonly key: string;
  readonly attemptsMax: number;
  attempts: number;
  /** For a claimed task: when its claim ends. Otherwise: when its delay ends, by the clock for delays. */
  dueAt: number;
  token: number;
  state: "open" | "claimed" | "dead" | "done";
  /** Unfinished tasks that it waits for. */
  readonly after: Set<number>;
  /** Its order among all, and among those of its key. */
  rank: number;
  place: number;
  /** Others wait for it, or did. */
  isAwaited: boolean;
}

/** All tasks ever enqueued, and the expected answer of each command. */
export class Model {
  readonly tasks: ModelTask[] = [];
  readonly #version: number;
  #now = 0;
  #timeMs = 0;

  constructor(version: number) {
    this.#version = version;
  }

  /** The clock for delays. */
  get #delayClock(): number {
    return this.#version === 1 ? this.#now : this.#timeMs;
  }

  /** Uncertain time does not count. */
  setClock(timeMs: number): void {
    if (this.#timeMs > 0) this.#timeMs = timeMs;
  }

  turnTo(timeMs: number): void {
    if (this.#timeMs > 0) this.#now += timeMs - this.#timeMs;
    this.#timeMs = timeMs;
    for (const task of this.tasks) if (task.state === "claimed" && task.dueAt <= this.#now) this.end(task, 0);
  }

  add(id: number, key: string, attemptsMax: number, delayMs: number, after: readonly number[]): void {
    const dueAt = this.#delayClock + delayMs;
    const state = "open";
    const unfinished = this.tasks.filter((other) => after.includes(other.id) && other.state !== "done");
    for (const other of unfinished) other.isAwaited = true;
    const order = {
      after: new Set(unfinished.map((other) => other.id)),
      rank: id,
      place: id,
      isAwaited: false,
    };
    this.tasks.push({ id, key, attemptsMax, attempts: 0, dueAt, token: 0, state, ...order });
  }

  next(): ModelTask | undefined {
    const isInLine = ({ state, after }: ModelTask): boolean =>
      state === "claimed" || (state === "open" && after.size === 0);
    const isFree = (task: ModelTask): boolean =>
      task.key === "" ||
      this.tasks.every((other) => other.key !== task.key || !isInLine(other) || other.place >= task.place);
    return this.tasks
      .filter(
        (task) => task.state === "open" && isInLine(task) && task.dueAt <= this.#delayClock && isFree(task),
      )
      .toSorted((one, other) => one.rank - other.rank)[0];
  }

  /** The task is done, or a dead letter that was removed. `index`: of that command. */
  remove(task: ModelTask, index: number): void {
    const isGivenUp = task.state === "dead";
    task.state = "done";
    for (const other of this.tasks) {
      if (!other.after.delete(task.id) || other.state !== "open") continue;
      if (isGivenUp) other.state = "dead";
      else if (other.after.size === 0) other.place = index + other.id / 1e6;
    }
  }

  retry(task: ModelTask, index: number): void {
    if (!task.isAwaited && task.after.size === 0) {
      task.state = "done";
      this.add(index, task.key, task.attemptsMax, 0, []);
      return;
    }
    Object.assign(task, { state: "open", attempts: 0, dueAt: this.#delayClock, rank: index, place: index });
  }

  claim(task: ModelTask, token: number): void {
    Object.assign(task, { state: "claimed", attempts: task.attempts + 1, dueAt: this.#now + ttlMs, token });
  }

  held({ id, token }: Claimed): ModelTask | undefined {
    return this.tasks.find((task) => task.id === id && task.token === token && task.state === "claimed");
  }

  extend(task: ModelTask): void {
    task.dueAt = this.#now + ttlMs;
  }

  decline(task: ModelTask): void {
    Object.assign(task, { state: "open", attempts: task.attempts - 1, dueAt: this.#delayClock });
  }

  end(task: ModelTask, delayMs: number): void {
    task.state = task.attempts < task.attemptsMax ? "open" : "dead";
    task.dueAt = this.#delayClock + delayMs;
  }
}
