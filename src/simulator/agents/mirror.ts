/**
 * Rebuilds an agent's state from the records that it writes to its journal: once from all of them, once from the durable
 * ones. The checks compare the agent's messages and status with this, so they trust neither the core nor the journal.
 */
import { entryIndex, entryLength, entryPayload, entryTerm, isMembersEntry } from "../../core/entry.ts";
import { present } from "../../core/assert.ts";
import type { AgentId } from "../../core/ids.ts";
import type { Members } from "../../core/members.ts";
import { decodeMembers } from "../../log/fields.ts";
import type { BaseRecord, HardState, LogEnd, LogRecord } from "../../log/messages.ts";
import { Violation } from "../violation.ts";

/** Term of an entry that the records no longer contain. */
export const unknownTerm = -1;

/** The members from the entry at `index` on. */
export interface Configuration {
  readonly index: number;
  readonly members: Members;
}

/** The terms and configurations in a record. */
interface Entries {
  readonly terms: readonly number[];
  readonly configurations: readonly Configuration[];
}

const noEntries: Entries = { terms: [], configurations: [] };

/** Term, vote, log and members, computed from records. */
export class RecordedState {
  term = 0;
  vote: string | undefined;
  /** How long the agent must not vote for another candidate, in microseconds. */
  pledge = 0;
  /** Term of the entry at each index, as far as known. Index 0 is the base of an empty log. */
  terms: number[] = [0];
  /** Index of the snapshot below the log; 0: none. */
  base = 0;
  /** By rising index. The first is that of the log's base, the last is in force. */
  #configurations: Configuration[];

  /** `founding`: the members before there is any record. */
  constructor(founding: Members) {
    this.#configurations = [{ index: 0, members: founding }];
  }

  get last(): number {
    return this.terms.length - 1;
  }

  /** The last entry of an earlier term. */
  endBefore(term: number): LastEntry {
    let index = this.last;
    while (index > 0 && (this.terms[index] ?? 0) >= term) index -= 1;
    return { index, term: this.terms[index] ?? 0 };
  }

  /** The newest configuration in the log, committed or not. */
  get configuration(): Configuration {
    return present(this.#configurations.at(-1), "a log starts from some members");
  }

  /** The configuration before the newest; undefined if the log's base has the newest. */
  get previousConfiguration(): Configuration | undefined {
    return this.#configurations.at(-2);
  }

  configurationsBetween(first: number, last: number): readonly Configuration[] {
    return this.#configurations.filter(({ index }) => index >= first && index <= last);
  }

  fold(record: LogRecord, entries: Entries): void {
    switch (record.kind) {
      case "base":
        this.#foldBase(record);
        if (record.hardState !== undefined) this.#foldHardState(record.hardState);
        return;
      case "hardState":
        this.#foldHardState(record);
        return;
      case "entries":
        for (let index = this.terms.length; index < record.run.first; index++) this.terms.push(unknownTerm);
        this.terms.length = record.run.first;
        for (const term of entries.terms) this.terms.push(term);
        while (this.configuration.index >= record.run.first) this.#configurations.pop();
        this.#configurations.push(...entries.configurations);
        return;
    }
  }

  #foldHardState({ term, votedFor, pledge }: HardState): void {
    this.term = term;
    this.vote = votedFor;
    this.pledge = pledge ?? 0;
  }

  /** Keeps a log that contains the base's entry or starts after it. Any other log is replaced, and its entries become unknown. */
  #foldBase({ index, term, members }: BaseRecord): void {
    const there = this.terms[index];
    if (there !== term && there !== unknownTerm) {
      this.terms = new Array<number>(index).fill(unknownTerm);
      this.terms.push(term);
      this.#configurations = [];
    }
    this.terms[index] = term;
    this.base = index;
    const later = this.#configurations.filter((configuration) => configuration.index > index);
    this.#configurations = [{ index, members }, ...later];
  }
}

interface Pending {
  readonly record: LogRecord;
  readonly entries: Entries;
}

/** Where a log ends. */
export interface LastEntry {
  readonly index: number;
  readonly term: number;
}

/** Whether log `one` is less up to date than `other` (Raft, section 5.4.1). The cores' own function is under test. */
export function isBehind(one: LastEntry, other: LastEntry): boolean {
  return one.term === other.term ? one.index < other.index : one.term < other.term;
}

