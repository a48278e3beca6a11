/**
 * Leader priorities, which an operator sets for each agent. They only change when agents campaign or transfer leadership, so
 * wrong or inconsistent priorities do no harm (R42).
 *
 * The leader tells its followers the highest priority among the other available voters. After the leader fails, voters with a
 * lower one let that voter campaign first, for a shorter time with each attempt, in case it has failed, too. A leader also
 * transfers leadership to a voter of higher priority that has been caught up for a while.
 */
import { type Micros } from "../core/index.ts";
import { isCaughtUp } from "./membership.ts";
import type { Progress } from "./progress.ts";
import type { LeaderState, LogState } from "./state.ts";
import { transferLeadership } from "./transfer.ts";

/** In longest election timeouts: how long a voter must be caught up to get the leadership. An unstable one never does. */
const stableTimeouts = 10;
/** If leadership soon comes back, the next transfer waits twice as long, up to about three minutes. */
const doublingsMax = 6;

/** At each beat: finds the preferred next leader, and transfers leadership if it is time. */
export function transferToPreferred(state: LogState, leading: LeaderState): void {
  leading.nextPriority = 0;
  let preferred: Progress | undefined;
  for (const peer of leading.peers.values()) {
    if (!state.isVoter(peer.id)) continue;
    const isThere = leading.idle.hibernatingPeers.has(peer) || isCaughtUp(state, leading, peer);
    const priority = peer.priority ?? 0;
    if (isThere && priority > leading.nextPriority) leading.nextPriority = priority;
    if (!isThere || priority <= state.effectivePriority) peer.stableAt = undefined;
    else peer.stableAt ??= stableFrom(state);
    const isSettled = peer.stableAt !== undefined && peer.stableAt <= state.now.monotonic;
    if (isSettled && (preferred === undefined || priority > (preferred.priority ?? 0))) preferred = peer;
  }
  if (preferred === undefined) return;
  noteHandOver(state);
  // Even if the transfer fails, wait before the next one.
  preferred.stableAt = stableFrom(state);
  transferLeadership(state, preferred.id);
}

/** If the preferred voter reaches too few others, this agent soon leads again, and waits longer next time. */
function noteHandOver(state: LogState): void {
  const { handedOverAt, failedHandOvers } = state;
  const isBackSoon = handedOverAt !== undefined && state.now.monotonic - handedOverAt < 2 * stableTime(state);
  state.failedHandOvers = isBackSoon ? Math.min(failedHandOvers + 1, doublingsMax) : 0;
  state.handedOverAt = state.now.monotonic;
}

function stableTime(state: LogState): number {
  return stableTimeouts * state.electionTimeoutMax * 2 ** state.failedHandOvers;
}

function stableFrom(state: LogState): Micros {
  return (state.now.monotonic + stableTime(state)) as Micros;
}

/** Whether a voter of higher priority is available. The group stays awake until that one leads. */
export function awaitsPreferredLeader(state: LogState, leading: LeaderState): boolean {
  for (const peer of leading.peers.values()) {
    if (
      state.isVoter(peer.id) &&
      !state.absent.has(peer.id) &&
      (peer.priority ?? 0) > state.effectivePriority
    )
      return true;
  }
  return false;
}
