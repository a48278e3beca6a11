/** What a process sees of a lock's owner that runs under another kernel, or in an emulator. */
import fs, { rmSync, utimesSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { describeSelf, isRunning, isSilent, ownerPath } from "./lock-owner.ts";

test("an owner file that another waiter removes by taking over counts as changed", async () => {
  const folder = temporaryFolder();
  writeFileSync(ownerPath(folder, 3), "{}");
  const silent = isSilent(folder, 3, 10_000);
  rmSync(ownerPath(folder, 3));
  expect(await silent).toBe(false);
  expect(await isSilent(folder, 3, 1)).toBe(false);
});

test("the time that the waiter stood still does not count, since the owner may have slept with it", async () => {
  const folder = temporaryFolder();
  writeFileSync(ownerPath(folder, 3), "{}");
  const silent = isSilent(folder, 3, 10_000);
  using _ = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 40_000);
  // The waiter looks first, and then the owner rewrites its file.
  await setTimeout(150);
  utimesSync(ownerPath(folder, 3), 1, 1);
  expect(await silent).toBe(false);
});

test.runIf(process.platform === "linux")(
  "others find an owner running although QEMU makes up its start time",
  () => {
    const { readFileSync } = fs;
    const madeUp = ["/proc/self/stat", `/proc/${process.pid}/stat`];
    const reading = vi
      .spyOn(fs, "readFileSync")
      .mockImplementation((path, options) =>
        madeUp.includes(String(path))
          ? `${process.pid} (node)${" 0".repeat(42)}`
          : readFileSync(path, options),
      );
    syncBuiltinESMExports();
    const owner = { ...describeSelf("data"), socket: "", released: false };
    reading.mockRestore();
    syncBuiltinESMExports();
    expect(isRunning(owner)).toBe(true);
  },
);
