/** Reads records back from the segments. */
import { emptyBytes } from "../core/bytes.ts";
import type { Checksum } from "../core/checksum.ts";
import { QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { recordsOf, type NumberedRecord } from "./body.ts";
import { DiskError } from "./disk.ts";
import { examineBlock } from "./format.ts";
import type { JournalGroup } from "./group.ts";
import type { BlockPlace, RunPlace } from "./run-index.ts";
import type { Segment } from "./segment.ts";

/** A group's records right after recovery has checked all blocks. Reads only the runs, not whole blocks that many groups share. */
export function* recoveredRecords(group: JournalGroup, from: number): Generator<Uint8Array> {
  for (const { block, ...run } of group.index.from(from)) {
    const bytes = read(block.segment, block.at + run.at, run.byteLength);
    for (const record of recordsOf(bytes, run.base, Math.max(run.first, from), run.last)) yield record.bytes;
  }
}

/** A larger block gets memory of its own. */
const reusedBytesMax = 262_144;

/** A part of a segment. */
interface Stretch {
  readonly segment: Segment;
  readonly from: number;
  readonly bytes: Uint8Array;
}

/** Reads blocks while the journal is in use. Under a light load they are small and many, so it reads neighbouring ones together. */
export class BlockReader {
  readonly #checksum: Checksum;
  /** The last block. Consecutive runs often share one. */
  #last: { readonly place: BlockPlace; readonly bytes: Uint8Array } | undefined;
  #ahead: Stretch | undefined;
  /** For single blocks. A thousand groups may each want a few bytes of the same ones. */
  #reused = emptyBytes;

  constructor(checksum: Checksum) {
    this.#checksum = checksum;
  }

  /** The run's valid records from `from` on. Throws `DATA_CORRUPT` if the block is damaged. */
  *records(run: RunPlace, from: number): Generator<NumberedRecord> {
    const view = this.#blockAt(run.block).subarray(run.at, run.at + run.byteLength);
    const bytes = view.buffer === this.#reused.buffer ? view.slice() : view;
    yield* recordsOf(bytes, run.base, Math.max(run.first, from), run.last);
  }

  #blockAt(place: BlockPlace): Uint8Array {
    if (this.#last?.place === place) return this.#last.bytes;
    let bytes = this.#readAhead(place);
    // The read-ahead buffer may predate the block's write.
    if (!this.#isValid(place, bytes)) {
      bytes = this.#readAlone(place);
      if (!this.#isValid(place, bytes)) throw damagedBlock(place);
    }
    this.#last = { place, bytes };
    return bytes;
  }

  #readAlone({ segment, at, length }: BlockPlace): Uint8Array {
    if (length > reusedBytesMax) return read(segment, at, length);
    this.#last = undefined;
    if (this.#reused.length < length) this.#reused = new Uint8Array(Math.min(2 * length, reusedBytesMax));
    const bytes = this.#reused.subarray(0, length);
    return bytes.subarray(0, segment.file.read(at, bytes));
  }

  /** The block, from the read-ahead buffer. Empty if a larger read would not pay, or fails: the block alone may still be readable. */
  #readAhead({ segment, at, length }: BlockPlace): Uint8Array {
    let stretch = this.#ahead;
    const isIn =
      stretch?.segment === segment &&
      stretch.from <= at &&
      stretch.from + stretch.bytes.length >= at + length;
    if (stretch === undefined || !isIn) {
      // The blocks of one group among many are far apart. Reading ahead for each would only feed the garbage collector.
      const last = this.#last?.place;
      if (last?.segment !== segment || at < last.at || at - last.at > limits.readAheadBytes / 4)
        return emptyBytes;
      try {
        stretch = { segment, from: at, bytes: read(segment, at, Math.max(length, limits.readAheadBytes)) };
      } catch (error) {
        if (error instanceof DiskError) return emptyBytes;
        throw error;
      }
      this.#ahead = stretch;
    }
    return stretch.bytes.subarray(at - stretch.from, at - stretch.from + length);
  }

  /** Checks the block's number, too: a recycled segment may have another valid block there. */
  #isValid({ segment, number }: BlockPlace, block: Uint8Array): boolean {
    const found = examineBlock(block, 0, segment.number, segment.seed, this.#checksum);
    return found.kind === "valid" && found.header.number === number;
  }
}

function read(segment: Segment, at: number, byteLength: number): Uint8Array {
  const bytes = new Uint8Array(byteLength);
  return bytes.subarray(0, segment.file.read(at, bytes));
}

function damagedBlock({ segment, at }: BlockPlace): QuorateError {
  return new QuorateError("DATA_CORRUPT", `A block of ${segment.name} at ${at} is damaged.`, {
    outcome: "unknown",
    hint: "Check the disk. `quorate journal check` lists what is damaged.",
  });
}
