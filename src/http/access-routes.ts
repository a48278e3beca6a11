/** A group's roles, and its audit log. */
import * as v from "valibot";

import { unlessEnded } from "../faces/call.ts";
import { History, type LoggedCommand } from "../faces/history.ts";
import { checkMember } from "./callers.ts";
import { callOf, eventsOf } from "./news.ts";
import { waiting } from "./query.ts";
import { route, type Route } from "./route.ts";
import { integer, next } from "./shapes.ts";

const prefixes = v.optional(
  v.pipe(
    v.array(v.string()),
    v.description(
      "Limits the role to keys and names with these prefixes. Leaving it out lifts an earlier limit.",
    ),
  ),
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
  index: integer,
  timeMs: v.number(),
  proposer: v.pipe(v.string(), v.description("The name that the client claimed.")),
  via: v.picklist(["agent", "local", "certificate", "token", "unknown"]),
  proven: v.optional(
    v.pipe(v.string(), v.description("The name proven by the client's certificate or token.")),
  ),
  state: v.string(),
  command: v.string(),
  names: v.array(v.string()),
  role: v.optional(
    v.pipe(v.string(), v.description("For a grant: the role granted. `none` is a revocation.")),
  ),
  applied: v.pipe(
    v.boolean(),
    v.description(
      "False if the command was denied, rejected, a duplicate, or turned down like a failed comparison. After a restart, an agent may remember only the denials.",
    ),
  ),
});

/** A page of the log ends with the read that reaches this many commands. */
const pageCommands = 1000;

export const accessRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/access",
    does: "Lists the roles granted in the group.",
    answer: v.object({ grants: v.array(grant) }),
    run: async (request) => ({ grants: await request.group().log.access.list(callOf(request)) }),
  }),
  route({
    method: "GET",
    path: "/v1/me",
    does: "Returns the client's role and authenticated name.",
    answer: v.object({ name: v.optional(v.string()), role: grant.entries.role, prefixes }),
    run: async (request) => request.group().log.access.me(callOf(request)),
  }),
  route({
    method: "PUT",
    path: "/v1/access/{name}",
    does: "Sets the role of the certificate or token with this name.",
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
    does: "Creates a token for this name. An earlier token, and certificates with this name, lose their rights.",
    ignoresKey: true,
    body: wanted,
    answer: v.object({ token: v.pipe(v.string(), v.description("Shown only once.")) }),
    run: async (request) => {
      const { path, body, group } = request;
      // A retry creates a new token, which replaces the one whose response was lost.
      const options = { ...callOf(request), prefixes: body.prefixes };
      return { token: await group().log.access.newToken(path.name, body.role, options) };
    },
  }),
  route({
    method: "DELETE",
    path: "/v1/access/{name}",
    does: "Revokes all rights of this name, and closes its connections.",
    answer: changed,
    run: async (request) => ({
      before: (await request.group().log.access.revoke(request.path.name, callOf(request))) ?? null,
    }),
  }),
  route({
    method: "GET",
    path: "/v1/log",
    does: "Reads or streams the audit log: who changed what, and when.",
    query: waiting,
    answer: v.object({ commands: v.array(logged), more: v.boolean(), next }),
    run: async ({ query: { from, wait }, agent, group, signal, within }) => {
      const { client, hub } = group();
      const { appliedIndex } = hub;
      const [history, until] = [new History(client), within(wait)];
      const commands: LoggedCommand[] = [];
      let at = from;
      const hasMore = (): boolean => Math.max(at ?? 1, 1) <= appliedIndex;
      while (hasMore() ? commands.length < pageCommands : from !== undefined && commands.length === 0) {
        const call = { timeoutMs: Number.POSITIVE_INFINITY, signal: hasMore() ? signal : until };
        const page = await unlessEnded(history.read(at, call));
        if (page === undefined) break;
        for (const command of page.commands) commands.push(command);
        at = page.next;
      }
      if (from !== undefined && commands.length === 0) checkMember(agent, hub);
      return { commands, more: hasMore(), next: at ?? 1 };
    },
    stream: ({ query: { from }, group, signal }) =>
      eventsOf(group().log.history({ from, follow: true, signal }), "one"),
    event: logged,
  }),
];
