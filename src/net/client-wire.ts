/**
 * The messages between clients and agents, as frame heads. `docs/wire.md` has the layouts; the golden vectors in
 * `test/vectors` pin them.
 *
 * Requests carry a number that the client chooses, 1 to 2^32 − 1, not in use in this connection at that moment; the
 * answer brings it back. `propose` has none: its answers name session and sequence.
 */
import { isList, isRecord } from "../core/arguments.ts";
import type { Refusal } from "../core/boundary.ts";
import { ByteReader } from "../core/bytes.ts";
import { progressStates, type ProgressState } from "../core/decision.ts";
import { MalformedError } from "../core/errors.ts";
import { isAgentId } from "../core/ids.ts";
import { decodeJson } from "../core/json.ts";
import { encodeText } from "../core/text.ts";
import type { WireVersion } from "../core/wire-version.ts";
import { readRefusal } from "../log/fields.ts";
import { oneOf, type Layout } from "../log/layout.ts";
import type { AgentAddress } from "../files/cluster-file.ts";
import { clusterIdFrom } from "../files/cluster-id.ts";
import type { FrameWriter } from "./frame.ts";
import type { SyncReport } from "../files/sync-times.ts";
import type { GroupStatus, ProposeOptions } from "./gateway.ts";

// ── client to agent ──

const onlyAsLeaderFlag = 1;
const trackedFlag = 2;

/** The first byte of a `propose`. */
export function proposeFlags(options: ProposeOptions | undefined): number {
  return (
    (options?.onlyAsLeader === true ? onlyAsLeaderFlag : 0) | (options?.tracked === true ? trackedFlag : 0)
  );
}

export function readProposeFlags(flags: number): Required<ProposeOptions> {
  if (flags > (onlyAsLeaderFlag | trackedFlag)) throw new MalformedError("commands with unknown flags");
  return { onlyAsLeader: (flags & onlyAsLeaderFlag) !== 0, tracked: (flags & trackedFlag) !== 0 };
}

/** The head of a `cancel`. */
export function decodeRequest(head: Uint8Array): number {
  const reader = new ByteReader(head);
  const request = requestNumber(reader);
  reader.end();
  return request;
}

export function requestNumber(reader: ByteReader): number {
  const request = reader.uint32();
  if (request === 0) throw new MalformedError("a request has a number from 1");
  return request;
}

// ── agent to client ──

/** Refusals that differ only in how much is in flight go into one frame. */
export function isSameRefusal(a: Refusal | undefined, b: Refusal | undefined): boolean {
  if (a?.kind !== b?.kind) return false;
  if (a?.kind === "notLeader" && b?.kind === "notLeader") return a.leader === b.leader;
  return a?.kind === "busy" && b?.kind === "busy" ? a.because === b.because : true;
}

/** Calls `each` for every (session, sequence, answer envelope) of an `answers` frame. */
export function readAnswers(
  head: Uint8Array,
  each: (session: number, sequence: number, answer: Uint8Array) => void,
): void {
  const reader = new ByteReader(head);
  while (reader.remaining > 0) each(reader.uint53(), reader.uint53(), reader.bytes());
}

export function readRefusals(
  head: Uint8Array,
  version: WireVersion,
  each: (session: number, sequence: number, refusal: Refusal) => void,
): void {
  const reader = new ByteReader(head);
  const refusal = readRefusal(reader, version);
  while (reader.remaining > 0) each(reader.uint53(), reader.uint53(), refusal);
}

/** One command's part of a `progress` frame. */
export function writeProgress(
  writer: FrameWriter,
  session: number,
  sequence: number,
  state: ProgressState,
): void {
  writer.uint53(session).uint53(sequence).uint8(progressStates.indexOf(state));
}

export function readProgress(
  head: Uint8Array,
  each: (session: number, sequence: number, state: ProgressState) => void,
): void {
  const reader = new ByteReader(head);
  while (reader.remaining > 0) {
    const session = reader.uint53();
    const sequence = reader.uint53();
    const state = progressStates[reader.uint8()];
    if (state === undefined) throw new MalformedError("progress to an unknown state");
    each(session, sequence, state);
  }
}

