/** Goal: what test runners do to a process breaks nothing. Method: their realms and fake timers, made here. */
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test, vi } from "vitest";
import { thrownMessage } from "../core/arguments.ts";
import { connect } from "./connect.ts";

test("an error from another realm keeps its message, since Node's own errors are such under Jest", () => {
  expect(thrownMessage(runInNewContext('new Error("It failed.")'))).toBe("It failed");
});

test("connect keeps its deadline after an earlier call ran with fake timers", async () => {
  const data = join(import.meta.dirname, "no-agents");
  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const ending = new AbortController();
  const earlier = connect({ data, timeoutMs: 1, signal: ending.signal });
  ending.abort();
  await expect(earlier).rejects.toMatchObject({ code: "ABORTED" });
  vi.useRealTimers();
  await expect(connect({ data, timeoutMs: 20 })).rejects.toMatchObject({ outcome: "notDone" });
});
