/** Handles one request: finds its route, validates it, runs it, and writes the response. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { setImmediate as nextPoll, setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";

import type { AgentRuntime } from "../agent/agent.ts";
import { badOption } from "../core/arguments.ts";
import { notDone } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { checkRequestId, ordinaryCall } from "../faces/options.ts";
import { compactedError } from "../faces/stream.ts";
import { clusterIdText, shortIdOf } from "../files/cluster-id.ts";
import { checkNoBody, parseBody, readBody } from "./body.ts";
import {
  type CallerGroup,
  type Callers,
  checkMember,
  PinnedGroups,
  checkState,
  type SharedKindName,
} from "./callers.ts";
import { ProgressSender, sendEvents } from "./event-stream.ts";
import { HttpError, problemOf } from "./problem.ts";
import { common } from "./query.ts";
import type { Event, Request, Route } from "./route.ts";
import { routes } from "./routes.ts";
import { longListIn, send, sendInParts } from "./send.ts";
import { deniedError } from "../net/gateway.ts";
import { type ClientId, clientIds, proofOf } from "../state/access.ts";
import { endsWithin } from "../platform/ends-within.ts";

/**
 * The pause between two tries of `checkResumed`. Short, because a new log soon grows past a foreign id, which then looks
 * valid.
 */
const checkAgainMs = 50;

const table = routes.map((route) => {
  const query = v.strictObject({ ...common, ...route.query });
  const names = route.path.match(/\w+(?=\})/g) ?? [];
  // Most requests have no query.
  return { route, pattern: patternOf(route.path), names, query, byDefault: v.safeParse(query, {}) };
});

/** The client that sent a request, and the agent and handles that serve it. */
export interface Caller {
  readonly agent: AgentRuntime;
  readonly callers: Callers;
  readonly client: ClientId;
  /** Aborts when the connection closes. */
  readonly gone: AbortSignal;
  /** The responses of all clients of this agent that wait to acquire something. */
  readonly waiters: Set<ServerResponse>;
}

/** Never rejects. */
export async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  { agent, callers, client, gone, waiters }: Caller,
): Promise<void> {
  const pinned = new PinnedGroups();
  let used: CallerGroup | undefined;
  try {
    const { method = "GET", headers } = request;
    // Not parsed with `URL`, which would normalize the key a/../b to b.
    const [, pathname = "", search = ""] = /^(?:https?:\/\/[^/]*)?([^?]*)(.*)/.exec(request.url ?? "/") ?? [];
    const { row, path } = find(method === "HEAD" ? "GET" : method, pathname, response);
    const { route } = row;
    const lastEvent = route.stream && headers["last-event-id"];
    const query = queryOf(row, search, lastEvent, agent);
    const { group, as, timeout, cluster } = query;
    const proposer = nameOf(as, proofOf(client)?.name);
    checkRole(route, agent, client);
    checkEntrance(route, request);
    checkCluster(cluster, agent);
    const body =
      route.method === "GET"
        ? undefined
        : checkedBody(route.body, await readBody(request, route.body === undefined));
    checkUnconditional(request);
    const canWait = mayWait(route, request, query);
    if (mayHaveLeft(route, request, canWait)) await nextPoll();
    if (canWait && !closeOnHalfClose(response)) return;
    if (waitsInLine(route, query)) addWaiter(waiters, response);
    const isStream = wantsStream(route, request);
    const signal = isStream ? untilAnswered(response, gone) : gone;
    const call = {
      path,
      query,
      body,
      agent,
      timeoutMs: timeout,
      requestId: keyOf(route, headers["idempotency-key"]),
      signal,
      within: (ms: number) => endsWithin(untilAnswered(response, gone), ms),
      group: () => {
        if (used !== undefined) return used;
        used = pinned.add(callers.group(group, client, proposer));
        if (route.state !== undefined) checkState(used.hub, route.state);
        return used;
      },
      groupAs: (name: string) =>
        pinned.add(callers.group(group, client, nameOf(name, proofOf(client)?.name))),
      groupOfAgent: () => pinned.add(callers.group(group, clientIds.agent, agent.id)),
      shared: (kind: SharedKindName, state?: string) => callers.shared(group, kind, state),
    } as unknown as Request;
    if (isStream) {
      const progress = new ProgressSender(response, shortIdOf(agent.cluster));
      const events = route.stream!(Object.assign(call, { onProgress: progress.reached }));
      const resumed = await checkedEvents(events, used, (query as { from?: unknown }).from, call);
      await sendEvents(response, resumed, signal, progress, () => used && checkMember(agent, used.hub));
    } else {
      const result = await route.run(call);
      const list = longListIn(result);
      if (list === undefined) send(response, 200, route.type ?? "application/json", result);
      else await sendInParts(response, result as object, list);
    }
  } catch (error) {
    if (!gone.aborted) refuse(response, error);
  } finally {
    waiters.delete(response);
    pinned.release();
  }
}

