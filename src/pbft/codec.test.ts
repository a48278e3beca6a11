/**
 * Goal: messages and records survive encoding, invalid bytes are rejected, and limits hold. Method: random messages,
 * bytes and changes.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  concatBytes,
  crc32Range,
  digestBytes,
  encodeCommand,
  equalBytes,
  limits,
  MalformedError,
  present,
  signatureBytes,
  wireVersionMax,
  type Encoded,
  type LogIndex,
  type Sequence,
  type Term,
} from "../core/index.ts";
import { nullBatch, runOfBatch } from "./batches.ts";
import { pbftCodec } from "./codec.ts";
import type {
  Batch,
  CheckpointContent,
  CheckpointProof,
  Decision,
  NewView,
  PbftMessage,
  PbftPromise,
  PbftRecord,
  PreparedProof,
  Request,
  Signed,
  Stamp,
  ViewChange,
} from "./messages.ts";

type Word = PbftMessage | PbftPromise;

// ── random messages and records ──

const number = fc.maxSafeNat();
const sequence = number as fc.Arbitrary<Sequence>;
const view = number as fc.Arbitrary<Term>;
const place = fc.integer({ min: 0, max: limits.votersMax - 1 });
const digest = fc.uint8Array({ minLength: digestBytes, maxLength: digestBytes });
const signature = fc.uint8Array({ minLength: signatureBytes, maxLength: signatureBytes });

/** In the order of places, each once. */
const byPlace = <T>(of: fc.Arbitrary<T>): fc.Arbitrary<(T & { place: number })[]> =>
  fc
    .uniqueArray(fc.tuple(place, of), { maxLength: 4, selector: ([at]) => at })
    .map((all) =>
      all.toSorted(([one], [other]) => one - other).map(([at, item]) => ({ ...item, place: at })),
    );
const signatures: fc.Arbitrary<Signed[]> = byPlace(fc.record({ signature }));

const command = fc
  .record({ session: number, sequence: number, payload: fc.uint8Array({ maxLength: 20 }) })
  .map(({ payload, ...header }) => encodeCommand({ kind: "command", unsettled: 0, ...header }, payload));
const request: fc.Arbitrary<Request> = fc.record({
  proposer: place,
  number,
  commands: fc.array(command, { maxLength: 3 }).map((commands) => concatBytes(commands)),
  signature,
});
const batch: fc.Arbitrary<Batch> = fc.record({
  view,
  time: number,
  setsClock: fc.boolean(),
  requests: fc.array(request, { maxLength: 3 }),
});
const decision: fc.Arbitrary<Decision> = fc.record({ sequence, view, batch, commits: signatures });

const checkpoint: fc.Arbitrary<CheckpointProof> = fc.record({ sequence, digest, signatures });
const snapshotProof = fc.record({ checkpoint, digest, signatures });
const prepared: fc.Arbitrary<PreparedProof> = fc.record({
  sequence,
  view,
  digest,
  proposed: signature,
  prepares: signatures,
});
const viewChange: fc.Arbitrary<ViewChange> = fc.record({
  kind: fc.constant("viewChange" as const),
  view,
  stable: checkpoint,
  prepared: fc.array(prepared, { maxLength: 2 }),
  signature,
});
const newView: fc.Arbitrary<NewView> = fc.record({
  kind: fc.constant("newView" as const),
  view,
  changes: byPlace(fc.record({ change: viewChange })),
  proposed: fc.array(signature, { maxLength: 3 }),
  signature,
});

const vote = { view, sequence, digest, signature };
/** One of every kind; a missing one does not compile. */
const words: { readonly [K in Word["kind"]]: fc.Arbitrary<Extract<Word, { kind: K }>> } = {
  request: fc.record({ kind: fc.constant("request" as const), request }),
  prePrepare: fc.record({ kind: fc.constant("prePrepare" as const), view, sequence, batch, signature }),
  prepare: fc.record({ kind: fc.constant("prepare" as const), ...vote }),
  commit: fc.record({ kind: fc.constant("commit" as const), ...vote }),
  checkpoint: fc.record({ kind: fc.constant("checkpoint" as const), sequence, digest, signature }),
  checkpointNews: fc.record({ kind: fc.constant("checkpointNews" as const), proof: checkpoint }),
  snapshot: fc.record({ kind: fc.constant("snapshot" as const), sequence, digest, signature }),
  snapshotNews: fc.record({ kind: fc.constant("snapshotNews" as const), proof: snapshotProof }),
  viewChange,
  newView,
  status: fc.record({
    kind: fc.constant("status" as const),
    view,
    isActive: fc.boolean(),
    complains: fc.boolean(),
    stable: sequence,
    executed: sequence,
    asks: fc.boolean(),
  }),
  decisionsRequest: fc.record({ kind: fc.constant("decisionsRequest" as const), after: sequence }),
  decisions: fc.record({
    kind: fc.constant("decisions" as const),
    decisions: fc.array(decision, { maxLength: 2 }),
  }),
  batchRequest: fc.record({ kind: fc.constant("batchRequest" as const), sequence, digest }),
  batchAnswer: fc.record({ kind: fc.constant("batchAnswer" as const), sequence, batch }),
};
const word: fc.Arbitrary<Word> = fc.oneof(...Object.values(words));

