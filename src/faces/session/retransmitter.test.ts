import { describe, expect, test } from "vitest";
import { Retransmitter, retryDelayMs } from "./retransmitter.ts";
import { FakeClock } from "../test-clock.ts";

describe("the retransmitter", () => {
  test("rewinds once, to the lowest requested sequence, and its delay grows", () => {
    const clock = new FakeClock();
    const repeated: [number, number][] = [];
    const repeats = new Retransmitter(
      clock,
      (from) => repeated.push([from, clock.nowMs()]),
      () => true,
    );
    for (let round = 0; round < 8; round++) {
      repeats.rewind(9, "refused");
      repeats.rewind(5, "outOfOrder");
      expect(repeats.isBackingOff).toBe(true);
      clock.advance(1000);
      expect(repeats.isBackingOff).toBe(false);
    }
    expect(repeated.map(([from]) => from)).toEqual(Array.from({ length: 8 }, () => 5));
    const delays = repeated.map(([, at], round) => at - round * 1000);
    expect(delays[0]).toBeLessThan(retryDelayMs.backOffMin * 1.5);
    expect(Math.max(...delays)).toBeLessThanOrEqual(retryDelayMs.backOffMax * 1.25);
    expect(delays.at(-1)).toBeGreaterThan(delays[0] ?? 0);
  });

  test("an answer ends the back-off after an out-of-order answer, but not after a refusal", () => {
    const clock = new FakeClock();
    const repeats = new Retransmitter(
      clock,
      () => {},
      () => true,
    );
    repeats.rewind(1, "outOfOrder");
    expect(repeats.answered()).toBe(true);
    repeats.rewind(1, "refused");
    expect(repeats.answered()).toBe(false);
    expect(repeats.isBackingOff).toBe(true);
    repeats.close();
    expect(clock.timers).toBe(0);
  });
});
