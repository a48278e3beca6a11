import { microsFromMs, type Micros } from "../core/ids.ts";
import type { Clock } from "../driver/world.ts";

export const systemClock: Clock = {
  monotonic: () => Math.round(performance.now() * 1000) as Micros,
  wall: () => Math.round(Date.now() * 1000) as Micros,
};

/** The monotonic instant `ms` from now. */
export function inMs(clock: Clock, ms: number): Micros {
  return (clock.monotonic() + microsFromMs(ms)) as Micros;
}
