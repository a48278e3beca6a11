/** Goal: one place for the agents of one project. Method: folders with the files that git writes; git itself is not needed. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";

import { temporaryFolder } from "../../test/support/runtime.ts";
import { findDataFolder, newDataFolder } from "./find-socket.ts";

/** A temporary folder with these files; a name that ends with a slash is a folder. */
function folderWith(files: Readonly<Record<string, string>>): (...names: readonly string[]) => string {
  const top = temporaryFolder();
  for (const [name, text] of Object.entries(files)) {
    const path = join(top, name);
    mkdirSync(name.endsWith("/") ? path : dirname(path), { recursive: true });
    if (!name.endsWith("/")) writeFileSync(path, text);
  }
  return (...names) => join(top, ...names);
}

/** As `git worktree add ../feature` leaves them in the repository `shop`. */
const worktree = {
  "shop/.git/config": "[core]\n\tbare = false\n",
  "shop/.git/worktrees/feature/commondir": "../..\n",
  "feature/.git": "gitdir: ../shop/.git/worktrees/feature\n",
  "feature/api/src/": "",
};

describe("a linked worktree", () => {
  test("uses the agents of the main worktree, and makes new ones there", () => {
    const at = folderWith(worktree);
    expect(findDataFolder(at("feature/api/src"))).toBeUndefined();
    expect(newDataFolder(at("feature/api/src"))).toBe(at("shop/.quorate"));
    mkdirSync(at("shop/.quorate"));
    expect(findDataFolder(at("feature/api/src"))).toBe(at("shop/.quorate"));
    // Those of the same subfolder are nearer.
    mkdirSync(at("shop/api/.quorate"), { recursive: true });
    expect(findDataFolder(at("feature/api/src"))).toBe(at("shop/api/.quorate"));
    expect(findDataFolder(at("feature"))).toBe(at("shop/.quorate"));
  });

  test("prefers its own agents, if it has any", () => {
    const at = folderWith({ ...worktree, "shop/.quorate/": "", "feature/.quorate/": "" });
    expect(findDataFolder(at("feature/api/src"))).toBe(at("feature/.quorate"));
  });

  test("finds agents above itself if the main worktree has none", () => {
    const at = folderWith({ ...worktree, ".quorate/": "" });
    expect(findDataFolder(at("feature"))).toBe(at(".quorate"));
  });

  test.each([
    ["shop.git", "shop.git/.quorate"],
    ["shop/.bare", "shop/.quorate"],
  ])("of the bare repository %s shares agents with the other worktrees, in %s", (bare, data) => {
    const at = folderWith({
      [`${bare}/config`]: "[core]\n\tbare = true\n",
      [`${bare}/worktrees/a/commondir`]: "../..\n",
      [`${bare}/worktrees/b/commondir`]: "../..\n",
    });
    for (const name of ["a", "b"]) {
      mkdirSync(at(name));
      writeFileSync(at(name, ".git"), `gitdir: ${at(bare, "worktrees", name)}\n`);
    }
    expect(newDataFolder(at("a"))).toBe(at(data));
    mkdirSync(at(data));
    expect(findDataFolder(at("b"))).toBe(at(data));
  });

  test("shares the agents with its submodules, but not with other repositories in it", () => {
    const at = folderWith({
      ...worktree,
      "feature/.gitmodules": '[submodule "lib"]\n\tpath = lib\n',
      "feature/lib/.git": "gitdir: ../../shop/.git/worktrees/feature/modules/lib\n",
      "feature/other/.git/": "",
    });
    expect(newDataFolder(at("feature/lib"))).toBe(at("shop/.quorate"));
    mkdirSync(at("shop/.quorate"));
    expect(findDataFolder(at("feature/lib"))).toBe(at("shop/.quorate"));
    expect(findDataFolder(at("feature/other"))).toBeUndefined();
    mkdirSync(at("shop/lib/.quorate"), { recursive: true });
    expect(findDataFolder(at("feature/lib"))).toBe(at("shop/lib/.quorate"));
  });

  test("whose repository is gone counts as an ordinary folder", () => {
    const at = folderWith({ "feature/.git": "gitdir: ../gone/.git/worktrees/feature\n" });
    expect(newDataFolder(at("feature"))).toBe(at("feature/.quorate"));
  });
});

test("a submodule can have agents of its own, and its worktrees use them", () => {
  const modules = "shop/.git/modules/lib";
  const at = folderWith({
    "shop/.git/config": "",
    [`${modules}/config`]: "[core]\n\tworktree = ../../../lib\n",
    [`${modules}/worktrees/fix/commondir`]: "../..\n",
    "shop/lib/.git": "gitdir: ../.git/modules/lib\n",
    "fix/.git": `gitdir: ../${modules}/worktrees/fix\n`,
  });
  expect(newDataFolder(at("shop/lib"))).toBe(at("shop/lib/.quorate"));
  expect(newDataFolder(at("fix"))).toBe(at("shop/lib/.quorate"));
});

test("QUORATE_DATA names the folder; empty, it counts as not set", () => {
  const before = process.env["QUORATE_DATA"];
  onTestFinished(() => {
    if (before === undefined) delete process.env["QUORATE_DATA"];
    else process.env["QUORATE_DATA"] = before;
  });
  const at = folderWith({ ".quorate/": "" });
  process.env["QUORATE_DATA"] = "some/where";
  expect(findDataFolder()).toBe(join(process.cwd(), "some/where"));
  expect(newDataFolder()).toBe(join(process.cwd(), "some/where"));
  // A place that the caller names is used as it is.
  expect(findDataFolder(at())).toBe(at(".quorate"));
  process.env["QUORATE_DATA"] = "";
  expect(newDataFolder()).toBe(newDataFolder("."));
});
