/** Compaction: how much of the log to keep before the snapshot, so that lagging members get entries instead of a snapshot. */
import type { LogIndex } from "../core/index.ts";
import { updateNeededFrom } from "./records.ts";
import type { LeaderState, LogState } from "./state.ts";

/**
 * Removes entries that the durable base covers, except for a tail (`logKeptBytesMax`) and for those that some peer still
 * needs, up to a second limit. So a peer that gets a snapshot finds the entries after it, and does not need another snapshot.
 * Followers keep the same entries, in case they lead by then.
 *
 * The second limit is at least the size of the snapshot. A peer that falls behind by more during the transfer could never
 * catch up: its link carries less than the group writes.
 */
export function compact(state: LogState): void {
  const { log, limits, role, durableBase } = state;
  const kept = log.startForBytes(limits.logKeptBytesMax, durableBase);
  if (kept <= log.start) return;
  const heldBytesMax = Math.max(limits.logHeldBytesMax, state.base.snapshot?.byteLength ?? 0);
  const needed = role.kind === "leader" ? neededAfter(role) : state.retainedAfter;
  const held = Math.max(log.startForBytes(heldBytesMax, durableBase), needed);
  log.compact(Math.min(kept, held) as LogIndex);
  if (role.kind === "leader") {
    for (const peer of role.peers.values()) {
      if (peer.mode !== "snapshot" && peer.next <= log.start) peer.snapshotNeeded();
    }
  }
  updateNeededFrom(state);
}

/** The slowest peer needs all entries after this index. */
export function neededAfter(leading: LeaderState): LogIndex {
  let lowest: number = Number.POSITIVE_INFINITY;
  for (const peer of leading.peers.values()) lowest = Math.min(lowest, peer.neededAfter);
  return lowest as LogIndex;
}

/** `first`: the first entry that members need, as a heartbeat reports it. Undefined: all members have all committed entries. */
export function retainFrom(state: LogState, first: LogIndex | undefined): void {
  state.retainedAfter = first === undefined ? state.commitIndex : ((first - 1) as LogIndex);
  compact(state);
}
