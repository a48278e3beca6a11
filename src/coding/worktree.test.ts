/** Goal: a file has one area, and counts as clean only if git would show its changes. Method: a real repository. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import promises from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, expect, onTestFinished, test, vi } from "vitest";

import { temporaryFolder } from "../../test/support/runtime.ts";
import { ChangeWatch } from "./change-watch.ts";
import { Worktree } from "./worktree.ts";

const cwd = mkdtempSync(join(tmpdir(), "quorate-worktree-"));
const git = (...words: readonly string[]) =>
  execFileSync("git", ["-c", "user.name=ann", "-c", "user.email=ann@example.com", ...words], {
    cwd,
    stdio: "pipe",
  });
git("init", "-q");
afterAll(() => rmSync(cwd, { recursive: true }));
afterEach(() => void vi.unstubAllEnvs());

const hourMs = 3_600_000;

test.skipIf(process.platform === "win32")("a link stands for its target before that exists", () => {
  symlinkSync("AGENTS.md", join(cwd, "CLAUDE.md"));
  symlinkSync("loop", join(cwd, "loop"));
  expect(["CLAUDE.md", "loop"].map((path) => new Worktree(cwd).areaOf(path))).toEqual(["AGENTS.md", "loop"]);
});

test("a file whose changes git does not show is never clean", async () => {
  const files = ["plain", "skipped", "assumed"];
  for (const name of files) writeFileSync(join(cwd, name), "1");
  git("add", ...files);
  git("commit", "-qm", "first");
  git("update-index", "--skip-worktree", "skipped");
  git("update-index", "--assume-unchanged", "assumed");
  expect(await cleanAmong([...files, ".git/config", "absent"], Date.now())).toEqual(["plain", "absent"]);
});

test("a file whose changes were stashed since its edit is not clean", async () => {
  const cleanSince = async (timeMs: number) => cleanAmong(["plain", "new", "absent"], timeMs);
  // No commit is that late, whatever second the test runs in.
  const editedMs = Date.now() + hourMs;
  dateCommits(editedMs);
  // With these settings of a user, `git log` lists no files for a stash.
  git("config", "log.showRoot", "false");
  git("config", "log.diffMerges", "off");
  for (const name of ["plain", "new"]) writeFileSync(join(cwd, name), "2");
  git("stash", "-u");
  expect(await cleanSince(editedMs)).toEqual(["absent"]);
  expect(await cleanSince(editedMs + 1000)).toEqual(["plain", "new", "absent"]);
  git("stash", "drop");
  writeFileSync(join(cwd, "plain"), "3");
  vi.stubEnv("GIT_SEQUENCE_EDITOR", "echo break >");
  git("rebase", "-i", "--autostash", "HEAD");
  expect(await cleanSince(editedMs)).toEqual(["new", "absent"]);
  git("rebase", "--abort");
});

test("a file that was undone is not clean while a commit may be under way, but a committed one is", async () => {
  const files = ["undone", "committed"];
  for (const name of files) writeFileSync(join(cwd, name), "1");
  git("add", ...files);
  dateCommits(Date.now() - hourMs);
  git("commit", "-qm", "second");
  rewrite("undone", "2");
  const editedMs = statSync(join(cwd, "undone")).ctimeMs;
  const clean = async () => cleanAmong(files, editedMs);
  rewrite("undone", "1");
  expect(await clean()).toEqual(files);
  writeFileSync(join(cwd, ".git/index.lock"), "");
  expect(await clean()).toEqual(["committed"]);
  rmSync(join(cwd, ".git/index.lock"));
  writeFileSync(join(cwd, "staged"), "1");
  git("add", "staged");
  expect(await clean()).toEqual(["committed"]);
  git("commit", "-qm", "third");
  expect(await clean()).toEqual(files);
});

test("a file that was committed since its edit is clean, whatever is stashed or staged", async () => {
  const folder = repositoryWith(["applied", "formatted"]);
  const editedMs = Date.now() - hourMs;
  writeFileSync(join(folder, "applied"), "2");
  git("-C", folder, "stash");
  git("-C", folder, "stash", "apply");
  writeFileSync(join(folder, "formatted"), "2");
  git("-C", folder, "commit", "-qam", "second");
  writeFileSync(join(folder, "staged"), "1");
  git("-C", folder, "add", "staged");
  expect(await cleanAmong(["applied", "formatted"], editedMs, folder)).toEqual(["applied", "formatted"]);
});

test("a file does not count as undone because another was edited before it", async () => {
  const folder = repositoryWith(["early", "late"]);
  writeFileSync(join(folder, "staged"), "1");
  git("-C", folder, "add", "staged");
  const lateMs = statSync(join(folder, "late")).ctimeMs;
  const edits = new Map(Object.entries({ early: lateMs - hourMs, late: lateMs }));
  expect([...(await new Worktree(folder).cleanAmong(edits))]).toEqual(["late"]);
});

test("a rebase puts a file aside in a linked worktree, too", async () => {
  const folder = join(temporaryFolder(), "side");
  git("-C", repositoryWith(["aside", "other"]), "worktree", "add", "-q", folder);
  const editedMs = Date.now() - hourMs;
  writeFileSync(join(folder, "aside"), "2");
  vi.stubEnv("GIT_SEQUENCE_EDITOR", "echo break >");
  git("-C", folder, "rebase", "-i", "--autostash", "HEAD");
  const areas = ["worktree:side/aside", "worktree:side/other"];
  expect(await cleanAmong(areas, editedMs, folder)).toEqual(["worktree:side/other"]);
});

test("a file with a blank name does not stand for its folder", () => {
  expect([" ", "src/ "].map((path) => new Worktree(cwd).areaOf(path))).toEqual([undefined, undefined]);
});

test("a shell that writes a file back as it was has not changed it", async () => {
  const watch = new ChangeWatch(new Worktree(cwd));
  const changedBy = async (files: Record<string, string>): Promise<readonly string[]> => {
    const found: string[] = [];
    watch.begin("shell", "bob", undefined);
    for (const [name, text] of Object.entries(files)) rewrite(name, text);
    await watch.look("shell", async (all) => void found.push(...all.map(({ area }) => area)));
    return found;
  };
  await changedBy({ same: "1", other: "1" });
  expect(await changedBy({ same: "1", other: "2" })).toEqual(["other"]);
});

test("few changed files are open at once, so that the agent has descriptors left", async () => {
  const folder = join(cwd, "many");
  git("init", "-q", folder);
  for (let name = 0; name < 200; name++) writeFileSync(join(folder, String(name)), "1");
  const { readFile } = promises;
  let [open, openMax] = [0, 0];
  const reading = vi.spyOn(promises, "readFile").mockImplementation(async (path) => {
    openMax = Math.max(openMax, ++open);
    return readFile(path).finally(() => open--);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    reading.mockRestore();
    syncBuiltinESMExports();
    rmSync(folder, { recursive: true });
  });
  await new Worktree(folder).changes();
  expect(reading).toHaveBeenCalledTimes(200);
  expect(openMax).toBeLessThanOrEqual(32);
});

test
  .skipIf(process.platform === "win32")
  .concurrent("a slow git runs once, and its filter gets the whole file", async (context) => {
    const { tree, go, sizes } = slowRepository("slow");
    expect([await tree.changes(), await tree.changes()]).toEqual([undefined, undefined]);
    writeFileSync(go, "");
    await context.expect.poll(() => readFileSync(sizes, "utf8")).toMatch(/^run\s+1000000\n/);
    await context.expect.poll(async () => tree.changes()).toBeDefined();
  });

test
  .skipIf(process.platform === "win32")
  .concurrent("runs of a git that hangs do not pile up", async (context) => {
    const { tree, go, sizes } = slowRepository("hanging");
    const ask = async (other: string) => cleanAmong(["large", other], Date.now(), tree.root);
    const runs = () => readFileSync(sizes, "utf8").match(/run/g)?.length;
    await Promise.all(["a", "b", "c", "d"].map(ask));
    await context.expect.poll(runs).toBe(4);
    expect(await ask("e")).toEqual([]);
    expect(runs()).toBe(4);
    writeFileSync(go, "");
    await context.expect.poll(async () => ask("e")).toEqual(["e"]);
  });

async function cleanAmong(
  areas: readonly string[],
  editedMs: number,
  folder = cwd,
): Promise<readonly string[]> {
  return [...(await new Worktree(folder).cleanAmong(new Map(areas.map((area) => [area, editedMs]))))];
}

/** A new repository, in which git waits at the file `large` until `go` exists. `sizes` logs each run of that filter. */
function slowRepository(name: string): { tree: Worktree; go: string; sizes: string } {
  const folder = join(cwd, name);
  git("init", "-q", folder);
  writeFileSync(join(folder, "large"), "1".repeat(1_000_000));
  git("-C", folder, "add", "large");
  writeFileSync(join(folder, ".gitattributes"), "large filter=slow");
  const wait = "while [ -d .git ] && [ ! -e .git/go ]; do sleep 0.05; done";
  git("-C", folder, "config", "filter.slow.clean", `echo run >> .git/sizes; ${wait}; wc -c >> .git/sizes`);
  utimesSync(join(folder, "large"), 1, 1);
  return { tree: new Worktree(folder), go: join(folder, ".git/go"), sizes: join(folder, ".git/sizes") };
}

/** Git dates its next commits and stashes at this time. */
function dateCommits(timeMs: number): void {
  vi.stubEnv("GIT_COMMITTER_DATE", `@${Math.floor(timeMs / 1000)} +0000`);
}

/** A new repository, in which these files were committed long ago. */
function repositoryWith(files: readonly string[]): string {
  const folder = temporaryFolder();
  git("init", "-q", folder);
  for (const name of files) writeFileSync(join(folder, name), "1");
  git("-C", folder, "add", ".");
  dateCommits(Date.now() - 2 * hourMs);
  git("-C", folder, "commit", "-qm", "first");
  vi.unstubAllEnvs();
  return folder;
}

/** Writes until the file's time has moved on. */
function rewrite(name: string, text: string): void {
  const changedMs = () => statSync(join(cwd, name), { throwIfNoEntry: false })?.ctimeMs;
  for (const before = changedMs(); changedMs() === before;) writeFileSync(join(cwd, name), text);
}
