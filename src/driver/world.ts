/**
 * The environment of a driver: clock, scheduler, network and disk. In production they come from the process and its host; in
 * simulations all are computed from one seed. The driver uses nothing else, so its code is the same in both.
 */
import type { Address, AgentId, GroupName, Micros, RecordNumber } from "../core/ids.ts";
import type { Channel, Encoded } from "../core/boundary.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { RecoveredRecords } from "../journal/journal.ts";
import type { SnapshotStore } from "../journal/snapshots.ts";

export interface Clock {
  /** Never goes back; counts from an arbitrary origin. For timeouts. */
  monotonic(): Micros;
  /** Since 1970; may jump either way. For timestamps. */
  wall(): Micros;
}

export interface Scheduler {
  /** Runs `task` after the inputs that are already waiting (`setImmediate`), so that one turn takes them all. Never synchronously. */
  soon(task: () => void): void;
  /** Like `soon`, but may run `task` before other waiting inputs, as soon as the current one is handled. Default: `soon`. */
  early?(task: () => void): void;
  /** Runs `task` at that monotonic time or later, never synchronously. Returns a function that cancels it. */
  at(instant: Micros, task: () => void): () => void;
}

/** The connections to other agents. Messages may be lost, duplicated, reordered or late. Sending never blocks. */
export interface Network {
  /** Queues a message, in order per (to, group, channel). The object must not change afterwards. */
  send(to: AgentId | Address, group: GroupName, channel: Channel, message: object): void;
  /** Sends a pulse, which the other agent passes to `Driver.heard`. It may be lost or late like any message. */
  pulse(to: AgentId): void;
  /** The wire version currently used for that agent; undefined: unknown. */
  versionOf(to: AgentId): WireVersion | undefined;
  /** Ends the turn: sends everything queued, in one write per peer. */
  flush(): void;
}

/** Called by the journal, never from inside a call of the driver. */
export interface JournalCallbacks {
  /** This group's records up to `through` are on disk. */
  onDurable(group: GroupName, through: RecordNumber): void;
  /** A write or sync failed. The state of the disk is unknown, so the agent must stop. */
  onFailure(error: Error): void;
}

/** The part of the journal that the driver uses. The implementation is in `journal/`. */
export interface DriverJournal {
  readonly diskFull: boolean;
  /** Called every few seconds while `diskFull`, because an idle journal would not notice that there is room again. */
  lookForRoom?(): void;
  recover(group: GroupName): RecoveredRecords;
  /** Copies a record into the current block. Numbers continue from `recover(group).next` without gaps. */
  append(group: GroupName, record: Encoded): RecordNumber;
  /** Writes the current block and starts its sync. If a sync is in flight, this happens after it. */
  flush(): void;
  /** Records in order, from number `from` on. */
  read(
    group: GroupName,
    from: RecordNumber,
  ): Iterable<{ readonly number: RecordNumber; readonly bytes: Uint8Array }>;
  /** Restarts the group without its old records. These and their damage are forgotten once a record appended afterwards is durable. */
  restart(group: GroupName): void;
  /** The group needs no record below `neededFrom`. */
  release(group: GroupName, neededFrom: RecordNumber): void;
  /** The driver has failed: start no further write. The host may close the disk at once. */
  abort?(): void;
  close(done: (error?: Error) => void): void;
}

/** The part of the snapshot store that the driver uses. */
export type DriverSnapshots = Pick<SnapshotStore, "take" | "receive" | "read" | "keepOnly" | "close">;
