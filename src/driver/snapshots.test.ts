/** Taking snapshots, starting from one, and restoring a later one. */
import { describe, expect, it } from "vitest";
import type { Snapshot } from "../core/boundary.ts";
import { groupName, logIndex, recordNumber } from "../core/ids.ts";
import { membersOf } from "../core/members.ts";
import { limits } from "../core/limits.ts";
import { DiskError, type DiskFile } from "../journal/disk.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import type { GroupRunner } from "./group.ts";
import type { SnapshotTaken } from "./hosted.ts";
import { command, peer, runOf, self, World } from "./test-world.ts";

const entryBytes = command(1).length;
const file = (index: number, suffix = "snapshot"): string =>
  `${index.toString(16).padStart(14, "0")}@main.${suffix}`;

function worldOf(options: ConstructorParameters<typeof World>[0] = {}): World {
  const world = new World({ snapshotLogBytes: 10 * entryBytes, ...options }).host();
  world.settle();
  return world;
}

/** A world whose durable base is a snapshot at `index`. */
function worldWithBase(index: number): World {
  const world = worldOf();
  world.apply(index);
  world.group.takeSnapshot(() => {});
  world.settle();
  world.sync();
  expect(world.files()).toEqual([file(index)]);
  return world;
}

describe("a snapshot", () => {
  it("D30: is taken once enough was applied since the last, and the core hears of it once it is durable", () => {
    const world = worldOf();
    world.apply(9);
    expect(world.files()).toEqual([]);
    world.apply(10);
    expect(world.files()).toEqual([file(10)]);
    expect(world.core.heard.filter((word) => word.startsWith("taken"))).toEqual(["taken 10"]);
    expect(world.core.base).toMatchObject({ index: 10, byteLength: 28 });
    expect(world.told).toContain("taken 10");
    world.apply(19);
    world.apply(20);
    expect(world.core.base?.index).toBe(20);
  });

  it("D30: has the state and the anchor of one moment, whatever is applied while it is written", () => {
    const world = worldOf();
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 10), digestAfter: false });
    world.say("commit");
    world.turn();
    expect(world.files()).toEqual([file(10, "temporary")]);
    world.state.contents = new Uint8Array(20).fill(8);
    world.apply(15);
    expect(world.core.base?.index).toBe(10);
    expect(world.core.base?.anchor).toEqual(new TextEncoder().encode("anchor of 10"));
    const again = new World({ snapshots: world.snapshots, base: world.core.base }).host();
    expect(again.state.applied).toBe(10);
    expect(again.state.contents).toEqual(new Uint8Array(20).fill(7));
  });

  it("D30: waits until at least its own size was applied, so that a large state is not written too often", () => {
    const world = worldOf();
    world.state.contents = new Uint8Array(20 * entryBytes);
    world.apply(10);
    expect(world.core.base?.index).toBe(10);
    world.apply(25);
    expect(world.core.base?.index).toBe(10);
    world.apply(31);
    expect(world.core.base?.index).toBe(31);
  });

  it.each([
    [true, [10, 40, 40]],
    [false, [10, 10, 10]],
  ])(
    "D30: is taken after a quarter of its size if writes are slow: snapshotsEarly is %s",
    (snapshotsEarly, bases) => {
      const world = worldOf({ snapshotsEarly });
      const baseAt = (micros: number): number | undefined => {
        world.advance(micros);
        return world.core.base?.index;
      };
      world.state.contents = new Uint8Array(100 * entryBytes);
      world.apply(10);
      world.apply(40);
      const seen = [baseAt(9 * entryBytes), baseAt(11 * entryBytes)];
      world.apply(60);
      expect([...seen, baseAt(100 * entryBytes)]).toEqual(bases);
    },
  );

  it("D30: is not taken early while a peer may still need the last one", () => {
    const world = worldOf({ snapshotsEarly: true });
    const behind = { id: peer, matched: 9 };
    Object.assign(world.core, { reported: { peers: [behind] } });
    world.state.contents = new Uint8Array(100 * entryBytes);
    world.apply(10);
    world.apply(40);
    world.advance(60_000_000);
    expect(world.core.base?.index).toBe(10);
    behind.matched = 10;
    world.advance(120_000_000);
    expect(world.core.base?.index).toBe(40);
  });

  it("D30: waits until the log of an earlier life is applied", () => {
    const world = new World({ snapshotLogBytes: 10 * entryBytes });
    const { hosting } = world;
    world.group = world.driver.host({
      ...hosting,
      create: (recovered) => Object.assign(hosting.create(recovered), { reported: { last: logIndex(25) } }),
    });
    world.apply(24);
    expect(world.files()).toEqual([]);
    world.apply(25);
    expect(world.files()).toEqual([file(25)]);
  });

  it("D30: can be delayed by its host, by another factor each time, so that members don't write together", () => {
    const patience = [1.5, 1.2, 1];
    const world = worldOf({ snapshotPatience: () => patience.shift() ?? 9 });
    const bases: (number | undefined)[] = [];
    for (const index of [14, 15, 26, 27, 36, 37]) {
      world.apply(index);
      bases.push(world.core.base?.index);
    }
    expect(bases).toEqual([undefined, 15, 15, 27, 27, 37]);
  });

  it("D30: is taken on request, too, unless there is one that is as new", () => {
    const world = worldOf();
    const taken: SnapshotTaken[] = [];
    world.group.takeSnapshot((result) => taken.push(result));
    expect(taken).toEqual([]);
    world.settle();
    expect(taken).toEqual([{ kind: "nothing" }]);
    world.apply(3);
    world.group.takeSnapshot((result) => taken.push(result));
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken.slice(1)).toMatchObject([3, 3, 3].map((index) => ({ kind: "taken", snapshot: { index } })));
    expect(world.core.heard.filter((word) => word.startsWith("taken"))).toEqual(["taken 3"]);
  });

  it("D30: that is requested while an older one is being written is taken afterwards", () => {
    const world = worldOf();
    const taken: SnapshotTaken[] = [];
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 10), digestAfter: false });
    world.say("commit");
    world.turn();
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(11, 12), digestAfter: false });
    world.say("commit");
    world.turn();
    expect(world.files()).toEqual([file(10, "temporary")]);
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken).toMatchObject([{ kind: "taken", snapshot: { index: 12 } }]);
  });

  it("D30: is not taken, not even on request, while a member's wire version can't receive it", () => {
    const world = worldOf();
    const taken: SnapshotTaken[] = [];
    world.core.members = membersOf([self, peer]);
    world.versions.set(peer, 1);
    world.apply(15);
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken.map(({ kind }) => kind)).toEqual(["failed"]);
    expect(world.files()).toEqual([]);
    world.versions.set(peer, 2);
    world.advance(2_000_000);
    expect(world.core.base?.index).toBe(15);
  });

  it("D30: is taken for one group of an agent at a time; the others follow", () => {
    const world = worldOf();
    const other = new World().host();
    const second = world.driver.host({
      ...other.hosting,
      name: groupName("second"),
      snapshotLogBytes: entryBytes,
    });
    world.settle();
    other.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 3), digestAfter: false });
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 10), digestAfter: false });
    world.say("commit");
    world.driver.receive(peer, groupName("second"), { kind: "hello", text: "commit" });
    world.turn();
    expect(second.applied).toBe(3);
    expect(world.files()).toEqual([file(10, "temporary")]);
    world.settle();
    expect(world.files()).toEqual(["00000000000003@second.snapshot", file(10)]);
  });
});

