/**
 * The wire, byte by byte. `test/vectors/*.txt` hold one frame of every kind and one of every Raft message, with the
 * meaning of each field: clients in other languages are tested against them. A change here is a change
 * of the protocol, and written there by hand.
 *
 * `test/vectors/v1` is what the first version's program wrote, recorded before there was a second. It is never written
 * again: to a peer of that version this program writes the same bytes, and reads them.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { present } from "../core/assert.ts";
import { concatBytes } from "../core/bytes.ts";
import { MalformedError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { wireVersionMax, type WireVersion } from "../core/wire-version.ts";
import {
  transferKinds,
  transfersAddedIn,
  withTransfers,
  type SnapshotOffer,
} from "../driver/transfer-messages.ts";
import { rulesAddedIn, rulesKinds } from "../driver/rules-messages.ts";
import { addedIn, hasMessage } from "../log/additions.ts";
import { logCodec } from "../log/codec.ts";
import { decodeFrame, frameAddedIn, frameKinds, hasFrame, type Frame, type FrameKind } from "./frame.ts";
import { FrameReader } from "./frame-reader.ts";
import { hex, readVectors } from "./test-vector.ts";
import { frames } from "./test-wire-vectors.ts";

const folder = fileURLToPath(new URL("../../test/vectors/", import.meta.url));
const framesFile = "wire-frames.txt";
const logFile = "log-messages.txt";
const transferFile = "transfer-messages.txt";
const codec = withTransfers(logCodec);
/** The version that added each message between drivers. */
const driversAddedIn = Object.fromEntries([
  ...Object.keys(transferKinds).map((kind) => [kind, transfersAddedIn]),
  ...Object.keys(rulesKinds).map((kind) => [kind, rulesAddedIn]),
]) as Readonly<Record<string, WireVersion>>;
/** Head and tail of a message for a peer of that version, in hexadecimal digits; undefined where it has no such message. */
function bytesOf(message: object, version: WireVersion): [head: string, tail: string] | undefined {
  const encoded = codec.encodeMessage(message, version);
  return encoded === undefined ? undefined : [hex(encoded.head), hex(concatBytes(encoded.tail))];
}

interface Message {
  readonly kind: string;
}

interface Vector {
  readonly kind: string;
  readonly head: string;
  readonly tail: string;
  /** The message as JSON. */
  readonly meaning: unknown;
}

function messagesIn(path: string): readonly Vector[] {
  const vectors = readFileSync(path, "utf8").matchAll(
    /^# (\w+)\n([0-9a-f]+) {2}head: (.+)(?:\n([0-9a-f]+) {2}tail)?$/gm,
  );
  return [...vectors].map(([, kind = "", head = "", meaning = "", tail = ""]) => ({
    kind,
    head,
    tail,
    meaning: JSON.parse(meaning) as unknown,
  }));
}

function meaningOf(message: Message): unknown {
  const shown = JSON.stringify(message, (key, value: unknown) => {
    if (key === "runs") return ["the entry in the tail"];
    if (key === "bytes" && message.kind === "snapshotPiece") return "the piece in the tail";
    if (value instanceof Map) return Object.fromEntries(value as ReadonlyMap<string, unknown>);
    if (value instanceof Uint8Array) return hex(value);
    return key === "commands" && message.kind === "forward" ? ["the command in the tail"] : value;
  });
  return JSON.parse(shown);
}

function read({ head, tail }: Pick<Vector, "head" | "tail">, version: WireVersion = wireVersionMax): Message {
  return codec.decodeMessage(Uint8Array.fromHex(head), Uint8Array.fromHex(tail), version) as Message;
}

/** With everything that the newest version has. */
const page = readFileSync(new URL("../../docs/wire.md", import.meta.url), "utf8");
const logMessages = messagesIn(folder + logFile);
const transferMessages = messagesIn(folder + transferFile);

describe.each([
  [1, `${folder}v1/`],
  [wireVersionMax, folder],
] as const)("the frames of version %i", (version, at) => {
  const golden = readVectors(at + framesFile);
  const inFile = [...golden].map(([name, lines]) => [name, Uint8Array.fromHex(lines.join(""))] as const);

  test("every kind has a vector", () => {
    const kinds = (Object.keys(frameKinds) as FrameKind[]).filter((kind) => hasFrame(version, kind));
    expect(new Set(inFile.map(([, bytes]) => decodeFrame(bytes, 0, bytes.length).kind))).toEqual(
      new Set(kinds),
    );
  });

  test.each(inFile)("%s", (name, bytes) => {
    const sample = present(frames[name], "every vector is tested");
    expect(hex(sample.encoded(version))).toBe(hex(bytes));
    const arrived: Frame[] = [];
    new FrameReader(10_000).push(bytes, (frame) => arrived.push(frame) > 0);
    expect(arrived.map((frame) => sample.decode(frame, version))).toEqual([sample.value]);
  });
});

