import { describe, expect, it } from "vitest";
import { filler, journalId, JournalStage, segmentBytes } from "../../test/support/journal.ts";
import { crc32 } from "../core/checksum.ts";
import { limits } from "../core/limits.ts";
import { watchFiles } from "./test-files.ts";
import { DiskError } from "./disk.ts";
import { decodeLabel } from "./format.ts";

/** A disk with room for this many segments. */
const room = (segments: number): { capacityBytes: number } => ({ capacityBytes: segments * segmentBytes });

describe("the next segment", () => {
  it("pitfall 25: J10: is zeroed and synced under a temporary name, then renamed, then the folder is synced", () => {
    const stage = new JournalStage().open();
    stage.append("a", filler("1", 8000));
    stage.flush();
    // At any moment, a segment with its final name has its full length.
    const seen = new Set<string>();
    do {
      for (const name of stage.disk.list()) seen.add(name);
      for (const name of stage.segments()) {
        expect(stage.disk.contents(name).byteLength).toBe(segmentBytes);
      }
    } while (stage.clock.step());
    expect([...seen].toSorted()).toEqual([
      "journal-00000001.segment",
      "journal-00000002.segment",
      "journal-00000002.temporary",
    ]);
  });

  it("J18: is zeroed in small pieces, spread over the first half of the active segment", () => {
    const bytes = 4 * 1024 * 1024;
    const stage = new JournalStage({ segmentBytes: bytes, blockBytesMax: 128 * 1024 }).open();
    const zeroed = (): number => {
      const temporary = stage.disk.list().find((name) => name.endsWith(".temporary"));
      return temporary === undefined ? 0 : stage.disk.contents(temporary).byteLength;
    };
    const lengths = new Set<number>();
    // The label, and the block that every start writes.
    let used = 2 * limits.sectorBytes;
    while (stage.segments().length === 1) {
      expect(used).toBeLessThan(bytes / 2 + 100 * 1024);
      stage.append("a", filler("value", 99 * 1024));
      stage.flush();
      used += 100 * 1024;
      do lengths.add(zeroed());
      while (stage.clock.step());
      expect(zeroed()).toBeLessThanOrEqual(2 * used + limits.zeroedBytesMax);
    }
    const pieces = bytes / limits.zeroedBytesMax;
    expect([...lengths].filter((length) => length > 0)).toEqual(
      Array.from({ length: pieces }, (_, piece) => (piece + 1) * limits.zeroedBytesMax),
    );
  });

  it("J18: catches up with a log of large blocks, by at most a block's worth in a step", () => {
    const stage = new JournalStage({
      segmentBytes: limits.segmentBytes,
      blockBytesMax: limits.blockBytesMax,
    }).open();
    for (let count = 0; count < 6; count++) stage.append("a", filler("value", 1_000_000));
    stage.flush();
    const temporary = stage.disk.list().find((name) => name.endsWith(".temporary"))!;
    const lengths = new Set([0]);
    do lengths.add(stage.disk.contents(temporary).byteLength);
    while (stage.clock.step());
    const steps = [...lengths].map((length, at, all) => length - (all[at - 1] ?? 0));
    expect(Math.max(...lengths)).toBeGreaterThan(12_000_000);
    expect(Math.max(...steps)).toBe(limits.blockBytesMax);
    expect(steps.length).toBeLessThan(8);
  });

  it("is zeroed without a pause if a block waits for it", () => {
    const stage = new JournalStage().open();
    // The last record does not fit into the first segment, which has not been filled further since the next one was started.
    for (let block = 0; block < 8; block++) stage.append("a", filler(`${block}`, 8000));
    stage.flush().clock.run();
    expect(stage.durable.get("a")).toBe(8);
    expect(stage.segments()).toHaveLength(2);
  });

  it("is not created before a block was written", () => {
    const stage = new JournalStage().open();
    stage.clock.run();
    expect(stage.segments()).toHaveLength(1);
  });

  it("that can't be created for another reason than a full disk stops the agent", () => {
    const stage = new JournalStage().open();
    stage.append("a", "1");
    stage.disk.failOperation(stage.disk.operations + 1, "error");
    stage.flush();
    expect(stage.failures).toHaveLength(1);
  });
});

