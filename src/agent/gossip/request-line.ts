/**
 * Starts clients' requests in the order of their arrival, for one time slice a turn. Without that, a burst of 2,000 changes delays
 * the heartbeats of the agent's groups until they elect other leaders.
 */
import { limits } from "../../core/limits.ts";
import { timeSlice } from "../../driver/time-slice.ts";
import type { Clock, Scheduler } from "../../driver/world.ts";
import type { Cancel } from "../../net/gateway.ts";
import type { GossipHost } from "./gossip-host.ts";

/** Beyond this many bytes, the oldest requests start at once, because their connections go on reading. */
const waitingBytesMax = limits.inFlightBytesMax;
/** The same beyond this many requests. They count towards their connection's limit, which would refuse the end of a burst. */
const waitingMax = limits.clientRequestsMax / 2;

export class RequestLine {
  readonly #host: GossipHost;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  /** The start of each waiting request, and its size. */
  readonly #waiting = new Map<() => void, number>();
  #waitingBytes = 0;
  /** Undefined until this turn's first request. */
  #isSliceOver: (() => boolean) | undefined;

  constructor(host: GossipHost, clock: Clock, scheduler: Scheduler) {
    this.#host = host;
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /** A cancel makes a waiting change at once, except after a standstill: programs send their last changes and close. */
  add(byteLength: number, isChange: boolean, begin: () => Cancel): Cancel {
    if (this.#waiting.size === 0 && this.#mayStart()) return begin();
    let cancel = (): void => this.#remove(start);
    const start = (): void => {
      this.#remove(start);
      cancel = begin();
    };
    this.#waiting.set(start, byteLength);
    this.#waitingBytes += byteLength;
    if (!this.#host.isCatchingUp)
      this.#startWhile(() => this.#waitingBytes > waitingBytesMax || this.#waiting.size > waitingMax);
    return () => {
      if (isChange && !this.#host.isCatchingUp) this.#startWhile(() => this.#waiting.has(start));
      cancel();
    };
  }

  startAll(): void {
    this.#startWhile(() => true);
  }

  readonly #goOn = (): void => this.#startWhile(() => this.#mayStart());

  #startWhile(condition: () => boolean): void {
    for (const start of this.#waiting.keys()) {
      if (!condition()) return;
      start();
    }
  }

  /** If not, the line goes on as soon as it may. */
  #mayStart(): boolean {
    // A client may have moved to another agent meanwhile. A change that it left here would replace its later ones.
    if (this.#host.isCatchingUp) {
      this.#host.hold(this.#goOn);
      return false;
    }
    if (this.#isSliceOver === undefined) {
      this.#isSliceOver = timeSlice(this.#clock);
      this.#scheduler.soon(() => {
        this.#isSliceOver = undefined;
        this.#goOn();
      });
    }
    return !this.#isSliceOver();
  }

  #remove(start: () => void): void {
    this.#waitingBytes -= this.#waiting.get(start) ?? 0;
    this.#waiting.delete(start);
  }
}
