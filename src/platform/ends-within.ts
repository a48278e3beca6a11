import { controllerUnder } from "./signals.ts";
import { Timer } from "./timer.ts";

/**
 * A signal that aborts with `signal`, or after the timeout. Not `AbortSignal.any` with `AbortSignal.timeout`: on Node 20, the first
 * keeps memory for as long as `signal` lives, and the second may be garbage collected before it aborts.
 */
export function endsWithin(signal: AbortSignal, timeoutMs: number): AbortSignal {
  if (signal.aborted) return signal;
  const either = controllerUnder(signal);
  const timer = new Timer(timeoutMs, () => either.abort());
  either.signal.addEventListener("abort", () => timer.clear());
  return either.signal;
}
