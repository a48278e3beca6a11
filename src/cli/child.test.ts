/** A suspended program stays so until we resume it, and no longer. Method: real processes. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";

import { pretendPlatform, temporaryFolder, until } from "../../test/support/runtime.ts";
import { runChild, Suspender } from "./child.ts";

test.skipIf(process.platform === "win32")(
  "a suspended program is suspended again if an outer quorate continues it together with us",
  async () => {
    const [suspender, ending, output] = [new Suspender(), new AbortController(), new PassThrough()];
    const ended = runChild({
      command: ["sh", "-c", "echo $$; exec sleep 60"],
      environment: {},
      input: "",
      until: { signal: ending.signal, graceMs: 0 },
      suspender,
      relay: { to: output, onChunk: () => {} },
    });
    onTestFinished(async () => {
      ending.abort();
      await ended;
    });
    const pid = String(await once(output, "data")).trim();
    const state = (): string => execFileSync("ps", ["-o", "stat=", "-p", pid], { encoding: "utf8" });

    suspender.suspend();
    process.kill(Number(pid), "SIGCONT");
    process.emit("SIGCONT", "SIGCONT");
    await vi.waitFor(() => expect(state()).toContain("T"), 4000);

    suspender.resume();
    process.emit("SIGCONT", "SIGCONT");
    expect(state()).not.toContain("T");
  },
);

test.skipIf(process.platform === "win32")("what a suspended program leaves behind goes on", async () => {
  const folder = temporaryFolder();
  const script = `cd "$0"; (until [ -e go ]; do sleep 0.05; done; : >done) >/dev/null 2>&1 & echo $$; wait`;
  const suspender = new Suspender();
  let pid = 0;
  const onChunk = (chunk: Buffer): void => {
    pid = Number(chunk.toString());
    suspender.suspend();
    process.kill(pid, "SIGKILL");
  };
  const relay = { to: new PassThrough(), onChunk };
  await runChild({ command: ["sh", "-c", script, folder], environment: {}, input: "", suspender, relay });
  onTestFinished(() => {
    if (!existsSync(join(folder, "done"))) process.kill(-pid, "SIGKILL");
  });
  writeFileSync(join(folder, "go"), "");
  await until(() => existsSync(join(folder, "done")), "the process in the background goes on");
});

test.skipIf(process.platform === "win32")(
  "on Windows, taskkill ends a program with its descendants",
  async () => {
    const folder = temporaryFolder();
    mkdirSync(join(folder, "System32"));
    writeFileSync(join(folder, "System32/taskkill.exe"), '#!/bin/sh\necho "$@" >"$0.log"', { mode: 0o755 });
    vi.stubEnv("SystemRoot", folder);
    onTestFinished(() => void vi.unstubAllEnvs());
    pretendPlatform("win32");
    const lost = { signal: AbortSignal.abort(), graceMs: 60_000 };
    await runChild({ command: ["sleep", "60"], environment: {}, input: "", until: lost });
    expect(readFileSync(join(folder, "System32/taskkill.exe.log"), "utf8")).toMatch(/^\/pid \d+ \/t \/f\n$/);
  },
);
