/** Deadlines, the timer, and late turns. */
import { describe, expect, it } from "vitest";
import { never, type Micros } from "../core/ids.ts";
import { command, World } from "./test-world.ts";

describe("time", () => {
  it("D5: a core is woken at its deadline, not before, and again at the next", () => {
    const world = new World().host();
    world.settle();
    world.advance(999);
    expect(world.core.heard).toEqual([]);
    world.advance(1000);
    expect(world.core.heard).toEqual(["wake 1000"]);
    world.advance(2000);
    expect(world.core.heard).toEqual(["wake 1000", "wake 2000"]);
  });

  it("pitfall 23: D6: after a stall, a core is woken once with the current time, before it gets the queued messages", () => {
    const world = new World().host();
    world.settle();
    world.say("waited as long");
    world.time = 9000;
    world.turn();
    expect(world.core.heard).toEqual(["wake 9000", "receive waited as long"]);
    world.advance(9000);
    expect(world.core.heard).toHaveLength(2);
  });

  it("D6: a message gets an early turn, unless a deadline has passed", () => {
    const world = new World().host();
    world.settle();
    world.say("in time");
    world.settle();
    expect(world.earlyTurns).toBe(1);
    world.time = 9000;
    world.say("after a stall");
    expect([world.earlyTurns, world.soon.length]).toEqual([1, 1]);
  });

  it("D6: commands get an early turn only as a whole batch, and before the deadline", () => {
    const world = new World().host();
    const earlyTurnsAfter = (isWholeBatch: boolean): number => {
      world.group.propose([command(1)], { onlyAsLeader: false, isWholeBatch });
      world.settle();
      return world.earlyTurns;
    };
    world.settle();
    expect([false, false, true].map((isWhole) => earlyTurnsAfter(isWhole))).toEqual([0, 0, 1]);
    world.time = 9000;
    expect(earlyTurnsAfter(true)).toBe(1);
  });

  it("D5: a deadline that moves later leaves the timer alone; it fires early and is armed again", () => {
    const world = new World().host();
    world.settle();
    expect(world.timers).toHaveLength(1);
    world.core.onReceive = () => {
      world.core.deadline = 5000 as Micros;
    };
    world.say("heartbeat");
    world.settle();
    expect(world.timers.filter((timer) => !timer.cancelled).map((timer) => timer.at)).toEqual([1000]);
    world.advance(1000);
    expect(world.core.heard).toEqual(["receive heartbeat"]);
    expect(world.timers.filter((timer) => !timer.cancelled).map((timer) => timer.at)).toEqual([5000]);
    world.advance(5000);
    expect(world.core.heard).toEqual(["receive heartbeat", "wake 5000"]);
  });

  it("D5: a deadline that moves earlier moves the timer", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = () => {
      world.core.deadline = 10 as Micros;
    };
    world.say("sooner");
    world.settle();
    expect(world.timers.filter((timer) => !timer.cancelled).map((timer) => timer.at)).toEqual([10]);
  });

  it("D5: a core without a deadline is not woken", () => {
    const world = new World().host();
    world.core.deadline = never;
    world.settle();
    world.advance(1e9);
    expect(world.core.heard.filter((line) => line.startsWith("wake"))).toEqual([]);
  });
});
