/** Goal: the system's clocks count microseconds. */
import { describe, expect, test } from "vitest";
import { systemClock } from "./clock.ts";

describe("the clock", () => {
  test("never goes back, and the wall clock counts from 1970", () => {
    const readings = Array.from({ length: 1000 }, () => systemClock.monotonic());
    expect(readings).toEqual(readings.toSorted((a, b) => a - b));
    expect(Math.abs(systemClock.wall() / 1000 - Date.now())).toBeLessThan(1000);
  });
});
