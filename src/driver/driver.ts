/**
 * The event loop of an agent. A turn takes all waiting inputs, steps the cores, writes one journal block for all groups,
 * flushes the network, and arms one timer for the earliest deadline. A turn is synchronous and never runs inside a caller's
 * call: inputs queue for the next turn.
 */
import { assert } from "../core/assert.ts";
import { createOutbox } from "../core/boundary.ts";
import { MalformedError, notDone, type QuorateError } from "../core/errors.ts";
import {
  microsFromMs,
  never,
  type Address,
  type AgentId,
  type GroupName,
  type Micros,
  type RecordNumber,
} from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { GroupRunner } from "./group.ts";
import { DeadlineHeap } from "./heap.ts";
import { Pulse } from "./pulse.ts";
import type { HostedGroup, HostOptions, LogProtocol } from "./hosted.ts";
import { Queue } from "../core/queue.ts";
import { restoringState } from "./restoring.ts";
import { runToEnd } from "../core/steps.ts";
import { LeaderSearches, type LeaderSearch } from "./leader-searches.ts";
import { Slack } from "./slack.ts";
import { Slots } from "./slots.ts";
import type { DriverServices } from "./services.ts";
import { timeSlice } from "./time-slice.ts";
import type { Clock, DriverJournal, DriverSnapshots, JournalCallbacks, Network, Scheduler } from "./world.ts";

export interface DriverOptions {
  readonly self: AgentId;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly network: Network;
  /** Opens the agent's journal with the driver's callbacks. */
  readonly journal: (callbacks: JournalCallbacks) => DriverJournal;
  /** Opens the agent's snapshot store with the driver's callback. */
  readonly snapshots: (callbacks: Pick<JournalCallbacks, "onFailure">) => DriverSnapshots;
  /** A write failed or an invariant is broken. The driver has stopped for good, and the agent must exit. Called once. */
  readonly onFailure: (error: Error) => void;
}

interface Input {
  readonly group: GroupRunner;
  readonly from: AgentId | Address;
  readonly message: object;
}

interface LinkChange {
  readonly group: GroupRunner;
  readonly peer: AgentId;
  readonly up: boolean;
}

/** The time limit for each half of a turn (before and after its first flush), for all groups together. */
const halfTurnMicros = microsFromMs(10);
/** After a longer time without a turn, the agent was paused or its machine slept (D64). An idle agent has a turn after half of it. */
const pauseMicros = microsFromMs(4000);
/** Leases don't expire during a pause that we report. So we report few, or an agent that stalls every few seconds would never free one. */
const pauseReportMicros = microsFromMs(60_000);

export class Driver {
  readonly self: AgentId;
  readonly #o: DriverOptions;
  readonly #journal: DriverJournal;
  readonly #snapshots: DriverSnapshots;
  readonly #host: DriverServices;
  readonly #groups = new Map<GroupName, GroupRunner>();
  /** Closed groups whose last records are not durable yet, with the number of the last one. */
  readonly #unsynced = new Map<GroupName, number>();
  readonly #deadlines = new DeadlineHeap<GroupRunner>();
  readonly #inputs = new Queue<Input>();
  readonly #linkChanges = new Queue<LinkChange>();
  readonly #pulse: Pulse<GroupRunner>;
  readonly #searches = new LeaderSearches();
  readonly #slack = new Slack<GroupRunner>();
  #hibernatingCount = 0;
  /** Groups whose core was not woken yet, with their entries in the search queue. */
  readonly #notStarted = new Map<GroupRunner, LeaderSearch>();
  /** Groups to visit in the next turn, each once. */
  readonly #scheduled = new Queue<GroupRunner>();
  /** Groups that were stepped and wait for their background work, the longest waiting first. */
  readonly #stepped = new Queue<GroupRunner>();
  #isTurnLong = (): boolean => false;
  readonly #now: { monotonic: Micros; wall: Micros; slack: Micros; paused: Micros };
  #pauseReportedAt = Number.NEGATIVE_INFINITY;
  readonly #turn = (): void => this.#runTurn();
  readonly #timer = (): void => this.#timerFired();
  #turnRequested = false;
  #inTurn = false;
  /** Calls of `close` from within a turn. They wait for its end, since the running step still needs its journal, files and slots. */
  readonly #afterTurn = new Queue<() => void>();
  #timerAt: Micros = never;
  #cancelTimer: (() => void) | undefined;
  #state: "running" | "closed" | "failed" = "running";

