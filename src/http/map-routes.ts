/** The replicated map. */
import * as v from "valibot";

import type { MapChange } from "../faces/map-face.ts";
import type { Json } from "../core/json.ts";
import { limits } from "../core/limits.ts";
import { callOf, fromNow, readWithNews } from "./news.ts";
import { HttpError } from "./problem.ts";
import { optional, reading, waiting, whole, withDefault } from "./query.ts";
import { route, type Event, type Route } from "./route.ts";
import { index, integer, json, next } from "./shapes.ts";

const version = v.pipe(integer, v.description("The log index of the key's last write."));
const entry = { key: v.string(), value: json, version };
const keyChange = v.object({ index, key: v.string(), value: v.optional(json) });
const expected = optional(whole, "Only if the key has this version. 0 means that the key must not exist.");

async function* events(changes: AsyncIterable<MapChange<Json>>): AsyncIterable<Event> {
  for await (const { more, ...change } of changes) {
    // A client that disconnects in the middle of a transaction gets all of its changes again.
    yield { id: more === true ? change.index : change.index + 1, data: change };
  }
}

async function* changesOfKey(
  key: string,
  changes: AsyncIterable<MapChange<Json>>,
): AsyncIterable<MapChange<Json>> {
  for await (const { more: _, ...change } of changes) if (change.key === key) yield change;
}

function versionConflict(key: string, found: { readonly version: number } | undefined): HttpError {
  const has = found === undefined || found.version === 0 ? "does not exist" : `has version ${found.version}`;
  return new HttpError("CONFLICT", `The key ${key} ${has}.`, "Read it, and decide anew.", found);
}

export const mapRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/map",
    does: "Lists keys with their values, or streams changes.",
    query: {
      ...reading,
      ...waiting,
      prefix: withDefault(v.string(), "", "Only keys with this prefix."),
      after: optional(v.string(), "The last key of the previous page."),
      // The agent decodes a page in one step, and the largest can outlast an election timeout.
      limit: withDefault(
        whole,
        String(limits.tableRowsPerReplyMax),
        `The maximum number of keys to return, from 1 to ${limits.mapRangeEntriesMax}.`,
      ),
    },
    answer: v.object({ entries: v.array(v.object(entry)), more: v.boolean(), next }),
    run: async (request) => {
      const { prefix, after, limit } = request.query;
      const { map } = request.group().log.state;
      return readWithNews(
        request,
        (from) => map.watch(prefix, from),
        async (call) => map.range({ prefix, after, limit, ...call }),
      );
    },
    event: keyChange,
    stream: (request) =>
      fromNow(request, (from) => events(request.group().log.state.map.watch(request.query.prefix, from))),
  }),
  route({
    method: "GET",
    path: "/v1/map/{key}",
    does: "Reads a key, or streams its changes.",
    query: { ...reading, ...waiting },
    answer: v.object({ ...entry, next }),
    found: { 404: v.object({ next }) },
    run: async (request) => {
      const { key } = request.path;
      const { map } = request.group().log.state;
      const found = await readWithNews(
        request,
        (from) => changesOfKey(key, map.watch(key, from)),
        async (call) => ({ entry: await map.get(key, call) }),
      );
      if (found.entry !== undefined) return { key, ...found.entry, next: found.next };
      throw new HttpError("NOT_FOUND", `There is no key ${key}.`, "GET /v1/map lists the keys.", {
        next: found.next,
      });
    },
    event: keyChange,
    stream: (request) => {
      const { key } = request.path;
      return fromNow(request, (from) =>
        events(changesOfKey(key, request.group().log.state.map.watch(key, from))),
      );
    },
  }),
  route({
    method: "PUT",
    path: "/v1/map/{key}",
    does: "Writes a key. The body is the value.",
    query: { version: expected },
    body: json,
    answer: v.object({ key: v.string(), version }),
    run: async (request) => {
      const { path, query, body, group } = request;
      const { key } = path;
      const { map } = group().log.state;
      if (query.version === undefined) return { key, version: await map.put(key, body, callOf(request)) };
      const { kind, ...found } = await map.cas(key, query.version, body, callOf(request));
      if (kind === "swapped") return { key, version: found.version };
      throw versionConflict(key, found);
    },
  }),
  route({
    method: "DELETE",
    path: "/v1/map/{key}",
    does: "Deletes a key.",
    query: { version: expected },
    answer: v.object({ key: v.string(), deleted: v.boolean() }),
    run: async (request) => {
      const { path, query, group } = request;
      const { key } = path;
      const { map } = group().log.state;
      if (query.version === undefined) return { key, deleted: await map.delete(key, callOf(request)) };
      const answer = await map.transact(
        { compare: { [key]: query.version }, delete: [key] },
        callOf(request),
      );
      if (answer.kind === "done") return { key, deleted: query.version > 0 };
      throw versionConflict(key, answer.found[0]);
    },
  }),
  route({
    method: "POST",
    path: "/v1/map",
    does: "Writes and deletes keys atomically, if every key in `compare` has the given version.",
    body: v.strictObject({
      compare: v.optional(v.record(v.string(), integer)),
      put: v.optional(v.record(v.string(), json)),
      delete: v.optional(v.array(v.string())),
    }),
    answer: v.object({ version }),
    run: async (request) => {
      const answer = await request.group().log.state.map.transact(request.body, callOf(request));
      if (answer.kind === "done") return { version: answer.version };
      throw new HttpError(
        "CONFLICT",
        "A compared key has another version.",
        "Read those keys, and decide anew.",
        answer.found,
      );
    },
  }),
];
