/**
 * Spreads the TLS handshakes of this process over turns of the event loop. Hundreds of clients lose their leader at the same moment. If all
 * dialled at once, this process would read no answer in time, and all would dial again.
 *
 * We don't limit the handshakes under way, because on a long link most of them only wait.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

export const dialsPerTurn = 4;

let waitingCount = 0;

/** Resolves once those that have asked earlier have had their turns. */
export async function dialTurn(): Promise<void> {
  // oxlint-disable-next-line no-await-in-loop -- one turn after the other
  for (let ahead = waitingCount++; ahead >= 0; ahead -= dialsPerTurn) await nextTurn();
  waitingCount -= 1;
}
