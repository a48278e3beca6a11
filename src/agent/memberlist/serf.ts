/** The messages that serf agents send inside memberlist's. `serf-broadcasts.ts` handles them. */
import { MalformedError, unlessMalformed } from "../../core/errors.ts";
import type { Address, AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { decodeText } from "../../core/text.ts";
import { addressOf, endpointOf } from "./endpoint.ts";
import { bodyOf, nameOf, type ProtocolVersions } from "./memberlist.ts";
import { asBytes, asFields, uint32Max, Unpacker, type GoStruct, type Packed } from "./msgpack.ts";

/** The first byte of each message on the wire. */
const kinds = {
  leave: 0,
  join: 1,
  state: 2,
  event: 3,
  query: 4,
  answer: 5,
  conflictAnswer: 6,
  keyRequest: 7,
  keyAnswer: 8,
} as const;

/** As in serf 0.8 and later. */
export const serfVersions: ProtocolVersions = [1, 5, 2, 2, 5, 5];
/** Comes before tags. The first versions of serf had only a role, without it. */
const tagsMark = 0xff;
const receiptFlag = 1;
const noForwardFlag = 2;
const nodeFilter = 0;
const tagFilter = 1;
const nanosPerMs = 1_000_000;

/** A member joins or leaves, by its own claim or, if it failed, by an operator's. The latest claim counts. */
export interface Intent {
  readonly kind: "join" | "leave";
  /** A Lamport time, higher than all that the sender had seen. */
  readonly time: number;
  readonly member: AgentId;
}

export interface UserEvent {
  readonly kind: "event";
  readonly time: number;
  readonly name: string;
  readonly payload: Uint8Array;
}

/** A question to all members that pass the filters. */
export interface Query {
  readonly kind: "query";
  readonly time: number;
  readonly id: number;
  /** Where to send answers. */
  readonly asker: Address;
  readonly filters: readonly Filter[];
  /** Every member that gets the query confirms it, whether it answers or not. */
  readonly wantsReceipt: boolean;
  /** False if the sender reaches every receiver directly. */
  readonly isForwarded: boolean;
  readonly timeoutMs: number;
  readonly name: string;
  readonly payload: Uint8Array;
}

export type Filter =
  | { readonly by: "name"; readonly names: readonly string[] }
  | { readonly by: "tag"; readonly tag: string; readonly expression: string };

/** `time` and `id` are those of the query. */
export interface Answer {
  readonly kind: "answer";
  readonly time: number;
  readonly id: number;
  readonly from: string;
  /** It only confirms that the query has arrived. */
  readonly isReceipt: boolean;
  readonly payload: Uint8Array;
}

export type SerfMessage = Intent | UserEvent | Query | Answer;

/** The clocks and the last events, for an agent that joins. */
export interface SerfState {
  readonly time: number;
  readonly eventTime: number;
  readonly queryTime: number;
  readonly events: readonly Omit<UserEvent, "kind">[];
}

export function encodeSerf(message: SerfMessage): Uint8Array {
  switch (message.kind) {
    case "join":
      return bodyOf(kinds.join, { LTime: message.time, Node: message.member });
    case "leave":
      return bodyOf(kinds.leave, { LTime: message.time, Node: message.member, Prune: false });
    case "event":
      return bodyOf(kinds.event, {
        CC: false,
        LTime: message.time,
        Name: message.name,
        Payload: message.payload,
      });
    case "query":
      return encodeQuery(message);
    case "answer":
    default:
      return bodyOf(kinds.answer, {
        Flags: message.isReceipt ? receiptFlag : 0,
        From: message.from,
        ID: message.id,
        LTime: message.time,
        Payload: message.payload,
      });
  }
}

function encodeQuery(query: Query): Uint8Array {
  const { host, port } = endpointOf(query.asker);
  return bodyOf(kinds.query, {
    Addr: host,
    Filters: query.filters.map((filter) =>
      filter.by === "name"
        ? bodyOf(nodeFilter, filter.names)
        : bodyOf(tagFilter, { Expr: filter.expression, Tag: filter.tag }),
    ),
    Flags: (query.wantsReceipt ? receiptFlag : 0) | (query.isForwarded ? 0 : noForwardFlag),
    ID: query.id,
    LTime: query.time,
    Name: query.name,
    Payload: query.payload,
    Port: port,
    Timeout: Math.round(Math.min(limits.callTimeoutMsMax, query.timeoutMs) * nanosPerMs),
  });
}

/** Undefined for kinds that this agent does not use. Throws {@link MalformedError}. */
export function decodeSerf(bytes: Uint8Array): SerfMessage | undefined {
  const kind = bytes[0];
  if (kind !== kinds.join && kind !== kinds.leave && kind !== kinds.event && kind !== kinds.query) {
    return kind === kinds.answer ? readAnswer(new Unpacker(bytes, 1).fields()) : undefined;
  }
  const fields = new Unpacker(bytes, 1).fields();
  const time = fields.number("LTime");
  if (kind === kinds.event) return { kind: "event", ...readEvent(fields, time) };
  if (kind === kinds.query) return readQuery(fields, time);
  return { kind: kind === kinds.join ? "join" : "leave", time, member: nameOf(fields, "Node") };
}

function readEvent(fields: GoStruct, time: number): Omit<UserEvent, "kind"> {
  return { time, name: fields.text("Name"), payload: fields.bytes("Payload").slice() };
}

function readAnswer(fields: GoStruct): Answer {
  return {
    kind: "answer",
    time: fields.number("LTime"),
    id: fields.number("ID", uint32Max),
    from: fields.text("From"),
    isReceipt: (fields.number("Flags", uint32Max) & receiptFlag) !== 0,
    payload: fields.bytes("Payload").slice(),
  };
}

function readQuery(fields: GoStruct, time: number): Query {
  const flags = fields.number("Flags", uint32Max);
  return {
    kind: "query",
    time,
    id: fields.number("ID", uint32Max),
    asker: addressOf({ host: fields.bytes("Addr"), port: fields.number("Port") }),
    filters: fields.list("Filters").map((filter) => readFilter(asBytes(filter))),
    wantsReceipt: (flags & receiptFlag) !== 0,
    isForwarded: (flags & noForwardFlag) === 0,
    timeoutMs: Math.min(limits.callTimeoutMsMax, Math.ceil(fields.number("Timeout") / nanosPerMs)),
    name: fields.text("Name"),
    payload: fields.bytes("Payload").slice(),
  };
}

function readFilter(bytes: Uint8Array): Filter {
  const value = new Unpacker(bytes, 1).value();
  if (bytes[0] === nodeFilter && Array.isArray(value)) {
    return { by: "name", names: value.map((name) => decodeText(asBytes(name as Packed))) };
  }
  if (bytes[0] !== tagFilter) throw new MalformedError("an unknown filter");
  const fields = asFields(value);
  return { by: "tag", tag: fields.text("Tag"), expression: fields.text("Expr") };
}

// ── state in a push/pull exchange ──

export function encodeState({ time, eventTime, queryTime, events }: SerfState): Uint8Array {
  return bodyOf(kinds.state, {
    EventLTime: eventTime,
    Events: events.map((event) => ({
      Events: [{ Name: event.name, Payload: event.payload }],
      LTime: event.time,
    })),
    LTime: time,
    LeftMembers: [],
    QueryLTime: queryTime,
    StatusLTimes: {},
  });
}

/** Throws {@link MalformedError}. */
export function decodeState(bytes: Uint8Array): SerfState {
  if (bytes[0] !== kinds.state) throw new MalformedError("the state of a program other than serf");
  const fields = new Unpacker(bytes, 1).fields();
  // The list covers the last 512 times. Those without events are nil.
  const instants = fields.list("Events").filter((instant) => instant !== undefined);
  return {
    time: fields.number("LTime"),
    eventTime: fields.number("EventLTime"),
    queryTime: fields.number("QueryLTime"),
    events: instants.map(asFields).flatMap((instant) => {
      const time = instant.number("LTime");
      return instant.list("Events").map((event) => readEvent(asFields(event), time));
    }),
  };
}

/** The time of the member's last join or leave in a peer's state; 0 if there is none. Throws {@link MalformedError}. */
export function intentTimeIn(state: Uint8Array, member: AgentId): number {
  return new Unpacker(state, 1).fields().fields("StatusLTimes").number(member);
}

// ── tags ──

export type Tags = Readonly<Record<string, string>>;

export function encodeTags(tags: Tags): Uint8Array {
  return bodyOf(tagsMark, tags);
}

/** Empty if the metadata holds no tags. */
export function decodeTags(bytes: Uint8Array): Tags {
  if (bytes[0] !== tagsMark) return {};
  const tags = unlessMalformed(() => {
    const fields = new Unpacker(bytes, 1).fields();
    return Object.fromEntries(fields.names.map((name) => [name, fields.text(name)]));
  });
  return tags ?? {};
}

/** The address of a member, for an agent that asks because two members use its name. */
export function encodeMember(name: string, address: Address): Uint8Array {
  const { host, port } = endpointOf(address);
  return bodyOf(kinds.conflictAnswer, { Addr: host, Name: name, Port: port });
}

// ── key management ──

/** The key that a query is about. Throws {@link MalformedError}. */
export function readKeyRequest(payload: Uint8Array): Uint8Array {
  if (payload[0] !== kinds.keyRequest) throw new MalformedError("a key request without a key");
  return new Unpacker(payload, 1).fields().bytes("Key").slice();
}

/** `problem`: empty on success. `keys`: in base 64; the first one encrypts. */
export function encodeKeyAnswer(problem: string, keys: readonly string[] = []): Uint8Array {
  return bodyOf(kinds.keyAnswer, {
    Keys: keys,
    Message: problem,
    PrimaryKey: keys[0] ?? "",
    Result: problem === "",
  });
}