describe("a snapshot that can't be taken", () => {
  it("D30: is reported once, has no other effect, and is tried again later", () => {
    const disk = new (class extends MemoryDisk {
      isFull = true;
      override open(name: string, mode: "create" | "existing"): DiskFile {
        if (this.isFull && mode === "create") throw new DiskError("ENOSPC", "no room");
        return super.open(name, mode);
      }
    })({ soon: (task) => world.soon.push(task) });
    const world = worldOf({ snapshots: disk });
    world.apply(10);
    world.apply(30);
    expect(world.told.filter((word) => word.startsWith("notTaken"))).toEqual(["notTaken 10"]);
    const taken: SnapshotTaken[] = [];
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken.map(({ kind }) => kind)).toEqual(["failed"]);
    expect(world.group.status().snapshotFailure).toBe("no room");
    disk.isFull = false;
    world.advance(limits.snapshotPausedMsMax * 1000 - 1000);
    expect(world.core.base).toBeUndefined();
    world.advance(limits.snapshotPausedMsMax * 1000);
    expect(world.core.base?.index).toBe(30);
    expect(world.group.status().snapshotFailure).toBeUndefined();
    expect(world.failures).toEqual([]);
  });

  it("D30: because the core can't use it yet, is reported to the caller, and its file is deleted", () => {
    const world = worldOf();
    world.core.onTaken = () => {};
    world.apply(3);
    const taken: SnapshotTaken[] = [];
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken.map(({ kind }) => kind)).toEqual(["failed"]);
    expect(world.core.heard.filter((word) => word.startsWith("taken"))).toEqual(["taken 3"]);
    expect(world.files()).toEqual([]);
  });

  it("D30: because a state machine throws, leaves the group as it is", () => {
    const world = worldOf();
    world.state.snapshot = () => {
      throw new RangeError("a user's state machine");
    };
    world.apply(10);
    world.apply(12);
    expect(world.told.filter((word) => word.startsWith("notTaken"))).toEqual(["notTaken 10"]);
    expect(world.failures).toEqual([]);
    expect(world.group.applied).toBe(12);
  });

  it("D14: because the disk fails, stops the agent", () => {
    const disk = new (class extends MemoryDisk {
      override rename(): void {
        throw new DiskError("EIO", "broken");
      }
    })({ soon: (task) => world.soon.push(task) });
    const world = worldOf({ snapshots: disk });
    world.apply(10);
    expect(world.failures.map(({ message }) => message)).toEqual(["broken"]);
  });
});

