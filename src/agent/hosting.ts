/**
 * The groups of one agent: one driver, one journal, and a hub for each group, on a given network and disk. Agents with sockets and a data
 * folder are built on it, and so are groups within one process.
 */
import { badOption, withoutStop } from "../core/arguments.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import type { Contradiction } from "../core/boundary.ts";
import {
  microsFromMs,
  type Address,
  type AgentId,
  type GroupName,
  type LogIndex,
  type Micros,
} from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { allMembers, unknownMembers, type Members } from "../core/members.ts";
import { Driver } from "../driver/driver.ts";
import type { Order } from "../driver/orders.ts";
import type { OrderOutcome } from "../net/gateway.ts";
import type { PartedEvent } from "../driver/hosted.ts";
import { withTransfers, type MessageCodec } from "../driver/transfer-messages.ts";
import type { Clock, Network, Scheduler } from "../driver/world.ts";
import type { Disk } from "../journal/disk.ts";
import { Journal } from "../journal/journal.ts";
import { SnapshotStore } from "../journal/snapshots.ts";
import { logThrift } from "../log/options.ts";
import type { LogEnd } from "../log/messages.ts";
import { ReplicatedState } from "../state/replicated.ts";
import { checksum } from "../platform/checksum.ts";
import { stockKindOf } from "../platform/stock-machines.ts";
import { unreachedIndexOf } from "../files/cluster-id.ts";
import { checkGroup, type CheckedGroup, type GroupOptions } from "../driver/group-options.ts";
import { codecOf, hostCore, type MemberIdentity } from "./hosted-cores.ts";
import { type HubEvents, GroupHub } from "./group-hub.ts";
import type { OrderOptions } from "./group-orders.ts";
import {
  afterContradiction,
  afterDivergence,
  describeContradiction,
  describeDivergence,
} from "../net/contradiction.ts";
import { DiskWatch } from "./disk-watch.ts";
import type { GroupMemory } from "../files/group-memory.ts";
import { handOver } from "./hand-over.ts";
import { describeError, silentLogger, type Logger } from "../platform/logger.ts";
import { noteSnapshot } from "./snapshot-notes.ts";
import { readEvidence } from "./proofs/evidence.ts";
import { GroupProofs, type FoundEvidence } from "./proofs/group-proofs.ts";
import { rosterOf } from "../proofs/roster.ts";
import type { SyncTimes } from "../files/sync-times.ts";
import type { NetworkEvents } from "../net/tcp-network.ts";
import { sealed } from "./proofs/seals.ts";

/** A network that sends bytes has to know how a group's messages are encoded; one within a process does not. */
export interface HostingNetwork extends Network {
  register?(group: GroupName, codec: MessageCodec): void;
  unregister?(group: GroupName): void;
}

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

export interface HostingOptions extends Omit<OrderOptions, "forward"> {
  readonly self: AgentId;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Must hold a journal (`beginJournal`). If the journal is missing, we refuse the disk instead of creating a new one. */
  readonly disk: Disk;
  /** For snapshots only. */
  readonly snapshots: Disk;
  /** 16 bytes that name the journal, so that segments of another one are not taken for its own. */
  readonly journalId: Uint8Array;
  /** Smaller segments and blocks than `limits` has, for journals in memory or in a database. */
  readonly journal?: { readonly segmentBytes: number; readonly blockBytesMax: number };
  /** For a data folder in a database: true only if it is certain that no other replica has taken over. */
  readonly isCurrent?: (() => boolean) | undefined;
  /** Other programs may take over these files. So logs name their kinds of state, and a group that fails ends the agent (E10). */
  readonly hasStandbys?: boolean;
  /** All members share this machine's disk and processors. */
  readonly isOneMachine?: boolean;
  /** The key with which this agent signs: needed for groups of `pbft`, and for certificates. */
  readonly identity?: MemberIdentity;
  /** The public key of another agent, if it is known. */
  readonly keyOf?: (agent: AgentId) => Uint8Array | undefined;
  /** Creates the network, which reports incoming messages through `events`. */
  readonly network: (events: NetworkEvents) => HostingNetwork;
  /**
   * Called when this member has lost data. Asks the others to remove it, calls `out` once that is committed, and then asks them
   * to add it again. Without `out`, only asks them to add it. False if no other agent is known.
   */
  readonly repair?: (group: GroupName, out: ((removedAt: LogEnd) => void) | undefined) => boolean;
  /** Passes an order on to the group's leader, at another agent. */
  readonly forward?: (
    group: GroupName,
    leader: AgentId,
    order: Order,
    done: (result: OrderOutcome) => void,
  ) => void;
  /** What the agent remembers of its groups besides journals and snapshots. Absent: nothing. */
  readonly memory?: GroupMemory;
  /** The number of the rules that its groups began with (`core/rules.ts`). Default: today's. */
  readonly firstRules?: number;
  /** Agents that an operator says are lost: newer rules need not wait for them. */
  readonly lost?: readonly AgentId[];
  /** A group is about to store rules that the first release does not know. */
  readonly rulesComing?: () => void;
  /** A group has decided a change of its members. */
  readonly decided?: (group: GroupName, index: LogIndex, members: Members) => void;
  /**
   * A member of that group is proven to have lied. Returns the path of the evidence, for the log; undefined if it is only in
   * memory.
   */
  readonly lied?: (group: GroupName, found: FoundEvidence) => string | undefined;
  /** The addresses of a group's members, as the group has decided them. */
  readonly members?: (addresses: ReadonlyMap<AgentId, Address>) => void;
  /** The rights of a group's clients may have changed. */
  readonly accessChanged?: (hub: GroupHub) => void;
  /** Absent for disks that can't hang or fill up. */
  readonly syncTimes?: SyncTimes;
  /** Silent by default. */
  readonly logger?: Logger;
  /** The disk failed, an invariant is broken, or `fail` was called: nothing runs any more, and the process should end. Called once. */
  readonly onFatal: (error: Error) => void;
}

