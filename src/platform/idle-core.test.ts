/** Goal: we see an idle core only if there is one. Method: lines of `/proc/loadavg`. */
import { expect, test } from "vitest";
import { showsIdleCore } from "./idle-core.ts";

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
