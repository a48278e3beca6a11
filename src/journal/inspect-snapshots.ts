/** Checks the snapshots in a folder without changing anything, for `quorate journal check`. */
import type { Checksum } from "../core/checksum.ts";
import { MalformedError } from "../core/errors.ts";
import type { GroupName, LogIndex } from "../core/ids.ts";
import type { Steps } from "../core/steps.ts";
import type { Disk } from "./disk.ts";
import { snapshotOfFile, type SnapshotFileName } from "./snapshot-format.ts";
import { openSnapshot } from "./snapshot-reader.ts";

export interface SnapshotReport {
  readonly name: string;
  readonly group: GroupName;
  /** Index of the last entry in it. */
  readonly index: LogIndex;
  readonly bytes: number;
  /** `unfinished`: it is being written or received, or was when the agent stopped. Harmless. */
  readonly state: "whole" | "damaged" | "unfinished" | "otherVersion";
}

/** Reports every snapshot, sorted by group and index. Reads all of them, one piece per step. */
export function* inspectingSnapshots(disk: Disk, checksum: Checksum): Steps<SnapshotReport[]> {
  const reports: SnapshotReport[] = [];
  for (const name of disk.list()) {
    const file = snapshotOfFile(name);
    if (file === undefined) continue;
    const { group, index, kind } = file;
    const { bytes, state } = yield* inspectingFile(disk, file, checksum);
    reports.push({ name, group, index, bytes, state: kind === "whole" ? state : "unfinished" });
  }
  return reports.sort((a, b) => (a.group === b.group ? a.index - b.index : a.group < b.group ? -1 : 1));
}

function* inspectingFile(
  disk: Disk,
  file: SnapshotFileName,
  checksum: Checksum,
): Steps<Pick<SnapshotReport, "bytes" | "state">> {
  const found = openSnapshot(disk, file, checksum);
  if (found.kind === "missing") return { bytes: 0, state: "unfinished" };
  if (found.kind !== "found") return { bytes: found.bytes, state: found.kind };
  const { reader } = found;
  const bytes = reader.file.byteLength();
  try {
    for (const _ of reader.pieces()) yield;
    return { bytes, state: reader.surplusBytes === 0 ? "whole" : "damaged" };
  } catch (error) {
    if (error instanceof MalformedError) return { bytes, state: "damaged" };
    throw error;
  } finally {
    reader.close();
  }
}
