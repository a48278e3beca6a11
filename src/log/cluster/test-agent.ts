/** One agent of an in-memory group: its core, its disk, and an independent reading of its records. */
import {
  assert,
  ByteWriter,
  crc32,
  decodeText,
  encodeText,
  entryLength,
  entryPayload,
  entryTerm,
  isMembersEntry,
  type AgentId,
  type LogIndex,
  type Members,
  type Run,
  type Send,
  type Snapshot,
  type Ticket,
} from "../../core/index.ts";
import { decodeMembers } from "../fields.ts";
import type { BaseRecord, LogEvent, LogMessage, LogPromise, LogRecord } from "../messages.ts";
import type { ReplicatedLog } from "../replicated-log.ts";
import type { PreVoteQuery } from "./test-mechanism.ts";

export type Word = LogMessage | LogPromise;

export interface Envelope {
  readonly from: AgentId;
  readonly to: AgentId;
  readonly channel: Send<Word>["channel"];
  readonly message: Word;
}

/** An entry as the tests see it. */
export interface Entry {
  readonly term: number;
  readonly text: string;
}

/** A snapshot, on disk or being written: its name, and all entries up to its index. */
export interface SnapshotFile {
  readonly snapshot: Snapshot;
  readonly entries: readonly Entry[];
}

/** An agent with its core, its disk, and the promises that wait for the disk. */
export class TestAgent {
  readonly id: AgentId;
  /** The members that its core gets as an option at each start. */
  readonly founding: Members;
  core: ReplicatedLog;
  /** The records from the start and all pushed since. A crash keeps the first `durable` of them. */
  records: LogRecord[] = [];
  durable = 0;
  promises: { readonly after: number; readonly envelope: Envelope }[] = [];
  /** The request of its newest pre-vote, which answers must match. */
  preVote: PreVoteQuery | undefined;
  /** The entries delivered since the start, and how many of them are applied. */
  committed: Entry[] = [];
  commits: { readonly run: Run; readonly digestAfter: boolean }[] = [];
  /** Its state machine is not deterministic, so its state differs from what the entries say. */
  wrongState = false;
  applied = 0 as LogIndex;
  events: LogEvent[] = [];
  loads: { readonly ticket: Ticket; readonly first: LogIndex; readonly bytesMax: number }[] = [];
  transfers: { readonly to: AgentId; readonly index: LogIndex }[] = [];
  /** Its durable snapshots, by index. */
  files: Map<number, SnapshotFile> = new Map();
  /** The first record that the core needs. At a restart the journal may return earlier ones, too. */
  needed: number[] = [1];
  /** The snapshot that the core wants to restore and that is not restored yet. */
  restoring: Snapshot | undefined;
  /** It has crashed or is powered off. */
  down = false;
  /** Its process is paused: it is not woken, gets no messages, and later continues without noticing. */
  asleep = false;
  /** Its disk completes nothing. */
  diskHangs = false;

  constructor(id: AgentId, founding: Members, core: ReplicatedLog) {
    this.id = id;
    this.founding = founding;
    this.core = core;
  }

  get running(): boolean {
    return !this.down && !this.asleep;
  }

  /** The log from index 1 on, according to all records and their snapshots. */
  log: Entry[] = [];
  /** For each record: the length of the log after it, and how much of the previous log it keeps. */
  readonly #lengths: { readonly length: number; readonly kept: number }[] = [];
  /** The entries of each snapshot named by a base. */
  readonly #snapshotsSeen = new Map<number, readonly Entry[]>();

  write(records: readonly LogRecord[]): void {
    for (const record of records) {
      let kept = this.log.length;
      if (record.kind === "entries") {
        kept = record.run.first - 1;
        this.log.length = kept;
        this.log.push(...entriesOf(record.run));
      } else if (record.kind === "base" && this.log[record.index - 1]?.term !== record.term) {
        const entries = this.#entriesOf(record);
        kept = commonLength(this.log, entries);
        this.log = [...entries];
      }
      this.records.push(record);
      this.#lengths.push({ length: this.log.length, kept });
    }
  }

  /** The entries of a snapshot. Cached, because its file may be deleted before `keepRecords` replays its base. */
  #entriesOf({ index }: BaseRecord): readonly Entry[] {
    const entries = this.files.get(index)?.entries ?? this.#snapshotsSeen.get(index) ?? [];
    assert(entries.length === index, "a base names a snapshot that is on the disk");
    this.#snapshotsSeen.set(index, entries);
    return entries;
  }

  /** Loses all records after the first `count`. */
  keepRecords(count: number): void {
    const kept = this.records.slice(0, count);
    this.records = [];
    this.log = [];
    this.#lengths.length = 0;
    this.write(kept);
  }

  /** How much of the current log is durable. */
  get durableLength(): number {
    const pending = this.#lengths.slice(this.durable).map(({ kept }) => kept);
    return Math.min(this.#lengths[this.durable - 1]?.length ?? 0, ...pending);
  }

  get durableHardState(): { term: number; votedFor: AgentId | undefined } {
    for (let at = this.durable - 1; at >= 0; at--) {
      const record = this.records[at];
      const state = record?.kind === "base" ? record.hardState : record;
      if (state !== undefined && "term" in state) return { term: state.term, votedFor: state.votedFor };
    }
    return { term: 0, votedFor: undefined };
  }

  eventsOf<K extends LogEvent["kind"]>(kind: K): Extract<LogEvent, { kind: K }>[] {
    return this.events.filter((event): event is Extract<LogEvent, { kind: K }> => event.kind === kind);
  }
}

function commonLength(left: readonly Entry[], right: readonly Entry[]): number {
  const differs = left.findIndex(({ term, text }, at) => right[at]?.term !== term || right[at].text !== text);
  return differs === -1 ? left.length : differs;
}

export function entriesOf(run: Run): Entry[] {
  const entries: Entry[] = [];
  for (let offset = 0; offset < run.bytes.byteLength; offset += entryLength(run.bytes, offset)) {
    const payload = entryPayload(run.bytes, offset);
    const isMembers = isMembersEntry(run.bytes, offset);
    const text = isMembers ? `members ${shown(decodeMembers(payload))}` : decodeText(payload);
    entries.push({ term: entryTerm(run.bytes, offset), text });
  }
  return entries;
}

/** Like "a1 a2 | outgoing a1 | learners a3 | next a1 a3", without empty parts. */
export function shown({ voters, outgoing, learners, next }: Members): string {
  const parts = Object.entries({ outgoing, learners, next }).filter(([, ids]) => ids.length > 0);
  return [voters.join(" "), ...parts.map(([name, ids]) => `${name} ${ids.toSorted().join(" ")}`)].join(" | ");
}

/** The digest of the state after these entries. */
export function digestOf(entries: readonly Entry[], suffix = ""): Uint8Array {
  const state = entries.map(({ term, text }) => `${term} ${text}`).join("\n");
  const sum = crc32(encodeText(state + suffix));
  return new ByteWriter().uint32(sum).finish();
}
