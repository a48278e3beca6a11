/**
 * The format of a whole state's snapshot: a stream of frames (`pieces.ts`).
 *
 * ```
 * head            magic, form, applied index, digest, number of sessions, request ids and machines; in form 2 the rules in force,
 *                 then the indices of entries without effect
 * session …       from the least to the most recently used
 * request id …    from the oldest to the newest
 * machine …       [name][version][digest], then its own pieces, then an empty frame; sorted by name
 * ```
 */
import {
  ByteReader,
  ByteWriter,
  MalformedError,
  readRules,
  type Rules,
  type Steps,
  writeRules,
} from "../core/index.ts";
import { bytes as bytesLayout, decode, encode, struct, text, uint32, type Layout } from "../log/layout.ts";
import { isPlainSnapshot } from "./define-machine.ts";
import { digestOf } from "./hash.ts";
import { PieceReader, frameHead } from "./pieces.ts";
import { requestLayout, type RequestIds, type RequestRecord } from "./request-ids.ts";
import { sessionLayout, type FrozenSession, type Sessions } from "./sessions.ts";
import { readIndices, writeIndices } from "./skipped.ts";

const magic = 0x5351_5251;
/** `first`: for states under the first rules; members of the first release read it, too. */
const forms = { first: 1, withRules: 2 } as const;

export interface MachineDigest {
  readonly name: string;
  readonly version: number;
  readonly digest: Uint8Array;
}

export const machineHead: Layout<MachineDigest> = struct({
  name: text,
  version: uint32,
  digest: bytesLayout,
});

export interface FrozenMachine extends MachineDigest {
  readonly pieces: Iterable<Uint8Array>;
}

/** The state at one index. Immutable. */
export interface FrozenState {
  readonly rules: Rules;
  readonly applied: number;
  readonly digest: Uint8Array;
  readonly skipped: readonly number[];
  readonly sessions: readonly FrozenSession[];
  readonly requests: readonly RequestRecord[];
  readonly machines: readonly FrozenMachine[];
}

export interface SnapshotHead {
  /** In force after the last applied entry. */
  readonly rules: Rules;
  readonly applied: number;
  readonly digest: Uint8Array;
  readonly skipped: readonly number[];
  readonly sessions: number;
  readonly requestIds: number;
  readonly machines: number;
}

export function* snapshotParts(state: FrozenState): Generator<Uint8Array, void, undefined> {
  const isFirst = state.rules.number === 1;
  const head = new ByteWriter()
    .uint32(magic)
    .uint8(isFirst ? forms.first : forms.withRules)
    .uint53(state.applied)
    .raw(state.digest)
    .uint32(state.sessions.length)
    .uint32(state.requests.length)
    .uint32(state.machines.length);
  if (!isFirst) writeRules(head, state.rules);
  if (!isFirst) writeIndices(head, state.skipped);
  yield* frame(head.finish());
  for (const session of state.sessions) yield* frame(encode(sessionLayout, session));
  for (const request of state.requests) yield* frame(encode(requestLayout, request));
  for (const machine of state.machines) {
    yield* frame(encode(machineHead, machine));
    for (const piece of machine.pieces) if (piece.length > 0) yield* frame(piece);
    yield frameHead(0);
  }
}

function* frame(bytes: Uint8Array): Generator<Uint8Array, void, undefined> {
  yield frameHead(bytes.length);
  yield bytes;
}

/** Throws {@link MalformedError}. */
export function readHead(reader: PieceReader): SnapshotHead {
  const head = new ByteReader(reader.frame());
  if (head.uint32() !== magic) throw new MalformedError("these are not the bytes of a snapshot");
  const form = head.uint8();
  if (form !== forms.first && form !== forms.withRules)
    throw new MalformedError("a snapshot of an unknown form");
  const found = {
    applied: head.uint53(),
    digest: head.raw(16).slice(),
    sessions: head.uint32(),
    requestIds: head.uint32(),
    machines: head.uint32(),
    rules: form === forms.first ? { number: 1 } : readRules(head),
    skipped: form === forms.first ? [] : readIndices(head),
  };
  head.end();
  return found;
}

/**
 * A machine's own pieces, up to the empty frame. The iterator has no `return`, so a machine that stops early does not
 * end it, and we can detect unread pieces.
 */
export function machinePieces(reader: PieceReader): IterableIterator<Uint8Array> {
  let ended = false;
  return {
    [Symbol.iterator]() {
      return this;
    },
    next(): IteratorResult<Uint8Array, undefined> {
      const piece = ended ? undefined : reader.frame();
      ended = piece === undefined || piece.length === 0;
      return ended || piece === undefined ? { done: true, value: undefined } : { done: false, value: piece };
    },
  };
}

/** What a snapshot says of its state, with the number of its sessions and request ids. */
export interface StateReport extends Omit<SnapshotHead, "machines" | "skipped"> {
  readonly machines: readonly MachineDigest[];
  /** The names of those that `defineMachine` made. */
  readonly custom?: readonly string[];
}

/**
 * Summarises a snapshot without restoring it, whatever machines it contains. A step throws `MalformedError` if its structure
 * is invalid.
 */
export function* inspectingSnapshot(pieces: Iterable<Uint8Array>): Steps<StateReport> {
  const reader = new PieceReader(pieces);
  const { skipped: _, ...head } = readHead(reader);
  for (let left = head.sessions + head.requestIds; left > 0; left--) {
    reader.frame();
    if (reader.shouldPause()) yield;
  }
  const machines: MachineDigest[] = [];
  const custom: string[] = [];
  while (machines.length < head.machines) {
    const machine = decode(machineHead, reader.frame());
    let first: Uint8Array | undefined;
    let byteLength = 0;
    for (const piece of machinePieces(reader)) {
      first ??= piece.slice();
      byteLength += piece.length;
      if (reader.shouldPause()) yield;
    }
    machines.push(machine);
    if (first !== undefined && isPlainSnapshot(first, byteLength, machine.version)) custom.push(machine.name);
  }
  reader.end();
  return { ...head, machines, custom };
}

/** Reused, because a new array would cost more than the hash. */
const digested = new ByteWriter(4096);

/** The digest of a whole state, as a snapshot's head has it. */
export function stateDigest(
  rules: Rules,
  applied: number,
  sessions: Sessions,
  requestIds: RequestIds,
  machines: readonly MachineDigest[],
): Uint8Array {
  digested.drop();
  if (rules.number > 1) writeRules(digested, rules);
  digested.uint53(applied).raw(sessions.digest()).raw(requestIds.digest());
  for (const { name, version, digest } of machines) digested.text(name).uint32(version).bytes(digest);
  return digestOf(digested.cut());
}
