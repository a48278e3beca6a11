/**
 * Thrifty replication (R29), for members that share a machine. There a follower that the quorum does not need takes disk and processor
 * from those that it does need. So during a steady stream of writes, this spare follower gets its entries in batches. If another
 * follower stalls, the spare one is the first to acknowledge the next batch, and takes its place.
 *
 * On separate machines this would only add latency. The name is from Moraru and others, "There Is More Consensus in Egalitarian
 * Parliaments", 2013.
 */
import type { Micros } from "../core/index.ts";
import type { Progress } from "./progress.ts";
import type { LeaderState, LogState } from "./state.ts";

/** A larger batch saves nothing more. */
const deferredBytesMax = 64 * 1024;

/** True: the peer's next append or commit index waits, and the leader wakes when it is due. */
export function deferAppend(state: LogState, leading: LeaderState, peer: Progress): boolean {
  // A peer of another priority may be the preferred successor, which needs the whole log to win.
  if (!peer.isSpare || peer.priority !== state.effectivePriority) return false;
  const now = state.now.monotonic;
  const dueAt = peer.sentAllAt + state.deferralMax;
  if (now < peer.eagerUntil || now >= dueAt) return false;
  if (state.log.bytesAppended - peer.sentAllBytes >= deferredBytesMax) return false;
  leading.deferredUntil = Math.min(leading.deferredUntil, dueAt) as Micros;
  return true;
}

/** An append to the peer has reached the end of the log. */
export function noteSentAll(state: LogState, peer: Progress): void {
  if (state.now.monotonic - peer.sentAllAt > 2 * state.deferralMax) beEager(state, peer);
  peer.sentAllAt = state.now.monotonic;
  peer.sentAllBytes = state.log.bytesAppended;
}

/** Defers nothing for a while: after a pause in the writes, or because callers wait at this peer. */
export function beEager(state: LogState, peer: Progress): void {
  peer.eagerUntil = state.now.monotonic + state.steadyAfter;
}
