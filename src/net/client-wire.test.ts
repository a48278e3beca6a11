import { equal } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Refusal } from "../core/boundary.ts";
import { concatBytes } from "../core/bytes.ts";
import { progressStates } from "../core/decision.ts";
import { encodeCommand, stampEntry } from "../core/entry.ts";
import { MalformedError, QuorateError } from "../core/errors.ts";
import { logIndex, term, type AgentId } from "../core/ids.ts";
import { wireVersionMax } from "../core/wire-version.ts";
import { writeRefusal } from "../log/fields.ts";
import { decode, decodeParts, encode } from "../log/layout.ts";
import { decodeQuestion, requests, requestsIn, type Answers, type RequestKind } from "./requests.ts";
import * as wire from "./client-wire.ts";
import { decodeFrame, frameLength, FrameWriter, type Frame } from "./frame.ts";
import type { ProposeOptions } from "./gateway.ts";
import { commonVersion, decodeHello, encodeHello } from "./handshake.ts";
import { sample } from "../files/backup/test-backups.ts";
import { clusterIdFrom, clusterIdText } from "../files/cluster-id.ts";

/** What one side writes, as the other reads it. */
function sent(write: (writer: FrameWriter) => void): Frame {
  const writer = new FrameWriter();
  write(writer.begin("failed", "g"));
  writer.end();
  const bytes = writer.take() as Uint8Array;
  return decodeFrame(bytes, 0, frameLength(bytes, 0, 4_000_000));
}

/** A run of three entries, 7 to 9. */
const run = concatBytes(
  [7, 8, 9].map((index) => {
    const entry = encodeCommand(
      { kind: "command", session: 1, sequence: index, unsettled: 1 },
      new Uint8Array(1),
    );
    stampEntry(entry, 0, logIndex(index), term(1), 0);
    return entry;
  }),
);

/** An answer as the client reads it. */
function told<Kind extends RequestKind>(kind: Kind, answer: Answers[Kind]): Answers[Kind] {
  const { head, tail } = sent((writer) => writer.fields(requests[kind].answer, answer));
  return readAnswer(kind, head, new Uint8Array(tail));
}

function readAnswer<Kind extends RequestKind>(
  kind: Kind,
  head: Uint8Array,
  tail: Uint8Array = new Uint8Array(0),
): Answers[Kind] {
  return decodeParts(requests[kind].answer, head, tail);
}

function readEntries(withoutEffect: readonly number[], bytes = run): unknown {
  return told("entries", { kind: "entries", bytes, withoutEffect });
}

/** `fine`: a value, or a refusal of the right kind. */
function outcomeOf(action: () => unknown): string {
  try {
    action();
    return "fine";
  } catch (error) {
    return error instanceof MalformedError || error instanceof QuorateError ? "fine" : String(error);
  }
}

const refusals: readonly Refusal[] = [
  { kind: "notLeader" },
  { kind: "notLeader", leader: "agent_2" as AgentId },
  { kind: "overloaded", inFlight: 7, inFlightMax: 8 },
  { kind: "busy", because: "memberChange" },
  { kind: "busy", because: "transfer" },
  { kind: "busy", because: "election" },
  { kind: "badChange", fault: "noVoters" },
  { kind: "badChange", fault: "notMember" },
  { kind: "notReady", agents: ["agent_2" as AgentId] },
  { kind: "diskFull" },
  { kind: "closed" },
];

test("the condition of a change of members goes only to an agent that knows it", () => {
  const change = { steps: [], addresses: new Map() };
  const order = { kind: "members", change: { ...change, ifMembers: ["a" as AgentId] } } as const;
  const arrives = (version: 2 | 3): unknown =>
    decode(requests.order.question, encode(requestsIn[version].order.question, order));
  expect(arrives(3)).toEqual(order);
  expect(arrives(2)).toEqual({ kind: "members", change });
});

