/** Leases: locks and semaphores. */
import * as v from "valibot";

import { notDone } from "../core/errors.ts";
import { type CheckedCall, ordinaryCall } from "../faces/options.ts";
import { leaseTopic, type AcquireAnswer, type LeaseHolder, type ReleaseAnswer } from "../state/index.ts";
import type { StayAnswer } from "../state/leases.ts";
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
import { tooManyLeases } from "../faces/leases/lease-face.ts";
import { callOf, eventsOf, fromNow, readWithNews } from "./news.ts";
import { HttpError } from "./problem.ts";
import { optional, reading, waiting, whole, withDefault } from "./query.ts";
import { route, type Request, type Route } from "./route.ts";
import { claim, index, next, token } from "./shapes.ts";

const lease = {
  name: v.string(),
  places: v.number(),
  holders: v.array(
    v.object({
      holder: v.string(),
      token,
      place: v.number(),
      sinceMs: v.number(),
      untilMs: v.number(),
      heardAtMs: v.optional(v.number()),
    }),
  ),
  waiting: v.number(),
  inLine: v.optional(v.array(v.string())),
};
const query = {
  ...claiming,
  places: withDefault(whole, "1", "The maximum number of concurrent holders."),
  token: optional(
    whole,
    "Only renew: 409 if the lease was lost. Without it, an expired lease is acquired again under a new token, though others may have held it in between.",
  ),
};
type LeaseRequest = Request<"/v1/leases/{name}", typeof query>;

interface LeaseBody {
  readonly name: string;
  readonly claim: string;
  readonly token: number;
  readonly place: number;
  readonly ttlMs: number;
}

type Renewal = Omit<LeaseBody, "place">;

function renewed(
  { group }: LeaseRequest,
  { name, claim: own, token: known, ttlMs }: Renewal,
  call: CheckedCall,
): Promise<(LeaseHolder & { readonly places: number }) | undefined> {
  const { leases, log } = group();
  return renewGrant(
    leases,
    { name, claim: own, ttlMs },
    known,
    async (read) => {
      const { holders, places } = await log.state.leases.get(name, read);
      return holders.map((holder) => ({ ...holder, places }));
    },
    call,
  );
}

/** Whether the token is this claim's, and not that of another holder of the semaphore. Only `acquire` tells a claim's token. */
async function isOwn(
  { group }: LeaseRequest,
  { token: known, ...own }: Renewal,
  places: number,
  call: CheckedCall,
): Promise<boolean> {
  if (places === 1) return true;
  // If the claim was released in the meantime, what this acquires ends at once.
  const argument = { ...own, places, ttlMs: 1, waitMs: 0 };
  const { answer } = await group().leases.commandWithClaim<AcquireAnswer>("acquire", argument, call);
  return answer.kind === "held" && answer.token === known;
}

async function renew(request: LeaseRequest, own: Renewal): Promise<LeaseBody> {
  const call = checkedCall(request);
  const held = await renewed(request, own, call);
  if (held !== undefined && (await isOwn(request, own, held.places, call)))
    return { ...own, place: held.place };
  const hint = "Stop the work that needs it: another client may have held it since.";
  throw notDone("LEASE_LOST", `The lease ${own.name} is not held under this claim and token.`, hint);
}

