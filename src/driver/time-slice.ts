/** Limits how long a crowd of watchers or a backlog of entries holds up the event loop, so that heartbeats and other clients get their turn. */
import { microsFromMs } from "../core/ids.ts";
import type { Clock } from "./world.ts";

/** Far below an election timeout, because HTTP takes several times as long to send the answers of a slice. */
const sliceMicros = microsFromMs(5);

/** The returned function says whether the slice is over. Its first call starts the slice, so some work is always done. */
export function timeSlice(clock: Clock): () => boolean {
  let end: number | undefined;
  return () => {
    const now = clock.monotonic();
    end ??= now + sliceMicros;
    return now > end;
  };
}
