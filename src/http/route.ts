/**
 * One row of the route table: a request's shape, its handler, and its response. Validation, the handlers' types and
 * `/v1/openapi.json` all derive from the table.
 */
import type { GenericSchema, InferOutput } from "valibot";

import type { StockKind } from "../platform/stock-machines.ts";
import type { AgentRuntime } from "../agent/agent.ts";
import type { CallerGroup, SharedKindName, SharedValues } from "./callers.ts";

type PathParts<Path> = Path extends `${string}{${infer Name}}${infer Rest}` ? Name | PathParts<Rest> : never;
type FieldSchemas = Readonly<Record<string, GenericSchema>>;

/** A request that has passed all checks. */
export interface Request<Path = string, Query = unknown, Body = unknown> {
  readonly path: { readonly [Name in PathParts<Path>]: string };
  readonly query: {
    readonly [Name in keyof Query]: Query[Name] extends GenericSchema ? InferOutput<Query[Name]> : never;
  };
  readonly body: Body extends GenericSchema ? InferOutput<Body> : undefined;
  readonly agent: AgentRuntime;
  /** The group that the query names, with the client's name and rights. Throws `NOT_FOUND`. */
  readonly group: () => CallerGroup;
  /** The same group, with the client acting under this name. */
  readonly groupAs: (name: string) => CallerGroup;
  /** The same group, with all rights. The route must check what its client may see and do. */
  readonly groupOfAgent: () => CallerGroup;
  /** The gossiped values of the group that the query names. Throws `NOT_FOUND` and `BAD_OPTION`. */
  readonly shared: (kind: SharedKindName, state: string | undefined) => SharedValues;
  readonly timeoutMs: number | undefined;
  /** From `Idempotency-Key`: a command is applied once, whichever agent gets it. */
  readonly requestId: string | undefined;
  /**
   * Aborts when the client disconnects. Except for streams, a connection's requests share one: a signal costs more than a
   * write.
   */
  readonly signal: AbortSignal;
  /** A signal that also aborts after `ms`, or once the request is answered. */
  readonly within: (ms: number) => AbortSignal;
  /** For the watch behind a stream. */
  readonly onProgress?: (from: number) => void;
}

/** The part of a request that becomes the options of a call. */
export type CallRequest = Pick<Request, "timeoutMs" | "requestId" | "signal">;

/** A server-sent event. A client that reconnects sends the `id` of the last one that it got. */
export interface Event {
  /** `reset`: the client drops what earlier events told it. */
  readonly event?: "reset";
  /** A number is an index of the log. */
  readonly id?: number | string | undefined;
  /** Without it, the client only notes the id. */
  readonly data?: unknown;
}

interface RouteOf<Path, Query, Body> {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** Like `/v1/map/{key}`. A parameter at the end may contain slashes. */
  readonly path: Path;
  /** A sentence for the reference. */
  readonly does: string;
  readonly query?: Query;
  readonly body?: Body;
  /** Tests validate the result of `run` against this schema. */
  readonly answer: GenericSchema;
  /** What an error has as `found`, by its status. */
  readonly found?: Readonly<Record<number, GenericSchema>>;
  /** The role required by a route that belongs to no group. Groups check their own requests. */
  readonly needs?: "read" | "write";
  /** The group must have a state of this name and kind. */
  readonly state?: StockKind;
  readonly isSocketOnly?: true;
  /**
   * It takes no `Idempotency-Key`. Either no command of the log could remember the key, or two clients with the same key
   * would both hold a lock or run an action.
   */
  readonly ignoresKey?: true;
  /** The media type of a text response. Default: JSON. */
  readonly type?: string;
  run(request: Request<Path, Query, Body>): Promise<object | string>;
  /** The `data` of the stream's events. Default: like `answer`. */
  readonly event?: GenericSchema;
  /** Serves clients that accept `text/event-stream`, until they disconnect. */
  stream?(request: Request<Path, Query, Body>): AsyncIterable<Event>;
}

export type Route = RouteOf<string, FieldSchemas | undefined, GenericSchema | undefined>;

/** Lets the compiler check a route's handler against its path, query and body. */
export function route<
  const Path extends string,
  Query extends FieldSchemas = Readonly<Record<never, never>>,
  Body extends GenericSchema | undefined = undefined,
>(definition: RouteOf<Path, Query, Body>): Route {
  return definition;
}
