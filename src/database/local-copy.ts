/** A local copy of the database's data folder, in the system's temporary folder. */
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { notDone } from "../core/errors.ts";
import { newClusterId } from "../files/cluster-id.ts";
import { createDataFolder, renewKey } from "../files/data-folder.ts";
import { recoveriesFile } from "../files/recoveries.ts";
import type { Engine } from "./engine.ts";
import { FileLoader } from "./file-loader.ts";
import { StoredFiles } from "./stored-files.ts";
import type { Writer } from "./writer.ts";
import { processExists } from "../platform/process-exists.ts";

/** The one member of all groups in a database. All replicas take this name. */
export const memberId = "agent_1";

const prefix = "quorate-copy-";
const own = new Set<string>();

export class LocalCopy implements Disposable {
  readonly path: string;
  readonly loader: FileLoader;
  readonly #parent: string;

  constructor(engine: Engine) {
    removeOrphans();
    this.#parent = mkdtempSync(join(tmpdir(), `${prefix}${process.pid}-`));
    own.add(this.#parent);
    this.path = join(this.#parent, memberId);
    this.loader = new FileLoader(engine, this.path);
  }

  /** Creates a new data folder here. */
  create(cluster: Uint8Array = newClusterId()): void {
    createDataFolder(this.path, { agent: memberId, cluster });
  }

  /** Downloads the folder from the database, and generates a key: private keys are never stored there. */
  async load(writer: Writer): Promise<StoredFiles> {
    const files = await this.loader.load(writer);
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
    rmSync(this.#parent, { recursive: true, force: true });
    own.delete(this.#parent);
  }
}

/** Deletes the copies of killed processes. Such a process may have had our pid, as is usual in a container. */
function removeOrphans(): void {
  for (const name of readdirSync(tmpdir())) {
    const [path, pid] = [join(tmpdir(), name), Number.parseInt(name.slice(prefix.length), 10)];
    if (!name.startsWith(prefix) || !(pid > 0) || (pid === process.pid ? own.has(path) : processExists(pid)))
      continue;
    try {
      rmSync(path, { recursive: true, force: true });
    } catch {
      // It belongs to another user.
    }
  }
}