/**
 * An id beyond the log comes from another group, such as an earlier one at this address. The stream would skip all writes up to it.
 * Resolves to false if the agent can't tell where the log ends.
 */
async function checkResumed(
  group: CallerGroup | undefined,
  from: unknown,
  timeoutMs = ordinaryCall.timeoutMs,
): Promise<boolean> {
  if (group === undefined) return true;
  const { hub } = group;
  const isBeyond = (): boolean => Number(from) > hub.appliedIndex + 1;
  if (!isBeyond()) return true;
  if (!(await hub.catchesUp(timeoutMs))) return false;
  if (!isBeyond()) return true;
  throw badOption(
    `The stream would begin at ${Number(from)}, beyond this group's log, which ends at ${hub.appliedIndex}.`,
    "Read the state anew, and start a stream without Last-Event-ID or `from`.",
  );
}

/** A new cluster has no leader yet when the first clients reconnect. Their streams begin, but the events wait for the check. */
async function checkedEvents(
  events: AsyncIterable<Event>,
  group: CallerGroup | undefined,
  from: unknown,
  { timeoutMs, signal }: Request,
): Promise<AsyncIterable<Event>> {
  if (await checkResumed(group, from, timeoutMs)) return events;
  return (async function* () {
    while (!(await checkResumed(group, from))) await sleep(checkAgainMs, undefined, { signal });
    yield* events;
  })();
}

function keyOf({ method, ignoresKey }: Route, key: unknown): string | undefined {
  return key === undefined || ignoresKey || method === "GET"
    ? undefined
    : checkRequestId("Idempotency-Key", key);
}

/** If we ignored such a header, the request would overwrite what its sender meant to keep. */
function checkUnconditional({ method, headers }: IncomingMessage): void {
  if (
    method === "GET" ||
    method === "HEAD" ||
    (headers["if-match"] ?? headers["if-none-match"]) === undefined
  )
    return;
  throw badOption("If-Match and If-None-Match are not supported.", "For a key of the map, give ?version=.");
}

function checkRole({ needs }: Route, { clientGuard }: AgentRuntime, client: ClientId): void {
  const denied = needs && clientGuard.whyAgentUseDenied(client, needs);
  if (denied !== undefined) throw deniedError(denied);
}

function checkEntrance({ isSocketOnly }: Route, { socket }: IncomingMessage): void {
  // A closed connection has no address either.
  if (!isSocketOnly || (socket.remoteAddress === undefined && !socket.destroyed)) return;
  throw notDone(
    "DENIED",
    "This path is answered only on the Unix socket.",
    "Use curl --unix-socket DATA/agent.sock.",
  );
}

function checkCluster(wanted: string | undefined, { cluster }: AgentRuntime): void {
  if (wanted === undefined || wanted === clusterIdText(cluster)) return;
  throw notDone(
    "COMPACTED",
    `This agent belongs to another cluster than ${wanted}.`,
    "If it has replaced yours, it may lack rules, runs or votes. Check that before you repeat the call.",
  );
}

function wantsStream(route: Route, { headers }: IncomingMessage): boolean {
  return route.stream !== undefined && headers.accept?.includes("text/event-stream") === true;
}

/** Whether to check first that the client is still connected. Node sees its disconnect one poll after its request. */
function mayHaveLeft(route: Route, request: IncomingMessage, canWait: boolean): boolean {
  // While this agent stalled, the client may have left, and acquired and released its claim at another agent.
  if (acquires(route)) return true;
  // A new connection may have waited in the listen queue until its client gave up.
  return canWait && request.socket.bytesWritten === 0;
}

function waitsInLine(route: Route, query: Readonly<Record<string, unknown>>): boolean {
  return acquires(route) && Number(query["wait"]) > 0;
}

function addWaiter(waiters: Set<ServerResponse>, response: ServerResponse): void {
  if (waiters.size >= limits.httpWaitersMax)
    throw notDone(
      "OVERLOADED",
      `${waiters.size} requests wait here already.`,
      "Use another agent, or try again later.",
    );
  waiters.add(response);
}

function acquires({ query = {} }: Route): boolean {
  return "claim" in query && "wait" in query;
}

/** A stream, a long poll, a request that acquires or awaits something, or one with a timeout. All others end within seconds. */
function mayWait(route: Route, request: IncomingMessage, query: Readonly<Record<string, unknown>>): boolean {
  if (wantsStream(route, request) || query["timeout"] !== undefined) return true;
  const takes = route.query ?? {};
  return "from" in takes ? query["from"] !== undefined : "wait" in takes;
}

/** Closes the connection once the client has closed its side, because it may be dead. Returns false if it is closed already. */
function closeOnHalfClose(response: ServerResponse): boolean {
  const { socket } = response.req;
  const close = (): void => void socket.destroy();
  if (socket.readableEnded) close();
  socket.once("end", close);
  response.once("close", () => socket.off("end", close));
  return !socket.destroyed;
}

/** Aborts once the request is answered, or the client has gone. */
function untilAnswered(response: ServerResponse, gone: AbortSignal): AbortSignal {
  if (gone.aborted) return gone;
  const answered = new AbortController();
  response.once("close", () => answered.abort());
  return answered.signal;
}

