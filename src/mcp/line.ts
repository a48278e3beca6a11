/** Keeps a model's place in line between its tool calls, each of which has to end within seconds. */
import type { Lease } from "../faces/leases/held-lease.ts";
import type { ToolContext } from "./tool.ts";

/** A model that does not ask again within this time loses its place. */
const keptMs = 60_000;

interface PendingGrant<Held> {
  readonly granted: Promise<Held>;
  readonly leave: () => void;
  /** Wakes the calls that wait now. Only the last one may give up the place. */
  readonly calls: Set<() => void>;
  isSettled: boolean;
  timer?: NodeJS.Timeout;
}

export class Line<Held extends Lease> {
  readonly #places = new Map<string, PendingGrant<Held>>();

  has(key: string): boolean {
    return this.#places.has(key);
  }

  /** Resolves to undefined if it is not granted within `waitMs`, or before the call is cancelled. The next call with the same key keeps waiting. */
  async wait(
    key: string,
    acquire: (signal: AbortSignal) => Promise<Held>,
    { waitMs, cancelled }: Pick<ToolContext, "waitMs" | "cancelled">,
  ): Promise<Held | undefined> {
    cancelled.throwIfAborted();
    const place = this.#places.get(key) ?? this.#join(key, acquire);
    clearTimeout(place.timer);
    // No `Promise.race` with the grant: that promise would keep something of every call.
    const { promise: outcome, resolve: end } = Promise.withResolvers<Held | undefined>();
    const giveUp = (): void => end(undefined);
    const wake = (): void => end(place.granted);
    place.calls.add(wake);
    if (place.isSettled) wake();
    // Cleaned up by hand, not with an abort signal: an abort would create two errors, each with a stack trace.
    cancelled.addEventListener("abort", giveUp);
    const timer = setTimeout(giveUp, waitMs);
    try {
      const held = await outcome;
      if (held !== undefined) this.#remove(key, place);
      else if (place.calls.size === 1 && cancelled.aborted) place.leave();
      else if (place.calls.size === 1) place.timer = setTimeout(place.leave, keptMs).unref();
      if (held?.remainingMs !== 0) return held;
    } catch (error) {
      this.#remove(key, place);
      throw error;
    } finally {
      place.calls.delete(wake);
      clearTimeout(timer);
      cancelled.removeEventListener("abort", giveUp);
    }
    // It was granted between two calls, and has expired since: another session may have it now.
    return this.wait(key, acquire, { waitMs, cancelled });
  }

  /** Leaves each line whose key matches. */
  leave(isMeant: (key: string) => boolean): void {
    for (const [key, place] of this.#places) if (isMeant(key)) place.leave();
  }

  /** False if the place was removed before: its lease may be in use, and the key may have a new place. */
  #remove(key: string, place: PendingGrant<Held>): boolean {
    return this.#places.get(key) === place && this.#places.delete(key);
  }

  #join(key: string, acquire: (signal: AbortSignal) => Promise<Held>): PendingGrant<Held> {
    const left = new AbortController();
    const granted = acquire(left.signal);
    const settle = (): void => {
      place.isSettled = true;
      for (const wake of place.calls) wake();
    };
    // The next call, if any, gets the error.
    granted.then(settle, settle);
    const leave = (): void => {
      clearTimeout(place.timer);
      if (!this.#remove(key, place)) return;
      left.abort();
      granted.then(async (held) => held.release()).catch(() => {});
    };
    const place: PendingGrant<Held> = { granted, leave, calls: new Set(), isSettled: false };
    this.#places.set(key, place);
    return place;
  }
}
