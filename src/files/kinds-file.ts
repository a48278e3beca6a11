/**
 * Records the kind of each state of an agent's groups. Logs and snapshots have only their names, which users choose. `recover` and
 * `--gates-from` need the kinds to replay a log without the user's program.
 */
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { GroupName } from "../core/ids.ts";
import type { AnyStateMachine } from "../core/machine.ts";
import { stockKinds, stockMachine } from "../platform/stock-machines.ts";
import { readOrEmpty } from "./cluster-file.ts";
import { writeFileDurably } from "./durable-file.ts";

export type MachinesByName = Readonly<Record<string, AnyStateMachine>>;
/** By name: a built-in kind, `custom`, or null if two programs disagreed. */
type Kinds = Readonly<Record<string, string | null>>;

/** Precedes the kind of a state that the last program lacked, as after a rollback. It may still have data. */
const dropped = "dropped ";

export class KindsFile {
  readonly #path: string;
  readonly #groups: Map<string, Kinds>;
  #isSaved = true;

  constructor(dataFolder: string) {
    this.#path = join(dataFolder, "kinds.json");
    this.#groups = readOrEmpty<Kinds>(this.#path, (kinds) =>
      Object.values(kinds).every((kind) => kind === null || typeof kind === "string"),
    );
  }

  /** Empty machines for the group's states of built-in kinds. Undefined if the group was never recorded. */
  machinesOf(group: GroupName, of: "last program" | "all programs"): MachinesByName | undefined {
    const kinds = this.#groups.get(group);
    if (kinds === undefined) return undefined;
    const known = Object.entries(kinds).flatMap(([name, recorded]) =>
      stockKinds
        .filter((kind) => recorded === kind || (of === "all programs" && recorded === dropped + kind))
        .map((kind) => [name, stockMachine(kind)] as const),
    );
    return Object.fromEntries(known);
  }

  /** The states on whose kind two programs disagreed. */
  doubtfulIn(group: GroupName): readonly string[] {
    return Object.entries(this.#groups.get(group) ?? {}).flatMap(([name, kind]) =>
      kind === null ? [name] : [],
    );
  }

  has(group: string): boolean {
    return this.#groups.has(group);
  }

  /** Returns the states whose kind has changed. */
  note(group: GroupName, byName: ReadonlyMap<string, string | undefined>): readonly string[] {
    const recorded = Object.entries(this.#groups.get(group) ?? {});
    const before = new Map(
      recorded.map(([name, kind]) => [name, kind && dropped + kind.replace(dropped, "")]),
    );
    const named = [...byName].map(
      ([name, kind = "custom"]) =>
        [name, before.has(name) && before.get(name) !== dropped + kind ? null : kind] as const,
    );
    const kinds = Object.fromEntries([...before, ...named]);
    this.#isSaved &&= isDeepStrictEqual(this.#groups.get(group), kinds);
    this.#groups.set(group, kinds);
    return named.flatMap(([name, kind]) => (kind === null && before.get(name) !== null ? [name] : []));
  }

  /** Separate from `note`, so that a thousand new groups share one sync. */
  save(): void {
    if (this.#isSaved) return;
    writeFileDurably(this.#path, `${JSON.stringify(Object.fromEntries(this.#groups))}\n`, 0o644);
    this.#isSaved = true;
  }
}
