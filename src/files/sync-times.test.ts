/** Statistics about the recent syncs of a disk. */
import { expect, test } from "vitest";
import { limits } from "../core/limits.ts";
import { SyncTimes } from "./sync-times.ts";

test("without a sync there is no report; then it has the median, the 99th percentile and the maximum", () => {
  const times = new SyncTimes();
  expect(times.report()).toBeUndefined();
  for (let ms = 100; ms >= 0; ms--) times.add(ms);
  expect(times.report()).toEqual({ count: 101, medianMs: 50, p99Ms: 99, maxMs: 100 });
});

test("a sync that hangs is visible: the duration of the oldest one in progress", () => {
  const times = new SyncTimes();
  expect(times.syncingMs(5)).toBe(0);
  const [first, second] = [times.begin(10), times.begin(20)];
  expect(times.syncingMs(1010)).toBe(1000);
  first(1020);
  expect([times.syncingMs(1030), times.report()?.maxMs]).toEqual([1010, 1010]);
  second(1030);
  expect(times.syncingMs(1040)).toBe(0);
});

test("a waiting callback is called once: at once if a sync is in progress, otherwise at the next", () => {
  const times = new SyncTimes();
  let told = 0;
  const tell = (): void => void (told += 1);
  times.whenSyncing(tell);
  expect(told).toBe(0);
  const end = times.begin(1);
  times.begin(2)(3);
  expect(told).toBe(1);
  times.whenSyncing(tell);
  expect(told).toBe(2);
  end(4);
  times.whenSyncing(tell);
  expect(told).toBe(2);
});

test("the histogram counts each sync in the first bucket that it fits into", () => {
  const times = new SyncTimes();
  for (const ms of [0.1, 0.2, 1000, 1001]) times.add(ms);
  const { counts, sumMs } = times.histogram;
  expect([counts.length, counts.slice(0, 2), counts.slice(-2), sumMs]).toEqual([13, [1, 1], [1, 1], 2001.3]);
});

test("a slow sync is forgotten after enough others", () => {
  const times = new SyncTimes();
  times.add(5000);
  for (let count = 1; count < limits.syncTimesMax; count++) times.add(0.123);
  expect(times.report()).toEqual({ count: limits.syncTimesMax, medianMs: 0.12, p99Ms: 0.12, maxMs: 5000 });
  times.add(0.123);
  expect(times.report()?.maxMs).toBe(0.12);
});

test("all clients get the same report, until the next sync ends", () => {
  const times = new SyncTimes();
  times.add(1);
  expect(times.report()).toBe(times.report());
  times.add(2);
  expect(times.report()).toMatchObject({ count: 2, maxMs: 2 });
});
