import { Timer } from "./timer.ts";

/**
 * A signal that aborts with `signal`, or after the timeout. We use our own timer: on Node 20, a signal of
 * `AbortSignal.timeout` that only `AbortSignal.any` refers to may be garbage collected, and then never aborts.
 */
export function endsWithin(signal: AbortSignal, timeoutMs: number): AbortSignal {
  const late = new AbortController();
  const timer = new Timer(timeoutMs, () => late.abort());
  const either = AbortSignal.any([signal, late.signal]);
  if (either.aborted) timer.clear();
  else either.addEventListener("abort", () => timer.clear(), { once: true });
  return either;
}
