/** The process of a simulated agent. It starts, ends, pauses and has long turns. Tasks of an earlier life never run in a later one. */
import type { EventQueue, Scheduled } from "../world/event-queue.ts";

export type ProcessCondition = "running" | "paused" | "down";
export type Stalled = "turn" | "steps";

/** Longer than a slice of the driver. Two such steps make a turn long. */
const slowStepMicros = 6000;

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
  /** Time that the next steps of the state machine take together. */
  #slowMicros = 0;
  /** Length of the current turn so far; undefined between turns. */
  #turnMicros: number | undefined;
  /** When the last slow step ends, in simulated time. */
  busyUntil = 0;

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
    return (this.#turnMicros ?? 0) > 0;
  }

  start(): void {
    this.#condition = "running";
  }

  end(): void {
    this.#condition = "down";
    this.#life += 1;
    this.#held = [];
    this.#stallMicros = 0;
    this.#slowMicros = 0;
  }

  pause(): void {
    this.#condition = "paused";
    this.#pauses += 1;
  }

  /** A slow step can't be cut short, because the agent's clock already shows its end. */
  resume(): void {
    if (this.#events.now < this.busyUntil) return this.#resumeAfter(this.busyUntil - this.#events.now);
    this.#condition = "running";
    for (const task of this.#held.splice(0)) this.#events.after(0, task);
    this.releaseDisk();
  }

  releaseDisk(): void {
    for (const task of this.#heldDisk.splice(0)) this.#events.after(0, task);
  }

  /** Makes the next turn, or the next steps together, take at least this long. Messages leave at the end of a turn, and inputs wait. */
  stall(micros: number, what: Stalled): void {
    if (what === "turn") this.#stallMicros = Math.max(this.#stallMicros, micros);
    else this.#slowMicros = Math.max(this.#slowMicros, micros);
  }

  /** The state machine has applied an entry or answered a query. Only such steps move the clock within a turn. */
  step(): void {
    if (this.#slowMicros <= 0 || this.#turnMicros === undefined) return;
    this.#slowMicros -= slowStepMicros;
    this.#turnMicros += slowStepMicros;
    this.busyUntil = Math.max(this.busyUntil, this.#events.now + this.#turnMicros);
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
  turn(delayMicros: number, task: () => void): Scheduled {
    return this.later(delayMicros, () => this.#takeTurn(task));
  }

  #takeTurn(task: () => void): void {
    const life = this.#life;
    this.#turnMicros = this.#stallMicros;
    this.#stallMicros = 0;
    task();
    const micros = this.#turnMicros;
    this.#turnMicros = undefined;
    if (micros === 0) return;
    if (life !== this.#life) {
      this.#held = [];
      return;
    }
    this.pause();
    this.#resumeAfter(micros);
  }

  #resumeAfter(micros: number): void {
    const life = this.#life;
    const pause = this.#pauses;
    this.#events.after(micros, () => {
      if (life === this.#life && this.#condition === "paused" && pause === this.#pauses) this.resume();
    });
  }

  /** Sends a message: at once, or at the end of a long turn. */
  output(send: () => void): void {
    if (this.inLongTurn) this.#held.push(this.#ofThisLife(send));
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
