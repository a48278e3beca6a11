/**
 * Goal: an arriving snapshot becomes the same file that the sender has, for any order and repetition of its pieces and any
 * number of restarts; nothing else ever becomes a snapshot. Method: two test stages, one of which has the snapshot.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { equalBytes } from "../core/bytes.ts";
import { crc32 } from "../core/checksum.ts";
import { groupName, logIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { PieceFormat, type FiledSnapshot } from "./snapshot-format.ts";
import type { SnapshotReader } from "./snapshot-reader.ts";
import { allPieces, nameOf, pieceBytes, SnapshotStage, stateBytes } from "../../test/support/snapshots.ts";
import { watchFiles } from "./test-files.ts";

const index = 7;
const bytes = stateBytes(1, 8 * pieceBytes + 30);

function senderWith(content: Uint8Array): { snapshot: FiledSnapshot; reader: SnapshotReader } {
  const stage = new SnapshotStage({ seed: 99 });
  const snapshot = stage.take(nameOf(index), content);
  return { snapshot, reader: stage.reader(index) };
}

const { snapshot, reader } = senderWith(bytes);

describe("an arriving snapshot", () => {
  it("equals the sender's, whatever the order and repetition of its pieces", async () => {
    await fc.assert(
      fc.property(
        fc.shuffledSubarray([...allPieces(snapshot), ...allPieces(snapshot)], { minLength: 18 }),
        (numbers) => {
          const stage = new SnapshotStage();
          const arrival = stage.receive(snapshot);
          const seen = new Set<number>();
          for (const number of numbers) {
            const expected = seen.has(number) ? "known" : "taken";
            expect(stage.feed(arrival, reader, [number])).toEqual([expected]);
            seen.add(number);
            const missing = allPieces(snapshot).find((each) => !seen.has(each));
            expect(arrival.next).toBe(missing ?? 9);
          }
          arrival.finish();
          stage.clock.run();
          expect(arrival.result).toEqual({ kind: "stored" });
          expect(stage.crash().contents(index)).toEqual(bytes);
          expect(stage.reader(index).snapshot).toEqual(snapshot);
        },
      ),
      { numRuns: 50 },
    );
  });

  it("J23: rejects pieces with a wrong position, a wrong length or a flipped bit", () => {
    const stage = new SnapshotStage();
    const arrival = stage.receive(snapshot);
    const { bytes: second = new Uint8Array(0), checksum = 0 } = reader.piece(1) ?? {};
    expect(arrival.add(2, second, checksum)).toBe("refused");
    expect(arrival.add(1, second.subarray(1), checksum)).toBe("refused");
    expect(arrival.add(9, second, checksum)).toBe("refused");
    expect(arrival.add(1e15, second, checksum)).toBe("refused");
    expect(arrival.add(1, second, checksum ^ 1)).toBe("refused");
    const flipped = second.slice();
    flipped[50]! ^= 4;
    expect(arrival.add(1, flipped, checksum)).toBe("refused");
    expect(arrival.add(1, second, checksum)).toBe("taken");
  });

  it.each([
    [1, pieceBytes + 1],
    [1, pieceBytes - 1],
    [8, 0],
    [9, 0],
  ])("J23: rejects a piece %i of %i bytes, although it has the right checksum", (number, byteLength) => {
    const whole = { ...snapshot, byteLength: 9 * pieceBytes };
    const piece = new Uint8Array(byteLength);
    const checksum = new PieceFormat(whole, crc32).checksum(number, piece);
    expect(new SnapshotStage().receive(whole).add(number, piece, checksum)).toBe("refused");
  });

  it("J23: is rejected if its pieces are valid but come from two files with equal metadata", () => {
    const another = senderWith(stateBytes(2, bytes.length));
    expect(another.snapshot).not.toEqual(snapshot);
    const stage = new SnapshotStage();
    const arrival = stage.receive(snapshot);
    expect(stage.feed(arrival, reader, [0, 1, 2, 3])).not.toContain("refused");
    expect(stage.feed(arrival, another.reader, [4, 5, 6, 7, 8])).not.toContain("refused");
    arrival.finish();
    stage.clock.run();
    expect(arrival.result).toEqual({ kind: "mixed" });
    expect(stage.files()).toEqual([]);
  });

  it("J22: does not count as a snapshot before all of it is durable", () => {
    const stage = new SnapshotStage();
    const arrival = stage.receive(snapshot);
    stage.feed(arrival, reader, allPieces(snapshot));
    stage.disk.hang(1_000_000);
    arrival.finish();
    stage.clock.run(900_000);
    expect(arrival.result).toBeUndefined();
    expect(stage.files("snapshot")).toEqual([]);
  });

  it("may have no pieces", () => {
    const empty = senderWith(new Uint8Array(0));
    const stage = new SnapshotStage();
    const arrival = stage.receive(empty.snapshot);
    expect(arrival.isWhole).toBe(true);
    arrival.finish();
    stage.clock.run();
    expect(stage.contents(index)).toEqual(new Uint8Array(0));
  });

  it("reports when it accepts pieces, and when there is a result", () => {
    const stage = new SnapshotStage();
    let changes = 0;
    const arrival = stage.store.receive(snapshot, () => {
      changes += 1;
    });
    expect([changes, arrival?.isOpen]).toEqual([0, false]);
    stage.clock.run();
    expect([changes, arrival?.isOpen]).toEqual([1, true]);
    stage.feed(arrival!, reader, allPieces(snapshot));
    arrival?.finish();
    stage.clock.run();
    expect([changes, arrival?.result?.kind]).toEqual([2, "stored"]);
  });
});

describe("the pieces on disk", () => {
  it("J26: are used after a restart, up to the first missing one", () => {
    const stage = new SnapshotStage();
    stage.feed(stage.receive(snapshot), reader, [0, 1, 2, 5]);
    stage.kill();
    expect(stage.files("arriving")).toHaveLength(1);
    const arrival = stage.receive(snapshot);
    expect(arrival.next).toBe(3);
    stage.feed(arrival, reader, [3, 4, 5, 6, 7, 8]);
    arrival.finish();
    stage.clock.run();
    expect(stage.contents(index)).toEqual(bytes);
  });

  it("J26: are used after a power failure at any moment, as far as they are valid", () => {
    const kept = new Set<number>();
    for (let seed = 1; seed <= 60; seed++) {
      const stage = new SnapshotStage({ seed });
      stage.feed(stage.receive(snapshot), reader, [0, 1, 2, 3, 4, 5]);
      stage.crash();
      const arrival = stage.receive(snapshot);
      kept.add(arrival.next);
      stage.feed(
        arrival,
        reader,
        allPieces(snapshot).filter((number) => number >= arrival.next),
      );
      arrival.finish();
      stage.clock.run();
      expect(stage.crash().contents(index)).toEqual(bytes);
    }
    // The pieces that survive a power failure differ, and so does the first missing one.
    expect(kept.size).toBeGreaterThan(2);
  });

  it("pitfall 24: J26: are written again, since after a failed sync they may be only in the page cache", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const stage = new SnapshotStage({ seed });
      const first = stage.receive(snapshot);
      stage.feed(first, reader, allPieces(snapshot));
      stage.disk.failNextSync("error");
      first.finish();
      stage.clock.run();
      expect(stage.failures).toHaveLength(1);
      stage.kill();
      const second = stage.receive(snapshot);
      expect(second.isWhole).toBe(true);
      second.finish();
      stage.clock.run();
      expect(stage.crash().contents(index)).toEqual(bytes);
    }
  });

  it("J26: are not used if they are damaged", () => {
    const stage = new SnapshotStage();
    stage.feed(stage.receive(snapshot), reader, [0, 1, 2, 3]);
    const [name = ""] = stage.files("arriving");
    const header = stage.disk.contents(name).length - 4 * (pieceBytes + 4);
    stage.disk.flipBit(name, header + 2 * (pieceBytes + 4) + 50, 3);
    stage.kill();
    expect(stage.receive(snapshot).next).toBe(2);
    stage.disk.flipBit(name, 20, 3);
    stage.kill();
    expect(stage.receive(snapshot).next).toBe(0);
  });

  it("J26: stay when a snapshot of another group arrives", () => {
    const stage = new SnapshotStage();
    stage.feed(stage.receive(snapshot), reader, [0, 1, 2]);
    stage.kill().receive({ ...snapshot, group: groupName("other"), index: logIndex(9) });
    expect(stage.receive(snapshot).next).toBe(3);
  });

  it("J25: are deleted if the disk has no room to write them again", () => {
    const stage = new SnapshotStage();
    stage.feed(stage.receive(snapshot), reader, [0, 1, 2]);
    // The file is opened, and its header and first piece are written.
    stage.kill().disk.failOperation(stage.disk.operations + 3, "full");
    expect([stage.receive(snapshot).result?.kind, stage.files(), stage.failures]).toEqual(["full", [], []]);
  });

  it("J26: are deleted when another snapshot arrives, even one of the same index", () => {
    const stage = new SnapshotStage();
    const first = stage.receive(snapshot);
    stage.feed(first, reader, [0, 1, 2]);
    first.end("keep");
    const another = senderWith(stateBytes(2, bytes.length));
    expect(stage.receive(another.snapshot).next).toBe(0);
    stage.kill();
    stage.receive({ ...snapshot, index: logIndex(9) });
    expect(stage.files()).toEqual(["00000000000009@main.arriving"]);
  });
});

describe("without free space", () => {
  it("J25: the arrival is aborted and its file deleted, and a later one succeeds", () => {
    const stage = new SnapshotStage({ disk: { capacityBytes: 600 } });
    const arrival = stage.receive(snapshot);
    expect(stage.feed(arrival, reader, [0, 1, 2, 3, 4])).toEqual([
      "taken",
      "taken",
      "taken",
      "taken",
      "full",
    ]);
    expect(arrival.result?.kind).toBe("full");
    stage.clock.run();
    expect(stage.files()).toEqual([]);
    expect(stage.failures).toEqual([]);
    stage.disk.setCapacity(5000);
    const again = stage.receive(snapshot);
    stage.feed(again, reader, allPieces(snapshot));
    again.finish();
    stage.clock.run();
    expect(stage.contents(index)).toEqual(bytes);
  });

  it("J25: there is no arrival if even the file can't be created", () => {
    const stage = new SnapshotStage();
    stage.disk.failOperation(2, "full");
    expect(stage.store.receive(snapshot, () => {})).toBeUndefined();
    expect(stage.failures).toEqual([]);
  });

  it("J25: the last sync may fail, too", () => {
    const stage = new SnapshotStage();
    const arrival = stage.receive(snapshot);
    stage.feed(arrival, reader, allPieces(snapshot));
    stage.disk.failOperation(stage.disk.operations + 1, "full");
    arrival.finish();
    stage.clock.run();
    expect(arrival.result?.kind).toBe("full");
    expect(stage.files()).toEqual([]);
  });
});

it.each(["close", "remove"] as const)("each file is closed once, whenever all work ends: %s", (how) => {
  for (let steps = 0; steps < 22; steps++) {
    const stage = new SnapshotStage();
    stage.take(nameOf(1), bytes);
    // The pieces of one arrival can be used, those of the other can't.
    const foreign = { ...snapshot, group: groupName("other") };
    stage.feed(stage.receive(snapshot), reader, allPieces(snapshot));
    stage.receive({ ...foreign, contents: 1 });
    const problems = watchFiles(stage.kill().disk);
    stage.reader(1).close();
    stage.reader(1);
    stage.begin(nameOf(2), bytes.subarray(0, 10));
    const arrivals = [snapshot, foreign].map((one) => stage.store.receive(one, () => {})!);
    for (let step = 0; step < steps; step++) {
      stage.clock.step();
      if (arrivals[0]!.isWhole) arrivals[0]!.finish();
    }
    if (how !== "close") {
      for (const arrival of arrivals) arrival.end(how);
      stage.clock.run();
    }
    const closed: string[][] = [];
    stage.store.close(() => closed.push(problems()));
    stage.clock.run();
    expect([closed, stage.failures], `after ${steps} steps`).toEqual([[[]], []]);
  }
});

describe("a large snapshot", () => {
  const large = new SnapshotStage({ seed: 4 }).open(limits.snapshotPieceBytesMax);
  const content = new Uint8Array(40 * limits.snapshotPieceBytesMax + 5).map((_, at) => at % 251);
  const taken = large.take(nameOf(index), content);
  const source = large.reader(index);

  it("J24: is synced as it arrives, and reports when the disk falls behind", () => {
    const stage = new SnapshotStage();
    const arrival = stage.receive(taken);
    let behind = 0;
    for (const number of allPieces(taken)) {
      expect(stage.feed(arrival, source, [number])).toEqual(["taken"]);
      if (!arrival.isBehind) continue;
      behind += 1;
      stage.clock.run();
      expect(arrival.isBehind).toBe(false);
    }
    // While one MiB is being synced, two more may arrive.
    expect(behind).toBe(3);
    arrival.finish();
    stage.clock.run();
    expect(equalBytes(stage.contents(index), content)).toBe(true);
  });

  it("ends correctly if the last piece arrives during a sync", () => {
    const stage = new SnapshotStage();
    const arrival = stage.receive(taken);
    stage.feed(arrival, source, allPieces(taken));
    expect(arrival.draft.waits).toBe(true);
    arrival.finish();
    stage.clock.run();
    expect(arrival.result).toEqual({ kind: "stored" });
    expect(equalBytes(stage.crash().contents(index), content)).toBe(true);
  });
});
