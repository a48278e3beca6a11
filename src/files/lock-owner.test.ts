/** What a process sees while it waits for a lock whose owner runs under another kernel. */
import { rmSync, utimesSync, writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { isSilent, ownerPath } from "./lock-owner.ts";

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
