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

/** What a renewal does not change. */
type Place = Pick<AreaRequest, "turn" | "holder">;

export class AreaLine {
  readonly #requests: readonly AreaRequest[];
  /** Empty if none waits. */
  readonly #byTurn = new Map<number, AreaRequest>();
  /** By the turn of each waiting request: the held requests that block it, and the earlier ones that it queues behind. */
  readonly #blockers = new Map<number, Place[]>();
  /** Holder → those that it waits for. */
  readonly #waitsFor = new Map<string, Set<string>>();
  /** By the turn of each waiting request: all that it conflicts with, sorted by turn. */
  readonly #conflicts = new Map<number, readonly AreaRequest[]>();

  /**
   * `requests` must be sorted by turn. `before`: an earlier line of the same state. A request's areas never change, so we compare only
   * those that are new since then.
   */
  constructor(requests: readonly AreaRequest[], before?: AreaLine) {
    this.#requests = requests;
    const waiting = requests.filter(({ token }) => token === 0);
    if (waiting.length === 0) return;
    const byTurn = this.#byTurn;
    for (const request of requests) byTurn.set(request.turn, request);
    const added = requests.filter(({ turn }) => before === undefined || !before.#byTurn.has(turn));
    const rivalsOf = ({ turn }: Place): readonly AreaRequest[] => this.#conflicts.get(turn)!;
    for (const request of waiting) {
      const known = before && before.#conflicts.get(request.turn);
      this.#conflicts.set(request.turn, [
        ...(known ?? []).flatMap(({ turn }) => byTurn.get(turn) ?? []),
        ...(known ? added : requests).filter((other) => conflict(request, other)),
      ]);
      this.#blockers.set(request.turn, []);
      for (const other of rivalsOf(request)) if (other.token > 0) this.#add(request, other);
    }
    for (const request of waiting) {
      const behind = this.#behind(request.holder);
      for (const other of rivalsOf(request)) {
        const isEarlier = other.token === 0 && other.turn < request.turn;
        // Don't queue behind a request that waits for us: that would be a deadlock.
        if (isEarlier && !behind.has(other.holder)) this.#add(request, other);
      }
    }
  }

  /** Whether these are its requests, apart from renewals. */
  isOf(requests: readonly AreaRequest[]): boolean {
    const own = this.#requests;
    return (
      requests.length === own.length &&
      requests.every(({ turn, token }, at) => turn === own[at]!.turn && token === own[at]!.token)
    );
  }

  blockersOf({ turn }: Place): readonly Place[] {
    return this.#blockers.get(turn) ?? [];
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

  #add(request: AreaRequest, blocker: AreaRequest): void {
    this.#blockers.get(request.turn)!.push(blocker);
    this.#waitsFor.set(
      request.holder,
      (this.#waitsFor.get(request.holder) ?? new Set<string>()).add(blocker.holder),
    );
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
