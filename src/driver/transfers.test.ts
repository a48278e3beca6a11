/** Snapshot transfers, seen from the receiver. */
import { describe, expect, it } from "vitest";
import { concatBytes } from "../core/bytes.ts";
import { groupName, logIndex, type LogIndex, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { DiskError, type DiskFile } from "../journal/disk.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import { watchFiles } from "../journal/test-files.ts";
import { peer, World } from "./test-world.ts";
import type { OfferedSnapshot } from "./transfer-messages.ts";
import {
  third,
  answerMicros,
  silenceMicros,
  sender,
  take,
  offerOf,
  piecesOf,
  short,
  arrivedWords,
} from "./test-transfers.ts";

describe("a receiver", () => {
  const source = sender();
  const offer = offerOf(source);
  const pieces = piecesOf(source, offer);
  const offered = { kind: "snapshotOffer", snapshot: offer } as const;

  function receiver(options: ConstructorParameters<typeof World>[0] = {}): World {
    const world = new World(options).host();
    world.core.deadline = 1e12 as Micros;
    world.settle();
    return world;
  }

  it("requests an offered snapshot, a few pieces ahead, and tells core and sender once it is complete", () => {
    const world = receiver();
    world.hear(offered);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
    for (const piece of pieces.slice(0, 6)) world.hear(piece);
    expect(short(world.said())).toEqual([4, 5, 6, 7, 8, 9].map((first) => `ask 10: ${first} + 1`));
    for (const piece of pieces.slice(6)) world.hear(piece);
    expect(short(world.said())).toEqual(["stored 10"]);
    expect(arrivedWords(world)).toEqual([`arrived 10 from ${peer}`]);
    expect(world.told).toEqual(["receiving 10 with 0", "received 10"]);
    world.sync();
    expect(world.group.applied).toBe(10);
    expect(world.state.contents).toEqual(new Uint8Array(92).fill(10));
  });

  it("D31: keeps what it has received while it takes a snapshot of its own", () => {
    // The received file gets its name some turns before the core hears of it.
    for (let turns = 0; turns < 12; turns++) {
      const world = receiver();
      take(world, 2);
      world.apply(3);
      world.group.takeSnapshot(() => {});
      world.hear(offered);
      for (const piece of pieces.slice(0, -1)) world.hear(piece);
      world.driver.receive(peer, groupName("main"), pieces.at(-1)!);
      for (let count = 0; count < turns; count++) world.turn();
      world.sync();
      world.sync();
      expect([world.failures, world.group.applied], `after ${turns} turns`).toEqual([[], 10]);
    }
  });

  it("D30: forgets the damage of a base that a received snapshot has replaced", () => {
    const world = sender(2);
    world.group.replaceSnapshot?.(logIndex(2));
    for (const message of [offered, ...pieces]) world.hear(message);
    world.sync();
    world.apply(11);
    expect(world.core.base?.index, "no snapshot is due").toBe(10);
    world.group.replaceSnapshot?.(logIndex(10));
    expect(world.told).toContain("damaged 10");
  });

  it("D35: repeats a request after a timeout", () => {
    const world = receiver();
    world.hear(offered);
    world.said();
    for (const number of [1, 2, 3]) world.hear(pieces[number]!);
    expect(world.said()).toEqual([]);
    world.advance(answerMicros);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
    world.hear(pieces[0]!);
    expect(short(world.said())).toEqual(["ask 10: 4 + 4"]);
  });

  it.each([
    [13, 4],
    [33, 8],
  ])(
    "D35: stops repeating its requests on a link where each piece takes %i fifths of the first timeout",
    (steps, duplicates) => {
      const world = receiver();
      world.hear(offered);
      const inFlight: number[] = [];
      let [sent, askedAt] = [0, 0];
      for (let step = 1; step < 1000 && !world.told.includes("received 10"); step++) {
        for (const said of world.said()) {
          if (said.kind !== "snapshotAsk") continue;
          inFlight.push(...Array.from({ length: said.count }, (_, at) => said.first + at));
          askedAt = world.time;
        }
        // A sender would have given up by now.
        expect(world.time - askedAt).toBeLessThan(limits.transferSilenceMsMax * 1000);
        world.advance((step * answerMicros) / 5);
        if (step % steps !== 0) continue;
        world.hear(pieces[inFlight.shift()!]!);
        sent += 1;
      }
      expect(world.told).toEqual(["receiving 10 with 0", "received 10"]);
      // It repeats four pieces at a time, until the first one has come.
      expect(sent).toBe(pieces.length + duplicates);
    },
  );

  it("D35: neither repeats nor gives up while its pieces wait behind those of another group", () => {
    const world = receiver();
    const other = groupName("other");
    world.driver.host({ ...world.hosting, name: other });
    world.core.deadline = 1e12 as Micros;
    world.hear(offered);
    world.said();
    for (let at = 0; at < 2 * silenceMicros; at += 0.9 * answerMicros) {
      world.advance(at);
      world.driver.receive(peer, other, pieces[0]!);
      world.settle();
    }
    expect(new Set(short(world.said()))).toEqual(new Set(["ask 10: 0 + 0"]));
    world.advance(world.time + 2 * answerMicros);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
  });

  it("D35: repeats its requests at once on a new connection to the sender", () => {
    const world = receiver();
    world.hear(offered);
    world.hear(pieces[0]!);
    world.said();
    world.driver.linkChanged(third, true);
    world.settle();
    expect(world.said()).toEqual([]);
    world.driver.linkChanged(peer, true);
    world.settle();
    expect(short(world.said())).toEqual(["ask 10: 1 + 4"]);
  });

  it("D35: continues with the pieces on disk after a restart, and with another sender of the same snapshot", () => {
    const before = receiver();
    before.hear(offered);
    for (const piece of pieces.slice(0, 3)) before.hear(piece);
    const world = receiver({ snapshots: before.snapshots });
    world.hear(offered, third);
    expect(world.transfers.map(({ to }) => to)).toEqual([third]);
    expect(short(world.said())).toEqual(["ask 10: 3 + 4"]);
    expect(world.told).toEqual([`receiving 10 with ${3 * offer.pieceBytes}`]);
    world.hear(offered, peer);
    expect(world.transfers.map(({ to }) => to)).toEqual([peer]);
    expect(short(world.said())).toEqual(["ask 10: 3 + 4"]);
    for (const piece of pieces.slice(3)) world.hear(piece);
    expect(arrivedWords(world)).toEqual([`arrived 10 from ${peer}`]);
  });

  it("D35: aborts if the sender is silent, keeps the pieces, and continues with the next offer", () => {
    const world = receiver();
    world.hear(offered);
    world.hear(pieces[0]!);
    for (let at = answerMicros; at <= silenceMicros + answerMicros; at += answerMicros) world.advance(at);
    expect(world.told.slice(-1)).toEqual(["notReceived 10"]);
    world.said();
    world.advance(5 * silenceMicros);
    expect(world.said()).toEqual([]);
    world.hear(offered);
    expect(short(world.said())).toEqual(["ask 10: 1 + 4"]);
  });

  it("D35: aborts if the sender no longer has the file, and accepts the next offer", () => {
    const world = receiver();
    world.hear(offered);
    world.hear({ kind: "snapshotGone", index: offer.index, contents: offer.contents }, third);
    world.hear(pieces[0]!);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4", "ask 10: 4 + 1"]);
    world.hear({ kind: "snapshotGone", index: offer.index, contents: offer.contents });
    const later = sender(20);
    world.arrive(later, 20);
    expect(arrivedWords(world)).toEqual([`arrived 20 from ${peer}`]);
    expect(world.files()).toEqual(["00000000000014@main.snapshot"]);
  });

  it("ignores other offers during a transfer, and accepts one after it has stalled", () => {
    const later = sender(20);
    const laterOffer = { kind: "snapshotOffer", snapshot: offerOf(later, 20) } as const;
    const world = receiver();
    world.hear(offered);
    world.hear(laterOffer, third);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
    world.advance(2 * answerMicros);
    world.said();
    world.hear(laterOffer, third);
    expect(short(world.said())).toEqual(["ask 20: 0 + 4"]);
  });

  it("tells sender and core if its state is already that far", () => {
    const world = receiver();
    world.apply(10);
    world.hear(offered);
    expect(short(world.said())).toEqual(["stored 10"]);
    expect(arrivedWords(world)).toEqual([`arrived 10 from ${peer}`]);
    expect(world.files()).toEqual([]);
  });

  it("tells sender and core if its state catches up during the transfer", () => {
    const world = receiver();
    world.hear(offered);
    world.hear(pieces[0]!);
    world.apply(12);
    expect(short(world.said()).slice(-1)).toEqual(["stored 10"]);
    expect(arrivedWords(world)).toEqual([`arrived 10 from ${peer}`]);
    expect(world.files()).toEqual([]);
    world.hear(pieces[1]!);
    expect(world.said()).toEqual([]);
  });

  it("D36: does not receive its own base again, and so keeps that file", () => {
    const world = receiver();
    world.arrive(source, 10);
    world.said();
    world.hear(offered);
    expect(short(world.said())).toEqual(["stored 10"]);
    world.sync();
    expect(world.group.applied).toBe(10);
  });

  /** A receiver that hashes snapshots, as with PBFT. It hears a second offer that many turns after the last piece. */
  function offeredWhileHashing(turns: number, again: OfferedSnapshot): World {
    const world = receiver({ hashSnapshot: () => ({ add: () => {}, finish: () => new Uint8Array(32) }) });
    world.hear(offered);
    for (const piece of pieces.slice(0, -1)) world.hear(piece);
    world.driver.receive(peer, groupName("main"), pieces.at(-1)!);
    while (!world.told.includes("received 10")) world.turn();
    for (let turn = 0; turn < turns; turn++) world.turn();
    for (const from of [peer, third])
      world.driver.receive(from, groupName("main"), { kind: "snapshotOffer", snapshot: again });
    world.settle();
    world.sync();
    return world;
  }

  it("pitfall 16: D36: keeps a snapshot that it is hashing, although another member offers it, too", () => {
    for (let turns = 0; turns <= pieces.length; turns++) {
      const world = offeredWhileHashing(turns, offer);
      expect(world.files(), `after ${turns} turns`).toEqual(["0000000000000a@main.snapshot"]);
      expect(world.group.applied).toBe(10);
    }
  });

  it("D36: installs a snapshot that it is hashing, although a member offers one that is not needed", () => {
    expect(offeredWhileHashing(1, { ...offer, index: logIndex(0) }).group.applied).toBe(10);
  });

  /** An agent for which the hash of a snapshot is all of its bytes. */
  function hashing(): World {
    const hashSnapshot = () => {
      const parts: Uint8Array[] = [];
      return { add: (part: Uint8Array) => void parts.push(part.slice()), finish: () => concatBytes(parts) };
    };
    return receiver({ hashSnapshot, snapshotLogBytes: 1e9 });
  }

  /** Delivers the whole snapshot, and stops before it is hashed. */
  function untilStored(world: World): void {
    for (const message of [offered, ...pieces.slice(0, -1)]) world.hear(message);
    world.driver.receive(peer, groupName("main"), pieces.at(-1)!);
    while (!world.told.includes("received 10")) world.turn();
  }

  it("D36: gives its core the hash of all bytes, as the member that took the snapshot does", () => {
    const [taker, world] = [hashing(), hashing()];
    take(taker, 10);
    world.arrive(taker, 10);
    const bytes = concatBytes([...taker.state.snapshot()]);
    expect([taker.core.base?.hash, world.core.base?.hash]).toEqual([bytes, bytes]);
  });

  it("D36: keeps a snapshot from its core if it is damaged before it is hashed, and receives it again", () => {
    const world = hashing();
    untilStored(world);
    world.snapshots.open(world.files()[0]!, "existing").write(150, new Uint8Array(8));
    world.settle();
    expect([arrivedWords(world), world.failures]).toEqual([[], []]);
    world.arrive(source, 10);
    expect(arrivedWords(world)).toEqual([`arrived 10 from ${peer}`]);
  });

  it("leaves no file open if its group is closed while it hashes or restores a snapshot", () => {
    for (let turns = 0; turns < 16; turns++) {
      const world = hashing();
      const problems = watchFiles(world.snapshots);
      world.state.restoreSteps = 2;
      untilStored(world);
      for (let turn = 0; turn < turns; turn++) {
        world.turn();
        if (world.core.base !== undefined) world.synced();
      }
      world.group.close();
      expect(problems(), `after ${turns} turns`).toEqual([]);
    }
  });

  it("D60: where members may lie, takes pieces only from the peer that has the turn", () => {
    const world = hashing();
    world.hear(offered);
    world.said();
    world.hear(offered, third);
    world.hear(pieces[0]!, third);
    expect(world.said()).toEqual([]);
    world.hear(pieces[0]!);
    expect(short(world.said())).toEqual(["ask 10: 4 + 1"]);
  });

  it("D36: refuses a snapshot that its core does not want", () => {
    const world = receiver();
    world.core.wantsSnapshot = () => false;
    world.hear(offered);
    expect([short(world.said()), world.files()]).toEqual([["failed 10"], []]);
  });

  it("D34: does not keep a piece that it has yet to request", () => {
    const world = receiver();
    for (const message of [offered, pieces[4]!, ...pieces.slice(0, 4)]) world.hear(message);
    expect(short(world.said()).at(-1)).toBe("ask 10: 7 + 1");
  });

  it("D34: ignores pieces that it did not request, has already, or that are damaged", () => {
    const world = receiver();
    world.hear(pieces[0]!);
    expect(world.files()).toEqual([]);
    world.hear(offered);
    world.said();
    world.hear(pieces[7]!);
    world.hear({ ...pieces[0]!, number: 1 });
    world.hear({ ...pieces[0]!, bytes: new Uint8Array(10) });
    world.hear({ ...pieces[0]!, bytes: new Uint8Array(200_000) });
    world.hear({ ...pieces[0]!, index: 11 as LogIndex });
    world.hear({ ...pieces[0]!, contents: 1 });
    world.hear(pieces[1]!);
    world.hear(pieces[1]!);
    expect(world.said()).toEqual([]);
    world.advance(answerMicros);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
    expect(world.failures).toEqual([]);
  });

  it.each([
    ["2^53 bytes", { byteLength: Number.MAX_SAFE_INTEGER }],
    ["no bytes in a piece", { pieceBytes: 0 }],
    ["pieces beyond the limit", { pieceBytes: limits.snapshotPieceBytesMax + 1 }],
    ["more pieces than the limit", { byteLength: 10 * limits.snapshotPiecesMax + 1 }],
    ["an anchor beyond the limit", { anchor: new Uint8Array(limits.snapshotAnchorBytesMax + 1) }],
  ])("D36: refuses an offer of %s", (_what, part) => {
    const world = receiver();
    world.hear({ kind: "snapshotOffer", snapshot: { ...offer, ...part } });
    expect(short(world.said())).toEqual(["failed 10"]);
    expect(world.files()).toEqual([]);
    expect(world.told).toEqual(["notReceived 10"]);
  });

  it("D36: rejects a snapshot whose pieces do not match as a whole, and accepts the right one", () => {
    const world = receiver();
    const lie = { ...offer, contents: offer.contents ^ 1 };
    world.hear({ kind: "snapshotOffer", snapshot: lie });
    for (const piece of pieces) world.hear({ ...piece, contents: lie.contents });
    expect(short(world.said()).slice(-1)).toEqual(["failed 10"]);
    expect(arrivedWords(world)).toEqual([]);
    expect(world.files()).toEqual([]);
    world.arrive(source, 10);
    expect(arrivedWords(world)).toEqual([`arrived 10 from ${peer}`]);
  });

  it("D36: receives a limited number at a time, of all groups of the agent; a further offer succeeds when repeated", () => {
    const world = receiver();
    const groups = ["one", "two", "three", "four"].map((name) => groupName(name));
    for (const name of groups) {
      const inner = new World().host();
      world.driver.host({ ...inner.hosting, name });
      world.driver.receive(peer, name, offered);
    }
    world.settle();
    expect(world.said()).toHaveLength(limits.arrivalsMax);
    world.hear(offered);
    expect(world.said()).toEqual([]);
    // The receiver forgets the waiting offer.
    world.advance(2 * answerMicros);
    world.said();
    world.driver.receive(peer, groups[2]!, {
      kind: "snapshotGone",
      index: offer.index,
      contents: offer.contents,
    });
    world.settle();
    world.hear(offered);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
  });

  it.each([
    ["takes up an offer that found no slot once one is free", 0, ["ask 10: 0 + 4"]],
    ["forgets an offer that found no slot if it is not repeated", 2 * answerMicros, []],
  ])("D36: %s", (_, waitMicros, asks) => {
    const world = receiver();
    const groups = ["one", "two", "three", "four"].map((name) => groupName(name));
    for (const name of groups) {
      world.driver.host({ ...new World().host().hosting, name });
      world.driver.receive(peer, name, offered);
    }
    world.settle();
    world.hear(offered);
    world.advance(waitMicros);
    world.said();
    const { index, contents } = offer;
    world.driver.receive(peer, groups[2]!, { kind: "snapshotGone", index, contents });
    world.settle();
    expect(short(world.said())).toEqual(asks);
  });

  it("D36: on a full disk reports it, deletes the pieces, and refuses offers for a while", () => {
    const disk = new (class extends MemoryDisk {
      isFull = false;
      override open(name: string, mode: "create" | "existing"): DiskFile {
        if (this.isFull) throw new DiskError("ENOSPC", "no room");
        const file = super.open(name, mode);
        return {
          name,
          byteLength: () => file.byteLength(),
          read: (offset, into) => file.read(offset, into),
          write: (offset, bytes) => {
            if (this.isFull) throw new DiskError("ENOSPC", "no room");
            file.write(offset, bytes);
          },
          sync: (done) => file.sync(done),
          syncNow: () => file.syncNow(),
          close: () => file.close(),
        };
      }
    })({ soon: (task) => world.soon.push(task) });
    const world: World = receiver({ snapshots: disk });
    world.hear(offered);
    world.hear(pieces[0]!);
    world.said();
    disk.isFull = true;
    world.hear(pieces[1]!);
    expect(short(world.said())).toEqual(["failed 10"]);
    expect(world.files()).toEqual([]);
    expect(world.group.status().snapshotFailure).toContain("no room");
    disk.isFull = false;
    world.hear(offered);
    expect(short(world.said())).toEqual(["failed 10"]);
    world.advance(limits.snapshotPausedMsMax * 1000);
    disk.isFull = true;
    world.hear(offered);
    disk.isFull = false;
    world.advance(2 * limits.snapshotPausedMsMax * 1000);
    world.said();
    world.hear(offered);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
    expect(world.failures).toEqual([]);
    world.apply(10);
    expect(world.group.status().snapshotFailure).toBeUndefined();
  });

  it("tells the sender to keep the file while its own disk is slow", () => {
    const held: (() => void)[] = [];
    const disk = new MemoryDisk({ soon: (task) => held.push(task) });
    const world = receiver({ snapshots: disk });
    world.hear(offered);
    for (const piece of pieces) world.hear(piece);
    world.said();
    for (let at = answerMicros; at <= 3 * silenceMicros; at += answerMicros) world.advance(at);
    expect(new Set(short(world.said()))).toEqual(new Set(["ask 10: 10 + 0"]));
    while (held.length > 0) held.shift()!();
    world.settle();
    while (held.length > 0) held.shift()!();
    world.settle();
    expect(short(world.said())).toEqual(["stored 10"]);
  });

  it("D30: reports a sync that hangs, until that ends", () => {
    const held: (() => void)[] = [];
    const world = receiver({ snapshots: new MemoryDisk({ soon: (task) => held.push(task) }) });
    world.hear(offered);
    for (const piece of pieces) world.hear(piece);
    for (let second = 1; second <= 10; second++) world.advance(second * 1_000_000);
    expect(world.group.status().snapshotFailure).toBeUndefined();
    world.advance(12_000_000);
    expect(world.group.status().snapshotFailure).toContain("hangs");
    for (const task of held) task();
    world.settle();
    expect([world.core.base?.index, world.group.status().snapshotFailure]).toEqual([10, undefined]);
  });

  it("frees its slot when its group is closed, and keeps the pieces", () => {
    const world = receiver();
    // Other groups take all slots but one.
    for (let count = 1; count < limits.arrivalsMax; count++) {
      const name = groupName(`other-${count}`);
      world.driver.host({ ...new World().host().hosting, name });
      world.driver.receive(peer, name, offered);
    }
    world.hear(offered);
    world.hear(pieces[0]!);
    world.group.close();
    world.settle();
    world.said();
    world.host().settle();
    world.hear(offered);
    expect(short(world.said())).toEqual(["ask 10: 1 + 4"]);
  });
});
