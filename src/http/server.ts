/**
 * An agent's HTTP server. It does not listen itself: the agent hands it the connections that start with HTTP.
 *
 * We measured no gain from smaller batches of requests, fewer headers, no keep-alive timer, or no `await` for a complete body.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";

import type { AgentRuntime } from "../agent/agent.ts";
import { limits } from "../core/limits.ts";
import { isLoopback } from "../platform/address.ts";
import { tooManyFiles } from "../platform/open-files.ts";
import type { Visitor } from "../net/tls/entrance.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { answer, refuse } from "./api.ts";
import { Callers } from "./callers.ts";
import { HttpError, problemOf } from "./problem.ts";
import { isSecure } from "../net/connection.ts";
import type { Cancel } from "../net/gateway.ts";
import { tokenBytes } from "../net/token.ts";
import { type ClientId, clientIds, deniedStart } from "../state/access.ts";
import { isForPage, sendPage } from "./page-files.ts";
import { turnAway } from "./turn-away.ts";

/** The limit on pipelined requests per connection. Hardly any client pipelines. */
const waitingMax = 8;
/** We answer this many more with an error. Node keeps each request in memory, so after that we disconnect. */
const refusedMax = 24;
/** A thousand requests in one turn can take longer than an election timeout. We count them, because most of their work follows in microtasks. */
const batchMax = 64;

const options = {
  maxHeaderSize: 16_384,
  headersTimeout: limits.handshakeMsMax,
  requestTimeout: 60_000,
  keepAliveTimeout: 60_000,
  connectionsCheckingInterval: 1000,
  // Node would reject a request without Host, and give no reason.
  requireHostHeader: false,
};

interface HttpConnection {
  readonly visitor: Visitor;
  /** Oldest first, as they are answered. */
  readonly waiting: ServerResponse[];
  readonly gone: AbortController;
  /** The last `Host` that was accepted on this connection. Its requests rarely differ in it. */
  host?: string;
  /** The clients seen on this connection (a proxy uses one for many), each with a function that stops watching its rights. */
  readonly clients: Map<ClientId, Cancel>;
}

/** Returns a function that accepts a connection. While there are no connections, the server keeps no timer. */
export function httpServer(agent: AgentRuntime): (socket: Socket, visitor: Visitor) => void {
  const shared = { agent, callers: new Callers(agent), waiters: new Set<ServerResponse>() };
  const connections = new Map<Socket, HttpConnection>();
  const inBatch = batching(agent);
  const serve = (request: IncomingMessage, response: ServerResponse, connection: HttpConnection): void => {
    const go = (client: ClientId | Error): void => {
      if (typeof client !== "string") return refuse(response, client);
      if (request.socket.destroyed) return;
      if (isForPage(request)) return void sendPage(request, response);
      watch(connection, client, request.socket, agent);
      void answer(request, response, { client, gone: connection.gone.signal, ...shared });
    };
    const client = foreignOrigin(request, connection) ?? identify(request, connection.visitor, agent);
    if (client instanceof Promise) void client.then(go);
    else go(client);
  };
  const server = createServer(options, (request, response) => {
    const connection = connections.get(request.socket);
    if (connection === undefined || connection.waiting.length >= waitingMax + refusedMax)
      return void request.socket.destroy();
    const { waiting } = connection;
    const before = waiting.at(-1);
    const isTooMany = waiting.push(response) > waitingMax;
    response.on("close", () => {
      if (waiting.includes(response)) waiting.splice(waiting.indexOf(response), 1);
    });
    if (before === undefined) return inBatch(() => serve(request, response, connection));
    // Pipelined requests take effect in their order (RFC 9112, section 9.3.2).
    before.once("close", () => {
      if (!request.socket.writable) return;
      // A large answer before it has set a timeout, which would end a long poll.
      request.socket.setTimeout(0);
      if (isTooMany) refuse(response, tooManyRequests());
      else serve(request, response, connection);
    });
  });
  // Answer a client that has sent its request and closed its side, as `nc -N` does.
  Object.assign(server, { httpAllowHalfOpen: true });
  server.on("clientError", (error, socket: Socket) =>
    refuseUnreadable(error, socket, connections.get(socket)),
  );
  server.on("checkExpectation", (request, response) => server.emit("request", request, response));
  const leave = (socket: Socket): void => {
    const connection = connections.get(socket);
    connection?.gone.abort();
    // Node emits `close` only on the first of several pipelined responses.
    for (const response of connection?.waiting.splice(0) ?? []) response.emit("close");
    for (const stop of connection?.clients.values() ?? []) stop();
    connections.delete(socket);
    if (connections.size === 0) server.close();
  };
  return (socket, visitor) => {
    if (socket.destroyed) return;
    const crowded = tooManyFiles(socket, "client");
    if (crowded !== undefined) return turnAway(socket, problemOf(crowded));
    if (connections.size >= limits.clientConnectionsMax) {
      server.closeIdleConnections();
      const open = [...connections.keys()].filter(({ destroyed }) => !destroyed);
      if (open.length >= limits.clientConnectionsMax) return turnAway(socket, problemOf(tooManyClients()));
    }
    // Node enforces request timeouts only after `listening`.
    if (connections.size === 0) server.emit("listening");
    connections.set(socket, { visitor, waiting: [], gone: new AbortController(), clients: new Map() });
    socket.once("close", () => leave(socket));
    socket.allowHalfOpen = true;
    server.emit("connection", socket);
  };
}

