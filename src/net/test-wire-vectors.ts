/** For each frame in `test/vectors`: how this program encodes and decodes it, and the expected value. */
import { concatBytes, emptyBytes } from "../core/bytes.ts";
import { present } from "../core/assert.ts";
import type { Address, AgentId, LogIndex, Term } from "../core/ids.ts";
import { encodeText } from "../core/text.ts";
import type { WireVersion } from "../core/wire-version.ts";
import { decodeGossip, encodeGossip } from "../gossip/index.ts";
import { logCodec } from "../log/codec.ts";
import { writeRefusal } from "../log/fields.ts";
import { decodeParts, type Layout } from "../log/layout.ts";
import * as wire from "./client-wire.ts";
import { encodeFrame, FrameWriter, type Frame, type FrameKind } from "./frame.ts";
import {
  decodeHello,
  decodeRefuse,
  decodeWelcome,
  encodeHello,
  encodeRefuse,
  encodeWelcome,
} from "./handshake.ts";
import { decodeQuestion, requests, type Answers, type Questions, type RequestKind } from "./requests.ts";
import { command, entry, hex } from "./test-vector.ts";

/** One frame: how it is written and read, and what it says. */
interface Sample {
  readonly encoded: (version: WireVersion) => Uint8Array;
  readonly decode: (frame: Frame, version: WireVersion) => unknown;
  readonly value: unknown;
}

/** The number of every request. */
const request = 9;

function written(
  kind: FrameKind,
  group: string,
  write: (writer: FrameWriter, version: WireVersion) => void,
): Sample["encoded"] {
  return (version) => {
    const writer = new FrameWriter();
    write(writer.begin(kind, group), version);
    writer.end();
    return new Uint8Array(writer.take() ?? []);
  };
}

/** A frame about no group, whose head is `head`. */
function built(
  kind: FrameKind,
  head: Uint8Array,
  read: (head: Uint8Array) => unknown,
  value: unknown,
): Sample {
  const encoded = (): Uint8Array => concatBytes(encodeFrame(kind, "", head).parts);
  return { encoded, decode: (frame) => read(frame.head), value };
}

function empty(kind: FrameKind): Sample {
  return built(kind, emptyBytes, (head) => head.length, 0);
}

function groupOf(kind: FrameKind): string {
  return kind.startsWith("fleet") ? "" : "main";
}

function asked<Kind extends RequestKind>(kind: Kind, question: Questions[Kind]): Sample {
  return {
    encoded: written(kind, groupOf(kind), (writer) =>
      writer.uint32(request).fields(requests[kind].question, question),
    ),
    decode: (frame) => decodeQuestion(kind, frame.head),
    value: { request, question },
  };
}

/** `number`: 0 for an unsolicited frame. */
function told<T>(kind: FrameKind, layout: Layout<T>, value: T, number = request): Sample {
  return {
    encoded: written(kind, groupOf(kind), (writer) => writer.uint32(number).fields(layout, value)),
    decode: (frame) => decodeParts(layout, frame.head.subarray(4), frame.tail),
    value,
  };
}

function answered<Kind extends RequestKind>(kind: Kind, answer: Answers[Kind]): Sample {
  return told(`${kind}Answer`, requests[kind].answer, answer);
}

/** Collects the arguments of a reader's callbacks. */
function each(read: (found: (...one: unknown[]) => void) => void): unknown[] {
  const all: unknown[] = [];
  read((...one) => all.push(one));
  return all;
}

function heartbeat(more: object): Sample {
  const message = { kind: "heartbeat", term: 2 as Term, commit: 7 as LogIndex, round: 3, ...more } as const;
  return {
    encoded: written("message", "main", (writer, version) =>
      writer.raw(present(logCodec.encodeMessage(message, version), "every version has it").head),
    ),
    decode: (frame, version) => logCodec.decodeMessage(frame.head, frame.tail, version),
    value: message,
  };
}

function proposed(options: Required<Parameters<typeof wire.proposeFlags>[0] & object>): Sample {
  return {
    encoded: written("propose", "main", (writer) => writer.uint8(wire.proposeFlags(options)).raw(command)),
    decode: ({ head }) => [wire.readProposeFlags(head[0]!), hex(head.subarray(1))],
    value: [options, hex(command)],
  };
}

const cluster = Uint8Array.from({ length: 16 }, (_, at) => at * 17);
const hello = {
  versionMin: 1,
  versionMax: 1,
  role: "control",
  cluster,
  from: "agent_1",
  to: "agent_2",
} as const;
const welcome = { version: 1, cluster, agent: "agent_2" };
const refuse = { code: "DENIED", message: "no" } as const;
const report = {
  agent: "agent_1",
  groups: ["main"],
  agents: [{ id: "agent_1" as AgentId, address: "127.0.0.1:7401" }],
  status: {
    mechanism: "raft",
    group: "main",
    self: "agent_1",
    role: "leader",
    term: 2,
    leader: "agent_1",
    members: ["agent_1"],
    learners: [],
    last: 7,
    committed: 7,
    applied: 7,
    lagMs: 0,
    digest: "00",
    peers: [],
  },
} as const;