describe("answers to clients", () => {
  test.each(refusals)("a refusal %j comes back as it was, in every answer that may hold one", (refusal) => {
    const answer = { kind: "refused", refusal } as const;
    for (const kind of ["query", "campaign", "backup"] as const) expect(told(kind, answer)).toEqual(answer);
    expect(told("order", refusal)).toEqual(refusal);
    const found: unknown[] = [];
    const { head } = sent((writer) => {
      writeRefusal(writer, refusal, wireVersionMax);
      writer.uint53(1).uint53(2).uint53(3).uint53(4);
    });
    wire.readRefusals(head, wireVersionMax, (...one) => found.push(one));
    expect(found).toEqual([
      [1, 2, refusal],
      [3, 4, refusal],
    ]);
  });

  test.each([[{}], [{ onlyAsLeader: true }], [{ tracked: true }], [{ onlyAsLeader: true, tracked: true }]])(
    "the propose options %j come back as they were",
    (options) => {
      const { onlyAsLeader = false, tracked = false } = options as ProposeOptions;
      expect(wire.readProposeFlags(wire.proposeFlags(options))).toEqual({ onlyAsLeader, tracked });
    },
  );

  test("progress comes back as it was, state by state and in order", () => {
    const { head } = sent((writer) => {
      for (const [at, state] of progressStates.entries()) wire.writeProgress(writer, 2 ** 52, at, state);
    });
    const found: unknown[] = [];
    wire.readProgress(head, (...one) => found.push(one));
    expect(found).toEqual(progressStates.map((state, at) => [2 ** 52, at, state]));
  });

  test("a `compacted` answer comes back as it was", () => {
    const gone = { kind: "compacted", earliest: 9 } as const;
    for (const kind of ["changes", "entries", "certificate"] as const) expect(told(kind, gone)).toEqual(gone);
  });

  test.each([[[]], [[7]], [[9]], [[7, 8, 9]]])(
    "entries come back as they were, and which of them had no effect: %j",
    (withoutEffect) => {
      expect(readEntries(withoutEffect)).toEqual({ kind: "entries", bytes: run, withoutEffect });
    },
  );

  test("too many changes are cut between two indices, and the rest follows in the next answer", () => {
    const large = new Uint8Array(300_000);
    const changes = [1, 2, 2, 3, 3, 4].map((index) => ({ index, bytes: large }));
    const answer = told("changes", { kind: "changes", changes, through: 9 });
    expect(answer).toMatchObject({ kind: "changes", through: 2 });
    expect(answer.kind === "changes" && answer.changes.map(({ index }) => index)).toEqual([1, 2, 2]);
    const rest = told("changes", { kind: "changes", changes: changes.slice(3), through: 9 });
    expect(rest).toMatchObject({ kind: "changes", through: 9 });
  });

  test("all changes of one index stay together, however large", () => {
    const changes = Array.from({ length: 5 }, () => ({ index: 4, bytes: new Uint8Array(300_000) }));
    const answer = told("changes", { kind: "changes", changes, through: 4 });
    expect(answer.kind === "changes" && answer.changes).toHaveLength(5);
  });

  const { group: _group, ...snapshot } = sample(2).snapshot;
  test.each<Answers["backup"]>([
    { kind: "opened", snapshot },
    { kind: "nothing" },
    { kind: "failed", why: "the disk is full" },
  ])("a backup answer comes back as it was: $kind", (answer) => {
    expect(told("backup", answer)).toEqual(answer);
  });

  test("a backup piece, or null, comes back as it was", () => {
    for (const piece of [{ bytes: Uint8Array.of(1, 2), checksum: 7 }, null])
      expect(told("backupPiece", piece)).toEqual(piece);
  });

  test.each(wire.failures)("the failure %s comes back as it was", (failure) => {
    expect(decode(wire.failureLayout, encode(wire.failureLayout, failure))).toBe(failure);
  });
});

