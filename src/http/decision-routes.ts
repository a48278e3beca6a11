/** Decided values: the entries of a group's log that are not state machine commands. */
import * as v from "valibot";

import { badOption } from "../core/arguments.ts";
import { unlessEnded } from "../faces/call.ts";
import { readEntries, type EntriesPage } from "../faces/decided-entries.ts";
import type { PbftLog } from "../faces/types.ts";
import { type CallerGroup, checkMember } from "./callers.ts";
import { callOf } from "./news.ts";
import { HttpError } from "./problem.ts";
import { optional, waiting, whole } from "./query.ts";
import { route, type Event, type Request, type Route } from "./route.ts";
import { index, json, next } from "./shapes.ts";

const id = v.pipe(v.string(), v.description("The request id: the Idempotency-Key, or a generated one."));
const entry = v.object({ index, value: json, proposer: v.string() });

/** The next values, starting at `from`. Without `from`: the oldest values still in the log, without waiting. */
async function read({
  query: { from, wait },
  agent,
  group,
  signal,
  within,
}: Request<"", typeof waiting>): Promise<EntriesPage> {
  const { client, hub } = group();
  const applied = hub.appliedIndex;
  const until = from === undefined ? signal : within(wait);
  let after: number | undefined = from;
  // The first entry has the index 1, so an empty log has nothing from 0 either.
  const hasMore = (): boolean => Math.max(after ?? 1, 1) <= applied;
  while (from !== undefined || hasMore()) {
    // `wait` limits only the wait for new entries.
    const call = { timeoutMs: Number.POSITIVE_INFINITY, signal: hasMore() ? signal : until };
    const page = await unlessEnded(readEntries(client, after, call));
    if (page === undefined) break;
    if (page.entries.length > 0) return page;
    after = page.next;
  }
  if (from !== undefined) checkMember(agent, hub);
  return { entries: [], next: after ?? 1 };
}

/** The values of one `appendEntries` share an index. A client that disconnects among them gets them all again. */
async function* events({ client }: CallerGroup, request: Request<"", typeof waiting>): AsyncIterable<Event> {
  const forEver = { timeoutMs: Number.POSITIVE_INFINITY, signal: request.signal };
  for (let { from } = request.query; ;) {
    const page = await unlessEnded(readEntries(client, from, forEver));
    if (page === undefined) return;
    for (const [at, data] of page.entries.entries()) {
      const hasMore = page.entries[at + 1]?.index === data.index;
      yield { id: hasMore ? data.index : data.index + 1, data };
    }
    from = page.next;
    request.onProgress?.(from);
  }
}

export const decisionRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/v1/decisions",
    does: "Proposes the body as a value, and waits until it is decided.",
    body: json,
    answer: v.object({ id, value: json }),
    run: async (request) => {
      const decision = request.group().log.submit(request.body, callOf(request));
      return { id: decision.id, value: await decision.result() };
    },
  }),
  route({
    method: "GET",
    path: "/v1/decisions",
    does: "Reads or streams decided values in log order.",
    query: waiting,
    answer: v.object({
      entries: v.array(entry),
      next,
    }),
    run: read,
    stream: (request) => events(request.group(), request),
    event: entry,
  }),
  route({
    method: "GET",
    path: "/v1/decisions/{id}",
    does: "Returns the value decided under a request id.",
    answer: v.object({ id, value: json }),
    run: async (request) => {
      const { path, group } = request;
      const value = await group().log.learnDecision(path.id, callOf(request));
      if (value !== undefined) return { id: path.id, value };
      const hint =
        "It may be under way, or so old that it is forgotten. To be sure, propose it again with that id.";
      throw new HttpError("NOT_FOUND", `Nothing is known to be decided under ${path.id}.`, hint);
    },
  }),
  route({
    method: "GET",
    path: "/v1/certificates",
    does: "Returns the certificate of a decision, signed by the members of a pbft group.",
    query: {
      id: optional(v.string(), "The request id of the decision."),
      index: optional(whole, "Instead of `id`: its log index, such as the version of a key."),
    },
    answer: v.object({
      certificate: v.pipe(v.string(), v.description("In base64: the file that `quorate cert verify` takes.")),
    }),
    run: async (request) => {
      const { id: byId, index: byIndex } = request.query;
      const log = request.group().log as unknown as Partial<PbftLog>;
      if (log.certificateOf === undefined)
        throw badOption(
          "This group has no certificates.",
          "Only the members of a pbft group sign decisions.",
        );
      const decision = byId ?? byIndex;
      if (decision === undefined || (byId !== undefined && byIndex !== undefined))
        throw badOption("The query does not say which decision.", "Give either ?id= or ?index=.");
      const bytes = await log.certificateOf(decision, callOf(request));
      return { certificate: Buffer.from(bytes).toString("base64") };
    },
  }),
];
