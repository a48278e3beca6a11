/** A group's users in this process, and the sessions whose answers each of them gets. */
import type { Refusal } from "../core/boundary.ts";
import type { ProgressState } from "../core/decision.ts";
import type { QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Scheduler } from "../driver/world.ts";
import { type ClientId, clientIds } from "../state/access.ts";

/** A user of the group in this process. */
export interface Subscriber {
  /** The user's identity, for access control. Default: the agent itself. */
  readonly client?: ClientId;
  answered(session: number, sequence: number, answer: Uint8Array): void;
  refused(session: number, sequence: number, refusal: Refusal): void;
  /** The progress of a tracked command. Also called if another proposer in this session tracks it. */
  progressed(session: number, sequence: number, state: ProgressState): void;
  /** Unanswered commands may be lost: there is a new leader, the link to it is back, or a snapshot was restored. */
  interrupted(): void;
  /** Role, term, leader or members changed. */
  statusChanged(): void;
  /** The last call: the group is no longer hosted here. */
  closed(error?: QuorateError): void;
}

export function clientOf(subscriber: Subscriber): ClientId {
  return subscriber.client ?? clientIds.agent;
}

/** Telling a thousand clients at once that we are a candidate would take longer than the election timeout. */
const toldPerTurnMax = 64;

export class Subscribers {
  readonly #routesOf = new Map<Subscriber, Set<number>>();
  /** Route → who proposed on it, oldest first; see `routeOf`. */
  readonly #onRoute = new Map<number, Subscriber[]>();
  /** Those that have not heard of the last change of status. */
  readonly #untold = new Set<Subscriber>();
  readonly #scheduler: Scheduler;
  readonly #unused: (route: number) => void;
  #isTellingSoon = false;

  /** `unused` is called when a route has lost its last subscriber. */
  constructor(scheduler: Scheduler, unused: (route: number) => void) {
    this.#scheduler = scheduler;
    this.#unused = unused;
  }

  add(subscriber: Subscriber): void {
    this.#routesOf.set(subscriber, new Set());
  }

  has(subscriber: Subscriber): boolean {
    return this.#routesOf.has(subscriber);
  }

  all(): Iterable<Subscriber> {
    return this.#routesOf.keys();
  }

  /** Tells some now, and the others in later turns. Those hear only once of several changes. */
  statusChanged(): void {
    for (const subscriber of this.all()) this.#untold.add(subscriber);
    this.#tellSome();
  }

  #tellSome(): void {
    let count = 0;
    for (const subscriber of this.#untold) {
      if (++count > toldPerTurnMax) return this.#tellMoreSoon();
      this.#untold.delete(subscriber);
      if (this.has(subscriber)) subscriber.statusChanged();
    }
  }

  #tellMoreSoon(): void {
    if (this.#isTellingSoon) return;
    this.#isTellingSoon = true;
    this.#scheduler.soon(() => {
      this.#isTellingSoon = false;
      this.#tellSome();
    });
  }

  on(route: number): readonly Subscriber[] | undefined {
    return this.#onRoute.get(route);
  }

  /** Sends the route's answers to this subscriber, too. At the limit, forgets the oldest route. */
  route(route: number, subscriber: Subscriber): void {
    const known = this.#onRoute.get(route);
    if (known === undefined) {
      const [oldest] = this.#onRoute.keys();
      if (oldest !== undefined && this.#onRoute.size >= limits.sessionRoutesMax) this.forget(oldest);
      this.#onRoute.set(route, [subscriber]);
    } else if (known.includes(subscriber)) return;
    else known.push(subscriber);
    this.#routesOf.get(subscriber)?.add(route);
  }

  forget(route: number): void {
    for (const subscriber of this.#onRoute.get(route) ?? []) this.#routesOf.get(subscriber)?.delete(route);
    this.#onRoute.delete(route);
    this.#unused(route);
  }

  delete(subscriber: Subscriber): void {
    for (const route of this.#routesOf.get(subscriber) ?? []) {
      const left = (this.#onRoute.get(route) ?? []).filter((other) => other !== subscriber);
      if (left.length === 0) this.forget(route);
      else this.#onRoute.set(route, left);
    }
    this.#routesOf.delete(subscriber);
  }

  /** Removes all, then tells them. */
  close(error: QuorateError | undefined): void {
    const all = [...this.all()];
    this.#routesOf.clear();
    this.#onRoute.clear();
    for (const subscriber of all) subscriber.closed(error);
  }
}