// ── status ──

/** An agent's report on a group and on the agents that it knows. JSON, since it is rare and people read it too. */
export interface StatusReport {
  readonly agent: string;
  /** Absent where the frame names no group. */
  readonly status?: GroupStatus;
  /** The groups hosted there. Complete only if the frame names no group. */
  readonly groups: readonly string[];
  readonly agents: readonly AgentAddress[];
  /** Its highest wire version. Absent in version 1, which sends none of the fields below. */
  readonly wireVersionMax?: number;
  readonly links?: readonly LinkReport[];
  /** In hexadecimal digits. */
  readonly cluster?: string;
  /** The versions of this package, and of the Node that runs it. */
  readonly version?: string;
  readonly node?: string;
  /** The agent's wall clock as it says this, in milliseconds since 1970. */
  readonly wallMs?: number;
  /** Sync times of its journal; absent before the first sync. */
  readonly syncs?: SyncReport;
  /** How long the current journal sync has been running; absent up to `limits.syncMsMax`. */
  readonly diskHangsMs?: number;
  /** When the TLS keys that it uses end, in milliseconds since 1970; absent without keys. */
  readonly keysEndAtMs?: number;
  /** Groups that an error has ended. Absent if there are none, or if the report is about one group. */
  readonly failedGroups?: readonly string[];
  /** Its public key, in base64url. Absent if the report is about one group. */
  readonly key?: string;
  /** The ids of `agents` that a change of members has added, so not the founders. Absent if the report is about one group. */
  readonly added?: readonly string[];
}

/** The state of an agent's link to one peer. */
export interface LinkReport {
  readonly id: string;
  readonly up: boolean;
  /** The wire version; absent without a control connection. */
  readonly version?: number;
  /** The key that the peer must show. Absent if none is known, or if the report is about one group. */
  readonly key?: string;
}

/** The key that the reporting agent knows under this name, which may be its own. Undefined if it knows none, or reports no keys. */
export function keyKnownAs({ agent, key, links }: StatusReport, id: string): string | undefined {
  return agent === id ? key : links?.find((link) => link.id === id)?.key;
}

export const statusReport: Layout<StatusReport> = {
  write: (report, head) => head.raw(encodeText(JSON.stringify(report))),
  read(head) {
    const value = decodeJson(head.rest());
    if (!isRecord(value) || !isList(value["agents"]))
      throw new MalformedError("a status has no list of agents");
    if (!value["agents"].every(isAgent))
      throw new MalformedError("a status names an agent without an id or an address");
    const { cluster, key } = value;
    if (key !== undefined && !(typeof key === "string" && /^[\w-]{43}$/.test(key)))
      throw new MalformedError("a public key is 43 characters of base64url");
    if (cluster !== undefined) clusterIdFrom(typeof cluster === "string" ? cluster : "");
    return value as unknown as StatusReport;
  },
};

function isAgent(value: unknown): boolean {
  return isRecord(value) && isAgentId(value["id"]) && typeof value["address"] === "string";
}

/** Why a request failed. Request number 0 stands for commands. */
export const failures = ["unknownGroup", "overloaded", "closed"] as const;
/** One of `failures`, or `denied`: why the client's role forbids the request. Only groups with roles deny. */
export type RequestFailure = (typeof failures)[number] | { readonly denied: string };
const failureKind = oneOf("a failure", [...failures, "denied"] as const);
export const failureLayout: Layout<RequestFailure> = {
  write(failure, head, pieces) {
    failureKind.write(typeof failure === "string" ? failure : "denied", head, pieces);
    if (typeof failure !== "string") head.text(failure.denied);
  },
  read(head, pieces) {
    const kind = failureKind.read(head, pieces);
    return kind === "denied" ? { denied: head.text() } : kind;
  },
};
