/** The clock of the user-facing API, for timeouts and retries. Tests can replace it; the consensus cores have their own. */
import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import { freshId } from "./fresh-id.ts";
import { Timer } from "./timer.ts";

/** A pending timer. Referenced ones keep the process alive. */
export interface FaceTimer {
  ref(): void;
  unref(): void;
  clear(): void;
}

export interface FaceClock {
  /** Monotonic time in milliseconds. On some systems it stops while the machine sleeps, like timers. */
  nowMs(): number;
  /** Monotonic time that continues while the machine sleeps, for durations that other agents measure as well. May cost a system call. */
  passedMs(): number;
  /** Runs `task` once, after `delayMs` or a little later. Starts unreferenced. */
  after(delayMs: number, task: () => void): FaceTimer;
  /** Runs `task` after the caller's code and its promise callbacks, so that all calls of one tick can be batched. */
  soon(task: () => void): void;
  /** Runs `task` in a later turn of the event loop. Keeps the process alive until then. */
  idle(task: () => void): void;
  /** A number in [0, 1), for jitter. */
  random(): number;
  /** A unique id: 80 random bits as hexadecimal digits. Costs a few system calls. */
  unique(): string;
  /** A positive integer that no other process draws. Clients with the same nonce would share a session, and its answers. */
  nonce(): number;
}

/**
 * Monotonic time that includes sleep. Linux stops its monotonic clock while the machine sleeps, and Node offers no other
 * that can't be set. But the system's uptime continues, so we add the difference. On systems whose uptime has only whole
 * seconds, the monotonic clock continues during sleep anyway.
 *
 * On Linux, reading the uptime takes three system calls. A sleep also moves the wall clock, which is cheap. So we read the uptime
 * less often while the wall clock keeps pace with the monotonic one.
 */
export class PassedTime {
  readonly #monotonicMs: () => number;
  readonly #uptimeMs: () => number;
  readonly #wallMs: () => number;
  /** Uptime minus monotonic clock at the last check. */
  #aheadMs: number;
  #updatedAtMs: number;
  #updatedAtWallMs: number;
  #nextCheckMs = 0;
  #sleptMs = 0;

  constructor(monotonicMs: () => number, uptimeMs: () => number, wallMs: () => number) {
    this.#wallMs = wallMs;
    this.#updatedAtWallMs = wallMs();
    this.#monotonicMs = monotonicMs;
    this.#uptimeMs = uptimeMs;
    this.#aheadMs = uptimeMs() - monotonicMs();
    this.#updatedAtMs = monotonicMs();
  }

  nowMs(): number {
    const nowMs = this.#monotonicMs();
    if (nowMs >= this.#nextCheckMs) this.#check(nowMs);
    return nowMs + this.#sleptMs;
  }

  #check(nowMs: number): void {
    this.#nextCheckMs = nowMs + updateMsMin;
    const sinceMs = nowMs - this.#updatedAtMs;
    // Before the uptime, so that a sleep between the two shows in both.
    const wallMs = this.#wallMs();
    const hasWallJumped = Math.abs(wallMs - this.#updatedAtWallMs - sinceMs) > wallStepMs;
    if (sinceMs < updateMsMax && !hasWallJumped) return;
    this.#updatedAtWallMs = wallMs;
    const aheadMs = this.#uptimeMs() - this.#monotonicMs();
    const sleptMs = aheadMs - this.#aheadMs;
    if (sleptMs > uptimeStepMs) this.#sleptMs += sleptMs;
    this.#aheadMs = aheadMs;
    this.#updatedAtMs = nowMs;
  }
}

/** Bounds for the time between two reads of the uptime. */
const updateMsMin = 1;
const updateMsMax = 10;
/** The wall clock counts whole milliseconds. */
const wallStepMs = 1;
/** A smaller difference may be a rounding error of the uptime. */
const uptimeStepMs = process.platform === "linux" ? 50 : 1100;

/** On macOS the monotonic clock counts sleep, and `uptime` throws in the sandboxes of coding agents. */
const passedTime =
  process.platform === "darwin"
    ? undefined
    : new PassedTime(
        () => performance.now(),
        () => uptime() * 1000,
        () => Date.now(),
      );

export const nodeFaceClock: FaceClock = {
  nowMs: () => performance.now(),
  passedMs: () => passedTime?.nowMs() ?? performance.now(),
  after: (delayMs, task) => new Timer(delayMs, task),
  // If it is queued from a promise callback, it runs after all of them, so a hundred callers that wake up together form one
  // batch.
  soon: (task) => {
    process.nextTick(task);
  },
  idle: (task) => {
    setImmediate(task);
  },
  random: () => Math.random(),
  unique: freshId,
  nonce: () => 1 + Number.parseInt(freshId().slice(0, 13), 16),
};
