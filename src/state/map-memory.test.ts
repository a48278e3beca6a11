/** Tests a map's memory: records stay intact while slabs are compacted and reused, and little is wasted. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { recut, restore } from "../../test/support/state-log.ts";
import { equalBytes } from "../core/bytes.ts";
import { mapCommands } from "./map-codec.ts";
import { mapQuestions } from "./map-questions.ts";
import { decodeMapChange } from "./map-record.ts";
import { recordOf, TestMap } from "./test-map.ts";

const slabBytes = 16 * 1024;

/** Sixteen records of about 1,000 bytes fill a slab. Only the first `left` of each slab stay. */
function fillSparsely(subject: TestMap, slabs: number, left: (slab: number) => number): void {
  const name = (slab: number, place: number): string => `${slab}/${place}`.padEnd(8, ".");
  for (let slab = 0; slab < slabs; slab++) {
    for (let place = 0; place < 16; place++) {
      subject.command(mapCommands.put(name(slab, place), new Uint8Array(1000).fill(slab)));
    }
  }
  for (let slab = 0; slab < slabs; slab++) {
    for (let place = left(slab); place < 16; place++) subject.command(mapCommands.delete(name(slab, place)));
  }
}

describe("the memory of a map", () => {
  it("is not much larger than its contents, and values stay intact while slabs are compacted", () => {
    const subject = new TestMap();
    for (let step = 0; step < 30_000; step++) {
      // One key in a hundred is never overwritten. Without compaction, each would keep a slab of overwritten records
      // alive.
      const key = step % 100 === 0 ? `stays/${step}` : `hot/${step % 7}`;
      subject.command(mapCommands.put(key, new Uint8Array(200).fill(step)));
    }
    expect(subject.map.heldBytes).toBeLessThan(307 * 220 * 4 + 64 * 1024);
    for (let step = 0; step < 30_000; step += 100) {
      const reply = subject.question(mapQuestions.get(`stays/${step}`));
      expect(reply).toEqual({ kind: "found", version: step + 1, value: new Uint8Array(200).fill(step) });
    }
    for (const key of subject.keys()) subject.command(mapCommands.delete(key));
    expect(subject.map.heldBytes).toBeLessThanOrEqual(slabBytes);
  });

  it("releases large values at once", () => {
    const subject = new TestMap();
    for (let step = 0; step < 20; step++) subject.command(mapCommands.put("large", new Uint8Array(50_000)));
    expect(subject.map.heldBytes).toBeLessThan(80_000);
    subject.command(mapCommands.delete("large"));
    expect(subject.map.heldBytes).toBe(0);
  });

  it("compacts once a deleted large value no longer hides the waste", () => {
    const subject = new TestMap();
    subject.command(mapCommands.put("large", new Uint8Array(1_000_000)));
    fillSparsely(subject, 50, () => 1);
    expect(subject.map.heldBytes, "no compaction while less than half is wasted").toBeGreaterThan(1_700_000);
    subject.command(mapCommands.delete("large"));
    expect(subject.map.heldBytes).toBeLessThan(4 * 50 * 1010 + 4 * slabBytes);
  });

  it("S10: uses a restored snapshot's pieces in place, never changes them, and frees them as they empty", () => {
    const first = new TestMap();
    for (let key = 0; key < 5000; key++)
      first.command(mapCommands.put(`k${key}`, new Uint8Array(200).fill(key)));
    const pieces = [...first.map.snapshot()];
    const before = pieces.map((piece) => piece.slice());
    const subject = new TestMap();
    restore(subject.map, pieces);
    subject.index = first.index;
    for (let key = 0; key < 5000; key++) {
      if (key % 10 !== 0) subject.command(mapCommands.delete(`k${key}`));
    }
    expect(subject.map.heldBytes).toBeLessThan(500 * 207 * 4 + 5 * slabBytes);
    for (let key = 0; key < 5000; key += 10) {
      const reply = subject.question(mapQuestions.get(`k${key}`));
      expect(reply).toEqual({ kind: "found", version: key + 1, value: new Uint8Array(200).fill(key) });
    }
    expect(pieces).toEqual(before);
  });

  it("S14: is not reused before watchers get the old value", () => {
    const subject = new TestMap();
    // Each record fills a slab completely. The slab is reused once the record is deleted, and other records are moved.
    const full = Array.from({ length: 60 }, (_, number) => `full/${number + 10}`);
    for (const key of full) {
      subject.command(
        mapCommands.put(key, new Uint8Array(slabBytes - recordOf(key, new Uint8Array(0)).length)),
      );
    }
    fillSparsely(subject, 100, () => 4);
    for (const key of full) {
      subject.command(mapCommands.delete(key));
      const changes = subject.changes("", subject.index);
      const keys =
        changes.kind === "changes" && changes.changes.map(({ bytes }) => decodeMapChange(bytes).key);
      expect(keys).toEqual([key]);
    }
  });

  it("pitfall 17: S10, S13: is not reused while a snapshot reads it, and matches a simple model", async () => {
    const size = fc.oneof(
      { weight: 6, arbitrary: fc.nat(700) },
      // Close to the limit for packing, close to the size of a slab, and far above.
      { weight: 3, arbitrary: fc.constantFrom(2040, 2041, 2042, 2043, 2044, 2045, 2046, 2047, 2048, 2049) },
      { weight: 1, arbitrary: fc.constantFrom(16_370, 16_380, 16_384, 16_385, 60_000) },
    );
    const key = fc.nat(120).map((number) => `k${number}`);
    /** Deletes many keys at once, because only that empties slabs. */
    const step = fc.oneof(
      { weight: 24, arbitrary: fc.record({ kind: fc.constant("put" as const), key, size }) },
      { weight: 12, arbitrary: fc.record({ kind: fc.constant("delete" as const), key }) },
      { weight: 3, arbitrary: fc.record({ kind: fc.constant("thin" as const), each: fc.nat(9) }) },
      { weight: 1, arbitrary: fc.record({ kind: fc.constant("snapshot" as const) }) },
    );
    await fc.assert(
      fc.property(fc.array(step, { minLength: 200, maxLength: 700 }), (steps) => {
        let subject = new TestMap();
        const model = new Map<string, Uint8Array>();
        const snapshots: { pieces: Iterable<Uint8Array>; digest: string }[] = [];
        const remove = (name: string): void => {
          subject.command(mapCommands.delete(name));
          model.delete(name);
        };
        for (const each of steps) {
          if (each.kind === "put") {
            const bytes = new Uint8Array(each.size).fill(subject.index);
            subject.command(mapCommands.put(each.key, bytes));
            model.set(each.key, bytes);
          } else if (each.kind === "delete") remove(each.key);
          else if (each.kind === "thin") {
            for (const [at, name] of [...model.keys()].entries()) if (at % 10 !== each.each) remove(name);
          } else snapshots.push({ pieces: subject.map.snapshot(), digest: subject.digest() });
          let usedBytes = 0;
          for (const [name, bytes] of model) usedBytes += 2 + name.length + bytes.length;
          if (subject.map.heldBytes > 4 * usedBytes + 5 * slabBytes) throw new Error("too much is wasted");
        }
        for (const [name, bytes] of model) {
          const reply = subject.question(mapQuestions.get(name));
          const isWhole = reply.kind === "found" && equalBytes(reply.value, bytes);
          expect([name, isWhole]).toEqual([name, true]);
        }
        for (const { pieces, digest } of snapshots) {
          subject = new TestMap();
          restore(subject.map, recut(pieces, 5000));
          expect(subject.digest()).toBe(digest);
        }
      }),
      // Needs many steps, so shrinking would take minutes.
      { numRuns: 20, endOnFailure: true },
    );
  });
});
