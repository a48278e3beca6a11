/** Requests about the fleet, over a client's connection or in process. JSON, since they are small, rare, and read by people. */
import { isRecord } from "../core/arguments.ts";
import { MalformedError } from "../core/errors.ts";
import { decodeJson, type Json } from "../core/json.ts";
import { limits } from "../core/limits.ts";
import { encodeText } from "../core/text.ts";
import type { Layout } from "../log/layout.ts";
import type { SeenBy, Status, ValueChange } from "../gossip/index.ts";
import { fits } from "../gossip/operations.ts";

/** Room for the parts of a request other than the value. */
const requestRestBytesMax = 8192;

/** A cursor into the changes that an agent reports. Each agent numbers them itself, and starts over when it restarts. */
export interface Mark {
  /** Identifies the agent and its current run. */
  readonly of: string;
  readonly revision: number;
}

export type FleetRequest =
  /** The members, and this agent's health. With `since`, answered once the members have changed; without, at once. */
  | { readonly kind: "fleet"; readonly since?: Mark | undefined }
  /** Answered once the members that `seenBy` asks for have the write. */
  | {
      readonly kind: "change";
      readonly key: string;
      readonly change: ValueChange;
      readonly seenBy: SeenBy | "self";
    }
  | { readonly kind: "read"; readonly key: string }
  /**
   * Answered once a key with this prefix has changed since then. Without `since`, at once, with all keys. With another agent's mark,
   * deleted keys are included.
   */
  | { readonly kind: "watch"; readonly prefix: string; readonly since?: Mark | undefined }
  /** Answered once this agent has the write with that version. */
  | { readonly kind: "await"; readonly version: string };

export interface FleetMember {
  readonly id: string;
  readonly address: string;
  readonly status: Status;
  /** How long it has had a status other than `alive`. */
  readonly forMs?: number;
}

export interface FleetReport {
  readonly self: string;
  /** Counts the changes of members that this agent has seen. */
  readonly revision: number;
  /** All that it knows, itself included, by name. */
  readonly members: readonly FleetMember[];
  /** 0 is healthy. Rises to 7 while answers arrive late, which lengthens its probe timeouts. */
  readonly healthScore: number;
  readonly suspects: number;
  /** How many rumours it still spreads, and the age of the oldest. */
  readonly rumours: number;
  readonly rumourAgeMs: number;
  /** How long ago it last met an agent with the same values. */
  readonly convergenceLagMs: number;
  readonly keys: number;
  /** False: all gossip uses TCP, because of keys, a forwarded address, `datagrams: false`, or a UDP port that is taken. */
  readonly datagrams: boolean;
}

export interface SharedChange {
  readonly key: string;
  /** Absent: the key has no value any more. */
  readonly value?: Json;
}

export type FleetAnswer =
  | { readonly kind: "fleet"; readonly report: FleetReport; readonly through: Mark }
  /** `version` names this write: a caller can wait until an agent has it. */
  | { readonly kind: "changed"; readonly version: string }
  | { readonly kind: "value"; readonly value?: Json }
  | { readonly kind: "changes"; readonly changes: readonly SharedChange[]; readonly through: Mark }
  | { readonly kind: "there" }
  /** The agent's ledger is full. Nothing was changed. */
  | { readonly kind: "full" }
  /** The version or the key is invalid, or the value is nested too deeply or holds too much. */
  | { readonly kind: "refused"; readonly why: string }
  /** The answer exceeds `limits.replyBytesMax`. */
  | { readonly kind: "tooLarge"; readonly byteLength: number }
  /** Too many requests at once. Nothing was changed. */
  | { readonly kind: "busy" }
  /** The client's role does not allow it. */
  | { readonly kind: "denied"; readonly why: string }
  /** The agent does not gossip. */
  | { readonly kind: "noFleet" }
  /** Not sent: the agent's version would ignore a part of the request. */
  | { readonly kind: "tooOld" }
  /** The outcome is unknown: the connection to the agent broke. */
  | { readonly kind: "lost" }
  | { readonly kind: "closed" };

/** Every client may see who is there. */
export function roleFor({ kind }: FleetRequest): "none" | "read" | "write" {
  if (kind === "fleet") return "none";
  return kind === "change" ? "write" : "read";
}

/** Their values were checked to be plain JSON when they came in. */
function encode(message: FleetRequest | FleetAnswer): Uint8Array {
  return encodeText(JSON.stringify(message));
}

/** Whether the request is larger than a whole ledger may be. */
export function isTooLong(request: FleetRequest): boolean {
  return encode(request).length > limits.ledgerBytesMax + requestRestBytesMax;
}

export const fleetRequest: Layout<FleetRequest> = {
  write: (request, head) => head.raw(encode(request)),
  read(head) {
    const value = decodeJson(head.rest());
    if (!isRecord(value) || !isRequest(value))
      throw new MalformedError("an unknown or invalid fleet request");
    return value as unknown as FleetRequest;
  },
};

/** Always short enough for a frame. */
export const fleetAnswer: Layout<FleetAnswer> = {
  write(answer, head) {
    const bytes = encode(answer);
    const isSent = bytes.length <= limits.replyBytesMax;
    head.raw(isSent ? bytes : encode({ kind: "tooLarge", byteLength: bytes.length }));
  },
  read: (head) => decodeJson(head.rest()) as unknown as FleetAnswer,
};

function isRequest(value: Readonly<Record<string, unknown>>): boolean {
  const { kind, key, change, seenBy, prefix, since, version } = value;
  switch (kind) {
    case "fleet":
      return since === undefined || isMark(since);
    case "read":
      return typeof key === "string";
    case "change":
      return typeof key === "string" && isSeenBy(seenBy) && isChange(change) && fits(key, change);
    case "watch":
      return typeof prefix === "string" && (since === undefined || isMark(since));
    case "await":
      return typeof version === "string";
    default:
      return false;
  }
}

function isMark(since: unknown): boolean {
  return isRecord(since) && typeof since["of"] === "string" && Number.isSafeInteger(since["revision"]);
}

function isSeenBy(value: unknown): boolean {
  return value === "self" || value === "majority" || value === "all";
}

function isChange(change: unknown): change is ValueChange {
  if (!isRecord(change)) return false;
  switch (change["kind"]) {
    case "delete":
      return true;
    case "set":
      if (change["ttlMs"] !== undefined && !Number.isFinite(change["ttlMs"])) return false;
      return change["value"] !== undefined;
    case "insert":
    case "remove":
    case "replace":
    case "merge":
      return change["value"] !== undefined;
    case "raise":
      return Number.isFinite(change["to"]);
    case "add":
      return Number.isFinite(change["amount"]);
    default:
      return false;
  }
}
