/**
 * All calls that wait for an answer, with one timer for their deadlines. They form a linked list through fields of
 * their own, so adding and removing one allocates nothing.
 */
import { assert } from "../core/assert.ts";
import type { FaceClock, FaceTimer } from "../platform/face-clock.ts";
import { listenToAbort, stopListeningToAbort, type AbortListener } from "../platform/signals.ts";

/** The longest timer we set. Calls without a deadline need it only to keep the process alive. */
const timerMsMax = 60 * 60 * 1000;
/** The longest timer once no call waits. Until it fires, it keeps us in memory, and through `hold` a whole closed group. */
const idleTimerMsMax = 5000;
/** If we notice a deadline later than this, the process has stalled. */
const stallMsMin = 5;
/** Node runs timers before it reads sockets. So after a stall, a call gets as much time again as it is late, but at most this. */
const graceMsMax = 1000;

/**
 * A call that waits. `expire` is called after its deadline has passed and it has left the list, `aborted` when its signal
 * aborts while it waits.
 */
export abstract class Waiter implements AbortListener {
  /** By the clock's `nowMs`. Infinity: no deadline. */
  deadlineMs: number = Number.POSITIVE_INFINITY;
  signal: AbortSignal | undefined = undefined;
  previousWaiter: Waiter | undefined = undefined;
  nextWaiter: Waiter | undefined = undefined;
  waits = false;
  /** Only once, so that calls also time out in a process that is always late. */
  hadGrace = false;

  abstract expire(): void;
  abstract aborted(): void;
}

/**
 * The list of waiting calls. The process stays alive while there are any.
 *
 * Invariant: the timer is set for no later than the earliest deadline.
 */
export class Waiters {
  readonly #clock: FaceClock;
  #first: Waiter | undefined;
  #last: Waiter | undefined;
  #count = 0;
  #timer: FaceTimer | undefined;
  #timerAtMs = Number.POSITIVE_INFINITY;

  readonly #hold: (() => () => void) | undefined;
  #release: (() => void) | undefined;
  readonly #owner: WeakRef<object> | undefined;
  // oxlint-disable-next-line no-unused-private-class-members -- it is only there for the garbage collector
  #kept: object | undefined;

  /**
   * `hold` is called when the first call begins to wait; the function that it returns is called soon after the last one
   * has ended. `owner` stays in memory while a call waits.
   */
  constructor(clock: FaceClock, hold?: () => () => void, owner?: WeakRef<object>) {
    this.#clock = clock;
    this.#hold = hold;
    this.#owner = owner;
  }

  get count(): number {
    return this.#count;
  }

  /** `nowMs` is the current time, which callers have read already. */
  add(waiter: Waiter, nowMs: number): void {
    assert(!waiter.waits, "a waiter waits once at a time");
    waiter.waits = true;
    waiter.previousWaiter = this.#last;
    if (this.#last === undefined) this.#first = waiter;
    else this.#last.nextWaiter = waiter;
    this.#last = waiter;
    this.#count += 1;
    this.#kept ??= this.#owner?.deref();
    listenToAbort(waiter.signal, waiter);
    if (this.#hold !== undefined && this.#release === undefined) this.#release = this.#hold();
    const timerAtMs = Math.min(waiter.deadlineMs, nowMs + timerMsMax);
    if (this.#timer === undefined || timerAtMs < this.#timerAtMs) this.#set(timerAtMs, nowMs);
    else if (this.#count === 1) this.#timer.ref();
  }

  /** All waiting calls, oldest first. */
  toArray(): Waiter[] {
    const waiting: Waiter[] = [];
    for (let waiter = this.#first; waiter !== undefined; waiter = waiter.nextWaiter) waiting.push(waiter);
    return waiting;
  }

  /** Does nothing if it does not wait. */
  remove(waiter: Waiter): void {
    if (!waiter.waits) return;
    waiter.waits = false;
    stopListeningToAbort(waiter.signal, waiter);
    const { previousWaiter, nextWaiter } = waiter;
    if (previousWaiter === undefined) this.#first = nextWaiter;
    else previousWaiter.nextWaiter = nextWaiter;
    if (nextWaiter === undefined) this.#last = previousWaiter;
    else nextWaiter.previousWaiter = previousWaiter;
    waiter.previousWaiter = undefined;
    waiter.nextWaiter = undefined;
    this.#count -= 1;
    if (this.#count > 0) return;
    this.#kept = undefined;
    // Unref the timer instead of clearing it: otherwise each of many sequential calls would set a new one.
    this.#timer?.unref();
    const nowMs = this.#clock.nowMs();
    if (this.#timer !== undefined && this.#timerAtMs > nowMs + idleTimerMsMax)
      this.#set(nowMs + idleTimerMsMax, nowMs);
    if (this.#release !== undefined) this.#clock.idle(() => this.#letGo());
  }

  /** Runs in a later turn of the event loop, so that sequential calls need only one hold. */
  #letGo(): void {
    if (this.#count > 0) return;
    this.#release?.();
    this.#release = undefined;
  }

  #set(atMs: number, nowMs: number): void {
    this.#timer?.clear();
    this.#timerAtMs = atMs;
    this.#timer = this.#clock.after(Math.max(1, Math.ceil(atMs - nowMs)), () => this.#fire());
    if (this.#count > 0) this.#timer.ref();
  }

  #fire(): void {
    this.#timer = undefined;
    this.#timerAtMs = Number.POSITIVE_INFINITY;
    const nowMs = this.#clock.nowMs();
    const due: Waiter[] = [];
    let earliestMs = Number.POSITIVE_INFINITY;
    for (let waiter = this.#first; waiter !== undefined; waiter = waiter.nextWaiter) {
      const lateMs = nowMs - waiter.deadlineMs;
      if (lateMs > stallMsMin && !waiter.hadGrace) {
        waiter.hadGrace = true;
        waiter.deadlineMs = nowMs + Math.min(lateMs, graceMsMax);
      }
      if (waiter.deadlineMs <= nowMs) due.push(waiter);
      else earliestMs = Math.min(earliestMs, waiter.deadlineMs);
    }
    for (const waiter of due) this.remove(waiter);
    if (this.#count > 0) this.#set(Math.min(earliestMs, nowMs + timerMsMax), nowMs);
    for (const waiter of due) waiter.expire();
  }
}
