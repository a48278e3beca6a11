import { AssertionError } from "../core/assert.ts";
import type { Checksum } from "../core/checksum.ts";
import { limits } from "../core/limits.ts";
import type { Steps } from "../core/steps.ts";
import { BlockReader } from "./block-reader.ts";
import type { NumberedRecord } from "./body.ts";
import type { JournalGroup } from "./group.ts";
import type { RunPlace } from "./run-index.ts";
import type { Segment } from "./segment.ts";

/** Copying pays off only if at most this part of a segment is needed. */
const copiedPartMax = 1 / 8;

/** Whether a segment was not copied yet and has few enough needed records. `roomBytes`: the available space. */
export function isWorthCopying(segment: Segment, roomBytes: number): boolean {
  const bytesMax = Math.min(roomBytes, segment.byteLength * copiedPartMax);
  return segment.liveRuns > 0 && !segment.copiedForward && segment.liveBytes <= bytesMax;
}

/**
 * Frees a segment that is kept only for idle or lagging groups: passes its few needed records to `copy`, at most `bytesMax`
 * in each step. Ends at a damaged block: the segment stays, and the next recovery finds the damaged groups.
 */
export function* copyingForward(
  segment: Segment,
  groups: Iterable<JournalGroup>,
  checksum: Checksum,
  bytesMax: number,
  copy: (group: JournalGroup, record: NumberedRecord) => void,
): Steps<void> {
  // Copy a segment only once: then its records exist elsewhere. If one can't be read, another attempt won't help.
  segment.copiedForward = true;
  let bytes = 0;
  const runs = new Set<RunPlace>();
  try {
    for (const { group, run, record } of neededRecords(segment, groups, new BlockReader(checksum))) {
      copy(group, record);
      bytes += record.bytes.length;
      runs.add(run);
      if (bytes < bytesMax && runs.size < limits.runsCopiedMax) continue;
      yield;
      bytes = 0;
      runs.clear();
    }
  } catch (error) {
    if (error instanceof AssertionError) throw error;
  }
}

function* neededRecords(
  segment: Segment,
  groups: Iterable<JournalGroup>,
  reader: BlockReader,
): Generator<{ readonly group: JournalGroup; readonly run: RunPlace; readonly record: NumberedRecord }> {
  for (const group of groups) {
    for (const run of group.index.within(segment)) {
      for (const record of reader.records(run, group.needed)) yield { group, run, record };
    }
  }
}
