/** The agent's write-ahead log. All groups share it, so that one sync covers them all. SPEC.md has format and rules. */
import { assert } from "../core/assert.ts";
import type { Encoded } from "../core/boundary.ts";
import type { Checksum } from "../core/checksum.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import type { GroupName, RecordNumber } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Steps } from "../core/steps.ts";
import { encodeDirectory, runHeaderBytes, type NumberedRecord } from "./body.ts";
import { copyingForward, isWorthCopying } from "./copy-forward.ts";
import type { Disk } from "./disk.ts";
import { blockHeaderBytes, journalIdBytes } from "./format.ts";
import { BlockBuilder, type BuiltRun } from "./block-builder.ts";
import { JournalGroup } from "./group.ts";
import { inspectJournal, type JournalReport } from "./inspect.ts";
import { BlockReader, recoveredRecords } from "./block-reader.ts";
import type { SegmentStore } from "./segments.ts";
import { startJournal } from "./start.ts";

export interface JournalOptions {
  readonly disk: Disk;
  /** 16 random bytes, created with the data folder and kept secret. Segments with another id are `DATA_FOREIGN`. */
  readonly id: Uint8Array;
  readonly checksum: Checksum;
  /** The journal was created with its folder (`beginJournal`), so a missing one is an error. Default: create it if it is missing. */
  readonly begun?: boolean;
  /** Runs a task soon, after waiting ones. Used for each piece of copying, and to report the end of `close`. */
  readonly schedule: (task: () => void) => void;
  /** Length of a segment, in whole sectors. Default `limits.segmentBytes`. */
  readonly segmentBytes?: number;
  /** Longest block without its directory. Default `limits.blockBytesMax`; at most half a segment. */
  readonly blockBytesMax?: number;
  /** With more segments than this, mostly obsolete ones are copied forward and recycled. Default `limits.segmentsKeptMax`. */
  readonly segmentsKeptMax?: number;
  /** An extra test, for storage in which even a reused segment needs new room. Called for each proposal. */
  readonly isDiskFull?: () => boolean;
  /** The group's records up to `through` are durable. */
  readonly onDurable: (group: GroupName, through: RecordNumber) => void;
  /** A write or sync failed. Called once; after it nothing is reported durable, and the agent must stop. */
  readonly onFailure: (error: Error) => void;
}

/** For journals in memory or in a database: large segments gain nothing there, and zeroing one slows the start. */
export const smallJournal: Required<Pick<JournalOptions, "segmentBytes" | "blockBytesMax">> = {
  segmentBytes: 4 * 1024 * 1024,
  blockBytesMax: 2 * limits.batchBytesMax,
};

/** One group's records as {@link Journal.open} found them. */
export interface RecoveredRecords {
  /** In order, from the first needed one on. They are read from disk during the iteration, so use them at once. */
  readonly records: Iterable<Uint8Array>;
  readonly next: RecordNumber;
  /** Records are missing, or may be: the group must neither vote nor acknowledge, and appends to it are rejected. */
  readonly damaged: boolean;
}

export interface JournalStatus {
  readonly segments: number;
  readonly bytes: number;
  /** Number of the last block written. */
  readonly blocks: number;
  /** Since the journal was opened. */
  readonly syncs: number;
  readonly syncsInFlight: number;
  /** Appended but not yet written. */
  readonly gatheredBytes: number;
}

export class Journal {
  readonly #o: Required<JournalOptions>;
  readonly #groups: Map<GroupName, JournalGroup>;
  /** The number of groups whose names are lost: any unknown name may be one of them. */
  readonly #groupsLost: number;
  readonly #store: SegmentStore;
  /** The number of the segment that `open` began. */
  readonly #firstSegment: number;
  readonly #reader: BlockReader;
  /** Copies the needed records out of a mostly obsolete segment, piece by piece. */
  #copying: Steps<void> | undefined;
  /** The next piece follows once the last one is written. */
  #copyWaits = false;
  /** Blocks being built, in order. New records go to the last one. */
  readonly #builders: BlockBuilder[] = [];
  #spare: BlockBuilder | undefined;
  #groupsWritten: number;
  /** Upper limit for the length of a directory of all groups. */
  #directoryBytes = 4;
  #blockNumber: number;
  #syncs = 0;
  #syncing = false;
  #flushWanted = false;
  #directoryWanted = false;
  #waitsForSegment = false;
  #failed = false;
  #closing: (() => void) | undefined;
  #storeClosing = false;

  /**
   * Opens or creates the journal; blocking, for startup. When it returns, all recovered records are durable. Throws
   * `DATA_FOREIGN`, `DATA_VERSION`, `DISK_FULL` or the `DiskError` of a broken disk; with `begun`, also `DATA_MISSING` or
   * `DATA_CORRUPT` if nothing is left of the journal.
   */
  static open(options: JournalOptions): Journal {
    return new Journal(options);
  }

