import { assert, present } from "../core/assert.ts";
import { limits } from "../core/limits.ts";
import { isDiskFull, type DiskFile } from "./disk.ts";
import { Draft, Drafts, type DraftsOptions } from "./draft.ts";
import { alignToSector, encodeLabel, segmentFileName, segmentSeed, temporaryFileName } from "./format.ts";
import type { SegmentScan } from "./scan.ts";
import { Segment } from "./segment.ts";

export interface SegmentStoreOptions extends DraftsOptions {
  readonly id: Uint8Array;
  readonly segmentBytes: number;
  readonly onReady: () => void;
  readonly onFull: () => void;
  readonly onError: (error: unknown) => void;
}

/** After the disk was full, only every 64th request tries again. */
const requestsBetweenAttempts = 64;

/**
 * Manages the segments: creates them ahead of time, keeps them while a group needs them, and recycles them.
 *
 * ```
 * new file ─┬─> prepared ──> active ──> kept ──(not needed)──> obsolete ──(a directory that says so is durable)──> free
 *           └─────────────────────────────────────────(renamed)─────────────────────────────────────────────────────┘
 * ```
 */
export class SegmentStore {
  // Only the store changes these.
  /** Segments with records that may be needed, and the active one. */
  kept: Segment[] = [];
  /** The last attempt to create a segment failed because the disk was full. */
  diskFull = false;
  readonly #o: SegmentStoreOptions;
  readonly #drafts: Drafts;
  readonly #label: Uint8Array;
  #highest: number;
  #active: Segment | undefined;
  #prepared: Segment | undefined;
  #obsolete: Segment[] = [];
  #free: Segment[] = [];
  #zeros: Uint8Array | undefined;
  /** The next segment, while it is being prepared. Stays set on a broken disk, so that nothing else is tried. */
  #next: Draft | undefined;
  /** How much of it is filled. */
  #filledBytes = 0;
  /** A block waits for the next segment. */
  #urgent = false;
  #requestsLeft = 0;
  #isStopped = false;

