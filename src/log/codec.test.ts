/** Messages and records survive encoding and decoding, and all other bytes are rejected. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  ByteWriter,
  concatBytes,
  encodeCommand,
  limits,
  encodeText,
  MalformedError,
  membersOf,
  present,
  unknownMembers,
  wireVersionMax,
  type Address,
  type AgentId,
  type Encoded,
  type EntryKind,
  type LogIndex,
  type Refusal,
  type Run,
  type Term,
  type Ticket,
} from "../core/index.ts";
import { logCodec } from "./codec.ts";
import { decodeMembers, encodeMembers } from "./fields.ts";
import type { LogRecord } from "./messages.ts";
import { type Word, membersEntry, stampedRun, run, word, record } from "./test-messages.ts";

const flat = ({ head, tail }: Encoded): Uint8Array => concatBytes([head, ...tail]);
/** Between agents of the newest version by default. */
const encoded = (message: Word, version = wireVersionMax): Encoded =>
  present(logCodec.encodeMessage(message, version), "the version has this message");
const decoded = ({ head, tail }: Encoded, version = wireVersionMax): Word =>
  logCodec.decodeMessage(head, concatBytes(tail), version);

/** The result of `work`, or the input if that throws `MalformedError`. Rethrows other errors. */
function reencoded(input: Uint8Array, work: () => Uint8Array): Uint8Array {
  try {
    return work();
  } catch (error) {
    if (error instanceof MalformedError) return input;
    throw error;
  }
}

describe("encoding and decoding", () => {
  test("every message", async () => {
    await fc.assert(
      fc.property(word, (message) => {
        expect(decoded(encoded(message))).toEqual(message);
      }),
    );
  });

  test("every record", async () => {
    await fc.assert(
      fc.property(record, (one) => {
        expect(logCodec.decodeRecord(flat(logCodec.encodeRecord(one)))).toEqual(one);
      }),
    );
  });

  test("several runs are decoded as one, with the same bytes", () => {
    const commands = [
      encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 0 }, new Uint8Array(5)),
    ];
    const runs = [stampedRun(4, [2], commands), stampedRun(5, [3], commands)];
    const message: Word = {
      kind: "append",
      term: 3 as Term,
      prevIndex: 3 as LogIndex,
      prevTerm: 2 as Term,
      commit: 0 as LogIndex,
      runs,
    };
    const back = decoded(encoded(message));
    expect(back).toMatchObject({ kind: "append", runs: [{ first: 4, last: 5 }] });
    expect(back.kind === "append" && back.runs[0]?.bytes).toEqual(concatBytes(runs.map((one) => one.bytes)));
  });

  test("runs are not copied", () => {
    const one = stampedRun(
      1,
      [1],
      [encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 0 }, new Uint8Array(5))],
    );
    expect(logCodec.encodeRecord({ kind: "entries", run: one }).tail[0]).toBe(one.bytes);
  });
});

