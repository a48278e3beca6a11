import { describe, expect, it } from "vitest";
import * as fc from "fast-check";
import type { Micros } from "../../core/ids.ts";
import { AgentClock } from "./agent-clock.ts";
import { EventQueue } from "../world/event-queue.ts";

describe("an agent's clocks", () => {
  it("a timer fires at most 1 µs early and 3 µs late by its own clock", async () => {
    const rate = fc.double({ min: 0.95, max: 1.05, noNaN: true });
    await fc.assert(
      fc.property(
        rate,
        fc.nat(1e9),
        fc.nat(1e9),
        fc.integer({ min: 1, max: 1e9 }),
        (ratio, origin, start, ahead) => {
          const events = new EventQueue();
          const clock = new AgentClock(events, { rate: ratio, origin, wallOffset: 0 });
          events.after(start, () => {});
          events.step();
          const due = (clock.monotonic() + ahead) as Micros;
          events.after(clock.delayUntil(due), () => {});
          events.step();
          expect(clock.monotonic()).toBeGreaterThanOrEqual(due - 1);
          expect(clock.monotonic()).toBeLessThanOrEqual(due + 3);
        },
      ),
    );
  });

  it("a past instant is one microsecond away, so that timers can't stop simulated time", () => {
    const clock = new AgentClock(new EventQueue(), { rate: 1, origin: 500, wallOffset: 0 });
    expect(clock.delayUntil(100 as Micros)).toBe(1);
  });

  it("while the machine is suspended only the wall clock advances, and timers wait for the monotonic one", () => {
    const events = new EventQueue();
    const clock = new AgentClock(events, { rate: 1, origin: 500, wallOffset: 0 });
    const [monotonic, wall] = [clock.monotonic(), clock.wall()];
    clock.suspend();
    events.after(1000, () => clock.resume());
    events.step();
    expect([clock.monotonic(), clock.wall()]).toEqual([monotonic, wall + 1000]);
    expect(clock.delayUntil((monotonic + 10) as Micros)).toBe(10);
  });

  it("setting the wall clock does not move the monotonic clock", () => {
    const clock = new AgentClock(new EventQueue(), { rate: 1, origin: 500, wallOffset: 0 });
    const [monotonic, wall] = [clock.monotonic(), clock.wall()];
    clock.jumpWall(-60_000_000);
    expect(clock.monotonic()).toBe(monotonic);
    expect(clock.wall()).toBe(wall - 60_000_000);
  });

  it("the monotonic clock jumps ahead, and later timers take that into account", () => {
    const clock = new AgentClock(new EventQueue(), { rate: 1, origin: 500, wallOffset: 0 });
    const [monotonic, wall] = [clock.monotonic(), clock.wall()];
    clock.jumpAhead(5000);
    expect([clock.monotonic(), clock.wall()]).toEqual([monotonic + 5000, wall]);
    expect(clock.delayUntil((monotonic + 5010) as Micros)).toBe(10);
    expect(() => clock.jumpAhead(-1)).toThrow("never goes back");
  });

  it("both clocks can stall, and timers wait longer; the monotonic clock never goes back, even with overlapping stalls and suspensions", () => {
    const events = new EventQueue();
    const clock = new AgentClock(events, { rate: 1, origin: 500, wallOffset: 0 });
    const [monotonic, wall] = [clock.monotonic(), clock.wall()];
    const pass = (micros: number): void => {
      events.after(micros, () => {});
      events.step();
    };
    clock.stall(1000);
    expect(clock.delayUntil((monotonic + 10) as Micros)).toBe(1010);
    pass(600);
    expect([clock.monotonic(), clock.wall(), clock.isStalled]).toEqual([monotonic, wall, true]);
    // The machine is suspended during a stall, and the next stall begins before both are over.
    clock.suspend();
    pass(100);
    clock.stall(1000);
    pass(100);
    clock.resume();
    pass(900);
    expect([clock.monotonic(), clock.wall(), clock.isStalled]).toEqual([monotonic, wall, false]);
    pass(50);
    expect([clock.monotonic(), clock.wall()]).toEqual([monotonic + 50, wall + 50]);
  });
});
