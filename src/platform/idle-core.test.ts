/** Goal: we see an idle core only if there is one. Method: lines of `/proc/loadavg`. */
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";
import { hasIdleCore, showsIdleCore } from "./idle-core.ts";

test.each([
  ["3.66 4.04 3.81 1/212 20357\n", 2, true],
  ["0.00 0.00 0.00 2/212 20357\n", 2, false],
  ["0.00 0.00 0.00 1/212 20357\n", 1, false],
  ["0.00 0.00 0.00 15/2120 20357\n", 16, true],
  ["0.00 0.00 0.00 15/2120 20357\n", 4, false],
  ["0.00 0.00 0.00 0/0 0\n", 8, false],
  ["", 8, false],
])("%j with %i cores shows an idle one: %s", (loadavg, cores, isIdle) => {
  expect(showsIdleCore(loadavg, cores)).toBe(isIdle);
});

test.runIf(process.platform === "linux")(
  "the cores are counted again after a second, because a CPU limit can change",
  () => {
    const count = vi.spyOn(os, "availableParallelism");
    // Long after any count by other tests of this process.
    const startMs = Date.now();
    using now = vi.spyOn(performance, "now");
    syncBuiltinESMExports();
    onTestFinished(() => {
      count.mockRestore();
      syncBuiltinESMExports();
    });
    const counts = [0, 999, 1000].map((ms) => {
      now.mockReturnValue(startMs + ms);
      hasIdleCore();
      return count.mock.calls.length;
    });
    expect(counts).toEqual([1, 1, 2]);
  },
);