/**
 * We serve the requests of all connections together, after Node has parsed them. Most bodies are complete by then. The agent's turn
 * follows at once, and takes their commands as one batch.
 */
function batching(agent: AgentRuntime): (serve: () => void) => void {
  const waiting: (() => void)[] = [];
  const serveBatch = (): void => {
    if (waiting.length > batchMax) planBatch();
    for (const serve of waiting.splice(0, batchMax)) serve();
  };
  const planBatch = (): void => {
    setImmediate(serveBatch);
    agent.expectCalls();
  };
  return (serve) => {
    if (waiting.push(serve) === 1) planBatch();
  };
}

/** Responds to bytes that don't parse as HTTP, or that arrive too slowly. */
function refuseUnreadable(error: Error, socket: Socket, connection: HttpConnection | undefined): void {
  const hint = "Send HTTP/1.1, with a percent-encoded path and headers of at most 16 KiB.";
  const isLate = (error as NodeJS.ErrnoException).code === "ERR_HTTP_REQUEST_TIMEOUT";
  const problem = problemOf(new HttpError(isLate ? "TOO_SLOW" : "BAD_REQUEST", `${error.message}.`, hint));
  // The client takes this for the answer to its oldest request, which may be running.
  const mayHaveRun = connection?.waiting[0]?.req.complete === true;
  turnAway(socket, mayHaveRun ? { ...problem, outcome: "unknown" } : problem);
}

function tooManyRequests(): QuorateError {
  return notDone("OVERLOADED", `More than ${waitingMax} requests are pipelined.`, "Use more connections.");
}

function tooManyClients(): QuorateError {
  return notDone(
    "OVERLOADED",
    `${limits.clientConnectionsMax} clients are connected by HTTP already.`,
    "Use another agent, or try again later.",
  );
}

/** Who sends a request, or why it is refused. */
function identify(
  request: IncomingMessage,
  visitor: Visitor,
  { clientGuard }: AgentRuntime,
): ClientId | Error | Promise<ClientId | Error> {
  const { authorization } = request.headers;
  if (visitor.needsToken === true && isBeforeLogin(request)) return clientIds.stranger;
  const badToken = (message: string): HttpError =>
    new HttpError(
      "BAD_TOKEN",
      message,
      "Send Authorization: Bearer TOKEN, with a token from `quorate access token`.",
    );
  const token = authorization === undefined ? undefined : tokenBytes(authorization.replace(/^bearer /i, ""));
  if (authorization !== undefined && token === undefined) return badToken("Authorization has no token.");
  const worded = (client: ClientId | QuorateError): ClientId | Error => {
    if (typeof client === "string") return client;
    const { code, message, hint } = client;
    if (!message.startsWith(deniedStart))
      return notDone(code, `The agent refuses: ${message}.`, code === "DENIED" ? useHttps : hint);
    return token === undefined ? client : badToken(message);
  };
  const client = clientGuard.identify(visitor, { token });
  return client instanceof Promise ? client.then(worded) : worded(client);
}

/** Requests that a browser needs to sign in or out. Anybody who reaches the port may send them, so the body must be small. */
function isBeforeLogin(request: IncomingMessage): boolean {
  const { url = "", headers } = request;
  return (
    isForPage(request) ||
    (/^\/v1\/log(?:in|out)(?:\?|$)/.test(url) && Number(headers["content-length"]) <= 4096)
  );
}

const useHttps =
  "Use HTTPS, with a token or with a file that `quorate keys --client ann` makes: curl --cacert keys/ann.pem --cert keys/ann.pem https://…";

/** Closes the connection once this client loses a right. */
function watch(
  { clients, waiting }: HttpConnection,
  client: ClientId,
  socket: Socket,
  { clientGuard }: AgentRuntime,
): void {
  if (clients.has(client)) return;
  // No earlier client has a request in progress, so stop watching them.
  if (waiting.length === 1) {
    for (const stop of clients.values()) stop();
    clients.clear();
  }
  clients.set(
    client,
    clientGuard.watch(client, () => socket.destroy()),
  );
}

/**
 * Rejects cross-origin requests from a browser on this machine. `Origin` reveals the foreign page, and `Host` reveals a foreign
 * name that resolves to this machine (DNS rebinding).
 */
function foreignOrigin(
  { headers, socket }: IncomingMessage,
  connection: HttpConnection,
): QuorateError | undefined {
  const { host = "localhost", origin } = headers;
  if (host === connection.host && origin === undefined) return undefined;
  const name = host
    .toLowerCase()
    .replace(/:\d+$/, "")
    .replace(/^\[(.*)\]$/, "$1");
  // An agent with keys refuses plain HTTP for every host, and that is the reason to give.
  const hasKeys = isSecure(socket) || connection.visitor.objection !== undefined;
  const isExpected = hasKeys || socket.remoteAddress === undefined || isLoopback(name);
  const isSame = origin === undefined || (URL.canParse(origin) && new URL(origin).host === host);
  if (isExpected) connection.host = host;
  if (isExpected && isSame) return undefined;
  if (isSame)
    return notDone(
      "DENIED",
      `Requests for the host ${host} are not taken.`,
      "Without HTTPS, use localhost or a loopback address. A proxy must pass on its client's Host.",
    );
  return notDone(
    "DENIED",
    `Requests from ${origin} are not taken.`,
    "Programs may use the agent, and its own pages; pages of others may not.",
  );
}
