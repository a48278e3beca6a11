/**
 * The table of all questions that a client may ask an agent. Frames, access checks and `AskingGateway.ask` follow from it. To add a
 * question, add a row here and its handler in `agent/answers.ts`.
 */
import type { Refusal } from "../core/boundary.ts";
import { ByteReader, emptyBytes } from "../core/bytes.ts";
import { decodeRun } from "../core/entry.ts";
import { MalformedError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { isAgentId, type AgentId } from "../core/ids.ts";
import type { Changes } from "../core/machine.ts";
import type { MemberChange, MemberStep } from "../core/members.ts";
import { wireVersionMax, type WireVersion } from "../core/wire-version.ts";
import type { Order, OrderResult } from "../driver/orders.ts";
import { offerLayout, type OfferedSnapshot } from "../driver/transfer-messages.ts";
import type { SnapshotPiece } from "../journal/snapshot-reader.ts";
import { has } from "../log/additions.ts";
import { address, agent, byAgent, readRefusal, writeRefusal } from "../log/fields.ts";
import {
  boolean,
  bytes,
  checked,
  constant,
  list,
  oneOf,
  readToEnd,
  struct,
  text,
  uint32,
  uint53,
  uint8,
  union,
  type Layout,
} from "../log/layout.ts";
import { isDialAddress } from "../platform/address.ts";
import { checksumRange } from "../platform/checksum.ts";
import { requestNumber, statusReport, type StatusReport } from "./client-wire.ts";
import { fleetAnswer, fleetRequest, type FleetAnswer, type FleetRequest } from "./fleet-wire.ts";
import type { CampaignResult, CertificateAnswer, EntriesResult, QueryResult } from "./gateway.ts";

/** `linearizable`: with everything that was acknowledged before; `local`: as of what that agent has applied. */
export type ReadAt = "linearizable" | "local";

export type BackupAnswer =
  | { readonly kind: "opened"; readonly snapshot: OfferedSnapshot }
  | { readonly kind: "refused"; readonly refusal: Refusal }
  /** No entry has been applied, so there is nothing to back up. */
  | { readonly kind: "nothing" }
  /** The agent could not write the snapshot. */
  | { readonly kind: "failed"; readonly why: string };

type NotLost<T> = Exclude<T, { readonly kind: "lost" }>;
/** One form of an answer, without the kind that says which one it is. */
type Form<T, Kind> = Omit<Extract<T, { readonly kind: Kind }>, "kind">;

/** Who answers: the group's hub, or the client's connection. Only the hub also answers callers in the agent's process. */
type Answerer = "hub" | "connection";

interface RequestRow<Question, Answer, By extends Answerer = "hub"> {
  /** The frame kinds of question and answer. They are on the wire: never change one. */
  readonly frames: readonly [number, number];
  /** The wire version that added them. Default: 1. */
  readonly since?: WireVersion;
  readonly by: By;
  /** The role that a client needs for the whole group. `varies`: it depends on the question. */
  readonly needs: "nothing" | "read" | "admin" | "varies";
  /** If the agent is gone, the client asks the next one. Only for questions that change nothing. */
  readonly repeats: boolean;
  /** While a client does not read its answers, the agent defers the question and retries it later. */
  readonly mayWait: boolean;
  readonly question: Layout<Question>;
  readonly answer: Layout<Answer>;
}

interface RequestTable {
  query: RequestRow<{ readonly question: Uint8Array; readonly at: ReadAt }, NotLost<QueryResult>>;
  changes: RequestRow<{ readonly filter: Uint8Array; readonly from: number }, Changes>;
  entries: RequestRow<{ readonly from: number }, NotLost<EntriesResult>>;
  certificate: RequestRow<{ readonly index: number }, CertificateAnswer>;
  campaign: RequestRow<undefined, NotLost<CampaignResult>>;
  order: RequestRow<Order, OrderResult>;
  /** True: also subscribe to status changes. */
  status: RequestRow<boolean, StatusReport, "connection">;
  backup: RequestRow<ReadAt, BackupAnswer, "connection">;
  /** A piece of the backup that this connection opened last. Null: the backup is closed, or the piece is damaged. */
  backupPiece: RequestRow<number, SnapshotPiece | null, "connection">;
  /** Not about a group. */
  fleet: RequestRow<FleetRequest, FleetAnswer, "connection">;
}

/** Also the name of the frame that asks; the answer's frame has `Answer` behind it. */
export type RequestKind = keyof RequestTable;
export type HubRequest = {
  [Kind in RequestKind]: RequestTable[Kind]["by"] extends "hub" ? Kind : never;
}[RequestKind];
export type Questions = {
  readonly [Kind in RequestKind]: ReturnType<RequestTable[Kind]["question"]["read"]>;
};
export type Answers = { readonly [Kind in RequestKind]: ReturnType<RequestTable[Kind]["answer"]["read"]> };
type Requests = {
  readonly [Kind in RequestKind]: RequestRow<Questions[Kind], Answers[Kind], RequestTable[Kind]["by"]>;
};

/** Everything up to the end, without its length. */
const rest: Layout<Uint8Array> = {
  write: (value, head) => head.raw(value),
  read: (head) => head.rest(),
};
const tail: Layout<Uint8Array> = {
  write: (value, _head, pieces) => pieces.push(value),
  read: (_head, pieces) => pieces.rest(),
};
const readAt = oneOf<ReadAt>("a read", ["linearizable", "local"]);
const nothing = struct({});
const compacted = struct<{ readonly earliest: number }>({ earliest: uint53 });
/** No frame has room for more items of 8 bytes. */
const itemsMax = limits.frameBytesMax / 8;

const wholeChanges = struct<Form<Changes, "changes">>({
  through: uint53,
  changes: list(struct({ index: uint53, bytes }), itemsMax, uint32),
});
const changes: typeof wholeChanges = {
  write: (answer, head, pieces) => wholeChanges.write(cutChanges(answer), head, pieces),
  read: (head, pieces) => wholeChanges.read(head, pieces),
};

/** Truncates a large answer between two indices. The client continues from there. */
function cutChanges(answer: Form<Changes, "changes">): Form<Changes, "changes"> {
  let total = 0;
  let whole = 0;
  for (const [position, { index, bytes: change }] of answer.changes.entries()) {
    const before = answer.changes[position - 1]?.index;
    if (before !== undefined && before !== index) whole = position;
    total += change.length;
    if (total > limits.watchAnswerBytesMax && whole > 0) {
      return { changes: answer.changes.slice(0, whole), through: answer.changes[whole - 1]!.index };
    }
  }
  return answer;
}

const entries = checked(
  struct<Form<EntriesResult, "entries">>({ withoutEffect: list(uint53, itemsMax, uint32), bytes: tail }),
  ({ withoutEffect, bytes: run }) => {
    const { first, last } = decodeRun(run, undefined, checksumRange);
    let next: number = first;
    for (const index of withoutEffect) {
      if (index < next || index > last)
        throw new MalformedError("the indices without effect are not within their run, or not rising");
      next = index + 1;
    }
  },
);

const piece = struct<SnapshotPiece>({ checksum: uint32, bytes: tail });
const pieceOrNone: Layout<SnapshotPiece | null> = {
  write(value, head, pieces) {
    if (value === null) head.uint8(1);
    else piece.write(value, head.uint8(0), pieces);
  },
  read: (head, pieces) => (boolean.read(head, pieces) ? null : piece.read(head, pieces)),
};

const addresses = byAgent(
  "addresses",
  checked(address, (value) => {
    if (!isDialAddress(value)) throw new MalformedError("an address that nobody can be reached at");
  }),
);

/** Empty: the leader chooses. */
const successor: Layout<AgentId | undefined> = {
  write: (to, head) => head.text(to ?? ""),
  read(head) {
    const to = head.text();
    if (to !== "" && !isAgentId(to)) throw new MalformedError("not a valid agent id");
    return to === "" ? undefined : to;
  },
};

const steps = list(
  struct<MemberStep>({ kind: oneOf("a step", ["voter", "learner", "removed"]), id: agent }),
  0xff,
  uint8,
);
const agentList = list(agent, 0xff, uint8);

function orderFor(version: WireVersion): Layout<Order> {
  const change = struct<MemberChange>({
    steps,
    addresses: {
      write: (value = new Map(), head, pieces) => addresses.write(value, head, pieces),
      read: (head, pieces) => addresses.read(head, pieces),
    },
    keys: constant(undefined),
    ifMembers: {
      write(ids, head, pieces) {
        if (ids !== undefined && ids.length > 0 && has(version, "order.ifMembers"))
          agentList.write(ids, head, pieces);
      },
      read: (head, pieces) => (head.remaining > 0 ? agentList.read(head, pieces) : undefined),
    },
  });
  return union("an order", { members: [1, struct({ change })], transfer: [2, struct({ to: successor })] });
}

function acceptedOr(refusal: Layout<Refusal>): Layout<OrderResult> {
  return {
    write(result, head, pieces) {
      if (result.kind === "accepted") head.uint8(0);
      else refusal.write(result, head.uint8(1), pieces);
    },
    read: (head, pieces) => (boolean.read(head, pieces) ? refusal.read(head, pieces) : { kind: "accepted" }),
  };
}

// oxlint-disable-next-line max-lines-per-function -- one table
function requestsFor(version: WireVersion): Requests {
  const refusal: Layout<Refusal> = {
    write: (value, head) => writeRefusal(head, value, version),
    read: (head) => readRefusal(head, version),
  };
  const refused = struct<{ readonly refusal: Refusal }>({ refusal });
  return {
    query: {
      frames: [33, 50],
      by: "hub",
      needs: "varies",
      repeats: true,
      mayWait: true,
      question: struct({ at: readAt, question: rest }),
      answer: union("an answer", { reply: [0, struct({ bytes: rest })], refused: [1, refused] }),
    },
    changes: {
      frames: [34, 51],
      by: "hub",
      needs: "varies",
      repeats: true,
      mayWait: true,
      question: struct({ from: uint53, filter: rest }),
      answer: union("an answer", { changes: [0, changes], compacted: [1, compacted] }),
    },
    entries: {
      frames: [35, 52],
      by: "hub",
      needs: "read",
      repeats: true,
      mayWait: true,
      question: struct({ from: uint53 }),
      answer: union("an answer", { entries: [0, entries], compacted: [1, compacted] }),
    },
    certificate: {
      frames: [42, 60],
      since: 2,
      by: "hub",
      needs: "read",
      repeats: false,
      mayWait: true,
      question: struct({ index: uint53 }),
      answer: union("an answer", {
        // A copy, since it is kept longer than the frame.
        certificate: [0, struct({ bytes: { ...rest, read: (head) => head.rest().slice() } })],
        compacted: [1, compacted],
        noCommand: [2, nothing],
        unsigned: [3, nothing],
      }),
    },
    campaign: {
      frames: [36, 53],
      by: "hub",
      needs: "admin",
      repeats: false,
      mayWait: false,
      question: constant(undefined),
      answer: union("an answer", { over: [0, struct({ leading: boolean })], refused: [1, refused] }),
    },
    order: {
      frames: [39, 57],
      since: 2,
      by: "hub",
      needs: "admin",
      repeats: false,
      mayWait: false,
      question: orderFor(version),
      answer: acceptedOr(refusal),
    },
    status: {
      frames: [37, 54],
      by: "connection",
      needs: "nothing",
      repeats: true,
      mayWait: false,
      question: boolean,
      answer: statusReport,
    },
    backup: {
      frames: [40, 58],
      since: 2,
      by: "connection",
      needs: "read",
      repeats: false,
      mayWait: false,
      question: readAt,
      answer: union("an answer", {
        opened: [0, struct({ snapshot: offerLayout })],
        refused: [1, refused],
        nothing: [2, nothing],
        failed: [3, struct({ why: text })],
      }),
    },
    backupPiece: {
      frames: [41, 59],
      since: 2,
      by: "connection",
      needs: "read",
      repeats: false,
      mayWait: true,
      question: uint32,
      answer: pieceOrNone,
    },
    // Only some fleet requests change something, so both sides decide per request.
    fleet: {
      frames: [43, 61],
      since: 2,
      by: "connection",
      needs: "varies",
      repeats: false,
      mayWait: false,
      question: fleetRequest,
      answer: fleetAnswer,
    },
  };
}

/** By version of the wire: some fields and refusals came later than others. */
export const requestsIn: Readonly<Record<WireVersion, Requests>> = {
  1: requestsFor(1),
  2: requestsFor(2),
  3: requestsFor(3),
};
export const requests: Requests = requestsIn[wireVersionMax];

/** A whole question, as its frame has it. Throws `MalformedError`. */
export function decodeQuestion<Kind extends RequestKind>(
  kind: Kind,
  head: Uint8Array,
): { readonly request: number; readonly question: Questions[Kind] } {
  const reader = new ByteReader(head);
  const request = requestNumber(reader);
  return { request, question: readToEnd(requests[kind].question, reader, emptyBytes) };
}
