/** Goal: hooks tell a session only what concerns it. Method: the hooks' own class, on an agent in this process. */
import { expect, onTestFinished, test } from "vitest";

import { temporaryFolder } from "../../test/support/runtime.ts";
import { Hooks } from "../coding/hooks.ts";
import { clientIds } from "../state/access.ts";
import { Callers } from "./callers.ts";
import { agentByHttp } from "./test-agent-by-http.ts";

test("a new session gets the name of one that was killed, but not its notes", async () => {
  const [agent, cwd] = [await agentByHttp(), temporaryFolder()];
  onTestFinished(async () => agent.close());
  const [hooks, callers] = [new Hooks(), new Callers(agent.runtime)];
  const areasAs = (name: string) => {
    const { log, areas } = callers.group("main", clientIds.agent, name);
    return { face: log.state.areas, table: areas };
  };
  const send = async (session_id: string, hook_event_name: string, more: object) => {
    const event = { session_id, hook_event_name, cwd, ...more };
    return JSON.stringify(
      await hooks.answer({ event, kind: "claude", pid: undefined, isStrict: false, areasAs }),
    );
  };
  const edit = { tool_name: "Edit", tool_input: { file_path: "a.ts" } };
  await send("ann", "PostToolUse", edit);
  expect(await send("bob", "PostToolUse", edit)).toContain("claude-1 has a.ts");

  // Ann's name expires without a SessionEnd.
  const { face } = areasAs("time");
  const [name] = await face.list("session:claude-1");
  await face.evict(name!.token);
  expect(await send("cyd", "SessionStart", { source: "startup" })).toBe("{}");
  expect(await face.list("session:claude-1")).toHaveLength(1);
});
