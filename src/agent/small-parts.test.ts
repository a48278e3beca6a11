/** The small parts: addresses, back-off, the scheduler, errors in one line. */
import { describe, expect, onTestFinished, test } from "vitest";
import { complaint, failure, pause, until } from "../../test/support/runtime.ts";
import type { Micros } from "../core/ids.ts";
import { formatAddress, isWithinReach, parseAddress, requireReach } from "../platform/address.ts";
import { BackOff } from "../platform/back-off.ts";
import { systemClock } from "../platform/clock.ts";
import { describeError, silentLogger } from "../platform/logger.ts";
import { LoopScheduler } from "../platform/scheduler.ts";

describe("addresses", () => {
  test.each([
    ["127.0.0.1:7400", "127.0.0.1", 7400],
    ["localhost:1", "localhost", 1],
    ["[::1]:65535", "::1", 65_535],
    ["example.org:80", "example.org", 80],
  ])("%s is read and written back", (text, host, port) => {
    expect(parseAddress(text)).toEqual({ host, port });
    expect(formatAddress(parseAddress(text))).toBe(text);
  });

  test.each([
    ["http://127.0.0.1:7400", "127.0.0.1:7400"],
    ["https://example.org:80/", "example.org:80"],
    ["http://[::1]:7400", "[::1]:7400"],
  ])("the URL %s is read, too", (url, address) => {
    expect(formatAddress(parseAddress(url))).toBe(address);
  });

  test.each([
    "",
    "http://127.0.0.1",
    "http://127.0.0.1:7400/v1",
    "7400",
    "a b:1",
    "127.0.0.1",
    "127.0.0.1:99999",
    ":7400",
    "::1:7400",
    "[nonsense]:1",
    "a:b",
  ])("%j is refused, and the message says how to write one", async (text) => {
    const error = await failure(() => parseAddress(text));
    expect(error.code).toBe("BAD_OPTION");
    expect(error.hint).toContain("127.0.0.1:7400");
  });

  test("an address beyond this machine needs keys", async () => {
    for (const address of ["127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "localhost:1"]) {
      expect(isWithinReach(parseAddress(address), undefined)).toBe(true);
    }
    for (const address of ["0.0.0.0:1", "10.0.0.1:1", "[::]:1", "example.org:1", "127.evil.org:1"]) {
      const at = parseAddress(address);
      expect(isWithinReach(at, {})).toBe(true);
      const told = await complaint(() => requireReach(at, undefined, "listen address"));
      expect(told).toMatch(/^DENIED: .* `quorate keys`.* 127\.0\.0\.1/);
    }
  });
});

describe("the back-off", () => {
  test("doubles between its bounds, jittered by up to a half, and starts over", () => {
    const latest = new BackOff(10, 1000, () => 1);
    expect(Array.from({ length: 9 }, () => latest.next())).toEqual([
      10, 20, 40, 80, 160, 320, 640, 1000, 1000,
    ]);
    latest.reset();
    expect(latest.next()).toBe(10);
    const earliest = new BackOff(10, 1000, () => 0);
    expect([earliest.next(), earliest.next()]).toEqual([5, 10]);
  });
});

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

describe("the clock", () => {
  test("never goes back, and the wall clock counts from 1970", () => {
    const readings = Array.from({ length: 1000 }, () => systemClock.monotonic());
    expect(readings).toEqual(readings.toSorted((a, b) => a - b));
    expect(Math.abs(systemClock.wall() / 1000 - Date.now())).toBeLessThan(1000);
  });
});

describe("errors in a log", () => {
  test("are one line with the system's code, and no stack", () => {
    const error = Object.assign(new Error("no space"), { code: "ENOSPC" });
    expect(describeError(error)).toBe("ENOSPC: no space");
    expect(describeError(Object.assign(new Error("EIO: broken"), { code: "EIO" }))).toBe("EIO: broken");
    expect(describeError("text")).toBe("text");
    silentLogger.error("nobody hears this");
  });
});
