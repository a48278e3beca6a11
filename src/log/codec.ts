/**
 * Encodes messages and records. The head has the kind and the fields in the order in which they are listed here, as
 * little-endian numbers. The tail has the runs or commands unchanged. A record is its head followed by its tail. Decoding throws
 * `MalformedError` for everything that encoding can't produce, including entries with a wrong checksum.
 */
import {
  ByteReader,
  ByteWriter,
  crc32Range,
  entryLength,
  isMembersEntry,
  isProposable,
  isRulesEntry,
  limits,
  MalformedError,
  splitCommands,
  wireVersionMax,
  type Encoded,
  type LogIndex,
  type Micros,
  type ProtocolCodec,
  type RangeChecksum,
  type Refusal,
  type WireVersion,
} from "../core/index.ts";
import { has, hasMessage, type Addition } from "./additions.ts";
import {
  agent,
  index,
  membersLayout,
  quorums,
  readFoundingMembers,
  readRefusal,
  term,
  ticket,
  writeRefusal,
} from "./fields.ts";
import {
  boolean,
  bytes,
  checked,
  constant,
  decode,
  decodeParts,
  encodeParts,
  list,
  optional,
  orNone,
  struct,
  uint53,
  uint8,
  union,
  type Layout,
} from "./layout.ts";
import { readRun, readRuns } from "./runs.ts";
import type {
  Append,
  BaseRecord,
  BaseVoters,
  Checkpoint,
  CommandName,
  EntriesRecord,
  HardState,
  LogEnd,
  LogMessage,
  LogPromise,
  LogProtocol,
  LogRecord,
  ReadAnswer,
  VoteAnswer,
} from "./messages.ts";

// ── messages ──

const lastEntry = { term, lastIndex: index, lastTerm: term };
const vote: Layout<Omit<VoteAnswer, "kind">> = struct({ term, granted: boolean });
const end: Layout<LogEnd> = struct({ term, index });
const micros = uint53 as Layout<Micros>;
const commandName: Layout<CommandName> = struct({ session: uint53, sequence: uint53 });
const baseVoters: Layout<BaseVoters> = struct({ index, voters: list(agent, limits.votersMax) });
const transfer = orNone(boolean, false) as Layout<true | undefined>;

const checkpoint: Layout<Checkpoint> = checked(struct<Checkpoint>({ index, digest: bytes }), ({ digest }) => {
  if (digest.length > limits.digestBytesMax) throw new MalformedError("a digest is longer than the limit");
});

/** `none`: written if there is no priority. */
function priority(none: number): Layout<number | undefined> {
  return checked(orNone(uint8, none), (value = 0) => {
    if (value > limits.priorityMax) throw new MalformedError("a priority is above the limit");
  });
}

const commands: Layout<readonly Uint8Array[]> = {
  write: (value, _, tail) => void tail.push(...value),
  read(_, tail) {
    if (tail.remaining > limits.batchBytesMax)
      throw new MalformedError("more bytes of commands than the limit");
    const split = splitCommands(tail.rest());
    if (split.length > limits.batchEntriesMax) throw new MalformedError("more commands than the limit");
    if (!split.every((command) => isProposable(command, 0)))
      throw new MalformedError("a forwarded entry of a kind that clients can't propose");
    return split;
  },
};

type WithRuns = Pick<Append, "term" | "prevIndex" | "prevTerm" | "runs">;

/** Consecutive entries, which must be consistent with the header's index and terms. */
function withRuns<T extends WithRuns>(fields: Layout<Omit<T, "runs">>, checksum: RangeChecksum): Layout<T> {
  return {
    write(value, head, tail) {
      fields.write(value, head, tail);
      for (const run of value.runs) tail.push(run.bytes);
    },
    read(head, tail) {
      const before = fields.read(head, tail) as T;
      return Object.assign(before, { runs: readRuns(tail.rest(), before, checksum) });
    },
  };
}

