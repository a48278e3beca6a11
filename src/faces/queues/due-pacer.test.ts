/** Goal: idle workers cost little in a stream of delayed tasks, and start them in time. Method: real handles and state in simulated time. */
import { expect, it, vi } from "vitest";
import { FakeClock } from "../test-clock.ts";
import { DuePacer } from "./due-pacer.ts";
import { world } from "./test-workers.ts";

it("S27: tasks that are due in quick succession begin in time, without an entry for each idle worker", async () => {
  const { small, join, during } = world();
  const { queues } = join("ann");
  const lateMs: number[] = [];
  for (let at = 0; at < 20; at++) {
    const worker = join(`worker ${at}`);
    void worker.queues.work("mail", ({ value }) => void lateMs.push(small.nowMs - Number(value)));
  }
  const delays = Array.from({ length: 100 }, (_, at) => 1000 + 30 * at);
  const enqueued = delays.map(async (delayMs) =>
    queues.enqueue("mail", `${small.nowMs + delayMs}`, { delayMs }),
  );
  await during(100, Promise.all(enqueued));
  const before = small.state.applied;
  await small.pass(4500);
  expect(lateMs).toHaveLength(100);
  expect(Math.max(...lateMs)).toBeLessThan(100);
  // Without back-off, it is 1,151.
  expect(small.state.applied - before).toBeLessThan(850);
});

it("S27: a worker that has backed off is on time again after news or a gap, and asks before its deadline", () => {
  const clock = new FakeClock();
  vi.spyOn(clock, "random").mockReturnValue(0.5);
  const pacer = new DuePacer(clock);
  const pauses = Array.from({ length: 11 }, () => pacer.pauseMs(19, Infinity, false));
  expect(pauses).toEqual([20, 20, 20, 20, 40, 80, 160, 320, 640, 1000, 1000]);
  expect(pacer.pauseMs(19, Infinity, true)).toBe(20);
  expect(pacer.pauseMs(19, 400, false)).toBe(100);
  expect([pacer.pauseMs(599, Infinity, false), pacer.pauseMs(19, Infinity, false)]).toEqual([600, 20]);
});
