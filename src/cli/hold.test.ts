/** How a command under a lease ends if the machine slept. On waking, the expiry and an interrupt may come in either order. */
import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";

import type { CommandContext } from "./context.ts";
import { Hold } from "./hold.ts";
import { untilInterrupted } from "./interrupts.ts";
import { ProcessTree } from "./process-tree.ts";

type Event = "expiry" | "interrupt";

/** The group never answers in time, or says that another process had the lease. */
async function endAfter(events: readonly Event[], exitCode: number): Promise<string> {
  const causes = { expiry: new AbortController(), interrupt: new AbortController() };
  const context = { interrupts: causes.interrupt.signal, remark: () => {} } as unknown as CommandContext;
  const regain = async (_: unknown, signal: AbortSignal): Promise<undefined> => {
    if (events.join() === "expiry,interrupt") await untilInterrupted(signal);
  };
  const hold = new Hold("deploy", { signal: causes.expiry.signal }, regain, context);
  hold.suspender.attach(new ProcessTree(true));
  for (const event of events) {
    causes[event].abort();
    await setImmediate();
  }
  return hold.settle(exitCode);
}

describe.skipIf(process.platform === "win32")("a command", () => {
  test.each<[readonly Event[], number, string]>([
    [[], 0, "held"],
    [["interrupt"], 0, "held"],
    [["interrupt"], 143, "held"],
    [["expiry"], 0, "lost"],
    [["expiry"], 143, "lost"],
    [["interrupt", "expiry"], 0, "lost"],
    [["expiry", "interrupt"], 0, "lost"],
    [["expiry", "interrupt"], 143, "interrupted"],
  ])("after %j, with exit code %i, counts as %s", async (events, exitCode, end) => {
    expect(await endAfter(events, exitCode)).toBe(end);
  });
});

test.each([
  ["confirms", "held"],
  ["does not confirm", "lost"],
])("if we see the exit before the expiry, and the group %s the lease, it counts as %s", async (_, end) => {
  const expiry = new AbortController();
  let hasSlept = false;
  const lease = {
    // Like that of a real lease, it checks the clock.
    get signal(): AbortSignal {
      if (hasSlept) expiry.abort();
      return expiry.signal;
    },
  };
  const context = { interrupts: new AbortController().signal, remark: () => {} } as unknown as CommandContext;
  const again = end === "held" ? { signal: new AbortController().signal } : undefined;
  const hold = new Hold("deploy", lease, async () => again, context);
  hasSlept = true;
  expect(await hold.settle(0)).toBe(end);
});