describe("what is malformed is refused", () => {
  const decoders: readonly [string, (head: Uint8Array) => unknown][] = [
    ["query", (head) => decodeQuestion("query", head)],
    ["changes", (head) => decodeQuestion("changes", head)],
    ["entries", (head) => decodeQuestion("entries", head)],
    ["request", (head) => wire.decodeRequest(head)],
    ["status", (head) => decodeQuestion("status", head)],
    ["order", (head) => decodeQuestion("order", head)],
    ["backup", (head) => decodeQuestion("backup", head)],
    ["answers", (head) => wire.readAnswers(head, () => {})],
    ["refusals", (head) => wire.readRefusals(head, wireVersionMax, () => {})],
    ["propose", (head) => wire.readProposeFlags(head[0] ?? 0)],
    ["progress", (head) => wire.readProgress(head, () => {})],
    ["queryAnswer", (head) => readAnswer("query", head)],
    ["changesAnswer", (head) => readAnswer("changes", head)],
    ["entriesAnswer", (head) => readAnswer("entries", head, head)],
    ["campaignAnswer", (head) => readAnswer("campaign", head)],
    ["orderAnswer", (head) => readAnswer("order", head)],
    ["certificateAnswer", (head) => readAnswer("certificate", head)],
    ["backupAnswer", (head) => readAnswer("backup", head)],
    ["backupPieceAnswer", (head) => readAnswer("backupPiece", head)],
    ["statusAnswer", (head) => decode(wire.statusReport, head)],
    ["failure", (head) => decode(wire.failureLayout, head)],
    ["hello", (head) => decodeHello(head)],
  ];

  test.each(decoders)("random bytes for %s give a value or a refusal, nothing else", async (_name, read) => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), (head) => {
        equal(
          outcomeOf(() => read(head)),
          "fine",
        );
      }),
      { numRuns: 500 },
    );
  });

  test.each([
    ["a request 0", () => wire.decodeRequest(new Uint8Array(4))],
    ["bytes behind a request", () => wire.decodeRequest(new Uint8Array(5).fill(1))],
    ["a query of a third kind", () => decodeQuestion("query", Uint8Array.of(1, 0, 0, 0, 2))],
    ["a flag of 2", () => decodeQuestion("status", Uint8Array.of(1, 0, 0, 0, 2))],
    ["an answer that ends early", () => wire.readAnswers(new Uint8Array(17), () => {})],
    ["commands with a third flag", () => wire.readProposeFlags(4)],
    ["progress that ends early", () => wire.readProgress(new Uint8Array(16), () => {})],
    ["progress that ends after some", () => wire.readProgress(new Uint8Array(18), () => {})],
    ["progress to a fourth state", () => wire.readProgress(new Uint8Array(17).fill(3, 16), () => {})],
    ["entries without effect before their run", () => readEntries([6])],
    ["entries without effect behind their run", () => readEntries([7, 10])],
    ["entries without effect twice", () => readEntries([8, 8])],
    ["entries without effect backwards", () => readEntries([9, 7])],
    ["no entries at all", () => readEntries([], new Uint8Array(0))],
    ["entries of which one is cut off", () => readEntries([], run.subarray(0, run.byteLength - 1))],
    [
      "entries with a wrong checksum",
      () =>
        readEntries(
          [],
          run.map((byte, at) => (at === 56 ? 1 : byte)),
        ),
    ],
    [
      "fewer indices without effect than announced",
      () => readAnswer("entries", Uint8Array.of(0, 1, 0, 0, 0), run),
    ],
    [
      "bytes behind the indices without effect",
      () => readAnswer("entries", Uint8Array.of(0, 0, 0, 0, 0, 7), run),
    ],
    [
      "a `compacted` answer with entries",
      () => readAnswer("entries", Uint8Array.of(1, 9, 0, 0, 0, 0, 0, 0, 0), run),
    ],
    ["a backup of an unknown kind", () => decodeQuestion("backup", Uint8Array.of(9, 0, 0, 0, 2))],
    ["a backup and more", () => decodeQuestion("backup", Uint8Array.of(9, 0, 0, 0, 1, 1))],
    ["a piece without a number", () => decodeQuestion("backupPiece", Uint8Array.of(9, 0, 0, 0))],
    ["an answer of an unknown kind", () => readAnswer("backup", Uint8Array.of(4))],
    ["an answer and more", () => readAnswer("backup", Uint8Array.of(2, 0))],
    ["a piece of an unknown kind", () => readAnswer("backupPiece", Uint8Array.of(2))],
    ["no piece, with bytes", () => readAnswer("backupPiece", Uint8Array.of(1), Uint8Array.of(1))],
    ["a piece without a checksum", () => readAnswer("backupPiece", Uint8Array.of(0, 1), Uint8Array.of(1))],
    ["a status that is no object", () => decode(wire.statusReport, Buffer.from("7"))],
    ["a status without agents", () => decode(wire.statusReport, Buffer.from("{}"))],
    ["a status with a short key", () => decode(wire.statusReport, Buffer.from('{"agents":[],"key":"AA"}'))],
    ["a status with a null agent", () => decode(wire.statusReport, Buffer.from('{"agents":[null]}'))],
    [
      "a status with an invalid agent name",
      () => decode(wire.statusReport, Buffer.from('{"agents":[{"id":"../a","address":"b:1"}]}')),
    ],
    [
      "a status with an agent without an address",
      () => decode(wire.statusReport, Buffer.from('{"agents":[{"id":"a","address":7}]}')),
    ],
  ])("%s", (_name, read) => {
    expect(read).toThrow(MalformedError);
  });
});

describe("the handshake", () => {
  const hello = {
    versionMin: 1,
    versionMax: 1,
    role: "client",
    cluster: new Uint8Array(16),
    from: "",
    to: "",
  } as const;

  test("finds the highest version that both speak, or none", () => {
    expect(commonVersion({ ...hello, versionMax: 7 }, 2)).toBe(2);
    expect(commonVersion({ ...hello, versionMax: 7 }, 1)).toBe(1);
    expect(commonVersion({ ...hello, versionMax: 1 }, 2)).toBe(1);
    expect(commonVersion({ ...hello, versionMin: 3, versionMax: 7 }, 2)).toBeUndefined();
    expect(commonVersion({ ...hello, versionMin: 2, versionMax: 7 }, 1)).toBeUndefined();
    expect(commonVersion({ ...hello, versionMin: 0, versionMax: 0 }, 2)).toBeUndefined();
  });

  test("ignores fields that a later version adds", () => {
    const longer = concatBytes([encodeHello(hello), Uint8Array.of(1, 2, 3)]);
    expect(decodeHello(longer)).toEqual(hello);
  });

  test("requires the magic bytes, a known role, and a valid name", () => {
    const bytes = encodeHello(hello);
    expect(() => decodeHello(Uint8Array.from(bytes, (byte, at) => (at === 0 ? 0 : byte)))).toThrow("magic");
    expect(() => decodeHello(Uint8Array.from(bytes, (byte, at) => (at === 12 ? 9 : byte)))).toThrow(
      "purpose",
    );
    expect(() => decodeHello(encodeHello({ ...hello, role: "bulk", from: "../x" }))).toThrow("not a name");
    expect(() => decodeHello(encodeHello({ ...hello, from: "x".repeat(65) }))).toThrow("64");
  });

  test("a cluster's id is 32 hexadecimal digits for people", () => {
    const id = Uint8Array.from({ length: 16 }, (_, at) => at);
    expect(clusterIdFrom(clusterIdText(id))).toEqual(id);
    expect(() => clusterIdFrom("xyz")).toThrow(MalformedError);
  });
});
