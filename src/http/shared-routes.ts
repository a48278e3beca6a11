/** Values that agents share by gossip. Each agent answers at once with what it knows. */
import * as v from "valibot";

import { unlessEnded } from "../faces/call.ts";
import type { SharedChange } from "../net/fleet-wire.ts";
import { HttpError } from "./problem.ts";
import { flag, optional, time, waiting, withDefault } from "./query.ts";
import { route, type Event, type Request, type Route } from "./route.ts";
import { json } from "./shapes.ts";

/** Each agent numbers changes on its own, so a mark also names the agent. */
const mark = v.pipe(
  v.string(),
  v.regex(/^\d{1,15}@./, "Give the `next` of an earlier answer"),
  v.transform((text) => {
    const at = text.indexOf("@");
    return { revision: Number(text.slice(0, at)), of: text.slice(at + 1) };
  }),
);
type Mark = v.InferOutput<typeof mark>;

const next = v.pipe(v.string(), v.description("Pass it as `from` to wait for changes after this response."));
const version = v.pipe(
  v.string(),
  v.description("Pass it as `after` to any agent, which then waits until it has this write."),
);

const group = withDefault(v.string(), "shared", "The group. Each group has its own shared values.");
const state = optional(
  v.pipe(v.string(), v.regex(/^[^/]+$/, "Give a name without a slash")),
  "A named state of the group, as in the library. Each kind but `shared` needs one.",
);
const kinds = ["shared", "counters", "highest", "sets", "versions"] as const;
const watching = {
  ...waiting,
  from: optional(mark, "Wait for a change since the response that had this `next`."),
  group,
  state,
  kind: withDefault(v.picklist(kinds), "shared", `The kind of the state: ${kinds.join(", ")}.`),
};
const keyChange = v.object({ key: v.string(), value: v.optional(json) });

/** The kind of state that each change is for. */
const changedKinds = {
  add: "counters",
  raise: "highest",
  insert: "sets",
  remove: "sets",
  replace: "versions",
} as const;

const changing = {
  group,
  state,
  seenBy: withDefault(
    v.picklist(["self", "majority", "all"]),
    "self",
    "Which agents must have the write before this one responds.",
  ),
};

type Watching = Pick<Request<"", typeof watching>, "query" | "shared" | "signal" | "within">;

interface Batch {
  /** The mark was that of another agent or run. We start again with all values, and can't name the keys that we never knew. */
  readonly isReset: boolean;
  readonly changes: readonly SharedChange[];
  readonly through: Mark;
}

/** The changes since `from`. Without `from`, all values come first. */
async function* changes(
  { query, shared, signal }: Watching,
  prefix: string,
  from: Mark | undefined,
): AsyncIterable<Batch> {
  const { client, space } = shared(query.kind, query.state);
  for (let since = from; ;) {
    const call = { timeoutMs: Number.POSITIVE_INFINITY, signal };
    const answer = await unlessEnded(
      client.ask("changes", { kind: "watch", prefix: space + prefix, since }, call),
    );
    if (answer === undefined) return;
    const isReset = since !== undefined && since.of !== answer.through.of;
    since = answer.through;
    yield {
      isReset,
      changes: answer.changes.map(({ key, ...value }) => ({ key: key.slice(space.length), ...value })),
      through: since,
    };
  }
}

async function* events(
  request: Watching,
  prefix: string,
  isMeant: (key: string) => boolean,
): AsyncIterable<Event> {
  for await (const { isReset, changes: all, through } of changes(request, prefix, request.query.from)) {
    // The client must drop its old id too: that agent would not send the dropped values again.
    if (isReset) yield { event: "reset", id: textOf({ ...through, revision: 0 }), data: {} };
    const meant = all.filter(({ key }) => isMeant(key));
    // A client that disconnects in the middle of a batch gets the whole batch again.
    for (const [at, data] of meant.entries())
      yield { id: at === meant.length - 1 ? textOf(through) : undefined, data };
  }
}

/** Waits for a change if the query has `from`. Resolves to the mark at which to resume. */
async function newsOf(request: Watching, prefix: string, isMeant: (key: string) => boolean): Promise<string> {
  const { from, wait } = request.query;
  if (from !== undefined)
    for await (const { isReset, changes: all } of changes(
      { ...request, signal: request.within(wait) },
      prefix,
      from,
    ))
      if (isReset || all.some(({ key }) => isMeant(key))) break;
  // No key begins with this, so the answer comes at once, with the newest mark.
  for await (const { through } of changes(request, "\0", undefined)) return textOf(through);
  return "";
}

