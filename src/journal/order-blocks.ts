/** First part of recovery: puts the blocks of all segments in order, and finds torn writes and damaged blocks. */
import type { BlockScan, SegmentScan } from "./scan.ts";
import type { Segment } from "./segment.ts";

/**
 * A place without a valid block. A block is written only after the one before it was synced, so only the last one can be
 * unsynced. So a place is `torn` if no block number is missing after it, and `corrupt` otherwise.
 */
export interface BadBlock {
  readonly segment: Segment;
  readonly offset: number;
  readonly decision: "torn" | "corrupt";
}

export interface OrderedBlocks {
  /** The valid blocks, in order of their numbers. */
  readonly blocks: readonly BlockScan[];
  /** Positions in `blocks` before which block numbers are missing. */
  readonly gaps: readonly number[];
  readonly findings: readonly BadBlock[];
}

/** A place without a valid block. Only the next valid block tells what it means. */
interface InvalidPlace extends Omit<BadBlock, "decision"> {
  readonly isBlank: boolean;
  /** Rises with each segment that is missing before this one. */
  readonly segmentsMissing: number;
}

/** `scans`: in order of the segment numbers. */
export function orderBlocks(scans: readonly SegmentScan[]): OrderedBlocks {
  const blocks: BlockScan[] = [];
  const gaps: number[] = [];
  const findings: BadBlock[] = [];
  let unclear: InvalidPlace[] = [];
  for (const [position, { segment, entries }] of scans.entries()) {
    const segmentsMissing = segment.number - position;
    for (const entry of entries) {
      if (entry.kind === "invalid") {
        unclear.push({ segment, segmentsMissing, offset: entry.offset, isBlank: entry.isBlank });
        continue;
      }
      const { number } = entry.header;
      const isBehindGap = number > lastNumber(blocks) + 1;
      for (const place of unclear) {
        // The normal end of a segment whose successors were recycled earlier.
        const isEnd = place.isBlank && place.segmentsMissing !== segmentsMissing;
        if (isBehindGap && !isEnd) findings.push({ ...place, decision: "corrupt" });
        else if (!place.isBlank) findings.push({ ...place, decision: "torn" });
      }
      unclear = [];
      // A repeated number means that an earlier recovery cut the blocks from there on.
      while (lastNumber(blocks) >= number) blocks.pop();
      while (gaps.length > 0 && gaps.at(-1)! >= blocks.length) gaps.pop();
      if (number > lastNumber(blocks) + 1) gaps.push(blocks.length);
      blocks.push(entry);
    }
  }
  for (const place of unclear) if (!place.isBlank) findings.push({ ...place, decision: "torn" });
  return { blocks, gaps, findings };
}

function lastNumber(blocks: readonly BlockScan[]): number {
  return blocks.at(-1)?.header.number ?? 0;
}
