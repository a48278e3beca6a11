/** Reads the blocks of all segments. What invalid places mean is decided later (`order-blocks.ts`). */
import { emptyBytes, equalBytes } from "../core/bytes.ts";
import type { Checksum } from "../core/checksum.ts";
import { notDone, unlessMalformed } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { decodeBody, type BlockBody } from "./body.ts";
import type { Disk, DiskFile } from "./disk.ts";
import {
  alignToSector,
  blockHeaderBytes,
  decodeLabel,
  examineBlock,
  formatVersion,
  segmentFileName,
  segmentNumberOf,
  segmentSeed,
  type BlockHeader,
  type Label,
} from "./format.ts";
import { Segment } from "./segment.ts";

export interface BlockScan {
  readonly kind: "block";
  readonly segment: Segment;
  readonly offset: number;
  readonly header: BlockHeader;
  readonly body: BlockBody;
}

/** Sectors without a valid block. */
interface InvalidScan {
  readonly kind: "invalid";
  readonly offset: number;
  /** No block of this segment was written there: zeros, or old contents of a recycled file. */
  readonly isBlank: boolean;
}

export interface SegmentScan {
  readonly segment: Segment;
  /** Whether its label is valid. If not, the blocks are still checked on their own. */
  readonly isLabelled: boolean;
  /** In order of their offsets; block numbers rise. */
  readonly entries: readonly (BlockScan | InvalidScan)[];
}

/**
 * Finds every valid block of all segments, in order of the segment numbers. The files stay open. Throws `DATA_FOREIGN` or
 * `DATA_VERSION` if a segment does not belong to this journal.
 */
export function scanSegments(disk: Disk, id: Uint8Array, checksum: Checksum, fromSegment = 0): SegmentScan[] {
  const scans: SegmentScan[] = [];
  const files: DiskFile[] = [];
  // Reused for all segments. Scans do not refer to it.
  let memory = emptyBytes;
  const numbers = disk.list().flatMap((name) => segmentNumberOf(name) ?? []);
  try {
    for (const number of numbers.filter((each) => each >= fromSegment).toSorted((a, b) => a - b)) {
      const name = segmentFileName(number);
      const file = disk.open(name, "existing");
      files.push(file);
      const segment = new Segment(number, name, file, segmentSeed(id, number, checksum));
      if (memory.length < segment.byteLength) memory = new Uint8Array(segment.byteLength);
      const bytes = memory.subarray(0, file.read(0, memory));
      const label = decodeLabel(bytes.subarray(0, limits.sectorBytes), checksum);
      scans.push({ segment, isLabelled: label !== undefined, entries: entriesIn(bytes, segment, checksum) });
      if (label !== undefined) checkLabel(name, label, id);
    }
    return scans;
  } catch (error) {
    for (const file of files) file.close();
    throw error;
  }
}

function checkLabel(name: string, { version, id: found }: Label, id: Uint8Array): void {
  if (version !== formatVersion) {
    throw notDone(
      "DATA_VERSION",
      `${name} has journal format ${version}, and this version reads format ${formatVersion}.`,
      "Start the agent with the version of Quorate that wrote its data folder.",
    );
  }
  if (!equalBytes(found, id)) {
    throw notDone(
      "DATA_FOREIGN",
      `${name} belongs to the journal of another agent.`,
      "Don't copy journals between data folders: an agent with another's records would break its promises.",
    );
  }
}

function entriesIn(bytes: Uint8Array, segment: Segment, checksum: Checksum): SegmentScan["entries"] {
  const entries: (BlockScan | InvalidScan)[] = [];
  let before = 0;
  // The length of an invalid block can't be trusted, so the next block may begin at any later sector.
  for (let offset = limits.sectorBytes; offset + blockHeaderBytes <= bytes.length;) {
    const found = examine(bytes, offset, segment, checksum);
    if (found.kind === "block" && found.header.number > before) {
      entries.push(found);
      before = found.header.number;
      offset += alignToSector(found.header.length);
      continue;
    }
    // Of consecutive invalid sectors only the first is recorded.
    if (entries.at(-1)?.kind !== "invalid") {
      entries.push(found.kind === "block" ? { kind: "invalid", offset, isBlank: false } : found);
    }
    offset += limits.sectorBytes;
  }
  return entries;
}

function examine(
  bytes: Uint8Array,
  offset: number,
  segment: Segment,
  checksum: Checksum,
): BlockScan | InvalidScan {
  const found = examineBlock(bytes, offset, segment.number, segment.seed, checksum);
  if (found.kind !== "valid") return { kind: "invalid", offset, isBlank: found.kind === "blank" };
  const { header } = found;
  const body = unlessMalformed(() => decodeBody(bytes.subarray(offset, offset + header.length), header));
  if (body === undefined) return { kind: "invalid", offset, isBlank: false };
  return { kind: "block", segment, offset, header, body };
}
