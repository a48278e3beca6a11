/**
 * Keeps tasks that block the event loop from beginning back to back. Claims that are answered together would otherwise all run in one
 * turn, and no acknowledgement or renewal could leave before the last one has ended.
 */
import type { FaceClock } from "../../platform/face-clock.ts";

/** Well below the shortest TTL. Quick tasks still share a turn, and so a batch of acknowledgements. */
const turnMsMax = 10;

/** When the first task of this turn began. By clock, because all calls of `work` in a process share its event loop. */
const firstBegunAtMs = new WeakMap<FaceClock, number>();

/** False if the task must wait for {@link nextTurn}. */
export function mayBeginTask(clock: FaceClock): boolean {
  const sinceMs = firstBegunAtMs.get(clock);
  if (sinceMs !== undefined) return clock.nowMs() - sinceMs < turnMsMax;
  firstBegunAtMs.set(clock, clock.nowMs());
  clock.idle(() => firstBegunAtMs.delete(clock));
  return true;
}

export function nextTurn(clock: FaceClock): Promise<void> {
  return new Promise((resolve) => clock.idle(resolve));
}
