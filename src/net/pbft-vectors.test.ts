/**
 * Golden vectors of PBFT (`wire-vectors.test.ts` has the others): `test/vectors/pbft-messages.txt`
 * holds one message of every kind. `UPDATE_VECTORS=1 npx vitest run src/net/pbft-vectors.test.ts` writes it anew.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";
import { concatBytes } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import type { Sequence, Term } from "../core/ids.ts";
import { wireVersionMax } from "../core/wire-version.ts";
import { pbftCodec } from "../pbft/codec.ts";
import type {
  Batch,
  CheckpointProof,
  PbftMessage,
  PbftPromise,
  Request,
  ViewChange,
} from "../pbft/messages.ts";
import { command, hex, preface, readVectors } from "./test-vector.ts";

const file = fileURLToPath(new URL("../../test/vectors/pbft-messages.txt", import.meta.url));
const updates = process.env["UPDATE_VECTORS"] === "1";

const [view, sequence] = [3 as Term, 41 as Sequence];
const digest = new Uint8Array(32).fill(0xd1);
const signature = new Uint8Array(64).fill(0x51);
const signatures = [{ place: 2, signature }];
const request: Request = { proposer: 1, number: 9, commands: command, signature };
const batch: Batch = { view, time: 1_700_000_000_000_000, setsClock: true, requests: [request] };
const proof: CheckpointProof = { sequence: 32 as Sequence, digest, signatures };
const change: ViewChange = {
  kind: "viewChange",
  view,
  stable: proof,
  prepared: [{ sequence, view: 2 as Term, digest, proposed: signature, prepares: signatures }],
  signature,
};

const messages: readonly (PbftMessage | PbftPromise)[] = [
  { kind: "request", request },
  { kind: "prePrepare", view, sequence, signature, batch },
  { kind: "prepare", view, sequence, digest, signature },
  { kind: "commit", view, sequence, digest, signature },
  { kind: "checkpoint", sequence, digest, signature },
  { kind: "checkpointNews", proof },
  change,
  { kind: "newView", view, changes: [{ place: 2, change }], proposed: [signature], signature },
  {
    kind: "status",
    view,
    isActive: true,
    complains: false,
    stable: proof.sequence,
    executed: sequence,
    asks: true,
  },
  { kind: "decisionsRequest", after: sequence },
  { kind: "decisions", decisions: [{ sequence, view, commits: signatures, batch }] },
  { kind: "batchRequest", sequence, digest },
  { kind: "batchAnswer", sequence, batch },
  { kind: "snapshot", sequence, digest, signature },
  { kind: "snapshotNews", proof: { checkpoint: proof, digest, signatures } },
];

function bytesOf(message: PbftMessage | PbftPromise): [head: string, tail: string] {
  const encoded = pbftCodec.encodeMessage(message, wireVersionMax);
  return [hex(encoded?.head ?? new Uint8Array()), hex(concatBytes(encoded?.tail ?? []))];
}

function linesOf(message: PbftMessage | PbftPromise): string {
  const [head, tail] = bytesOf(message);
  const shown = JSON.stringify(message, (key, value: unknown) => {
    if (key === "commands") return "the command in the tail";
    // Each of these arrays repeats one byte.
    return value instanceof Uint8Array ? `${hex(value.subarray(0, 1))} × ${value.length}` : value;
  });
  const lines = [`# ${message.kind}`, `${head}  head: ${shown}`];
  if (tail !== "") lines.push(`${tail}  tail`);
  return lines.join("\n");
}

if (updates) {
  const what =
    "One of every message between the members of a pbft group: the head and the tail of its frame.";
  writeFileSync(file, `${preface(what)}\n${messages.map(linesOf).join("\n\n")}\n`);
}

const golden = readVectors(file);

test.each(messages.map((message) => [message.kind, message] as const))("%s", (kind, message) => {
  const [head = "", tail = ""] = golden.get(kind) ?? [];
  expect(bytesOf(message)).toEqual([head, tail]);
  const decode = (digits: string): object =>
    pbftCodec.decodeMessage(Uint8Array.fromHex(digits), Uint8Array.fromHex(tail), wireVersionMax);
  expect(decode(head)).toEqual(message);
  // A missing or a trailing byte is malformed.
  expect(() => decode(head.slice(0, -2))).toThrow(MalformedError);
  expect(() => decode(`${head}00`)).toThrow(MalformedError);
  expect(pbftCodec.encodeMessage(message, 1)).toBeUndefined();
});

test("every message has a vector, and a row in docs/wire.md", () => {
  expect([...golden.keys()]).toEqual(messages.map(({ kind }) => kind));
  const page = readFileSync(new URL("../../docs/wire.md", import.meta.url), "utf8");
  const section = page.slice(
    page.indexOf("\nThe members of a pbft group"),
    page.indexOf("\nA snapshot goes"),
  );
  const rows = [...section.matchAll(/^\| (\d+)² \| `(\w+)` \|/gm)].map(([, kind, name]) => [
    name,
    Number(kind),
  ]);
  expect(rows).toEqual(messages.map((message) => [message.kind, Uint8Array.fromHex(bytesOf(message)[0])[0]]));
});

afterAll(() => {
  expect(
    updates,
    "the vectors were written anew: look at the difference, then run without UPDATE_VECTORS",
  ).toBe(false);
});
