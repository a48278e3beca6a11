/** What hooks ask git. An answer is undefined if git fails or is slow. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { lstat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { projectAt } from "../client/project.ts";

/** A hook must answer, so we stop waiting for git after this time. */
const gitMsMax = 2000;
/** We kill git only if it hangs: each kill would make Git LFS leave a partial copy of a large file behind. */
const hangMs = 600_000;
/** With so many overdue runs in a folder, we start no more there. */
const overdueMax = 4;

/** The runs of git that we no longer wait for, with their folders. We don't start them again meanwhile. */
const overdue = new Map<string, string>();

/** The paths that differ from the last commit. */
export async function gitStatus(
  cwd: string,
  more: readonly string[],
): Promise<readonly string[] | undefined> {
  const status = ["status", "--porcelain", "-z", "--no-renames", "--untracked-files=all"];
  return (await git(cwd, [...status, ...more]))?.map((line) => line.slice(3));
}

/** The paths that git compares. It never shows a change in one that is ignored, in `.git`, or marked as with `--skip-worktree`. */
export async function trackedAmong(cwd: string, paths: readonly string[]): Promise<readonly string[]> {
  const listed = await git(cwd, ["ls-files", "-vz", "--", ...paths]);
  return paths.filter((path) => listed?.includes(`H ${path}`));
}

/**
 * The paths whose changes may come back, unless they were committed since their edit. They are stashed, or a commit is under way:
 * `pre-commit` hides unstaged changes while it runs.
 */
export async function putAside(
  cwd: string,
  files: readonly { readonly path: string; readonly editedMs: number }[],
): Promise<readonly string[]> {
  const [paths, times] = [files.map(({ path }) => path), files.map(({ editedMs }) => editedMs)];
  const { root, worktree } = projectAt(cwd);
  const own = worktree === undefined || root !== cwd ? "" : `worktrees/${worktree}/`;
  // The newest stash, its untracked files, and what an unfinished merge or rebase has put aside.
  const stashes = ["refs/stash", "refs/stash^3", "MERGE_AUTOSTASH", `${own}rebase-merge/autostash`];
  const inStashes = ["--no-walk", "--ignore-missing", "-m", "--first-parent", ...stashes, "--", ...paths];
  const [stashed = paths, committed, staged, [lock = ""] = [], stats] = await Promise.all([
    filesOfCommits(cwd, Math.floor(Math.min(...times) / 1000), inStashes),
    committedAfter(cwd, Math.max(...times)),
    git(cwd, ["diff", "--cached", "--name-only", "-z"]),
    git(cwd, ["rev-parse", "--git-path", "index.lock"]),
    Promise.all(paths.map(async (path) => lstat(join(cwd, path)).catch(() => undefined))),
  ]);
  // `git commit FILE` stages in an index of its own, and locks the real one.
  const mayCommit = staged?.length !== 0 || existsSync(resolve(cwd, lock.trimEnd()));
  const undone = paths.filter((_, at) => mayCommit && (stats[at]?.ctimeMs ?? 0) > times[at]!);
  return [...stashed, ...undone].filter((path) => !committed?.includes(path));
}

/** The files of the commits that were made here after that time. Git counts whole seconds. */
export async function committedAfter(cwd: string, timeMs: number): Promise<readonly string[] | undefined> {
  return filesOfCommits(cwd, Math.ceil(timeMs / 1000), ["-g", "--grep-reflog=^commit"]);
}

async function filesOfCommits(
  cwd: string,
  sinceSeconds: number,
  commits: readonly string[],
): Promise<readonly string[] | undefined> {
  const files = ["--format=", "--name-only", "-z", "--no-renames", "--no-show-signature"];
  // A user's settings could hide the files of a stash, which is a merge with a root commit.
  const defaults = ["-c", "log.showRoot=true", "-c", "log.diffMerges=separate"];
  return git(cwd, [...defaults, "log", `--since=@${sinceSeconds}`, ...files, ...commits]);
}

/** The lines of a command with `-z`. */
async function git(cwd: string, words: readonly string[]): Promise<readonly string[] | undefined> {
  // Take no lock, which could make a commit fail, and start no file system monitor.
  const quiet = ["--no-optional-locks", "--literal-pathspecs", "-c", "core.fsmonitor=false"];
  // If a git hook has started this process, these would name its repository.
  const env = { ...process.env, GIT_DIR: undefined, GIT_WORK_TREE: undefined, GIT_INDEX_FILE: undefined };
  const key = [cwd, ...words].join("\0");
  const overdueHere = [...overdue.values()].filter((folder) => folder === cwd);
  if (overdue.has(key) || overdueHere.length >= overdueMax) return undefined;
  try {
    const run = promisify(execFile)("git", [...quiet, ...words], { cwd, env, timeout: hangMs });
    // This timer must fire before that of `execFile`. After a suspension, that one drops git's output and still reports success.
    const ended = await Promise.race([run, sleep(gitMsMax, undefined, { ref: false })]);
    if (ended === undefined) {
      overdue.set(key, cwd);
      void run.catch(() => {}).then(() => overdue.delete(key));
    }
    return ended?.stdout.split("\0").filter(Boolean);
  } catch {
    return undefined;
  }
}
