/** Goal: scheduled backups go on after the clock was set back, and in an outage. Method: fake sources, and a file from the future. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import type { BackupReport } from "../../files/backup/backup-file.ts";
import { backUpInto, type Source } from "./backup-series.ts";
import { CommandContext } from "../context.ts";
import { notDone } from "../../core/errors.ts";
import { Finder } from "../../database/finder.ts";
import { run } from "../program.ts";

async function backUpTo(file: string): Promise<BackupReport> {
  writeFileSync(file, "");
  return {} as BackupReport;
}

test("a backup dated in the future neither holds up the next ones nor pushes them out", async () => {
  const folder = temporaryFolder();
  const future = "main-2999-01-01T00-00-00.000Z.snapshot";
  writeFileSync(join(folder, future), "");
  const interrupts = new AbortController();
  const quiet = { write: () => {} };
  const context = new CommandContext({ out: quiet, err: quiet, environment: {} }, interrupts.signal);
  let [rounds, taken] = [0, 0];
  const find = async (): Promise<Source> => {
    if (++rounds === 3) interrupts.abort();
    return { name: "main", backUpTo };
  };
  await backUpInto(folder, { everyMs: 1, keep: 2 }, context, find, () => {
    taken++;
  });
  expect(taken).toBe(3);
  expect(readdirSync(folder).toSorted()).toEqual([expect.any(String), expect.any(String), future]);
});

test("a backup removes neither a newer one that another command has finished meanwhile, nor one that is being written", async () => {
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime("2020-01-02");
  const folder = temporaryFolder();
  const on = (day: number): string => `main-2020-01-0${day}T00-00-00.000Z.snapshot`;
  for (const file of [on(1), `${on(1)}.part-01234567`]) writeFileSync(join(folder, file), "");
  const slow = async (file: string): Promise<BackupReport> => {
    vi.setSystemTime("2020-01-04");
    await backUpTo(join(folder, on(3)));
    return backUpTo(file);
  };
  const find = async (): Promise<Source> => ({ name: "main", backUpTo: slow });
  await backUpInto(folder, { everyMs: undefined, keep: 1 }, {} as CommandContext, find, () => {});
  expect(readdirSync(folder).toSorted()).toEqual([`${on(1)}.part-01234567`, on(2), on(3)]);
});

test("the next backup does not wait for a clock that is set back meanwhile", async () => {
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime("2999-01-01");
  const interrupts = new AbortController();
  const context = { interrupts: interrupts.signal } as CommandContext;
  const find = async (): Promise<Source> => ({ name: "main", backUpTo });
  const tell = vi.fn<() => void>(() => interrupts.abort());
  tell.mockImplementationOnce(() => queueMicrotask(() => vi.setSystemTime("2026-01-01")));
  await backUpInto(temporaryFolder(), { everyMs: 1, keep: 2 }, context, find, tell);
  expect(tell).toHaveBeenCalledTimes(2);
});

test("scheduled backups wait for a database that is down at their start", async () => {
  const open = vi
    .spyOn(Finder, "open")
    .mockRejectedValue(notDone("CANNOT_CONNECT", "It is down.", "Start it."));
  onTestFinished(() => open.mockRestore());
  const interrupts = new AbortController();
  let printed = "";
  const write = (text: string): void => {
    printed += text;
    setImmediate(() => interrupts.abort());
  };
  const args = ["backup", temporaryFolder(), "--every", "1d", "--data", "postgres://127.0.0.1:24599/app"];
  await run(args, { out: { write }, err: { write }, environment: {} }, interrupts.signal);
  expect(printed).toContain("Start it. It is tried again.");
  expect(interrupts.signal.aborted, "it goes on until Ctrl-C").toBe(true);
});

test("a single backup that Ctrl-C prevents is no success", async () => {
  const quiet = { write: () => {} };
  const args = ["backup", temporaryFolder(), "--keep", "7", "--data", temporaryFolder()];
  expect(await run(args, { out: quiet, err: quiet, environment: {} }, AbortSignal.abort())).toBe(130);
});
