/** Goal: the pauses between attempts grow within their bounds. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { BackOff } from "./back-off.ts";

describe("the back-off", () => {
  test("doubles between its bounds, jittered by up to a half, and starts over", () => {
    const random = vi.spyOn(Math, "random").mockReturnValue(1);
    onTestFinished(() => random.mockRestore());
    const latest = new BackOff(10, 1000);
    expect(Array.from({ length: 9 }, () => latest.next())).toEqual([
      10, 20, 40, 80, 160, 320, 640, 1000, 1000,
    ]);
    latest.reset();
    expect(latest.next()).toBe(10);
    random.mockReturnValue(0);
    const earliest = new BackOff(10, 1000);
    expect([earliest.next(), earliest.next()]).toEqual([5, 10]);
  });
});
