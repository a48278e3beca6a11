/**
 * Reads one group's records and entries back: for its core, for readers of the log, and for proofs. Recent entries are in
 * memory, the others in the journal.
 */
import { sliceRun, truncateRun, type Run } from "../core/entry.ts";
import type { LogIndex, RecordNumber } from "../core/ids.ts";
import type { GroupRunner } from "./group.ts";
import type { AppliedEntries, AppliedRun, Compacted, HeldRecord } from "./hosted.ts";
import { readRun, runOf, type NumberedRecord } from "./journal-reader.ts";

/** Records from `from` on, at most `bytesMax` bytes but at least one record. Empty: the journal no longer has them. */
export function recalledRecords(group: GroupRunner, from: RecordNumber, bytesMax: number): object[] {
  const records: object[] = [];
  let bytesRead = 0;
  for (const { record, byteLength } of recordsFrom(group, from)) {
    bytesRead += byteLength;
    if (records.length > 0 && bytesRead > bytesMax) break;
    records.push(record);
  }
  return records;
}

/** Current entries of the log. Undefined: the journal no longer has them, or not yet. */
export function currentRun(group: GroupRunner, first: LogIndex, bytesMax: number): Run | undefined {
  return readRun(group.core, (from) => recordsFrom(group, from), first, bytesMax);
}

/** See `HostedGroup.entries`. */
export function appliedEntries(
  group: GroupRunner,
  from: LogIndex,
  bytesMax: number,
): AppliedEntries | undefined {
  const { applied } = group;
  if (from > applied) return undefined;
  const recent = group.applying.recent(from);
  if (recent !== undefined) return withEffects(group, sliceRun(recent, from, bytesMax));
  const read = readJournal(group, () => currentRun(group, from, bytesMax) ?? "gone");
  if (read === "gone") return compacted(group, from);
  return read && withEffects(group, read.last <= applied ? read : truncateRun(read, applied));
}

/** See `HostedGroup.recordAt`. */
export function recordHolding(group: GroupRunner, index: LogIndex): HeldRecord | undefined {
  if (index > group.applied) return undefined;
  const record = readJournal(group, () => firstHolding(group, index));
  return record === undefined ? compacted(group, index) : { kind: "record", record };
}

function firstHolding(group: GroupRunner, index: LogIndex): object | undefined {
  const from = group.core.recordOf(index);
  if (from === undefined) return undefined;
  for (const { record } of recordsFrom(group, from)) {
    const run = runOf(record);
    if (run !== undefined && run.last >= index) return run.first <= index ? record : undefined;
  }
  return undefined;
}

/** Undefined: the entry is in the log but not on disk yet. */
function compacted(group: GroupRunner, index: LogIndex): Compacted | undefined {
  const { first } = group.core.status();
  return index < first ? { kind: "compacted", earliest: first } : undefined;
}

/** Reads may happen outside of a turn, so the driver must be told if the journal does not return what was written. */
function readJournal<T>(group: GroupRunner, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    group.host.failed(error);
    return undefined;
  }
}

function* recordsFrom(
  { host, name, options }: GroupRunner,
  from: RecordNumber,
): Generator<NumberedRecord & { readonly byteLength: number }> {
  for (const { number, bytes } of host.journal.read(name, from)) {
    yield { number, record: options.codec.decodeRecord(bytes), byteLength: bytes.length };
  }
}

function withEffects({ options }: GroupRunner, { first, last, bytes }: Run): AppliedRun {
  const withoutEffect: LogIndex[] = [];
  for (let index = first; index <= last; index++) {
    if (!options.state.tookEffect(index) || options.state.wasDeclined?.(index) === true)
      withoutEffect.push(index);
  }
  return { first, last, bytes, withoutEffect };
}
