/**
 * Detects copies of data folders. A copy has the same identity, key and promises, and the two agents must not both run:
 * neither knows what the other promised. The lock file names the folder's earlier path. If the same private key is still
 * there, the folder was copied, not moved.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { notDone } from "../core/errors.ts";
import { lockHolder } from "./folder-lock.ts";
import { newestIn, inodeAt, readOwner } from "./lock-owner.ts";

export interface Original {
  readonly path: string;
  /** The process that uses it, if any. */
  readonly usedBy: number | undefined;
}

/** The folder that this one was copied from. Undefined if it is not a copy, or if the original is gone. */
export async function originalOf(path: string): Promise<Original | undefined> {
  const key = keyIn(path);
  const owner = key === undefined ? undefined : readOwner(path, newestIn(path));
  if (owner === undefined) return undefined;
  // Earlier programs wrote only the socket's path.
  const before = owner.folder ?? dirname(owner.socket);
  if (inodeAt(before) === inodeAt(path) || keyIn(before) !== key) return undefined;
  return { path: before, usedBy: await lockHolder(before) };
}

/** Rejects with `DATA_FOREIGN` if the folder is a copy of one that is in use. */
export async function rejectCopyInUse(path: string): Promise<void> {
  const { path: original, usedBy } = (await originalOf(path)) ?? {};
  if (usedBy === undefined) return;
  throw notDone(
    "DATA_FOREIGN",
    `The data folder ${path} is a copy of ${original}, which process ${usedBy} uses.`,
    "A copy does not make a second agent. Make a new one with `quorate init`, or a cluster of its own: quorate up --fresh.",
  );
}

function keyIn(folder: string): string | undefined {
  try {
    return readFileSync(join(folder, "key.pem"), "utf8");
  } catch {
    return undefined;
  }
}
