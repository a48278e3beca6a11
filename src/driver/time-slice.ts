/** Limits how long a backlog of entries, queries or watchers holds up the event loop, so that heartbeats and other clients get their turn. */
import { microsFromMs } from "../core/ids.ts";
import type { Clock } from "./world.ts";

/** Far below an election timeout, because HTTP takes several times as long to send the answers of a slice. */
const sliceMicros = microsFromMs(5);

/** For steps of a state machine. Reading the clock for each would slow the fast ones. */
export const stepsPerClockRead = 4;

/**
 * The returned function says whether the slice is over. The first reading of the clock starts the slice, so some work is always done.
 * Between readings it answers false.
 */
export function timeSlice(clock: Clock, callsPerRead = 1): () => boolean {
  let end: number | undefined;
  let calls = 0;
  return () => {
    if (++calls % callsPerRead !== 0) return false;
    const now = clock.monotonic();
    end ??= now + sliceMicros;
    return now > end;
  };
}
