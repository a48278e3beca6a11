/**
 * One log entry: encoded once, where it is proposed, and from then on the same bytes on every agent, disk and wire.
 *
 * ```
 * offset bytes
 *      0     4  length       of the whole entry, this header included
 *      4     4  checksum     CRC-32 of bytes 8 to the end
 *      8     8  index        ┐
 *     16     8  term         ├ stamped by the leader; zero in a command that is still on its way to one
 *     24     8  time         ┘ the logged time, in microseconds since 1970: it never falls along the log
 *     32     8  session      who asks: the index of the entry that opened the session (for `openSession`: a nonce)
 *     40     8  sequence     1, 2, 3 … in that session
 *     48     4  unsettled    how many sequences, up to this one, the session may still ask the answers of
 *     52     1  kind         see `entryKinds`
 *     53     3  zero
 *     56        payload
 * ```
 * A *run* is consecutive entries, concatenated. Numbers are little-endian.
 */
import { assert } from "./assert.ts";
import { readUint32, readUint53, writeUint32, writeUint53 } from "./bytes.ts";
import { crc32Range, combinedCrc32, type RangeChecksum } from "./checksum.ts";
import type { LogIndex, Term } from "./ids.ts";
import { limits } from "./limits.ts";
import { MalformedError } from "./errors.ts";

/** What an entry is for. The numbers are on disk and on the wire: never change one. */
export const entryKinds = {
  /**
   * A leader's own entry, without a command. The first of its term commits the entries of earlier leaders; a later one
   * reports that the leader's clock was set. Only at such an entry, or at `forcedMembers`, may logged time jump.
   */
  noop: 0,
  command: 1,
  /** Opens a session. The answer is the session's number, which is this entry's index. */
  openSession: 2,
  /** Closes a session and drops its stored answers. */
  closeSession: 3,
  /** New members of the group. For the mechanism, not the state machine. */
  members: 4,
  /** Members set by an operator because too few of the old voters were left for a quorum. */
  forcedMembers: 5,
  /** Empty. Fills the index of a checkpoint at which nothing else was decided, so that the members can compare their states. */
  checkpoint: 6,
  /** New rules for the entries that follow (`core/rules.ts`). */
  rules: 7,
} as const;

export type EntryKind = keyof typeof entryKinds;

/** Indexed by the kind's number. */
const kindNames = Object.keys(entryKinds) as readonly EntryKind[];
const at = {
  checksum: 4,
  index: 8,
  term: 16,
  time: 24,
  session: 32,
  sequence: 40,
  unsettled: 48,
  kind: 52,
  zero: 53,
} as const;

export const entryHeaderBytes = 56;

/** Consecutive encoded entries. Immutable: the bytes are never reused while referenced. */
export interface Run {
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly bytes: Uint8Array;
}

/** The header fields that the proposer fills in. */
export interface CommandHeader {
  readonly kind: EntryKind;
  readonly session: number;
  readonly sequence: number;
  readonly unsettled: number;
}

/** Encodes a command as an entry whose index, term, time and checksum are still zero. */
export function encodeCommand(header: CommandHeader, payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(entryHeaderBytes + payload.length);
  bytes.set(payload, entryHeaderBytes);
  writeCommandHeader(bytes, header);
  return bytes;
}

/** Fills in the header of a command whose payload is in place and whose other header bytes are zero. The bytes must not be shared yet. */
export function writeCommandHeader(bytes: Uint8Array, header: CommandHeader): void {
  writeUint32(bytes, 0, bytes.length);
  writeUint53(bytes, at.session, header.session);
  writeUint53(bytes, at.sequence, header.sequence);
  writeUint32(bytes, at.unsettled, header.unsettled);
  bytes[at.kind] = entryKinds[header.kind];
}

/**
 * Called by the leader: turns the command at `offset` into the entry at `index`. The bytes must not be shared yet.
 * `checksum`: a faster implementation of the platform, if there is one.
 */
