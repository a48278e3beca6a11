/** Entries that left memory and are read back from the journal. */
import { describe, expect, it } from "vitest";
import { concatBytes } from "../core/bytes.ts";
import type { Run } from "../core/entry.ts";
import { logIndex, recordNumber, type Ticket } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { command, runOf, World } from "./test-world.ts";

describe("entries from the journal", () => {
  function withRecords(runs: readonly Run[]): World {
    const world = new World({
      prepare: (journal) => {
        for (const run of runs) journal.records.push(concatBytes([new TextEncoder().encode("e"), run.bytes]));
      },
    }).host();
    runs.forEach((run, at) => {
      for (let index: number = run.first; index <= run.last; index++)
        world.core.recordOfIndex.set(index, at + 1);
    });
    return world;
  }

  function load(world: World, first: number, bytesMax: number): Run | undefined {
    let loaded: Run | undefined;
    world.core.onLoaded = (run) => {
      loaded = run;
    };
    world.core.onReceive = (_, out) =>
      out.loads.push({ ticket: 1 as Ticket, first: logIndex(first), bytesMax });
    world.say("load");
    world.settle();
    return loaded;
  }

  it("D11: a load returns entries from the requested index on, over several records, up to its byte limit", () => {
    const world = withRecords([runOf(1, 3), runOf(4, 6), runOf(7, 9)]);
    const entryBytes = command(1).byteLength;
    const run = load(world, 2, entryBytes * 4);
    expect([run?.first, run?.last]).toEqual([2, 5]);
    expect(run?.bytes.byteLength).toBe(entryBytes * 4);
    expect(load(world, 9, 1)?.last).toBe(9);
    expect(load(world, 10, 1)).toBeUndefined();
  });

  it("D11: a later record replaces what it overlaps, even if enough was read before it", () => {
    const world = withRecords([runOf(1, 5, 1), runOf(3, 4, 2)]);
    world.core.recordOfIndex.delete(5);
    const run = load(world, 1, command(1).byteLength * 3);
    expect([run?.first, run?.last]).toEqual([1, 3]);
    expect(run?.bytes).toEqual(concatBytes([runOf(1, 2, 1).bytes, runOf(3, 3, 2).bytes]));
    expect(load(world, 1, 1e6)?.last).toBe(4);
  });

  it("D11: a later record replaces entries, also if the core only knows an earlier record near them", () => {
    const world = withRecords([runOf(1, 5, 1), runOf(3, 5, 2)]);
    world.core.recordOfIndex.set(3, 1).set(4, 1).set(5, 1);
    expect(load(world, 3, 1)?.bytes).toEqual(runOf(3, 3, 2).bytes);
  });

  it("readers of the log get only the applied part of a record in the journal", () => {
    const world = withRecords([runOf(1, 3)]);
    // Too large to stay in memory.
    world.apply(2, limits.recentEntriesBytesMax);
    expect(world.group.entries(logIndex(1), 1e9)).toMatchObject({ first: 1, last: 2 });
  });

  it("a recall returns records up to its byte limit, but at least one, and each is answered", () => {
    const world = withRecords([runOf(1, 1), runOf(2, 2), runOf(3, 3), runOf(4, 4)]);
    const recordBytes = world.journal.records[0]!.length;
    const answers: unknown[] = [];
    const recalled = (_: Ticket, records: { run: Run }[]) =>
      answers.push(records.map(({ run }) => run.first));
    Object.assign(world.core, { recalled });
    world.core.onReceive = (_, out) => {
      for (const bytesMax of [1, 2 * recordBytes, 1e6])
        out.recalls.push({ ticket: 1 as Ticket, from: recordNumber(2), bytesMax });
    };
    world.say("recall");
    world.settle();
    expect(answers).toEqual([[2], [2, 3], [2, 3, 4]]);
  });

  it("the record of an entry is returned only if it is applied and holds that entry", () => {
    const world = withRecords([runOf(3, 4), runOf(5, 6)]);
    world.core.reported = { first: logIndex(3) };
    world.core.recordOfIndex.set(2, 1).set(5, 1);
    world.apply(5);
    const compacted = { kind: "compacted", earliest: 3 };
    const [first, second] = [3, 5].map((index) => ({ record: { run: { first: index } } }));
    const held = [1, 2, 4, 5, 6].map((index) => world.group.recordAt(logIndex(index)));
    expect(held).toMatchObject([compacted, compacted, first, second, undefined]);
  });

  it("readers of the log get only applied entries", () => {
    const world = withRecords([runOf(1, 3)]);
    expect(world.group.entries(logIndex(1), 1e6)).toBeUndefined();
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 2), digestAfter: false });
    world.say("commit");
    world.settle();
    expect(world.group.entries(logIndex(2), 1e6)).toMatchObject({ first: 2, last: 2 });
    expect(world.group.entries(logIndex(3), 1e6)).toBeUndefined();
  });

  it("applied entries stay in memory while someone reads the log", () => {
    const world = withRecords([]);
    const applied = (first: number, last: number, valueBytes?: number): void => {
      world.core.onReceive = (_, out) =>
        out.commits.push({ run: runOf(first, last, 1, valueBytes), digestAfter: false });
      world.say("commit");
      world.settle();
    };
    const isAtHand = (index: number): boolean => "first" in (world.group.entries(logIndex(index), 1e6) ?? {});
    applied(1, 2);
    expect(isAtHand(2)).toBe(true);
    applied(3, 3, limits.applySliceBytesMax);
    expect(isAtHand(3), "as large as a slice").toBe(true);
    applied(4, 4, limits.applySliceBytesMax);
    applied(5, 5, limits.recentEntriesBytesMax);
    applied(6, 6);
    expect(isAtHand(6), "no reader for a long time").toBe(false);
    applied(7, 7);
    expect(isAtHand(7)).toBe(true);
  });

  it("D14: damage that a reader of the log finds stops the driver, and does not throw at the reader", () => {
    const world = withRecords([runOf(1, 3)]);
    world.core.onReceive = (_, out) => {
      out.commits.push({ run: runOf(1, 3), digestAfter: false });
      for (const index of [4, 5, 6]) {
        const large = limits.recentEntriesBytesMax;
        out.commits.push({ run: runOf(index, index, 1, large), digestAfter: false });
      }
    };
    world.say("commit");
    world.settle();
    const rot = new Error("a block has rotted");
    world.journal.read = () => {
      throw rot;
    };
    expect(world.group.entries(logIndex(1), 1e6)).toBeUndefined();
    expect(world.failures).toEqual([rot]);
    expect(world.group.entries(logIndex(1), 1e6), "a second read").toBeUndefined();
    expect(world.failures).toHaveLength(1);
  });

  it("a run lists exactly its entries without effect, whether read from memory or from the journal", () => {
    const world = withRecords([runOf(1, 6)]);
    for (const index of [2, 4, 5]) world.state.withoutEffect.add(index);
    world.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 3), digestAfter: false });
    world.say("commit");
    world.settle();
    const large = limits.recentEntriesBytesMax;
    expect(world.group.entries(logIndex(1), large)).toMatchObject({ last: 3, withoutEffect: [2] });
    expect(world.group.entries(logIndex(3), large)).toMatchObject({ last: 3, withoutEffect: [] });
    // Enough to push the first entries out of memory.
    world.core.onReceive = (_, out) => {
      out.commits.push({ run: runOf(4, 6), digestAfter: false });
      out.commits.push({ run: runOf(7, 7, 1, large), digestAfter: false });
    };
    world.say("commit");
    world.settle();
    expect(world.group.entries(logIndex(1), large)).toMatchObject({ last: 6, withoutEffect: [2, 4, 5] });
    const two = command(1).byteLength * 2;
    expect(world.group.entries(logIndex(4), two)).toMatchObject({ last: 5, withoutEffect: [4, 5] });
    expect(world.group.entries(logIndex(3), two)).toMatchObject({ last: 4, withoutEffect: [4] });
  });
});