export class Hosting {
  /** The groups that the journal had at the start. */
  stored: readonly GroupName[] = [];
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
      linkChanged: (peer, up) => this.#driver.linkChanged(peer, up),
      heard: (peer) => this.#driver.heard(peer),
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
    const { clock, scheduler, addresses, askForKeys, isWithinReach, forward } = this.#options;
    const hub: GroupHub = new GroupHub(group.name, clock, scheduler, {
      closed: () => {
        this.#hubs.delete(group.name);
        this.#network.unregister?.(group.name);
      },
      led: (leader, term) => this.#log.info(`${group.name}: ${leader} leads in term ${term}`),
      members: (members) => this.#noteMembers(group.name, members),
      decided: (index, members) => this.#options.decided?.(group.name, index, members),
      addresses,
      askForKeys,
      isWithinReach,
      forward: forward?.bind(undefined, group.name),
      kinds: new Map(Object.entries(group.machines).map(([name, machine]) => [name, stockKindOf(machine)])),
      isCurrent: this.#options.isCurrent,
      rulesComing: () => this.#options.rulesComing?.(),
      diverged: (index) =>
        this.#log.error(`${group.name}: ${describeDivergence(this.self, index)}. ${afterDivergence}`),
      parted: (event) => this.#notePart(group.name, event),
      proofs: this.#proofsOf(group),
      seal: this.#sealOf(group, () => hub.status()?.members ?? []),
      lied: (found) => this.#noteLie(group.name, found),
      accessChanged: () => this.#options.accessChanged?.(hub),
      snapshot: (news) => noteSnapshot(this.#log, group.name, news),
      failed: (error) => {
        this.#log.error(`${group.name}: ends on this agent: ${error.message} ${error.hint}`);
        if (this.#options.hasStandbys === true) scheduler.soon(() => this.fail(error));
      },
    });
    this.#network.register?.(group.name, withTransfers(codecOf(group.mechanism)));
    try {
      this.#bringUp(group, hub, undefined, warm);
      this.#mayComeBack(group, hub);
    } catch (error) {
      if (!this.#isRepaired(group, hub, error)) {
        this.#network.unregister?.(group.name);
        throw error;
      }
    }
    this.#hubs.set(group.name, hub);
    this.#noteKinds(hub);
    const stopped = hub.status()?.contradiction;
    if (stopped !== undefined) this.#tellStopped(group.name, stopped);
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

  /** Ends every group at once, for example because the disk failed: nothing more is acknowledged. */
  fail(error: Error): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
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
      this.#driver.close(() => resolve());
    });
    return this.#closing;
  }

  /** True: the others are repairing this member. Until then the group is hosted here and silent. */
  #isRepaired(group: CheckedGroup, hub: GroupHub, error: unknown): boolean {
    // Members of PBFT groups never change, so this one can't be removed and added again.
    if (group.mechanism === "pbft") return false;
    // The rest of this journal may be the only copy of what was decided.
    if (this.#options.memory?.of(group.name).contradiction !== undefined) return false;
    if (!(error instanceof QuorateError) || error.code !== "DATA_CORRUPT") return false;
    const begun = this.#options.repair?.(group.name, (removedAt) => {
      if (hub.isClosed) return;
      this.#log.warn(`${group.name}: this agent is out of the group, and begins anew with an empty memory`);
      this.#bringUp({ ...group, members: unknownMembers }, hub, removedAt);
    });
    if (begun !== true) return false;
    this.#log.error(
      `${group.name}: ${error.message} This agent neither votes nor acknowledges; the others are asked to take it out of the group and in again.`,
    );
    return true;
  }

  /** Resumes the repair of a founder that was emptied, and then stopped before it was added again. */
  #mayComeBack(group: CheckedGroup, hub: GroupHub): void {
    const isFounder = group.members.voters.length > 0;
    if (isFounder && hub.status()?.members.length === 0) this.#options.repair?.(group.name, undefined);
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
        // A sole founder need not wait for others, and a shorter log is quicker to replay.
        snapshotPatience: () => (group.members.voters.length === 1 ? 1 : 1 + Math.random() / 2),
      },
    );
    hub.attach(hosted, state.access);
  }

  #notePart(group: GroupName, event: PartedEvent): void {
    if (event.kind === "contradicted") {
      this.#options.memory?.stop(group, event.contradiction);
      this.#tellStopped(group, event.contradiction);
      return;
    }
    const { by, index, term } = event;
    const decided = `up to entry ${index}, of term ${term}, its decisions differ from this agent's`;
    this.#log.error(
      `${group}: ${by} has stopped: ${decided}. Members forgot decisions: remove nothing, and run quorate doctor`,
    );
  }

  #tellStopped(group: GroupName, contradiction: Contradiction): void {
    const what = describeContradiction(this.self, contradiction);
    const address = this.#options.addresses?.().get(this.self) ?? "<address of this agent>";
    this.#log.error(`${group}: ${this.self} takes no part any more: ${what}. ${afterContradiction(address)}`);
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
    try {
      memory.noteDecided(ends);
    } catch (error) {
      this.#log.warn(`what is decided can't be noted: ${describeError(error)}`);
    }
  }

  #noteDecidedLater(): void {
    const { clock, scheduler } = this.#options;
    const at = (clock.monotonic() + microsFromMs(decidedNotedMs)) as Micros;
    scheduler.at(at, () => {
      if (this.#hasFailed || this.#closing !== undefined) return;
      this.#noteDecided();
      this.#noteDecidedLater();
    });
  }

  #sealOf(
    { name: group, mechanism, machines, members: founders }: CheckedGroup,
    voters: () => readonly string[],
  ): HubEvents["seal"] {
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

  #noteLie(group: GroupName, found: FoundEvidence): void {
    const { did } = readEvidence(found.bytes);
    const path = this.#options.lied?.(group, found);
    const kept = path === undefined ? "" : `; the proof is in ${path}`;
    this.#log.warn(`${group}: ${found.accused} is proven to have lied: it ${did}${kept}`);
  }

  #noteMembers(group: GroupName, members: Members): void {
    this.#options.members?.(members.addresses);
    const known = allMembers(members);
    if (known.size === 0) this.#log.info(`${group}: waits to be made a member`);
    else this.#log.info(`${group}: ${describeMembers(members, this.self)}`);
  }

  #watch(syncTimes: SyncTimes): DiskWatch {
    const { clock, scheduler } = this.#options;
    const disk = {
      isFull: () => this.#driver.diskFull,
      syncingMs: () => syncTimes.syncingMs(performance.now()),
      whenSyncing: (tell: () => void) => syncTimes.whenSyncing(tell),
    };
    return new DiskWatch(clock, scheduler, this.#log, disk, () => void this.handOver());
  }
}

/** For the log. */
function describeMembers(members: Members, self: AgentId): string {
  const { voters, outgoing, learners, next } = members;
  const parts = [`its voters are ${voters.join(", ")}`];
  if (outgoing.length > 0) parts.push(`in place of ${outgoing.join(", ")}`);
  if (learners.length > 0) parts.push(`its learners ${learners.join(", ")}`);
  if (next.length > 0) parts.push(`its voters to be ${next.join(", ")}`);
  if (!allMembers(members).has(self)) parts.push(`${self} is not among them`);
  return parts.join("; ");
}
