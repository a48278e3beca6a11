/**
 * The groups of one agent: one driver, one journal, and a hub for each group, on a given network and disk. Agents with sockets and a data
 * folder are built on it, and so are groups within one process.
 */
import { badOption, withoutStop } from "../core/arguments.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import type { AgentId, GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { unknownMembers } from "../core/members.ts";
import { Driver } from "../driver/driver.ts";
import { withTransfers } from "../driver/transfer-messages.ts";
import { Journal } from "../journal/journal.ts";
import { SnapshotStore } from "../journal/snapshots.ts";
import { LostEntries } from "../log/following.ts";
import { logThrift } from "../log/options.ts";
import type { LogEnd } from "../log/messages.ts";
import { takesPart } from "../net/gateway.ts";
import { ReplicatedState } from "../state/replicated.ts";
import { checksum } from "../platform/checksum.ts";
import { inMs } from "../platform/clock.ts";
import { stockKindOf } from "../platform/stock-machines.ts";
import { unreachedIndexOf } from "../files/cluster-id.ts";
import { checkGroup, type CheckedGroup, type GroupOptions } from "../driver/group-options.ts";
import { codecOf, hostCore } from "./hosted-cores.ts";
import { GroupHub } from "./group-hub.ts";
import type { HubServices } from "./hub-services.ts";
import type { HostingNetwork, HostingOptions } from "./hosting-options.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import { DiskWatch } from "./disk-watch.ts";
import { handOver } from "./hand-over.ts";
import { describeError, silentLogger, type Logger } from "../platform/logger.ts";
import { GroupReporter } from "./group-reporter.ts";
import { GroupProofs } from "./proofs/group-proofs.ts";
import { rosterOf } from "../proofs/roster.ts";
import type { SyncTimes } from "../files/sync-times.ts";
import { sealed } from "./proofs/seals.ts";

/** A state that has entries of its group already. The group must have one voter, and its machines must be those of this state. */
export interface WarmState {
  readonly state: ReplicatedState;
  /** Its last entry. */
  readonly applied: LogEnd;
  /** The bytes of its entries after its snapshot. */
  readonly appliedBytes: number;
}

/** How often we store each group's decided index. After a crash, newer decisions may count as undecided. */
const decidedNotedMs = 2000;

export class Hosting {
  /** The groups that the journal had at the start. */
  stored: readonly GroupName[] = [];
  /** Groups that an error has ended here, or kept from starting, and that were not hosted again. */
  readonly failedGroups: Set<GroupName> = new Set();
  readonly self: AgentId;
  readonly #options: HostingOptions;
  readonly #driver: Driver;
  readonly #network: HostingNetwork;
  readonly #log: Logger;
  readonly #hubs = new Map<string, GroupHub>();
  readonly #disk: DiskWatch | undefined;
  #hasFailed = false;
  #closing: Promise<void> | undefined;

