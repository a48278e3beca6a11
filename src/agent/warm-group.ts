/**
 * A group's state at a standby: one snapshot of the active replica, and the entries after it. The group has one voter, so every stored entry
 * will be committed, and we may apply it at once (E9). After an error the state is unusable.
 */
import { present } from "../core/assert.ts";
import type { Snapshot } from "../core/boundary.ts";
import { equalBytes } from "../core/bytes.ts";
import { entryIndex, entryLength, entryTerm, type Run } from "../core/entry.ts";
import type { LogIndex, Term } from "../core/ids.ts";
import type { Steps } from "../core/steps.ts";
import type { GroupOptions } from "../driver/group-options.ts";
import { firstRulesOf } from "../files/cluster-id.ts";
import { recoveredRecords } from "../journal/block-reader.ts";
import type { JournalGroup } from "../journal/group.ts";
import type { SnapshotReader } from "../journal/snapshot-reader.ts";
import { decodeAnchor } from "../log/fields.ts";
import type { LogEnd } from "../log/messages.ts";
import { ReplicatedState } from "../state/replicated.ts";
import { logCodec } from "./hosted-cores.ts";
import type { WarmState } from "./hosting.ts";

/** Makes the group's options, with empty state machines. */
export type MakeGroup = () => Omit<GroupOptions, "members">;

export class WarmGroup implements WarmState {
  /** Its machines are those of `state`. */
  readonly options: ReturnType<MakeGroup>;
  readonly state: ReplicatedState;
  /** Index of the last snapshot that the state began with, or has matched; 0: none. */
  base = 0;
  applied: LogEnd = { index: 0 as LogIndex, term: 0 as Term };
  /** The bytes of all entries that we have applied, and of those up to `base`. */
  #totalBytes = 0;
  #baseBytes = 0;
  /** Index of the last snapshot that the journal names. */
  #recordedBase = 0;
  /** What we had at the indexes of the active replica's snapshots. */
  readonly #marks = new Map<LogIndex, { readonly digest: Uint8Array; readonly totalBytes: number }>();
  /** The journal's number of the first record that we have not read. It is not a log index. */
  #nextRecord = 1;

  constructor(options: ReturnType<MakeGroup>, cluster: Uint8Array) {
    this.options = options;
    this.state = new ReplicatedState(options.machines, firstRulesOf(cluster), "used");
  }

  /** Whether it has entries, and a start from the files would begin with no later snapshot. */
  get isUsable(): boolean {
    return this.applied.index > 0 && this.#recordedBase <= this.base;
  }

  get appliedBytes(): number {
    return this.#totalBytes - this.#baseBytes;
  }

  /** Makes this snapshot the base, if our state had its digest at its index. False: it had another, or we don't know. */
  adopt({ index, digest }: Pick<Snapshot, "index" | "digest">): boolean {
    const mark = this.#marks.get(index);
    if (mark === undefined || !equalBytes(mark.digest, digest)) return false;
    this.base = index;
    this.#baseBytes = mark.totalBytes;
    return true;
  }

  /** Call it first, if at all. */
  *restoring(reader: SnapshotReader): Steps<void> {
    const { index, anchor } = reader.snapshot;
    const { term } = present(decodeAnchor(anchor), "a snapshot of a log has an anchor");
    yield* this.state.restoring(reader.pieces(), reader.snapshot);
    this.base = index;
    this.applied = { index, term };
  }

  /** Whether these are all the records that we have not read. Undefined: the group has none yet. */
  continuesIn(records: JournalGroup | undefined): boolean {
    return records === undefined || records.index.holds(this.#nextRecord, records.last);
  }

  /**
   * Applies the new entries, one in each step. It stops at a gap: a later load brings the missing entries, or a snapshot. `snapshots`: the
   * indexes at which we note the digest for `adopt`.
   */
  *applying(records: JournalGroup | undefined, snapshots: readonly LogIndex[]): Steps<void> {
    for (const index of this.#marks.keys()) if (!snapshots.includes(index)) this.#marks.delete(index);
    this.#mark(snapshots);
    if (records === undefined) return;
    const from = Math.max(this.#nextRecord, records.needed);
    if (!records.index.holds(from, records.last)) return;
    for (const bytes of recoveredRecords(records, from)) {
      const record = logCodec.decodeRecord(bytes);
      if (record.kind === "base") this.#recordedBase = Math.max(this.#recordedBase, record.index);
      if (record.kind !== "entries") continue;
      if (record.run.first > this.applied.index + 1) return;
      yield* this.#applyingRun(record.run, snapshots);
    }
    this.#nextRecord = records.last + 1;
  }

  #mark(snapshots: readonly LogIndex[]): void {
    const { index } = this.applied;
    if (index > this.base && snapshots.includes(index) && !this.#marks.has(index))
      this.#marks.set(index, { digest: this.state.digest(), totalBytes: this.#totalBytes });
  }

  *#applyingRun({ bytes }: Run, snapshots: readonly LogIndex[]): Steps<void> {
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      yield;
      const index = entryIndex(bytes, offset);
      if (index <= this.applied.index) continue;
      this.state.apply(bytes, offset);
      this.applied = { index, term: entryTerm(bytes, offset) };
      this.#totalBytes += entryLength(bytes, offset);
      this.#mark(snapshots);
    }
  }
}
