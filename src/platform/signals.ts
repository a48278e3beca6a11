/**
 * Listens to callers' abort signals. One signal may be given to many calls, and Node warns of a leak if a signal has
 * more than ten listeners. So we add one listener per signal, and pass the event on to all calls.
 */

export interface AbortListener {
  /** Called once, when the signal aborts. Must not throw. */
  aborted(): void;
}

/** The calls that listen to one signal. This object is the signal's only listener. */
class SignalListeners {
  readonly listeners = new Set<AbortListener>();

  handleEvent(): void {
    for (const listener of this.listeners) listener.aborted();
  }
}

const audiences = new WeakMap<AbortSignal, SignalListeners>();

/** Does nothing for a signal that has aborted already: check that first. */
export function listenToAbort(signal: AbortSignal | undefined, listener: AbortListener): void {
  if (signal === undefined) return;
  const audience = audiences.getOrInsertComputed(signal, () => new SignalListeners());
  if (audience.listeners.size === 0) signal.addEventListener("abort", audience);
  audience.listeners.add(listener);
}

/** Every call that listens must end with this. Idempotent. */
export function stopListeningToAbort(signal: AbortSignal | undefined, listener: AbortListener): void {
  if (signal === undefined) return;
  const audience = audiences.get(signal);
  if (audience?.listeners.delete(listener) !== true || audience.listeners.size > 0) return;
  signal.removeEventListener("abort", audience);
}

/**
 * A controller that also aborts with `signal`. Abort it when you are done. Not `AbortSignal.any`: that lets go of
 * `signal` only after a full garbage collection.
 */
export function controllerUnder(signal: AbortSignal | undefined): AbortController {
  const controller = new AbortController();
  const listener = { aborted: () => controller.abort(signal?.reason) };
  controller.signal.addEventListener("abort", () => stopListeningToAbort(signal, listener));
  if (signal?.aborted === true) listener.aborted();
  else listenToAbort(signal, listener);
  return controller;
}
