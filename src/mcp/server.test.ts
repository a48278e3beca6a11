import { expect, test, vi } from "vitest";
import { notDone } from "../core/errors.ts";
import { ToolRunner, type McpOptions } from "./server.ts";
import type { Open } from "./session.ts";
import type { Tool } from "./tool.ts";

test("a call that found no agent says to repeat it, once the agent runs again", async () => {
  const open = vi
    .fn<Open>()
    .mockRejectedValueOnce(notDone("CANNOT_CONNECT", "No agent runs.", "Start one."))
    .mockResolvedValueOnce({ [Symbol.asyncDispose]: async () => {} } as unknown as Awaited<ReturnType<Open>>);
  const caller = new ToolRunner({ open, kind: "agent", idleMs: 1 } as unknown as McpOptions);
  const answer = await caller.call({} as Tool, {}, undefined, new AbortController().signal);
  expect(answer).toEqual({ text: "Quorate had stopped, and runs again. Repeat the call.", isError: true });
});
