/** A suspended program stays suspended until we resume it. Method: a real process, and its state as `ps` shows it. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";

import { runChild, Suspender } from "./child.ts";

test.skipIf(process.platform === "win32")(
  "a suspended program is suspended again if an outer quorate continues it together with us",
  async () => {
    const [suspender, ending, output] = [new Suspender(), new AbortController(), new PassThrough()];
    const ended = runChild({
      command: ["sh", "-c", "echo $$; exec sleep 60"],
      environment: {},
      input: "",
      until: { signal: ending.signal, graceMs: () => 0 },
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