function textOf({ revision, of }: Mark): string {
  return `${revision}@${of}`;
}

export const sharedRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/shared",
    needs: "read",
    does: "Lists this agent's copy of the values shared by gossip, or streams them and their changes.",
    query: { ...watching, prefix: withDefault(v.string(), "", "Only keys with this prefix.") },
    answer: v.object({ entries: v.array(v.object({ key: v.string(), value: json })), next }),
    run: async (request) => {
      const { shared, signal, timeoutMs, query } = request;
      const { prefix } = query;
      const now = await newsOf(request, prefix, () => true);
      return {
        entries: await shared(query.kind, query.state).values.list({ prefix, signal, timeoutMs }),
        next: now,
      };
    },
    event: keyChange,
    stream: (request) => events(request, request.query.prefix, () => true),
  }),
  route({
    method: "GET",
    path: "/v1/shared/{key}",
    needs: "read",
    does: "Reads a shared value, or streams its changes.",
    query: {
      ...watching,
      after: optional(v.string(), "Wait until this agent has the write with this version."),
    },
    answer: v.object({ key: v.string(), value: json, next }),
    found: { 404: v.object({ next }) },
    run: async (request) => {
      const { path, query, shared, signal, timeoutMs } = request;
      const { key } = path;
      const now = await newsOf(request, key, (changed) => changed === key);
      const value = await shared(query.kind, query.state).values.read(key, {
        after: query.after,
        signal,
        timeoutMs,
      });
      if (value !== undefined) return { key, value, next: now };
      const hint =
        "Another agent may have it already, or it is of another ?kind. GET /v1/shared lists all that this one knows.";
      throw new HttpError("NOT_FOUND", `This agent knows no shared value ${key}.`, hint, { next: now });
    },
    event: keyChange,
    async *stream(request) {
      const { path, query, shared, signal, timeoutMs } = request;
      const { after } = query;
      if (after !== undefined)
        await shared(query.kind, query.state).values.read(path.key, { after, signal, timeoutMs });
      yield* events(request, path.key, (changed) => changed === path.key);
    },
  }),
  route({
    method: "PUT",
    path: "/v1/shared/{key}",
    needs: "write",
    does: "Writes a shared value. It spreads by gossip, and the last write wins. The body is the value.",
    ignoresKey: true,
    query: {
      ...changing,
      ttl: optional(time, "Time to live, counted from this write. Default: unlimited"),
      endsWithAgent: withDefault(
        flag,
        "false",
        "The value expires when this agent leaves, dies or restarts.",
      ),
    },
    body: json,
    answer: v.object({ key: v.string(), version }),
    run: async ({ path, query, body, shared, signal, timeoutMs }) => {
      const { seenBy, ttl: ttlMs, endsWithAgent } = query;
      const change = { kind: "set", value: body, ttlMs, endsWithAgent } as const;
      const { values } = shared("shared", query.state);
      return { key: path.key, version: await values.change(path.key, change, { seenBy, signal, timeoutMs }) };
    },
  }),
  route({
    method: "DELETE",
    path: "/v1/shared/{key}",
    needs: "write",
    does: "Deletes a value of the kind `shared`. Those of other kinds can't be deleted.",
    ignoresKey: true,
    query: changing,
    answer: v.object({ key: v.string(), version }),
    run: async ({ path, query, shared, signal, timeoutMs }) => {
      const call = { seenBy: query.seenBy, signal, timeoutMs };
      const { values } = shared("shared", query.state);
      return { key: path.key, version: await values.change(path.key, { kind: "delete" }, call) };
    },
  }),
  route({
    method: "POST",
    path: "/v1/shared/{key}",
    needs: "write",
    does: "Changes a value that merges. The body's `kind` is `add` for counters, `raise` for highest, `insert` or `remove` for sets, and `replace` for versions.",
    ignoresKey: true,
    query: changing,
    body: v.variant("kind", [
      v.strictObject({ kind: v.literal("add"), amount: v.number() }),
      v.strictObject({ kind: v.literal("raise"), to: v.number() }),
      v.strictObject({ kind: v.picklist(["insert", "remove", "replace"]), value: json }),
    ]),
    answer: v.object({ key: v.string(), version }),
    run: async ({ path, query, body, shared, signal, timeoutMs }) => {
      const call = { seenBy: query.seenBy, signal, timeoutMs };
      const { values } = shared(changedKinds[body.kind], query.state);
      return { key: path.key, version: await values.change(path.key, body, call) };
    },
  }),
];