describe("invalid bytes", () => {
  test("truncated bytes, or extra ones at the end, are malformed", async () => {
    await fc.assert(
      fc.property(word, (message) => {
        const { head, tail } = encoded(message);
        expect(() => decoded({ head: head.subarray(0, -1), tail })).toThrow(MalformedError);
        expect(() => decoded({ head: concatBytes([head, new Uint8Array(1)]), tail })).toThrow(MalformedError);
        expect(() => decoded({ head, tail: [...tail, new Uint8Array(1)] })).toThrow(MalformedError);
      }),
    );
  });

  test("a message or record with a changed byte is malformed, or encodes to the same bytes", async () => {
    await fc.assert(
      fc.property(word, record, fc.nat(), fc.integer({ min: 1, max: 255 }), (message, one, at, bits) => {
        const bent = (bytes: Uint8Array): Uint8Array =>
          bytes.with(at % bytes.length, bytes[at % bytes.length]! ^ bits);
        const { head, tail } = encoded(message);
        const input = { head: bent(head), tail };
        expect(reencoded(flat(input), () => flat(encoded(decoded(input))))).toEqual(flat(input));
        const bytes = bent(flat(logCodec.encodeRecord(one)));
        expect(reencoded(bytes, () => flat(logCodec.encodeRecord(logCodec.decodeRecord(bytes))))).toEqual(
          bytes,
        );
      }),
      { numRuns: 400 },
    );
  });

  test("random bytes give a message that encodes to the same bytes, or are malformed", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), fc.uint8Array({ maxLength: 10 }), (head, tail) => {
        const input = concatBytes([head, tail]);
        const again = reencoded(input, () => flat(encoded(decoded({ head, tail: [tail] }))));
        expect(again).toEqual(input);
      }),
      { numRuns: 2000 },
    );
  });

  test("random bytes give a record that encodes to the same bytes, or are malformed", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), (bytes) => {
        const again = reencoded(bytes, () => flat(logCodec.encodeRecord(logCodec.decodeRecord(bytes))));
        expect(again).toEqual(bytes);
      }),
      { numRuns: 2000 },
    );
  });

  test("a checksum detects a flipped bit in an entry", async () => {
    await fc.assert(
      fc.property(run, fc.nat(), fc.nat(7), (one, position, bit) => {
        const bytes = one.bytes.slice();
        bytes[position % bytes.byteLength]! ^= 1 << bit;
        const entries = logCodec.encodeRecord({ kind: "entries", run: { ...one, bytes } });
        expect(() => logCodec.decodeRecord(flat(entries))).toThrow(MalformedError);
      }),
    );
  });

  const plain = encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 0 }, new Uint8Array(0));
  const append = (values: { term: number; prevTerm: number; prevIndex: number; run: Run }): Word => ({
    kind: "append",
    term: values.term as Term,
    prevIndex: values.prevIndex as LogIndex,
    prevTerm: values.prevTerm as Term,
    commit: 0 as LogIndex,
    runs: [values.run],
  });

  test("R4: an append can't have entries of a later term than its leader's, or of an earlier one than the entry before", () => {
    const good = append({ term: 5, prevTerm: 2, prevIndex: 3, run: stampedRun(4, [2, 5], [plain, plain]) });
    expect(decoded(encoded(good))).toEqual(good);
    const bad = [
      append({ term: 5, prevTerm: 2, prevIndex: 3, run: stampedRun(4, [5, 6], [plain, plain]) }),
      append({ term: 5, prevTerm: 3, prevIndex: 3, run: stampedRun(4, [2, 5], [plain, plain]) }),
      append({ term: 5, prevTerm: 6, prevIndex: 3, run: stampedRun(4, [5], [plain]) }),
      append({ term: 5, prevTerm: 2, prevIndex: 2, run: stampedRun(4, [5], [plain]) }),
    ];
    for (const message of bad) expect(() => decoded(encoded(message))).toThrow(MalformedError);
  });

  const beat = { kind: "heartbeat", term: 1 as Term, commit: 0 as LogIndex, round: 1 } as const;
  const ofSize = (size: number): Uint8Array =>
    encodeCommand(
      { kind: "command", session: 1, sequence: 1, unsettled: 0 },
      new Uint8Array(size - plain.length),
    );
  const forward = (commands: Uint8Array[]): Word => ({ kind: "forward", term: 1 as Term, commands });

  test.each<[what: string, limit: number, (size: number) => Word]>([
    [
      "a digest",
      limits.digestBytesMax,
      (size) => ({ ...beat, checkpoint: { index: beat.commit, digest: new Uint8Array(size) } }),
    ],
    ["a priority", limits.priorityMax, (nextPriority) => ({ ...beat, nextPriority })],
    [
      "the number of commands",
      limits.batchEntriesMax,
      (length) => forward(Array.from({ length }, () => plain)),
    ],
    ["the size of commands", limits.batchBytesMax, (size) => forward([plain, ofSize(size - plain.length)])],
    [
      "the size of entries",
      limits.batchBytesMax,
      (size) =>
        append({
          term: 1,
          prevTerm: 0,
          prevIndex: 0,
          run: stampedRun(1, [1, 1], [plain, ofSize(size - plain.length)]),
        }),
    ],
  ])("R16: %s may reach its limit, but not exceed it", (_, limit, messageOf) => {
    expect(() => decoded(encoded(messageOf(limit)))).not.toThrow();
    expect(() => decoded(encoded(messageOf(limit + 1)))).toThrow(MalformedError);
  });

  test("R4: an append without entries can't follow an entry of a later term than its leader's", () => {
    const probe = {
      kind: "append",
      term: 5 as Term,
      prevIndex: 3 as LogIndex,
      commit: 0 as LogIndex,
      runs: [],
    } as const;
    expect(() => decoded(encoded({ ...probe, prevTerm: 6 as Term }))).toThrow(MalformedError);
  });

  test("a hard state with a part that this version does not know is malformed", () => {
    const stored = (parts: number): Uint8Array => new ByteWriter().uint8(2).uint53(7).uint8(parts).finish();
    expect(logCodec.decodeRecord(stored(0))).toEqual({ kind: "hardState", term: 7 });
    expect(() => logCodec.decodeRecord(stored(8))).toThrow(MalformedError);
  });

  test("a base record of the first version can still be read", () => {
    const writer = new ByteWriter().uint8(1).uint53(0).uint53(0);
    for (const list of [["a", "b"], [], ["c"]]) {
      writer.uint8(list.length);
      for (const name of list) writer.text(name);
    }
    const stored = writer.finish();
    expect(logCodec.decodeRecord(stored)).toEqual({
      kind: "base",
      index: 0,
      term: 0,
      time: 0,
      members: membersOf(["a", "b"] as AgentId[], ["c"] as AgentId[]),
    });
    expect(() => logCodec.decodeRecord(concatBytes([stored, Uint8Array.of(0)])), "an extra byte").toThrow(
      MalformedError,
    );
  });

  test("members are encoded as docs/wire.md says, and have at most one key each", () => {
    const [a, b] = ["a", "b"] as AgentId[] as [AgentId, AgentId];
    const key = new Uint8Array(32).fill(0x6b);
    const grown = {
      ...membersOf([a], [b]),
      addresses: new Map([[b, "h:1" as Address]]),
      keys: new Map([[b, key]]),
      quorums: { replicationQuorum: 2, electionQuorum: 4 },
    };
    const lists = new ByteWriter().uint8(1).text("a").uint8(0).uint8(1).text("b").uint8(0);
    const maps = lists.uint8(1).text("b").text("h:1").uint8(1).text("b").raw(key);
    const bytes = maps.uint8(2).uint8(4).finish();
    expect(encodeMembers(grown)).toEqual(bytes);
    expect(decodeMembers(bytes)).toEqual(grown);
    const twice = concatBytes([
      bytes.subarray(0, -38),
      Uint8Array.of(2),
      bytes.subarray(-37, -2),
      bytes.subarray(-37, -2),
      bytes.subarray(-2),
    ]);
    expect(() => decodeMembers(twice)).toThrow("two keys");
  });

  test("R23: an entry with inconsistent members, no members or extra bytes is malformed", () => {
    const a = "a" as AgentId;
    const good = encodeMembers(membersOf([a]));
    const bad = [
      encodeMembers({ ...membersOf([a]), learners: [a] }),
      encodeMembers({ ...membersOf([a]), next: ["x" as AgentId] }),
      encodeMembers(unknownMembers),
      concatBytes([good, Uint8Array.of(0)]),
      good.subarray(1),
      encodeText("no members"),
    ];
    const entryOf = (payload: Uint8Array): Run => {
      const header = { kind: "members", session: 0, sequence: 0, unsettled: 0 } as const;
      return stampedRun(1, [1, 1, 1], [plain, encodeCommand(header, payload), plain]);
    };
    const appendOf = (payload: Uint8Array): Word =>
      append({ term: 1, prevTerm: 0, prevIndex: 0, run: entryOf(payload) });
    expect(decoded(encoded(appendOf(good)))).toEqual(appendOf(good));
    for (const payload of bad) {
      expect(() => decoded(encoded(appendOf(payload)))).toThrow(MalformedError);
      const written = flat(logCodec.encodeRecord({ kind: "entries", run: entryOf(payload) }));
      expect(() => logCodec.decodeRecord(written)).toThrow(MalformedError);
    }
  });

  test("R23: a follower can't forward entries that only a leader may write", () => {
    const header = { session: 1, sequence: 1, unsettled: 0 };
    const forwarded = (kind: EntryKind): Word => ({
      kind: "forward",
      term: 1 as Term,
      commands: [plain, encodeCommand({ ...header, kind }, encodeMembers(membersOf(["x" as AgentId])))],
    });
    for (const kind of ["command", "openSession", "closeSession"] as const)
      expect(decoded(encoded(forwarded(kind)))).toEqual(forwarded(kind));
    for (const kind of ["noop", "members"] as const)
      expect(() => decoded(encoded(forwarded(kind)))).toThrow("that clients can't propose");
  });

  test("members with repeated, invalid or too many names are malformed", () => {
    const base = (voters: string[]): LogRecord => ({
      kind: "base",
      index: 0 as LogIndex,
      term: 0 as Term,
      time: 0,
      members: membersOf(voters as AgentId[]),
    });
    for (const voters of [["a", "a"], ["a", "b", "c", "d", "e", "f", "g", "h"], ["a b"]]) {
      expect(() => logCodec.decodeRecord(flat(logCodec.encodeRecord(base(voters))))).toThrow(MalformedError);
    }
  });
});

