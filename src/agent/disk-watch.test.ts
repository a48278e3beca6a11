/** What an agent logs about its disk, and when it hands over leadership. The test controls time and disk. */
import { expect, test } from "vitest";
import { ManualTime } from "../../test/support/manual-time.ts";
import type { Micros } from "../core/ids.ts";
import { DiskWatch } from "./disk-watch.ts";

function watched(): {
  time: ManualTime;
  disk: { isFull: boolean; syncingMs: number; looks: number };
  /** A sync begins. */
  sync: () => void;
  told: string[];
  watch: DiskWatch;
} {
  const time = new ManualTime();
  const disk = { isFull: false, syncingMs: 0, looks: 0 };
  let tell: (() => void) | undefined;
  const sync = (): void => {
    tell?.();
    tell = undefined;
  };
  const told: string[] = [];
  const say = (message: string): void => void told.push(message.replace(/:.*/, ""));
  const log = { info: say, warn: say, error: say };
  const watch = new DiskWatch(
    time,
    time,
    log,
    {
      isFull: () => disk.isFull,
      lookForRoom: () => void (disk.looks += 1),
      syncingMs: () => disk.syncingMs,
      whenSyncing: (wanted) => {
        if (disk.syncingMs > 0) wanted();
        else tell = wanted;
      },
    },
    () => told.push("hands over"),
  );
  return { time, disk, sync, told, watch };
}

test("a healthy disk causes no log line, and closing leaves no timer", () => {
  const { time, disk, told, watch } = watched();
  disk.syncingMs = 900;
  time.pass(60_000);
  expect(told).toEqual([]);
  watch.close();
  expect(time.timers).toBe(0);
});

test("an idle disk needs no timer, and the next sync restarts the checks", () => {
  const { time, disk, sync, told, watch } = watched();
  time.pass(1000);
  expect(time.timers).toBe(0);
  sync();
  disk.syncingMs = 1000;
  time.pass(1000);
  expect(told).toEqual(["the disk hangs"]);
  disk.syncingMs = 0;
  time.pass(1000);
  expect([told.length, time.timers]).toEqual([2, 0]);
  watch.close();
  sync();
  expect(time.timers).toBe(0);
});

test("a hanging disk is logged once, and so is its recovery", () => {
  const { time, disk, told } = watched();
  disk.syncingMs = 1500;
  time.pass(1000);
  disk.syncingMs = 29_500;
  time.pass(28_000);
  expect(told).toEqual(["the disk hangs"]);
  disk.syncingMs = 3;
  time.pass(2000);
  expect(told).toEqual([
    "the disk hangs",
    "the disk responds again, after a sync that took 29500 ms or more",
  ]);
});

test("a sync that ended while the event loop stood still is no hanging disk", () => {
  const { time, disk, told } = watched();
  disk.syncingMs = 1200;
  // The loop runs its timers first, and then learns that the sync has ended.
  time.at(1_000_000 as Micros, () => void (disk.syncingMs = 0));
  time.pass(2000);
  expect(told).toEqual([]);
});

test("an agent with a full disk hands over its leadership, but not over and over if the others' disks are full, too", () => {
  const { time, disk, told } = watched();
  disk.isFull = true;
  time.pass(29_000);
  expect(told).toEqual(["the disk is full", "hands over"]);
  time.pass(30_000);
  expect(told).toEqual(["the disk is full", "hands over", "hands over"]);
  disk.isFull = false;
  time.pass(60_000);
  expect(told).toEqual(["the disk is full", "hands over", "hands over", "the disk has room again"]);
  // It looked for room every five seconds, and only while the disk was full.
  expect(disk.looks).toBe(11);
});
