/** What programs ask an agent of its fleet, over a client's connection or within the process. As JSON: it is small, rare, and read by people too. */
import { isRecord } from "../core/arguments.ts";
import { MalformedError } from "../core/errors.ts";
import { decodeJson, type Json } from "../core/json.ts";
import { limits } from "../core/limits.ts";
import { encodeText } from "../core/text.ts";
import type { Layout } from "../log/layout.ts";
import { fits, type SeenBy, type Status, type ValueChange } from "../gossip/index.ts";

/** What is in a request beside a value. */
const requestRestBytesMax = 8192;

/** How far a caller has seen the changes that an agent reports. Each agent counts them itself, and starts again in each of its lives. */
export interface Mark {
  /** That life of that agent. */
  readonly of: string;
  readonly revision: number;
}

export type FleetRequest =
  /** Who is there, and how this agent is. Answered as soon as the members have changed since then; by default at once. */
  | { readonly kind: "fleet"; readonly since?: Mark | undefined }
  /** Answered once so many have seen it. */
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
  /** Answered once this agent has what was written then. */
  | { readonly kind: "await"; readonly version: string };

export interface FleetMember {
  readonly id: string;
  readonly address: string;
  readonly status: Status;
  /** Since it is no longer simply alive. */
  readonly forMs?: number;
}

export interface FleetReport {
  readonly self: string;
  /** Counts the changes of members that this agent has seen. */
  readonly revision: number;
  /** All that it knows, itself included, by name. */
  readonly members: readonly FleetMember[];
  /** 0: it is well; up to 7: it hears answers late, and mistrusts its own judgement. */
  readonly healthScore: number;
  readonly suspects: number;
  /** Pieces of news that it still tells, and since when the oldest of them. */
  readonly rumours: number;
  readonly rumourAgeMs: number;
  /** How long ago it last met an agent with the same values. */
  readonly convergenceLagMs: number;
  readonly keys: number;
  /** False: its port was taken, and everything goes over streams. */
  readonly datagrams: boolean;
}

export interface SharedChange {
  readonly key: string;
  /** Absent: there is none any more. */
  readonly value?: Json;
}

export type FleetAnswer =
  | { readonly kind: "fleet"; readonly report: FleetReport; readonly through: Mark }
  /** `version` names this write: a caller can wait until an agent has it. */
  | { readonly kind: "changed"; readonly version: string }
  | { readonly kind: "value"; readonly value?: Json }
  | { readonly kind: "changes"; readonly changes: readonly SharedChange[]; readonly through: Mark }
  | { readonly kind: "there" }
  /** The agent's ledger holds no more. Nothing was changed. */
  | { readonly kind: "full" }
  /** The version is none, or the key can't be changed so. */
  | { readonly kind: "refused"; readonly why: string }
  /** What there is to tell is longer than an answer can be. */
  | { readonly kind: "tooLarge"; readonly byteLength: number }
  /** Too much was asked at a time. Nothing was changed. */
  | { readonly kind: "busy" }
  /** The client's role does not allow it. */
  | { readonly kind: "denied"; readonly why: string }
  /** The agent does not gossip. */
  | { readonly kind: "noFleet" }
  /** The outcome is unknown: the connection to the agent broke. */
  | { readonly kind: "lost" }
  | { readonly kind: "closed" };

/** Every client may see who is there. */
export function roleFor({ kind }: FleetRequest): "none" | "read" | "write" {
  if (kind === "fleet") return "none";
  return kind === "change" ? "write" : "read";
}

/** All that is in them was checked to be plain where it came in. */
function encode(message: FleetRequest | FleetAnswer): Uint8Array {
  return encodeText(JSON.stringify(message));
}

/** Whether it is longer than all that one agent may share. */
export function isTooLong(request: FleetRequest): boolean {
  return encode(request).length > limits.ledgerBytesMax + requestRestBytesMax;
}

export const fleetRequest: Layout<FleetRequest> = {
  write: (request, head) => head.raw(encode(request)),
  read(head) {
    const value = decodeJson(head.rest());
    if (!isRecord(value) || !isRequest(value))
      throw new MalformedError("a question about the fleet that there is not");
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
