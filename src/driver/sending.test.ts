/** Snapshot transfers, seen from the sender. */
import { describe, expect, it } from "vitest";
import { groupName, logIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { DiskError } from "../journal/disk.ts";
import { watchFiles } from "../journal/test-files.ts";
import { peer, World } from "./test-world.ts";
import type { SnapshotOffer } from "./transfer-messages.ts";
import {
  third,
  answerMicros,
  silenceMicros,
  sender,
  take,
  offerOf,
  ask,
  short,
  sentWords,
} from "./test-transfers.ts";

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

  it("D18: offers no snapshot to a peer whose program may not know the logged rules", () => {
    for (const [inForce, version, said] of [
      [{ number: 1 }, 2, ["offer 10"]],
      [{ number: 2, kinds: new Map() }, 2, []],
      [{ number: 2, kinds: new Map() }, 3, ["offer 10"]],
    ] as const) {
      const world = sender();
      Object.assign(world.state, { rules: { inForce } });
      world.versions.set(peer, version);
      world.transfer(peer, 10);
      expect(short(world.said())).toEqual(said);
    }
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

  it("has a file open only while a peer receives it", () => {
    const world = sender();
    const offer = offerOf(sender());
    const problems = watchFiles(world.snapshots);
    const ends = [
      () =>
        world.hear({
          kind: "snapshotEnded",
          index: offer.index,
          contents: offer.contents,
          outcome: "stored",
        }),
      () => world.advance(2 * silenceMicros),
      () => world.transfer(peer, 7),
      () => world.group.close(),
    ];
    world.hear(ask({ ...offer, contents: 1 }, 0, 1));
    for (const end of ends) {
      expect(problems()).toEqual([]);
      world.hear(ask(offer, 0, 1));
      expect(problems()).toHaveLength(1);
      end();
    }
    expect(problems()).toEqual([]);
  });

  it("D37: tells its core if the file can't be opened, and continues", () => {
    const world = sender();
    world.snapshots.open = () => {
      throw new DiskError("EMFILE", "too many open files");
    };
    world.transfer(peer, 10);
    expect([sentWords(world), world.failures]).toEqual([[`sent 10 to ${peer}: failed`], []]);
  });

  it("D37: pauses, and says why, if the snapshot that replaces an unreadable one can't be read either", () => {
    const world = sender();
    const open = world.snapshots.open.bind(world.snapshots);
    world.snapshots.open = (name, mode) => {
      if (mode === "existing") throw new DiskError("EIO", "i/o error");
      return open(name, mode);
    };
    for (const index of [10, 11]) {
      world.transfer(peer, index);
      world.apply(index + 1);
    }
    expect(world.core.base?.index).toBe(11);
    expect(world.group.status().snapshotFailure).toContain("can't read it");
    world.advance(limits.snapshotPausedMsMax * 1000);
    expect([world.core.base?.index, world.group.status().snapshotFailure]).toEqual([12, undefined]);
  });

  it("D37: reports a file that it can't open only until it can, also in an idle group", () => {
    const world = sender();
    const open = world.snapshots.open.bind(world.snapshots);
    world.snapshots.open = () => {
      throw new DiskError("EMFILE", "too many open files");
    };
    world.transfer(peer, 10);
    expect(world.group.status().snapshotFailure).toContain("can't read it");
    world.snapshots.open = open;
    world.transfer(peer, 10);
    expect([short(world.said()), world.group.status().snapshotFailure]).toEqual([["offer 10"], undefined]);
  });

  it("D37: goes on reporting a damaged piece, although the file can be opened", () => {
    const world = sender();
    const { index } = world.core.base!;
    world.group.replaceSnapshot?.(index);
    world.transfer(peer, index);
    expect(world.group.status().snapshotFailure).toContain("damaged");
  });

  it("D36: does not take its base for damaged if a peer asks for a snapshot that it never had", () => {
    const world = sender();
    world.hear(ask({ ...offerOf(world), index: logIndex(9) }, 0, 1));
    world.apply(11);
    expect(world.core.base?.index).toBe(10);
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
    world.apply(12);
    expect(world.core.base?.index, "one is enough").toBe(11);
  });
});
