import { assert } from "../core/assert.ts";
import type { Encoded } from "../core/boundary.ts";
import { ByteWriter, writeUint32 } from "../core/bytes.ts";
import type { Checksum } from "../core/checksum.ts";
import { limits } from "../core/limits.ts";
import { runHeaderBytes } from "./body.ts";
import { alignToSector, blockHeaderBytes, sealBlock, type BlockHeader } from "./format.ts";
import type { JournalGroup } from "./group.ts";
import type { Segment } from "./segment.ts";

/** Consecutive records of one group in the current block. */
export interface BuiltRun {
  readonly group: JournalGroup;
  readonly first: number;
  /** Copied forward from an older segment, with the original numbers. */
  readonly copied: boolean;
  /** Offset in the block of the first record. */
  readonly at: number;
  count: number;
  byteLength: number;
}

/** Initial buffer size: most blocks fit. */
const usualBytes = 16 * limits.sectorBytes;

/** Builds a block: copies records into a buffer that is reused for the next block. */
export class BlockBuilder {
  readonly #bytesMax: number;
  readonly #writer: ByteWriter;
  runs: BuiltRun[] = [];

  /** `bytesMax`: limit for the block with its header, without its directory. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#writer = new ByteWriter(Math.min(usualBytes, alignToSector(bytesMax))).zeros(blockHeaderBytes);
  }

  get isEmpty(): boolean {
    return this.runs.length === 0;
  }

  /** Header and runs so far. */
  get byteLength(): number {
    return this.#writer.byteLength;
  }

  /** Whether a record of this length fits, even if it begins a run. */
  fits(group: JournalGroup, recordBytes: number): boolean {
    return this.byteLength + runHeaderBytes(group) + 4 + recordBytes <= this.#bytesMax;
  }

  add(group: JournalGroup, number: number, copied: boolean, record: Encoded, recordBytes: number): void {
    const run = this.#runFor(group, number, copied);
    run.count += 1;
    run.byteLength += 4 + recordBytes;
    this.#writer.uint32(recordBytes).raw(record.head);
    for (const part of record.tail) this.#writer.raw(part);
    assert(this.byteLength === run.at + run.byteLength, "a record's parts make up its length");
    assert(this.byteLength <= this.#bytesMax, "J19: a block is no longer than its limit");
  }

  /**
   * Completes the headers of the runs and appends the directory, if any. The block's own header is written by `sealBlock`.
   * Returns the buffer, padded with zeros to whole sectors. It is valid until {@link clear}.
   */
  finish(directory: Uint8Array | undefined): { padded: Uint8Array; length: number; directoryAt: number } {
    const directoryAt = directory === undefined ? 0 : this.byteLength;
    if (directory !== undefined) this.#writer.raw(directory);
    const length = this.byteLength;
    const padded = this.#writer.zeros(alignToSector(length) - length).finish();
    for (const run of this.runs) {
      writeUint32(padded, run.at - 8, run.count);
      writeUint32(padded, run.at - 4, run.byteLength);
    }
    return { padded, length, directoryAt };
  }

  /** Completes the block, writes it to the page cache, and indexes its records. Throws `DiskError`. */
  writeTo(
    segment: Segment,
    { number, groups }: Pick<BlockHeader, "number" | "groups">,
    directory: Uint8Array | undefined,
    checksum: Checksum,
  ): void {
    const { padded, length, directoryAt } = this.finish(directory);
    sealBlock(padded, { length, directoryAt, number, groups }, segment.number, segment.seed, checksum);
    const block = { segment, at: segment.append(padded), length, number };
    for (const run of this.runs) run.group.index.add(block, run);
  }

  /** Starts the next block. Runs returned before stay unchanged. */
  clear(): void {
    this.#writer.drop();
    this.#writer.zeros(blockHeaderBytes);
    this.runs = [];
  }

  #runFor(group: JournalGroup, number: number, copied: boolean): BuiltRun {
    const open = this.runs.at(-1);
    if (open !== undefined && open.group === group && open.copied === copied) {
      if (open.first + open.count === number) return open;
    }
    // Count and byte length are filled in by `finish`.
    const { name } = group;
    this.#writer.uint8(name.length).characters(name);
    this.#writer
      .uint8(copied ? 1 : 0)
      .uint53(number)
      .zeros(8);
    const run = { group, first: number, copied, at: this.byteLength, count: 0, byteLength: 0 };
    this.runs.push(run);
    return run;
  }
}
