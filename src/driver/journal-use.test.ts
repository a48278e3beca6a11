/** The driver's calls to its journal, and failures of the journal or of a core. */
import { describe, expect, it } from "vitest";
import { recordNumber, type Micros } from "../core/ids.ts";
import { hello, main, promise, runOf, World } from "./test-world.ts";

describe("the journal", () => {
  it("D12: records are released once the core no longer needs them", () => {
    const world = new World().host();
    world.settle();
    expect(world.journal.released).toEqual([1]);
    world.core.onReceive = () => {
      world.core.neededFrom = recordNumber(4);
    };
    world.say("compacted");
    world.settle();
    expect(world.journal.released).toEqual([1, 4]);
  });

  it("D57: the host of a group hears of an entry with new rules before it is written", () => {
    const world = new World().host();
    world.settle();
    world.told.length = 0;
    world.core.onReceive = (text, out) => {
      out.records.push({ text });
      out.events.push({ kind: "rules" });
    };
    const told: string[][] = [];
    world.journal.flushed = () => told.push([...world.told]);
    world.say("an entry with other rules");
    world.settle();
    expect(told[0]).toEqual(["rules are coming"]);
  });

  it("pitfall 24: D13: a group whose records are damaged is not hosted", () => {
    const world = new World({
      prepare: (journal) => {
        journal.damaged = true;
      },
    });
    expect(() => world.host()).toThrow(expect.objectContaining({ code: "DATA_CORRUPT" }));
  });

  it("D13: an intact record that the mechanism can't read is not called damage", () => {
    const world = new World({
      prepare: (journal) => void journal.records.push(new TextEncoder().encode("e?")),
    });
    expect(() => world.host()).toThrow("has a record that scripted can't read");
  });

  it("pitfall 24: D38: a damaged group starts empty on request: its core recovers no records", () => {
    const world = new World({
      prepare: (journal) => {
        journal.damaged = true;
        journal.append(main, { head: Uint8Array.of(1), tail: [] });
      },
    });
    world.group = world.driver.host({ ...world.hosting, anew: true });
    expect([world.core.recovered, world.journal.damaged]).toEqual([[], false]);
  });

  it("pitfalls 1 and 24: D14: a failed write ends the driver: nothing is stepped or sent after it", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => out.sends.push(hello(text));
    world.say("too late");
    world.journal.callbacks.onFailure(new Error("EIO"));
    world.settle();
    expect(world.sent).toEqual([]);
    expect(world.failures).toHaveLength(1);
    world.journal.callbacks.onFailure(new Error("EIO"));
    world.advance(1e6);
    expect(world.failures).toHaveLength(1);
    expect(world.core.heard).toEqual([]);
  });

  it("pitfall 1: D14: a turn whose block can't be written ends there: peers hear nothing of it, and nothing is applied", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => {
      out.records.push({ text });
      out.sends.push(hello(text));
      out.commits.push({ run: runOf(1, 1), digestAfter: false });
    };
    const { flushes } = world;
    world.journal.flushed = () => world.journal.callbacks.onFailure(new Error("EIO"));
    world.say("an entry");
    world.turn();
    expect(world.failures).toHaveLength(1);
    expect([world.flushes, world.state.log]).toEqual([flushes, []]);
  });

  it("D14: a failed write after applying stops the driver, too, and no timer remains", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 1), digestAfter: false });
    const { flushes } = world;
    world.journal.flushed = () => {
      if (world.state.log.length > 0) world.journal.callbacks.onFailure(new Error("EIO"));
    };
    world.core.deadline = 10 as Micros;
    world.say("commit");
    world.turn();
    expect(world.failures).toHaveLength(1);
    expect(world.flushes).toBe(flushes + 1);
    expect(world.timers.filter(({ cancelled }) => !cancelled)).toEqual([]);
  });

  it("D14: a core that breaks an invariant stops the driver, and its records are not flushed", () => {
    const world = new World().host();
    world.settle();
    const { flushes } = world.journal;
    world.core.onReceive = (_, out) => {
      out.sendsOnceDurable.push(promise("never"));
      throw new Error("broken");
    };
    world.say("break");
    world.settle();
    expect(world.failures.map((error) => error.message)).toEqual(["broken"]);
    expect(world.sent).toEqual([]);
    expect(world.journal.flushes).toBe(flushes);
  });

  it("D14: a failure aborts the journal, which may have blocks waiting for a sync", () => {
    const world = new World().host();
    let aborts = 0;
    Object.assign(world.journal, { abort: () => (aborts += 1) });
    world.core.onReceive = () => {
      throw new Error("broken");
    };
    world.say("break");
    world.settle();
    expect(aborts).toBe(1);
  });

  it("D14: a core whose deadline does not advance stops the driver instead of looping", () => {
    const world = new World().host();
    world.core.onWake = () => {
      world.core.deadline = 0 as Micros;
    };
    world.settle();
    world.advance(1000);
    expect(world.failures.map((error) => error.name)).toEqual(["AssertionError"]);
  });
});
