/** Goal: tasks and timers run in order on Node's event loop, and end with their scheduler. */
import { describe, expect, onTestFinished, test } from "vitest";
import { pause, until } from "../../test/support/runtime.ts";
import type { Micros } from "../core/ids.ts";
import { systemClock } from "./clock.ts";
import { LoopScheduler } from "./scheduler.ts";

describe("the scheduler", () => {
  test("runs tasks in order, and never synchronously", async () => {
    const scheduler = new LoopScheduler();
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      scheduler.soon(() => order.push("a"));
      scheduler.soon(() => {
        order.push("b");
        resolve();
      });
      order.push("now");
    });
    expect(order).toEqual(["now", "a", "b"]);
  });

  test("a task that a task schedules runs in the next turn, after those already queued", async () => {
    const scheduler = new LoopScheduler();
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      scheduler.soon(() => {
        order.push("a");
        scheduler.soon(() => {
          order.push("c");
          resolve();
        });
      });
      scheduler.soon(() => order.push("b"));
    });
    expect(order).toEqual(["a", "b", "c"]);
  });

  test("an early task overtakes immediates, but not a waiting batch, and can't starve the loop", async () => {
    const scheduler = new LoopScheduler();
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      setImmediate(() => {
        order.push("b");
        scheduler.early(resolve);
        process.nextTick(() => order.push("c"));
      });
      scheduler.early(() => {
        order.push("a");
        scheduler.early(() => order.push("d"));
      });
      order.push("now");
    });
    expect(order).toEqual(["now", "a", "b", "c", "d"]);
  });

  test("an expected task runs in the same iteration of the event loop", async () => {
    const scheduler = new LoopScheduler();
    const order: string[] = [];
    setImmediate(() => scheduler.soon(() => order.push("expected")));
    scheduler.expectTasks();
    await new Promise(setImmediate);
    expect(order).toEqual(["expected"]);
  });

  test("afterBatch runs after the current batch, or after the next one if none is running", async () => {
    const scheduler = new LoopScheduler();
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      scheduler.afterBatch(() => order.push("c"));
      scheduler.soon(() => {
        order.push("a");
        scheduler.soon(() => order.push("e"));
        scheduler.afterBatch(() => {
          order.push("d");
          scheduler.soon(resolve);
        });
      });
      scheduler.soon(() => order.push("b"));
    });
    expect(order).toEqual(["a", "b", "c", "d", "e"]);
  });

  test("a task that throws does not stop the later ones", async () => {
    const scheduler = new LoopScheduler();
    const order: string[] = [];
    const thrown = new Promise((resolve) => {
      process.setUncaughtExceptionCaptureCallback(resolve);
    });
    onTestFinished(() => process.setUncaughtExceptionCaptureCallback(null));
    const bug = new Error("a bug");
    scheduler.afterBatch(() => order.push("afterwards"));
    scheduler.soon(() => order.push("before"));
    scheduler.soon(() => {
      scheduler.soon(() => order.push("later"));
      throw bug;
    });
    scheduler.soon(() => order.push("behind"));
    expect(await thrown).toBe(bug);
    await until(() => order.length === 4, "the others run");
    expect(order).toEqual(["before", "behind", "later", "afterwards"]);
  });

  test("afterBatch also runs if there is no other task, or the last task throws", async () => {
    const scheduler = new LoopScheduler();
    await new Promise<void>((resolve) => scheduler.afterBatch(resolve));
    const thrown = new Promise((resolve) => {
      process.setUncaughtExceptionCaptureCallback(resolve);
    });
    onTestFinished(() => process.setUncaughtExceptionCaptureCallback(null));
    const ran = new Promise<void>((resolve) => {
      scheduler.soon(() => {
        scheduler.afterBatch(resolve);
        throw new Error("a bug");
      });
    });
    await thrown;
    await ran;
  });

  test("never wakes before the instant that it was given", async () => {
    const scheduler = new LoopScheduler();
    for (let round = 0; round < 20; round++) {
      const instant = (systemClock.monotonic() + 700 + round * 137) as Micros;
      await new Promise<void>((resolve) => {
        scheduler.at(instant, resolve);
      });
      expect(systemClock.monotonic()).toBeGreaterThanOrEqual(instant);
    }
  });

  test("tasks that are cancelled, or still queued on close, do not run", async () => {
    const scheduler = new LoopScheduler();
    let ran = 0;
    const soon = systemClock.monotonic();
    scheduler.at(soon, () => (ran += 1))();
    await new Promise<void>((resolve) => void scheduler.at(soon, resolve));
    expect(ran).toBe(0);

    scheduler.at(soon, () => (ran += 1));
    scheduler.soon(() => (ran += 1));
    scheduler.afterBatch(() => (ran += 1));
    scheduler.close();
    await pause(20);
    expect(ran).toBe(0);
    scheduler.afterBatch(() => (ran += 1));
    scheduler.soon(() => scheduler.close());
    scheduler.soon(() => (ran += 1));
    await pause(20);
    expect(ran).toBe(0);
  });

  test("in `held` mode, keeps the process alive only while it is held", () => {
    const scheduler = new LoopScheduler("held");
    const timers = (): number => process.getActiveResourcesInfo().filter((name) => name === "Timeout").length;
    const before = timers();
    scheduler.at((systemClock.monotonic() + 60_000_000) as Micros, () => {});
    expect(timers()).toBe(before);
    const [release, releaseToo] = [scheduler.hold(), scheduler.hold()];
    expect(timers()).toBe(before + 1);
    release();
    release();
    expect(timers()).toBe(before + 1);
    releaseToo();
    expect(timers()).toBe(before);
    scheduler.close();
  });
});
