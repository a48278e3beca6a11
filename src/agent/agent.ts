/**
 * An agent: a process (or part of one) that hosts members of groups. It has a data folder, keeps links to its peers, and
 * listens on a TCP port and on a Unix socket in that folder. Clients may use either.
 */
import type { Socket } from "node:net";
import type { Visitor } from "../net/tls/entrance.ts";
import { takesPart } from "../net/gateway.ts";
import { notDone } from "../core/errors.ts";
import { agentId, type AgentId, type GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { checkWireVersion, wireVersionMax, type WireVersion } from "../core/wire-version.ts";
import type { LogEnd } from "../log/messages.ts";
import { parseAddress } from "../platform/address.ts";
import { checkPlaces, reachedAt, type PlaceOptions, type Places } from "./agent-places.ts";
import { AgentServer } from "./server/agent-server.ts";
import type { StatusReport } from "../net/client-wire.ts";
import { type AgentAddress, publicKeyText } from "../files/cluster-file.ts";
import { clusterIdText, firstRulesOf } from "../files/cluster-id.ts";
import { systemClock } from "../platform/clock.ts";
import { unusable } from "../files/access.ts";
import { DataFolder, rejectOlderPrograms } from "../files/data-folder.ts";
import { hasFrame } from "../net/frame.ts";
import type { GroupHub } from "./group-hub.ts";
import { GroupMemory } from "../files/group-memory.ts";
import { readGroupsToJoin } from "./groups-to-join.ts";
import { checkTuning, type GroupOptions, type GroupTuning } from "../driver/group-options.ts";
import type { MemberIdentity } from "./hosted-cores.ts";
import { Hosting, type WarmState } from "./hosting.ts";
import type { HostingNetwork, HostingOptions } from "./hosting-options.ts";
import { AgentFleet } from "./gossip/agent-fleet.ts";
import { FleetLinks } from "./gossip/fleet-links.ts";
import type { Fleet } from "./gossip/fleet.ts";
import { nextGeneration } from "../files/life-file.ts";
import type { SyncTimes } from "../files/sync-times.ts";
import type { GossipTuning } from "./gossip/tuning.ts";
import { LocalGateway } from "./local-gateway.ts";
import { describeError, withoutErrors, silentLogger, type Logger } from "../platform/logger.ts";
import { recoveriesOf } from "../files/recoveries.ts";
import { keepEvidence } from "../files/evidence-folder.ts";
import { Peers, type PeersOptions } from "./peers.ts";
import { Reconfiguration } from "./reconfiguration.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { programVersion } from "../platform/program-version.ts";
import {
  agentSocketName,
  findSocketPath,
  linkShortPath,
  socketExists,
  prepareSocketPath,
  removeSocket,
} from "../files/socket-path.ts";
import type { TcpNetwork } from "../net/tcp-network.ts";
import { type Credentials, ownCredentials } from "../net/tls/credentials.ts";
import type { ClientId } from "../state/access.ts";
import { ClientGuard } from "./client-guard.ts";
import { BrowserCertificate } from "../net/tls/browser-certificate.ts";

/** Replaces the network that the groups use. `identity`: the key with which it may sign. */
export type SpeaksThrough = (network: HostingNetwork, identity: MemberIdentity) => HostingNetwork;

export type HttpEntry = (socket: Socket, visitor: Visitor, agent: AgentRuntime) => void;

/** For a data folder that is a copy of one in a database. */
export interface Storage {
  disks(folder: DataFolder): Pick<HostingOptions, "disk" | "snapshots" | "journal">;
  /** True only if it is certain that no other replica has taken over. */
  readonly isCurrent: () => boolean;
}

export interface AgentOptions extends GroupTuning, PlaceOptions {
  readonly id: string;
  /** Must have been created by `createDataFolder`. */
  readonly dataDir: string;
  /** Its key file, or a folder with one for each agent. Default: `keys.pem` in its data folder, if that exists. */
  readonly keys?: string | undefined;
  /** Refuse a data folder of another cluster. */
  readonly cluster?: Uint8Array | undefined;
  readonly groups?: readonly GroupOptions[];
  /** Gossip settings. `false` turns gossip off. */
  readonly gossip?: GossipTuning | false | undefined;
  /**
   * The highest wire version to use with agents and clients. During an upgrade, it keeps this agent from doing anything that
   * older ones do not understand. Default: the newest.
   */
  readonly wireVersionMax?: WireVersion | undefined;
  /**
   * Agents that will not come back. A group adopts newer rules once all members know them. If all other members list an agent
   * here, the group does not wait for it; that agent then can't take part with an older program.
   */
  readonly lost?: readonly string[];
  /** Clients that prove no name are admins at this agent, whatever its groups have decided: for when all admins' tokens are lost. */
  readonly localAdmin?: boolean | undefined;
  /** Takes the connections that start with HTTP. */
  readonly http?: HttpEntry | undefined;
  /** For members that misbehave in tests and demonstrations: all messages of the groups pass through it. */
  readonly speaksThrough?: SpeaksThrough;
  readonly storage?: Storage;
  /**
   * The process does nothing else, so the agent may poll for a busy caller. In another program that would triple the event loop's
   * utilization, by which servers shed load or scale.
   */
  readonly ownsProcess?: boolean;
  /** Silent by default. */
  readonly logger?: Logger | undefined;
  /**
   * Called when the agent has stopped for good, so its process should end: the disk failed, the data folder was removed or
   * taken over, or an invariant broke.
   */
  readonly onFatal?: ((error: Error) => void) | undefined;
}

interface AgentContext extends Places, PeersOptions {
  readonly id: AgentId;
}

/** How long after the start a program may take to open its groups. Not for ever: it may never open one again. */
const openingMsMax = 60_000;

export class AgentRuntime {
  readonly id: AgentId;
  readonly clientGuard: ClientGuard;
  readonly #options: AgentOptions;
  readonly #checked: AgentContext;
  readonly #peers: Peers;
  readonly #reconfiguration: Reconfiguration;
  readonly #hosting: Hosting;
  readonly #gossip: AgentFleet | undefined;
  readonly #server: AgentServer;
  readonly #groupsToJoin: ReadonlySet<string>;
  readonly #startedMs = performance.now();
  #listensOn = "";
  #address = "";
  #closing: Promise<void> | undefined;
  #shortSocketPath: string | undefined;

  /**
   * Creates all parts. Nothing listens, dials, hosts a group or calls back before `#open`.
   * Throws if the journal or the agent's files can't be opened.
   */
  private constructor(options: AgentOptions, checked: AgentContext) {
    this.id = checked.id;
    this.#options = options;
    this.#checked = checked;
    this.#groupsToJoin = readGroupsToJoin(checked.folder.path, this.cluster);
    this.#peers = new Peers(checked, () => this.leaderless());
    const memory = new GroupMemory(checked.folder.path);
    this.#reconfiguration = new Reconfiguration(checked, this.#peers, memory.repairs);
    this.clientGuard = new ClientGuard({
      hubs: () => this.hubs,
      isAgent: (name) => name === this.id || this.#peers.network.addressOf(name as AgentId) !== undefined,
      awaitsGroup: (asked) => this.#awaitsGroup(asked),
      localAdmin: options.localAdmin,
    });
    this.#gossip = this.#makeGossip();
    this.#hosting = this.#makeHosting(memory);
    this.#server = this.#makeServer();
    checked.asker.credentials?.onRenewed(() => {
      this.#peers.network.cutOffAll("this agent has new keys");
      this.#gossip?.cutOffAll("this agent has new keys");
    });
  }

  /** Rejects with `DATA_*`, `ADDRESS_IN_USE`, `DENIED`, `BAD_OPTION` or `BAD_NAME`, and then leaves nothing open. */
  static async start(options: AgentOptions): Promise<AgentRuntime> {
    const id = agentId(options.id);
    const logger = options.logger === undefined ? silentLogger : withoutErrors(options.logger);
    const credentials = ownCredentials(id, options, logger);
    const places = checkPlaces(id, options, credentials);
    checkTuning(options);
    checkWireVersion(options.wireVersionMax);
    const folder = await DataFolder.open(options.dataDir, { agent: id, cluster: options.cluster });
    const scheduler = new LoopScheduler();
    const asker = { self: id, cluster: folder.identity.cluster, credentials };
    let agent: AgentRuntime | undefined;
    try {
      const parts = {
        id,
        folder,
        scheduler,
        logger,
        asker,
        wireVersionMax: options.wireVersionMax ?? wireVersionMax,
      };
      agent = new AgentRuntime(options, { ...places, ...parts });
      await agent.#open();
    } catch (error) {
      if (agent === undefined) {
        scheduler.close();
        folder.close();
      } else await agent.#takeDown();
      throw unusable(options.dataDir, error);
    }
    for (const line of recoveriesOf(folder.path)) {
      logger.warn(`recovered by force, without a quorum: ${line}`);
    }
    const how = credentials === undefined ? "" : ", over TLS";
    const where = places.advertise === undefined ? "" : `; others reach it at ${agent.address}`;
    logger.info(`agent ${id} listens on ${agent.#listensOn}${how}${where}`);
    if (options.localAdmin === true) logger.warn("clients without a token or certificate are admins here");
    return agent;
  }

  /** Groups first, then sockets: an agent or client that connects finds everything in place. */
  async #open(): Promise<void> {
    const { listen, folder, asker, join, peers } = this.#checked;
    for (const group of this.#options.groups ?? []) this.host(group);
    this.#listensOn = await this.#server.listen(listen);
    this.#address = reachedAt(this.#checked, parseAddress(this.#listensOn).port);
    this.#reconfiguration.start(this.#address);
    await this.#listenInFolder();
    folder.watch((loss) => {
      asker.credentials?.refresh();
      if (loss !== undefined) this.#hosting.fail(loss);
      // A clean-up job may have removed the socket. If this fails, the next check tries again.
      else if (!socketExists(this.socketPath)) this.#listenInFolder().catch(() => {});
    });
    this.#peers.start(join);
    const place = { listensOn: this.#listensOn, address: this.#address };
    // The groups may have decided newer addresses than those that we were given.
    const decided = this.#peers.network.peers.map(({ address }) => parseAddress(address));
    const seeds = [...join, ...peers.values(), ...decided];
    await this.#gossip?.start(place, nextGeneration(folder.path, Date.now()), seeds);
  }

  /** Where others reach it, with the actual port. */
  get address(): string {
    return this.#address;
  }

  /** The path of its Unix socket. */
  get socketPath(): string {
    return this.#shortSocketPath ?? findSocketPath(this.#checked.folder.path, agentSocketName);
  }

  /** Undefined if it has no keys. */
  get credentials(): Credentials | undefined {
    return this.#checked.asker.credentials;
  }

  get cluster(): Uint8Array {
    return this.#checked.folder.identity.cluster;
  }

  /** Ed25519, 32 bytes. */
  get publicKey(): Uint8Array {
    return this.#checked.folder.identity.publicKey;
  }

  /** All agents that it knows, itself included, and where they listen. */
  get agents(): readonly AgentAddress[] {
    return [{ id: this.id, address: this.address }, ...this.#peers.network.peers];
  }

  get groups(): readonly string[] {
    return this.#hosting.groups();
  }

  /** Groups that it does not host because of an error. */
  get failedGroups(): readonly string[] {
    return [...this.#hosting.failedGroups];
  }

  /** Its part in the fleet; undefined where it does not gossip. */
  get fleet(): Fleet | undefined {
    return this.#gossip?.fleet;
  }

  /** Per peer: whether its link is up, what waits for it, and what was dropped. */
  get links(): ReturnType<TcpNetwork["status"]> {
    return this.#peers.network.status();
  }

  /** The number of client connections, by protocol. */
  get clients(): Readonly<Record<"quorate" | "http", number>> {
    return { quorate: this.#server.clientCount, http: this.#server.httpCount };
  }

  get syncTimes(): SyncTimes {
    return this.#checked.folder.disk.syncTimes;
  }

  /** Starts hosting another group. Throws like `Hosting.host`. */
  host(group: GroupOptions, warm?: WarmState): GroupHub {
    const own = this.#groupsToJoin.has(group.name) ? { ...group, joining: true } : group;
    return this.#hosting.host(withTuning(own, this.#options), warm);
  }

  hub(group: string): GroupHub | undefined {
    return this.#hosting.hub(group);
  }

  /** One for each hosted group. */
  get hubs(): readonly GroupHub[] {
    return this.groups.flatMap((name) => this.hub(name) ?? []);
  }

  /** Whether its data folder has ever hosted the group. */
  remembers(group: string): boolean {
    return this.#hosting.remembers(group);
  }

  /** No group of its journal is left to load. */
  get hostsAllStored(): boolean {
    return this.#hosting.stored.every((name) => this.hub(name) !== undefined);
  }

  #awaitsGroup(asked: ReadonlySet<GroupHub>): boolean {
    if (performance.now() - this.#startedMs > openingMsMax) return false;
    const hubs = this.#hosting.stored.map((name) => this.hub(name));
    return hubs.some((hub) => hub === undefined || (!asked.has(hub) && hub.isBehind));
  }

  /** Hosted groups whose leader is unknown or has no link to us. A newcomer has no election timer, so it keeps naming a lost leader. */
  leaderless(): readonly GroupName[] {
    const isReached = (leader?: AgentId): boolean =>
      leader !== undefined && (leader === this.id || this.#peers.network.isUp(leader));
    return this.hubs.filter((hub) => !isReached(hub.leader)).map((hub) => hub.name);
  }

  /** An in-process gateway to a hosted group. Throws `GROUP_MISMATCH` if the group is not hosted here. */
  gateway(group: string, client?: ClientId): LocalGateway {
    const hub = this.hub(group);
    if (hub !== undefined) return new LocalGateway(hub, this.#checked.scheduler, client);
    throw notDone(
      "GROUP_MISMATCH",
      `Agent ${this.id} does not host a group ${group}.`,
      `It hosts: ${this.groups.join(", ") || "none"}.`,
    );
  }

  /** A pending `setImmediate` will submit calls: run the next turn right after it. */
  expectCalls(): void {
    this.#checked.scheduler.expectTasks();
  }

  /** Asks the other members to repair this agent's member of a group. False if it knows of none that could. */
  repair(group: GroupName, out: ((removedAt: LogEnd) => void) | undefined): boolean {
    return this.#reconfiguration.repair(group, out);
  }

  sharesGroupWith(peer: AgentId): boolean {
    return this.groups.some((name) => {
      const status = this.hub(name)?.status("brief");
      return status !== undefined && takesPart({ ...status, self: peer });
    });
  }

  /** The status report for clients. */
  report(hub: GroupHub | undefined): StatusReport {
    const status = hub?.status();
    const { groups, failedGroups, agents, syncTimes, credentials } = this;
    const { keys, network } = this.#peers;
    const syncs = syncTimes.report();
    const syncingMs = Math.round(syncTimes.syncingMs(performance.now()));
    return {
      agent: this.id,
      groups,
      agents,
      cluster: clusterIdText(this.cluster),
      version: programVersion,
      node: process.versions.node,
      wallMs: Date.now(),
      ...(hub === undefined && failedGroups.length > 0 && { failedGroups }),
      ...(syncs !== undefined && { syncs }),
      ...(syncingMs >= limits.syncMsMax && { diskHangsMs: syncingMs }),
      ...(credentials !== undefined && { keysEndAtMs: credentials.endsAtMs }),
      ...(status === undefined ? {} : { status }),
      wireVersionMax: this.#checked.wireVersionMax,
      ...(hub === undefined && {
        ...keyField(network.key),
        added: agents.flatMap(({ id }) => (keys.addedKeyOf(id) === undefined ? [] : [id])),
      }),
      links: this.links.map(({ id, up, version }) => ({
        id,
        up,
        ...(version !== undefined && { version }),
        ...(hub === undefined && keyField(keys.requiredKeyOf(id as AgentId))),
      })),
    };
  }

  /**
   * Ends everything: when it resolves, no socket, file, timer or lock is left. Idempotent. Once `giveUp` resolves, it stops waiting for a
   * last snapshot.
   */
  async close(giveUp?: Promise<void>): Promise<void> {
    this.#closing ??= this.#leave(giveUp);
    return this.#closing;
  }

  /** Hands over leadership before shutting down. */
  async #leave(giveUp: Promise<void> | undefined): Promise<void> {
    this.#reconfiguration.stopRepairs();
    const snapshots = this.#hosting.hurrySnapshots();
    // Hand over now, in case we are killed while we wait, and again below, because a priority may bring leadership back.
    if (snapshots !== undefined)
      await Promise.all([Promise.race([snapshots, giveUp ?? snapshots]), this.#hosting.handOver()]);
    this.#checked.folder.watch(() => {});
    this.#peers.stopAsking();
    await Promise.all([this.#hosting.handOver(), this.#gossip?.leave()]);
    await this.#takeDown();
  }

  /** Closes the sockets first, then the groups and the journal, then frees the folder. */
  async #takeDown(): Promise<void> {
    const { folder, scheduler } = this.#checked;
    folder.watch(() => {});
    this.#reconfiguration.close();
    this.#gossip?.close();
    this.#peers.close();
    const closed = this.#server.close();
    await this.#hosting.close();
    await closed;
    scheduler.close();
    // If another agent has taken over the folder, leave its files alone.
    if (folder.loss() === undefined) {
      this.#peers.keys.flush();
      removeSocket(folder.path, agentSocketName);
    }
    this.#peers.keys.close();
    folder.close();
  }

  // ── the parts ──

  #makeHosting(memory: GroupMemory): Hosting {
    const { id, folder, scheduler, logger, asker } = this.#checked;
    const options = this.#options;
    const identity = { cluster: folder.identity.cluster, signer: folder };
    return new Hosting({
      self: id,
      clock: systemClock,
      scheduler,
      disk: folder.disk,
      snapshots: folder.snapshots,
      ...options.storage?.disks(folder),
      isCurrent: options.storage?.isCurrent,
      hasStandbys: options.storage !== undefined,
      isOneMachine: asker.credentials === undefined,
      syncTimes: folder.disk.syncTimes,
      journalId: folder.identity.journal,
      identity,
      keyOf: (peer) => this.#peers.keys.keyOf(peer),
      logger,
      firstRules: firstRulesOf(folder.identity.cluster),
      rulesComing: () => rejectOlderPrograms(folder.path),
      lost: (options.lost ?? []).map((lost) => agentId(lost)),
      network: (events) => {
        const { network } = this.#peers;
        network.listen(events);
        return options.speaksThrough?.(network, identity) ?? network;
      },
      ...this.#reconfiguration.services,
      // A group in a database takes no further members.
      ...(options.storage && { askForKeys: async () => new Map() }),
      accessChanged: (hub) => this.clientGuard.review(hub),
      memory,
      lied: (group, found) => keepEvidence(folder.path, group, found),
      onFatal: (error) => {
        logger.error(`agent ${id} stops: ${describeError(error)}`);
        void this.close().catch((failure: unknown) => logger.error(describeError(failure)));
        options.onFatal?.(error);
      },
    });
  }

  #makeGossip(): AgentFleet | undefined {
    const { asker, scheduler, logger } = this.#checked;
    const { gossip: tuning = {} } = this.#options;
    if (tuning === false || !hasFrame(this.#checked.wireVersionMax, "gossip")) return undefined;
    const { network, locator } = this.#peers;
    const links = new FleetLinks({
      network,
      locator,
      thereCount: () => this.fleet?.thereCount ?? 0,
      sharesGroupWith: (peer) => this.sharesGroupWith(peer),
      isReachable: (address) => this.#peers.canDial(address),
      hint: (peer, isThere) => this.#hosting.hint(peer, isThere),
    });
    const gossip = new AgentFleet({
      ...asker,
      tuning,
      clock: systemClock,
      scheduler,
      logger,
      onMembers: (changes) => links.take(changes),
    });
    network.listen({ linkChanged: (peer, up) => gossip.fleet?.linkChanged(peer, up) });
    return gossip;
  }

  #makeServer(): AgentServer {
    const { id, folder, scheduler, logger, asker } = this.#checked;
    const gossip = this.#gossip;
    const { http } = this.#options;
    return new AgentServer({
      agent: id,
      cluster: asker.cluster,
      network: this.#peers.network,
      forBrowsers: asker.credentials && new BrowserCertificate(folder.path, asker.credentials, logger),
      credentials: asker.credentials,
      wireVersionMax: this.#checked.wireVersionMax,
      polls: this.#options.ownsProcess,
      logger,
      clients: {
        scheduler,
        clientGuard: this.clientGuard,
        hub: (group) => this.hub(group),
        report: (hub) => this.report(hub),
        fleet: () => gossip?.fleet,
      },
      ...(gossip !== undefined && {
        gossip: (connection, from) => gossip.accept(connection, from, this.#peers.network.addressOf(from)),
      }),
      http: http && ((socket, visitor) => http(socket, visitor, this)),
    });
  }

  /** For the programs of this machine, which need no port. */
  async #listenInFolder(): Promise<void> {
    const path = prepareSocketPath(this.#checked.folder.path, agentSocketName);
    this.#shortSocketPath = linkShortPath(path);
    await this.#server.listenAt(path);
  }
}

/** The agent's tuning is the default for each group. */
function withTuning(group: GroupOptions, defaults: GroupTuning): GroupOptions {
  return {
    ...group,
    electionTimeoutMs: group.electionTimeoutMs ?? defaults.electionTimeoutMs,
    heartbeatMs: group.heartbeatMs ?? defaults.heartbeatMs,
    electionPriority: group.electionPriority ?? defaults.electionPriority,
    leaseReads: group.leaseReads ?? defaults.leaseReads,
  };
}

function keyField(key: Uint8Array | undefined): { readonly key?: string } {
  return key === undefined ? {} : { key: publicKeyText(key) };
}
