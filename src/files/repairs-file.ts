/** Records an agent's role in a group when its repair begins. The group forgets the role once it has removed the agent. */
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { GroupName } from "../core/ids.ts";
import type { MemberStep } from "../core/members.ts";
import { readOrEmpty } from "./cluster-file.ts";
import { syncFolder, writeFileDurably } from "./durable-file.ts";

export type Part = MemberStep["kind"];

export class RepairsFile {
  readonly #path: string;
  readonly #parts: Map<string, Part>;

  constructor(dataFolder: string) {
    this.#path = join(dataFolder, "repairs.json");
    this.#parts = readOrEmpty(this.#path);
  }

  partIn(group: GroupName): Part | undefined {
    return this.#parts.get(group);
  }

  /** Undefined: the repair is over. */
  note(group: GroupName, part: Part | undefined): void {
    if (this.#parts.get(group) === part) return;
    if (part === undefined) this.#parts.delete(group);
    else this.#parts.set(group, part);
    try {
      this.#store();
    } catch {
      // The repair goes on without the file. If it is then interrupted, an operator has to add the agent again.
    }
  }

  /** Removing works on a full disk, too. A record that outlived its repair would undo a later `members remove`. */
  #store(): void {
    if (this.#parts.size > 0)
      return writeFileDurably(this.#path, `${JSON.stringify(Object.fromEntries(this.#parts))}\n`, 0o644);
    rmSync(this.#path, { force: true });
    syncFolder(dirname(this.#path));
  }
}