describe("the files of a group", () => {
  it("D31: are that of the base, and the previous one until the records of the new one are durable", () => {
    const world = worldWithBase(5);
    world.apply(15);
    expect(world.files()).toEqual([file(5), file(15)]);
    world.sync();
    expect(world.files()).toEqual([file(15)]);
  });

  it("D31: include the one that the core offered before, until the record of that change is durable", () => {
    const world = worldWithBase(5);
    world.core.offered = logIndex(5);
    world.apply(15);
    const baseRecord = recordNumber(world.journal.records.length);
    world.core.onReceive = (text, out) => {
      world.core.offered = logIndex(15);
      out.records.push({ text });
    };
    world.say("proof");
    world.journal.callbacks.onDurable(groupName("main"), baseRecord);
    world.settle();
    expect(world.files()).toEqual([file(5), file(15)]);
    world.sync();
    expect(world.files()).toEqual([file(15)]);
  });

  it("D31: are those of several previous bases if the disk is slow", () => {
    const world = worldWithBase(5);
    world.apply(15);
    world.apply(25);
    expect(world.files()).toEqual([file(5), file(15), file(25)]);
    world.sync();
    expect(world.files()).toEqual([file(25)]);
  });

  it("D31: include a snapshot that is renamed but not yet durable", () => {
    const world = worldWithBase(5);
    const take = (): void => {
      world.apply(world.group.applied + 1);
      world.group.takeSnapshot(() => {});
    };
    // Sync the journal at every step of taking a snapshot, which deletes the base before the last one.
    for (let turns = 0; turns < 12; turns++) {
      take();
      world.settle();
      take();
      for (let count = 0; count < turns; count++) world.turn();
      world.sync();
      expect(world.files()).toContain(file(world.core.base?.index ?? 0));
      world.sync();
      expect(world.files()).toEqual([file(world.group.applied)]);
    }
  });

  it("D31: do not include a snapshot that the core ignored", () => {
    const world = worldWithBase(5);
    world.core.onTaken = () => {};
    world.apply(15);
    expect(world.core.heard).toContain("taken 15");
    expect(world.files()).toEqual([file(5)]);
    world.apply(16);
    expect(world.core.heard.filter((word) => word.startsWith("taken"))).toEqual(["taken 5", "taken 15"]);
  });

  it("D31: are only that of the base after a start", () => {
    const world = worldWithBase(5);
    world.apply(15);
    const again = new World({ snapshots: world.snapshots, base: world.core.base }).host();
    expect(again.files()).toEqual([file(15)]);
  });
});