  private constructor(options: JournalOptions) {
    assert(options.id.length === journalIdBytes, "a journal's id has 16 bytes");
    const { segmentBytes, blockBytesMax, segmentsKeptMax } = limits;
    this.#o = {
      segmentBytes,
      blockBytesMax,
      segmentsKeptMax,
      begun: false,
      isDiskFull: () => false,
      ...options,
    };
    assert(
      this.#o.blockBytesMax * 2 <= this.#o.segmentBytes,
      "a block fits into a segment beside its directory",
    );
    const started = startJournal({
      ...this.#o,
      onReady: () => this.#onSegmentReady(),
      onFull: () => this.#onDiskFull(),
      onError: (error) => this.#fail(error),
    });
    this.#store = started.store;
    this.#firstSegment = started.store.active.number;
    this.#groups = started.groups;
    this.#groupsLost = started.groupsLost;
    this.#groupsWritten = started.groups.size + started.groupsLost;
    this.#blockNumber = started.blockNumber;
    for (const group of started.groups.values()) this.#directoryBytes += runHeaderBytes(group);
    this.#builders.push(new BlockBuilder(this.#o.blockBytesMax));
    this.#reader = new BlockReader(options.checksum);
    // J30: each start begins a segment, and the agent may stop before it is full.
    this.#copyForward();
  }

  /** No room for another segment, or `isDiskFull` says so. Take no proposals: the rest of this segment is for records that can't be avoided. */
  get diskFull(): boolean {
    return this.#store.diskFull || this.#o.isDiskFull();
  }

  /** Tries now to leave the state `diskFull`. By itself the journal tries only while it is in use. */
  lookForRoom(): void {
    this.#store.allowAttempt();
    this.#maintain();
  }

  get status(): JournalStatus {
    let gatheredBytes = 0;
    for (const builder of this.#builders) if (!builder.isEmpty) gatheredBytes += builder.byteLength;
    const { all } = this.#store;
    return {
      segments: all.length,
      bytes: all.reduce((total, segment) => total + segment.byteLength, 0),
      blocks: this.#blockNumber,
      syncs: this.#syncs,
      syncsInFlight: this.#syncing ? 1 : 0,
      gatheredBytes,
    };
  }

  groups(): readonly GroupName[] {
    return [...this.#groups.values()].filter((group) => group.last > 0).map((group) => group.name);
  }

  /** The records of a group; empty if it is unknown. Call it before the first append to the group. */
  recover(name: GroupName): RecoveredRecords {
    const group = this.#groups.get(name);
    if (group === undefined) {
      return { records: [], next: 1 as RecordNumber, damaged: this.#groupsLost > 0 };
    }
    const { restartsAt, needed, damaged } = group;
    return {
      records: { [Symbol.iterator]: () => recoveredRecords(group, restartsAt ?? needed) },
      next: (group.last + 1) as RecordNumber,
      damaged: damaged && restartsAt === undefined,
    };
  }

  /** Copies a record into the current block and returns its number. Throws `CLOSED` after a failure or `close`. */
  append(name: GroupName, record: Encoded): RecordNumber {
    this.#checkOpen();
    const group = this.#groups.get(name) ?? this.#newGroup(name);
    assert(!group.damaged || group.restartsAt !== undefined, "J8: a damaged group appends nothing");
    if (group.last === 0) this.#directoryBytes += runHeaderBytes(group);
    assert(
      this.#directoryBytes + this.#o.blockBytesMax + 2 * limits.sectorBytes <= this.#o.segmentBytes,
      "a directory of all groups fits into a segment beside a block",
    );
    group.last += 1;
    this.#add(group, group.last, false, record);
    return group.last as RecordNumber;
  }

  /** Writes the current block and starts its sync, after one that is in flight. Records beyond the limit follow in further blocks. */
  flush(): void {
    if (this.#failed || this.#storeClosing) return;
    this.#flushWanted = true;
    this.#store.prepare(false);
    this.#writeNext();
  }

  /**
   * The group's written records from `from` on, in order, as far as they were not released. They are read during the
   * iteration, so use them at once. Throws `DATA_CORRUPT` if a block is damaged, `CLOSED` after a failure or `close`.
   */
  *read(name: GroupName, from: RecordNumber): Generator<NumberedRecord> {
    this.#checkOpen();
    const group = this.#groups.get(name);
    if (group === undefined) return;
    // A run stays in the index while any of its records is needed. The others may be from before a restart of the group.
    const first = Math.max(from, group.needed);
    for (const run of group.index.from(first)) yield* this.#reader.records(run, first);
  }

  /** The group's recovery needs no record below `neededFrom`, because their replacement is durable. */
  release(name: GroupName, neededFrom: RecordNumber): void {
    const group = this.#groups.get(name);
    if (group === undefined || this.#failed || neededFrom <= group.needed) return;
    // After a restart, the old records are released together, with the first new one.
    if (group.restartsAt !== undefined) return;
    assert(neededFrom <= group.durable + 1, "only durable records are released");
    group.needed = neededFrom;
    group.index.dropBelow(neededFrom);
    // J30: only a directory makes this durable. One comes with the next segment, but an agent that restarts often never fills one.
    if (this.#store.diskFull || this.#store.active.number === this.#firstSegment) this.#askForDirectory();
    this.#writeNext();
  }

  /**
   * Restarts a group without its old records and their damage. This takes effect once a record appended afterwards is
   * durable; until then, a restart of the agent finds the group as it was. Record numbers continue.
   */
  restart(name: GroupName): void {
    this.#checkOpen();
    const group = this.#groups.get(name) ?? new JournalGroup(name);
    this.#groups.set(name, group);
    assert(group.last === group.durable, "J28: a group is restarted before records are appended to it");
    group.restartsAt = group.last + 1;
  }

  /** Reads and checks the whole journal; blocking. Use `inspectJournal` for one that is not open. */
  check(): JournalReport {
    return inspectJournal(this.#o.disk, this.#o.id, this.#o.checksum);
  }

  /** Stops accepting records, finishes requested flushes, closes the files, then calls `done`. */
  close(done: () => void): void {
    assert(this.#closing === undefined, "a journal is closed once");
    this.#closing = done;
    this.#closeIfIdle();
  }

  /** Starts no further disk operation, and reports nothing more. Records that are not written yet are lost, as in a crash. */
  abort(): void {
    this.#failed = true;
    this.#store.stop();
    this.#closeIfIdle();
  }

  #newGroup(name: GroupName): JournalGroup {
    assert(this.#groupsLost === 0, "J8: an unknown group appends nothing while groups are lost");
    const group = new JournalGroup(name);
    this.#groups.set(name, group);
    return group;
  }

  /** Adds a record to the last block, or to a new one if it does not fit. */
  #add(group: JournalGroup, number: number, copied: boolean, record: Encoded): void {
    let recordBytes = record.head.length;
    for (const part of record.tail) recordBytes += part.length;
    assert(
      blockHeaderBytes + runHeaderBytes(group) + 4 + recordBytes <= this.#o.blockBytesMax,
      "a record fits into a block",
    );
    if (!this.#builders.at(-1)!.fits(group, recordBytes)) {
      this.#builders.push(this.#spare ?? new BlockBuilder(this.#o.blockBytesMax));
      this.#spare = undefined;
    }
    this.#builders.at(-1)!.add(group, number, copied, record, recordBytes);
  }

  /** Writes the next block if a flush was requested, unless it must wait for a sync or a new segment. */
  #writeNext(): void {
    if (this.#failed || this.#syncing || this.#storeClosing || !this.#flushWanted) return;
    const builder = this.#builders[0]!;
    const { active } = this.#store;
    const withDirectoryBytes = builder.byteLength + this.#directoryBytes;
    // The directory that records a group's restart goes into one block with its first new record, so that a crash keeps both
    // or none.
    const restartsGroup = builder.runs.some(({ group, copied }) => group.restartsAt !== undefined && !copied);
    let directory = (restartsGroup || this.#directoryWanted) && active.fits(withDirectoryBytes);
    this.#directoryWanted = false;
    if (builder.isEmpty && !directory) {
      this.#flushWanted = false;
      return;
    }
    if (!active.fits(restartsGroup ? withDirectoryBytes : builder.byteLength)) {
      this.#waitsForSegment = !this.#store.advance();
      if (this.#waitsForSegment) {
        this.#store.prepare(true);
        return;
      }
      directory = true;
    }
    this.#write(builder, directory);
  }

  #write(builder: BlockBuilder, withDirectory: boolean): void {
    assert(!this.#syncing, "J2: a block is written only once the one before it is synced");
    const { runs } = builder;
    for (const { group, first, count, copied } of runs) {
      if (copied) continue;
      assert(first === group.written + 1, "J1: a group's records are written in order");
      if (group.written === 0) this.#groupsWritten += 1;
      group.written = first + count - 1;
      if (group.restartsAt !== undefined) group.forgetBefore(first);
    }
    const { active } = this.#store;
    this.#blockNumber += 1;
    try {
      const header = { number: this.#blockNumber, groups: this.#groupsWritten };
      const directory = withDirectory ? encodeDirectory(this.#groups.values()) : undefined;
      builder.writeTo(active, header, directory, this.#o.checksum);
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (withDirectory) this.#store.retireObsolete();
    builder.clear();
    if (this.#builders.length > 1) {
      this.#spare = builder;
      this.#builders.shift();
    }
    this.#syncing = true;
    active.file.sync((error) => this.#onSynced(runs, withDirectory, error));
  }

  #onSynced(runs: readonly BuiltRun[], withDirectory: boolean, result: Error | null | undefined): void {
    assert(this.#syncing, "J2: one sync at a time");
    // A disk may pass our callback to `node:fs`, which reports success as null.
    const error = result ?? undefined;
    if (error !== undefined || this.#failed) {
      this.#syncing = false;
      if (error !== undefined) this.#fail(error);
      this.#closeIfIdle();
      return;
    }
    this.#syncs += 1;
    if (withDirectory) this.#store.freeObsolete();
    for (const { group, copied } of runs) {
      // A group may have several runs in a block. Nothing was written since.
      if (copied || group.durable === group.written) continue;
      assert(group.written > group.durable, "J1: a group's records become durable in order");
      group.durable = group.written;
      this.#o.onDurable(group.name, group.written as RecordNumber);
    }
    // Only now: a flush from within `onDurable` must not overtake the remaining reports.
    this.#syncing = false;
    if (withDirectory || this.#store.diskFull) this.#maintain();
    if (this.#store.diskFull) this.#askForDirectory();
    this.#writeNext();
    if (this.#copyWaits && this.#builders[0]!.isEmpty) this.#copyPiece();
    this.#closeIfIdle();
  }

  #onSegmentReady(): void {
    if (!this.#waitsForSegment) return;
    this.#waitsForSegment = false;
    this.#writeNext();
    this.#closeIfIdle();
  }

  #onDiskFull(): void {
    if (this.#waitsForSegment) {
      this.#fail(
        new QuorateError("DISK_FULL", "The disk has no room for another journal segment.", {
          outcome: "unknown",
          hint: "Make room on the disk of the data folder and start the agent again.",
        }),
      );
      return;
    }
    this.#maintain();
    this.#askForDirectory();
    this.#writeNext();
  }

  /** Asks for an extra directory if that frees a segment. */
  #askForDirectory(): void {
    if (!this.#store.hasObsolete) return;
    this.#directoryWanted = true;
    this.#flushWanted = true;
  }

  /** Prepares the next segment, and frees segments that are mostly obsolete. */
  #maintain(): void {
    if (this.#failed || this.#closing !== undefined) return;
    this.#store.prepare(false);
    this.#copyForward();
  }

  #copyForward(): void {
    const { kept, active } = this.#store;
    if (kept.length <= this.#o.segmentsKeptMax && !this.#store.diskFull) return;
    if (this.#copying !== undefined) return;
    // A mere restart must not recycle damaged files: somebody may want to salvage them.
    const isDamaged = this.#groupsLost > 0 || [...this.#groups.values()].some(({ damaged }) => damaged);
    if (isDamaged && active.number === this.#firstSegment && !this.#store.diskFull) return;
    const room = this.#store.diskFull ? (active.byteLength - active.end) / 4 : active.byteLength;
    const segment = kept.find((one) => one !== active && isWorthCopying(one, room));
    if (segment === undefined) return;
    const bytesMax = Math.min(limits.pieceBytesMax, this.#o.blockBytesMax);
    const copy = (group: JournalGroup, { number, bytes }: NumberedRecord): void =>
      this.#add(group, number, true, { head: bytes, tail: [] });
    this.#copying = copyingForward(segment, this.#groups.values(), this.#o.checksum, bytesMax, copy);
    this.#copyPiece();
  }

  #copyPiece(): void {
    this.#copyWaits = false;
    this.#o.schedule(() => {
      if (this.#failed || this.#closing !== undefined) return;
      this.#copyWaits = this.#copying?.next().done === false;
      if (!this.#copyWaits) this.#copying = undefined;
      this.flush();
      if (!this.#copyWaits) this.#maintain();
    });
  }

  #fail(error: unknown): void {
    if (this.#failed) return;
    this.abort();
    this.#o.onFailure(
      error instanceof Error ? error : new Error("the disk threw something", { cause: error }),
    );
  }

  #checkOpen(): void {
    if (!this.#failed && this.#closing === undefined) return;
    throw notDone(
      "CLOSED",
      this.#failed ? "The journal's disk has failed." : "The journal is closed.",
      "Start the agent again.",
    );
  }

  #closeIfIdle(): void {
    const done = this.#closing;
    if (done === undefined || this.#syncing || this.#storeClosing) return;
    const pending = this.#flushWanted && !this.#builders[0]!.isEmpty;
    if (pending && !this.#failed) return;
    this.#storeClosing = true;
    this.#store.close(() => this.#o.schedule(done));
  }
}
