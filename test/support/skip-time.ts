import { onTestFinished, vi } from "vitest";

/**
 * For tests in which a long time has to pass without any event: sets `performance.now()` ahead by each of `stepsMs`, a
 * quarter of a second apart, until the test ends. A step that comes before the wait has begun only makes the test longer.
 */
export function skipTime(...stepsMs: number[]): void {
  const now = performance.now.bind(performance);
  let aheadMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + aheadMs);
  const stepping = setInterval(() => (aheadMs += stepsMs.shift() ?? 0), 250);
  onTestFinished(() => {
    clearInterval(stepping);
    clock.mockRestore();
  });
}
