/** Findings about this machine: Node's version, and clocks. */
import { describe, expect, test, vi } from "vitest";
import { clockFindings, programFindings, watchClocks } from "./here.ts";
import { issuesIn } from "./test-views.ts";

describe("Node", () => {
  test.each(["20.19.0", "20.20.2", "22.2.0", "23.0.0", "30.0.0"])("%s is supported", (version) => {
    expect(issuesIn(programFindings(version))).toEqual([]);
  });

  test.each(["18.20.0", "20.18.9", "21.7.3", "22.1.0"])("%s is not supported", (version) => {
    expect(issuesIn(programFindings(version))[0]).toContain(
      "it needs Node 20.19 or newer, except 21, 22.0 and 22.1",
    );
  });
});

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
