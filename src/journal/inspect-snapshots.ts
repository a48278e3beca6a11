/** Checks the snapshots in a folder without changing anything, for `quorate journal check`. */
import { equalBytes } from "../core/bytes.ts";
import type { Checksum } from "../core/checksum.ts";
import { MalformedError } from "../core/errors.ts";
import type { GroupName, LogIndex } from "../core/ids.ts";
import type { Steps } from "../core/steps.ts";
import type { Disk } from "./disk.ts";
import { snapshotOfFile, type SnapshotFileName, type SnapshotName } from "./snapshot-format.ts";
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

/** A snapshot that a group starts from, as the journal names it. */
export type NeededSnapshot = Pick<SnapshotName, "group" | "index" | "digest">;

/** Identifies a snapshot in a `Set` or `Map`. */
export function snapshotKey({ group, index }: Pick<SnapshotName, "group" | "index">): string {
  return `${index} ${group}`;
}

/** Reports every snapshot, sorted by group and index. Reads one piece per step. One with another state than `needed` is damaged. */
export function* inspectingSnapshots(
  disk: Disk,
  checksum: Checksum,
  needed: readonly NeededSnapshot[] = [],
): Steps<SnapshotReport[]> {
  const reports: SnapshotReport[] = [];
  const digests = new Map(needed.map((one) => [snapshotKey(one), one.digest]));
  for (const name of disk.list()) {
    const file = snapshotOfFile(name);
    if (file === undefined) continue;
    const { group, index, kind } = file;
    const digest = digests.get(snapshotKey(file));
    const { bytes, state } = yield* inspectingFile(disk, file, checksum, digest);
    reports.push({ name, group, index, bytes, state: kind === "whole" ? state : "unfinished" });
  }
  return reports.sort((a, b) => (a.group === b.group ? a.index - b.index : a.group < b.group ? -1 : 1));
}

function* inspectingFile(
  disk: Disk,
  file: SnapshotFileName,
  checksum: Checksum,
  digest: Uint8Array | undefined,
): Steps<Pick<SnapshotReport, "bytes" | "state">> {
  const found = openSnapshot(disk, file, checksum);
  if (found.kind === "missing") return { bytes: 0, state: "unfinished" };
  if (found.kind !== "found") return { bytes: found.bytes, state: found.kind };
  const { reader } = found;
  const bytes = reader.file.byteLength();
  try {
    if (digest !== undefined && !equalBytes(reader.snapshot.digest, digest))
      return { bytes, state: "damaged" };
    for (const _ of reader.pieces()) yield;
    return { bytes, state: reader.surplusBytes === 0 ? "whole" : "damaged" };
  } catch (error) {
    if (error instanceof MalformedError) return { bytes, state: "damaged" };
    throw error;
  } finally {
    reader.close();
  }
}
