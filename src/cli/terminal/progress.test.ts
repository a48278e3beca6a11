/** Commands that take longer than two seconds show their progress, but only on a terminal. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";

import { CommandContext } from "../context.ts";
import { withProgress } from "./progress.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** What a command that takes this long has written to stderr before its end, and in total. */
async function written(ms: number, isTTY: boolean, json = false): Promise<{ before: string; all: string }> {
  let all = "";
  const quiet = { write: () => {} };
  const err = { write: (text: string) => (all += text), isTTY };
  const context = new CommandContext({ out: quiet, err, environment: {} }, new AbortController().signal);
  context.json = json;
  let before = "";
  const work = withProgress(context, async (tell) => {
    tell("first");
    await vi.advanceTimersByTimeAsync(ms / 2);
    tell("second");
    await vi.advanceTimersByTimeAsync(ms / 2);
    before = all;
  });
  await work;
  // Progress that is still drawn after the end would appear now.
  await vi.advanceTimersByTimeAsync(10_000);
  return { before, all };
}

test("after two seconds, a terminal shows the current step until the end", async () => {
  const { before, all } = await written(4400, true);
  expect(before).toContain("first");
  expect(before).toContain("second");
  expect(all.slice(before.length)).toBe("\u001B[1A\r\u001B[J");
});

test("quick commands, pipes and --json show nothing", async () => {
  const nothing = { before: "", all: "" };
  expect(await written(1900, true)).toEqual(nothing);
  expect(await written(10_000, false)).toEqual(nothing);
  expect(await written(10_000, true, true)).toEqual(nothing);
});
