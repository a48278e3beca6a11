import { Queue } from "../../core/queue.ts";
import type { PendingCommand } from "./pending-command.ts";

/** Renewals must not starve the acknowledgements and releases that would end them. */
const overtakesInRowMax = 256;

/** Commands that wait for a place in the session's window, in FIFO order. Those that overtake, such as renewals, go first. Skips commands whose callers have left. */
export class CommandQueue {
  #items = new Queue<PendingCommand>();
  #overtaking = new Queue<PendingCommand>();
  #overtakenCount = 0;
  /** How many of the callers have left. */
  #left = 0;
  /** How many of the commands end a claim. */
  #endingCount = 0;
  /** For each holder, oldest first: commands that were called from this time on must wait. */
  readonly #holds = new Map<object, number>();
  #releasedMs = Number.NEGATIVE_INFINITY;

  get isHeld(): boolean {
    return this.#holds.size > 0;
  }

  /**
   * Holds back commands until `release`. A command that has waited for one hold does not wait for a later one. Otherwise a stream of
   * holds would let none through.
   */
  hold(by: object, nowMs: number): void {
    this.#holds.set(by, this.isHeld ? nowMs : this.#releasedMs);
  }

  release(by: object, nowMs: number): void {
    this.#releasedMs = nowMs;
    this.#holds.delete(by);
  }

  /** The number of commands whose callers still wait. */
  get count(): number {
    return this.#overtaking.count + this.#items.count - this.#left;
  }

  /** A command that overtakes or ends a claim waits here, so no command before it should wait for other handles. */
  get isUrgent(): boolean {
    return this.#overtaking.count > 0 || this.#endingCount > 0;
  }

  get #front(): Queue<PendingCommand> {
    if (this.#overtaking.count === 0) return this.#items;
    const yields = this.#overtakenCount >= overtakesInRowMax || this.#isHeldBack(this.#overtaking.peek());
    if (!yields || this.#items.count === 0) return this.#overtaking;
    // We yield only to an older command: a release must not pass the last request of its claim.
    return this.#items.peek().calledAtMs < this.#overtaking.peek().calledAtMs
      ? this.#items
      : this.#overtaking;
  }

  push(pending: PendingCommand): void {
    pending.place = "queue";
    if (pending.endsClaim) this.#endingCount += 1;
    (pending.overtakes ? this.#overtaking : this.#items).push(pending);
  }

  /** Puts commands back at the front, in this order. */
  putBack(pending: readonly PendingCommand[]): void {
    for (const one of [...pending, ...this.clear()]) this.push(one);
  }

  /** Call this once for each queued command whose caller has left, after the command is settled. */
  callerLeft(): void {
    this.#left += 1;
    // Drop settled commands when there are many: the first command may wait for long, and they would pile up behind it.
    // Also when no caller is left: an idle client would keep them, and their signals keep the callers' sockets.
    if (this.count === 0 || this.#left > this.count + 1024) this.putBack([]);
  }

  shift(): PendingCommand | undefined {
    const next = this.peek() && this.#take();
    this.#overtakenCount = next?.overtakes === true && this.#items.count > 0 ? this.#overtakenCount + 1 : 0;
    return next;
  }

  /** Undefined if there is no command, or the next one is held. */
  peek(): PendingCommand | undefined {
    while (this.#front.count > 0) {
      const pending = this.#front.peek();
      if (!pending.settled) return this.#isHeldBack(pending) ? undefined : pending;
      this.#take();
      this.#left -= 1;
    }
    return undefined;
  }

  #isHeldBack({ calledAtMs }: PendingCommand): boolean {
    return this.isHeld && calledAtMs >= this.#holds.values().next().value!;
  }

  #take(): PendingCommand {
    const pending = this.#front.take();
    if (pending.endsClaim) this.#endingCount -= 1;
    return pending;
  }

  /** Removes and returns all commands whose callers still wait. */
  clear(): PendingCommand[] {
    const waiting = [...this.#overtaking.toArray(), ...this.#items.toArray()].filter((one) => !one.settled);
    this.#items = new Queue();
    this.#overtaking = new Queue();
    this.#left = this.#endingCount = 0;
    return waiting;
  }
}
