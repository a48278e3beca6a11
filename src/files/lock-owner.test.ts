/** What a process sees of a lock's owner that runs under another kernel, or in an emulator. */
import fs, { rmSync, utimesSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder, until } from "../../test/support/runtime.ts";
import { FolderLock } from "./folder-lock.ts";
import { describeSelf, isRunning, isSilent, ownerPath, readOwner } from "./lock-owner.ts";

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

test("an owner shows that it lives to a waiter that sees no new modification time, as in gVisor", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const [folder, cached] = [temporaryFolder(), temporaryFolder()];
  const lock = await FolderLock.acquire(folder);
  onTestFinished(() => lock.release());
  const text = (): string => fs.readFileSync(ownerPath(folder, 1), "utf8");
  const show = (seen: string): void => {
    writeFileSync(ownerPath(cached, 1), seen);
    utimesSync(ownerPath(cached, 1), 1, 1);
  };
  let seen = text();
  const first = seen;
  vi.advanceTimersByTime(1000);
  await until(() => (seen = text()) !== first, "the content changes");
  show(first);
  const silent = isSilent(cached, 1, 1);
  show(seen);
  expect(await silent).toBe(false);
  expect(readOwner(cached, 1)?.pid).toBe(process.pid);
  expect(lock.loss()).toBeUndefined();
});