/** Part of the wire format: never change a number. */
function messageLayout(version: WireVersion, checksum: RangeChecksum): Layout<LogMessage | LogPromise> {
  const since = <T>(addition: Addition, layout: Layout<T | undefined>): Layout<T | undefined> =>
    has(version, addition) ? layout : constant(undefined);
  const candidacy = { base: since("candidacy.base", optional(baseVoters)) };
  const refusal: Layout<Refusal> = {
    write: (value, head) => writeRefusal(head, value, version),
    read: (head) => readRefusal(head, version),
  };
  const outcome: Layout<ReadAnswer["outcome"]> = {
    write(value, head, tail) {
      const isIndex = value.kind === "index";
      boolean.write(isIndex, head, tail);
      if (isIndex) index.write(value.index, head, tail);
      else refusal.write(value, head, tail);
    },
    read: (head, tail) =>
      boolean.read(head, tail) ? { kind: "index", index: index.read(head, tail) } : refusal.read(head, tail),
  };
  return union("a message", {
    preVoteRequest: [1, struct({ ...lastEntry, ...candidacy })],
    preVoteAnswer: [2, vote],
    voteRequest: [
      3,
      struct({ ...lastEntry, transfer: since("voteRequest.transfer", transfer), ...candidacy }),
    ],
    voteAnswer: [4, vote],
    append: [5, withRuns(struct({ term, prevIndex: index, prevTerm: term, commit: index }), checksum)],
    appendMatched: [6, struct({ term, matched: index })],
    appendRejected: [7, struct({ term, prevIndex: index, hintIndex: index, hintTerm: term })],
    heartbeat: [
      8,
      struct({
        term,
        commit: index,
        round: uint53,
        checkpoint: optional(checkpoint),
        nextPriority: since("heartbeat.nextPriority", priority(0)),
        heldFrom: since("heartbeat.heldFrom", orNone(index, 0 as LogIndex)),
      }),
    ],
    heartbeatAnswer: [
      9,
      struct({
        term,
        round: uint53,
        priority: since("heartbeatAnswer.priority", priority(255)),
        pledge: since("heartbeatAnswer.pledge", orNone(micros, 0 as Micros)),
        checkpoint: since("heartbeatAnswer.checkpoint", optional(checkpoint)),
      }),
    ],
    commit: [10, struct({ term, commit: index })],
    forward: [11, struct({ term, commands })],
    forwardRefused: [12, struct({ refusal, commands: list(commandName, limits.batchEntriesMax) })],
    readRequest: [13, struct({ ticket })],
    readAnswer: [14, struct({ ticket, outcome })],
    campaignNow: [15, struct({ term })],
    hibernate: [16, struct({ term, last: index })],
    hibernating: [17, struct({ term, last: index })],
    wakeUp: [18, struct({ term })],
    ballotRequest: [19, struct({ ticket, end, ...candidacy })],
    ballotAnswer: [20, struct({ ticket, term, isFree: boolean, end })],
    prepare: [21, struct({ term, end, transfer, quorums, ...candidacy })],
    promised: [22, struct({ term, granted: boolean, end })],
    suffixRequest: [23, struct({ ticket, term, index, indexTerm: term })],
    suffix: [24, withRuns(struct({ ticket, term, prevIndex: index, prevTerm: term }), checksum)],
  });
}

// ── records ──

/** Flags for the optional parts of a hard state. */
const hasVote = 1;
const hasPledge = 2;
const hasVotesFrom = 4;

