/**
 * One client's requests in flight. While the client does not read its answers, its read-only requests are deferred, since they
 * are smaller than their answers. They restart once there is room.
 */
import { NumberTable } from "../../core/number-table.ts";
import type { Cancel } from "../../net/gateway.ts";

/**
 * Passes a request to its group, and returns a cancel function if there is one. `answer` calls `send`, unless the request was
 * cancelled or deferred.
 */
export type Begin = (answer: (send: () => void) => void) => Cancel | undefined;

interface Request {
  readonly number: number;
  readonly begin: Begin;
  readonly mayWait: boolean;
  /** A query is never a long poll, although it can be cancelled like one. */
  readonly isQuery: boolean;
  /** Identifies the latest attempt; 0 while deferred, and once answered. Answers to other attempts are dropped. */
  attempt: number;
  takeBack: Cancel | undefined;
}

/** How many deferred queries run at a time: all at once, they would overfill the send buffer again. */
const resumedMax = 16;

export class PendingRequests {
  readonly #isBehind: () => boolean;
  readonly #requests = new NumberTable<Request>();
  /** The requests that are deferred until the client has read more, in order of their numbers. */
  readonly #held = new Map<number, Request>();
  /** Deferred queries that have restarted and have no answer yet. */
  readonly #resumed = new Set<Request>();
  #attempts = 0;

  /** `isBehind`: the client has so many unread bytes that another answer would only wait, too. */
  constructor(isBehind: () => boolean) {
    this.#isBehind = isBehind;
  }

  get count(): number {
    return this.#requests.count;
  }

  has(number: number): boolean {
    return this.#requests.has(number);
  }

  /** `mayWait`: the request is read-only, so it can be deferred and restarted. */
  ask(number: number, mayWait: boolean, begin: Begin, isQuery = false): void {
    const request: Request = { number, begin, mayWait, isQuery, attempt: 0, takeBack: undefined };
    this.#requests.add(number, request);
    if (mayWait && (this.#held.size > 0 || this.#isBehind())) this.#held.set(number, request);
    else this.#start(request);
  }

  /** The client has cancelled it. */
  cancel(number: number): void {
    const request = this.#requests.get(number);
    if (request === undefined) return;
    suspend(request);
    this.#forget(request);
    this.resume();
  }

  /** Restarts deferred requests, a few at a time. */
  resume(): void {
    for (const [number, request] of this.#held) {
      if (this.#isBehind() || this.#resumed.size >= resumedMax) return;
      this.#held.delete(number);
      this.#start(request);
      // Don't count what may be a long poll: it defers itself if needed. Nor a request that is already answered.
      const mayBeLongPoll = request.takeBack !== undefined && !request.isQuery;
      if (!mayBeLongPoll && request.attempt > 0) this.#resumed.add(request);
    }
  }

  /** Cancels all requests. */
  clear(): void {
    for (const request of this.#requests.toArray()) suspend(request);
    this.#requests.clear();
    this.#held.clear();
    this.#resumed.clear();
  }

  #start(request: Request): void {
    this.#attempts += 1;
    const attempt = this.#attempts;
    request.attempt = attempt;
    request.takeBack = request.begin((send) => {
      if (request.attempt !== attempt) return;
      if (request.mayWait && this.#isBehind()) {
        this.#holdBack();
        return;
      }
      request.attempt = 0;
      this.#forget(request);
      send();
    });
  }

  #forget(request: Request): void {
    this.#requests.delete(request.number);
    this.#held.delete(request.number);
    this.#resumed.delete(request);
  }

  /** Defers all read-only requests in flight until the client has room. */
  #holdBack(): void {
    this.#resumed.clear();
    const before = [...this.#held];
    this.#held.clear();
    for (const request of this.#requests.toArray()) {
      if (!request.mayWait || request.attempt === 0) continue;
      suspend(request);
      this.#held.set(request.number, request);
    }
    for (const [number, request] of before) this.#held.set(number, request);
  }
}

function suspend(request: Request): void {
  request.attempt = 0;
  request.takeBack?.();
  request.takeBack = undefined;
}
