/** Findings about this machine's clocks. */
import { describe, expect, test, vi } from "vitest";
import { clockFindings, watchClocks } from "./here.ts";
import { issuesIn } from "./test-views.ts";

describe("clocks", () => {
  test("that agree", () => {
    expect(issuesIn(clockFindings({ wallMs: 203, monotonicMs: 201.5 }))).toEqual([]);
  });

  test("are read separately", async () => {
    const watching = watchClocks();
    using _ = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 3_600_000);
    const { wallMs, monotonicMs } = await watching;
    expect([wallMs >= 3_600_000, monotonicMs < 3_600_000]).toEqual([true, true]);
  });

  test.each([
    [{ wallMs: 3201, monotonicMs: 201 }, "warning: the wall clock was moved by 3.00 s during the check"],
    [{ wallMs: -100, monotonicMs: 200 }, "warning: the wall clock was moved by 300 ms during the check"],
    [
      { wallMs: 900, monotonicMs: 900 },
      "warning: a timer was 700 ms late: the machine, or this process, was suspended or overloaded",
    ],
  ])("%j", (watch, expected) => {
    expect(issuesIn(clockFindings(watch))).toEqual([expected]);
  });
});
