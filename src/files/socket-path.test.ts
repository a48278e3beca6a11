/** Goal: every path to a folder leads to its own socket, on macOS and Windows. Method: real folders, and our branches for those systems. */
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { pretendPlatform, temporaryFolder } from "../../test/support/runtime.ts";
import {
  agentSocketName,
  findSocketPath,
  hasSocket,
  prepareSocketPath,
  removeSocket,
  socketPathBytesMax,
  throughShortPath,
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

test("on macOS, a socket is in its folder, and a long path reaches it through a link that does not stay", () => {
  const [folder, temporary] = [join(temporaryFolder(), "x".repeat(120)), temporaryFolder()];
  mkdirSync(folder);
  vi.stubEnv("TMPDIR", temporary);
  onTestFinished(() => void vi.unstubAllEnvs());
  pretendPlatform("darwin");
  throughShortPath(prepareSocketPath(folder, agentSocketName), (short) => writeFileSync(short, "here"));
  expect(readdirSync(folder)).toEqual([agentSocketName]);
  throughShortPath(findSocketPath(folder, agentSocketName), (short) => {
    expect(short).not.toMatch(/^\/proc\//);
    expect(short.length).toBeLessThanOrEqual(socketPathBytesMax);
    expect(readFileSync(short, "utf8")).toBe("here");
  });
  expect(readdirSync(temporary)).toEqual([]);
});
