/**
 * Stores what an agent knows of its groups but their journals lack: the last entry known to be committed, which a leader
 * must not replace after a restart; the kinds of their states; unfinished repairs;
 * and why a group has stopped, which only an operator can resolve.
 */
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Contradiction } from "../core/boundary.ts";
import type { GroupName } from "../core/ids.ts";
import type { LogEnd } from "../log/messages.ts";
import type { Remembered } from "../log/options.ts";
import { readJsonFile, readOrEmpty } from "./cluster-file.ts";
import { writeFileDurably } from "./durable-file.ts";
import { KindsFile } from "./kinds-file.ts";
import { RepairsFile } from "./repairs-file.ts";

const decidedFile = "decided.json";
const stoppedFile = "stopped.json";

export class GroupMemory {
  readonly kinds: KindsFile;
  readonly repairs: RepairsFile;
  readonly #decidedPath: string;
  readonly #stoppedPath: string;
  readonly #decided: Map<string, LogEnd>;
  readonly #stopped: Map<string, Contradiction>;

  /** Throws `DATA_CORRUPT` if the list of stopped groups can't be read. */
  constructor(dataFolder: string) {
    this.#decidedPath = join(dataFolder, decidedFile);
    this.#stoppedPath = join(dataFolder, stoppedFile);
    this.#decided = readOrEmpty(this.#decidedPath);
    this.kinds = new KindsFile(dataFolder);
    this.repairs = new RepairsFile(dataFolder);
    const stopped = existsSync(this.#stoppedPath) ? readJsonFile(this.#stoppedPath, "list of groups") : {};
    this.#stopped = new Map(Object.entries(stopped as Record<string, Contradiction>));
  }

  of(group: GroupName): Remembered {
    return { decided: this.#decided.get(group), contradiction: this.#stopped.get(group) };
  }

  /** The last stored committed index. */
  decidedIn(group: GroupName): number {
    return this.#decided.get(group)?.index ?? 0;
  }

  /** Not synced. If a power failure loses it, the only effect is that a leader without the committed entries may go undetected. */
  noteDecided(ends: ReadonlyMap<GroupName, LogEnd>): void {
    if (ends.size === 0) return;
    for (const [group, end] of ends) this.#decided.set(group, end);
    writeFileSync(`${this.#decidedPath}.new`, `${JSON.stringify(Object.fromEntries(this.#decided))}\n`);
    renameSync(`${this.#decidedPath}.new`, this.#decidedPath);
  }

  stop(group: GroupName, contradiction: Contradiction): void {
    this.#stopped.set(group, contradiction);
    const text = JSON.stringify(Object.fromEntries(this.#stopped), undefined, 2);
    writeFileDurably(this.#stoppedPath, `${text}\n`, 0o644);
  }
}

/** Called when an operator has chosen this agent's history as the valid one. */
export function clearStoppedGroups(dataFolder: string): void {
  rmSync(join(dataFolder, stoppedFile), { force: true });
}