test("every frame that is tested has a vector", () => {
  const names = [`${folder}v1/`, folder].flatMap((at) => [...readVectors(at + framesFile).keys()]);
  expect(new Set(Object.keys(frames))).toEqual(new Set(names));
});

describe.each([
  [1, `${folder}v1/`],
  [wireVersionMax, folder],
] as const)("the Raft messages of version %i", (version, at) => {
  const vectors = messagesIn(at + logFile);

  test("every message has a vector", () => {
    const [table = ""] = /^\| 1 \| `preVoteRequest`[^]*?\n\n/m.exec(page) ?? [];
    const rows = [...table.matchAll(/^\| \d+(²?) \| `(\w+)` \|/gm)];
    const kinds = rows.filter(([, later]) => version > 1 || later === "").map(([, , kind]) => kind);
    expect(vectors.map(({ kind }) => kind)).toEqual(kinds);
  });

  test.each(vectors)("$kind", (vector) => {
    const message = read(vector, version);
    expect(meaningOf(message)).toEqual(vector.meaning);
    // Encoding the newest form for that version leaves out the later fields.
    const newest = present(
      logMessages.find(({ kind }) => kind === vector.kind),
      "the newest version has every message",
    );
    for (const said of [message, read(newest)])
      expect(bytesOf(said, version)).toEqual([vector.head, vector.tail]);
  });
});

describe("the messages about snapshots and rules", () => {
  test("every message has a vector", () => {
    expect(transferMessages.map(({ kind }) => kind)).toEqual(Object.keys(driversAddedIn));
  });

  test.each(transferMessages)("$kind", ({ head, tail, meaning }) => {
    const message = read({ head, tail });
    expect(meaningOf(message)).toEqual(meaning);
    expect(bytesOf(message, wireVersionMax)).toEqual([head, tail]);
    // A missing or a trailing byte is malformed.
    expect(() => read({ head: head.slice(0, -2), tail })).toThrow(MalformedError);
    expect(() => read({ head: `${head}00`, tail })).toThrow(MalformedError);
  });

  test("are neither sent to nor accepted from a peer of version 1", () => {
    for (const vector of transferMessages) {
      expect(bytesOf(read(vector), 1)).toBeUndefined();
      expect(() => read(vector, 1)).toThrow(MalformedError);
    }
  });

  test("what is beyond the limits, and what is of no known kind, is malformed", () => {
    const [offer, , piece, , ended] = transferMessages as [Vector, Vector, Vector, Vector, Vector];
    const { snapshot, ...rest } = read(offer) as Message & SnapshotOffer;
    const large = { digest: new Uint8Array(65), anchor: new Uint8Array(limits.snapshotAnchorBytesMax + 1) };
    for (const part of [{ digest: large.digest }, { anchor: large.anchor }]) {
      const [head] = bytesOf({ ...rest, snapshot: { ...snapshot, ...part } }, wireVersionMax) ?? [""];
      expect(() => read({ head, tail: "" })).toThrow(MalformedError);
    }
    for (const [head, tail] of [
      [piece.head, "00".repeat(limits.snapshotPieceBytesMax + 1)],
      [ended.head, "01"],
      [`${ended.head.slice(0, -2)}02`, ""],
      ["48", ""],
      ["ff", ""],
    ] as const) {
      expect(() => read({ head, tail })).toThrow(MalformedError);
    }
  });
});

test("R22: a message that a peer's version lacks is neither sent nor accepted", () => {
  for (const vector of logMessages.filter(({ kind }) => !hasMessage(1, kind))) {
    expect(bytesOf(read(vector), 1)).toBeUndefined();
    expect(() => read(vector, 1)).toThrow(MalformedError);
  }
});

test("what later versions added is in docs/wire.md, and nothing else", () => {
  const section = page.slice(page.indexOf("\n## Versions"), page.indexOf("\n## Handshake"));
  const rows = [...section.matchAll(/^\| `([^`]+)` \| (\d+) \|/gm)].map(([, name, since]) => [
    name,
    Number(since),
  ]);
  const frameRows = Object.entries(frameAddedIn).map(([name, since]) => [`frame.${name}`, since]);
  expect(rows).toEqual([...Object.entries(addedIn), ...Object.entries(driversAddedIn), ...frameRows]);
});
