/** Enforces a group's roles where its state can't: on sessions, and on requests that never enter the log. */
import { assert } from "../core/assert.ts";
import type { Refusal } from "../core/boundary.ts";
import { encodeCommand, entryKind, entrySequence, entrySession } from "../core/entry.ts";
import { encodeText } from "../core/text.ts";
import { type Questions, requests } from "../net/requests.ts";
import {
  type Access,
  type ClientId,
  clientIds,
  deniedStart,
  defaultRights,
  whyDenied,
} from "../state/access.ts";
import { localClients } from "../state/grants.ts";
import { encodeAnswer } from "../state/index.ts";

/** Requests about a group, except for its status, which every client may see. */
export type GuardedRequest = Exclude<keyof Questions, "status" | "fleet">;

/** Why the client may not make this request, judged by the state applied at this agent. */
export function whyRequestDenied(
  access: Access | undefined,
  client: ClientId,
  kind: GuardedRequest,
  question: Questions[GuardedRequest],
): string | undefined {
  if (client === clientIds.agent) return undefined;
  // The group is not up yet. A long poll may outlast that, and `ClientGuard` ends it only if its client had a right to lose.
  if (access === undefined) return whyDenied(defaultRights(client), { role: "read", names: [] });
  if (kind === "query")
    return access.whyReadDenied(client, "question", (question as Questions["query"]).question);
  if (kind === "changes")
    return access.whyReadDenied(client, "filter", (question as Questions["changes"]).filter);
  const { needs } = requests[kind];
  assert(needs !== "varies", "a question whose need varies has a check of its own");
  // The log and backups hold everything, so a role that is limited to prefixes reads neither.
  return needs === "nothing" ? undefined : whyDenied(access.rightsOf(client), { role: needs });
}

/** The `openSession` command with the client's verified identity, which replaces whatever the client wrote there. */
export function openingFor(client: ClientId, command: Uint8Array): Uint8Array {
  const header = {
    kind: "openSession",
    session: entrySession(command, 0),
    sequence: 0,
    unsettled: 0,
  } as const;
  return encodeCommand(header, encodeText(client));
}

/**
 * The response to a client that uses another client's session, which would give it that client's rights and answers (S37).
 * Undefined if it may use the session. An admin may learn the outcome of another program's command.
 */
export function foreignSession(
  access: Access,
  client: ClientId,
  command: Uint8Array,
  applied: number,
): Uint8Array | Refusal | undefined {
  const number = entrySession(command, 0);
  const session = access.session(number);
  if (client === clientIds.agent || session?.client === client) return undefined;
  // A session newer than our applied index has an owner that we don't know yet.
  if (session === undefined) return number > applied ? { kind: "notReady", agents: [] } : undefined;
  const isRepeat = entryKind(command, 0) === "command" && entrySequence(command, 0) <= session.last;
  const mayUse = access.rightsOf(client).role === "admin" && (isRepeat || !access.hasGrants);
  return mayUse ? undefined : encodeAnswer("sessionExpired", applied);
}

/** Why the client gets no session: without a role it could not use one, and its sessions might evict those of others. */
export function whySessionDenied(access: Access | undefined, client: ClientId): string | undefined {
  const rights = access?.rightsOf(client);
  // Name no role that would do: we don't know yet which command follows.
  return rights?.role === "none"
    ? `${deniedStart}${rights.name ?? localClients} has the role none.`
    : undefined;
}

/** The key that routes an answer to its sender. Nonces are negated, so that they never collide with a session. */
export function routeOf(session: number, sequence: number): number {
  return sequence === 0 ? -session : session;
}

export function isOpening(command: Uint8Array): boolean {
  return entryKind(command, 0) === "openSession";
}

export function routeOfCommand(command: Uint8Array): number {
  return routeOf(entrySession(command, 0), entrySequence(command, 0));
}