async function acquire(request: LeaseRequest): Promise<LeaseBody> {
  const { path, query: asked, group } = request;
  const table = group().leases;
  const name = table.named(path.name);
  const own = newClaim(asked.claim);
  const ttlMs = asked.ttl;
  if (asked.token !== undefined) return renew(request, { name, claim: own, token: asked.token, ttlMs });
  const waitMs = asked.wait === undefined ? 0 : waiterTtlMs;
  const argument = { name, claim: own, ttlMs, places: asked.places, waitMs };
  const away = { name, claims: [own], waitMs, away: true };
  const asking = askInLine<AcquireAnswer>(request, table, leaseTopic(name, own), {
    argument,
    dueMsOf: (told) => (told.kind === "waiting" ? told.remainingMs : undefined),
    markAway: async () =>
      (await table.command<StayAnswer>("stay", away, ordinaryCall)).answer.gone.length === 0,
  });
  const answer = await releaseOnFailure(table, asked.claim, { name, claim: own }, asking);
  if (answer.kind === "held") return { name, claim: own, token: answer.token, place: answer.place, ttlMs };
  const { kind, ...found } = answer;
  if (kind === "busy" || kind === "waiting") {
    const { holder: who, remainingMs } = answer;
    const hint = kind === "busy" ? "Ask again with ?wait=20s to stand in line." : keepPlaceHint(own);
    const until = `for ${Math.ceil(remainingMs / 1000)} s unless it is renewed`;
    throw new HttpError("CONFLICT", `${who} holds ${name}, ${until}.`, hint, { claim: own, ...found });
  }
  if (kind === "otherPlaces")
    throw new HttpError(
      "CONFLICT",
      `The lease ${name} has another number of places.`,
      "Give the same ?places=.",
      found,
    );
  throw tooManyLeases();
}

export const leaseRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/leases",
    does: "Lists the leases that have holders or waiters.",
    query: { ...reading, ...waiting },
    answer: v.object({ leases: v.array(v.object(lease)), next }),
    run: async (request) => {
      const { leases } = request.group().log.state;
      return readWithNews(
        request,
        (from) => request.group().leases.news("", from),
        async (call) => ({ leases: await leases.list(call) }),
      );
    },
  }),
  route({
    method: "GET",
    path: "/v1/leases/{name}",
    does: "Returns a lease's holders and its number of waiters, or streams changes of holders. A stream shows an expiry only with the next command: to wait for the lease, PUT with ?wait.",
    query: { ...reading, ...waiting },
    answer: v.object({ ...lease, next }),
    run: async (request) => {
      const { leases } = request.group().log.state;
      const { name } = request.path;
      return readWithNews(
        request,
        (from) => leases.watch(name, from),
        async (call) => leases.get(name, call),
      );
    },
    event: v.object({
      index,
      kind: v.picklist(["held", "ended"]),
      holder: v.string(),
      token,
      place: v.number(),
    }),
    stream: (request) =>
      fromNow(request, (from) => eventsOf(request.group().log.state.leases.watch(request.path.name, from))),
  }),
  route({
    method: "PUT",
    path: "/v1/leases/{name}",
    does: "Acquires a lease. Repeat with the same claim and ?token to renew it. A stream renews it until the client disconnects.",
    ignoresKey: true,
    query,
    answer: v.object({ name: v.string(), claim, token, place: v.number(), ttlMs: v.number() }),
    run: acquire,
    stream: (request) =>
      keep(
        () => acquire(request),
        request.signal,
        (held, call) => renewed(request, held, call),
      ),
  }),
  route({
    method: "DELETE",
    path: "/v1/leases/{name}",
    does: "Releases a lease, or stops waiting for it.",
    query: { claim },
    answer: v.object({ name: v.string(), released: v.boolean() }),
    run: async (request) => {
      const table = request.group().leases;
      const name = table.named(request.path.name);
      const argument = { name, claim: request.query.claim };
      const call = checkedCall(request);
      const { answer } = await table.commandWithClaim<ReleaseAnswer>("release", argument, call);
      return { name, released: answer.kind === "released" };
    },
  }),
  route({
    method: "POST",
    path: "/v1/leases/{name}/evict",
    does: "Evicts the holder with this fencing token. Use it when the holder is known to be gone.",
    body: v.strictObject({ token }),
    answer: v.object({ name: v.string(), evicted: v.boolean() }),
    run: async (request) => {
      const { path, body, group } = request;
      const { leases } = group().log.state;
      return { name: path.name, evicted: await leases.evict(path.name, body.token, callOf(request)) };
    },
  }),
];