  /** Throws what opening the journal throws (`DATA_FOREIGN`, `DATA_MISSING`, `DATA_CORRUPT`, `DATA_VERSION`). */
  constructor(options: HostingOptions) {
    this.self = options.self;
    this.#options = options;
    this.#log = options.logger ?? silentLogger;
    this.#network = options.network({
      receive: (from, group, message) => this.#driver.receive(from, group, message),
      linkChanged: (peer, up) => {
        this.#driver.linkChanged(peer, up);
        for (const hub of this.#hubs.values()) {
          if (!up) hub.linkLost();
          // Lost forwarded commands would fill their clients' windows. A group may have given up on its leader meanwhile.
          else if (hub.leader === peer || hub.leader === undefined) hub.interrupt();
        }
      },
      heard: (peer) => this.#driver.heard(peer),
      revoked: (peer) => this.#driver.dropInputsOf(peer),
    });
    this.#driver = new Driver({
      self: options.self,
      clock: options.clock,
      scheduler: options.scheduler,
      network: this.#network,
      journal: (callbacks) => {
        const journal = Journal.open({
          disk: options.disk,
          id: options.journalId,
          begun: true,
          checksum,
          schedule: (task) => options.scheduler.soon(task),
          ...options.journal,
          ...callbacks,
        });
        this.stored = journal.groups();
        return journal;
      },
      snapshots: (callbacks) =>
        new SnapshotStore({
          disk: options.snapshots,
          checksum,
          schedule: (task) => options.scheduler.soon(task),
          ...callbacks,
        }),
      onFailure: (error) => this.fail(error),
    });
    this.#disk = options.syncTimes && this.#watch(options.syncTimes);
    if (options.memory !== undefined) this.#noteDecidedLater();
  }

  /**
   * Starts a group from its records in the journal. Throws `BAD_OPTION`, `BAD_NAME`, `UNKNOWN_MECHANISM`, `GROUP_MISMATCH` if
   * it is hosted already, and `DATA_CORRUPT` if its records or snapshot are damaged. Other groups keep running.
   * With `warm`, it throws `BAD_OPTION` if the journal lacks that state's last entry.
   */
  host(options: GroupOptions, warm?: WarmState): GroupHub {
    const group = checkGroup(this.self, options);
    if (this.#hubs.has(group.name)) {
      throw notDone(
        "GROUP_MISMATCH",
        `Agent ${this.self} hosts a group ${group.name} already.`,
        "Use the one that is there, or another name.",
      );
    }
    if (this.#hubs.size >= limits.groupsPerAgentMax) {
      throw badOption(
        `Agent ${this.self} hosts ${limits.groupsPerAgentMax} groups already, as many as it may.`,
        "Put more into each group, or have other agents host the others.",
      );
    }
    const reporter = new GroupReporter(group.name, this.#options);
    const hub = this.#makeHub(group, reporter);
    this.#network.register?.(group.name, withTransfers(codecOf(group.mechanism)));
    try {
      this.#bringUp(group, hub, undefined, warm);
      this.#resumeRepair(group, hub);
    } catch (error) {
      if (!this.#startRepair(group, hub, error)) {
        this.#network.unregister?.(group.name);
        this.failedGroups.add(group.name);
        throw error;
      }
    }
    this.#hubs.set(group.name, hub);
    this.failedGroups.delete(group.name);
    this.#noteKinds(hub);
    const { contradiction, divergedAt } = hub.status("brief") ?? {};
    if (contradiction !== undefined) reporter.stopped(contradiction);
    if (divergedAt !== undefined) reporter.diverged(divergedAt);
    return hub;
  }

  /** Gossip says that an agent seems dead, or alive again. */
  hint(peer: AgentId, isThere: boolean): void {
    this.#driver.linkChanged(peer, isThere);
  }

  hub(group: string): GroupHub | undefined {
    return this.#hubs.get(group);
  }

  /** Whether this data folder has ever hosted the group. */
  remembers(group: string): boolean {
    return this.#options.memory?.kinds.has(group) === true;
  }

  groups(): readonly string[] {
    return [...this.#hubs.keys()];
  }

  /** Tries, for a short time, to hand over all groups that this agent leads. Used before closing, and while the disk is full. */
  async handOver(): Promise<void> {
    const { clock, scheduler } = this.#options;
    const hubs = [...this.#hubs.values()];
    await Promise.all(
      hubs.map(async (hub) => new Promise<void>((resolve) => handOver(hub, clock, scheduler, resolve))),
    );
  }

  /**
   * Before a stop: takes the snapshots that heavy writes have put off, so that the next start has little to replay. The groups go
   * on serving. Undefined if no group needs one.
   */
  hurrySnapshots(): Promise<void> | undefined {
    let left = 0;
    let end = (): void => {};
    for (const hub of this.#hubs.values()) if (hub.hurrySnapshot(() => --left === 0 && end())) left += 1;
    if (left === 0) return undefined;
    this.#log.info("this agent begins a snapshot before it stops, so that it starts faster");
    return new Promise((resolve) => {
      const cancel = this.#after(limits.lastSnapshotMsMax, resolve);
      end = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Ends every group at once, for example because the disk failed: nothing more is acknowledged. */
  fail(error: Error): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    if (error instanceof LostEntries) this.#noteLoss(error);
    this.#disk?.close();
    for (const hub of this.#hubs.values()) {
      hub.close(
        new QuorateError("CLOSED", `Agent ${this.self} has ended: ${withoutStop(error.message)}.`, {
          outcome: "unknown",
          hint: "Look at the agent's log, mend what failed, and start it again.",
          cause: error,
        }),
      );
    }
    this.#options.onFatal(error);
  }

  /** Closes every group, then the journal, which first writes and syncs its buffered records. Idempotent. */
  async close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#disk?.close();
      this.#noteDecided();
      for (const hub of this.#hubs.values()) hub.close();
      // Nobody can ask for our status any more, so only the log can say why we don't end.
      const cancel = this.#after(limits.syncMsMax, () =>
        this.#log.warn(
          "this agent stops once its disk responds; kill -9 loses nothing that was acknowledged",
        ),
      );
      this.#driver.close(() => {
        cancel();
        resolve();
      });
    });
    return this.#closing;
  }

  #makeHub(group: CheckedGroup, reporter: GroupReporter): GroupHub {
    const { clock, scheduler, addresses, askForKeys, isWithinReach, forward, isCurrent } = this.#options;
    const services: HubServices = {
      addresses,
      askForKeys,
      isWithinReach,
      isCurrent,
      forward: forward?.bind(undefined, group.name),
      kinds: new Map(Object.entries(group.machines).map(([name, machine]) => [name, stockKindOf(machine)])),
      proofs: this.#proofsOf(group),
      seal: this.#sealOf(group, () => hub.status("brief")?.members ?? []),
      accessChanged: () => this.#options.accessChanged?.(hub),
      closed: (failure) => {
        this.#hubs.delete(group.name);
        if (failure !== undefined) this.failedGroups.add(group.name);
        this.#network.unregister?.(group.name);
        if (failure !== undefined && this.#options.hasStandbys === true)
          scheduler.soon(() => this.fail(failure));
      },
    };
    const hub: GroupHub = new GroupHub(group.name, clock, scheduler, services, reporter);
    return hub;
  }

  /** True: the others are repairing this member. Until then the group is hosted here and silent. */
  #startRepair(group: CheckedGroup, hub: GroupHub, error: unknown): boolean {
    // Members of PBFT groups never change, so this one can't be removed and added again.
    if (group.mechanism === "pbft") return false;
    // The rest of this journal may be the only copy of what was decided.
    if (this.#options.memory?.of(group.name).contradiction !== undefined) return false;
    if (!(error instanceof QuorateError) || error.code !== "DATA_CORRUPT") return false;
    const begun = this.#options.repair?.(group.name, (removedAt) => {
      if (hub.isClosed) return;
      this.#log.warn(`${group.name}: this agent is out of the group, and rejoins with an empty log`);
      this.#bringUp({ ...group, members: unknownMembers }, hub, removedAt);
      hub.converged();
      // Not at once: until the empty log is durable, a restart must still find the old one too short.
      this.#after(decidedNotedMs, () => {
        if (!hub.isClosed) this.#storeDecided(new Map([[group.name, undefined]]));
      });
    });
    if (begun !== true) return false;
    this.#log.error(
      `${group.name}: ${error.message} This agent neither votes nor acknowledges; the others are asked to take it out of the group and in again.`,
    );
    return true;
  }

  /** Resumes the repair of a member that was emptied, and then stopped before it was added again. */
  #resumeRepair(group: CheckedGroup, hub: GroupHub): void {
    const isFounder = group.members.voters.length > 0;
    const repairs = this.#options.memory?.repairs;
    const status = hub.status("brief");
    const part = repairs?.partIn(group.name);
    const isEmpty = status?.members.length === 0;
    // A new leader may have sent the emptied member the log up to its removal.
    const isStillOut = (part === "voter" || part === "learner") && status !== undefined && !takesPart(status);
    if (!isEmpty && !isStillOut) repairs?.note(group.name, undefined);
    // An emptied member has a term (R95). One without has only waited to join, and must not add itself.
    else if (part !== undefined || (isFounder && status.term > 0))
      this.#options.repair?.(group.name, undefined);
    else if (isFounder)
      this.#log.warn(
        `${group.name}: this agent first opened the group with \`joining\`, so \`members\` has no effect: it waits until a member adds it`,
      );
  }

  #bringUp(group: CheckedGroup, hub: GroupHub, removedAt: LogEnd | undefined, warm?: WarmState): void {
    const remembers = removedAt === undefined ? this.#options.memory?.of(group.name) : undefined;
    const { firstRules, identity, hasStandbys = false } = this.#options;
    const state = warm?.state ?? new ReplicatedState(group.machines, firstRules, "used");
    if (identity !== undefined) state.unreachedIndex = unreachedIndexOf(identity.cluster);
    const hosted = hostCore(
      this.#driver,
      group,
      identity,
      {
        removedAt,
        remembers,
        applied: warm?.applied,
        thrift: this.#options.isOneMachine === true ? logThrift : undefined,
      },
      {
        name: group.name,
        mechanism: group.mechanism,
        state,
        appliedBytes: warm?.appliedBytes,
        observer: hub,
        lost: this.#options.lost,
        namesKinds: hasStandbys,
        anew: removedAt !== undefined,
        snapshotLogBytes: group.snapshotLogBytes,
        // A group in memory ends with its process. In a database, snapshots cost more, and a standby has applied the log already.
        snapshotsEarly: !(this.#options.snapshots instanceof MemoryDisk) && !hasStandbys,
        // Members take snapshots at different times. A sole founder needs no such delay, and a shorter log is quicker to replay.
        snapshotPatience: () => (group.members.voters.length === 1 ? 1 : 1 + Math.random() / 2),
      },
    );
    hub.attach(hosted, state.access);
  }

  #noteKinds({ name, kinds }: GroupHub): void {
    const { memory, scheduler } = this.#options;
    if (memory === undefined) return;
    for (const state of memory.kinds.note(name, kinds))
      this.#log.error(
        `${name}: the state ${JSON.stringify(state)} had another kind. If it was used, start that program again: the next snapshot drops its data`,
      );
    scheduler.soon(() => {
      try {
        memory.kinds.save();
      } catch (error) {
        this.#log.warn(`the kinds of state can't be recorded: ${describeError(error)}`);
      }
    });
  }

  /** Runs periodically, and on close. */
  #noteDecided(): void {
    const { memory } = this.#options;
    if (memory === undefined || this.#hasFailed) return;
    const ends = new Map<GroupName, LogEnd>();
    for (const hub of this.#hubs.values()) {
      const end = hub.appliedIndex > memory.decidedIn(hub.name) ? hub.decidedEnd() : undefined;
      if (end !== undefined) ends.set(hub.name, end);
    }
    this.#storeDecided(ends);
  }

  #storeDecided(ends: ReadonlyMap<GroupName, LogEnd | undefined>): void {
    try {
      this.#options.memory?.noteDecided(ends);
    } catch (error) {
      this.#log.warn(`what is decided can't be noted: ${describeError(error)}`);
    }
  }

  #noteLoss({ message }: LostEntries): void {
    try {
      this.#options.memory?.noteLoss(message);
    } catch (error) {
      this.#log.error(`the loss can't be recorded, so don't start this agent again: ${describeError(error)}`);
    }
  }

  /** Returns a function that cancels the task. */
  #after(ms: number, task: () => void): () => void {
    return this.#options.scheduler.at(inMs(this.#options.clock, ms), task);
  }

  #noteDecidedLater(): void {
    this.#after(decidedNotedMs, () => {
      if (this.#hasFailed || this.#closing !== undefined) return;
      this.#noteDecided();
      this.#noteDecidedLater();
    });
  }

  #sealOf(
    { name: group, mechanism, machines, members: founders }: CheckedGroup,
    voters: () => readonly string[],
  ): HubServices["seal"] {
    const { identity, keyOf } = this.#options;
    if (identity === undefined) return undefined;
    const known = (id: AgentId) =>
      id === this.self ? identity.signer.publicKey : (keyOf?.(id) ?? founders.keys.get(id));
    const members = () => voters().map((id) => [id, known(id as AgentId)] as const);
    return (question, reply) => sealed({ ...identity, group, mechanism, machines, members }, question, reply);
  }

  #proofsOf({ name, mechanism, members }: CheckedGroup): GroupProofs | undefined {
    const { identity } = this.#options;
    if (mechanism !== "pbft" || identity === undefined) return undefined;
    return new GroupProofs(rosterOf(identity.cluster, name, members.keys));
  }

  #watch(syncTimes: SyncTimes): DiskWatch {
    const { clock, scheduler, hasStandbys } = this.#options;
    const disk = {
      isFull: () => this.#driver.diskFull,
      lookForRoom: () => this.#driver.lookForRoom(),
      syncingMs: () => syncTimes.syncingMs(performance.now()),
      // Other users can fill a database while we write nothing, so that watch never sleeps.
      whenSyncing: (tell: () => void) => (hasStandbys === true ? tell() : syncTimes.whenSyncing(tell)),
    };
    return new DiskWatch(clock, scheduler, this.#log, disk, () => void this.handOver());
  }
}
