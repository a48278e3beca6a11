import { groupName, type GroupName } from "../core/ids.ts";
import { RunIndex } from "./run-index.ts";

/** The journal's data about one group. */
export class JournalGroup {
  readonly name: GroupName;
  readonly index: RunIndex = new RunIndex();
  // Invariant: needed − 1 <= durable <= written <= last.
  last = 0;
  /** Number of the last record that was written in a block. */
  written = 0;
  /** Number of the last record that has been synced. */
  durable = 0;
  needed = 1;
  /** Records are missing, or may be. */
  damaged = false;
  /** The group was restarted with this record. Until it is written, the old records stay, because a crash would bring them back. */
  restartsAt: number | undefined;

  constructor(name: GroupName) {
    // Blocks store `name.length` as the byte length, so the name must be ASCII.
    this.name = groupName(name);
  }

  /** Called when the first record after a restart is written: drops the old ones. */
  forgetBefore(first: number): void {
    this.needed = first;
    this.index.dropBelow(first);
    this.damaged = false;
    this.restartsAt = undefined;
  }
}
