import { controllerUnder } from "./signals.ts";
import { Timer } from "./timer.ts";

/** A signal that aborts with `signal`, or after the timeout. Not `AbortSignal.any`: see `controllerUnder`. */
export function endsWithin(signal: AbortSignal, timeoutMs: number): AbortSignal {
  if (signal.aborted) return signal;
  const either = controllerUnder(signal);
  const timer = new Timer(timeoutMs, () => either.abort());
  either.signal.addEventListener("abort", () => timer.clear());
  return either.signal;
}
