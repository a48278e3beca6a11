import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { type MockInstance, onTestFinished, vi } from "vitest";

/** Spies on `setTimeout` of `node:timers/promises` until the test ends, also where it is imported by name. */
export function spyOnSleep(): MockInstance<typeof timers.setTimeout> {
  const sleep = vi.spyOn(timers, "setTimeout");
  syncBuiltinESMExports();
  onTestFinished(() => {
    sleep.mockRestore();
    syncBuiltinESMExports();
  });
  return sleep;
}