export class Mirror {
  /** With all records that the core has written. */
  pushed: RecordedState;
  /** With all records that the journal has reported as durable. */
  durable: RecordedState;
  durableThrough = 0;
  /** If the agent has begun anew: the end of the log that committed its removal. */
  readonly removedAt: LogEnd | undefined;
  readonly #founding: Members;
  /** Checksum of each record, by number. */
  readonly #checksums: number[] = [0];
  #pending: Pending[] = [];

  /** `founding`: the members that the agent is configured with at its first start. */
  constructor(founding: Members, removedAt?: LogEnd) {
    this.removedAt = removedAt;
    this.#founding = founding;
    this.pushed = new RecordedState(founding);
    this.durable = new RecordedState(founding);
  }

  /** Whether some records are not yet durable. */
  get hasPending(): boolean {
    return this.#pending.length > 0;
  }

  /**
   * The oldest log that this agent may vote for in `term`. An agent that has begun anew has lost its log, so a candidate's log must
   * contain its removal (R97).
   */
  oldestVotableLog(term: number): LastEntry {
    const own = this.pushed.endBefore(term);
    return this.removedAt !== undefined && isBehind(own, this.removedAt) ? this.removedAt : own;
  }

  /** Whether the agent has begun anew, and has only caught up to a configuration in which its old self votes. */
  votesBeforeRemoval(name: AgentId): boolean {
    const { last, configuration } = this.pushed;
    return last < (this.removedAt?.index ?? 0) && configuration.members.voters.includes(name);
  }

  push(record: LogRecord, number: number, checksum: number): void {
    const entries = entriesOf(record);
    this.pushed.fold(record, entries);
    this.#checksums[number] = checksum;
    this.#pending.push({ record, entries });
  }

  /** Calls `each` with every record that has become durable. */
  reportedDurable(through: number, each: (record: LogRecord) => void): void {
    const count = through - this.durableThrough;
    for (const { record, entries } of this.#pending.splice(0, count)) {
      this.durable.fold(record, entries);
      each(record);
    }
    this.durableThrough = through;
  }

  /**
   * Checks the records that a restart finds. All records that were reported durable must be there unchanged, else this throws a
   * {@link Violation}. Of the later ones any prefix may be there.
   */
  recover(agent: string, records: readonly LogRecord[], checksums: readonly number[], next: number): void {
    const first = next - records.length;
    if (next - 1 < this.durableThrough) {
      throw new Violation(
        "journalDurability",
        `${agent} had ${this.durableThrough} durable records and restarts with ${next - 1}`,
      );
    }
    for (let at = 0; at < checksums.length; at++) {
      if (checksums[at] === this.#checksums[first + at]) continue;
      throw new Violation(
        "journalDurability",
        `${agent} restarts with a record ${first + at} that differs from what it wrote`,
      );
    }
    const reported = new RecordedState(this.#founding);
    const pushed = new RecordedState(this.#founding);
    const durable = new RecordedState(this.#founding);
    for (const [at, record] of records.entries()) {
      const entries = entriesOf(record);
      if (first + at <= this.durableThrough) reported.fold(record, entries);
      pushed.fold(record, entries);
      durable.fold(record, entries);
    }
    // Older records may be gone, but only if the state does not depend on them.
    const [was, is] = [this.durable, reported].map(
      ({ term, vote = "none", last }) => `term ${term}, vote for ${vote}, log up to ${last}`,
    );
    if (was !== is)
      throw new Violation("journalDurability", `${agent} had ${was} on its disk, and restarts with ${is}`);
    this.pushed = pushed;
    this.durable = durable;
    this.#checksums.length = next;
    this.#pending = [];
    this.durableThrough = next - 1;
  }
}

function entriesOf(record: LogRecord): Entries {
  if (record.kind !== "entries") return noEntries;
  const { bytes } = record.run;
  const terms: number[] = [];
  const configurations: Configuration[] = [];
  for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
    terms.push(entryTerm(bytes, offset));
    if (!isMembersEntry(bytes, offset)) continue;
    configurations.push({
      index: entryIndex(bytes, offset),
      members: decodeMembers(entryPayload(bytes, offset)),
    });
  }
  return { terms, configurations };
}