export function stampEntry(
  bytes: Uint8Array,
  offset: number,
  index: LogIndex,
  term: Term,
  timeMicros: number,
  checksum: RangeChecksum = crc32Range,
): void {
  writeUint53(bytes, offset + at.index, index);
  writeUint53(bytes, offset + at.term, term);
  writeUint53(bytes, offset + at.time, timeMicros);
  const end = offset + entryLength(bytes, offset);
  writeUint32(bytes, offset + at.checksum, checksum(bytes, offset + at.index, end));
}

/**
 * Length in bytes of the entry at `offset`, header included. Read as a signed number, which the engine adds faster.
 * {@link checkEntryForm} rejects entries whose length would be negative.
 */
export function entryLength(bytes: Uint8Array, offset: number): number {
  return bytes[offset]! | (bytes[offset + 1]! << 8) | (bytes[offset + 2]! << 16) | (bytes[offset + 3]! << 24);
}

export function entryIndex(bytes: Uint8Array, offset: number): LogIndex {
  return readUint53(bytes, offset + at.index) as LogIndex;
}

export function entryTerm(bytes: Uint8Array, offset: number): Term {
  return readUint53(bytes, offset + at.term) as Term;
}

/** The logged time, in microseconds since 1970. */
export function entryTime(bytes: Uint8Array, offset: number): number {
  return readUint53(bytes, offset + at.time);
}

export function entrySession(bytes: Uint8Array, offset: number): number {
  return readUint53(bytes, offset + at.session);
}

export function entrySequence(bytes: Uint8Array, offset: number): number {
  return readUint53(bytes, offset + at.sequence);
}

export function entryUnsettled(bytes: Uint8Array, offset: number): number {
  return readUint32(bytes, offset + at.unsettled);
}

export function entryKind(bytes: Uint8Array, offset: number): EntryKind {
  const name = kindNames[bytes[offset + at.kind]!];
  if (name === undefined) throw new MalformedError("an entry of an unknown kind");
  return name;
}

export function isMembersEntry(bytes: Uint8Array, offset: number): boolean {
  const kind = bytes[offset + at.kind];
  return kind === entryKinds.members || kind === entryKinds.forcedMembers;
}

/** Whether any of these consecutive entries changes the members. */
export function hasMembersEntry(bytes: Uint8Array): boolean {
  for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
    if (isMembersEntry(bytes, offset)) return true;
  }
  return false;
}

export function isRulesEntry(bytes: Uint8Array, offset: number): boolean {
  return bytes[offset + at.kind] === entryKinds.rules;
}

/** Whether any of these consecutive entries changes members or rules. Hot path: every entry passes through here on every agent. */
export function changesGroup(bytes: Uint8Array): boolean {
  const end = bytes.length;
  for (let offset = 0; offset < end; offset += entryLength(bytes, offset)) {
    if (isMembersEntry(bytes, offset) || isRulesEntry(bytes, offset)) return true;
  }
  return false;
}

/** Whether a client may propose this kind. The others belong to the mechanism: a client could change the members with them. */
export function isProposable(bytes: Uint8Array, offset: number): boolean {
  const kind = bytes[offset + at.kind]!;
  return kind >= entryKinds.command && kind <= entryKinds.closeSession;
}

/** A view, not a copy. */
export function entryPayload(bytes: Uint8Array, offset: number): Uint8Array {
  return bytes.subarray(offset + entryHeaderBytes, offset + entryLength(bytes, offset));
}

/**
 * Checks the format of the command or entry at `offset`: length, kind, numbers below 2^53, spare bytes zero. Throws
 * {@link MalformedError}. Returns the offset after it.
 */
export function checkEntryForm(bytes: Uint8Array, offset: number): number {
  if (offset + entryHeaderBytes > bytes.length) throw new MalformedError("an entry ends in its header");
  const length = entryLength(bytes, offset);
  if (length < entryHeaderBytes) throw new MalformedError("an entry is shorter than its header");
  if (length > limits.entryBytesMax) throw new MalformedError("an entry is longer than the limit");
  if (offset + length > bytes.length) throw new MalformedError("an entry ends in its payload");
  if (bytes[offset + at.kind]! >= kindNames.length) throw new MalformedError("an entry of an unknown kind");
  // Reject inexact numbers here, before the entry can be committed.
  for (let field = at.index; field < at.unsettled; field += 8) readUint53(bytes, offset + field);
  const zero = offset + at.zero;
  if ((bytes[zero]! | bytes[zero + 1]! | bytes[zero + 2]!) !== 0)
    throw new MalformedError("an entry's spare bytes are not zero");
  return offset + length;
}

