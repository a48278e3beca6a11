import { describe, expect, it } from "vitest";
import * as fc from "fast-check";
import { EventQueue } from "./event-queue.ts";

describe("the queue of events", () => {
  it("runs events by time, and at the same instant in the order in which they were scheduled", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20), { maxLength: 100 }), (delays) => {
        const events = new EventQueue();
        const happened: number[] = [];
        delays.forEach((delay, at) => events.after(delay, () => happened.push(at)));
        while (events.step());
        const expected = delays
          .map((delay, at) => ({ delay, at }))
          .toSorted((a, b) => a.delay - b.delay || a.at - b.at);
        expect(happened).toEqual(expected.map(({ at }) => at));
      }),
    );
  });

  it("advances its clock only by events, in whole microseconds", () => {
    const events = new EventQueue();
    events.after(1.2, () => {});
    expect(events.now).toBe(0);
    events.step();
    expect(events.now).toBe(2);
    expect(events.step()).toBe(false);
    expect(events.now).toBe(2);
  });

  it("skips cancelled events, and counts the others", () => {
    const events = new EventQueue();
    const happened: string[] = [];
    events.after(1, () => happened.push("a"));
    const cancelled = events.after(2, () => happened.push("b"));
    events.after(3, () => events.after(0, () => happened.push("c")));
    events.cancel(cancelled);
    while (events.step());
    expect(happened).toEqual(["a", "c"]);
    expect(events.happened).toBe(3);
    expect(events.waiting).toBe(0);
  });

  it("runs recurring events at equal intervals", () => {
    const events = new EventQueue();
    const happened: number[] = [];
    events.every(10, () => happened.push(events.now));
    for (let steps = 0; steps < 3; steps++) events.step();
    expect(happened).toEqual([10, 20, 30]);
  });

  it("can't schedule events in the past", () => {
    expect(() => new EventQueue().after(-1, () => {})).toThrow(/past/);
  });
});
