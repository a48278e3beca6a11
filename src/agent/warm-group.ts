/**
 * A group's state at a standby, made from the journal of the active replica. The group has one voter, so every stored entry will be
 * committed, and we may apply it at once (E9).
 */
import { existsSync } from "node:fs";
import { present } from "../core/assert.ts";
import { entryIndex, entryLength, entryTerm, type Run } from "../core/entry.ts";
import type { LogIndex, Term } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Steps } from "../core/steps.ts";
import type { GroupOptions } from "../driver/group-options.ts";
import { firstRulesOf } from "../files/cluster-id.ts";
import { snapshotFolderOf } from "../files/data-folder.ts";
import { NodeDisk } from "../files/node-disk.ts";
import { recoveredRecords } from "../journal/block-reader.ts";
import type { Group } from "../journal/group.ts";
import { snapshotOfFile } from "../journal/snapshot-format.ts";
import { openSnapshotFile } from "../journal/snapshot-reader.ts";
import { decodeAnchor } from "../log/fields.ts";
import type { LogEnd } from "../log/messages.ts";
import { checksum } from "../platform/checksum.ts";
import { ReplicatedState } from "../state/replicated.ts";
import { logCodec } from "./hosted-cores.ts";
import type { WarmState } from "./hosting.ts";

/** Makes the group's options, with empty state machines. */
export type MakeGroup = () => Omit<GroupOptions, "members">;

export class WarmGroup implements WarmState {
  /** Its machines are those of `state`. */
  readonly options: ReturnType<MakeGroup>;
  readonly state: ReplicatedState;
  applied: LogEnd = { index: 0 as LogIndex, term: 0 as Term };
  appliedBytes = 0;
  readonly #folder: string;
  /** Index of the newest snapshot that we know of. */
  #base = 0;
  #nextRecord = 1;
  /** Entries read so far. */
  #entryCount = 0;

  constructor(options: ReturnType<MakeGroup>, folder: string, cluster: Uint8Array) {
    this.options = options;
    this.#folder = folder;
    this.state = new ReplicatedState(options.machines, firstRulesOf(cluster));
  }

  /** Whether this part of the journal has all records that we have not read. */
  continuesIn(found: Group | undefined): boolean {
    return found === undefined || found.index.holds(this.#nextRecord, found.last);
  }

  /** Applies the new entries. Where some are missing, it stops: the next load brings them, or a snapshot. After an error the state is unusable. */
  *follow(found: Group | undefined): Steps<void> {
    if (found === undefined) return;
    if (this.applied.index === 0 || this.#nextRecord < found.needed) yield* this.#restore();
    const from = Math.max(this.#nextRecord, found.needed);
    if (!found.index.holds(from, found.last)) return;
    for (const bytes of recoveredRecords(found, from)) {
      const record = logCodec.decodeRecord(bytes);
      if (record.kind === "base" && record.index > this.#base) this.#countFrom(record.index);
      if (record.kind !== "entries") continue;
      if (record.run.first > this.applied.index + 1) return;
      yield* this.#apply(record.run);
    }
    this.#nextRecord = found.last + 1;
  }

  *#apply({ bytes }: Run): Steps<void> {
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      if (++this.#entryCount % limits.applySliceEntriesMax === 0) yield;
      const index = entryIndex(bytes, offset);
      if (index <= this.applied.index) continue;
      this.state.apply(bytes, offset);
      this.applied = { index, term: entryTerm(bytes, offset) };
      this.appliedBytes += entryLength(bytes, offset);
    }
  }

  /** Continues from the newest snapshot, if that is ahead of the state. */
  *#restore(): Steps<void> {
    const path = snapshotFolderOf(this.#folder);
    if (!existsSync(path)) return;
    const disk = new NodeDisk(path, "read");
    try {
      const isAhead = (name: string): boolean => {
        const file = snapshotOfFile(name);
        return file?.kind === "whole" && file.group === this.options.name && file.index > this.applied.index;
      };
      // Names begin with the index, in a fixed width.
      const newest = disk.list().filter(isAhead).toSorted().at(-1);
      const found = newest === undefined ? undefined : openSnapshotFile(disk, newest, checksum);
      if (found?.kind !== "found") return;
      const { snapshot } = found.reader;
      const { term } = present(decodeAnchor(snapshot.anchor), "a snapshot of a log has an anchor");
      yield* this.state.restoring(found.reader.pieces(), snapshot);
      this.applied = { index: snapshot.index, term };
      this.#countFrom(snapshot.index);
    } finally {
      disk.close();
    }
  }

  #countFrom(base: LogIndex): void {
    this.#base = base;
    this.appliedBytes = 0;
  }
}
