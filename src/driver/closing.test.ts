/** Closing a driver or a group, and the group's status. */
import { describe, expect, it } from "vitest";
import { emptyBytes } from "../core/bytes.ts";
import { agentId, groupName, logIndex, term, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { LogEvent, QueryAnswer } from "./hosted.ts";
import { command, main, peer, runOf, self, World } from "./test-world.ts";

describe("closing", () => {
  it("closes the journal, refuses queries and runs nothing afterwards", () => {
    const world = new World().host();
    world.settle();
    const answers: QueryAnswer[] = [];
    world.group.query(Uint8Array.of(1), "local", (answer) => answers.push(answer));
    let closed = 0;
    world.driver.close(() => (closed += 1));
    world.driver.close(() => (closed += 1));
    world.say("late");
    world.advance(1e6);
    expect(closed).toBe(2);
    expect(world.journal.closed).toBe(true);
    expect(answers).toEqual([{ kind: "refused", refusal: { kind: "closed" } }]);
    expect(world.core.heard).toEqual([]);
  });

  it("drops the inputs of a closed group", () => {
    const world = new World().host();
    world.settle();
    world.say("too late");
    world.group.close();
    world.settle();
    expect(world.core.heard).toEqual([]);
  });

  it("reports no overload once the group is closed", () => {
    const world = new World().host();
    const large = command(1, 512 * 1024);
    for (let size = 0; size < 2 * limits.uncommittedBytesMax; size += large.length)
      world.group.propose([large], { onlyAsLeader: false });
    world.group.close();
    world.settle();
    expect(world.told).toEqual([]);
  });

  it("D10, D17: refuses what a closed group is asked, and reads nothing for it", () => {
    const world = new World().host();
    world.apply(1);
    world.group.close();
    world.settle();
    const answers: unknown[] = [];
    world.group.query(Uint8Array.of(1), "local", (answer) => answers.push(answer));
    world.group.order({ kind: "transfer", to: peer }, (result) => answers.push(result));
    expect([answers, world.group.entries(logIndex(1), 1e6)]).toEqual([[], undefined]);
    world.settle();
    expect(answers).toEqual([{ kind: "refused", refusal: { kind: "closed" } }, { kind: "closed" }]);
  });

  /** Applying an entry calls `applied`, then makes the core push a record and a snapshot due. */
  function applyWith(world: World, applied: () => void): void {
    const { hosting } = world;
    const observer = { ...hosting.observer, applied };
    world.group = world.driver.host({ ...hosting, observer, snapshotLogBytes: 1 });
    world.core.onApplied = (_, out) => out.records.push({ text: "late" });
    world.apply(1);
  }

  it("a group that is closed in a callback does not keep others from taking snapshots", () => {
    const world = new World();
    applyWith(world, () => world.group.close());
    const name = groupName("other");
    world.driver.host({ ...world.hosting, name, snapshotLogBytes: 1 });
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 1), digestAfter: false });
    world.driver.receive(peer, name, { kind: "hello", text: "commit" });
    world.settle();
    expect(world.told).toContain("taken 1");
  });

  it("D3: a group that is closed in a callback is hosted again only once that turn's records are durable", () => {
    const world = new World();
    applyWith(world, () => {
      world.group.close();
      expect(() => world.host()).toThrow("not on disk yet");
    });
    expect(world.failures).toEqual([]);
    expect(() => world.host()).toThrow("not on disk yet");
    world.sync();
    expect(() => world.host()).not.toThrow();
  });

  it("a driver that is closed in a callback appends nothing to its closed journal", () => {
    const world = new World();
    const recordCounts: number[] = [];
    world.journal.close = () => void recordCounts.push(world.journal.records.length);
    applyWith(world, () => world.driver.close(() => {}));
    expect(recordCounts).toEqual([world.journal.records.length]);
  });

  it("reports a group's status, and how long its leader has been silent", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) =>
      out.events.push({ kind: "role", role: "follower", term: term(3), leader: peer });
    world.say("append");
    world.settle();
    expect(world.told).toEqual(["status follower b"]);
    world.core.onReceive = () => {};
    world.core.deadline = 1e6 as Micros;
    world.advance(5000);
    world.driver.receive(agentId("c"), main, { kind: "hello", text: "from another" });
    world.settle();
    expect(world.group.status()).toMatchObject({ mechanism: "scripted", self, lagMs: 5, diskFull: false });
    world.say("from the leader");
    world.settle();
    expect(world.group.status().lagMs).toBe(0);
    world.advance(12_000);
    expect(world.group.status().lagMs, "also without a turn").toBe(7);
  });

  it("passes on alarms, and reports a contradiction as divergence to an observer that does not know those", () => {
    const contradicted = { kind: "contradicted", contradiction: { decided: { index: 4 } } };
    const events = [contradicted, { kind: "objected" }, { kind: "lied", accused: peer }];
    const heard: unknown[] = [];
    const hear = (what: unknown): number => heard.push(what);
    const told = [{}, { contradicted: hear, lied: hear }].map((more) => {
      const world = new World();
      const { hosting } = world;
      world.driver.host({ ...hosting, observer: { ...hosting.observer, ...more } });
      world.core.onReceive = (_, out) => events.forEach((event) => out.events.push(event as LogEvent));
      world.say("alarm");
      world.settle();
      return world.told;
    });
    expect(told).toEqual([["diverged 4"], []]);
    expect(heard).toEqual([events[0], events[1], peer]);
  });

  it("starts an election on request, and returns digest and changes of the state", () => {
    const world = new World().host();
    world.group.campaign();
    world.settle();
    expect(world.core.heard).toEqual(["campaign"]);
    expect(world.group.digest()).toHaveLength(16);
    expect(world.group.changes(emptyBytes, 1, 10)).toEqual({ kind: "changes", changes: [], through: 0 });
  });
});
