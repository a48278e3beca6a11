/**
 * Creates a journal together with its folder. So a lost journal is never mistaken for a new one, whose agent could vote
 * twice in a term.
 */
import { assert } from "../core/assert.ts";
import type { Checksum } from "../core/checksum.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Disk } from "./disk.ts";
import { encodeLabel, segmentFileName, segmentNumberOf, temporaryFileName } from "./format.ts";
import type { RecoveredJournal } from "./recovery.ts";

/** Writes a first segment that has only a label; blocking. The first start replaces it. Throws `DiskError`. */
export function beginJournal(disk: Disk, id: Uint8Array, checksum: Checksum): void {
  assert(!hasSegment(disk.list()), "J21: a journal begins once");
  const temporary = temporaryFileName(1);
  const file = disk.open(temporary, "create");
  try {
    file.write(0, encodeLabel(id, checksum));
    file.syncNow();
  } finally {
    file.close();
  }
  disk.rename(temporary, segmentFileName(1));
  disk.syncDirectoryNow();
}

/** Whether any of these files is a segment. */
export function hasSegment(names: readonly string[]): boolean {
  return names.some((name) => segmentNumberOf(name) !== undefined);
}

/**
 * What remains of a journal that was created. `memory`: a valid block, or the initial segment before the first start.
 * Without either, the agent's promises are lost.
 */
export function journalRemains({ scans, blocks }: RecoveredJournal): "memory" | "nothing" | "rubble" {
  if (scans.length === 0) return "nothing";
  const begins = scans.some(
    ({ segment, isLabelled }) => isLabelled && segment.byteLength === limits.sectorBytes,
  );
  return blocks.length > 0 || begins ? "memory" : "rubble";
}

/** The error for a journal that was created but has no segment. */
export function journalMissing(path = "its folder"): QuorateError {
  return lost("DATA_MISSING", `The journal is gone: there is nothing of it in ${path}.`);
}

/** The error for a journal whose segments have no valid block. */
export function journalUnreadable(): QuorateError {
  return lost("DATA_CORRUPT", "The journal can't be read: no block of it is valid.");
}

function lost(code: "DATA_MISSING" | "DATA_CORRUPT", message: string): QuorateError {
  return notDone(
    code,
    message,
    "This member has lost its memory and must not vote again. Put the journal back as it last was (no older copy), or leave this member stopped. With raft or paxos, add a new one under another name.",
  );
}
