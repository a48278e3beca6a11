/** What a process sees while it waits for a lock whose owner runs under another kernel. */
import { rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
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