  readonly #ready = (file: DiskFile): void => {
    this.#prepared = this.#newest(file);
    this.#next = undefined;
    this.#urgent = false;
    this.diskFull = false;
    this.#o.onReady();
  };

  /** `found`: the recovered segments, in order of their numbers. */
  constructor(options: SegmentStoreOptions, found: readonly SegmentScan[]) {
    assert(options.segmentBytes % limits.sectorBytes === 0, "a segment is whole sectors");
    this.#o = options;
    this.#drafts = new Drafts(options, options.onError);
    this.#label = encodeLabel(options.id, options.checksum);
    this.#highest = found.at(-1)?.segment.number ?? 0;
    for (const { segment, entries } of found) {
      // A segment that was prepared but never used can be used at once, unless it has another length.
      const isUnused = !entries.some((entry) => entry.kind === "block") && this.#isReusable(segment);
      (isUnused ? this.#free : this.kept).push(segment);
    }
  }

  get active(): Segment {
    return present(this.#active, "a journal that is open has a segment to write to");
  }

  get all(): readonly Segment[] {
    return [...this.kept, ...this.#obsolete, ...this.#free, ...(this.#prepared ? [this.#prepared] : [])];
  }

  /** Whether writing a directory would free a segment. */
  get hasObsolete(): boolean {
    return this.kept.some((segment) => this.#isObsolete(segment));
  }

  // ── at start-up, blocking ──

  /** Activates a fresh segment: an unused one under a new number, or a new file. Throws `DiskError`. */
  startFresh(): void {
    this.#activate(this.#renameNow(this.#takeFree() ?? this.#createNow()));
  }

  /** Prepares the next segment from a free one, if any, so that a restart needs no room on the disk. */
  recycleNow(): void {
    const free = this.#takeFree();
    if (free !== undefined) this.#prepared = this.#renameNow(free);
  }

  #createNow(): Pick<Segment, "name" | "file"> {
    const name = temporaryFileName(this.#highest + 1);
    const file = this.#o.disk.open(name, "create");
    try {
      for (let from = 0; from < this.#o.segmentBytes;) {
        const zeros = this.#zerosFrom(from);
        file.write(from, zeros);
        from += zeros.length;
      }
      file.write(0, this.#label);
      file.syncNow();
    } catch (error) {
      file.close();
      this.#o.disk.remove(name);
      throw error;
    }
    return { name, file };
  }

  #renameNow({ name, file }: Pick<Segment, "name" | "file">): Segment {
    file.write(0, this.#label);
    this.#highest += 1;
    this.#o.disk.rename(name, segmentFileName(this.#highest));
    this.#o.disk.syncDirectoryNow();
    return this.#newest(file);
  }

  // ── while it runs ──

  /** Activates the prepared segment, if there is one. */
  advance(): boolean {
    const prepared = this.#prepared;
    if (prepared === undefined) return false;
    this.#prepared = undefined;
    this.#activate(prepared);
    return true;
  }

  /** Collects segments that no group needs. They are freed once the directory in the current block is durable. */
  retireObsolete(): void {
    this.#obsolete.push(...this.kept.filter((segment) => this.#isObsolete(segment)));
    this.kept = this.kept.filter((segment) => !this.#isObsolete(segment));
  }

  /** Call it once the directory is durable. */
  freeObsolete(): void {
    if (this.#obsolete.length === 0) return;
    for (const segment of this.#obsolete) {
      assert(segment.liveRuns === 0, "J11: no group needs a segment that is freed");
      if (this.#isReusable(segment) && this.#free.length < limits.freeSegmentsMax) this.#free.push(segment);
      else this.#delete(segment);
    }
    this.#obsolete = [];
    this.allowAttempt();
  }

  #delete({ name, file }: Segment): void {
    file.close();
    try {
      this.#o.disk.remove(name);
    } catch (error) {
      this.#o.onError(error);
    }
  }

  /** Prepares the next segment, step by step. `urgent`: a block waits for it. Called with each block. */
  prepare(urgent: boolean): void {
    if (this.#prepared !== undefined || this.#isStopped) return;
    this.#urgent ||= urgent;
    if (this.#next !== undefined) {
      this.#fill(this.#next);
      return;
    }
    if (this.diskFull && this.#requestsLeft > 0 && !urgent) {
      this.#requestsLeft -= 1;
      return;
    }
    // A segment will soon be free, which is cheaper than a new file.
    if (this.#obsolete.length > 0 && !urgent) return;
    this.#highest += 1;
    const free = this.#takeFree();
    if (free === undefined) this.#startFile();
    else {
      const draft = this.#draftOf(free.name, free.file);
      // The same label again, in case it was damaged.
      if (draft.write(0, this.#label)) draft.rename(segmentFileName(this.#highest), this.#ready);
    }
  }

  /** Lets the next `prepare` try again, although the disk was full a moment ago. */
  allowAttempt(): void {
    this.#requestsLeft = 0;
  }

  /** Stops preparing segments, for good. */
  stop(): void {
    this.#isStopped = true;
    this.#drafts.end();
  }

  /** Waits for pending disk operations, closes all files, then calls `done`. */
  close(done: () => void): void {
    this.stop();
    this.#drafts.whenIdle(() => {
      for (const segment of this.all) segment.file.close();
      done();
    });
  }

  #startFile(): void {
    const temporary = temporaryFileName(this.#highest);
    let file: DiskFile;
    try {
      file = this.#o.disk.open(temporary, "create");
    } catch (error) {
      if (isDiskFull(error)) this.#full();
      else this.#o.onError(error);
      return;
    }
    this.#filledBytes = 0;
    this.#fill(this.#draftOf(temporary, file));
  }

  #draftOf(name: string, file: DiskFile): Draft {
    this.#next = new Draft(this.#drafts, name, file, () => this.#full());
    return this.#next;
  }

  /** Writes the next zeros when they are due: spread over the first half of the active segment, since the log's own syncs wait for them. */
  #fill(draft: Draft): void {
    if (draft.waits || draft.isOver) return;
    const { end, byteLength } = this.active;
    const { segmentBytes } = this.#o;
    const dueBytes = ((2 * end) / byteLength) * segmentBytes;
    if (this.#filledBytes > dueBytes && !this.#urgent && !this.diskFull) return;
    // If the log writes more with each sync than we do, we must catch up. On a slow disk it would otherwise wait for dozens of syncs.
    const until = Math.min(dueBytes, segmentBytes, this.#filledBytes + limits.blockBytesMax);
    do {
      const zeros = this.#zerosFrom(this.#filledBytes);
      if (!draft.write(this.#filledBytes, zeros)) return;
      this.#filledBytes += zeros.length;
    } while (this.#filledBytes + limits.zeroedBytesMax <= until);
    if (this.#filledBytes < this.#o.segmentBytes) draft.sync(() => this.#fill(draft));
    else if (draft.write(0, this.#label)) draft.publish(segmentFileName(this.#highest), this.#ready);
  }

  #full(): void {
    this.#next = undefined;
    this.diskFull = true;
    this.#requestsLeft = requestsBetweenAttempts;
    this.#o.onFull();
  }

  // ── shared steps ──

  #activate(segment: Segment): void {
    this.kept.push(segment);
    this.#active = segment;
  }

  /** A segment to be used under a new number, which makes its old blocks invalid. */
  #takeFree(): Segment | undefined {
    const free = this.#free.shift();
    assert(free === undefined || free.liveRuns === 0, "J11: no group needs a segment that is renamed");
    return free;
  }

  /** One piece of zeros, up to the end of a segment. */
  #zerosFrom(from: number): Uint8Array {
    this.#zeros ??= new Uint8Array(Math.min(limits.zeroedBytesMax, alignToSector(this.#o.segmentBytes / 2)));
    return this.#zeros.subarray(0, this.#o.segmentBytes - from);
  }

  #isObsolete(segment: Segment): boolean {
    return segment !== this.#active && segment.liveRuns === 0;
  }

  /** The segment size may have changed, and the initial segment is shorter. */
  #isReusable(segment: Segment): boolean {
    return segment.byteLength === this.#o.segmentBytes;
  }

  #newest(file: DiskFile): Segment {
    const { id, checksum } = this.#o;
    const seed = segmentSeed(id, this.#highest, checksum);
    return new Segment(this.#highest, segmentFileName(this.#highest), file, seed);
  }
}