const content: fc.Arbitrary<CheckpointContent> = fc.record({
  sequence,
  index: number as fc.Arbitrary<LogIndex>,
  term: view,
  time: number,
  sinceSnapshot: number,
  executed: fc.array(fc.uint8Array({ maxLength: 10 }), { maxLength: 4 }),
});
const stamp: fc.Arbitrary<Stamp> = fc.record({
  first: fc.integer({ min: 1, max: 2 ** 40 }) as fc.Arbitrary<LogIndex>,
  term: view,
  time: number,
  opens: fc.boolean(),
  closes: fc.boolean(),
  repeated: fc.uniqueArray(fc.integer({ min: 0, max: 2 }), { maxLength: 3 }),
});

const records: { readonly [K in PbftRecord["kind"]]: fc.Arbitrary<Extract<PbftRecord, { kind: K }>> } = {
  standing: fc.record(
    {
      kind: fc.constant("standing" as const),
      view,
      isActive: fc.boolean(),
      numbersThrough: number,
      newView,
      change: viewChange,
    },
    { requiredKeys: ["kind", "view", "isActive", "numbersThrough"] },
  ),
  accepted: fc.record({
    kind: fc.constant("accepted" as const),
    view,
    sequence,
    batch,
    proposed: signature,
  }),
  prepared: fc.record({ kind: fc.constant("prepared" as const), proof: prepared }),
  executed: fc
    .record({ decision, stamp, content: fc.option(content, { nil: undefined }) })
    .map(({ content: known, ...record }) => {
      const run = runOfBatch(record.decision.batch, record.stamp, crc32Range);
      return { kind: "executed", ...record, ...(run && { run }), ...(known && { content: known }) };
    }),
  stable: fc.record({ kind: fc.constant("stable" as const), proof: checkpoint }),
  base: fc.record(
    {
      kind: fc.constant("base" as const),
      content,
      snapshot: fc.record({ digest: fc.uint8Array({ maxLength: 64 }), byteLength: number, hash: digest }),
      proof: snapshotProof,
      latest: content,
    },
    { requiredKeys: ["kind", "content", "latest"] },
  ),
};
const record: fc.Arbitrary<PbftRecord> = fc.oneof(...Object.values(records));

// ── round trips ──

const flat = ({ head, tail }: Encoded): Uint8Array => concatBytes([head, ...tail]);
const encoded = (message: Word): Encoded =>
  present(pbftCodec.encodeMessage(message, wireVersionMax), "the newest version has every message");
const decoded = ({ head, tail }: Encoded): Word =>
  pbftCodec.decodeMessage(head, concatBytes(tail), wireVersionMax);

/** The result, or the input if it is rejected. Errors other than `MalformedError` fail the test. */
function reencoded(input: Uint8Array, work: () => Uint8Array): Uint8Array {
  try {
    return work();
  } catch (error) {
    if (error instanceof MalformedError) return input;
    throw error;
  }
}

describe("encoding and decoding keeps", () => {
  test.each(Object.entries(words))("%s", async (_, of) => {
    await fc.assert(
      fc.property(of as fc.Arbitrary<Word>, (message) => {
        expect(decoded(encoded(message))).toEqual(message);
      }),
      { numRuns: 40 },
    );
  });

  test.each(Object.entries(records))("a record: %s", async (_, of) => {
    await fc.assert(
      fc.property(of as fc.Arbitrary<PbftRecord>, (one) => {
        expect(pbftCodec.decodeRecord(flat(pbftCodec.encodeRecord(one)))).toEqual(one);
      }),
      { numRuns: 40 },
    );
  });
});

