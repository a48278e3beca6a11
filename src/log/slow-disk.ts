/**
 * Decides when a leader steps down because of its disk (R90). That helps only if the others commit quickly without it. If their disks
 * are as slow, as on one busy machine, the next leader would step down, too, and the group would commit nothing.
 */
import { microsFromMs } from "../core/index.ts";
import type { LeaderState, LogState } from "./state.ts";

/** How much longer a leader waits for its disk if no other would do better. After that, clients should learn that it is stuck. */
const extraWait = microsFromMs(1500);

/** Call this at each heartbeat. We time one entry after the other, so that writes pay nothing. */
export function notePace(state: LogState, { pace }: LeaderState): void {
  const now = state.now.monotonic;
  if (state.pending.durableRecord > pace.durableRecord) {
    pace.durableRecord = state.pending.durableRecord;
    pace.syncedAt = now;
  }
  if (state.commitIndex >= pace.index) {
    pace.index = state.log.last;
    pace.startedAt = now;
  } else if (now - pace.startedAt > state.electionTimeoutMin / 2) pace.slowAt = now;
}

export function isDiskTooSlow(state: LogState, { pace }: LeaderState): boolean {
  if (!state.diskStalls) return false;
  const since = state.now.monotonic - extraWait;
  const othersDoBetter = state.commitIndex > state.pending.durableIndex && pace.slowAt < since;
  const progressAt = Math.max(state.pending.oldestPushedAt, pace.syncedAt);
  return othersDoBetter || progressAt + state.electionTimeoutMax < since;
}
