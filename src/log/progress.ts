import type { AgentId, LogIndex, Micros, Ticket } from "../core/index.ts";
import type { Pledge } from "./lease.ts";
import type { Checkpoint } from "./messages.ts";
import type { LogLimits } from "./options.ts";
import { Window } from "./window.ts";

/**
 * What the leader knows about one peer. There are three modes:
 *
 * - `probe`: the leader looks for the point where the logs match. It sends one append at a time and waits for the answer.
 * - `replicate`: the logs match up to `matched`. Appends are pipelined, up to the limits of the window.
 * - `snapshot`: the log no longer has the entries that the peer needs. The peer gets a snapshot and no entries, until it
 *   acknowledges a point from which the log continues.
 */
export class Progress {
  readonly id: AgentId;
  mode: "probe" | "replicate" | "snapshot" = "probe";
  /** The peer has the leader's log up to here on disk. Never falls, always below `next`. */
  matched = 0 as LogIndex;
  next: LogIndex;
  /** Unanswered appends with entries. Empty except in mode `replicate`. */
  readonly window: Window;
  /** In mode `probe`: an answer is outstanding, or the link is down. */
  probeSent = false;
  /** The commit index last sent to the peer. The message may have been lost. */
  commitSent = 0 as LogIndex;
  /** The last entry that the peer forwarded. Its callers wait until that is committed. */
  forwardedThrough = 0 as LogIndex;
  /** Its last acknowledgement was for entries that were committed already. See `thrift.ts`, also for the next three. */
  isSpare = false;
  /** The time and `Log.bytesAppended` when an append last reached the end of the log. */
  sentAllAt: number = Number.NEGATIVE_INFINITY;
  sentAllBytes = 0;
  /** No append is deferred before this time. */
  eagerUntil = 0;
  heardAt: Micros;
  hasAnswered = false;
  /** The entry with a learner's key. Until it is applied, answers may be from a removed agent of that name (R102). */
  keyIndex = 0 as LogIndex;
  /** As in its last heartbeat answer. Undefined until then, and for agents of the first wire version. */
  priority: number | undefined;
  /** As in its last heartbeat answer. */
  checkpoint: Checkpoint | undefined;
  /** For a caught-up voter of higher priority: when it becomes eligible for a leadership transfer. */
  stableAt: Micros | undefined;
  /** The vote pledge that ends last. Undefined: none since the last hibernation. */
  pledge: Pledge | undefined;
  /** The highest heartbeat round that the peer answered. Never falls. */
  roundAnswered = 0;
  /** The leader's beat when the peer last answered an append, or had none to answer. */
  lastAnswerBeat = 0;
  /** The open journal read for this peer. */
  load: Ticket | undefined;
  /** In mode `snapshot`: the index of the snapshot that the peer is getting. */
  transfer: LogIndex | undefined;
  /** The leader's beat at the last request for that transfer. */
  transferBeat: number = Number.NEGATIVE_INFINITY;
  /** Entries up to here were sent on the `bulk` connection. Until they are acknowledged, later ones must use it, too. */
  bulkThrough = 0 as LogIndex;
  /** The peer has committed other entries than this leader, up to here (R99). */
  objectsAt: LogIndex | undefined;
  /** For a removed member: the leader's beat at which the leader stops sending to it. */
  droppedAtBeat: number | undefined;

  constructor(id: AgentId, next: LogIndex, now: Micros, inFlightAppendsMax: number) {
    this.id = id;
    this.next = next;
    this.heardAt = now;
    this.window = new Window(inFlightAppendsMax);
  }

  get bulk(): boolean {
    return this.bulkThrough > this.matched;
  }

  get neededSnapshot(): boolean {
    return this.transferBeat > Number.NEGATIVE_INFINITY;
  }

  heard(now: Micros): void {
    this.heardAt = now;
    this.hasAnswered = true;
  }

  /** The peer has everything up to here, or will have after the current transfer. */
  get neededAfter(): LogIndex {
    return this.transfer !== undefined && this.transfer > this.matched ? this.transfer : this.matched;
  }

  /** Whether another append may be sent in mode `replicate`. */
  windowOpen(limits: LogLimits): boolean {
    const inFlightEntries = this.next - 1 - this.matched;
    return (
      !this.window.full &&
      this.window.bytes < limits.inFlightBytesMax &&
      inFlightEntries < limits.inFlightEntriesMax
    );
  }

  /** An append with entries up to `last` was sent. */
  sent(last: LogIndex, byteLength: number): void {
    if (this.mode === "probe") {
      this.probeSent = true;
      return;
    }
    this.next = (last + 1) as LogIndex;
    this.window.push(last, byteLength);
  }

  /** Appends in flight may be lost. Starts again with a probe before `next`. */
  probeFrom(next: LogIndex): void {
    this.mode = "probe";
    this.next = next;
    this.probeSent = false;
    this.transfer = undefined;
    this.#forgetInFlight();
  }

  snapshotNeeded(): void {
    this.mode = "snapshot";
    this.#forgetInFlight();
  }

  /**
   * The peer acknowledges the log up to `index`. False: nothing new. A late acknowledgement of compacted entries
   * leaves nothing to send next, so it does not end the mode `snapshot`.
   */
  acknowledged(index: LogIndex, logStart: LogIndex): boolean {
    if (index < this.matched) return false;
    const isNews = index > this.matched;
    this.matched = index;
    if (this.next <= index) this.next = (index + 1) as LogIndex;
    this.window.settle(index);
    if (this.mode !== "replicate" && index >= logStart) {
      this.mode = "replicate";
      this.transfer = undefined;
      this.next = (index + 1) as LogIndex;
      return true;
    }
    return isNews;
  }

  /** Handles a rejection. True: it was not outdated, and the peer is probed from an earlier entry. */
  rejected(prevIndex: LogIndex, agreeing: LogIndex): boolean {
    if (this.mode === "snapshot" || prevIndex <= this.matched) return false;
    if (this.mode === "probe" ? prevIndex !== this.next - 1 : prevIndex >= this.next) return false;
    const lowest = this.matched + 1;
    this.probeFrom(Math.max(lowest, Math.min(agreeing + 1, prevIndex)) as LogIndex);
    return true;
  }

  #forgetInFlight(): void {
    this.window.clear();
    this.load = undefined;
    this.bulkThrough = 0 as LogIndex;
  }
}
