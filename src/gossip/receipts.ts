/** Which members have what this agent wrote, for callers that wait until enough of them do. */
import type { AgentId } from "../core/index.ts";

export type SeenBy = "majority" | "all";

interface ReceiptGoal {
  readonly sequence: number;
  readonly by: SeenBy;
}

/** Each wait ends with an event, and an input may emit only `laneEffectsMax`. The others end with the next inputs. */
const settledAtOnceMax = 512;

export class Receipts {
  /** By member: its copy of our ledger reaches this sequence. */
  readonly #through = new Map<AgentId, number>();
  #wanted: ReceiptGoal[] = [];

  get isWaiting(): boolean {
    return this.#wanted.length > 0;
  }

  want(sequence: number, by: SeenBy): void {
    this.#wanted.push({ sequence, by });
  }

  /** The caller no longer waits. */
  unwant(sequence: number, by: SeenBy): void {
    const place = this.#wanted.findIndex((wanted) => wanted.sequence === sequence && wanted.by === by);
    if (place >= 0) this.#wanted.splice(place, 1);
  }

  note(member: AgentId, through: number): void {
    this.#through.set(member, Math.max(through, this.throughOf(member) ?? 0));
  }

  /** Undefined if the member has sent no receipt. */
  throughOf(member: AgentId): number | undefined {
    return this.#through.get(member);
  }

  forget(member: AgentId): void {
    this.#through.delete(member);
  }

  /** Returns and removes the waits that are over. `others`: live members without this agent. */
  settle(others: readonly AgentId[]): readonly ReceiptGoal[] {
    const reached = others.map((member) => this.throughOf(member) ?? 0).toSorted((a, b) => b - a);
    const all = reached.at(-1) ?? Number.POSITIVE_INFINITY;
    // This agent has its own writes, so half of the others complete a majority.
    const majority = reached[Math.ceil(others.length / 2) - 1] ?? all;
    const isOver = ({ sequence, by }: ReceiptGoal): boolean => sequence <= (by === "all" ? all : majority);
    // Prefer the newest, because they imply the earlier ones.
    const settled = new Set(this.#wanted.filter(isOver).slice(-settledAtOnceMax));
    if (settled.size > 0) this.#wanted = this.#wanted.filter((wanted) => !settled.has(wanted));
    return [...settled];
  }

  /** The highest sequence that a caller waits for. */
  get newest(): number {
    return this.#wanted.reduce((newest, { sequence }) => Math.max(newest, sequence), 0);
  }
}
