/** Taking snapshots, and which of their files a group keeps. */
import { describe, expect, it, vi } from "vitest";
import { groupName, logIndex, recordNumber } from "../core/ids.ts";
import { membersOf } from "../core/members.ts";
import { limits } from "../core/limits.ts";
import { DiskError, type DiskFile } from "../journal/disk.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import type { GroupRunner } from "./group.ts";
import type { SnapshotTaken } from "./hosted.ts";
import { peer, runOf, self, World } from "./test-world.ts";
import { entryBytes, file, worldOf, worldWithBase } from "./test-snapshots.ts";
import { offerOf, piecesOf, sender } from "./test-transfers.ts";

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

  it.each([
    { snapshotsEarly: true, last: 40, base: 40 },
    { snapshotsEarly: true, last: 30, base: 10 },
    { snapshotsEarly: false, last: 40, base: 10 },
  ])(
    "D30: that writes or a peer have put off is taken before a stop: %o",
    ({ snapshotsEarly, last, base }) => {
      const world = worldOf({ snapshotsEarly });
      Object.assign(world.core, { reported: { peers: [{ id: peer, matched: 9 }] } });
      world.state.contents = new Uint8Array(100 * entryBytes);
      world.apply(10);
      world.apply(last);
      const basesWhenDone: unknown[] = [];
      const waits = world.group.hurrySnapshot?.(() => basesWhenDone.push(world.core.base?.index));
      world.settle();
      expect(world.core.base?.index).toBe(base);
      expect([waits, basesWhenDone]).toEqual(base === last ? [true, [last]] : [false, []]);
    },
  );

  it("D30: that is being written is the only one that a stop waits for", () => {
    const world = worldOf({ snapshotsEarly: true });
    for (const run of [runOf(1, 10), runOf(11, 12)]) {
      world.core.onReceive = (_, out) => out.commits.push({ run, digestAfter: false });
      world.say("commit");
      world.turn();
    }
    expect(world.files()).toEqual([file(10, "temporary")]);
    const basesWhenDone: unknown[] = [];
    expect(world.group.hurrySnapshot?.(() => basesWhenDone.push(world.core.base?.index))).toBe(true);
    world.settle();
    expect([basesWhenDone, world.files()]).toEqual([[10], [file(10)]]);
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

  it("D30: does not fail a request that comes once there is room again", () => {
    const world = worldOf();
    vi.spyOn(world.snapshots, "open").mockImplementationOnce(() => {
      throw new DiskError("ENOSPC", "no room");
    });
    world.apply(10);
    expect(world.told).toContain("notTaken 10");
    const taken: SnapshotTaken[] = [];
    world.group.takeSnapshot((result) => taken.push(result));
    world.settle();
    expect(taken).toMatchObject([{ kind: "taken", snapshot: { index: 10 } }]);
  });

  it("D30: because its sync hangs, is reported until that ends", () => {
    const held: (() => void)[] = [];
    const world = worldOf({ snapshots: new MemoryDisk({ soon: (task) => held.push(task) }) });
    world.apply(10);
    world.advance(10_000_000);
    expect(world.group.status().snapshotFailure, "it has grown").toBeUndefined();
    world.advance(20_000_000);
    expect(world.group.status().snapshotFailure).toContain("hangs");
    expect(world.told).toContain("notTaken 10");
    for (const task of held) task();
    world.settle();
    expect([world.core.base?.index, world.group.status().snapshotFailure]).toEqual([10, undefined]);
  });

  it("D30: because its sync hangs, is not reported any more once that ends, also if a newer one has arrived", () => {
    const held: (() => void)[] = [];
    const snapshots = new MemoryDisk({ soon: (task) => held.push(task) });
    const world = worldOf({ snapshots, snapshotsEarly: true });
    world.apply(10);
    const own = held.splice(0);
    const source = sender(20);
    const snapshot = offerOf(source, 20);
    world.hear({ kind: "snapshotOffer", snapshot });
    for (const piece of piecesOf(source, snapshot)) world.hear(piece);
    for (const task of held) task();
    held.length = 0;
    world.settle();
    world.core.onTaken = () => {};
    for (const at of [10_000_000, 20_000_000]) world.advance(at);
    expect([world.core.base?.index, world.group.status().snapshotFailure]).toEqual([20, expect.any(String)]);
    const stopWaits = world.group.hurrySnapshot?.(() => {});
    expect(stopWaits, "no stop waits for the outdated one").toBe(false);
    held.push(...own);
    for (const task of held) task();
    world.settle();
    expect(world.group.status().snapshotFailure).toBeUndefined();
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
    expect((world.group as GroupRunner).host.snapshotWriteSlots.take({}, () => {})).toBe(true);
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