describe("a full disk", () => {
  it("J14: is reported, and the rest of the segment still accepts necessary records", () => {
    const stage = new JournalStage({ disk: room(1) }).open();
    expect(stage.journal.diskFull).toBe(false);
    stage.store("a", "vote 1");
    expect(stage.journal.diskFull).toBe(true);
    for (let vote = 2; vote <= 10; vote++) stage.store("a", `vote ${vote}`);
    expect(stage.failures).toEqual([]);
    expect(stage.durable.get("a")).toBe(10);
    expect(stage.disk.list()).toEqual(["journal-00000001.segment"]);
  });

  it("J14: fails only when the last sector is used, and loses nothing that was promised", () => {
    const stage = new JournalStage({ disk: room(1) }).open();
    let votes = 0;
    while (stage.failures.length === 0) stage.store("a", `vote ${(votes += 1)}`);
    // 16 sectors: a label, the block that `open` wrote, and one for each vote.
    expect(stage.durable.get("a")).toBe(14);
    expect(stage.failures[0]).toMatchObject({ code: "DISK_FULL" });
    stage.disk.setCapacity(10 * segmentBytes);
    stage.crash();
    expect(stage.recovered("a")).toHaveLength(14);
  });

  it("J14: is tried again now and then, and recovers", () => {
    const stage = new JournalStage({ disk: room(1) }).open();
    stage.store("a", "1");
    expect(stage.journal.diskFull).toBe(true);
    stage.disk.setCapacity(10 * segmentBytes);
    const before = stage.disk.operations;
    stage.flush();
    stage.clock.run();
    // Not at once, to avoid hammering a full disk every turn.
    expect(stage.disk.operations).toBe(before);
    for (let turn = 0; turn < 70; turn++) stage.flush().clock.run();
    expect(stage.journal.diskFull).toBe(false);
    for (let record = 0; record < 30; record++) stage.store("a", filler(`${record}`, 6000));
    expect(stage.failures).toEqual([]);
  });

  it("J14: ends without a write, if we look for room and there is some", () => {
    const stage = new JournalStage({ disk: room(1) }).open();
    stage.store("a", "1");
    for (const segments of [1, 10]) {
      stage.disk.setCapacity(room(segments).capacityBytes);
      stage.journal.lookForRoom();
      stage.clock.run();
      expect([stage.failures, stage.journal.diskFull]).toEqual([[], segments === 1]);
    }
  });

  it("J14: does not stop a start that copies more than a segment forward", () => {
    const options = { segmentsKeptMax: 100 };
    const stage = new JournalStage(options).open();
    for (let life = 0; life < 30; life++) {
      stage.store("a", filler(`${life}`, 3500));
      stage.store("a", "vote");
      stage.crash();
    }
    // The next start finds its segment prepared, and room for only a part of another.
    stage.store("a", filler("last", 7000));
    stage.disk.setCapacity(stage.disk.usedBytes + 0.75 * segmentBytes);
    options.segmentsKeptMax = 4;
    stage.crash().clock.run();
    for (let vote = 0; vote < 30; vote++) stage.store("a", "vote");
    expect([stage.failures, stage.journal.diskFull]).toEqual([[], false]);
    expect(stage.crash().recovered("a")).toHaveLength(91);
  });

  it("J14: a block that needs the next segment tries at once", () => {
    const stage = new JournalStage({ disk: room(1) }).open();
    stage.store("a", "1");
    stage.disk.setCapacity(10 * segmentBytes);
    for (let record = 0; record < 12; record++) stage.append("a", filler(`${record}`, 7000));
    stage.flush();
    stage.clock.run();
    expect(stage.failures).toEqual([]);
    expect(stage.durable.get("a")).toBe(13);
  });

  it("J14: recovers without more space once records are released, since their segments are freed", () => {
    const stage = new JournalStage({ disk: room(3) }).open();
    let record = 0;
    while (!stage.journal.diskFull) stage.store("a", filler(`${(record += 1)}`, 6000));
    stage.release("a", record);
    stage.clock.run();
    expect(stage.journal.diskFull).toBe(false);
    for (let more = 0; more < 30; more++) {
      const number = stage.store("a", filler("more", 6000));
      stage.release("a", number);
    }
    expect(stage.failures).toEqual([]);
    stage.crash();
    expect(stage.recovered("a").at(-1)).toBe(filler("more", 6000));
    expect(stage.next("a")).toBe(record + 31);
  });

  it("J14: recovers if idle groups need the segments, since their records are copied forward", () => {
    const stage = new JournalStage({ disk: room(4), segmentsKeptMax: 100 }).open();
    let record = 0;
    while (!stage.journal.diskFull) {
      stage.append(`idle-${record}`, "vote");
      stage.store("a", filler(`${(record += 1)}`, 6000));
    }
    stage.release("a", record);
    for (let turn = 0; turn < 70; turn++) stage.flush().clock.run();
    expect(stage.journal.diskFull).toBe(false);
    stage.crash();
    for (let group = 0; group < record; group++) expect(stage.recovered(`idle-${group}`)).toEqual(["vote"]);
  });

  it.each(["ENOSPC", "EDQUOT"])("J14: may refuse to create a file at all, with %s", (code) => {
    const stage = new JournalStage().open();
    stage.disk.open = () => {
      throw new DiskError(code, "no room");
    };
    stage.store("a", "1");
    expect([stage.journal.diskFull, stage.failures, stage.reports]).toEqual([true, [], ["a:1"]]);
  });

  it("at the start is a clear error and leaves no unfinished file", () => {
    const stage = new JournalStage({ disk: { capacityBytes: segmentBytes - 1 } });
    const problems = watchFiles(stage.disk);
    expect(() => stage.open()).toThrow("The disk has no room for a journal segment.");
    expect([stage.disk.list(), problems()]).toEqual([[], []]);
    stage.disk.setCapacity(segmentBytes);
    stage.open();
    expect(stage.segments()).toHaveLength(1);
  });

  it("does not prevent a restart if a segment had been prepared", () => {
    const stage = new JournalStage({ disk: room(2) }).open();
    stage.store("a", "1");
    for (let start = 0; start < 5; start++) {
      stage.crash();
      expect(stage.recovered("a")).toEqual(["1"]);
    }
  });

  it("that is detected by the sync of a new segment counts as full, not broken", () => {
    const stage = new JournalStage().open();
    stage.append("a", "1");
    // The new file is created, filled and synced.
    stage.disk.failOperation(stage.disk.operations + 3, "full");
    stage.flush();
    stage.clock.run();
    expect(stage.failures).toEqual([]);
    expect(stage.journal.diskFull).toBe(true);
    expect(stage.reports).toEqual(["a:1"]);
  });
});

it("a start throws an error of the disk at any operation as it is, and a later start succeeds", () => {
  const clean = new JournalStage({ begun: true });
  const before = clean.disk.operations;
  const last = clean.open().disk.operations;
  for (let operation = before + 1; operation <= last; operation++) {
    const stage = new JournalStage({ begun: true });
    stage.disk.failOperation(operation, "error");
    expect(() => stage.open(), `operation ${operation}`).toThrow(expect.objectContaining({ code: "EIO" }));
    expect([stage.crash().store("a", "1"), stage.failures]).toEqual([1, []]);
  }
});

it("J10: a segment has its label and its length on disk before it gets its name, at a start and later", () => {
  const named: unknown[] = [];
  const renamed = (name: string): void => {
    const bytes = stage.disk.durableContents(name);
    named.push([decodeLabel(bytes, crc32)?.id, bytes.length]);
  };
  const stage: JournalStage = new JournalStage({ disk: { renamed } });
  stage.open().store("a", filler("1", 8000));
  expect(named).toEqual([1, 2].map(() => [journalId, segmentBytes]));
});
