/** One checkout of a project: the areas of its files, and what git says has changed. */
import { createHash } from "node:crypto";
import { existsSync, readlinkSync, type Stats, statSync } from "node:fs";
import { lstat, readFile } from "node:fs/promises";
import { dirname, isAbsolute, join, relative, resolve, sep } from "node:path";

import { nearestWith, type Project, projectAt, withParents } from "../client/project.ts";
import { dataFolderName } from "../client/find-socket.ts";
import { realPath } from "../files/access.ts";
import { inBatches } from "../platform/turns.ts";
import { anyOverlap, isPath, plainArea } from "../state/area-names.ts";
import { limits } from "../core/limits.ts";
import { gitStatus, putAside, trackedAmong } from "./git.ts";

/** With more changed files, checking each after every tool call would take too long. */
const changesMax = 2000;
/** We read at most this much of changed files after a tool call. The others are compared by their time. */
const readBytesMax = 16_000_000;
/** The agent needs descriptors for its journal and its clients, too. */
const openFilesMax = 32;
/** Links may form a circle. */
const linksMax = 8;

const linked = /^worktree:[^/]+\/?/;

/** The size of a file, and when it was last changed, renamed or created. Both are -1 if it is deleted. */
export interface FileStamp {
  readonly size: number;
  readonly changedMs: number;
  /** Of its content, if we have read it. Commit hooks and `git stash pop` write files back as they were. */
  readonly digest?: string | undefined;
  readonly isLink: boolean;
  /** It no longer differs from the last commit. A commit leaves its size and time as they were; undoing a change does not. */
  readonly isClean: boolean;
}

export class Worktree {
  readonly root: string;
  /** The same for all worktrees of a repository. */
  readonly main: string;
  /** Prefix of its files' areas. Empty in the main worktree. */
  readonly #prefix: string;

  /** `folder`: any folder in the worktree. */
  constructor(folder: string) {
    const { root, main = root, worktree } = sharedProjectAt(realPath(resolve(folder)));
    this.root = root;
    this.main = realPath(main);
    this.#prefix = worktree === undefined ? "" : `worktree:${worktree}/`;
  }

  /**
   * The area of a file, given by an absolute path or one from the root. Follows links, and takes the case of each name from the disk.
   * Undefined if it is in no worktree of this repository, or no area can have its name.
   */
  areaOf(path: string): string | undefined {
    const file = targetOf(resolve(this.root, path.replaceAll("\\", "/")));
    const around = new Worktree(file);
    return (around.main === this.main ? around : this).#areaAt(file);
  }

  /** The area of a symbolic link itself, given by its path from the root. */
  areaOfLink(path: string): string | undefined {
    return this.#areaAt(resolve(this.root, path.replaceAll("\\", "/")));
  }

