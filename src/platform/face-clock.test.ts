import { execFileSync } from "node:child_process";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { compiled } from "../../test/support/compiled.ts";
import { nodeFaceClock, PassedTime } from "./face-clock.ts";

test("ids are drawn although a user's test has replaced `process.hrtime`, as `jest.spyOn` does", () => {
  const { hrtime } = process;
  onTestFinished(() => void Object.assign(process, { hrtime }));
  Object.assign(process, { hrtime: () => [0, 0] });
  expect(nodeFaceClock.nonce()).not.toBe(nodeFaceClock.nonce());
});

describe("time that has passed", () => {
  test("pitfall 11: advances while the machine sleeps, although the monotonic clock stops; rounding adds nothing", () => {
    let [monotonicMs, uptimeMs] = [0, 5_000_000];
    // To ten milliseconds, as Linux tells it.
    const time = new PassedTime(
      () => monotonicMs,
      () => Math.floor(uptimeMs / 10) * 10,
      () => uptimeMs,
    );
    const pass = (ms: number, sleptMs = 0): number => {
      monotonicMs += ms;
      uptimeMs += ms + sleptMs;
      return time.nowMs();
    };
    for (let ms = 7; ms <= 7000; ms += 7) expect(pass(7)).toBe(ms);
    expect(pass(1, 14_000)).toBeCloseTo(21_001, -2);
    const beforeMs = time.nowMs();
    expect(pass(500) - beforeMs).toBe(500);
  });

  test("reads the uptime every 10 ms, so it also counts a sleep that the wall clock hides", () => {
    let [monotonicMs, sleptMs] = [0, 0];
    const uptimeMs = vi.fn<() => number>(() => monotonicMs + sleptMs);
    const time = new PassedTime(
      () => monotonicMs,
      uptimeMs,
      () => Math.floor(monotonicMs),
    );
    for (; monotonicMs < 100; monotonicMs += 0.25) time.nowMs();
    expect(uptimeMs).toHaveBeenCalledTimes(10);
    sleptMs = 5000;
    expect(time.nowMs()).toBe(5100);
  });

  test("keeps pace with the monotonic clock while the machine is awake", async () => {
    const [passedMs, beforeMs] = [nodeFaceClock.passedMs(), nodeFaceClock.nowMs()];
    await new Promise((resolve) => setTimeout(resolve, 20));
    const [tookMs, tookPassedMs] = [nodeFaceClock.nowMs() - beforeMs, nodeFaceClock.passedMs() - passedMs];
    expect(tookPassedMs).toBeGreaterThan(tookMs - 1);
    expect(tookPassedMs).toBeLessThan(tookMs + 1000);
  });

  test("is known in a sandbox of macOS, which forbids reading the uptime", { timeout: 30_000 }, () => {
    const script = `Object.defineProperty(process, "platform", { value: "darwin" });
      require("node:os").uptime = () => { throw new Error("uv_uptime returned EPERM"); };
      import(require("node:url").pathToFileURL(process.argv[1]))
        .then(({ nodeFaceClock }) => process.stdout.write(String(nodeFaceClock.passedMs())));`;
    const file = compiled(new URL("face-clock.ts", import.meta.url));
    expect(Number(execFileSync(process.execPath, ["--eval", script, file]))).toBeGreaterThan(0);
  });
});
