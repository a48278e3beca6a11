/**
 * Backpressure for large commands, over all handles of a group. Without it, a handle for each write would fill the leader's
 * queues until it misses heartbeats, and each election would have everything sent again.
 */
import { limits } from "../../core/limits.ts";
import type { FaceClock } from "../../platform/face-clock.ts";
import type { PendingCommand } from "./pending-command.ts";

/**
 * Once this many bytes are unanswered, further commands wait in the client. The connection and the leader have higher
 * limits, but refuse the excess, and resending large values costs more than waiting.
 */
export const unsettledBytesMax: number = 4 * limits.entryBytesMax;
/** Smaller commands, such as renewals, never wait for those of another handle. */
const largeBytesMin = 16 * 1024;

export class SendBudget {
  /** When a large command last succeeded. */
  answeredMs = 0;
  #byteLength = 0;
  readonly #waiting = new Set<() => void>();

  /** False: there is no room for the command, and `retry` is called when there is. */
  admits(pending: PendingCommand, clock: FaceClock, retry: () => void): boolean {
    // After a lost session, a command comes here again.
    if (pending.byteLength < largeBytesMin || pending.onSettled !== undefined) return true;
    if (this.#byteLength >= unsettledBytesMax) {
      this.#waiting.add(retry);
      return false;
    }
    this.#byteLength += pending.byteLength;
    pending.onSettled = (isAnswered) => {
      this.#byteLength -= pending.byteLength;
      if (isAnswered) this.answeredMs = clock.nowMs();
      clock.soon(() => this.#wake());
    };
    return true;
  }

  #wake(): void {
    for (const retry of this.#waiting) {
      if (this.#byteLength >= unsettledBytesMax) return;
      this.#waiting.delete(retry);
      retry();
    }
  }
}