describe("a start", () => {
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
    expect(() => world.host()).toThrow(expect.objectContaining({ code: "DATA_CORRUPT" }));
  });

  it("D13: fails if the snapshot's state is not that of the base record", () => {
    const before = worldWithBase(5);
    const base = { ...(before.core.base as Snapshot), digest: new Uint8Array(16) };
    const world = new World({ snapshots: before.snapshots, base });
    expect(() => world.host()).toThrow(expect.objectContaining({ code: "DATA_CORRUPT" }));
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

describe("a group that is closed", () => {
  it("aborts its snapshot, so that the next group can take one", () => {
    const world = worldOf();
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 10), digestAfter: false });
    world.say("commit");
    world.turn();
    const taken: SnapshotTaken[] = [];
    world.group.takeSnapshot((result) => taken.push(result));
    world.group.close();
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken).toEqual([{ kind: "closed" }, { kind: "closed" }]);
    expect(world.files()).toEqual([]);
    world.host().settle();
    world.apply(10);
    expect(world.core.base?.index).toBe(10);
  });
});

it("replaces a base whose file is missing, once a peer needs it", () => {
  const world = worldWithBase(5);
  world.snapshots.remove(file(5));
  world.transfer(peer, 5);
  world.apply(6);
  expect(world.files()).toEqual([file(6)]);
});

describe("a snapshot that the core wants at a checkpoint", () => {
  function reachCheckpoint(world: World): void {
    world.core.onApplied = () => Object.assign(world.core, { snapshotDue: true });
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 5), digestAfter: true });
    world.say("x");
    world.settle();
  }

  it("is the one that a request waits for", () => {
    const world = worldOf();
    Object.assign(world.core, { snapshotDue: false });
    world.apply(2);
    const taken: SnapshotTaken[] = [];
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken).toEqual([]);
    world.core.onApplied = () => Object.assign(world.core, { snapshotDue: true });
    world.apply(5);
    expect(taken).toMatchObject([{ kind: "taken", snapshot: { index: 5 } }]);
  });

  it("does not wait for the snapshot of another group", () => {
    const world = worldOf();
    expect((world.group as GroupRunner).host.takings.take()).toBe(true);
    reachCheckpoint(world);
    expect(world.files()).toEqual([file(5)]);
  });

  it("is taken although a liar claims the first wire version", () => {
    const world = worldOf({ hashSnapshot: () => ({ add: () => {}, finish: () => new Uint8Array(32) }) });
    world.core.members = membersOf([self, peer]);
    world.versions.set(peer, 1);
    reachCheckpoint(world);
    expect(world.files()).toEqual([file(5)]);
  });

  it("is not tried again at once if the disk is full", () => {
    const world = worldOf();
    world.snapshots.open = () => {
      throw new DiskError("ENOSPC", "full");
    };
    reachCheckpoint(world);
    expect(world.told.filter((news) => news.startsWith("notTaken"))).toHaveLength(1);
  });

  it("does not collide with the same one from a peer, whose name is not durable yet", () => {
    const world = worldOf();
    const rename = world.snapshots.rename.bind(world.snapshots);
    world.snapshots.rename = (from, to) => {
      rename(from, to);
      world.snapshots.syncDirectory = () => {};
    };
    world.arrive(worldWithBase(5), 5);
    reachCheckpoint(world);
    expect([world.failures, world.files()]).toEqual([[], [file(5, "temporary")]]);
  });
});
