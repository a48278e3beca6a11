/** Limits how long a backlog of entries, queries or watchers holds up the event loop, so that heartbeats and other clients get their turn. */
import { microsFromMs } from "../core/ids.ts";
import type { Clock } from "./world.ts";

/** Far below an election timeout, because HTTP takes several times as long to send the answers of a slice. */
const sliceMicros = microsFromMs(5);

/** Reading the clock after each step would slow a fast state machine. */
const stepsPerClockRead = 4;

/** The returned function says whether the slice is over. Its first call starts the slice, so some work is always done. */
export function timeSlice(clock: Clock, micros: number = sliceMicros): () => boolean {
  let end: number | undefined;
  return () => {
    const now = clock.monotonic();
    end ??= now + micros;
    return now > end;
  };
}

/** Starts a slice for steps of a state machine. Call the result after each. The first steps are all timed, since they may be very slow. */
export function stepSlice(clock: Clock): () => boolean {
  const end = clock.monotonic() + sliceMicros;
  let steps = 0;
  return () => (++steps < stepsPerClockRead || steps % stepsPerClockRead === 0) && clock.monotonic() > end;
}
