import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

import { shellQuoted } from "../core/shell-quoted.ts";

test("a shell reads back every name and path", () => {
  const texts = [
    "a.b/c",
    "my folder",
    "it's",
    'say "hi"',
    "$HOME `id` !1",
    "a\\\\b",
    "C:\\My Data\\.q",
    "",
    "*",
    "~",
  ];
  const command = `printf '%s\\n' ${texts.map(shellQuoted).join(" ")}`;
  expect(execFileSync("sh", ["-c", command], { encoding: "utf8" })).toBe(`${texts.join("\n")}\n`);
});
