/** Reads a whole journal from disk without changing it, reconstructs its groups, and finds the damaged ones. */
import type { Checksum } from "../core/checksum.ts";
import type { GroupName } from "../core/ids.ts";
import type { Disk } from "./disk.ts";
import { JournalGroup } from "./group.ts";
import { orderBlocks, type OrderedBlocks } from "./order-blocks.ts";
import { scanSegments, type SegmentScan } from "./scan.ts";

export interface RecoveredJournal extends OrderedBlocks {
  /** In order of their numbers, with open files. */
  readonly scans: readonly SegmentScan[];
  readonly groups: Map<GroupName, JournalGroup>;
  /** Groups that the journal once had, but whose names are lost. */
  readonly groupsLost: number;
}

/**
 * Throws `DATA_FOREIGN` for a segment of another journal, and `DATA_VERSION` for an unknown format. `fromSegment`: leaves out the
 * segments before it, so groups may seem damaged.
 */
export function recoverJournal(
  disk: Disk,
  id: Uint8Array,
  checksum: Checksum,
  fromSegment = 0,
): RecoveredJournal {
  const scans = scanSegments(disk, id, checksum, fromSegment);
  const found = orderBlocks(scans);
  const groups = new Map<GroupName, JournalGroup>();
  /** For each group, the position of the last block that proves its last record number. */
  const lastProofAt = new Map<JournalGroup, number>();
  const groupUpTo = (name: GroupName, last: number): JournalGroup => {
    const group = groups.get(name) ?? new JournalGroup(name);
    groups.set(name, group);
    group.last = Math.max(group.last, last);
    group.written = group.last;
    group.durable = group.last;
    return group;
  };
  for (const [position, { segment, offset: at, header, body }] of found.blocks.entries()) {
    const place = { segment, at, length: header.length, number: header.number };
    for (const run of body.runs) {
      const group = groupUpTo(run.name, run.first + run.count - 1);
      // Copied records have old numbers and prove nothing about later ones.
      if (!run.copied) lastProofAt.set(group, position);
      group.index.add(place, run);
    }
    for (const line of body.directory ?? []) {
      const group = groupUpTo(line.name, line.last);
      lastProofAt.set(group, position);
      group.needed = Math.max(group.needed, line.needed);
      // Later directories repeat the damage, unless the group was restarted.
      group.damaged = line.damaged;
    }
  }
  const gap = found.gaps.at(-1) ?? -1;
  for (const group of groups.values()) {
    // After missing blocks, only a later record or directory proves that the group lost no record there.
    const doubtful = gap > (lastProofAt.get(group) ?? -1);
    group.index.dropBelow(group.needed);
    if (doubtful || !group.index.holds(group.needed, group.last)) group.damaged = true;
  }
  const known = found.blocks.at(-1)?.header.groups ?? 0;
  return { ...found, scans, groups, groupsLost: Math.max(0, known - groups.size) };
}
