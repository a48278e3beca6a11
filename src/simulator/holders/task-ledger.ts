/** Records what happened to the simulated tasks, as their workers heard it. Log indexes give the order, however late a worker hears of an event. */
import type { EventQueue } from "../world/event-queue.ts";
import { Violation } from "../violation.ts";
import { LeaseLedger } from "./lease-ledger.ts";

/** A task was handed out, even if the worker then declined it. */
export interface TaskHandOut {
  readonly id: number;
  /** May be empty. */
  readonly key: string;
  readonly attempt: number;
  readonly index: number;
  /** The tasks that had to be done before. */
  readonly after: readonly number[];
}

export class TaskLedger {
  /** The workers of tasks. A claim counts as a lease of the task, or of the turn of its key. */
  readonly holdings: LeaseLedger;
  /** The group follows the newest rules from the start: tasks may wait for others, and workers may shut down gracefully. */
  readonly hasNewRules: boolean;
  readonly #claims: TaskHandOut[] = [];
  /** Indexes of declined claims. */
  readonly #declined = new Set<number>();
  /** Index of each task's acknowledgement, by task id. */
  readonly #done = new Map<number, number>();
  /** Tasks that their workers have acknowledged, whether or not they heard an answer. */
  readonly #acknowledging = new Set<number>();
  /** Index at which a dead letter was removed, by task id. */
  readonly #removed = new Map<number, number>();
  /** The task of each removal that has no answer yet. */
  readonly #removing: number[] = [];
  /** Tasks that were enqueued and have not ended, as far as known. */
  readonly #open = new Set<number>();
  /** How many workers have asked for a task and have no answer yet. */
  #unanswered = 0;

  constructor(events: EventQueue, hasNewRules = true) {
    this.holdings = new LeaseLedger(events);
    this.hasNewRules = hasNewRules;
  }

  /** Number of acknowledged tasks. */
  get done(): number {
    return this.#done.size;
  }

  /** The tasks that were enqueued last and have not ended, as far as known. */
  latest(count: number): readonly number[] {
    return [...this.#open].slice(-count);
  }

  enqueued(id: number): void {
    if (!this.#done.has(id)) this.#open.add(id);
  }

  asked(): void {
    this.#unanswered += 1;
  }

  heard(): void {
    this.#unanswered -= 1;
  }

  claimed(claim: TaskHandOut): void {
    for (const other of this.#claims) {
      if (other.index < claim.index) checkOrder(other, claim);
      else checkOrder(claim, other);
    }
    this.#checkDone(claim);
    this.#checkWaited(claim);
    this.#claims.push(claim);
  }

  /** The worker has declined the task, or shut down gracefully. */
  declined({ index }: TaskHandOut): void {
    this.#declined.add(index);
  }

  /** A worker acknowledges the task, but has no answer yet. */
  acknowledging(id: number): void {
    this.#acknowledging.add(id);
  }

  acknowledged(id: number, index: number): void {
    this.#done.set(id, index);
    this.#open.delete(id);
    for (const claim of this.#claims) {
      this.#checkDone(claim);
      if (claim.after.includes(id) && claim.index < index) throw tooEarly(claim, id);
    }
  }

  /** A worker removes the task if it is a dead letter, but has no answer yet. */
  removing(id: number): void {
    this.#removing.push(id);
  }

  /** `index`: undefined if it was not a dead letter. */
  removed(id: number, index: number | undefined): void {
    this.#removing.splice(this.#removing.indexOf(id), 1);
    if (index !== undefined) this.#removed.set(id, index);
    for (const claim of this.#claims) this.#checkWaited(claim);
  }

  /** Removes and returns an open task that was enqueued before an index. */
  takeOpen(before: number): number | undefined {
    const found = [...this.#open].find((id) => id < before);
    if (found !== undefined) this.#open.delete(found);
    return found;
  }

  /** The queue is empty, and this open task is not a dead letter. */
  missing(id: number): void {
    if (!this.#acknowledging.has(id))
      throw new Violation("tasksAreKept", `task ${id} disappeared, but no worker has acknowledged it`);
  }

  /** Call this at the end of a run. A worker without an answer may have got any task. */
  checkAttempts(): void {
    for (const { id, attempt, index } of this.#claims) {
      const isBefore = (other: TaskHandOut): boolean => other.id === id && other.index < index;
      const begun = this.#claims.filter(
        (other) => isBefore(other) && !this.#declined.has(other.index),
      ).length;
      if (attempt > 1 + begun + this.#unanswered)
        throw new Violation(
          "attemptsAreBegun",
          `task ${id} was handed out at ${index} for attempt ${attempt}, but begun ${begun} times before`,
        );
    }
  }

  /** S35: a task does not wait for one that was removed before it was enqueued. A task's id is the index at which it was enqueued. */
  #checkWaited(claim: TaskHandOut): void {
    for (const id of claim.after) {
      const removedAt = this.#removed.get(id);
      const mayBeGone = removedAt === undefined ? this.#removing.includes(id) : removedAt < claim.id;
      if (!mayBeGone && !this.#acknowledging.has(id)) throw tooEarly(claim, id);
    }
  }

  #checkDone({ id, index }: TaskHandOut): void {
    const doneAt = this.#done.get(id);
    if (doneAt !== undefined && doneAt < index)
      throw new Violation(
        "doneForGood",
        `task ${id} was acknowledged at ${doneAt}, and handed out again at ${index}`,
      );
  }
}

function tooEarly({ id, index }: TaskHandOut, other: number): Violation {
  return new Violation(
    "waitsForOthers",
    `task ${id} was handed out at ${index}, but task ${other} was not done`,
  );
}

function checkOrder(first: TaskHandOut, second: TaskHandOut): void {
  if (first.key === "" || first.key !== second.key || first.id <= second.id) return;
  // A task that waits for others gets its place later.
  if (second.after.length > 0) return;
  throw new Violation(
    "keysInOrder",
    `task ${second.id} of ${second.key} was handed out at ${second.index}, behind task ${first.id}, which was enqueued later`,
  );
}
