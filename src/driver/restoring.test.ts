/** Starting from a snapshot, and restoring a later one. */
import { describe, expect, it } from "vitest";
import type { Snapshot } from "../core/boundary.ts";
import { readUint32, writeUint32 } from "../core/bytes.ts";
import { crc32 } from "../core/checksum.ts";
import { MalformedError } from "../core/errors.ts";
import { logIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { SnapshotTaken } from "./hosted.ts";
import { runOf, World } from "./test-world.ts";
import { file, worldOf, worldWithBase } from "./test-snapshots.ts";

describe("a start", () => {
  /** The hint must not blame the state machines. */
  const badFile = { code: "DATA_CORRUPT", hint: expect.stringMatching(/^Copy /) as unknown };

  it("D32: loads the base snapshot and applies the entries after it", () => {
    const before = worldWithBase(5);
    const world = new World({ snapshots: before.snapshots, base: before.core.base }).host();
    expect(world.group.applied).toBe(5);
    expect(world.group.status()).toMatchObject({ applied: 5, base: 5, baseBytes: 28 });
    world.settle();
    world.apply(7);
    expect(world.state.log).toEqual([5, 6, 7]);
    expect(world.told).toEqual(["applied 6", "applied 7"]);
  });

  it.each([
    ["is missing", (world: World, name: string) => world.snapshots.remove(name)],
    [
      "has a damaged piece",
      (world: World, name: string) => world.snapshots.open(name, "existing").write(100, new Uint8Array(1)),
    ],
    [
      "has a damaged header",
      (world: World, name: string) =>
        world.snapshots.open(name, "existing").write(20, new Uint8Array(1).fill(9)),
    ],
  ])("D13: fails if the snapshot %s", (_what, spoil) => {
    const before = worldWithBase(5);
    spoil(before, file(5));
    const world = new World({ snapshots: before.snapshots, base: before.core.base });
    expect(() => world.host()).toThrow(expect.objectContaining(badFile));
  });

  it("blames the state machines if they can't read an intact snapshot", () => {
    const before = worldWithBase(5);
    const world = new World({ snapshots: before.snapshots, base: before.core.base });
    world.state.restoring = () => {
      throw new MalformedError("an unknown machine");
    };
    const hint: unknown = expect.stringContaining("the same state machines");
    expect(() => world.host()).toThrow(expect.objectContaining({ code: "DATA_CORRUPT", hint }));
  });

  it("fails with DATA_VERSION, not as if it were damaged, if a later program wrote the snapshot", () => {
    const before = worldWithBase(5);
    const later = before.snapshots.open(file(5), "existing");
    const bytes = new Uint8Array(later.byteLength());
    later.read(0, bytes);
    writeUint32(bytes, 8, 2);
    writeUint32(bytes, 4, crc32(bytes.subarray(8, readUint32(bytes, 12))));
    later.write(0, bytes);
    const world = new World({ snapshots: before.snapshots, base: before.core.base });
    expect(() => world.host()).toThrow(expect.objectContaining({ code: "DATA_VERSION" }));
  });

  it("D13: fails if the snapshot's state is not that of the base record", () => {
    const before = worldWithBase(5);
    const base = { ...(before.core.base as Snapshot), digest: new Uint8Array(16) };
    const world = new World({ snapshots: before.snapshots, base });
    expect(() => world.host()).toThrow(expect.objectContaining(badFile));
  });
});

describe("a restore", () => {
  function peerWith(index: number): World {
    const sender = worldOf({ snapshotLogBytes: 1e9 });
    sender.apply(index);
    sender.group.takeSnapshot(() => {});
    sender.settle();
    return sender;
  }

  /** A group at index 3 that has received a later snapshot. Its base record is not durable yet. */
  function arrived(index: number): World {
    const world = worldOf();
    world.apply(3);
    world.arrive(peerWith(index), index);
    expect(world.core.base?.index).toBe(index);
    expect(world.group.applied).toBe(3);
    return world;
  }

  /** With the next message, the core asks to restore a snapshot of this index, which is on disk. */
  function restores(world: World, index: number): void {
    const other = peerWith(index);
    world.core.base = other.core.base;
    world.core.onReceive = (_, out) =>
      out.events.push({ kind: "restore", snapshot: world.core.base as Snapshot });
    const from = other.snapshots.open(file(index), "existing");
    const bytes = new Uint8Array(from.byteLength());
    from.read(0, bytes);
    world.snapshots.open(file(index), "create").write(0, bytes);
  }

  it("D33: replaces the state, then tells the core just the index, and the observer", () => {
    const world = arrived(20);
    // The state before differed from the leader's.
    world.core.onReceive = (_, out) => out.events.push({ kind: "diverged", index: logIndex(3) });
    world.say("the digest of a checkpoint");
    world.turn();
    expect(world.group.status().divergedAt).toBe(3);
    world.core.heard.length = 0;
    world.sync();
    expect(world.group.status().divergedAt).toBeUndefined();
    expect(world.state.applied).toBe(20);
    expect(world.group.applied).toBe(20);
    expect(world.core.heard).toEqual(["durable 1", "applied 20"]);
    expect(world.told.slice(-1)).toEqual(["restored 20"]);
    world.apply(22);
    expect(world.state.log).toEqual([1, 2, 3, 20, 21, 22]);
  });

  it("D54: takes several steps, during which the group and its old state stay in use, and no snapshot is taken", () => {
    const world = arrived(20);
    world.state.restoreSteps = 2;
    world.synced();
    for (let step = 0; step < 2; step++) {
      world.turn();
      world.say("between");
      world.group.takeSnapshot(() => {});
      expect(world.group.applied).toBe(3);
      expect(world.state.applied).toBe(3);
      expect(world.core.heard).not.toContain("applied 20");
    }
    expect(world.core.heard.at(-1)).toBe("receive between");
    expect(world.files()).toEqual([file(20)]);
    world.settle();
    expect(world.group.applied).toBe(20);
    expect(world.state.log).toEqual([1, 2, 3, 20]);
    expect(world.told.filter((word) => word.startsWith("restored"))).toEqual(["restored 20"]);
  });

  it("D54: is aborted if the group is closed or a later snapshot arrives", () => {
    const closed = arrived(20);
    closed.state.restoreSteps = 5;
    closed.synced();
    closed.turn();
    closed.group.close();
    closed.settle();
    expect(closed.state.log).toEqual([1, 2, 3]);

    const world = arrived(20);
    world.state.restoreSteps = 5;
    world.synced();
    world.turn();
    restores(world, 30);
    world.say("restore");
    world.settle();
    expect(world.state.log).toEqual([1, 2, 3, 30]);
    expect(world.group.applied).toBe(30);
  });

  it.each([
    [1, 0],
    [2, 1],
  ])(
    "D57: of a state with the rules %i warns the host %i times, as does a start from it",
    (number, times) => {
      const rules = { inForce: { number }, known: { number: 2, kinds: new Map() }, all: [] };
      const world = arrived(20);
      Object.assign(world.state, { rules });
      world.sync();
      const again = new World({ snapshots: world.snapshots, base: world.core.base });
      Object.assign(again.state, { rules });
      for (const { told } of [world, again.host()])
        expect(told.filter((word) => word === "rules are coming")).toHaveLength(times);
    },
  );

  it("D33: drops commits that are not applied", () => {
    const world = worldOf();
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 800), digestAfter: true });
    world.say("backlog");
    world.turn();
    const { applied } = world.group;
    expect(applied).toBe(limits.applySliceEntriesMax);
    restores(world, 1000);
    world.say("restore");
    world.settle();
    expect(world.group.applied).toBe(1000);
    expect(world.state.log.slice(applied)).toEqual([1000]);
    expect(world.core.heard.filter((word) => word.includes("digest"))).toEqual([]);
  });

  it("D33: makes earlier entries unavailable: they count as compacted", () => {
    const world = arrived(20);
    expect(world.group.entries(logIndex(2), 1000)).toMatchObject({ first: 2 });
    world.sync();
    expect(world.group.entries(logIndex(2), 1000)).toEqual({ kind: "compacted", earliest: 21 });
    expect(world.group.entries(logIndex(21), 1000)).toBeUndefined();
    world.apply(22);
    expect(world.group.entries(logIndex(21), 1000)).toMatchObject({ first: 21 });
  });

  it("D33: restarts the count towards the next snapshot", () => {
    const world = arrived(20);
    world.sync();
    world.apply(29);
    expect(world.files()).toEqual([file(20)]);
    world.apply(30);
    expect(world.core.heard).toContain("taken 30");
  });

  it("D33: closes the group if the snapshot can't be used, and no other group", () => {
    const world = arrived(20);
    world.snapshots.open(file(20), "existing").write(100, new Uint8Array(1));
    world.sync();
    expect(world.told.slice(-1)).toEqual(["failed DATA_CORRUPT"]);
    expect(world.failures).toEqual([]);
    const { length } = world.core.heard;
    world.say("anybody there?");
    world.advance(5_000_000);
    expect(world.core.heard).toHaveLength(length);
  });

  it("D30: prevents snapshots of the state that is about to be replaced", () => {
    const world = arrived(20);
    world.apply(15);
    const taken: SnapshotTaken[] = [];
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(world.core.heard.filter((word) => word.startsWith("taken"))).toEqual([]);
    expect(taken).toMatchObject([{ kind: "taken", snapshot: { index: 20 } }]);
  });
});
