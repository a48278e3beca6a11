/** Checks the disk of the data folders: file system, free space and sync times. */
import { statfs } from "node:fs/promises";

import { unreachable } from "../../core/assert.ts";
import { limits } from "../../core/limits.ts";
import type { SyncReport } from "../../files/sync-times.ts";
import { byteSize, duration } from "../../platform/numbers.ts";
import { type Finding, Findings } from "../../client/diagnosis/findings.ts";
import { probeSyncs, type SyncProbeResult } from "./sync-probe.ts";

/** Every decision waits for a sync, so a slower one is worth a warning. */
const slowSyncMs = 10;
/** With fewer syncs than this, the 99th percentile is just one outlier. */
const manySyncs = 50;
/** We warn below 1 GiB. Room for less than two of the journal's segments is a problem. */
const roomWarningBytes: number = limits.segmentBytes * 64;
const roomProblemBytes: number = limits.segmentBytes * 2;

export interface DiskProbe {
  /** The file system, if we know it. */
  readonly fileSystem: string | undefined;
  /** Undefined if the file system tells no size, like ramfs and some of FUSE. */
  readonly freeBytes: number | undefined;
  readonly probed: SyncProbeResult;
}

interface FileSystem {
  readonly name: string;
  /** Why it is unsuitable for a journal. */
  readonly badFor?: string;
  /** Replaces the general advice. */
  readonly toDo?: string;
}

/** Linux's magic numbers (statfs(2)). */
const fileSystems: ReadonlyMap<number, FileSystem> = new Map<number, FileSystem>([
  [0xef53, { name: "ext4" }],
  [0x58465342, { name: "xfs" }],
  [
    0x9123683e,
    {
      name: "btrfs",
      badFor: "when it is full an agent stops at once, since even overwriting needs free space",
      toDo: "Always keep space free there, or use ext4 or xfs, where an agent has time to hand over its leadership.",
    },
  ],
  [0x2fc12fc1, { name: "zfs" }],
  [0xf2f52010, { name: "f2fs" }],
  [0x01021994, { name: "tmpfs", badFor: "its data is lost when the machine restarts" }],
  [0x858458f6, { name: "ramfs", badFor: "its data is lost when the machine restarts" }],
  [0x794c7630, { name: "overlay", badFor: "its data is lost with the container" }],
  [0x6969, { name: "nfs", badFor: "over a network, synced data may still be lost" }],
  [0xff534d42, { name: "cifs", badFor: "over a network, synced data may still be lost" }],
  [0xfe534d42, { name: "smb", badFor: "over a network, synced data may still be lost" }],
  [0x01021997, { name: "9p", badFor: "it belongs to another machine, and synced data may still be lost" }],
  [0x65735546, { name: "fuse", badFor: "whether synced data is safe depends on the program behind it" }],
]);

export async function probeDisk(folder: string): Promise<DiskProbe> {
  const { type, bsize, blocks, bavail } = await statfs(folder);
  return {
    fileSystem: process.platform === "linux" ? fileSystems.get(type)?.name : undefined,
    freeBytes: blocks === 0 ? undefined : bavail * bsize,
    probed: await probeSyncs(folder),
  };
}

export function diskFindings(of: string, { fileSystem, freeBytes, probed }: DiskProbe): readonly Finding[] {
  const found = new Findings(of);
  const kind = [...fileSystems.values()].find(({ name }) => name === fileSystem);
  if (kind?.badFor !== undefined) {
    const general = "Keep data folders on a local disk; in a container, on a volume.";
    found.warning(`it is on ${kind.name}: ${kind.badFor}`, kind.toDo ?? general);
  }
  const room = `${byteSize(freeBytes ?? 0)} free`;
  const makeRoom = "Free some space, or move the folder while its agent is stopped.";
  if (freeBytes === undefined) found.fine("it does not tell its free space");
  else if (freeBytes < roomProblemBytes) found.problem(`only ${room}`, makeRoom);
  else if (freeBytes < roomWarningBytes) found.warning(`only ${room}`, makeRoom);
  else found.fine(fileSystem === undefined ? room : `${fileSystem}, ${room}`);
  switch (probed.kind) {
    case "synced":
      findSyncTimes(
        found,
        probed.syncs,
        `${probed.syncs.count} probed`,
        "Use a faster disk, or find out what keeps it busy.",
      );
      break;
    case "hangs":
      found.problem(
        `it hangs: a small file could not be written and synced within ${duration(probed.ms)}`,
        "Find out what blocks it. Until then its agents acknowledge nothing; the others do while they have a quorum.",
      );
      break;
    case "refused":
      found.problem(
        `nothing can be written there: ${probed.error}`,
        "Check who owns the folder, and whether the disk is read-only or full.",
      );
      break;
    default:
      return unreachable(probed);
  }
  return found.list;
}

/** `note`: which syncs were measured. `whose`: a prefix with the agent's name, if the heading lacks it. */
export function findSyncTimes(
  found: Findings,
  syncs: SyncReport,
  note: string,
  toDo: string,
  whose = "",
): void {
  const what = `${whose}a sync takes ${duration(syncs.medianMs)}, one in a hundred ${duration(syncs.p99Ms)} (${note})`;
  const usual = syncs.count < manySyncs ? syncs.medianMs : syncs.p99Ms;
  if (usual <= slowSyncMs) found.fine(what);
  else found.warning(what, `Every decision waits for a sync. ${toDo}`);
}
