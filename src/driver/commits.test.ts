/** How committed entries are applied. */
import { describe, expect, it } from "vitest";
import { logIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { GroupRunner } from "./group.ts";
import { runOf, World } from "./test-world.ts";

describe("commits", () => {
  it("pitfall 17: D9: are applied in order and reported to the observer, then to the core, with the digest on request", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) => {
      out.commits.push({ run: runOf(1, 2), digestAfter: false });
      out.commits.push({ run: runOf(3, 3), digestAfter: true });
    };
    world.say("commit");
    world.turn();
    expect(world.told).toEqual(["applied 1", "applied 2", "applied 3"]);
    expect(world.core.heard).toEqual(["receive commit", "applied 2", "applied 3 with digest"]);
    expect(world.group.applied).toBe(3);
  });

  it("nothing is applied while the observer pauses that, and all of it afterwards", () => {
    const world = new World().host();
    world.settle();
    const observer = Object.assign((world.group as GroupRunner).options.observer, { pausesApplying: true });
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 3), digestAfter: false });
    world.say("commit");
    world.turn();
    expect(world.core.heard).toEqual(["receive commit"]);
    Object.assign(observer, { pausesApplying: false });
    world.settle();
    expect(world.group.applied).toBe(3);
  });

  it("D9: a long backlog is applied in slices, one per turn", () => {
    const sliceMax = limits.applySliceEntriesMax;
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) =>
      out.commits.push({ run: runOf(1, 2 * sliceMax + 7), digestAfter: true });
    world.say("backlog");
    world.turn();
    expect(world.state.log).toHaveLength(sliceMax);
    expect(world.core.heard.at(-1)).toBe(`applied ${sliceMax}`);
    world.turn();
    expect(world.state.log).toHaveLength(2 * sliceMax);
    world.turn();
    expect(world.state.log).toHaveLength(2 * sliceMax + 7);
    expect(world.core.heard.at(-1)).toBe(`applied ${2 * sliceMax + 7} with digest`);
  });

  it("D9: a slow state machine gets shorter slices, so that heartbeats go on", () => {
    const world = new World().host();
    world.settle();
    const apply = world.state.apply.bind(world.state);
    world.state.apply = (bytes, offset) => {
      world.time += 1000;
      return apply(bytes, offset);
    };
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 100), digestAfter: false });
    world.say("backlog");
    world.turn();
    expect(world.group.applied).toBe(8);
    world.settle();
    expect(world.group.applied).toBe(100);
  });

  it("D9: commits that the core adds in response to its progress are applied too", () => {
    const world = new World().host();
    world.settle();
    world.core.onApplied = (through, out) => {
      if (through < 5) out.commits.push({ run: runOf(through + 1, through + 1), digestAfter: false });
    };
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 1), digestAfter: false });
    world.say("first");
    world.turn();
    expect(world.state.log).toEqual([1, 2, 3, 4, 5]);
  });

  it("the status keeps the index at which the state differed from the leader's", () => {
    const world = new World().host();
    world.settle();
    expect(world.group.status().divergedAt).toBeUndefined();
    world.core.onReceive = (_, out) => out.events.push({ kind: "diverged", index: logIndex(8) });
    world.say("the digest of a checkpoint");
    world.turn();
    expect([world.told.at(-1), world.group.status().divergedAt]).toEqual(["diverged 8", 8]);
  });

  it("D9: a gap between commits is a bug and stops the agent", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(2, 2), digestAfter: false });
    world.say("gap");
    world.turn();
    expect(world.failures.map((error) => error.name)).toEqual(["AssertionError"]);
    expect(world.state.log).toEqual([]);
  });
});
