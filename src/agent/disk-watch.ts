/**
 * Checks an agent's disk once a second while it is in use, and logs when it hangs or fills up. Otherwise operators would find
 * out too late: the journal just waits for a hanging disk, and a follower carries on with a full one as long as it can.
 */
import type { Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Scheduler } from "../driver/world.ts";
import { inMs } from "../platform/clock.ts";
import type { Logger } from "../platform/logger.ts";

/** An agent with a full disk hands over its leadership at most once in this time. */
const handOverMs = 30_000;
/** Looking for room may write most of a segment in vain, so we don't do it at every check. */
const checksPerLook = 5;

export interface WatchedDisk {
  /** There is no room for another journal segment. Only a write detects this. */
  isFull(): boolean;
  /** Starts such a write. */
  lookForRoom(): void;
  /** The age of the oldest sync in progress; 0 if there is none. */
  syncingMs(): number;
  /** Calls `tell` once: now if a sync is under way, else when the next one begins. */
  whenSyncing(tell: () => void): void;
}

export class DiskWatch {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #log: Logger;
  readonly #disk: WatchedDisk;
  readonly #handOver: () => void;
  #isFull = false;
  #fullChecks = 0;
  #handsOverAt: Micros | undefined;
  /** How long the hanging sync had taken at the last check; 0 if none hangs. */
  #hungMs = 0;
  #stop = (): void => {};
  #isClosed = false;

  /** `handOver`: transfers this agent's leadership. A leader with a full disk can only refuse proposals. */
  constructor(clock: Clock, scheduler: Scheduler, log: Logger, disk: WatchedDisk, handOver: () => void) {
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#log = log;
    this.#disk = disk;
    this.#handOver = handOver;
    this.#wait();
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  #wait(): void {
    // Timers run before input. After a stall, the event loop must first learn which syncs have ended.
    this.#stop = this.#scheduler.at(inMs(this.#clock, limits.syncMsMax), () =>
      this.#scheduler.soon(() => this.#check()),
    );
  }

  #check(): void {
    if (this.#isClosed) return;
    const isFull = this.#disk.isFull();
    const syncingMs = this.#disk.syncingMs();
    this.#noteRoom(isFull);
    this.#noteSync(syncingMs);
    if (isFull) this.#wait();
    else this.#rest();
  }

  /** Sleeps until a sync is in progress. None is missed: an earlier one has ended, or is still in progress. */
  #rest(): void {
    this.#disk.whenSyncing(() => {
      if (!this.#isClosed) this.#wait();
    });
  }

  #noteRoom(isFull: boolean): void {
    if (isFull !== this.#isFull) {
      this.#isFull = isFull;
      if (isFull)
        this.#log.error("the disk is full: this agent decides nothing as a leader; free some space");
      else this.#log.info("the disk has room again");
    }
    if (!isFull) return;
    if (++this.#fullChecks % checksPerLook === 0) this.#disk.lookForRoom();
    // The successor's disk may be full too: don't pass leadership round in circles.
    if (this.#handsOverAt !== undefined && this.#clock.monotonic() < this.#handsOverAt) return;
    this.#handsOverAt = inMs(this.#clock, handOverMs);
    this.#handOver();
  }

  #noteSync(syncingMs: number): void {
    const hangs = syncingMs >= limits.syncMsMax;
    if (hangs && this.#hungMs === 0) {
      this.#log.error(
        `the disk hangs: a sync has been under way for ${Math.round(syncingMs)} ms; until it ends this agent acknowledges nothing and votes for nobody`,
      );
    }
    if (!hangs && this.#hungMs > 0) {
      this.#log.warn(
        `the disk responds again, after a sync that took ${Math.round(this.#hungMs)} ms or more`,
      );
    }
    this.#hungMs = hangs ? syncingMs : 0;
  }
}
