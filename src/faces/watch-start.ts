/**
 * Finds the log index where a watch begins. Without a given index it begins now: after everything decided before the
 * watch was made, and before everything that its client proposes later. The agent's applied index does not tell: an
 * agent that has just started, or lags, is far behind.
 */
import type { Cancel } from "../net/gateway.ts";
import { listenToAbort, stopListeningToAbort } from "../platform/signals.ts";
import type { GroupClient } from "./group-client.ts";
import { retryDelayMs } from "./session/retransmitter.ts";

/** If the client got an answer this recently, the watch begins at the index of that answer. */
const followsMs = 1000;

export class WatchStart {
  readonly #client: GroupClient;
  readonly #waiting = new Set<() => void>();
  readonly #seenAfterMs: number;
  readonly #signal: AbortSignal | undefined;
  /** Cancels the request, or the wait before the next one. */
  #cancel: Cancel | undefined;
  #backOffMs: number = retryDelayMs.backOffMin;
  /** Upper limit for the index of everything that was decided when the watch was made. */
  #indexMax = Number.POSITIVE_INFINITY;
  /** The first index to report; undefined until it is known. */
  index: number | undefined;
  /** The client's `clusterChanges` when `index` was found. The reader may ask for its first item much later. */
  clusterChanges: number;

  /** `ofReader`: something that only the watch's reader holds. Once it is collected, we stop asking: an outage may last for long. */
  constructor(
    client: GroupClient,
    from: number | undefined,
    signal?: AbortSignal,
    ofReader: object = client,
  ) {
    this.#client = client;
    this.#signal = signal;
    this.clusterChanges = client.clusterChanges;
    this.#seenAfterMs = client.clock.nowMs() - followsMs;
    const seen = client.lastSeen.since(this.#seenAfterMs);
    this.index = from ?? (seen === undefined ? undefined : seen + 1);
    if (this.index !== undefined || signal?.aborted === true) return;
    // Hold back this client's commands until we know the index, or the watch would miss them.
    client.session.hold(this);
    listenToAbort(signal, this);
    this.#ask(new WeakRef(ofReader));
  }

  aborted(): void {
    this.#cancel?.();
    this.#end();
  }

  #end(): void {
    stopListeningToAbort(this.#signal, this);
    if (this.#client.closedBecause === undefined) this.#client.session.release(this);
  }

  /** Calls back once `index` is known. */
  find(done: () => void): Cancel {
    this.#waiting.add(done);
    return () => this.#waiting.delete(done);
  }

  #ask(ofReader: WeakRef<object>): void {
    const { gateway, clock, lastSeen } = this.#client;
    this.#cancel = gateway.now((result) => {
      if (this.#signal?.aborted === true) return;
      if (this.#client.closedBecause !== undefined) return this.#end();
      if (result.kind === "lost") {
        if (ofReader.deref() === undefined) return this.#end();
        this.#indexMax = Math.min(this.#indexMax, result.indexMax ?? this.#indexMax);
        const retry = clock.after(this.#backOffMs, () => this.#ask(ofReader));
        this.#cancel = () => retry.clear();
        this.#backOffMs = Math.min(this.#backOffMs * 2, retryDelayMs.backOffMax);
        return;
      }
      // A read that was answered in the meantime may have seen an earlier index.
      const seen = lastSeen.since(this.#seenAfterMs) ?? result.index;
      this.index = Math.min(result.index, seen, this.#indexMax) + 1;
      this.clusterChanges = this.#client.clusterChanges;
      this.#end();
      for (const done of this.#waiting) done();
      this.#waiting.clear();
    });
  }
}
