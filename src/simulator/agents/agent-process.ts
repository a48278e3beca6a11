/** The process of a simulated agent. It starts, ends, pauses and has long turns. Tasks of an earlier life never run in a later one. */
import type { EventQueue, Scheduled } from "../world/event-queue.ts";

export type ProcessCondition = "running" | "paused" | "down";

export class SimulatedProcess {
  readonly #events: EventQueue;
  #condition: ProcessCondition = "down";
  #life = 0;
  /** How often it was paused. */
  #pauses = 0;
  /** Tasks that wait until it resumes. */
  #held: (() => void)[] = [];
  /** Completed disk operations that wait too. The disk itself drops those from before a crash. */
  readonly #heldDisk: (() => void)[] = [];
  /** Length of the next turn. */
  #stallMicros = 0;
  #inLongTurn = false;

  constructor(events: EventQueue) {
    this.#events = events;
  }

  get condition(): ProcessCondition {
    return this.#condition;
  }

  /** Number of this life; a restart has another one. */
  get life(): number {
    return this.#life;
  }

  /** Whether a long turn is running, so that messages wait until its end. */
  get inLongTurn(): boolean {
    return this.#inLongTurn;
  }

  start(): void {
    this.#condition = "running";
  }

  end(): void {
    this.#condition = "down";
    this.#life += 1;
    this.#held = [];
    this.#stallMicros = 0;
  }

  pause(): void {
    this.#condition = "paused";
    this.#pauses += 1;
  }

  resume(): void {
    this.#condition = "running";
    for (const task of this.#held.splice(0)) this.#events.after(0, task);
    this.releaseDisk();
  }

  releaseDisk(): void {
    for (const task of this.#heldDisk.splice(0)) this.#events.after(0, task);
  }

  /** Makes the next turn take at least this long: its messages leave at the end, and inputs wait. */
  stall(micros: number): void {
    this.#stallMicros = Math.max(this.#stallMicros, micros);
  }

  /** Runs `task` for an input from outside; a paused process runs it later, a stopped one never. */
  input(task: () => void): void {
    if (this.#condition === "running") task();
    else if (this.#condition === "paused") this.#held.push(this.#ofThisLife(task));
  }

  /** Runs `task` for a completed disk operation. */
  diskAnswers(task: () => void): void {
    if (this.#condition === "paused") this.#heldDisk.push(task);
    else task();
  }

  later(delayMicros: number, task: () => void): Scheduled {
    return this.#events.after(delayMicros, this.#ofThisLife(task));
  }

  /** Schedules `task` as a turn. */
  turn(delayMicros: number, task: () => void): void {
    this.later(delayMicros, () => this.#takeTurn(task));
  }

  #takeTurn(task: () => void): void {
    const micros = this.#stallMicros;
    if (micros === 0) {
      task();
      return;
    }
    const life = this.#life;
    this.#stallMicros = 0;
    this.#inLongTurn = true;
    task();
    this.#inLongTurn = false;
    if (life !== this.#life) {
      this.#held = [];
      return;
    }
    this.pause();
    const pause = this.#pauses;
    this.#events.after(micros, () => {
      if (life === this.#life && this.#condition === "paused" && pause === this.#pauses) this.resume();
    });
  }

  /** Sends a message: at once, or at the end of a long turn. */
  output(send: () => void): void {
    if (this.#inLongTurn) this.#held.push(this.#ofThisLife(send));
    else send();
  }

  /** Wraps `task`: it waits while the process is paused, and is dropped once this life has ended. */
  #ofThisLife(task: () => void): () => void {
    const life = this.#life;
    const mine = (): void => {
      if (life !== this.#life) return;
      if (this.#condition === "paused") this.#held.push(mine);
      else task();
    };
    return mine;
  }
}