describe("R22: with a peer of the first version", () => {
  const said = (message: Word): Word | undefined => {
    const bytes = logCodec.encodeMessage(message, 1);
    return bytes && decoded(bytes, 1);
  };
  const lastEntry = { term: 2 as Term, lastIndex: 7 as LogIndex, lastTerm: 1 as Term };
  const refused = (why: Refusal): Word => ({ kind: "forwardRefused", commands: [], refusal: why });
  const later: readonly Refusal[] = [
    { kind: "busy", because: "election" },
    { kind: "badChange", fault: "noVoters" },
    { kind: "notReady", agents: ["a" as AgentId] },
  ];

  test("every supported message decodes, and a second round trip changes nothing", async () => {
    await fc.assert(
      fc.property(word, (message) => {
        const arrived = said(message);
        expect(arrived && said(arrived)).toEqual(arrived);
      }),
    );
  });

  test.each(later)("an unknown refusal, %j, is replaced by a known one", (why) => {
    expect(said(refused(why))).toEqual(refused({ kind: "notLeader" }));
    const answer = { kind: "readAnswer", ticket: 1 as Ticket } as const;
    expect(said({ ...answer, outcome: why })).toEqual({ ...answer, outcome: { kind: "notLeader" } });
  });

  test("a known refusal stays the same", () => {
    const busy = refused({ kind: "busy", because: "transfer" });
    expect(said(busy)).toEqual(busy);
  });

  test.each(later)("the refusal %j from it is malformed", (why) => {
    expect(() => decoded(encoded(refused(why)), 1)).toThrow(MalformedError);
  });

  test("it is not asked to campaign, and gets normal vote requests from a chosen successor", () => {
    expect(said({ kind: "campaignNow", term: 2 as Term })).toBeUndefined();
    const request = { kind: "voteRequest", ...lastEntry } as const;
    expect(said({ ...request, transfer: true })).toEqual(request);
    expect(() => decoded(encoded({ ...request, transfer: true }), 1)).toThrow(MalformedError);
  });

  test("entries of an unknown kind are not sent, wherever in a run; others are", () => {
    const header = { session: 0, sequence: 0, unsettled: 0 };
    const plain = encodeCommand({ ...header, kind: "command" }, new Uint8Array(3));
    const change = membersEntry(membersOf(["a" as AgentId]));
    const append = (runs: Run[]): Word => ({
      kind: "append",
      term: 2 as Term,
      prevIndex: 0 as LogIndex,
      prevTerm: 0 as Term,
      commit: 0 as LogIndex,
      runs,
    });
    const known = append([stampedRun(1, [1, 1], [plain, plain])]);
    expect(said(known)).toEqual(known);
    const unknown = append([stampedRun(1, [1], [plain]), stampedRun(2, [1, 1], [plain, change])]);
    expect(said(unknown)).toBeUndefined();
    expect(() => decoded(encoded(unknown), 1)).toThrow(MalformedError);
  });
});

test.each(["append", "suffix"] as const)(
  "R22: version 2 gets a change of members by %s, but no change of rules",
  (kind) => {
    const rules = encodeCommand({ kind: "rules", session: 0, sequence: 0, unsettled: 0 }, new Uint8Array(3));
    const change = membersEntry(membersOf(["a" as AgentId]));
    const header = {
      term: 1 as Term,
      prevIndex: 0 as LogIndex,
      prevTerm: 0 as Term,
      commit: 0 as LogIndex,
      ticket: 1 as Ticket,
    };
    const carrying = (...entries: Uint8Array[]): Word => ({
      ...header,
      kind,
      runs: [stampedRun(1, [1, 1], entries)],
    });
    expect(logCodec.encodeMessage(carrying(change), 2)).toBeDefined();
    expect(logCodec.encodeMessage(carrying(change, rules), 2)).toBeUndefined();
    expect(() => decoded(encoded(carrying(change, rules), 3), 2)).toThrow(MalformedError);
  },
);
