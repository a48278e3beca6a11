/** The disk of a data folder: measurements are plausible and leave no files, and each problem is named. */
import { ChildProcess } from "node:child_process";
import { readdirSync } from "node:fs";
import { describe, expect, test, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { diskFindings, probeDisk, type DiskProbe } from "./disk.ts";
import { probeSyncs } from "./sync-probe.ts";
import { issuesIn } from "./test-views.ts";

const mebibyte = 1024 * 1024;
const good: DiskProbe = {
  fileSystem: "ext4",
  freeBytes: 50 * 1024 * mebibyte,
  probed: { kind: "synced", syncs: { count: 64, medianMs: 0.2, p99Ms: 1.5, maxMs: 3 } },
};

test("a probe syncs a few times, and leaves no file", async () => {
  const folder = temporaryFolder();
  const { probed, freeBytes } = await probeDisk(folder);
  if (probed.kind !== "synced") throw new Error(JSON.stringify(probed));
  const { count, medianMs, p99Ms } = probed.syncs;
  expect(count).toBeGreaterThan(0);
  expect(count).toBeLessThanOrEqual(64);
  expect(p99Ms).toBeGreaterThanOrEqual(medianMs);
  expect(freeBytes).toBeGreaterThan(0);
  expect(readdirSync(folder)).toEqual([]);
});

test("a disk that hangs does not block the command", async () => {
  using kill = vi.spyOn(ChildProcess.prototype, "kill");
  using unref = vi.spyOn(ChildProcess.prototype, "unref");
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const probed = probeSyncs(temporaryFolder());
  vi.runAllTimers().useRealTimers();
  expect(await probed).toEqual({ kind: "hangs", ms: 5000 });
  expect([kill.mock.calls, unref.mock.calls]).toEqual([[["SIGKILL"]], [[]]]);
});

test("the time in which the command is suspended does not count against the disk", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const probed = probeSyncs(temporaryFolder());
  vi.runOnlyPendingTimers().useRealTimers();
  expect((await probed).kind).toBe("synced");
});

test("a probe that can't start for lack of files fails with the system's error", async () => {
  // Node then returns a child without pipes.
  const start = vi.spyOn(ChildProcess.prototype as ChildProcess & { spawn(): void }, "spawn");
  start.mockImplementationOnce(function (this: ChildProcess) {
    process.nextTick(() => this.emit("error", new Error("spawn EMFILE")));
  });
  const probed = probeSyncs(temporaryFolder());
  start.mockRestore();
  await expect(probed).rejects.toThrow("spawn EMFILE");
});

test.runIf(process.platform === "linux")(
  "/proc is not writable, and not full just because it tells no size",
  async () => {
    const findings = diskFindings("disk", await probeDisk("/proc"));
    expect(issuesIn(findings)).toEqual([
      expect.stringContaining("problem: nothing can be written there: ENOENT"),
    ]);
  },
);

describe("a disk", () => {
  test("that is fine", () => {
    const findings = diskFindings("disk", good);
    expect(issuesIn(findings)).toEqual([]);
    expect(findings.map(({ what }) => what)).toEqual([
      "ext4, 50 GiB free",
      "a sync takes 0.20 ms, one in a hundred 1.5 ms (64 probed)",
    ]);
  });

  test("with an unknown file system gets no warning for that", () => {
    expect(diskFindings("disk", { ...good, fileSystem: undefined })[0]?.what).toBe("50 GiB free");
  });

  test.each<[string, Partial<DiskProbe>, string]>([
    [
      "in memory",
      { fileSystem: "tmpfs" },
      "warning: it is on tmpfs: its data is lost when the machine restarts",
    ],
    [
      "of a container",
      { fileSystem: "overlay" },
      "warning: it is on overlay: its data is lost with the container",
    ],
    [
      "over a network",
      { fileSystem: "nfs" },
      "warning: it is on nfs: over a network, synced data may still be lost",
    ],
    [
      "with copy-on-write",
      { fileSystem: "btrfs" },
      "warning: it is on btrfs: when it is full an agent stops at once, since even overwriting needs free space",
    ],
    ["that fills up", { freeBytes: 900 * mebibyte }, "warning: only 900 MiB free"],
    ["that is full", { freeBytes: 20 * mebibyte }, "problem: only 20 MiB free"],
    [
      "that is slow",
      { probed: { kind: "synced", syncs: { count: 64, medianMs: 8, p99Ms: 11, maxMs: 40 } } },
      "warning: a sync takes 8.0 ms, one in a hundred 11 ms (64 probed)",
    ],
    [
      "so slow that there are only few syncs",
      { probed: { kind: "synced", syncs: { count: 9, medianMs: 110, p99Ms: 140, maxMs: 140 } } },
      "warning: a sync takes 110 ms, one in a hundred 140 ms (9 probed)",
    ],
    [
      "that hangs",
      { probed: { kind: "hangs", ms: 5000 } },
      "problem: it hangs: a small file could not be written and synced within 5.00 s",
    ],
  ])("%s", (_name, change, expected) => {
    expect(issuesIn(diskFindings("disk", { ...good, ...change }))).toEqual([expected]);
  });
});
