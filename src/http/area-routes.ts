/** Areas: who works on what. */
import * as v from "valibot";

import { checkAreas, crowdedError, deadlockError, describeBlock } from "../faces/leases/area-face.ts";
import { ordinaryCall } from "../faces/options.ts";
import { type AreaAnswer, areaTopic } from "../state/areas.ts";
import type { ReleaseAnswer } from "../state/index.ts";
import {
  askInLine,
  checkedCall,
  claiming,
  keep,
  keepPlaceHint,
  newClaim,
  waiterTtlMs,
  releaseOnFailure,
  renewGrant,
} from "./claims.ts";
import { callOf, eventsOf, fromNow, readWithNews } from "./news.ts";
import { HttpError } from "./problem.ts";
import { optional, reading, waiting } from "./query.ts";
import { route, type Request, type Route } from "./route.ts";
import { claim, index, integer, next, token } from "./shapes.ts";

const areas = v.pipe(
  v.array(v.string()),
  v.description("Paths or other names, like src/auth or db:migrations."),
);
const wanted = v.strictObject({ areas, intent: v.optional(v.string()), shared: v.optional(v.boolean()) });
const holder = v.object({
  holder: v.string(),
  areas,
  intent: v.optional(v.string()),
  shared: v.boolean(),
  token: v.pipe(integer, v.description("The fencing token; 0 while waiting.")),
  sinceMs: v.number(),
  heardMs: v.number(),
  remainingMs: v.number(),
});

interface AreasBody {
  readonly areas: readonly string[];
  readonly claim: string;
  readonly token: number;
  readonly ttlMs: number;
}

async function acquire(request: Request<"", typeof claiming, typeof wanted>): Promise<AreasBody> {
  const { query, body, group } = request;
  const table = group().areas;
  const own = { areas: checkAreas(body.areas), claim: newClaim(query.claim), ttlMs: query.ttl };
  const { intent = "", shared = false } = body;
  const nameless = !("as" in query) || query.as === undefined;
  const argument = { ...own, intent, shared, nameless, waitMs: query.wait === undefined ? 0 : waiterTtlMs };
  const asking = askInLine<AreaAnswer>(request, table, areaTopic(own.claim), {
    argument,
    dueMsOf: (told) =>
      told.kind === "waiting" ? Math.min(...told.inTheWay.map((one) => one.remainingMs)) : undefined,
    markAway: async () => (await table.command<boolean>("away", { claim: own.claim }, ordinaryCall)).answer,
  });
  const answer = await releaseOnFailure(table, query.claim, { claim: own.claim }, asking);
  if (answer.kind === "held") return { ...own, token: answer.token };
  if (answer.kind === "crowded") throw crowdedError();
  if (answer.kind === "deadlock") throw deadlockError(answer.circle);
  const { kind, ...found } = answer;
  const hint =
    kind === "busy"
      ? "Work on something else, or ask again with ?wait=20s to stand in line."
      : keepPlaceHint(own.claim);
  throw new HttpError("CONFLICT", describeBlock(found), hint, { claim: own.claim, ...found });
}

export const areaRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/areas",
    does: "Lists the holders and waiters of areas, or streams changes of holders. A stream shows an expiry only once any client acquires, renews or releases areas.",
    query: { ...reading, ...waiting, area: optional(v.string(), "Only areas that overlap this one.") },
    answer: v.object({ holders: v.array(holder), next }),
    run: async (request) => {
      const { areas: face } = request.group().log.state;
      const { area } = request.query;
      return readWithNews(
        request,
        (from) => face.watch(area, from),
        async (call) => ({ holders: await face.list(area, call) }),
      );
    },
    event: v.object({ index, ...holder.entries, ended: v.optional(v.literal(true)) }),
    stream: (request) =>
      fromNow(request, (from) => eventsOf(request.group().log.state.areas.watch(request.query.area, from))),
  }),
  route({
    method: "PUT",
    path: "/v1/areas",
    does: "Acquires all of these areas or none. Repeat with the same claim, and the areas in the same order, to renew; a new token means that they were lost in between. A stream renews them until the client disconnects. Areas under one ?as= never conflict. Without it, each claim counts as another client, even with an access token.",
    ignoresKey: true,
    query: claiming,
    body: wanted,
    answer: v.object({ areas, claim, token, ttlMs: v.number() }),
    run: acquire,
    stream: (request) =>
      keep(
        () => acquire(request),
        request.signal,
        ({ claim: own, token: known, ttlMs }, call) => {
          const table = request.group().areas;
          return renewGrant(
            table,
            { claim: own, ttlMs },
            known,
            (read) => table.ask("withToken", { token: known }, read),
            call,
          );
        },
      ),
  }),
  route({
    method: "DELETE",
    path: "/v1/areas",
    does: "Releases the areas of a claim, or stops waiting for them.",
    query: { claim },
    answer: v.object({ released: v.boolean() }),
    run: async (request) => {
      const argument = { claim: request.query.claim };
      const { answer } = await request
        .group()
        .areas.commandWithClaim<ReleaseAnswer>("release", argument, checkedCall(request));
      return { released: answer.kind === "released" };
    },
  }),
  route({
    method: "POST",
    path: "/v1/areas/evict",
    does: "Evicts the holder with this fencing token. Use it when the holder is known to be gone.",
    body: v.strictObject({ token }),
    answer: v.object({ evicted: v.boolean() }),
    run: async (request) => ({
      evicted: await request.group().log.state.areas.evict(request.body.token, callOf(request)),
    }),
  }),
];