describe("invalid bytes", () => {
  test("truncated and extended messages are malformed", async () => {
    await fc.assert(
      fc.property(word, fc.nat(), (message, cut) => {
        const { head, tail } = encoded(message);
        const part = head.subarray(0, cut % head.length);
        expect(() => decoded({ head: part, tail })).toThrow(MalformedError);
        expect(() => decoded({ head: concatBytes([head, new Uint8Array(1)]), tail })).toThrow(MalformedError);
        expect(() => decoded({ head, tail: [...tail, new Uint8Array(1)] })).toThrow(MalformedError);
      }),
    );
  });

  test("a message with a changed byte is malformed, or decodes to a message that encodes to the same bytes", async () => {
    await fc.assert(
      fc.property(word, fc.nat(), fc.integer({ min: 1, max: 255 }), (message, at, bits) => {
        const { head, tail } = encoded(message);
        const bent = head.slice();
        bent[at % bent.length]! ^= bits;
        const input = flat({ head: bent, tail });
        expect(reencoded(input, () => flat(encoded(decoded({ head: bent, tail }))))).toEqual(input);
      }),
      { numRuns: 400 },
    );
  });

  test("random bytes are malformed, or decode to a message or record that encodes to the same bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 120 }), fc.uint8Array({ maxLength: 10 }), (head, tail) => {
        const input = concatBytes([head, tail]);
        expect(reencoded(input, () => flat(encoded(decoded({ head, tail: [tail] }))))).toEqual(input);
        const again = reencoded(head, () => flat(pbftCodec.encodeRecord(pbftCodec.decodeRecord(head))));
        expect(again).toEqual(head);
      }),
      { numRuns: 2000 },
    );
  });

  test("a record with a changed byte is malformed or another record, and causes no other error", async () => {
    await fc.assert(
      fc.property(record, fc.nat(), fc.integer({ min: 1, max: 255 }), (one, at, bits) => {
        const bytes = flat(pbftCodec.encodeRecord(one));
        bytes[at % bytes.length]! ^= bits;
        reencoded(bytes, () => flat(pbftCodec.encodeRecord(pbftCodec.decodeRecord(bytes))));
      }),
      { numRuns: 400 },
    );
  });

  test("peers with the first wire version neither get nor send these messages", () => {
    const message: Word = { kind: "decisionsRequest", after: 1 as Sequence };
    expect(pbftCodec.encodeMessage(message, 1)).toBeUndefined();
    const { head } = encoded(message);
    expect(() => pbftCodec.decodeMessage(head, new Uint8Array(), 1)).toThrow(MalformedError);
  });
});

describe("messages beyond a limit are malformed", () => {
  const none = new Uint8Array(signatureBytes);
  const plain = new Uint8Array(digestBytes);
  const entry = (byteLength: number): Uint8Array =>
    encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 0 }, new Uint8Array(byteLength));
  const asked = (commands: Uint8Array): Request => ({ proposer: 1, number: 1, commands, signature: none });
  const proposed = (requests: readonly Request[]): Word => ({
    kind: "batchAnswer",
    sequence: 1 as Sequence,
    batch: { ...nullBatch, requests },
  });
  const signed = (count: number): Signed[] =>
    Array.from({ length: count }, (_, at) => ({ place: at, signature: none }));
  const proven = (signers: readonly Signed[]): Word => ({
    kind: "checkpointNews",
    proof: { sequence: 4 as Sequence, digest: plain, signatures: signers },
  });
  const half = entry(limits.batchBytesMax / 2);
  const decisions = (count: number): Word => ({
    kind: "decisions",
    decisions: Array.from({ length: count }, () => ({
      sequence: 1 as Sequence,
      view: 1 as Term,
      batch: nullBatch,
      commits: [],
    })),
  });

  test.each<[what: string, within: Word, beyond: Word]>([
    [
      "bytes of a request, which would not fit into a batch",
      { kind: "request", request: asked(half) },
      { kind: "request", request: asked(concatBytes([half, half])) },
    ],
    ["bytes of a batch", proposed([asked(half)]), proposed([asked(half), asked(half)])],
    [
      "requests of a batch",
      proposed(Array.from({ length: limits.requestsPerBatchMax }, () => asked(new Uint8Array()))),
      proposed(Array.from({ length: limits.requestsPerBatchMax + 1 }, () => asked(new Uint8Array()))),
    ],
    ["signers", proven(signed(limits.votersMax)), proven(signed(limits.votersMax + 1))],
    ["a signer's place", proven(signed(1)), proven([{ place: limits.votersMax, signature: none }])],
    [
      "a proposer's place",
      proposed([asked(entry(1))]),
      proposed([{ ...asked(entry(1)), proposer: limits.votersMax }]),
    ],
    ["a command that is cut short", proposed([asked(entry(1))]), proposed([asked(entry(1).subarray(0, -1))])],
    ["signers in any order", proven(signed(2)), proven(signed(2).toReversed())],
    ["one signer twice", proven(signed(1)), proven([...signed(1), ...signed(1)])],
    ["decisions", decisions(limits.decisionsPerMessageMax), decisions(limits.decisionsPerMessageMax + 1)],
  ])("%s", (_, within, beyond) => {
    expect(equalBytes(flat(encoded(decoded(encoded(within)))), flat(encoded(within)))).toBe(true);
    expect(() => decoded(encoded(beyond))).toThrow(MalformedError);
  });
});
