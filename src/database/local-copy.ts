/** A local copy of the database's data folder, in the system's temporary folder. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { thrownMessage } from "../core/arguments.ts";
import { notDone } from "../core/errors.ts";
import { unusable } from "../files/access.ts";
import { newClusterId } from "../files/cluster-id.ts";
import { createDataFolder, renewKey } from "../files/data-folder.ts";
import { FolderLock, LockHolder } from "../files/folder-lock.ts";
import { ownersIn } from "../files/lock-owner.ts";
import { recoveriesFile } from "../files/recoveries.ts";
import type { Engine } from "./engine.ts";
import { FileLoader } from "./file-loader.ts";
import { StoredFiles } from "./stored-files.ts";
import type { Writer } from "./writer.ts";

/** The one member of all groups in a database. All replicas take this name. */
export const memberId = "agent_1";

const prefix = "quorate-mirror-";
/** A younger folder may be about to get its lock. */
const unlockedMsMax = 60_000;

export class LocalCopy implements Disposable {
  readonly path: string;
  readonly loader: FileLoader;
  readonly #parent: string;
  /** Tells other replicas that the copy is in use. A process id would not, in containers and worker threads. */
  readonly #lock: FolderLock;

  private constructor(engine: Engine, parent: string, lock: FolderLock) {
    this.#parent = parent;
    this.#lock = lock;
    this.path = join(parent, memberId);
    this.loader = new FileLoader(engine, this.path);
  }

  /** An empty copy. Rejects with `DENIED` if the temporary folder can't be used. */
  static async open(engine: Engine): Promise<LocalCopy> {
    let parent: string | undefined;
    try {
      mkdirSync(tmpdir(), { recursive: true });
      const others = readdirSync(tmpdir()).filter((name) => name.startsWith(prefix));
      // One that can't be checked or deleted belongs to another user.
      await Promise.allSettled(others.map(async (name) => removeIfOrphan(join(tmpdir(), name))));
      parent = mkdtempSync(join(tmpdir(), prefix));
      return new LocalCopy(engine, parent, await FolderLock.acquire(parent));
    } catch (error) {
      if (parent !== undefined) rmSync(parent, { recursive: true, force: true });
      throw notDone(
        "DENIED",
        `The temporary folder can't hold a copy of ${engine.name}: ${thrownMessage(error)}`,
        "Set TMPDIR to a folder that this user can write to.",
        error,
      );
    }
  }

  /** Whether something has deleted the folder. */
  get isLost(): boolean {
    return this.#lock.loss() !== undefined;
  }

  /** Creates a new data folder here. */
  create(cluster: Uint8Array = newClusterId()): void {
    createDataFolder(this.path, { agent: memberId, cluster });
  }

  /** Downloads the folder from the database, and generates a key: private keys are never stored there. */
  async load(writer: Writer): Promise<StoredFiles> {
    const files = await this.loader.load(writer).catch((error: NodeJS.ErrnoException) => {
      throw error.code === "ENOENT" ? unusable(this.path, error) : error;
    });
    requireWhole(this.path, files);
    if (!files.byPath.has("identity.json"))
      throw notDone(
        "DATA_MISSING",
        `The files of ${writer.engine.name} are gone.`,
        "Put them back, or remove its head, too: docs/database.md says how.",
      );
    renewKey(this.path);
    return files;
  }

  /** Replaces the database's files by this copy. Rejects with `DISK_FULL` if the next snapshot would not fit beside it. */
  async store(writer: Writer): Promise<void> {
    const within = (folder: string): string[] =>
      readdirSync(join(this.path, folder)).map((name) => `${folder}/${name}`);
    const snapshots = within("snapshots");
    const needed = 2 * snapshots.reduce((sum, path) => sum + statSync(join(this.path, path)).size, 0);
    const room = (await writer.engine.room()) ?? Infinity;
    if (needed > room)
      throw notDone(
        "DISK_FULL",
        `The state and its next snapshot need ${needed} bytes, and ${writer.engine.name} has room for ${Math.max(0, Math.floor(room))}.`,
        "Compact etcd, or raise its quota and say so with ?quota=BYTES.",
      );
    const small = ["identity.json", recoveriesFile].filter((path) => existsSync(join(this.path, path)));
    await StoredFiles.replace(writer, this.path, [...small, ...within("journal"), ...snapshots]);
  }

  [Symbol.dispose](): void {
    this.loader.stop();
    this.#lock.release();
    rmSync(this.#parent, { recursive: true, force: true });
  }
}

/**
 * Systems clean their temporary folder, also after the last pass. A journal without its newest segment looks whole, but lacks
 * acknowledged entries (E7). Throws `DENIED`, after which a running replica loads another copy.
 */
export function requireWhole(folder: string, files: StoredFiles): void {
  try {
    for (const path of files.byPath.keys()) statSync(join(folder, path));
  } catch (error) {
    throw unusable(folder, error);
  }
}

/** Deletes the copy of a killed process. */
async function removeIfOrphan(path: string): Promise<void> {
  if (ownersIn(path).length === 0 && Date.now() - statSync(path).mtimeMs < unlockedMsMax) return;
  if ((await LockHolder.of(path)) === undefined) rmSync(path, { recursive: true, force: true });
}
