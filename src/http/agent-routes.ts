/** The agent itself: liveness, readiness, metrics and status. */
import * as v from "valibot";

import { notDone } from "../core/errors.ts";
import { clusterIdText } from "../files/cluster-id.ts";
import { programVersion } from "../platform/program-version.ts";
import { forEachGroup, hasLeader, metricsOf } from "./metrics.ts";
import { checkMember } from "./callers.ts";
import { route, type Route } from "./route.ts";

/** An agent whose disk hangs knows its leader, but applies nothing. One slow sync should not take it out of service. */
const readySyncMsMax = 5000;

const group = v.looseObject({
  group: v.string(),
  role: v.string(),
  term: v.number(),
  leader: v.optional(v.string()),
  members: v.array(v.string()),
  committed: v.number(),
  applied: v.number(),
});

export const agentRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/healthz",
    does: "Liveness check: returns 200 while the agent runs.",
    answer: v.object({ agent: v.string(), version: v.string() }),
    run: async ({ agent }) => ({ agent: agent.id, version: programVersion }),
  }),
  route({
    method: "GET",
    path: "/readyz",
    does: "Readiness check: returns 200 if the agent is a member of each of its groups, answers for them, knows their leaders, and has replayed its log.",
    answer: v.object({ agent: v.string(), groups: v.array(v.string()) }),
    run: async ({ agent }) => {
      const failed = agent.failedGroups.join(", ");
      if (failed !== "")
        throw notDone(
          "NOT_READY",
          `An error has ended ${failed} on agent ${agent.id}.`,
          "Look at its log, and at what its program was told.",
        );
      if (agent.syncTimes.syncingMs(performance.now()) > readySyncMsMax)
        throw notDone("NOT_READY", `The disk of agent ${agent.id} hangs.`, "Ask another agent.");
      const waiting: string[] = [];
      await forEachGroup(agent.groups, (name) => {
        const hub = agent.hub(name);
        if (hub === undefined) return;
        checkMember(agent, hub);
        const status = hub.status("brief");
        if (!hasLeader(status)) waiting.push(name);
        else if (status!.applied < Math.min(status!.committed, hub.lastBefore))
          throw notDone(
            "NOT_READY",
            `Agent ${agent.id} still replays the log of ${name}.`,
            "Ask again soon.",
          );
      });
      if (waiting.length > 0)
        throw notDone(
          "NOT_READY",
          `No leader is known in ${waiting.join(", ")}.`,
          "`quorate doctor` says why.",
        );
      for (const { problem } of agent.hubs) if (problem !== undefined) throw problem;
      return { agent: agent.id, groups: [...agent.groups] };
    },
  }),
  route({
    method: "GET",
    path: "/metrics",
    does: "Returns Prometheus metrics of the agent and its groups.",
    needs: "read",
    type: "text/plain; version=0.0.4; charset=utf-8",
    answer: v.string(),
    run: async ({ agent }) => metricsOf(agent),
  }),
  route({
    method: "GET",
    path: "/v1/status",
    does: "Returns the status of the agent and its groups.",
    answer: v.object({
      agent: v.string(),
      cluster: v.string(),
      address: v.string(),
      version: v.string(),
      groups: v.array(group),
    }),
    run: async ({ agent }) => ({
      agent: agent.id,
      cluster: clusterIdText(agent.cluster),
      address: agent.address,
      version: programVersion,
      groups: agent.groups
        .flatMap((name) => agent.hub(name)?.status() ?? [])
        .map((status) => ({ ...status, members: [...status.members] })),
    }),
  }),
];
