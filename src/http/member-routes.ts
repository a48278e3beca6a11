/** Membership and leadership of a group. */
import * as v from "valibot";

import { callOf } from "./news.ts";
import { optional } from "./query.ts";
import { route, type Route } from "./route.ts";

const roles = v.record(v.string(), v.picklist(["voter", "learner", "removed"]));

export const memberRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/members",
    does: "Lists the members of a group, as this agent knows them.",
    answer: v.object({
      members: v.array(v.object({ id: v.string(), role: v.picklist(["voter", "learner"]) })),
      leader: v.nullable(v.string()),
    }),
    run: async ({ group }) => {
      const { members, learners, leader = null } = group().log.status();
      const those = (ids: readonly string[], role: string): object[] => ids.map((id) => ({ id, role }));
      return { members: [...those(members, "voter"), ...those(learners, "learner")], leader };
    },
  }),
  route({
    method: "POST",
    path: "/v1/members",
    does: "Adds and removes members of a group, all in one step. An agent may remove itself; to repeat that request, ask one that stays.",
    ignoresKey: true,
    body: v.strictObject({
      members: v.pipe(roles, v.description('New roles by agent, like { "d": "voter", "a": "removed" }.')),
      addresses: v.optional(
        v.pipe(v.record(v.string(), v.string()), v.description("Where new members listen, as host:port.")),
      ),
      ifMembers: v.optional(
        v.pipe(
          v.array(v.string()),
          v.description("Refuse the change if one of these has left, or is leaving."),
        ),
      ),
    }),
    answer: v.object({ members: roles }),
    run: async (request) => {
      const { timeoutMs, signal, body, group } = request;
      const { members, ...options } = body;
      await group().log.changeMembers(members, { ...options, timeoutMs, signal });
      return { members };
    },
  }),
  route({
    method: "POST",
    path: "/v1/transfer",
    does: "Transfers leadership to another voter, without waiting for an election timeout.",
    ignoresKey: true,
    query: {
      to: optional(
        v.string(),
        "The new leader. Default: the voter with the most up-to-date log; with pbft, the next in turn.",
      ),
    },
    answer: v.object({ leader: v.string() }),
    run: async (request) => ({
      leader: await request.group().log.transferLeadership(request.query.to, callOf(request)),
    }),
  }),
];
