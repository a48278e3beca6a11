/** Who may do what in a group, and who did what. */
import * as v from "valibot";

import { unlessEnded } from "../faces/call.ts";
import { History } from "../faces/history.ts";
import { callOf, eventsOf } from "./news.ts";
import { waiting } from "./query.ts";
import { route, type Route } from "./route.ts";
import { next } from "./shapes.ts";

const prefixes = v.optional(
  v.pipe(v.array(v.string()), v.description("The role holds only for keys and names that begin so.")),
);
const wanted = v.strictObject({ role: v.picklist(["read", "write", "admin"]), prefixes });
const grant = v.object({
  name: v.string(),
  role: v.picklist(["none", "read", "write", "admin"]),
  prefixes,
  tokenHash: v.optional(v.string()),
  browsers: v.optional(v.number()),
});
const changed = v.object({ before: v.nullable(grant) });

const logged = v.object({
  index: v.number(),
  timeMs: v.number(),
  proposer: v.pipe(v.string(), v.description("The name that the client gave.")),
  via: v.picklist(["agent", "local", "certificate", "token", "unknown"]),
  proven: v.optional(v.pipe(v.string(), v.description("The name of its certificate or token."))),
  state: v.string(),
  command: v.string(),
  names: v.array(v.string()),
  role: v.optional(v.pipe(v.string(), v.description("Of a grant. `none` is a revocation."))),
  applied: v.pipe(v.boolean(), v.description("False: it was refused, or a repeat.")),
});

export const accessRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/access",
    does: "Lists the roles that the group has decided on.",
    answer: v.object({ grants: v.array(grant) }),
    run: async (request) => ({ grants: await request.group().log.access.list(callOf(request)) }),
  }),
  route({
    method: "GET",
    path: "/v1/me",
    does: "Says which role the client has, and which name it has proven.",
    answer: v.object({ name: v.optional(v.string()), role: grant.entries.role, prefixes }),
    run: async (request) => request.group().log.access.me(callOf(request)),
  }),
  route({
    method: "PUT",
    path: "/v1/access/{name}",
    does: "Sets the role of a name's certificate or token.",
    body: wanted,
    answer: changed,
    run: async (request) => {
      const { path, body, group } = request;
      const options = { ...callOf(request), prefixes: body.prefixes };
      return { before: (await group().log.access.grant(path.name, body.role, options)) ?? null };
    },
  }),
  route({
    method: "POST",
    path: "/v1/access/{name}/token",
    does: "Makes a token for a name, in place of an earlier one.",
    body: wanted,
    answer: v.object({ token: v.pipe(v.string(), v.description("Nobody can look it up later.")) }),
    run: async (request) => {
      const { path, body, group } = request;
      // A repeat makes another token, which replaces the one whose answer was lost.
      const options = { ...callOf(request), requestId: undefined, prefixes: body.prefixes };
      return { token: await group().log.access.newToken(path.name, body.role, options) };
    },
  }),
  route({
    method: "DELETE",
    path: "/v1/access/{name}",
    does: "Takes all rights from a name, and closes its connections.",
    answer: changed,
    run: async (request) => ({
      before: (await request.group().log.access.revoke(request.path.name, callOf(request))) ?? null,
    }),
  }),
  route({
    method: "GET",
    path: "/v1/log",
    does: "Reads who changed what, and when, or streams it.",
    query: waiting,
    answer: v.object({ commands: v.array(logged), next }),
    run: async ({ query: { from, wait }, group, within }) => {
      const call = { timeoutMs: Number.POSITIVE_INFINITY, signal: within(wait) };
      const page = await unlessEnded(new History(group().client).read(from, call));
      return page ?? { commands: [], next: from ?? 1 };
    },
    stream: ({ query: { from }, group, signal }) =>
      eventsOf(group().log.history({ from, follow: true, signal })),
  }),
];