  /** Throws what opening the journal throws. */
  constructor(options: DriverOptions) {
    const { clock } = options;
    this.self = options.self;
    this.#o = options;
    this.#now = {
      monotonic: clock.monotonic(),
      wall: clock.wall(),
      slack: 0 as Micros,
      paused: 0 as Micros,
    };
    this.#pulse = new Pulse({
      send: (peer) => options.network.pulse(peer),
      fellSilent: (group, peer) => this.#fellSilent(group, peer),
    });
    this.#journal = options.journal({
      onDurable: (group, through) => this.#durable(group, through),
      onFailure: (error) => this.#fail(error),
    });
    this.#snapshots = options.snapshots({ onFailure: (error) => this.#fail(error) });
    this.#host = this.#makeHost();
  }

  get diskFull(): boolean {
    return this.#journal.diskFull;
  }

  lookForRoom(): void {
    this.#journal.lookForRoom?.();
  }

  /**
   * Loads a group from its snapshot and journal records; blocking. A later turn wakes its core. Throws `DATA_CORRUPT` if
   * either is damaged, and `DATA_VERSION` if a later program wrote the snapshot. Other groups are not affected. Throws
   * `NOT_READY` if the group was closed in this turn, or so recently that its last records are not durable.
   */
  host<P extends LogProtocol>(options: HostOptions<P>): HostedGroup {
    assert(this.#state === "running", "a driver that has ended hosts nothing");
    if (this.#groups.get(options.name)?.isClosed === true) throw stillClosing(options.name);
    assert(!this.#groups.has(options.name), "a group is hosted once");
    assert(this.#groups.size < limits.groupsPerAgentMax, "an agent hosts no more groups than its limit");
    // D3: the new core would take all records before `next` for durable, and might not even be given the last ones.
    if (this.#unsynced.has(options.name)) throw stillClosing(options.name);
    this.#readClock();
    if (options.anew === true) this.#journal.restart(options.name);
    const recovered = this.#journal.recover(options.name);
    if (recovered.damaged) throw corrupt(options.name);
    const core = options.create({ records: decoded(options, recovered.records), next: recovered.next });
    if (options.appliedBytes === undefined) {
      const { applied } = core.status();
      if (core.base !== undefined)
        runToEnd(restoringState(this.#snapshots, options.name, core.base, options.state));
      else if (applied > 0) options.state.moveTo?.(applied);
    }
    // The group only passes records between core and codec, so it need not know their types.
    const group = new GroupRunner(
      this.#host,
      options as unknown as HostOptions<LogProtocol>,
      core,
      recovered.next,
    );
    this.#groups.set(options.name, group);
    const search = { group, lost: undefined, begin: (): boolean => this.#start(group) };
    this.#notStarted.set(group, search);
    this.#searches.add(search, this.#now.monotonic);
    return group;
  }

  /** Starts waking the core. False: it was started already, or the group was closed. */
  #start(group: GroupRunner): boolean {
    if (!this.#notStarted.delete(group)) return false;
    this.#deadlines.set(group, Math.max(group.nextDeadline, this.#now.monotonic) as Micros);
    this.#schedule(group);
    return true;
  }

  /** A message for a group. Dropped if the group is not hosted here, like a message lost in the network. */
  receive(from: AgentId | Address, group: GroupName, message: object): void {
    if (this.#state !== "running") return;
    this.#pulse.heard(from as AgentId);
    const runner = this.#groups.get(group);
    if (runner === undefined) return;
    this.#inputs.push({ group: runner, from, message });
    this.#requestEarlyTurn();
  }

  /** Drops the queued messages of a removed agent, which would count for the new member of its name (R102). */
  dropInputsOf(peer: AgentId): void {
    for (let left = this.#inputs.count; left > 0; left--) {
      const input = this.#inputs.take();
      if (input.from !== peer) this.#inputs.push(input);
    }
  }

  /** A pulse of that agent, which belongs to no group. */
  heard(from: AgentId): void {
    if (this.#state !== "running") return;
    this.#pulse.heard(from);
    if (this.#pulse.synchronise(this.#o.clock.monotonic())) this.#requestTurn();
  }

  /** The connection to a peer broke (down) or was established (up). */
  linkChanged(peer: AgentId, up: boolean): void {
    if (this.#state !== "running") return;
    if (!up) this.#slack.linkBroke(this.#o.clock.monotonic());
    for (const group of this.#groups.values()) {
      if (up) this.#queueLinkChange({ group, peer, up });
      else this.#lost(group, peer, () => true);
    }
  }

  #fellSilent(group: GroupRunner, peer: AgentId): void {
    const { hibernation } = group;
    assert(hibernation !== undefined, "only hibernating groups are told of silent peers");
    this.#lost(group, peer, () => this.#pulse.isSilent(peer, hibernation.silence));
  }

  /**
   * Tells a group that a peer is gone. If it hibernates and that was its leader, this starts a leader search, so it waits for a
   * free slot. It is dropped if the group wakes or the peer returns meanwhile.
   */
  #lost(group: GroupRunner, peer: AgentId, isStillLost: () => boolean): void {
    const { hibernation } = group;
    const change = { group, peer, up: false };
    if (hibernation === undefined || group.leader !== peer) {
      this.#queueLinkChange(change);
      return;
    }
    const begin = (): boolean => {
      if (group.isClosed || group.hibernation !== hibernation || !isStillLost()) return false;
      this.#queueLinkChange(change);
      return true;
    };
    this.#searches.add({ group, lost: peer, begin }, this.#now.monotonic);
  }

  /** Stops all groups, then the journal. Drops waiting inputs. A turn that is running ends first. */
  close(done: (error?: Error) => void): void {
    if (this.#inTurn) return this.#afterTurn.push(() => this.close(done));
    if (this.#state !== "running") {
      this.#o.scheduler.soon(() => done());
      return;
    }
    this.#state = "closed";
    this.#stop();
    this.#journal.close((error) => this.#snapshots.close(() => done(error)));
  }

  // ── the turn ──

  #runTurn(): void {
    this.#turnRequested = false;
    if (this.#state !== "running") return;
    assert(!this.#inTurn, "a turn never runs inside another");
    this.#inTurn = true;
    try {
      this.#readClock();
      const startedAt = this.#now.monotonic;
      this.#isTurnLong = timeSlice(this.#o.clock, halfTurnMicros);
      this.#wakeDue();
      this.#takeInputs();
      this.#takeLinkChanges();
      this.#stepScheduled();
      // Apply committed entries while peers and disk process what was just sent.
      if (!this.#flush()) return;
      this.#doBackgroundWork(startedAt);
      // Only now is it known which groups still hibernate.
      if (this.#pulse.deadline <= this.#now.monotonic) this.#pulse.beat(this.#now.monotonic);
      this.#searches.update(this.#now.monotonic);
      if (this.#flush()) this.#armTimer();
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#inTurn = false;
      this.#runAfterTurn();
    }
  }

  #runAfterTurn(): void {
    while (this.#afterTurn.count > 0) {
      try {
        this.#afterTurn.take()();
      } catch (error) {
        this.#fail(error);
      }
    }
  }

  /**
   * Wakes due cores before any message is delivered. After a stall, each core must see from its own deadline that it is
   * late; a message that waited just as long could move that deadline.
   */
  #wakeDue(): void {
    const now = this.#now.monotonic;
    const lateness = now - this.#deadlines.earliest;
    const groupCount = this.#groups.size;
    const awakeGroups = groupCount - this.#notStarted.size - this.#hibernatingCount;
    this.#searches.wasLate(lateness, now);
    this.#now.slack = this.#slack.update({ now, dueAt: this.#earliest, lateness, groupCount, awakeGroups });
    for (
      let due = this.#deadlines.first();
      due !== undefined && due.deadline <= now;
      due = this.#deadlines.first()
    ) {
      if (due.isClosed) {
        this.#deadlines.remove(due);
        continue;
      }
      due.wake();
      this.#deadlines.set(due, due.nextDeadline);
      this.#enqueue(due);
    }
  }

  #takeInputs(): void {
    for (let taken = 0; taken < limits.inputsPerTurnMax && this.#inputs.count > 0; taken++) {
      const { group, from, message } = this.#inputs.take();
      // The group may have been closed meanwhile.
      if (group.isClosed) continue;
      const search = this.#notStarted.get(group);
      if (search !== undefined) this.#searches.prioritize(search, this.#now.monotonic);
      group.receive(from, message);
      this.#enqueue(group);
    }
    if (this.#inputs.count > 0) this.#requestTurn();
  }

  /** Limited per turn, because a lost agent can concern every group, and each of them then sends a lot. */
  #takeLinkChanges(): void {
    for (let taken = 0; taken < limits.linkChangesPerTurnMax && this.#linkChanges.count > 0; taken++) {
      const { group, peer, up } = this.#linkChanges.take();
      if (group.isClosed) continue;
      group.linkChanged(peer, up);
      this.#enqueue(group);
    }
    if (this.#linkChanges.count > 0) this.#requestTurn();
  }

  #queueLinkChange(change: LinkChange): void {
    this.#linkChanges.push(change);
    this.#requestTurn();
  }

  /** Groups scheduled from here on are visited in the next turn. */
  #stepScheduled(): void {
    for (let left = this.#scheduled.count; left > 0; left--) {
      const group = this.#scheduled.take();
      group.isScheduled = false;
      if (!group.isClosed) group.step();
      if (!group.isStepped) this.#stepped.push(group);
      group.isStepped = true;
    }
  }

  /**
   * The groups take turns, because a slice for each of many would delay all heartbeats (D61). With slack, this half of the turn may
   * take as long as the first. Otherwise a busy agent would commit more than it applies, and its callers would time out.
   */
  #doBackgroundWork(turnStartedAt: Micros): void {
    const { clock } = this.#o;
    const share = Math.min(clock.monotonic() - turnStartedAt, this.#now.slack);
    this.#isTurnLong = timeSlice(clock, Math.max(halfTurnMicros, share));
    while (this.#stepped.count > 0) {
      if (this.#isTurnLong()) break;
      const group = this.#stepped.take();
      group.isStepped = false;
      if (!group.isClosed && group.work()) this.#schedule(group);
      this.#endTurn(group);
    }
    if (this.#stepped.count === 0) return;
    for (const group of this.#stepped.toArray()) this.#endTurn(group);
    this.#requestTurn();
  }

  #endTurn(group: GroupRunner): void {
    // The group may have closed itself.
    if (group.isClosed) return;
    group.endTurn();
    if (group.hibernation !== undefined) this.#slack.usedGroups.delete(group);
    else if (group.applying.hasAnswered) this.#slack.usedGroups.add(group);
    group.applying.hasAnswered = false;
    if (!this.#notStarted.has(group)) this.#deadlines.set(group, group.nextDeadline);
  }

  /** Writes one block to the disk, then sends to each peer in one write. False: the disk has failed, and nothing is sent. */
  #flush(): boolean {
    this.#journal.flush();
    if (this.#state !== "running") return false;
    this.#o.network.flush();
    return true;
  }

  #schedule(group: GroupRunner): void {
    this.#enqueue(group);
    this.#requestTurn();
  }

  #enqueue(group: GroupRunner): void {
    if (group.isScheduled) return;
    group.isScheduled = true;
    this.#scheduled.push(group);
  }

  #requestTurn(): void {
    if (this.#turnRequested || this.#state !== "running") return;
    this.#turnRequested = true;
    this.#o.scheduler.soon(this.#turn);
  }

  /**
   * Runs the turn without waiting for other sockets. Messages, syncs and a lone client's commands come in batches already, so
   * waiting only adds latency. Not after a missed deadline: we may have stalled, and must read all peers before we call one silent (D6).
   */
  #requestEarlyTurn(): void {
    if (this.#turnRequested) return;
    const { scheduler, clock } = this.#o;
    if (scheduler.early === undefined || this.#earliest <= clock.monotonic()) return this.#requestTurn();
    this.#turnRequested = true;
    scheduler.early(this.#turn);
  }

  #readClock(): void {
    const monotonic = this.#o.clock.monotonic();
    assert(monotonic >= this.#now.monotonic, "the monotonic clock never goes back");
    const gap = monotonic - this.#now.monotonic;
    if (gap > pauseMicros && monotonic - this.#pauseReportedAt >= pauseReportMicros) {
      this.#now.paused = (this.#now.paused + gap) as Micros;
      this.#pauseReportedAt = monotonic;
    }
    this.#now.monotonic = monotonic;
    this.#now.wall = this.#o.clock.wall();
  }

  // ── the timer ──

  /** Deadlines mostly move later (with each heartbeat). So we keep an armed timer unless it would fire too late. */
  #armTimer(): void {
    const earliest = this.#earliest;
    if (earliest >= this.#timerAt) return;
    this.#cancelTimer?.();
    this.#timerAt = earliest;
    this.#cancelTimer = this.#o.scheduler.at(earliest, this.#timer);
  }

  #timerFired(): void {
    this.#timerAt = never;
    this.#cancelTimer = undefined;
    if (this.#state !== "running") return;
    if (this.#earliest <= this.#o.clock.monotonic()) this.#requestTurn();
    else this.#armTimer();
  }

  get #earliest(): Micros {
    const idleAt = this.#now.monotonic + pauseMicros / 2;
    return Math.min(
      this.#deadlines.earliest,
      this.#pulse.deadline,
      this.#searches.deadline,
      idleAt,
    ) as Micros;
  }

  // ── the journal, and the end ──

  #durable(name: GroupName, through: RecordNumber): void {
    const group = this.#groups.get(name);
    if (group === undefined && through >= (this.#unsynced.get(name) ?? 0)) this.#unsynced.delete(name);
    if (this.#state !== "running" || group === undefined) return;
    this.#requestEarlyTurn();
    group.durable(through);
  }

  #fail(thrown: unknown): void {
    if (this.#state === "failed") return;
    const error =
      thrown instanceof Error ? thrown : new Error("what was thrown is not an error", { cause: thrown });
    const wasRunning = this.#state === "running";
    this.#state = "failed";
    if (wasRunning) this.#stop();
    this.#journal.abort?.();
    this.#o.onFailure(error);
  }

  #stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    for (const group of this.#groups.values()) group.stop();
    this.#groups.clear();
  }

  #makeHost(): DriverServices {
    return {
      self: this.self,
      now: this.#now,
      readClock: () => this.#readClock(),
      clock: this.#o.clock,
      isTurnLong: () => this.#isTurnLong(),
      // One for all cores: it is drained after each step, so two cores never share it.
      out: createOutbox(),
      journal: this.#journal,
      network: this.#o.network,
      snapshots: this.#snapshots,
      snapshotWriteSlots: new Slots(limits.takingsMax),
      snapshotReceiveSlots: new Slots(limits.arrivalsMax),
      soon: (task) => this.#o.scheduler.soon(task),
      outsideTurn: (task) => (this.#inTurn ? this.#afterTurn.push(task) : task()),
      schedule: (group) => this.#schedule(group),
      activate: (group) => {
        this.#start(group);
        this.#schedule(group);
      },
      requestEarlyTurn: () => this.#requestEarlyTurn(),
      hibernated: (group, before, after) => {
        this.#hibernatingCount += Number(after !== undefined) - Number(before !== undefined);
        this.#pulse.replace(group, before, after, this.#now.monotonic);
      },
      removed: (group) => {
        this.#groups.delete(group.name);
        if (group.pushed > group.durableThrough) this.#unsynced.set(group.name, group.pushed);
        this.#notStarted.delete(group);
        this.#slack.usedGroups.delete(group);
        this.#deadlines.remove(group);
      },
      failed: (error) => this.#fail(error),
    };
  }
}

function stillClosing(group: GroupName): QuorateError {
  return notDone(
    "NOT_READY",
    `The last records of the group ${group} are not on disk yet.`,
    "Try again in a moment.",
  );
}

function* decoded<P extends LogProtocol>(
  options: HostOptions<P>,
  records: Iterable<Uint8Array>,
): Iterable<P["record"]> {
  for (const record of records) {
    try {
      yield options.codec.decodeRecord(record);
    } catch (error) {
      if (error instanceof MalformedError) throw unreadable(options, error);
      throw error;
    }
  }
}

/** The record's checksum is right, so damage is not the likely cause. */
function unreadable({ name, mechanism }: { name: GroupName; mechanism: string }, cause: Error): QuorateError {
  return notDone(
    "DATA_CORRUPT",
    `The journal of the group ${name} has a record that ${mechanism} can't read.`,
    "Give the group the mechanism with which it was created. If it has that, `quorate journal check` says more.",
    cause,
  );
}

function corrupt(group: GroupName): QuorateError {
  return notDone(
    "DATA_CORRUPT",
    `The journal of the group ${group} is damaged in the middle.`,
    "If there are other members, they go on while they are a quorum. If not, restore a backup. `quorate journal check` shows the damage.",
  );
}
