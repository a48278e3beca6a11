/** Goal: on Windows, each folder has its own named pipes. Method: real folders, and our branches for that system. */
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { pretendPlatform, temporaryFolder } from "../../test/support/runtime.ts";
import {
  agentSocketName,
  findSocketPath,
  hasSocket,
  prepareSocketPath,
  removeSocket,
} from "./socket-path.ts";

test("folders share no pipe, however long or alike their names are", () => {
  const root = temporaryFolder();
  pretendPlatform("win32");
  const pipes = ["a b", "a-b", "项目", "工作", "long".repeat(30)].map((name) => {
    mkdirSync(join(root, name));
    return prepareSocketPath(join(root, name), agentSocketName);
  });
  expect(new Set(pipes).size).toBe(pipes.length);
  for (const pipe of pipes) expect(pipe).toMatch(/^\\\\\.\\pipe\\[\w.-]+$/);
});

test("a link to a folder leads to its pipe", () => {
  const [folder, link] = [temporaryFolder(), join(temporaryFolder(), "link")];
  symlinkSync(folder, link, "junction");
  pretendPlatform("win32");
  expect(findSocketPath(link, agentSocketName)).toBe(findSocketPath(folder, agentSocketName));
});

test("a folder shows whether it has a pipe", () => {
  const folder = temporaryFolder();
  pretendPlatform("win32");
  expect(hasSocket(folder, agentSocketName)).toBe(false);
  prepareSocketPath(folder, agentSocketName);
  expect(hasSocket(folder, agentSocketName)).toBe(true);
  removeSocket(folder, agentSocketName);
  expect(hasSocket(folder, agentSocketName)).toBe(false);
});
