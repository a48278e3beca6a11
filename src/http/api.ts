/** Answers one request: finds its route, checks it, runs it, and writes what came out. */
import { isUtf8 } from "node:buffer";
import { STATUS_CODES, type IncomingMessage, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import * as v from "valibot";

import type { AgentRuntime } from "../agent/agent.ts";
import { badOption } from "../core/arguments.ts";
import { notDone } from "../core/errors.ts";
import { parseJson } from "../core/json-text.ts";
import { limits } from "../core/limits.ts";
import type { Callers } from "./callers.ts";
import { sendEvents } from "./event-stream.ts";
import { HttpError, problemOf } from "./problem.ts";
import { common } from "./query.ts";
import type { Request } from "./route.ts";
import { routes } from "./routes.ts";
import { deniedError } from "../net/gateway.ts";
import { type ClientId, proofOf } from "../state/access.ts";

const table = routes.map((route) => ({
  route,
  parts: route.path.split("/"),
  query: v.strictObject({ ...common, ...route.query }),
}));

/** Never rejects. */
export async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  agent: AgentRuntime,
  callers: Callers,
  client: ClientId,
): Promise<void> {
  const left = new AbortController();
  response.once("close", () => left.abort());
  const { signal } = left;
  try {
    const { method = "GET", headers } = request;
    // Not by `URL`: it would take the key a/../b for b.
    const [, pathname = "", search] = /^(?:https?:\/\/[^/]*)?([^?]*)(.*)/.exec(request.url ?? "/") ?? [];
    const { route, query: schema, path } = find(method === "HEAD" ? "GET" : method, pathname);
    const asked = single(new URLSearchParams(search));
    // Browsers send it when they connect again.
    const lastEvent = headers["last-event-id"];
    if (route.stream !== undefined && typeof lastEvent === "string") asked["from"] = lastEvent;
    const { group, as, timeout, ...query } = checked("The query", schema, asked);
    const proposer = nameOf(as, proofOf(client)?.name);
    const denied = route.needs && agent.doorkeeper.objectionToAgentUse(client, route.needs);
    if (denied !== undefined) throw deniedError(denied);
    const requestId = headers["idempotency-key"] as string | undefined;
    const body = route.body && checkedBody(route.body, await readJson(request));
    const call = {
      path,
      query,
      body,
      agent,
      timeoutMs: timeout,
      requestId,
      signal,
      group: () => callers.group(group, client, proposer),
      shared: () => callers.shared(group),
    } as unknown as Request;
    if (route.stream !== undefined && headers.accept?.includes("text/event-stream") === true) {
      await sendEvents(response, route.stream(call), signal);
    } else send(response, 200, route.type ?? "application/json", await route.run(call));
  } catch (error) {
    if (!signal.aborted) refuse(response, error);
  }
}

/** In whose name the client acts. A certificate or token proves one name, and no other. */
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
  pathname: string,
): (typeof table)[number] & { readonly path: Record<string, string> } {
  const given = pathname.split("/").map(decoded);
  const others: string[] = [];
  for (const row of table) {
    const path = match(row.parts, given);
    if (path === undefined) continue;
    if (row.route.method === method) return { ...row, path };
    others.push(row.route.method);
  }
  if (others.length > 0)
    throw new HttpError("BAD_METHOD", `${pathname} takes no ${method}.`, `Use ${others.join(" or ")}.`);
  throw new HttpError("NOT_FOUND", `There is no ${pathname}.`, "/v1/openapi.json describes all paths.");
}

/** The named parts of a path. A name at the end takes all that is left. */
function match(parts: readonly string[], given: readonly string[]): Record<string, string> | undefined {
  const path: Record<string, string> = {};
  for (const [at, part] of parts.entries()) {
    const isLast = at === parts.length - 1;
    const isNamed = part.startsWith("{");
    const value = isLast && isNamed ? given.slice(at).join("/") : given[at];
    if (isNamed ? !value : part !== value) return undefined;
    if (isNamed) path[part.slice(1, -1)] = value as string;
    else if (isLast && given.length > parts.length) return undefined;
  }
  return path;
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new HttpError("BAD_REQUEST", `${part} in the path is no text.`, "Encode it as UTF-8, like %C3%A4.");
  }
}

