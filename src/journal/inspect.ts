/** Checks a journal without changing anything, for `quorate journal check`. */
import type { Checksum } from "../core/checksum.ts";
import type { GroupName } from "../core/ids.ts";
import { journalRemains } from "./begin.ts";
import { recoveredRecords } from "./block-reader.ts";
import type { Disk } from "./disk.ts";
import { recoverJournal, type RecoveredJournal } from "./recovery.ts";
import type { SegmentScan } from "./scan.ts";

export interface SegmentReport {
  readonly name: string;
  readonly number: number;
  readonly bytes: number;
  readonly blocks: number;
  readonly records: number;
  /** Numbers of its first and last valid block; 0 if it has none. */
  readonly firstBlock: number;
  readonly lastBlock: number;
  /** Whether some group's recovery needs a record in it. */
  readonly needed: boolean;
  /** Offsets of torn writes, and of blocks that were damaged after their sync. */
  readonly tornAt: readonly number[];
  readonly corruptAt: readonly number[];
}

export interface GroupReport {
  readonly name: GroupName;
  /** Numbers of the first record that recovery needs, and of the last one. */
  readonly first: number;
  readonly last: number;
  /** Number of readable records from the first needed one on. */
  readonly records: number;
  readonly damaged: boolean;
}

export interface JournalReport {
  readonly segments: readonly SegmentReport[];
  readonly groups: readonly GroupReport[];
  /** Groups that the journal once had, but whose names are lost. */
  readonly groupsLost: number;
  /** `memory`: something can be read. `nothing`: there is no segment. `rubble`: there are segments, but without a valid block. */
  readonly left: "memory" | "nothing" | "rubble";
  /** There is a journal, no needed segment has a corrupt block, and no group is damaged or lost. */
  readonly sound: boolean;
}

/**
 * `id`: the journal's id. `read` is given the needed records of each undamaged group. Throws `DATA_FOREIGN` or `DATA_VERSION` if a
 * segment belongs to another journal or has an unknown format.
 */
export function inspectJournal(
  disk: Disk,
  id: Uint8Array,
  checksum: Checksum,
  read?: (group: GroupName, records: Iterable<Uint8Array>) => void,
): JournalReport {
  const found = recoverJournal(disk, id, checksum);
  const { groupsLost } = found;
  const segments = found.scans.map((scan) => reportSegment(scan, found));
  const groups = reportGroups(found);
  for (const group of found.groups.values()) {
    if (!group.damaged) read?.(group.name, recoveredRecords(group, group.needed));
  }
  for (const { segment } of found.scans) segment.file.close();
  const left = journalRemains(found);
  const rotten = segments.some((segment) => segment.needed && segment.corruptAt.length > 0);
  return {
    segments,
    groups,
    groupsLost,
    left,
    sound: left === "memory" && !rotten && groupsLost === 0 && !groups.some((g) => g.damaged),
  };
}

function reportSegment(scan: SegmentScan, found: RecoveredJournal): SegmentReport {
  const { segment, entries } = scan;
  const blocks = entries.filter((entry) => entry.kind === "block");
  const at = (decision: "torn" | "corrupt"): number[] =>
    found.findings
      .filter((finding) => finding.segment === segment && finding.decision === decision)
      .map((finding) => finding.offset);
  let records = 0;
  for (const block of blocks) for (const run of block.body.runs) records += run.count;
  return {
    name: segment.name,
    number: segment.number,
    bytes: segment.byteLength,
    blocks: blocks.length,
    records,
    firstBlock: blocks[0]?.header.number ?? 0,
    lastBlock: blocks.at(-1)?.header.number ?? 0,
    needed: segment.liveRuns > 0,
    tornAt: at("torn"),
    corruptAt: at("corrupt"),
  };
}

function reportGroups(found: RecoveredJournal): GroupReport[] {
  const reports: GroupReport[] = [];
  for (const group of found.groups.values()) {
    let records = 0;
    for (const run of group.index.from(group.needed)) {
      records += run.last - Math.max(run.first, group.needed) + 1;
    }
    const { name, needed, last, damaged } = group;
    reports.push({ name, first: needed, last, records, damaged });
  }
  return reports.sort((a, b) => (a.name < b.name ? -1 : 1));
}
