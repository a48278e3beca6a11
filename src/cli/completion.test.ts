import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

import { run } from "./program.ts";

test("bash completes commands, aliases and options, and leaves everything else to its own completion", async () => {
  let script = "";
  const out = { write: (text: string) => (script += text) };
  await run(["completion", "bash"], { out, err: out, environment: {} }, new AbortController().signal);
  const completed = (...words: readonly string[]): string => {
    const ask = `COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _quorate; echo "\${COMPREPLY[*]}"`;
    return execFileSync("bash", ["-c", `${script}${ask}`, "bash", ...words], { encoding: "utf8" }).trim();
  };
  expect(completed("quorate", "sta")).toBe("status");
  expect(completed("quorate", "--json", "queue", "")).toContain("list enqueue take");
  expect(completed("quorate", "queue", "enqueue", "mail", "--del")).toBe("--delay");
  expect(completed("quorate", "rm", "--req")).toBe("--request-id");
  expect(completed("quorate", "members", "--fl")).toBe("--fleet");
  expect(completed("quorate", "attest", "--sa")).toBe("");
  expect(completed("quorate", "backup", "")).toBe("");
  expect(completed("quorate", "lock", "a", "--", "ls", "--")).toBe("");
});
