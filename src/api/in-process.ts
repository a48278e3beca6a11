/**
 * Groups whose members all run in this process. Mechanism and members identify a group: the first call starts all
 * members, later calls return their handles. When the last open handle is closed, the group is gone and its members'
 * names are free.
 */
import { areSameNames } from "../core/members.ts";
import { rulesNumberMax } from "../core/rules.ts";
import { makeMachines } from "../faces/make-machines.ts";
import { createHash, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { badOption, shown } from "../core/arguments.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import { groupName, type AgentId, type GroupName } from "../core/ids.ts";
import { beginJournal } from "../journal/begin.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import { checksum } from "../platform/checksum.ts";
import { anyCluster, firstRulesOf } from "../files/cluster-id.ts";
import { systemClock } from "../platform/clock.ts";
import { newSigner, type Signer } from "../platform/cryptography.ts";
import { createDataFolder, DataFolder, rejectOlderPrograms, readIdentity } from "../files/data-folder.ts";
import type { Order } from "../driver/orders.ts";
import type { OrderOutcome } from "../net/gateway.ts";
import type { GroupTimings, HostedMechanism, QuorumOptions } from "../driver/group-options.ts";
import { GroupHub } from "../agent/group-hub.ts";
import { Hosting } from "../agent/hosting.ts";
import type { HostingOptions } from "../agent/hosting-options.ts";
import { LocalGateway } from "../agent/local-gateway.ts";
import { withoutErrors, type Logger } from "../platform/logger.ts";
import type { MemoryNetwork, MemoryPort } from "../net/memory-network.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { rosterOf } from "../proofs/roster.ts";
import { closedError, mismatchError } from "../faces/call.ts";
import { GroupClient } from "../faces/group-client.ts";
import type { LogHandle } from "../faces/log-face.ts";
import { makeLogHandle } from "../faces/pbft-face.ts";
import { sameKinds, type StateKinds } from "../faces/state-kinds.ts";
import { smallJournal } from "../journal/journal.ts";

export interface InProcessOptions extends GroupTimings, QuorumOptions {
  readonly mechanism: HostedMechanism;
  readonly members: readonly AgentId[];
  readonly network: MemoryNetwork;
  readonly kinds: StateKinds;
  /** Folder for the members' journals, one subfolder for each. Default: in memory. */
  readonly dataDir?: string | undefined;
  readonly logger?: Logger | undefined;
}

/**
 * A member takes a snapshot when this much log has accumulated, and at least as much as the size of the last snapshot.
 * An in-memory snapshot is about as large as the state, and frees the log before it. So it never costs more than it
 * frees, and a group needs only a few times the memory of its state, however long it runs.
 */
const memorySnapshotLogBytes = 2 * smallJournal.segmentBytes;

/** Options that all members share. A later call may leave them out, but not change them. */
const sharedOptions = [
  "dataDir",
  "logger",
  "electionTimeoutMs",
  "heartbeatMs",
  "replicationQuorum",
  "electionQuorum",
] as const;

/** The group that each member belongs to, by network. */
export type GroupsOf<Group> = WeakMap<MemoryNetwork, Map<AgentId, Group>>;

interface InProcessCluster {
  readonly network: MemoryNetwork;
  readonly members: readonly AgentId[];
}

/**
 * Returns the group of these members, or makes it. The new group calls `onGone` when its members' names are free again.
 * Throws what `checkSame` throws where a member belongs to a group already.
 */
export function findOrMake<
  Options extends InProcessCluster,
  Group extends { checkSame(member: AgentId, options: Options): void },
>(groupsOf: GroupsOf<Group>, options: Options, make: (onGone: () => void) => Group): Group {
  const { network, members } = options;
  const groups = groupsOf.getOrInsertComputed(network, () => new Map<AgentId, Group>());
  for (const member of members) {
    const group = groups.get(member);
    if (group === undefined) continue;
    group.checkSame(member, options);
    return group;
  }
  const group = make(() => {
    for (const member of members) groups.delete(member);
  });
  for (const member of members) groups.set(member, group);
  return group;
}

const groupsOf: GroupsOf<InProcessGroup> = new WeakMap();
/** Members of groups that are gone, while they still hold their ports and folders. The next member of that name waits for them. */
const stoppingOf: GroupsOf<Promise<void>> = new WeakMap();

/** Returns the group of these members, or starts it. Throws `GROUP_MISMATCH`, `BAD_OPTION` and `DATA_MISSING`. */
export function inProcessGroup(options: InProcessOptions): InProcessGroup {
  return findOrMake(groupsOf, options, (onGone) => new InProcessGroup(options, onGone));
}

/**
 * `handOver`: a leader transfers its leadership before it stops. `atOnce`: it does not, since the whole group stops.
 */
type StopMode = "handOver" | "atOnce";

interface RunningMember {
  readonly gateway: LocalGateway;
  /** Stops the member. Resolves once its journal and its folder are closed too. */
  stop(mode: StopMode): Promise<void>;
}

/** Where a member keeps its journal and snapshots, and the key with which it signs. */
interface MemberStorage {
  readonly hosting: Pick<
    HostingOptions,
    "disk" | "firstRules" | "identity" | "journal" | "journalId" | "rulesComing" | "snapshots" | "syncTimes"
  >;
  readonly snapshotLogBytes?: number;
  readonly close: () => void;
}

class Member {
  readonly id: AgentId;
  handle: LogHandle<StateKinds> | undefined = undefined;
  /** The client of `handle`. */
  client: GroupClient | undefined = undefined;
  running: RunningMember | undefined = undefined;
  /** The hub of the member's latest run. */
  hub: GroupHub | undefined = undefined;
  /** Settles once the member's last run has closed its files. */
  stopped: Promise<void> | undefined;
  /** In-memory storage is kept while the member is stopped, for as long as the group exists. */
  memory: MemberStorage | undefined = undefined;
  /** The member's key, unless its folder has one. */
  readonly signer: Signer = newSigner();

  constructor(id: AgentId, stopped: Promise<void> | undefined) {
    this.id = id;
    this.stopped = stopped;
  }
}

class InProcessGroup {
  readonly name: GroupName;
  readonly #options: InProcessOptions;
  readonly #scheduler: LoopScheduler = new LoopScheduler("held");
  readonly #members: ReadonlyMap<AgentId, Member>;
  readonly #stopping: Map<AgentId, Promise<void>>;
  readonly #onGone: () => void;
  #isGone = false;

  constructor(options: InProcessOptions, onGone: () => void) {
    this.#options = options;
    this.#onGone = onGone;
    this.name = nameOf(options.mechanism, options.members);
    this.#stopping = stoppingOf.getOrInsert(options.network, new Map());
    this.#members = new Map(options.members.map((id) => [id, new Member(id, this.#stopping.get(id))]));
    // Check all options before anything is created.
    makeMachines(options.kinds);
    this.#prepareFolders();
    try {
      for (const member of this.#members.values()) this.#start(member);
    } catch (error) {
      // Report why the group could not start; how its members stop does not matter then.
      this.#stopAll().catch(() => {});
      throw error;
    }
  }

  /** Throws `GROUP_MISMATCH` unless these options fit this group. */
  checkSame(member: AgentId, options: InProcessOptions): void {
    const ids = [...this.#members.keys()];
    if (options.mechanism !== this.#options.mechanism || !areSameNames(options.members, ids)) {
      throw mismatchError(
        `${member} is already a member of another ${this.#options.mechanism} group in this process: ${ids.join(", ")}.`,
        "Name the same members, close that group's handles first, or give this one a network of its own.",
      );
    }
    if (Object.keys(options.kinds).length > 0 && !sameKinds(options.kinds, this.#options.kinds)) {
      throw mismatchError(
        `The group of ${ids.join(", ")} runs with other states.`,
        "Give the same `state` in every call, or none.",
      );
    }
    for (const name of sharedOptions) {
      if (options[name] === undefined || isSame(options[name], this.#options[name])) continue;
      throw mismatchError(
        `The group of ${ids.join(", ")} runs with another ${name}.`,
        `Give the same \`${name}\` in every call, or none.`,
      );
    }
  }

  /** The member's handle. A stopped member starts again from its own journal. */
  handle(id: AgentId): LogHandle<StateKinds> {
    if (this.#isGone) throw closedError();
    const member = this.#members.get(id);
    if (member === undefined) {
      throw badOption(
        `${shown(id)} is not a member of this group.`,
        `Its members are ${[...this.#members.keys()].join(", ")}.`,
      );
    }
    if (member.handle !== undefined && member.client?.isClosing === true) this.#retire(member, member.handle);
    member.handle ??= this.#makeHandle(member);
    return member.handle;
  }

  /** Makes way for a new handle. The member restarts once the old one has given back its leases. */
  #retire(member: Member, closing: LogHandle<StateKinds>): void {
    const { running } = member;
    member.handle = member.client = member.running = undefined;
    member.stopped = closing.close().then(async () => running?.stop("handOver"));
  }

  #makeHandle(member: Member): LogHandle<StateKinds> {
    const running = member.running ?? this.#start(member);
    const client = new GroupClient({
      gateway: running.gateway,
      proposer: member.id,
      hold: () => this.#scheduler.hold(),
    });
    member.client = client;
    return makeLogHandle({
      client,
      name: this.name,
      mechanism: this.#options.mechanism,
      kinds: this.#options.kinds,
      isMember: true,
      peer: (id) => this.handle(id as AgentId),
      onClose: async () => (member.client === client ? this.#closed(member) : undefined),
      proofs: {
        signers: () => rosterOf(anyCluster, this.name, this.#keys ?? new Map()),
        found: () => member.hub?.proofs,
      },
    });
  }

  async #closed(member: Member): Promise<void> {
    member.handle = member.client = undefined;
    const others = [...this.#members.values()];
    if (others.some(({ handle }) => handle !== undefined)) await this.#stop(member, "handOver");
    else await this.#stopAll();
  }

  async #stopAll(): Promise<void> {
    this.#isGone = true;
    this.#onGone();
    await Promise.all([...this.#members.values()].map((member) => this.#stopForGood(member)));
    this.#scheduler.close();
  }

  #stopForGood(member: Member): Promise<void> {
    // A first run in memory frees its port in this call, so the next group need not wait for it.
    const isFreeAtOnce = this.#options.dataDir === undefined && member.stopped === undefined;
    const stopped = this.#stop(member, "atOnce");
    if (isFreeAtOnce) return stopped;
    const forget = (): void => {
      if (this.#stopping.get(member.id) === over) this.#stopping.delete(member.id);
    };
    const over = stopped.then(forget, forget);
    this.#stopping.set(member.id, over);
    return stopped;
  }

  async #stop(member: Member, mode: StopMode): Promise<void> {
    const { running } = member;
    member.running = undefined;
    if (running !== undefined) member.stopped = running.stop(mode);
    await member.stopped;
  }

  // ── starting members ──

  #start(member: Member): RunningMember {
    const { dataDir } = this.#options;
    member.running =
      dataDir === undefined && member.stopped === undefined
        ? this.#launch(member, this.#memoryStorage(member))
        : this.#startLater(member, dataDir);
    return member.running;
  }

  /**
   * Starting takes a moment if there are files, or if the member's last run is still closing them. Until then, the handle talks
   * to a hub without a group, and retries its requests.
   */
  #startLater(member: Member, dataDir: string | undefined): RunningMember {
    const before = member.stopped;
    const waiting = new GroupHub(this.name, systemClock, this.#scheduler);
    const gateway = new LocalGateway(waiting, this.#scheduler);
    const open = async (): Promise<RunningMember> => {
      await before;
      const storage =
        dataDir === undefined ? this.#memoryStorage(member) : await folderStorage(dataDir, member.id);
      try {
        return this.#launch(member, storage, gateway);
      } catch (error) {
        storage.close();
        throw error;
      }
    };
    const release = this.#scheduler.hold();
    const opening = open()
      .catch((error: unknown) => {
        waiting.close(error instanceof QuorateError ? error : notOpened(error));
      })
      .finally(release);
    return {
      gateway,
      stop: async (mode) => {
        gateway.close();
        await (await opening)?.stop(mode);
      },
    };
  }

  /** `early`: a gateway that the member's handle is already using. */
  #launch(member: Member, storage: MemberStorage, early?: LocalGateway): RunningMember {
    const { mechanism, members, network, kinds, logger, electionTimeoutMs, heartbeatMs } = this.#options;
    const { replicationQuorum, electionQuorum } = this.#options;
    const ports: MemoryPort[] = [];
    const leave = (): void => {
      for (const port of ports) port.close();
    };
    try {
      const hosting = new Hosting({
        firstRules: rulesNumberMax,
        self: member.id,
        clock: systemClock,
        scheduler: this.#scheduler,
        ...storage.hosting,
        keyOf: (id) => {
          const other = this.#members.get(id);
          return other && this.#keyOf(other);
        },
        ...(logger !== undefined && { logger: withoutErrors(logger) }),
        network: (events) => {
          const port = network.join(member.id, this.#scheduler, events);
          ports.push(port);
          return port;
        },
        forward: (_group, leader, order, done) => this.#forward(leader, order, done),
        onFatal: leave,
      });
      if (member.id === members[0]) this.#warnOfOtherGroup(hosting.stored);
      const machines = makeMachines(kinds);
      const hub = hosting.host({
        name: this.name,
        mechanism,
        members,
        keys: this.#keys,
        machines,
        electionTimeoutMs,
        heartbeatMs,
        replicationQuorum,
        electionQuorum,
        snapshotLogBytes: storage.snapshotLogBytes,
      });
      member.hub = hub;
      early?.moveTo(hub);
      return {
        gateway: early ?? new LocalGateway(hub, this.#scheduler),
        stop: async (mode) => {
          const release = this.#scheduler.hold();
          if (mode === "handOver") await hosting.handOver();
          leave();
          await hosting.close();
          release();
          storage.close();
        },
      };
    } catch (error) {
      leave();
      throw error;
    }
  }

  /** A group is named after its mechanism and members. We only warn, because programs may keep several in one folder. */
  #warnOfOtherGroup(stored: readonly GroupName[]): void {
    if (stored.length === 0 || stored.includes(this.name)) return;
    process.emitWarning(
      `The data in ${this.#options.dataDir} is of other members or another mechanism, so this group starts empty. Give the earlier ones to open it.`,
      "QuorateWarning",
    );
  }

  #forward(leader: AgentId, order: Order, done: (result: OrderOutcome) => void): void {
    const running = this.#members.get(leader)?.running;
    if (running === undefined) done({ kind: "lost" });
    else running.gateway.order(order, done);
  }

  #memoryStorage(member: Member): MemberStorage {
    if (member.memory === undefined) {
      const soon = (task: () => void): void => this.#scheduler.soon(task);
      const disk = new MemoryDisk({ soon });
      const journalId = new Uint8Array(randomBytes(16));
      beginJournal(disk, journalId, checksum);
      const snapshots = new MemoryDisk({ soon });
      member.memory = {
        hosting: { disk, snapshots, journalId, journal: smallJournal, identity: identityOf(member.signer) },
        snapshotLogBytes: memorySnapshotLogBytes,
        close: () => {},
      };
    }
    return member.memory;
  }

  /** The public keys of all members, if the mechanism needs them. */
  get #keys(): ReadonlyMap<string, Uint8Array> | undefined {
    if (this.#options.mechanism !== "pbft") return undefined;
    return new Map([...this.#members.values()].map((member) => [member.id, this.#keyOf(member)]));
  }

  #keyOf({ id, signer }: Member): Uint8Array {
    const { dataDir } = this.#options;
    return dataDir === undefined ? signer.publicKey : readIdentity(join(dataDir, id)).publicKey;
  }

  /**
   * Creates the members' folders if none exists. Throws `DATA_MISSING` if only some exist: a member that lost its
   * journal must not restart with an empty one.
   */
  #prepareFolders(): void {
    const { dataDir } = this.#options;
    if (dataDir === undefined) return;
    const missing = [...this.#members.keys()].filter((id) => !existsSync(join(dataDir, id)));
    if (missing.length === 0) return;
    if (missing.length < this.#members.size) {
      throw new QuorateError("DATA_MISSING", `There is no data of ${missing.join(", ")} in ${dataDir}.`, {
        outcome: "notDone",
        hint: "Bring back the folders that are missing: a member without its journal has forgotten what it promised. Another group needs a dataDir of its own.",
      });
    }
    for (const id of missing) createDataFolder(join(dataDir, id), { agent: id });
  }
}

export type { InProcessGroup };

function notOpened(cause: unknown): QuorateError {
  return notDone("CLOSED", "The group could not be opened.", "Look at the error's cause.", cause);
}

/** Compares lists by their values. */
function isSame(a: unknown, b: unknown): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((value, place) => value === b[place]);
}

async function folderStorage(dataDir: string, id: AgentId): Promise<MemberStorage> {
  const folder = await DataFolder.open(join(dataDir, id), { agent: id, isInProcess: true });
  const { disk, snapshots, identity } = folder;
  return {
    hosting: {
      disk,
      snapshots,
      syncTimes: disk.syncTimes,
      journalId: identity.journal,
      // An earlier version may have created the folder.
      firstRules: firstRulesOf(identity.cluster),
      rulesComing: () => rejectOlderPrograms(folder.path),
      identity: identityOf(folder),
    },
    close: () => folder.close(),
  };
}

/** Keys and group name suffice to identify the group, so the cluster does not matter. */
function identityOf(signer: Signer): { readonly cluster: Uint8Array; readonly signer: Signer } {
  return { cluster: anyCluster, signer };
}

/**
 * The group's name is derived from mechanism and members, whatever their order. So a later process finds the group in
 * its journals.
 */
function nameOf(mechanism: HostedMechanism, members: readonly AgentId[]): GroupName {
  const text = members.toSorted().join("\n");
  const hash = createHash("sha256").update(text).digest("hex").slice(0, 12);
  return groupName(`${mechanism}-${hash}`);
}
