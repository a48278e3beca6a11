/**
 * Lists the kinds of state that an agent's groups have used, one line each. A program without one of them skips its commands in the log, so
 * its next snapshot would drop them for good (D58). The log can't tell: earlier builds also logged commands for kinds that never existed.
 */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { GroupName } from "../core/ids.ts";

export class UsedKinds {
  readonly #path: string;
  /** By group, as JSON strings. */
  readonly #kinds = new Map<string, Set<string>>();

  constructor(dataFolder: string) {
    this.#path = join(dataFolder, "kinds.txt");
    const text = existsSync(this.#path) ? readFileSync(this.#path, "utf8") : "";
    for (const [, group, kind] of text.matchAll(/^\s*(\S+) (".*")/gm)) this.#of(group!).add(kind!);
  }

  /** Not synced: after a power failure, the replay adds it again. The line break comes first, in case the last line is torn. */
  add(group: GroupName, kind: string): void {
    const quoted = JSON.stringify(kind);
    if (this.#of(group).has(quoted)) return;
    appendFileSync(this.#path, `\n${group} ${quoted}`);
    this.#of(group).add(quoted);
  }

  /** Why a program with only these kinds must take no snapshot of the group. Undefined if it may. */
  objection(group: GroupName, kinds: Iterable<string>): string | undefined {
    const lacked = new Set(this.#of(group));
    for (const kind of kinds) lacked.delete(JSON.stringify(kind));
    if (lacked.size === 0) return undefined;
    const next = `Start the program that has it. To drop it, delete its line in ${this.#path} and restart`;
    return `the log has state that this program lacks: ${[...lacked].join(", ")}. ${next}`;
  }

  #of(group: string): Set<string> {
    const kinds = this.#kinds.get(group) ?? new Set();
    this.#kinds.set(group, kinds);
    return kinds;
  }
}
