/** Snapshot transfers, seen from each end. */
import { describe, expect, it } from "vitest";
import { agentId, groupName, logIndex, type LogIndex, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { DiskError, type DiskFile } from "../journal/disk.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import { peer, World } from "./test-world.ts";
import type {
  OfferedSnapshot,
  SnapshotOffer,
  SnapshotPieceMessage,
  TransferMessage,
} from "./transfer-messages.ts";

const third = agentId("c");
const answerMicros = limits.transferAnswerMsMax * 1000;
const silenceMicros = limits.transferSilenceMsMax * 1000;

/** An agent whose base is a snapshot of ten entries, in ten pieces of ten bytes. */
function sender(index = 10): World {
  const world = new World({ snapshotLogBytes: 1e9 }).host();
  world.core.deadline = 1e12 as Micros;
  world.settle();
  take(world, index);
  return world;
}

function take(world: World, index: number): void {
  world.apply(index);
  world.state.contents = new Uint8Array(92).fill(index);
  world.group.takeSnapshot(() => {});
  world.settle();
  world.sync();
  expect(world.core.base?.index).toBe(index);
}

function offerOf(world: World, index = 10): OfferedSnapshot {
  world.transfer(peer, index);
  const [offer] = world.said() as SnapshotOffer[];
  return offer!.snapshot;
}

const ask = (offer: OfferedSnapshot, first: number, count: number): TransferMessage => ({
  kind: "snapshotAsk",
  index: offer.index,
  contents: offer.contents,
  first,
  count,
});

function piecesOf(world: World, offer: OfferedSnapshot): SnapshotPieceMessage[] {
  const pieces: SnapshotPieceMessage[] = [];
  for (let first = 0; first < 10; first += 4) {
    world.hear(ask(offer, first, 4));
    pieces.push(...(world.said() as SnapshotPieceMessage[]));
  }
  return pieces;
}

const short = (messages: readonly TransferMessage[]): string[] =>
  messages.map((message) => {
    switch (message.kind) {
      case "snapshotOffer":
        return `offer ${message.snapshot.index}`;
      case "snapshotAsk":
        return `ask ${message.index}: ${message.first} + ${message.count}`;
      case "snapshotPiece":
        return `piece ${message.index}: ${message.number}`;
      case "snapshotGone":
        return `gone ${message.index}`;
      case "snapshotEnded":
        return `${message.outcome} ${message.index}`;
    }
  });
const sentWords = (world: World): string[] => world.core.heard.filter((word) => word.startsWith("sent"));
const arrivedWords = (world: World): string[] =>
  world.core.heard.filter((word) => word.startsWith("arrived"));

describe("a sender", () => {
  it("offers a snapshot that its core wants a peer to have, and sends requested pieces, one per turn", () => {
    const world = sender();
    world.transfer(peer, 10);
    const [message] = world.said();
    expect(message).toMatchObject({
      kind: "snapshotOffer",
      snapshot: { index: 10, byteLength: 100, pieceBytes: 10, digest: world.state.digest() },
    });
    const { snapshot } = message as SnapshotOffer;
    world.driver.receive(peer, groupName("main"), ask(snapshot, 3, 3));
    for (const number of [3, 4, 5]) {
      world.turn();
      expect(short(world.said())).toEqual([`piece 10: ${number}`]);
    }
    world.settle();
    expect(world.said()).toEqual([]);
  });

  it("D34: sends no more at a time than a request may ask for, and only existing pieces", () => {
    const world = sender();
    const offer = offerOf(world);
    world.hear(ask(offer, 0, 200));
    expect(world.said()).toHaveLength(limits.piecesAskedMax);
    world.hear(ask(offer, 9, 4));
    expect(short(world.said())).toEqual(["piece 10: 9"]);
    world.hear(ask(offer, 10, 1));
    world.hear(ask(offer, 4_000_000_000, 255));
    world.hear(ask(offer, 0, 0));
    expect(world.said()).toEqual([]);
  });

  it("D34: sends all requested pieces, also if more are requested meanwhile", () => {
    const world = sender();
    const offer = offerOf(world);
    const hear = (first: number, count: number): void =>
      world.driver.receive(peer, groupName("main"), ask(offer, first, count));
    hear(0, 3);
    world.turn();
    hear(3, 1);
    hear(0, 0);
    world.turn();
    hear(4, 1);
    world.settle();
    expect(short(world.said()), "in order, each once").toEqual([0, 1, 2, 3, 4].map((n) => `piece 10: ${n}`));

    hear(4, 1);
    hear(1, 3);
    world.settle();
    expect(short(world.said()), "requests that arrive out of order").toEqual(
      [1, 2, 3, 4].map((n) => `piece 10: ${n}`),
    );

    hear(5, 4);
    world.turn();
    hear(5, 1);
    world.settle();
    expect(short(world.said()), "a lost piece is requested again").toEqual(
      [5, 5, 6, 7, 8].map((n) => `piece 10: ${n}`),
    );

    hear(5, 4);
    world.turn();
    hear(3, 1);
    world.settle();
    expect(short(world.said()), "a request for other pieces replaces the waiting ones").toEqual([
      "piece 10: 5",
      "piece 10: 3",
    ]);

    hear(0, 4);
    hear(4, 200);
    world.settle();
    expect(world.said(), "never more than the window").toHaveLength(limits.piecesAskedMax);
  });

  it("serves several peers in turn", () => {
    const world = sender();
    const offer = offerOf(world);
    world.driver.receive(peer, groupName("main"), ask(offer, 0, 2));
    world.driver.receive(third, groupName("main"), ask(offer, 5, 2));
    world.settle();
    expect(world.transfers.map(({ to }) => to)).toEqual([peer, third, peer, third]);
  });

  it("D35: keeps no state: after a restart it sends what is requested", () => {
    const before = sender();
    const offer = offerOf(before);
    const world = new World({ snapshots: before.snapshots, base: before.core.base }).host();
    world.settle();
    world.hear(ask(offer, 7, 2));
    expect(short(world.said())).toEqual(["piece 10: 7", "piece 10: 8"]);
  });

  it("reports a snapshot that it no longer has, or that is a different one of the same index", () => {
    const world = sender();
    const offer = offerOf(world);
    world.hear(ask({ ...offer, index: logIndex(9) }, 0, 1));
    world.hear(ask({ ...offer, contents: offer.contents ^ 1 }, 0, 1));
    expect(short(world.said())).toEqual(["gone 9", "gone 10"]);
  });

  it("D37: tells its core once that the snapshot is stored, or that the transfer failed", () => {
    const world = sender();
    const { index, contents } = offerOf(world);
    world.hear({ kind: "snapshotEnded", index, contents, outcome: "stored" });
    expect(sentWords(world)).toEqual([`sent 10 to ${peer}: stored`]);
    world.transfer(peer, 10);
    world.hear({ kind: "snapshotEnded", index, contents, outcome: "failed" });
    expect(sentWords(world).slice(1)).toEqual([`sent 10 to ${peer}: failed`]);
    world.advance(5 * silenceMicros);
    expect(sentWords(world)).toHaveLength(2);
  });

  it("D37: aborts a transfer if the peer is silent for too long, but not if it still needs the file", () => {
    const world = sender();
    const offer = offerOf(world);
    for (let at = answerMicros; at < 3 * silenceMicros; at += answerMicros) {
      world.hear(ask(offer, 0, 0));
      world.advance(at);
    }
    expect(sentWords(world)).toEqual([]);
    world.advance(4 * silenceMicros);
    expect(sentWords(world)).toEqual([`sent 10 to ${peer}: failed`]);
  });

  it("repeats the offer when its core asks again, but not during the transfer", () => {
    const world = sender();
    const offer = offerOf(world);
    world.transfer(peer, 10);
    world.advance(answerMicros - 1000);
    world.transfer(peer, 10);
    expect(world.said()).toEqual([]);
    world.advance(answerMicros);
    world.transfer(peer, 10);
    expect(short(world.said())).toEqual(["offer 10"]);
    world.hear(ask(offer, 0, 1));
    world.said();
    world.advance(answerMicros * 1.5);
    world.transfer(peer, 10);
    expect(world.said()).toEqual([]);
  });

  it("D37: tells its core if the file is missing", () => {
    const world = sender();
    world.transfer(peer, 7);
    expect(world.said()).toEqual([]);
    expect(sentWords(world)).toEqual([`sent 7 to ${peer}: failed`]);
  });

  it("D31: keeps the file that a peer is receiving, although there is a newer base, until the end", () => {
    const world = sender();
    const offer = offerOf(world);
    world.hear(ask(offer, 0, 1));
    take(world, 20);
    expect(world.files()).toHaveLength(2);
    world.hear(ask(offer, 1, 1));
    expect(short(world.said()).slice(-1)).toEqual(["piece 10: 1"]);
    const { index, contents } = offer;
    world.hear({ kind: "snapshotEnded", index, contents, outcome: "stored" });
    expect(world.files()).toEqual(["00000000000014@main.snapshot"]);
  });

  it("D31: keeps the older of two such files, so that the earlier transfer finishes", () => {
    const world = sender();
    const first = offerOf(world);
    take(world, 20);
    world.transfer(third, 20);
    const second = (world.said()[0] as SnapshotOffer).snapshot;
    take(world, 30);
    expect(world.files()).toEqual(["0000000000000a@main.snapshot", "0000000000001e@main.snapshot"]);
    expect(sentWords(world)).toEqual([`sent 20 to ${third}: failed`]);
    world.hear(ask(second, 0, 1), third);
    world.hear(ask(first, 0, 1));
    expect(short(world.said())).toEqual(["gone 20", "piece 10: 0"]);
    world.advance(2 * silenceMicros);
    expect(world.files()).toEqual(["0000000000001e@main.snapshot"]);
  });

  it("D37: detects damage before its peer does, aborts, and takes another snapshot at once", () => {
    const world = sender();
    const offer = offerOf(world);
    world.snapshots.open("0000000000000a@main.snapshot", "existing").write(120, new Uint8Array(4));
    world.apply(11);
    for (const piece of [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]) world.hear(ask(offer, piece, 1));
    expect(short(world.said())).toContain("gone 10");
    expect(sentWords(world)).toEqual([`sent 10 to ${peer}: failed`]);
    expect(world.told).toContain("damaged 10");
    expect(world.core.base?.index).toBe(11);
    world.sync();
    expect(world.files()).toEqual(["0000000000000b@main.snapshot"]);
  });
});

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

  it("D35: stops repeating its requests on a link where each piece takes longer than the first timeout", () => {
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
      if (step % 13 !== 0) continue;
      world.hear(pieces[inFlight.shift()!]!);
      sent += 1;
    }
    expect(world.told).toEqual(["receiving 10 with 0", "received 10"]);
    // Two repeats of four pieces, until the timeout has grown.
    expect(sent).toBe(pieces.length + 8);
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
    world.driver.receive(peer, groups[2]!, {
      kind: "snapshotGone",
      index: offer.index,
      contents: offer.contents,
    });
    world.settle();
    world.hear(offered);
    expect(short(world.said())).toEqual(["ask 10: 0 + 4"]);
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

  it("frees its slot when its group is closed, and keeps the pieces", () => {
    const world = receiver();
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
