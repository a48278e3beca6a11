/**
 * Keeps a group working if all its disks are slow, as on one busy machine. A leader that steps down because of its disk helps only if
 * the others commit quickly without it (R90). Elections and transfers get the time that their syncs take (R101).
 */
import { microsFromMs } from "../core/index.ts";
import type { LeaderState, LogState } from "./state.ts";

/**
 * How much longer a leader waits for its disk if no other would do better. After that, clients should learn that it is stuck.
 * Also the longest sync that an election allows for.
 */
const extraWait = microsFromMs(1500);

/** Call this at each heartbeat. It times the commit of one sampled entry at a time, so writes need no bookkeeping. */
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

/** Call this before the pending records learn of a sync. */
export function noteSync(state: LogState): void {
  const { syncWaits } = state;
  syncWaits.before = syncWaits.last;
  syncWaits.last = Math.max(0, state.now.monotonic - state.pending.oldestPushedAt);
}

/**
 * The extra time for an election or a transfer: each takes up to three syncs in a row. We assume that the other disks are like ours.
 * A single slow sync does not count, because a split vote after it would stop the group for seconds.
 */
export function timeForSyncs({ syncWaits, electionTimeoutMin }: LogState): number {
  const wait = Math.min(syncWaits.last, syncWaits.before, extraWait);
  return wait > electionTimeoutMin / 2 ? 3 * wait : 0;
}

/** Whether the last election may still be waiting for disks. A new one would interrupt it. */
export function isElectionSyncing(state: LogState): boolean {
  return state.leader === undefined && state.now.monotonic < state.electionSeenAt + timeForSyncs(state);
}
