/** Who waits for whom among the requests for areas (S41, S42). */
import { anyOverlap } from "./area-names.ts";

/** A request for areas, held or waiting. */
export interface AreaRequest {
  /** Index of the command that made it: its place in line. */
  readonly turn: number;
  /** Chosen by the client. Identifies repeats. */
  readonly claim: string;
  readonly holder: string;
  readonly areas: readonly string[];
  readonly shared: boolean;
  readonly intent: string;
  /** 0 while it waits. */
  readonly token: number;
  /** When it was granted, or began to wait, in logged time. */
  readonly since: number;
  /** When it was last refreshed, and when it expires, by `TableClock.now`. */
  readonly heard: number;
  readonly until: number;
  /** It waits, but nobody would hear of a grant. If its turn comes before it asks again, it is removed. */
  readonly away?: true;
}

function conflict(one: AreaRequest, other: AreaRequest): boolean {
  if (one.holder === other.holder || (one.shared && other.shared)) return false;
  return anyOverlap(one.areas, other.areas);
}

/**
 * A cache: its answers depend only on the requests of the last `update`. Sixty waiters for a folder with a thousand held files make
 * 60,000 conflicts, so an update touches only those of new and ended requests.
 */
export class AreaLine {
  #requests: readonly AreaRequest[] = [];
  /** Empty if none waits. */
  #byTurn = new Map<number, AreaRequest>();
  /** By the turn of each waiting request: the turns of all that it conflicts with. */
  #conflicts = new Map<number, Set<number>>();
  /** By the turn of each waiting request: the earlier ones that it queues behind. */
  #ahead = new Map<number, readonly AreaRequest[]>();
  /** Holder → those that it waits for. Only holders that wait themselves, since no other can be part of a cycle. */
  #waitsFor = new Map<string, Set<string>>();

  /** `requests` must be sorted by turn. */
  update(requests: readonly AreaRequest[]): void {
    const waiting = requests.filter(({ token }) => token === 0);
    // Most commands only renew a request.
    if (waiting.length + this.#conflicts.size === 0 || this.#isOf(requests)) return;
    this.#findConflicts(waiting.length === 0 ? [] : requests, waiting);
    this.#waitsFor = new Map(waiting.map(({ holder }) => [holder, new Set()]));
    this.#ahead = new Map();
    const heldByWaiters = requests.filter(({ token, holder }) => token > 0 && this.#waitsFor.has(holder));
    for (const request of waiting) this.#waitFor(request, this.#rivalsOf(request, heldByWaiters));
    for (const request of waiting) {
      const behind = this.#behind(request.holder);
      // Don't queue behind a request that waits for us: that would be a deadlock.
      const ahead = this.#rivalsOf(request, waiting).filter(
        (other) => other.turn < request.turn && !behind.has(other.holder),
      );
      this.#ahead.set(request.turn, ahead);
      this.#waitFor(request, ahead);
    }
  }

  isBlocked({ turn }: AreaRequest): boolean {
    if (this.#ahead.get(turn)?.[0] !== undefined) return true;
    for (const rival of this.#conflicts.get(turn) ?? []) if (this.#byTurn.get(rival)!.token > 0) return true;
    return false;
  }

  /** The held requests that block it, then the earlier ones that it queues behind. Their times may be out of date. */
  blockersOf(request: AreaRequest): readonly AreaRequest[] {
    const ahead = this.#ahead.get(request.turn);
    if (ahead === undefined) return [];
    return [...this.#rivalsOf(request, this.#requests).filter(({ token }) => token > 0), ...ahead];
  }

  /** A cycle in the wait-for graph, from this request's holder back to it. Only held areas can cause one. */
  circleOf(request: AreaRequest): readonly string[] | undefined {
    const behind = this.#behind(request.holder);
    for (const { holder } of this.blockersOf(request)) {
      const path = behind.has(holder) ? this.#path(holder, request.holder) : undefined;
      if (path !== undefined) return [request.holder, ...path];
    }
    return undefined;
  }

  /** Whether these are its requests, apart from renewals. */
  #isOf(requests: readonly AreaRequest[]): boolean {
    const own = this.#requests;
    return (
      requests.length === own.length &&
      requests.every(({ turn, token }, at) => turn === own[at]!.turn && token === own[at]!.token)
    );
  }

  /** A request's areas never change, so we compare each pair once. */
  #findConflicts(requests: readonly AreaRequest[], waiting: readonly AreaRequest[]): void {
    const byTurn = new Map<number, AreaRequest>();
    for (const request of requests) byTurn.set(request.turn, request);
    const added = requests.filter(({ turn }) => !this.#byTurn.has(turn));
    const ended = this.#requests.filter(({ turn }) => !byTurn.has(turn));
    const conflicts = new Map<number, Set<number>>();
    for (const request of waiting) {
      const known = this.#conflicts.get(request.turn);
      const rivals = known ?? new Set();
      for (const { turn } of known ? ended : []) rivals.delete(turn);
      for (const other of known ? added : requests) if (conflict(request, other)) rivals.add(other.turn);
      conflicts.set(request.turn, rivals);
    }
    [this.#requests, this.#byTurn, this.#conflicts] = [requests, byTurn, conflicts];
  }

  #rivalsOf({ turn }: AreaRequest, among: readonly AreaRequest[]): AreaRequest[] {
    const rivals = this.#conflicts.get(turn)!;
    return among.filter((other) => rivals.has(other.turn));
  }

  #waitFor(request: AreaRequest, blockers: readonly AreaRequest[]): void {
    const holders = this.#waitsFor.get(request.holder)!;
    for (const { holder } of blockers) holders.add(holder);
  }

  /** The holder, and all that wait for it, directly or through others. */
  #behind(holder: string): ReadonlySet<string> {
    const found = new Set([holder]);
    for (const ahead of found)
      for (const [waiter, blockers] of this.#waitsFor) if (blockers.has(ahead)) found.add(waiter);
    return found;
  }

  /** Searches breadth first: a map is iterated in the order of insertion, new items included. */
  #path(from: string, to: string): readonly string[] | undefined {
    const cameFrom = new Map<string, string | undefined>([[from, undefined]]);
    for (const holder of cameFrom.keys()) {
      for (const next of this.#waitsFor.get(holder) ?? [])
        if (!cameFrom.has(next)) cameFrom.set(next, holder);
      if (!cameFrom.has(to)) continue;
      const path: string[] = [];
      for (let at: string | undefined = to; at !== undefined; at = cameFrom.get(at)) path.unshift(at);
      return path;
    }
    return undefined;
  }
}
