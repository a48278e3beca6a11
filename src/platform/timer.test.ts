/** Goal: a timer takes as long as requested, for any delay. Method: fake timers with the same range as Node's. */
import { getEventListeners } from "node:events";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { endsWithin } from "./ends-within.ts";
import { nodeFaceClock } from "./face-clock.ts";

const dayMs = 24 * 60 * 60 * 1000;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each<[string, (delayMs: number, task: () => void) => void]>([
  ["a call", (delayMs, task) => void nodeFaceClock.after(delayMs, task)],
  [
    "a backup",
    (delayMs, task) => endsWithin(new AbortController().signal, delayMs).addEventListener("abort", task),
  ],
])("%s with a timeout of sixty days times out only then", (_, begin) => {
  const task = vi.fn<() => void>();
  begin(60 * dayMs, task);
  vi.advanceTimersByTime(59 * dayMs);
  expect(task).not.toHaveBeenCalled();
  vi.advanceTimersByTime(dayMs);
  expect(task).toHaveBeenCalledOnce();
});

test("signals with a timeout share one listener, and leave none behind", () => {
  const { signal } = new AbortController();
  for (const timeoutMs of [1, 2]) endsWithin(signal, timeoutMs);
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  vi.advanceTimersByTime(2);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});
