/**
 * The calls that wait at one group: watchers of keys, and polls for anything else. After a change, one later turn checks them all,
 * in slices of time.
 */
import type { Clock, Scheduler } from "../driver/world.ts";
import type { Cancel } from "../net/gateway.ts";
import { inMs } from "../platform/clock.ts";
import { ChangeWaiters, type ChangesWanted, type WatchedState } from "./change-waiters.ts";
import { timeSlice } from "../driver/time-slice.ts";
import { WatcherBacklog } from "./watcher-backlog.ts";

interface LongPoll {
  /** True once it is answered. `isOver`: whether costly work must wait for the next turn. */
  readonly check: (isOver: () => boolean) => boolean;
  readonly closed: (() => void) | undefined;
}

/** After this long, a watcher without changes gets an empty answer that advances its index. */
const changesToldMs = 1000;

export class LongPolls {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #state: () => WatchedState | undefined;
  readonly #polls = new Set<LongPoll>();
  readonly #watchers = new ChangeWaiters();
  readonly #backlog: WatcherBacklog;
  /** By delay. Each timer checks every poll, so a timer for each poll would multiply the work. */
  readonly #timers = new Map<number, Cancel>();
  readonly #wake = (): void => {
    this.#isScheduled = false;
    this.check();
  };
  #isScheduled = false;
  #isClosed = false;

  /** `state` gives undefined while the group may not be read. */
  constructor(clock: Clock, scheduler: Scheduler, state: () => WatchedState | undefined) {
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#state = state;
    this.#backlog = new WatcherBacklog(clock);
  }

  get isEmpty(): boolean {
    return this.#polls.size === 0 && this.#watchers.count === 0;
  }

  get pausesApplying(): boolean {
    return this.#backlog.pausesApplying;
  }

  /** Runs `check` after each change, from the next turn on, until it returns true. */
  add(check: LongPoll["check"], closed?: () => void): Cancel {
    const poll: LongPoll = { check, closed };
    this.#polls.add(poll);
    this.checkSoon();
    return () => this.#polls.delete(poll);
  }

  watch({ filter, from, done, passed, cancelled }: Omit<ChangesWanted, "dueAt">): Cancel {
    const dueAt = inMs(this.#clock, changesToldMs);
    const cancel = this.#watchers.add({ filter, from, dueAt, done, passed, cancelled });
    this.checkSoon();
    return cancel;
  }

  /** Answers all watchers now, also those without changes. */
  advanceWatchers(): void {
    this.#watchers.makeAllDue();
    this.check();
  }

  /** An entry of this size was applied. */
  applied(byteLength: number): void {
    if (this.isEmpty) return;
    this.#backlog.applied(byteLength);
    this.checkSoon();
  }

  checkSoon(): void {
    if (this.#isScheduled || this.isEmpty) return;
    this.#isScheduled = true;
    this.#scheduler.soon(this.#wake);
  }

  /** Checks again within `ms`, even if nothing changes. It may be sooner: calls with the same delay share a timer. */
  checkWithin(ms: number): void {
    if (this.#timers.has(ms)) return;
    const cancel = this.#scheduler.at(inMs(this.#clock, ms), () => {
      this.#timers.delete(ms);
      this.checkSoon();
    });
    this.#timers.set(ms, cancel);
  }

  check(): void {
    if (this.#isClosed) return;
    const state = this.#watchers.count === 0 ? undefined : this.#state();
    let isLeft =
      state !== undefined && this.#watchers.look(state, this.#clock.monotonic(), timeSlice(this.#clock));
    // The group may be quiet by the time that a watcher is due.
    if (state !== undefined && this.#watchers.hasEarly) this.checkWithin(changesToldMs);
    const slice = timeSlice(this.#clock);
    const isOver = (): boolean => {
      const result = slice();
      isLeft ||= result;
      return result;
    };
    for (const poll of this.#polls) if (poll.check(isOver)) this.#polls.delete(poll);
    if (!isLeft) return this.#backlog.cleared();
    this.#backlog.remains();
    this.checkSoon();
  }

  close(): void {
    this.#isClosed = true;
    for (const poll of this.#polls) poll.closed?.();
    this.#polls.clear();
    this.#watchers.clear();
    for (const cancel of this.#timers.values()) cancel();
  }
}
