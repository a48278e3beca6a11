/**
 * Runs the suite on our journal with three disks, and shows that each of its tests fails for a journal with the
 * matching flaw.
 */
import { describe, expect, it, test } from "vitest";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { groupName, Prng, type RecordNumber } from "../core/index.ts";
import type { DriverJournal, JournalCallbacks } from "../driver/index.ts";
import { MemoryDisk } from "../journal/index.ts";
import { checksum, NodeDisk } from "../runtime/index.ts";
import { SimulatedDisk } from "../simulator/index.ts";
import { type DiskPlace, journalOn, type JournalSubject, runJournalTests } from "./journals.ts";
import { failures, withFlaw } from "./test-failures.ts";

const soon = (task: () => void): void => void setImmediate(task);

/** A disk that loses some or all writes that were not synced. */
function losingDisk(): DiskPlace {
  const disk = new SimulatedDisk({ prng: new Prng(1), after: (_delay, task) => soon(task) });
  return { open: () => disk, crash: () => disk.crash() };
}

function memoryDisk(): DiskPlace {
  const disk = new MemoryDisk({ soon });
  return { open: () => disk, crash: () => {} };
}

function folder(): DiskPlace {
  const path = mkdtempSync(join(tmpdir(), "q-test-"));
  return {
    open: () => new NodeDisk(path),
    crash: () => {},
    remove: () => rmSync(path, { recursive: true }),
  };
}

describe("our journal on a disk that loses what was not synced", () => {
  runJournalTests(test, { ...journalOn(losingDisk), seeds: 3 });
});

describe("our journal in a folder", () => {
  runJournalTests(test, { ...journalOn(folder, checksum), seeds: 2 });
});

it("a crash stops our journal, even on a disk that goes on working", async () => {
  const place = await journalOn(memoryDisk).createPlace();
  const journal = place.open({ onDurable: () => {}, onFailure: () => {} });
  await place.crash();
  expect(() => journal.append(groupName("main"), { head: new Uint8Array(1), tail: [] })).toThrow("failed");
});

/** Calls back as `fs.fdatasync` does. Its files sync through this method, too. */
class NullDisk extends MemoryDisk {
  override syncDirectory(done: (error?: Error) => void): void {
    super.syncDirectory(() => done(null as never));
  }
}

describe("our journal in memory, on a disk that reports success as null", () => {
  const place = (): DiskPlace => {
    const disk = new NullDisk({ soon });
    return { open: () => disk, crash: () => {} };
  };
  runJournalTests(test, { ...journalOn(place), seeds: 1 });
});

type Flaw = (journal: DriverJournal, callbacks: JournalCallbacks) => Partial<DriverJournal>;

/** For each test of the suite, the flaw that must fail it. */
const flaws: Readonly<Record<string, Flaw>> = {
  "a new journal is empty, and numbers records from 1": (journal) => ({
    append: (group, record) => (journal.append(group, record) - 1) as RecordNumber,
  }),
  "records come back as they were, in order": (journal) => ({
    recover: (group) => {
      const { records, ...rest } = journal.recover(group);
      return { ...rest, records: Array.from(records, (record) => record.slice()).reverse() };
    },
  }),
  "records that were reported durable survive every crash": (journal, callbacks) => ({
    append: (group, record) => {
      const number = journal.append(group, record);
      queueMicrotask(() => callbacks.onDurable(group, number));
      return number;
    },
  }),
  "records are read from any number on": (journal) => ({
    read: (group, from) => journal.read(group, Math.max(1, from - 1) as RecordNumber),
  }),
  "needed records stay while others are appended and released": (journal) => ({
    release: (_group, neededFrom) => journal.release(groupName("main"), neededFrom),
  }),
  "a group that restarts its journal has none of its earlier records": () => ({ restart: () => {} }),
};