  #areaAt(file: string): string | undefined {
    const within = relative(this.root, file);
    const isOutside = within === ".." || within.startsWith(`..${sep}`) || isAbsolute(within);
    const area = this.#prefix + within;
    // Names are trimmed, so a file named " " would stand for its whole folder.
    const isUnnamed = /\*|(?:^|[/\\])\s+$/.test(area);
    return isOutside || isUnnamed || Buffer.byteLength(area) > limits.nameBytesMax
      ? undefined
      : plainArea(area);
  }

  /**
   * The areas whose files git shows as unchanged or committed. Not those that are ignored, in another worktree or put aside, or if
   * git can't say. `edits`: when each area was last edited.
   */
  async cleanAmong(edits: ReadonlyMap<string, number>): Promise<ReadonlySet<string>> {
    const files = [...edits]
      .filter(([area]) => area.startsWith(this.#prefix) && isPath(area.slice(this.#prefix.length)))
      .map(([area, editedMs]) => {
        const file = join(this.root, area.slice(this.#prefix.length));
        // It may be in a submodule.
        const root = nearestWith(dirname(file), ".git") ?? this.root;
        return { area, editedMs, root, path: relative(root, file).replaceAll(sep, "/") || "." };
      });
    const clean = new Set<string>();
    for (const [root, those] of Map.groupBy(files, (file) => file.root)) {
      const paths = those.map(({ path }) => path);
      // oxlint-disable-next-line no-await-in-loop -- one repository at a time
      const [changed, tracked] = await Promise.all([
        gitStatus(root, ["--", ...paths]),
        trackedAmong(root, paths),
      ]);
      // If git spells a name differently, we can't tell which file it means.
      if (changed === undefined || !changed.every((path) => anyOverlap([path], paths))) continue;
      const isWatched = (path: string): boolean => tracked.includes(path) || !existsSync(join(root, path));
      const unchanged = those.filter(({ path }) => isWatched(path) && !anyOverlap([path], changed));
      if (unchanged.length === 0) continue;
      // oxlint-disable-next-line no-await-in-loop -- one repository at a time
      const aside = await putAside(root, unchanged);
      for (const { area, path } of unchanged) if (!aside.includes(path)) clean.add(area);
    }
    return clean;
  }

  /** The files that differ from the last commit, or did so `before`, by their paths from the root. Undefined if git can't say. */
  async changes(
    before: ReadonlyMap<string, FileStamp> = new Map(),
  ): Promise<ReadonlyMap<string, FileStamp> | undefined> {
    const paths = await gitStatus(this.root, ["--ignore-submodules"]);
    if (paths === undefined || paths.length > changesMax) return undefined;
    const differing = new Set(paths);
    const cleaned = [...before].flatMap(([path, { isClean }]) =>
      isClean || differing.has(path) ? [] : path,
    );
    let bytesLeft = readBytesMax;
    const digestOf = async (path: string, { size, ctimeMs }: Stats): Promise<string | undefined> => {
      const old = before.get(path);
      if (old?.size === size && old.changedMs === ctimeMs) return old.digest;
      if (size > bytesLeft) return undefined;
      bytesLeft -= size;
      const content = await readFile(join(this.root, path)).catch(() => undefined);
      return content && createHash("sha256").update(content).digest("hex");
    };
    const stampOf = async (path: string): Promise<[string, FileStamp]> => {
      const found = await lstat(join(this.root, path)).catch(() => undefined);
      const [isLink, isClean] = [found?.isSymbolicLink() === true, !differing.has(path)];
      const digest = found?.isFile() ? await digestOf(path, found) : undefined;
      return [path, { size: found?.size ?? -1, changedMs: found?.ctimeMs ?? -1, digest, isLink, isClean }];
    };
    // Git lists a folder only if it is a nested repository.
    const files = [...paths, ...cleaned].filter((path) => !path.endsWith("/"));
    return new Map(await inBatches(files, openFilesMax, async (some) => Promise.all(some.map(stampOf))));
  }

  /** The latest time at which a missing file can have been deleted: that changes the folder around it. */
  deletedByMs(path: string): number {
    try {
      return statSync(withParents(join(this.root, path)).find(existsSync)!).ctimeMs;
    } catch {
      return Infinity;
    }
  }
}

/** The file that a write to this path changes. Unlike `realPath`, it follows a link to a file that does not exist yet. */
function targetOf(path: string, linksLeft: number = linksMax): string {
  const file = realPath(path);
  try {
    return linksLeft === 0 ? file : targetOf(resolve(dirname(file), readlinkSync(file)), linksLeft - 1);
  } catch {
    return file;
  }
}

/** All sessions must name a file alike. So without git, the data folder marks the root. */
function sharedProjectAt(folder: string): Project {
  const project = projectAt(folder);
  if (existsSync(join(project.root, ".git"))) return project;
  return { ...project, root: nearestWith(folder, dataFolderName) ?? project.root };
}

/** The area without its worktree prefix. */
export function inAnyWorktree(area: string): string {
  return area.replace(linked, "") || ".";
}