type Row = (typeof table)[number];

/** `lastEvent`: the Last-Event-ID header, which browsers send when they reconnect to a stream. */
function queryOf(
  { query, byDefault }: Row,
  search: string,
  lastEvent: unknown,
  agent: AgentRuntime,
): v.InferOutput<Row["query"]> {
  if (search === "" && lastEvent === undefined && byDefault.success) return byDefault.output;
  const asked = single(new URLSearchParams(search));
  if (typeof lastEvent === "string") asked["from"] = lastEvent;
  const [, index, mark] = /^(\d+)-([\da-f]{8})$/.exec(asked["from"] ?? "") ?? [];
  if (index !== undefined) {
    // A new cluster at this address uses the same indexes for other writes.
    if (mark !== shortIdOf(agent.cluster)) throw compactedError(Number(index), 1);
    asked["from"] = index;
  }
  return checked("The query", query, asked);
}

/** The name that the client acts under. A client with a certificate or token may use only that name. */
function nameOf(as: string | undefined, proven: string | undefined): string {
  if (proven === undefined || as === undefined || as === proven) return as ?? proven ?? "http";
  throw notDone(
    "DENIED",
    `This client has proven the name ${proven}, not ${as}.`,
    "Leave out ?as=, or use the certificate or token of that name.",
  );
}

function find(
  method: string,
  given: string,
  response: ServerResponse,
): { readonly row: Row; readonly path: Record<string, string> } {
  // Clients may encode any character. We encode anew, so that the patterns find their words, and an encoded slash separates nothing.
  const isEncoded = given.includes("%");
  const pathname = isEncoded
    ? given.replaceAll(/[^/]+/g, (part) => encodeURIComponent(decoded(part)))
    : given;
  for (const row of table) {
    const found = row.route.method === method ? row.pattern.exec(pathname) : null;
    if (found === null) continue;
    const path: Record<string, string> = {};
    row.names.forEach((name, at) => (path[name] = isEncoded ? decoded(found[at + 1]!) : found[at + 1]!));
    return { row, path };
  }
  const matching = table.filter(({ pattern }) => pattern.test(pathname));
  const others = [...new Set(matching.map(({ route }) => route.method))];
  if (others.length === 0)
    throw new HttpError("NOT_FOUND", `There is no ${given}.`, "/v1/openapi.json describes all paths.");
  response.setHeader("allow", others.join(", "));
  throw new HttpError("BAD_METHOD", `${given} takes no ${method}.`, `Use ${others.join(" or ")}.`);
}

/** Has a group for each parameter. One at the end takes the rest of the path, slashes included. */
function patternOf(path: string): RegExp {
  const source = path
    .replaceAll(".", "[.]")
    .replace(/\{\w+\}$/, "(.+)")
    .replaceAll(/\{\w+\}/g, "([^/]+)");
  return new RegExp(`^${source}$`);
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new HttpError(
      "BAD_REQUEST",
      `${part} in the path is not valid text.`,
      "Encode it as UTF-8, like %C3%A4.",
    );
  }
}

/** Rejects a duplicate query parameter: we can't know which value the client means. */
function single(searchParams: URLSearchParams): Record<string, string> {
  const query: Record<string, string> = {};
  for (const [name, value] of searchParams) {
    if (Object.hasOwn(query, name)) throw badOption(`The query has ${name} twice.`, "Give it once.");
    query[name] = value;
  }
  return query;
}

function checked<Schema extends v.GenericSchema>(
  what: string,
  schema: Schema,
  value: unknown,
): v.InferOutput<Schema> {
  const result = v.safeParse(schema, value, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  const at = v.getDotPath(issue);
  const message = `${what} does not fit${at === null ? "" : ` at ${at}`}: ${issue.message}.`;
  throw new HttpError("BAD_REQUEST", message, "/v1/openapi.json describes it.");
}

/**
 * The body as sent, plus defaults. Valibot's copy drops keys like `constructor`, so a transaction would neither compare nor
 * write them. The handles validate the values under such keys.
 */
function checkedBody(schema: v.GenericSchema | undefined, bytes: Buffer): unknown {
  if (schema === undefined) return checkNoBody(bytes);
  const body = parseBody(bytes);
  const copy = checked("The body", schema, body);
  // Valibot takes `[]` for an empty object, which then needs its defaults, too.
  return copy === body || Array.isArray(copy) ? body : { ...(copy as object), ...(body as object) };
}

export function refuse(response: ServerResponse, error: unknown): void {
  const problem = problemOf(error);
  if (problem.retryAfterMs !== undefined)
    response.setHeader("retry-after", Math.ceil(problem.retryAfterMs / 1000));
  if (problem.status === 401) response.setHeader("www-authenticate", "Bearer");
  // Most clients send their whole body before they read the response, so drain the rest.
  response.req.resume();
  send(response, problem.status, "application/problem+json", problem);
}
