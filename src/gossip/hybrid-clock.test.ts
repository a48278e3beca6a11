/** Goal: a write replaces what its writer had read, whatever the clocks say. Method: clocks that the test sets. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { limits, type Micros } from "../core/index.ts";
import { HybridClock, stampAt } from "./hybrid-clock.ts";

const noon = 1_760_000_000_000_000 as Micros;
const later = (ms: number): Micros => (noon + ms * 1000) as Micros;

describe("a hybrid clock", () => {
  test("pitfall 67: only gives timestamps above all that it gave or accepted, even if its time is set back", async () => {
    const step = fc.record({
      kind: fc.constantFrom("write", "hear"),
      wallMs: fc.integer({ min: -5000, max: 5000 }),
      heardMs: fc.integer({ min: -2 * limits.clockAheadMsMax, max: 2 * limits.clockAheadMsMax }),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const clock = new HybridClock();
        let highest = 0;
        for (const { kind, wallMs, heardMs } of steps) {
          if (kind === "hear") {
            const heard = stampAt(later(heardMs));
            if (clock.observe(heard, later(wallMs))) highest = Math.max(highest, heard);
            continue;
          }
          const stamp = clock.next(later(wallMs), 0);
          expect(stamp).toBeGreaterThan(highest);
          highest = stamp;
        }
      }),
    );
  });

  test("pitfall 67: follows a clock that is slightly ahead, so that later writes are newer", () => {
    const clock = new HybridClock();
    const ahead = stampAt(later(limits.clockAheadMsMax));
    expect(clock.observe(ahead, noon)).toBe(true);
    expect(clock.next(noon, 0)).toBeGreaterThan(ahead);
  });

  test("pitfall 67: does not follow a clock that is far ahead, but still exceeds its timestamps", () => {
    const clock = new HybridClock();
    const wrong = stampAt(later(limits.clockAheadMsMax + 1));
    expect(clock.observe(wrong, noon)).toBe(false);
    expect(clock.next(noon, 0)).toBe(stampAt(noon));
    expect(clock.next(noon, wrong)).toBe(wrong + 1);
    // Only this key keeps the wrong time.
    expect(clock.next(noon, 0)).toBeLessThan(stampAt(later(1)));
  });

  test("G15: returns to the time of day when that is corrected, and still exceeds its own earlier write", () => {
    const clock = new HybridClock();
    const wrong = clock.next(later(3_600_000), 0);
    expect(clock.next(noon, 0)).toBe(stampAt(noon));
    expect(clock.next(noon, wrong)).toBe(wrong + 1);
  });

  test("gives integers in every year", () => {
    const yearMicros = 31_556_952_000_000;
    const stamps = [0, 30, 54, 123, 230, 8000].map((year) =>
      new HybridClock().next((year * yearMicros) as Micros, 0),
    );
    expect(stamps.filter((stamp) => !Number.isSafeInteger(stamp + 1))).toEqual([]);
  });
});
