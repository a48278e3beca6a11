/**
 * Acceptance tests for journals. An agent votes and acknowledges based on what its journal reports as durable, so a
 * journal that loses such records makes the agent break its promises. The suite tests a disk by running our own journal
 * on it.
 */
import { type Checksum, crc32, type GroupName, type Prng } from "../core/index.ts";
import { type Disk, Journal } from "../journal/index.ts";
import { demand, forSeeds, pause, type Seeds, type TestFunction } from "./cases.ts";
import { noise } from "./damage.ts";
import { type JournalPlace, JournalChecker, keptGroups } from "./journal-checker.ts";

/** The journal to test. */
export interface JournalSubject extends Seeds {
  /** Makes an empty place for a journal. Each test uses new ones. */
  readonly createPlace: () => JournalPlace | Promise<JournalPlace>;
}

/** A disk to test, with one journal on it. */
export interface DiskPlace {
  /** Opens the disk with its earlier contents. */
  open(): Disk;
  /** Simulates a crash. Writes that were not synced may be lost. */
  crash(): void | Promise<void>;
  /** Called after the test, to clean up. */
  remove?(): void | Promise<void>;
}

const segmentBytes = 256 * 1024;
const blockBytesMax = 128 * 1024;

/** Tests a `Disk` by running Quorate's journal on it. Segments are small, so that a test fills many. */
export function journalOn(createDisk: () => DiskPlace, checksum: Checksum = crc32): JournalSubject {
  return {
    createPlace: () => {
      const place = createDisk();
      let journal: Journal | undefined;
      return {
        open: (callbacks) =>
          (journal = Journal.open({
            disk: place.open(),
            id: new Uint8Array(16).fill(1),
            checksum,
            schedule: (task) => void setImmediate(task),
            segmentBytes,
            blockBytesMax,
            ...callbacks,
          })),
        crash: () => {
          // Otherwise it would go on writing beside its successor.
          journal?.abort();
          return place.crash();
        },
        ...(place.remove !== undefined && { remove: () => place.remove?.() }),
      };
    },
  };
}

/** Registers the acceptance tests of a journal. */
export function runJournalTests(test: TestFunction, subject: JournalSubject): void {
  for (const [title, run] of Object.entries(journalTests)) {
    test(title, async () => {
      await forSeeds(subject, async (prng) => {
        const place = await subject.createPlace();
        try {
          const checker = new JournalChecker(place);
          await run(checker, prng);
          await checker.close();
        } finally {
          await place.remove?.();
        }
      });
    });
  }
}

const recordBytesMax = 8000;
/** Its length needs more than 16 bits. */
const largeRecordBytes = 70_000;

/** Appends some records to random groups. */
function appendSome(checker: JournalChecker, prng: Prng, countMax: number): void {
  for (let count = prng.between(1, countMax); count > 0; count--) {
    checker.append(prng.pick(keptGroups), noise(prng, prng.pick([0, 1, 100, recordBytesMax])));
  }
}

const journalTests: Readonly<Record<string, (checker: JournalChecker, prng: Prng) => Promise<void>>> = {
  "a new journal is empty, and numbers records from 1": async (checker) => {
    for (const group of keptGroups) {
      demand(checker.of(group).next === 1, "a new journal holds something already");
      checker.append(group, new Uint8Array(1));
    }
    await checker.settled();
  },

  "records come back as they were, in order": async (checker, prng) => {
    for (let restarts = 0; restarts < 3; restarts++) {
      appendSome(checker, prng, 50);
      checker.append(
        prng.pick(keptGroups),
        Uint8Array.from({ length: largeRecordBytes }, (_, at) => at % 251),
      );
      await checker.settled();
      await checker.close();
      checker.open();
      for (const group of keptGroups) checker.checkRead(group, checker.of(group).neededFrom);
    }
  },

  "records that were reported durable survive every crash": async (checker, prng) => {
    for (let restarts = 0; restarts < 20; restarts++) {
      for (let turns = prng.between(1, 5); turns > 0; turns--) {
        appendSome(checker, prng, 10);
        if (prng.chance(0.8)) checker.flush();
        if (prng.chance(0.5)) await pause(0);
        if (prng.chance(0.3)) await checker.settled();
      }
      await checker.crash();
      checker.check();
    }
  },

  "records are read from any number on": async (checker, prng) => {
    for (let rounds = 0; rounds < 5; rounds++) {
      appendSome(checker, prng, 30);
      await checker.settled();
      for (const group of keptGroups) checker.checkRead(group, prng.between(1, checker.of(group).next));
    }
  },

  "needed records stay while others are appended and released": async (checker, prng) => {
    const idle = keptGroups[0]!;
    for (let count = 0; count < 5; count++) checker.append(idle, noise(prng));
    for (let rounds = 0; rounds < 60; rounds++) {
      appendSome(checker, prng, 20);
      await checker.settled();
      for (const group of keptGroups.slice(1)) {
        checker.release(group, prng.between(checker.of(group).neededFrom, checker.of(group).next));
      }
      if (prng.chance(0.1)) await checker.crash();
    }
    await checker.crash();
    for (const group of keptGroups) checker.checkRead(group, checker.of(group).neededFrom);
  },

  "a group that restarts its journal has none of its earlier records": async (checker, prng) => {
    const [anew] = keptGroups as readonly [GroupName];
    appendSome(checker, prng, 30);
    await checker.settled();
    const before = checker.of(anew).next;
    // Until a new record is durable, a crash must bring the earlier ones back. Otherwise the agent forgets its promises.
    checker.journal.restart(anew);
    await checker.crash();
    checker.beginAnew(anew);
    checker.append(anew, noise(prng));
    await checker.settled();
    await checker.crash();
    demand(checker.of(anew).found === 1, "a group that began anew has earlier records");
    demand(checker.of(anew).next === before + 1, "a group that began anew has other numbers");
  },
};
