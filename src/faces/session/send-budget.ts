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
/** Smaller commands don't count. */
const largeBytesMin = 16 * 1024;

export class SendBudget {
  /** When a large command was last answered. */
  answeredMs = 0;
  #byteLength = 0;
  readonly #waiting = new Set<() => void>();

  /**
   * False: there is no room for the command, and `retry` is called when there is. An urgent one is admitted anyway. It then does not
   * count, or a few busy holders would starve all other handles.
   */
  admits(pending: PendingCommand, isUrgent: boolean, retry: () => void): boolean {
    if (pending.byteLength < largeBytesMin) return true;
    if (this.#byteLength >= unsettledBytesMax) {
      if (!isUrgent) this.#waiting.add(retry);
      return isUrgent;
    }
    this.#byteLength += pending.byteLength;
    pending.isCharged = true;
    return true;
  }

  /** The command will not be sent again. That its caller has left is not enough. Idempotent. */
  release(pending: PendingCommand, clock: FaceClock): void {
    if (!pending.isCharged) return;
    pending.isCharged = false;
    this.#byteLength -= pending.byteLength;
    clock.soon(() => this.#wake());
  }

  #wake(): void {
    for (const retry of this.#waiting) {
      if (this.#byteLength >= unsettledBytesMax) return;
      this.#waiting.delete(retry);
      retry();
    }
  }
}
