/** Decodes and validates runs of entries from peers and from the journal. */
import {
  changesGroup,
  decodeRun,
  entryLength,
  entryPayload,
  entryTerm,
  isMembersEntry,
  limits,
  MalformedError,
  type LogIndex,
  type RangeChecksum,
  type Run,
} from "../core/index.ts";
import { decodeMembers } from "./fields.ts";
import type { Append } from "./messages.ts";

/** Decodes the entries of an append as one run, however many were sent. */
export function readRuns(
  tail: Uint8Array,
  { term, prevIndex, prevTerm }: Pick<Append, "term" | "prevIndex" | "prevTerm">,
  checksum: RangeChecksum,
): readonly Run[] {
  if (prevTerm > term) throw new MalformedError("the previous entry has a later term than the sender");
  if (tail.length === 0) return [];
  if (tail.length > limits.batchBytesMax) throw new MalformedError("more bytes of entries than the limit");
  const run = readRun(tail, (prevIndex + 1) as LogIndex, checksum);
  checkTerms(run, prevTerm, term);
  return [run];
}

/** Also validates the configurations in the run, so that they can take effect without another check. */
export function readRun(bytes: Uint8Array, first: LogIndex | undefined, checksum: RangeChecksum): Run {
  const run = decodeRun(bytes, first, checksum);
  if (!changesGroup(bytes)) return run;
  for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
    if (isMembersEntry(bytes, offset)) decodeMembers(entryPayload(bytes, offset));
  }
  return run;
}

/** `decodeRun` has checked that terms do not fall within the run, so only the first and the last are compared. */
function checkTerms(run: Run, lowest: number, highest: number): void {
  if (entryTerm(run.bytes, 0) < lowest)
    throw new MalformedError("an entry has an earlier term than the one before");
  let offset = 0;
  for (let index: number = run.first; index < run.last; index++) offset += entryLength(run.bytes, offset);
  if (entryTerm(run.bytes, offset) > highest)
    throw new MalformedError("an entry has a later term than its leader");
}
