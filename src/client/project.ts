/**
 * The project that a folder belongs to: its git repository, or else the nearest folder with a `package.json`. A submodule
 * belongs to the repository around it. Reads git's own files, so it works without git.
 */
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { realPath } from "../files/access.ts";

export interface Project {
  readonly root: string;
  /** In a linked worktree: the main worktree, or the folder of a repository that has none. */
  readonly main: string | undefined;
  /** In a linked worktree: the name that git has for it. */
  readonly worktree?: string;
  /** Where its agents' data may be, the most likely folder first. */
  readonly folders: readonly string[];
}

export function projectAt(from: string): Project {
  const above = withParents(resolve(from));
  const inner = nearestWith(from, ".git");
  const repository = inner === undefined ? undefined : outermost(inner);
  const link = repository === undefined ? undefined : linkOf(repository);
  if (repository === undefined || link === undefined)
    return {
      root: repository ?? nearestWith(from, "package.json") ?? resolve(from),
      main: undefined,
      folders: above,
    };
  // The worktree's own folders, then the same places in the main worktree.
  const own = above.slice(0, above.indexOf(repository) + 1);
  const same = withParents(join(link.main, relative(repository, resolve(from))));
  return { root: repository, ...link, folders: [...own, ...same, ...above] };
}

/** The folder, and all above it. */
export function withParents(folder: string): readonly string[] {
  const parent = dirname(folder);
  return parent === folder ? [folder] : [folder, ...withParents(parent)];
}

/** The folder, or the nearest above it, that has a file or folder of this name. */
export function nearestWith(from: string, name: string): string | undefined {
  return withParents(resolve(from)).find((folder) => existsSync(join(folder, name)));
}

/** The repository, or the one around it if it is a submodule. */
function outermost(root: string): string {
  const isTop = dirname(root) === root || linkOf(root) !== undefined;
  const outer = isTop ? undefined : nearestWith(dirname(root), ".gitmodules");
  return outer !== undefined && submodulesOf(outer).includes(realPath(root)) ? outermost(outer) : root;
}

/** Their folders. Not every repository below is one: a home folder may be a repository, too. */
function submodulesOf(root: string): readonly string[] {
  try {
    const paths = readFileSync(join(root, ".gitmodules"), "utf8").matchAll(/^\s*path\s*=\s*"?(.+?)"?\s*$/gm);
    return Array.from(paths, ([, path]) => realPath(resolve(root, path!)));
  } catch {
    return [];
  }
}

/**
 * Undefined unless `folder` is the root of a linked worktree: only there, `.git` is a file that names a folder with a
 * `commondir`. A submodule's has none.
 */
function linkOf(folder: string): { readonly main: string; readonly worktree: string } | undefined {
  try {
    const [, gitFolder = ""] = /^gitdir: (.+)/.exec(readFileSync(join(folder, ".git"), "utf8")) ?? [];
    const own = resolve(folder, gitFolder);
    const common = resolve(own, readFileSync(join(own, "commondir"), "utf8").trimEnd());
    // Submodules name their worktree. A bare repository in a hidden folder, like `.bare`, belongs to the folder around it.
    const [, named] = /^\s*worktree = (.+)/m.exec(readFileSync(join(common, "config"), "utf8")) ?? [];
    const main = resolve(common, named ?? (basename(common).startsWith(".") ? ".." : "."));
    return { main, worktree: basename(own) };
  } catch {
    return undefined;
  }
}
