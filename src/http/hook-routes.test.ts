/** Goal: hooks tell a session only what concerns it. Method: the hooks' own class, on an agent in this process. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";

import { temporaryFolder } from "../../test/support/runtime.ts";
import { edited, editMs, Sweep } from "../coding/edits.ts";
import { Hooks } from "../coding/hooks.ts";
import { Worktree } from "../coding/worktree.ts";
import { reserveArea } from "../faces/leases/area-face.ts";
import { clientIds } from "../state/access.ts";
import { Callers } from "./callers.ts";
import { agentByHttp } from "./test-agent-by-http.ts";

async function hooked() {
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
  return { send, areasAs };
}

test("a new session gets the name of one that was killed, but not its notes", async () => {
  const { send, areasAs } = await hooked();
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

test("at the limit of held files, an edit ends the oldest, and git is not asked for each", async () => {
  const { send, areasAs } = await hooked();
  const { face } = areasAs("earlier");
  await Promise.all(
    Array.from({ length: 500 }, async (_, at) =>
      reserveArea(face, `${at}.ts`, { intent: edited, ttlMs: editMs, claim: `${at}` }),
    ),
  );
  using cleanAmong = vi.spyOn(Worktree.prototype, "cleanAmong").mockResolvedValue(new Set(["7.ts"]));
  for (const file_path of ["a.ts", "b.ts", "c.ts"])
    await send("ann", "PostToolUse", { tool_name: "Edit", tool_input: { file_path } });
  const held = (await face.list()).filter(({ intent }) => intent === edited).flatMap(({ areas }) => areas);
  expect(held).toHaveLength(500);
  expect(held.slice(0, 6)).toEqual(["2.ts", "3.ts", "4.ts", "5.ts", "6.ts", "8.ts"]);
  expect(cleanAmong).toHaveBeenCalledOnce();
});

test("edits wait for a sweep that runs, and many new files start one despite the pause", async () => {
  const { areasAs } = await hooked();
  const tree = new Worktree(temporaryFolder());
  const clean = Promise.withResolvers<ReadonlySet<string>>();
  using cleanAmong = vi.spyOn(tree, "cleanAmong").mockReturnValue(clean.promise);
  const sweep = new Sweep();
  const run = async (newFiles: number) => sweep.run(areasAs("ann").face, [tree], [], newFiles);
  const both = [run(1), run(1)];
  expect(await Promise.race([...both, nextTurn("waiting")])).toBe("waiting");
  clean.resolve(new Set());
  await Promise.all(both);
  await run(10);
  expect(cleanAmong).toHaveBeenCalledOnce();
  await run(11);
  expect(cleanAmong).toHaveBeenCalledTimes(2);
});
