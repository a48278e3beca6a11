/**
 * Decides when a leader steps down because of its disk (R90). That helps only if the others commit quickly without it. If their disks
 * are as slow, as on one busy machine, the next leader would step down, too, and the group would commit nothing.
 */
import { microsFromMs } from "../core/index.ts";
import type { LeaderState, LogState } from "./state.ts";

/** How much longer a leader waits for its disk if no other would do better. After that, clients should learn that it is stuck. */
const extraWait = microsFromMs(1500);

/** Call this at each heartbeat. We time one entry after the other, so that writes pay nothing. */
export function timeCommits(state: LogState, { commitTimer }: LeaderState): void {
  const now = state.now.monotonic;
  if (state.commitIndex >= commitTimer.index) {
    commitTimer.index = state.log.last;
    commitTimer.startedAt = now;
  } else if (now - commitTimer.startedAt > state.electionTimeoutMin / 2) commitTimer.slowAt = now;
}

export function isDiskTooSlow(state: LogState, { commitTimer }: LeaderState): boolean {
  if (!state.diskStalls) return false;
  const since = state.now.monotonic - extraWait;
  const othersDoBetter = state.commitIndex > state.pending.durableIndex && commitTimer.slowAt < since;
  return othersDoBetter || state.pending.oldestPushedAt + state.electionTimeoutMax < since;
}