/** Splits consecutive commands into single ones (views). Throws {@link MalformedError}. */
export function splitCommands(bytes: Uint8Array): Uint8Array[] {
  const commands: Uint8Array[] = [];
  for (let offset = 0; offset < bytes.length;) {
    const end = checkEntryForm(bytes, offset);
    commands.push(bytes.subarray(offset, end));
    offset = end;
  }
  return commands;
}

/**
 * Checks a run from disk or the wire: entries complete, checksums right, indices consecutive (from `first` if given), terms
 * not falling. Throws {@link MalformedError}. Keeps the bytes without a copy.
 */
export function decodeRun(bytes: Uint8Array, first?: LogIndex, checksum: RangeChecksum = crc32Range): Run {
  if (bytes.length === 0) throw new MalformedError("a run holds at least one entry");
  checkEntries(bytes, checksum);
  let index = 0;
  let lastTerm = 0;
  for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
    const found = entryIndex(bytes, offset);
    const expected = offset === 0 ? (first ?? found) : index + 1;
    if (found !== expected || found < 1) throw new MalformedError("an entry's index is not the next one");
    const foundTerm = entryTerm(bytes, offset);
    if (foundTerm < lastTerm || foundTerm < 1)
      throw new MalformedError("an entry's term is lower than the one before");
    lastTerm = foundTerm;
    index = found;
  }
  return { first: entryIndex(bytes, 0), last: index as LogIndex, bytes };
}

/**
 * Checks the format of all entries, and their checksums in one step: we combine the stored checksums into the expected CRC-32 of
 * the whole buffer, and compute that with a single call of `checksum`.
 *
 * This is as strong as checking each entry. CRCs are linear: the difference between both values is the sum of each entry's own
 * error, shifted over the bytes after it, and a shift never turns an error into zero. So one bad entry is always found if its own
 * checksum finds it. Several bad ones go undetected only if their errors cancel out, with a probability of 1 in 2^32.
 */
function checkEntries(bytes: Uint8Array, checksum: RangeChecksum): void {
  let expected = 0;
  for (let offset = 0; offset < bytes.length;) {
    const end = checkEntryForm(bytes, offset);
    const covered = offset + at.index;
    expected = crc32Range(bytes, offset, covered, expected);
    expected = combinedCrc32(expected, readUint32(bytes, offset + at.checksum), end - covered);
    offset = end;
  }
  if (checksum(bytes, 0, bytes.length) !== expected) throw new MalformedError("an entry's checksum is wrong");
}

/** The part of a run from `first` on, at most `bytesMax` bytes but at least one entry. A view, not a copy. */
export function sliceRun(run: Run, first: LogIndex, bytesMax: number): Run {
  assert(first >= run.first && first <= run.last, "a slice begins within its run");
  let from = 0;
  for (let index: number = run.first; index < first; index++) from += entryLength(run.bytes, from);
  let to = from;
  let last = first - 1;
  while (last < run.last) {
    const length = entryLength(run.bytes, to);
    if (to > from && to + length - from > bytesMax) break;
    to += length;
    last += 1;
  }
  if (from === 0 && to === run.bytes.length) return run;
  return { first, last: last as LogIndex, bytes: run.bytes.subarray(from, to) };
}

/** The run without the entries after `last`. */
export function truncateRun(run: Run, last: LogIndex): Run {
  assert(last >= run.first && last <= run.last, "a run is truncated at one of its entries");
  if (last === run.last) return run;
  let to = 0;
  for (let index: number = run.first; index <= last; index++) to += entryLength(run.bytes, to);
  return { first: run.first, last, bytes: run.bytes.subarray(0, to) };
}