/** Refuses a name that is there twice: the client means one of them, and we can't know which. */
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
 * The body as it was sent, with its defaults. Valibot's own copy lacks keys like `constructor`: a transaction would
 * neither compare nor write them. The handles check what stands under such keys.
 */
function checkedBody(schema: v.GenericSchema, body: unknown): unknown {
  const copy = checked("The body", schema, body);
  return copy === body || Array.isArray(body) ? body : { ...(copy as object), ...(body as object) };
}

async function readJson(request: IncomingMessage): Promise<unknown> {
  // A web page of another origin can send a form or a text without asking the browser, but no JSON.
  if (!/^application\/json\b/i.test(request.headers["content-type"] ?? "")) {
    const hint = "Send Content-Type: application/json. With curl, --json does that.";
    throw new HttpError("BAD_TYPE", "The body is not said to be JSON.", hint);
  }
  const pieces: Buffer[] = [];
  let length = 0;
  // To destroy the request would close the connection before the client hears why.
  for await (const piece of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    length += piece.length;
    if (length > limits.batchBytesMax)
      throw notDone(
        "TOO_LARGE",
        `The body has more than ${limits.batchBytesMax} bytes.`,
        "Store large data elsewhere, and its name here.",
      );
    pieces.push(piece);
  }
  const bytes = Buffer.concat(pieces);
  if (!isUtf8(bytes)) throw new HttpError("BAD_REQUEST", "The body is not UTF-8.", "Encode it as UTF-8.");
  try {
    // Files that were saved on Windows may begin with a byte order mark.
    return parseJson(bytes.toString().replace(/^\uFEFF/, ""));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new HttpError(
      "BAD_REQUEST",
      `The body is not JSON: ${error.message}.`,
      'A text needs quotes: "v42".',
    );
  }
}

export function refuse(response: ServerResponse, error: unknown): void {
  const problem = problemOf(error);
  if (problem.retryAfterMs !== undefined)
    response.setHeader("retry-after", Math.ceil(problem.retryAfterMs / 1000));
  if (problem.status === 401) response.setHeader("www-authenticate", "Bearer");
  // Most clients read no answer before they have sent their whole body. What is left of it is read and forgotten.
  response.req.resume();
  send(response, problem.status, "application/problem+json", problem);
}

/** For bytes that are no request. */
export function refuseUnreadable(error: Error, socket: Duplex): void {
  const hint = "Send HTTP/1.1, with headers of at most 16 KiB.";
  const isLate = (error as NodeJS.ErrnoException).code === "ERR_HTTP_REQUEST_TIMEOUT";
  const problem = problemOf(new HttpError(isLate ? "TOO_SLOW" : "BAD_REQUEST", `${error.message}.`, hint));
  const body = `${JSON.stringify(problem)}\n`;
  const head = [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}`,
    "Connection: close",
    "Content-Type: application/problem+json",
    `Content-Length: ${Buffer.byteLength(body)}`,
  ];
  if (socket.writable) socket.end(`${head.join("\r\n")}\r\n\r\n${body}`, () => socket.destroy());
  else socket.destroy();
}

function send(response: ServerResponse, status: number, type: string, value: unknown): void {
  const body = Buffer.from(typeof value === "string" ? value : `${JSON.stringify(value)}\n`);
  response.writeHead(status, {
    "content-type": type,
    "content-length": body.length,
    "cache-control": "no-store",
  });
  // A client that reads nothing for so long is cut off.
  response.setTimeout(limits.clientUnreadMsMax);
  response.end(body);
}
