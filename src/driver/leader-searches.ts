/**
 * Limits how many groups search for a leader at the same time. With a thousand at once (an agent starts, or is gone), the
 * agents are so busy that messages arrive too late, no election succeeds, and all of them start again. So some groups search
 * while the others wait until these have a leader and are idle. The limit adapts as in TCP (Jacobson, "Congestion Avoidance and
 * Control", 1988): one more after each finished search, half as many when this agent is late. All agents go through their
 * groups in the same order, so most groups start on all members at about the same time.
 */
import type { Hibernation } from "../core/boundary.ts";
import { microsFromMs, never, type AgentId, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { Queue } from "../core/queue.ts";

export interface LeaderSearch {
  readonly group: { readonly leader: AgentId | undefined; readonly hibernation: Hibernation | undefined };
  /** The leader that was lost. */
  readonly lost: AgentId | undefined;
  /** Starts the search. False: it is no longer necessary. */
  readonly begin: () => boolean;
}

interface RunningSearch {
  readonly search: LeaderSearch;
  /** Its hibernation state before the search. */
  readonly before: Hibernation | undefined;
  readonly since: Micros;
  /** When we first saw it with a leader. */
  ledSince: Micros;
}

/** How many searches may run at once at first. The limit never falls below this. */
const runningMaxInitial = 8;
/** A timer that fires more than this late means that the agent is overloaded. */
const latenessMax = microsFromMs(15);
/** How long the agent counts as busy after it was late. */
const busyMicros = microsFromMs(500);
/** A group that has a leader and is still awake after this time is in use. It does not count as searching. */
const inUseMicros = microsFromMs(200);
/** A search without a leader gives up its slot after this time: there may be no quorum. A busy agent allows more time. */
const searchMicrosMax = microsFromMs(limits.searchMsMax);
const searchMicrosMaxIfBusy = 5 * searchMicrosMax;
const checkMicros = microsFromMs(50);

export class LeaderSearches {
  readonly #waiting = new Queue<LeaderSearch>();
  /** Waiting searches that go first, and since when. Those that start in another way before their turn are skipped. */
  readonly #prioritized = new Map<LeaderSearch, Micros>();
  /** Searches of groups that peers use. They need no slot. */
  readonly #inUse = new Set<LeaderSearch>();
  #running: RunningSearch[] = [];
  #runningMax = runningMaxInitial;
  #busyUntil = 0 as Micros;
  #checkAt = never;

  add(search: LeaderSearch, now: Micros): void {
    // An earlier success says little about the load now.
    if (this.#running.length === 0) this.#runningMax = runningMaxInitial;
    this.#waiting.push(search);
    this.update(now);
  }

  /**
   * A peer needs the group: start it before the other waiting ones. If the peer keeps asking, the group is in use there. Then it
   * starts at once, since such groups keep this agent busy and don't free their slots.
   */
  prioritize(search: LeaderSearch, now: Micros): void {
    const since = this.#prioritized.get(search);
    if (since === undefined) this.#prioritized.set(search, now);
    else if (now - since >= searchMicrosMax) this.#inUse.add(search);
  }

  /** When to check the running searches; {@link never} if none waits. */
  get deadline(): Micros {
    return this.#checkAt;
  }

  /** Reports how late the last timer was. */
  wasLate(lateness: number, now: Micros): void {
    if (lateness <= latenessMax) return;
    if (this.#busyUntil <= now) this.#runningMax = Math.max(runningMaxInitial, this.#running.length >> 1);
    this.#busyUntil = (now + busyMicros) as Micros;
  }

  /** Removes finished searches and starts waiting ones. */
  update(now: Micros): void {
    for (const search of this.#inUse) {
      this.#inUse.delete(search);
      search.begin();
    }
    if (this.#running.length > 0) this.#removeFinished(now);
    while (this.#hasWaiting && this.#running.length < this.#runningMax) {
      const search = this.#next();
      const before = search.group.hibernation;
      if (search.begin()) this.#running.push({ search, before, since: now, ledSince: never });
    }
    this.#checkAt = this.#hasWaiting ? ((now + checkMicros) as Micros) : never;
  }

  get #hasWaiting(): boolean {
    return this.#prioritized.size > 0 || this.#waiting.count > 0;
  }

  #next(): LeaderSearch {
    for (const search of this.#prioritized.keys()) {
      this.#prioritized.delete(search);
      return search;
    }
    return this.#waiting.take();
  }

  #removeFinished(now: Micros): void {
    const isBusy = this.#busyUntil > now;
    const before = this.#running.length;
    this.#running = this.#running.filter((one) => !isDone(one, isBusy, now));
    const done = before - this.#running.length;
    if (!isBusy) this.#runningMax = Math.min(this.#runningMax + done, limits.searchingGroupsMax);
  }
}

function isDone(one: RunningSearch, isBusy: boolean, now: Micros): boolean {
  const { leader, hibernation } = one.search.group;
  if (hibernation !== undefined) {
    // If it hibernates as before, it has not yet been told to search.
    if (hibernation !== one.before) return true;
  } else if (leader !== undefined && leader !== one.search.lost) {
    if (one.ledSince === never) one.ledSince = now;
    if (!isBusy && now - one.ledSince >= inUseMicros) return true;
  }
  return now - one.since >= (isBusy ? searchMicrosMaxIfBusy : searchMicrosMax);
}