/** Titles of the tests that our journal fails with that flaw in it. */
async function failedBy(flaw: Flaw, only?: string): Promise<string[]> {
  const subject: JournalSubject = {
    seeds: 1,
    createPlace: async () => {
      const place = await journalOn(losingDisk).createPlace();
      return {
        crash: () => place.crash(),
        open: (callbacks) => {
          const journal = place.open(callbacks);
          return withFlaw(journal, flaw(journal, callbacks));
        },
      };
    },
  };
  return failures((collect) => runJournalTests(collect, subject), only);
}

describe("a journal with a flaw fails the test for that flaw", () => {
  it("none without a flaw, though it recovers all records through one Buffer", async () => {
    const buffer = Buffer.alloc(70_000);
    function* reusing(records: Iterable<Uint8Array>): Generator<Uint8Array> {
      for (const record of records) yield buffer.subarray(0, Buffer.from(record).copy(buffer));
    }
    const failed = await failedBy((journal) => ({
      recover: (group) => {
        const { records, ...rest } = journal.recover(group);
        return { ...rest, records: reusing(records) };
      },
    }));
    expect(failed).toEqual([]);
  });

  it.each(Object.entries(flaws))("%s", async (title, flaw) => {
    expect(await failedBy(flaw, title)).toContain(title);
  });

  it("a journal that recovers no records fails the test of crashes", async () => {
    const failed = await failedBy((journal) => ({
      recover: (group) => ({ ...journal.recover(group), records: [] }),
    }));
    expect(failed).toContain("records that were reported durable survive every crash");
  });

  it("a journal that writes only the first part of a tail fails", async () => {
    const flaw: Flaw = (journal) => ({
      append: (group, { head, tail }) => journal.append(group, { head, tail: tail.slice(0, 1) }),
    });
    expect(await failedBy(flaw)).toContain("records come back as they were, in order");
  });

  it("a journal that keeps lengths in 16 bits fails", async () => {
    const flaw: Flaw = (journal) => ({
      append: (group, { head, tail }) => {
        const record = Buffer.concat([head, ...tail]);
        return journal.append(group, { head: record.subarray(0, record.length % 2 ** 16), tail: [] });
      },
    });
    expect(await failedBy(flaw, "records come back as they were, in order")).toHaveLength(1);
  });

  it("a journal that loses a head without a tail fails", async () => {
    const flaw: Flaw = (journal) => ({
      append: (group, { head, tail }) =>
        journal.append(group, { head: tail.length === 0 ? new Uint8Array(0) : head, tail }),
    });
    expect(await failedBy(flaw, "records come back as they were, in order")).toHaveLength(1);
  });

  const restarts = "a group that restarts its journal has none of its earlier records";

  it("a journal that forgets a restarted group before its first new record fails", async () => {
    const emptied = new Set<string>();
    const flaw: Flaw = (journal) => ({
      restart: (group) => {
        emptied.add(group);
        journal.restart(group);
      },
      append: (group, record) => {
        emptied.delete(group);
        return journal.append(group, record);
      },
      recover: (group) => ({ ...journal.recover(group), ...(emptied.has(group) && { records: [] }) }),
    });
    expect(await failedBy(flaw, restarts)).toHaveLength(1);
  });

  it("a journal that restarts a group only at its next record fails", async () => {
    const flaw: Flaw = (journal) => {
      const due = new Set<string>();
      return {
        restart: (group) => void due.add(group),
        append: (group, record) => {
          if (due.delete(group)) journal.restart(group);
          return journal.append(group, record);
        },
      };
    };
    expect(await failedBy(flaw, restarts)).toHaveLength(1);
  });

  it("each test of the suite has a flaw that fails it", () => {
    const titles: string[] = [];
    runJournalTests((title) => titles.push(title), journalOn(memoryDisk));
    expect(Object.keys(flaws)).toEqual(titles);
  });
});

it.each([{ seeds: 0 }, { seeds: Number.NaN }, { seed: Number.NaN }])(
  "no test passes with %o, which would run nothing",
  async (seeds) => {
    const title = "a new journal is empty, and numbers records from 1";
    const subject = { ...journalOn(memoryDisk), ...seeds };
    expect(await failures((collect) => runJournalTests(collect, subject), title)).toEqual([title]);
  },
);