/** By their names in the files. Where a version changed a frame, there is one for each form. */
export const frames: Readonly<Record<string, Sample>> = {
  "hello: agent_1 opens its control connection with agent_2": built(
    "hello",
    encodeHello(hello),
    decodeHello,
    hello,
  ),
  "hello: the same from an agent that speaks two versions": built(
    "hello",
    encodeHello({ ...hello, versionMax: 2 }),
    decodeHello,
    { ...hello, versionMax: 2 },
  ),
  "welcome: agent_2 answers": built("welcome", encodeWelcome(welcome), decodeWelcome, welcome),
  "refuse: or it does not want to": built("refuse", encodeRefuse(refuse), decodeRefuse, refuse),
  "ping: are you there?": empty("ping"),
  "pong: yes": empty("pong"),
  "pulse: I am there, whatever groups we have in common": empty("pulse"),
  "gossip: that one does not answer me either": built(
    "gossip",
    encodeGossip({ kind: "nack", sequence: 7 }),
    decodeGossip,
    { kind: "nack", sequence: 7 },
  ),
  "message: a Raft heartbeat for the group main": heartbeat({}),
  "message: a Raft heartbeat; a voter of priority 60 should lead next": heartbeat({
    nextPriority: 60,
    heldFrom: 6,
  }),
  "propose: one command, for whoever leads": proposed({ onlyAsLeader: false, tracked: false }),
  "propose: one command, for this agent only if it leads, with its progress": proposed({
    onlyAsLeader: true,
    tracked: true,
  }),
  "query: a linearizable question": asked("query", { at: "linearizable", question: encodeText("what?") }),
  "changes: of the keys that the filter names, from index 8 on": asked("changes", {
    from: 8,
    filter: encodeText("f"),
  }),
  "entries: from index 7 on": asked("entries", { from: 7 }),
  "campaign: stand for leader now": asked("campaign", undefined),
  "status: and tell every change from now on": asked("status", true),
  "cancel: request 9 is of no interest any more": {
    encoded: written("cancel", "main", (writer) => writer.uint32(request)),
    decode: (frame) => wire.decodeRequest(frame.head),
    value: request,
  },
  "order: agent_4 is to vote, agent_1 is to leave": asked("order", {
    kind: "members",
    change: {
      steps: [
        { kind: "voter", id: "agent_4" as AgentId },
        { kind: "removed", id: "agent_1" as AgentId },
      ],
      addresses: new Map([["agent_4" as AgentId, "127.0.0.1:7404" as Address]]),
    },
  }),
  "order: agent_2 is to lead": asked("order", { kind: "transfer", to: "agent_2" as AgentId }),
  "backup: of what was acknowledged before": asked("backup", "linearizable"),
  "backupPiece: the third one": asked("backupPiece", 2),
  "certificate: that the entry at index 7 was decided": asked("certificate", { index: 7 }),
  "answers: two commands of session 5 were applied": {
    encoded: written("answers", "main", (writer) =>
      writer.uint53(5).uint53(3).bytes(encodeText("ok")).uint53(5).uint53(4).bytes(emptyBytes),
    ),
    decode: (frame) => each((found) => wire.readAnswers(frame.head, found)),
    value: [
      [5, 3, encodeText("ok")],
      [5, 4, emptyBytes],
    ],
  },
  "refusals: one command was not appended, agent_2 leads": {
    encoded: written("refusals", "main", (writer, version) => {
      writeRefusal(writer, { kind: "notLeader", leader: "agent_2" as AgentId }, version);
      writer.uint53(5).uint53(3);
    }),
    decode: (frame, version) => each((found) => wire.readRefusals(frame.head, version, found)),
    value: [[5, 3, { kind: "notLeader", leader: "agent_2" }]],
  },
  "queryAnswer: a reply": answered("query", { kind: "reply", bytes: encodeText("that") }),
  "changesAnswer: one change, and nothing else up to index 9": answered("changes", {
    kind: "changes",
    through: 9,
    changes: [{ index: 8, bytes: encodeText("c") }],
  }),
  "entriesAnswer: a run of one entry, in the tail, which had no effect": answered("entries", {
    kind: "entries",
    bytes: entry,
    withoutEffect: [7],
  }),
  "campaignAnswer: it is over, and this agent leads": answered("campaign", { kind: "over", leading: true }),
  "orderAnswer: it has begun": answered("order", { kind: "accepted" }),
  "backupAnswer: a snapshot is open to be read": answered("backup", {
    kind: "opened",
    snapshot: {
      index: 7 as LogIndex,
      contents: 0x01020304,
      byteLength: 10,
      pieceBytes: 4,
      digest: Uint8Array.of(0xd1, 0x9e, 0x57),
      anchor: Uint8Array.of(10, 11),
    },
  }),
  "backupPieceAnswer: its bytes, in the tail": answered("backupPiece", {
    checksum: 0x0a0b0c0d,
    bytes: Uint8Array.of(9, 9),
  }),
  "certificateAnswer: a file for whoever wants to check it": answered("certificate", {
    kind: "certificate",
    bytes: encodeText("{}"),
  }),
  "fleet: what does everybody share under that key?": asked("fleet", {
    kind: "read",
    key: "last:shared/gpu0",
  }),
  "fleetAnswer: this, as far as I know": answered("fleet", { kind: "value", value: 0.7 }),
  "statusAnswer: told without being asked": told("statusAnswer", wire.statusReport, report, 0),
  "failed: there is no such group": told("failed", wire.failureLayout, "unknownGroup"),
  "progress: two commands of session 5 are on their way": {
    encoded: written("progress", "main", (writer) => {
      wire.writeProgress(writer, 5, 3, "commit");
      wire.writeProgress(writer, 5, 4, "proposed");
    }),
    decode: (frame) => each((found) => wire.readProgress(frame.head, found)),
    value: [
      [5, 3, "commit"],
      [5, 4, "proposed"],
    ],
  },
};
