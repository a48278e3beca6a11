/** Fake timers for tests with real sockets. */
import { expect, onTestFinished, vi } from "vitest";

/** From here on no timer fires unless the test lets time pass. */
export function holdTimers(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
}

/** Like `until`, but needs no timer. */
export async function turns(condition: () => boolean): Promise<void> {
  for (let count = 0; count < 100_000 && !condition(); count++) await new Promise(setImmediate);
  expect(condition()).toBe(true);
}

/**
 * From here on time passes up to ten times as fast. A turn of the event loop counts as 10 ms at most, so a busy machine
 * causes no timeouts.
 */
export function speedUpTimers(): void {
  const nowMs = performance.now();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  // The fake clock begins at 0, but what runs already must not see time go back.
  vi.advanceTimersByTime(Math.ceil(nowMs));
  const ticking = setInterval(() => vi.advanceTimersByTime(10), 1);
  onTestFinished(() => {
    clearInterval(ticking);
    vi.useRealTimers();
  });
}
