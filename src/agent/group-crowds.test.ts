/** Goal: a group's hub serves a crowd over several turns. Method: a fake group, and a clock on which each answer takes a millisecond. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { until } from "../../test/support/runtime.ts";
import { groupName, microsFromMs } from "../core/ids.ts";
import { systemClock } from "../platform/clock.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { GroupHub } from "./group-hub.ts";
import type { Subscriber } from "./subscribers.ts";

function hosted() {
  const group = new FakeGroup();
  const answer = vi.fn<(what: unknown) => void>();
  const answers = answer.mock.calls;
  const clock = { ...systemClock, monotonic: () => microsFromMs(answers.length) };
  const hub = new GroupHub(groupName("main"), clock, new LoopScheduler());
  group.observer = hub;
  hub.attach(group);
  return { group, hub, answer, answers };
}

test.each(["changes", "entries", "certificates"])(
  "calls that wait for %s get a slice of each turn",
  async (kind) => {
    const { group, hub, answer, answers } = hosted();
    for (let count = 0; count < 100; count++) {
      if (kind === "changes") hub.changes(Uint8Array.of(9), 1, answer);
      else if (kind === "entries") hub.entries(1, answer);
      else hub.certificate(1, answer);
    }
    group.restore(9);
    await turn();
    expect(answers).toHaveLength(6);
    await until(() => answers.length === 100, "all are answered");
  },
);

test("a thousand clients hear of elections a few at a time, and each of the last one", async () => {
  const { group, hub, answer, answers } = hosted();
  for (let count = 0; count < 1000; count++)
    hub.subscribe({ statusChanged: () => answer(hub.status()?.term) } as Subscriber);
  for (const term of [1, 2]) group.lead("candidate", undefined, term);
  expect(answers).toHaveLength(128);
  await until(() => answers.filter(([term]) => term === 2).length === 1000, "all have heard");
});

test("applying pauses while watchers wait for their slice, but only for a while", async () => {
  const { group, hub, answer, answers } = hosted();
  for (let count = 0; count < 100; count++) hub.entries(1, answer);
  for (let sequence = 1; sequence <= 20; sequence++) group.apply(1, sequence, Uint8Array.of(1));
  const pauses = [hub.pausesApplying];
  while (answers.length < 18) pauses.push(await turn().then(() => hub.pausesApplying));
  // Twenty entries allow for ten milliseconds after the first slice.
  expect(pauses).toEqual([false, true, true, false]);
  for (let sequence = 21; sequence <= 500; sequence++) group.apply(1, sequence, Uint8Array.of(1));
  await until(() => answers.length === 100, "all are answered");
  expect(hub.pausesApplying).toBe(false);
});