const hardState: Layout<HardState> = {
  write({ term: ofTerm, votedFor, pledge, votesFrom }, head, tail) {
    head
      .uint53(ofTerm)
      .uint8(
        (votedFor === undefined ? 0 : hasVote) |
          (pledge === undefined ? 0 : hasPledge) |
          (votesFrom === undefined ? 0 : hasVotesFrom),
      );
    if (votedFor !== undefined) head.text(votedFor);
    if (pledge !== undefined) head.uint53(pledge);
    if (votesFrom !== undefined) end.write(votesFrom, head, tail);
  },
  read(head, tail) {
    const inTerm = { term: term.read(head, tail) };
    const parts = head.uint8();
    if (parts > (hasVote | hasPledge | hasVotesFrom))
      throw new MalformedError("a hard state has unknown parts");
    return {
      ...inTerm,
      ...((parts & hasVote) > 0 && { votedFor: agent.read(head, tail) }),
      ...((parts & hasPledge) > 0 && { pledge: head.uint53() as Micros }),
      ...((parts & hasVotesFrom) > 0 && { votesFrom: end.read(head, tail) }),
    };
  },
};

const base: Layout<Omit<BaseRecord, "kind">> = struct({
  index,
  term,
  time: uint53,
  members: membersLayout,
  snapshot: optional(struct<NonNullable<BaseRecord["snapshot"]>>({ digest: bytes, byteLength: uint53 })),
  hardState: optional(hardState),
});

/** Part of the disk format: never change a number. `foundingBase` is read but no longer written. */
const recordKinds = { foundingBase: 1, entries: 3 } as const;
const stateRecord: Layout<Exclude<LogRecord, EntriesRecord>> = union("a record", {
  hardState: [2, hardState],
  base: [4, base],
});

/** The base record of the first version. */
function readFoundingBase(reader: ByteReader): BaseRecord {
  const [ofIndex, ofTerm] = [index.read(reader, reader), term.read(reader, reader)];
  const members = readFoundingMembers(reader);
  reader.end();
  return { kind: "base", index: ofIndex, term: ofTerm, time: 0, members };
}

// ── the codec ──

/** `checksum`: the platform's faster CRC-32. Must give the same results as `crc32Range`. */
export function logCodecWith(checksum: RangeChecksum): ProtocolCodec<LogProtocol> {
  const layouts = Array.from({ length: wireVersionMax }, (_, before) =>
    messageLayout((before + 1) as WireVersion, checksum),
  );
  return {
    encodeMessage: (message: LogMessage | LogPromise, version: WireVersion): Encoded | undefined =>
      isSupported(message, version) ? encodeParts(layouts[version - 1]!, message) : undefined,
    decodeMessage(head: Uint8Array, tail: Uint8Array, version: WireVersion): LogMessage | LogPromise {
      const message = decodeParts(layouts[version - 1]!, head, tail);
      if (isSupported(message, version)) return message;
      throw new MalformedError("a message that its version does not have");
    },
    encodeRecord(record: LogRecord): Encoded {
      if (record.kind !== "entries") return encodeParts(stateRecord, record);
      return { head: new ByteWriter().uint8(recordKinds.entries).finish(), tail: [record.run.bytes] };
    },
    decodeRecord(stored: Uint8Array): LogRecord {
      const reader = new ByteReader(stored);
      const kind = reader.uint8();
      if (kind === recordKinds.entries)
        return { kind: "entries", run: readRun(reader.rest(), undefined, checksum) };
      return kind === recordKinds.foundingBase ? readFoundingBase(reader) : decode(stateRecord, stored);
    },
  };
}

export const logCodec: ProtocolCodec<LogProtocol> = logCodecWith(crc32Range);

/** Whether that version has the message and all entries in it. */
function isSupported(message: LogMessage | LogPromise, version: WireVersion): boolean {
  if (!hasMessage(version, message.kind)) return false;
  if ((message.kind !== "append" && message.kind !== "suffix") || has(version, "entry.rules")) return true;
  return message.runs.every((run) => areEntriesSupported(run.bytes, version));
}

function areEntriesSupported(entries: Uint8Array, version: WireVersion): boolean {
  for (let offset = 0; offset < entries.length; offset += entryLength(entries, offset)) {
    if (isRulesEntry(entries, offset)) return false;
    if (isMembersEntry(entries, offset) && !has(version, "entry.members")) return false;
  }
  return true;
}
