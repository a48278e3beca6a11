/** Keeps a model's place in line between its tool calls, each of which has to end within seconds. */
import type { Lease } from "../faces/leases/held-lease.ts";
import type { ToolContext } from "./tool.ts";

/** A model that does not ask again within this time loses its place. */
const keptMs = 60_000;

interface PendingGrant<Held> {
  readonly granted: Promise<Held>;
  readonly leave: () => void;
  /** The calls that wait now. Only the last one may give up the place. */
  calls: number;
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
    place.calls += 1;
    let giveUp!: () => void;
    const late = new Promise<undefined>((resolve) => (giveUp = () => resolve(undefined)));
    // Cleaned up by hand, not with an abort signal: an abort would create two errors, each with a stack trace.
    cancelled.addEventListener("abort", giveUp);
    const timer = setTimeout(giveUp, waitMs);
    try {
      const held = await Promise.race([place.granted, late]);
      if (held !== undefined) this.#remove(key, place);
      else if (place.calls === 1 && cancelled.aborted) place.leave();
      else if (place.calls === 1) place.timer = setTimeout(place.leave, keptMs).unref();
      if (held?.remainingMs !== 0) return held;
    } catch (error) {
      this.#remove(key, place);
      throw error;
    } finally {
      place.calls -= 1;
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
    // The next call, if any, gets the error.
    granted.catch(() => {});
    const leave = (): void => {
      clearTimeout(place.timer);
      if (!this.#remove(key, place)) return;
      left.abort();
      granted.then(async (held) => held.release()).catch(() => {});
    };
    const place: PendingGrant<Held> = { granted, leave, calls: 0 };
    this.#places.set(key, place);
    return place;
  }
}
