/** Goal: scheduled backups go on after the clock was set back. Method: a source that writes empty files, and a file from the future. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import type { BackupReport } from "../files/backup/backup-file.ts";
import { backUpInto, type Source } from "./backup-series.ts";
import { CommandContext } from "./context.ts";

test("a backup dated in the future does not hold up the next ones", async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "main-2999-01-01T00-00-00.000Z.snapshot"), "");
  const interrupts = new AbortController();
  const quiet = { write: () => {} };
  const context = new CommandContext({ out: quiet, err: quiet, environment: {} }, interrupts.signal);
  let [rounds, taken] = [0, 0];
  const backUpTo = async (file: string): Promise<BackupReport> => {
    writeFileSync(file, "");
    return {} as BackupReport;
  };
  const find = async (): Promise<Source> => {
    if (++rounds === 3) interrupts.abort();
    return { name: "main", backUpTo };
  };
  await backUpInto(folder, { everyMs: 1, keep: undefined }, context, find, () => void taken++);
  expect(taken).toBe(3);
});
