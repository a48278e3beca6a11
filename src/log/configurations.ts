import {
  assert,
  emptyBytes,
  equalBytes,
  present,
  type AgentId,
  type LogIndex,
  type Members,
} from "../core/index.ts";

interface Configuration {
  /** The index of its entry, or the start of the log. */
  readonly index: LogIndex;
  readonly members: Members;
}

/**
 * The group's members as of each index of the log. The newest configuration is in force as soon as its entry is in the log,
 * committed or not (thesis, section 4.1). If that entry is truncated, the previous one is in force again.
 */
export class Configurations {
  /** Ascending. The first is the start of the log. Never empty. */
  #all: Configuration[];

  constructor(founding: Members) {
    this.#all = [{ index: 0 as LogIndex, members: founding }];
  }

  /** The configuration in force. */
  get newest(): Members {
    return this.#all[this.#all.length - 1]!.members;
  }

  get newestIndex(): LogIndex {
    return this.#all[this.#all.length - 1]!.index;
  }

  /** Undefined if the log starts from the newest one. */
  get previous(): Members | undefined {
    return this.#all.at(-2)?.members;
  }

  /** The configuration as of `index`. */
  at(index: LogIndex): Members {
    const found = this.#all.findLast((configuration) => configuration.index <= index);
    return present(found, "the members before the start of the log are unknown").members;
  }

  /** The index since which this member has had its key. 0 if it has none. */
  keyIndexOf(id: AgentId): LogIndex {
    const key = this.newest.keys.get(id);
    if (key === undefined) return 0 as LogIndex;
    const before = this.#all.findLastIndex(
      ({ members }) => !equalBytes(members.keys.get(id) ?? emptyBytes, key),
    );
    return this.#all[before + 1]!.index;
  }

  add(index: LogIndex, members: Members): void {
    assert(index > this.newestIndex, "configurations are added in log order");
    this.#all.push({ index, members });
  }

  truncate(last: LogIndex): void {
    while (this.#all.length > 1 && this.newestIndex > last) this.#all.pop();
  }

  /** The log now starts after `index`, with `members`. Keeps later configurations. */
  startAt(index: LogIndex, members: Members): void {
    this.#all = [{ index, members }, ...this.#all.filter((later) => later.index > index)];
  }
}
