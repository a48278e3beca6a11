/** Opens the segments of a journal: recovery, followed by a fresh segment in which the last records are durable. */
import type { Checksum } from "../core/checksum.ts";
import { notDone } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import { journalMissing, journalUnreadable, journalRemains } from "./begin.ts";
import { encodeDirectory, recordsOf } from "./body.ts";
import { DiskError, isDiskFull } from "./disk.ts";
import { examineBlock, isTemporaryName } from "./format.ts";
import { BlockBuilder } from "./block-builder.ts";
import type { JournalGroup } from "./group.ts";
import { recoverJournal, type RecoveredJournal } from "./recovery.ts";
import type { BlockScan } from "./scan.ts";
import { SegmentStore, type SegmentStoreOptions } from "./segments.ts";

export interface StartOptions extends SegmentStoreOptions {
  readonly begun: boolean;
  readonly blockBytesMax: number;
}

export interface StartedJournal {
  readonly store: SegmentStore;
  readonly groups: Map<GroupName, JournalGroup>;
  readonly groupsLost: number;
  readonly blockNumber: number;
}

/** Throws `DATA_FOREIGN`, `DATA_VERSION`, `DATA_MISSING`, `DATA_CORRUPT`, `DISK_FULL`, or a `DiskError`. */
export function startJournal(options: StartOptions): StartedJournal {
  const { disk, id, checksum, blockBytesMax } = options;
  const found = recoverJournal(disk, id, checksum);
  if (options.begun) refuseIfLost(found);
  const { groups, groupsLost } = found;
  for (const name of disk.list()) if (isTemporaryName(name)) disk.remove(name);
  let isStarted = false;
  const onError = (error: unknown): void => {
    // Until `open` has returned, only its caller can be told.
    if (!isStarted) throw error;
    options.onError(error);
  };
  const store = new SegmentStore({ ...options, onError }, found.scans);
  const newest = found.blocks.at(-1);
  const builder = new BlockBuilder(Math.max(blockBytesMax, newest?.header.length ?? 0));
  if (newest !== undefined) {
    // Sync it before another block follows. Without this, damage to the copy below would lose its records.
    newest.segment.file.syncNow();
    copyBlock(newest, groups, builder, checksum);
  }
  try {
    store.startFresh();
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    throw notDone(
      "DISK_FULL",
      "The disk has no room for a journal segment.",
      "Make room on the disk of the data folder and start the agent again.",
      error,
    );
  }
  const blockNumber = (newest?.header.number ?? 0) + 1;
  const header = { number: blockNumber, groups: groups.size + groupsLost };
  builder.writeTo(store.active, header, encodeDirectory(groups.values()), checksum);
  store.active.file.syncNow();
  store.retireObsolete();
  store.freeObsolete();
  store.recycleNow();
  isStarted = true;
  return { store, groups, groupsLost, blockNumber };
}

function refuseIfLost(found: RecoveredJournal): void {
  const left = journalRemains(found);
  if (left === "memory") return;
  for (const { segment } of found.scans) segment.file.close();
  throw left === "nothing" ? journalMissing() : journalUnreadable();
}

/** Copies the last valid block's records. After a failed sync they may be only in the page cache, and no later sync writes them. */
function copyBlock(
  { segment, offset, header, body }: BlockScan,
  groups: Map<GroupName, JournalGroup>,
  builder: BlockBuilder,
  checksum: Checksum,
): void {
  const block = new Uint8Array(header.length);
  segment.file.read(offset, block);
  // The cache may have dropped them since the scan. The copy would then give the disk's old bytes a valid checksum.
  if (examineBlock(block, 0, segment.number, segment.seed, checksum).kind !== "valid")
    throw new DiskError("EIO", `EIO: the last block of ${segment.name} has changed`);
  for (const run of body.runs) {
    const bytes = block.subarray(run.at, run.at + run.byteLength);
    const group = groups.get(run.name)!;
    for (const record of recordsOf(bytes, run.first, run.first, run.first + run.count - 1)) {
      builder.add(group, record.number, true, { head: record.bytes, tail: [] }, record.bytes.length);
    }
  }
}
