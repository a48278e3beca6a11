/**
 * The default timeout does not count the time that a command waits behind its client's own commands: a thousand large values
 * take longer than five seconds even if nothing is wrong. A timeout that the caller gave always counts from the call.
 */
import { ordinaryCall } from "../options.ts";

/** A producer that is faster than the group must get `OVERLOADED` in the end. */
const backlogMsMax = 60_000;

/** The calls of one tick. None of them can have its answer before the last one is made. */
export interface Burst {
  endMs: number;
}

/** `answeredMs`: when the client last got an answer. */
export function extendedDeadline({ endMs }: Burst, answeredMs: number): number {
  return Math.min(Math.max(endMs, answeredMs) + ordinaryCall.timeoutMs, endMs + backlogMsMax);
}
