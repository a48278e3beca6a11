/** Goal: commands cope with unusual surroundings. Method: they run in this process, and need no agent. */
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";

import { temporaryFolder } from "../../test/support/runtime.ts";
import { run } from "./program.ts";

async function outputOf(...argv: readonly string[]): Promise<string> {
  let text = "";
  const out = { write: (more: string) => (text += more) };
  await run(argv, { out, err: out, environment: {} }, new AbortController().signal);
  return text;
}

test("without a home folder, doctor prints its findings, and setup says what is missing", async () => {
  const folder = temporaryFolder();
  const home = vi.spyOn(os, "homedir").mockImplementation(() => {
    throw Object.assign(new Error("uv_os_homedir returned ENOENT"), { syscall: "uv_os_homedir" });
  });
  syncBuiltinESMExports();
  const cwd = vi.spyOn(process, "cwd").mockReturnValue(folder);
  onTestFinished(() => {
    cwd.mockRestore();
    home.mockRestore();
    syncBuiltinESMExports();
  });
  expect(await outputOf("doctor")).toContain("there is no .quorate folder here or above");
  expect(await outputOf("setup", "codex")).toContain("This user has no home folder.");
});

test("a database in QUORATE_DATA concerns only commands that use that variable", async () => {
  vi.stubEnv("QUORATE_DATA", "postgres://127.0.0.1:26999/unused");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await outputOf("tour", "byzantine", "--file", "no-such-file")).toContain("no such file");
  expect(await outputOf("down")).toContain("not for a data folder in a database");
});

test("excess arguments are counted, and not shown", async () => {
  const output = await outputOf("put", "password", "my", "secret", "words");
  expect(output).toContain("but got 4.");
  expect(output).not.toContain("secret");
});
