/** What a group may ask of its driver. */
import type { Hibernation, Now, Outbox } from "../core/boundary.ts";
import type { AgentId } from "../core/ids.ts";
import type { GroupRunner } from "./group.ts";
import type { LogProtocol } from "./hosted.ts";
import type { Slots } from "./slots.ts";
import type { SnapshotReceiver } from "./snapshot-receiver.ts";
import type { Clock, DriverJournal, DriverSnapshots, Network } from "./world.ts";

/** Shared by all groups of a driver. */
export interface DriverServices {
  readonly self: AgentId;
  readonly now: Now;
  readClock(): void;
  /** For use between turns, when `now` may be old. */
  readonly clock: Clock;
  /** This half of the turn has used up its time. Work that can wait should. */
  isTurnLong(): boolean;
  readonly out: Outbox<LogProtocol>;
  readonly journal: DriverJournal;
  readonly network: Network;
  readonly snapshots: DriverSnapshots;
  /** Limits how many snapshots are taken at the same time, since each keeps an old state in memory. */
  readonly snapshotWriteSlots: Slots<object>;
  /** Limits how many snapshots are received at the same time. */
  readonly snapshotReceiveSlots: Slots<SnapshotReceiver>;
  soon(task: () => void): void;
  /** Runs `task` now, or at the end of the current turn. */
  outsideTurn(task: () => void): void;
  /** Schedules the group for the next turn. */
  schedule(group: GroupRunner): void;
  /** The same, and starts the group if it was not started yet. */
  activate(group: GroupRunner): void;
  /** The next turn does not wait for other sockets. Call it before `activate`. */
  requestEarlyTurn(): void;
  /** The group fell asleep, woke up, or relies on other peers than before. */
  hibernated(group: GroupRunner, before: Hibernation | undefined, after: Hibernation | undefined): void;
  removed(group: GroupRunner): void;
  /** The disk does not return what was written to it: the agent must stop. */
  failed(error: unknown): void;
}
