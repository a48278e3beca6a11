/** The hooks of coding agents, as `quorate setup` installs them. */
import * as v from "valibot";

import type { AgentRuntime } from "../agent/agent.ts";
import { hookEvent } from "../coding/hook-event.ts";
import { Hooks } from "../coding/hooks.ts";
import { notDone } from "../core/errors.ts";
import { agentId } from "../core/ids.ts";
import { takesPart } from "../net/gateway.ts";
import { optional } from "./query.ts";
import { route, type Route } from "./route.ts";

const hooksOf = new WeakMap<AgentRuntime, Hooks>();

export const hookRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/v1/hooks/{kind}",
    does: "Handles a hook of Claude Code or Codex. Only on the Unix socket, because it runs git in the folder that the request names. Ignores ?timeout.",
    ignoresKey: true,
    isSocketOnly: true,
    query: {
      pid: optional(
        v.pipe(v.string(), v.digits()),
        "The coding agent's process id, if it runs one session at a time.",
      ),
      worktrees: optional(
        v.picklist(["tell", "refuse"]),
        "What to do if another worktree has claimed the same file. Default: tell",
      ),
    },
    body: hookEvent,
    answer: v.looseObject({}),
    run: async ({ agent, path, query, body, groupAs, groupOfAgent }) => {
      // Refuse at once, so that the hook's script goes on to the next agent.
      const status = groupOfAgent().hub.status("brief");
      if (status !== undefined && !takesPart(status))
        throw notDone("NOT_READY", `${agent.id} is not a member of its group.`, "Ask another agent.");
      const hooks = hooksOf.getOrInsertComputed(agent, () => new Hooks());
      return hooks.answer({
        event: body,
        kind: agentId(path.kind),
        pid: query.pid === undefined ? undefined : Number(query.pid),
        isStrict: query.worktrees === "refuse",
        areasAs: (name) => ({ face: groupAs(name).log.state.areas, table: groupAs(name).areas }),
      });
    },
  }),
];
