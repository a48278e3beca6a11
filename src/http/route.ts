/**
 * One row of the table of routes: what a request looks like, what it does, and what it answers. From the table come the checks, the types of the
 * functions, and `/v1/openapi.json`.
 */
import type { GenericSchema, InferOutput } from "valibot";

import type { AgentRuntime } from "../agent/agent.ts";
import type { CallerGroup, SharedValues } from "./callers.ts";

type PathParts<Path> = Path extends `${string}{${infer Name}}${infer Rest}` ? Name | PathParts<Rest> : never;
type Fields = Readonly<Record<string, GenericSchema>>;

/** A request that has passed all checks. */
export interface Request<Path = string, Query = unknown, Body = unknown> {
  readonly path: { readonly [Name in PathParts<Path>]: string };
  readonly query: {
    readonly [Name in keyof Query]: Query[Name] extends GenericSchema ? InferOutput<Query[Name]> : never;
  };
  readonly body: Body extends GenericSchema ? InferOutput<Body> : undefined;
  readonly agent: AgentRuntime;
  /** The group that the query names, as the client uses it. Throws `NOT_FOUND`. */
  readonly group: () => CallerGroup;
  /** The same in another name. */
  readonly groupAs: (name: string) => CallerGroup;
  /** The same with all rights. The route must check what its client may see and do. */
  readonly groupOfAgent: () => CallerGroup;
  /** What agents share by gossip under the name that the query has as its group. Throws `NOT_FOUND`. */
  readonly shared: () => SharedValues;
  readonly timeoutMs: number | undefined;
  /** From `Idempotency-Key`: a command is applied once, whichever agent gets it. */
  readonly requestId: string | undefined;
  /** Aborts when the client has gone. One for all requests of a connection, except for streams: a signal costs more than a write. */
  readonly signal: AbortSignal;
  /** A signal that also aborts after so long, and once the request is answered. */
  readonly within: (ms: number) => AbortSignal;
}

/** A server-sent event. A client that comes back sends the `id` of the last one that it got. */
export interface Event {
  readonly id?: string | undefined;
  readonly data: unknown;
}

interface RouteOf<Path, Query, Body> {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** Like `/v1/map/{key}`. A name at the end also takes slashes. */
  readonly path: Path;
  /** A sentence for the reference. */
  readonly does: string;
  readonly query?: Query;
  readonly body?: Body;
  /** Tests compare what `run` answers with it. */
  readonly answer: GenericSchema;
  /** The role that it needs, if it uses what belongs to no group. Groups check their own requests. */
  readonly needs?: "read" | "write";
  readonly isSocketOnly?: true;
  /** The media type of an answer that is a text. Default: JSON. */
  readonly type?: string;
  run(request: Request<Path, Query, Body>): Promise<object | string>;
  /** Answers clients that accept `text/event-stream`, until they leave. */
  stream?(request: Request<Path, Query, Body>): AsyncIterable<Event>;
}

export type Route = RouteOf<string, Fields | undefined, GenericSchema | undefined>;

/** Has the compiler check that a route's function fits what is asked. */
export function route<
  const Path extends string,
  Query extends Fields = Readonly<Record<never, never>>,
  Body extends GenericSchema | undefined = undefined,
>(definition: RouteOf<Path, Query, Body>): Route {
  return definition;
}
