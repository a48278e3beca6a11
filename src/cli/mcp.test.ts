/** Where `quorate mcp` may start agents by itself. The system's answer for the home folder is replaced. */
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";

import { realPath } from "../files/access.ts";
import { requireProject } from "./mcp.ts";

const here = realPath(process.cwd());

function withHome(home: () => string): void {
  const spy = vi.spyOn(os, "homedir").mockImplementation(home);
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

test("an empty HOME does not make the current folder the home folder", () => {
  withHome(() => "");
  expect(() => requireProject(here)).not.toThrow();
});

test("a user without a home folder may start agents in a project, but not in /", () => {
  withHome(() => {
    throw new Error("uv_os_homedir returned ENOENT");
  });
  expect(() => requireProject(here)).not.toThrow();
  expect(() => requireProject(realPath("/"))).toThrow("does not start by itself");
});

test("the refusal also helps if --project changes nothing, as below a repository of dotfiles", () => {
  withHome(() => here);
  const hint: unknown = expect.stringContaining("quorate up --detach");
  const failure: unknown = expect.objectContaining({ hint });
  expect(() => requireProject(here)).toThrow(expect.objectContaining({ failure }));
});
