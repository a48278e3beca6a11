/**
 * One of several processes that share a data folder in a database. The active one runs the agent on a local copy. The others watch the
 * folder's head, keep a copy of its files and state, pass connections on, and take over when its lease is over.
 */
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { badOption } from "../core/arguments.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import { agentId, type GroupName } from "../core/ids.ts";
import type { Engine, Head } from "../database/engine.ts";
import { LocalCopy, memberId, requireWhole } from "../database/local-copy.ts";
import { mirroredDisk } from "../database/mirrored-disk.ts";
import type { StoredFiles } from "../database/stored-files.ts";
import { openEngine } from "../database/url.ts";
import { HeadWatch, restoring } from "../database/watch.ts";
import { leaseMs, offlineLeaseMs, Writer } from "../database/writer.ts";
import { checkTuning } from "../driver/group-options.ts";
import { anyCluster } from "../files/cluster-id.ts";
import { readIdentity } from "../files/data-folder.ts";
import { completeRecovery } from "../files/recover.ts";
import { unmovedGroups } from "../files/recoveries.ts";
import { DiskError } from "../journal/disk.ts";
import { smallJournal } from "../journal/journal.ts";
import { identifyPeer } from "../net/identify-peer.ts";
import { agentCredentials, type Credentials, type KeyOptions } from "../net/tls/credentials.ts";
import { formatAddress, type HostPort, isLoopback, isReachable, parseAddress } from "../platform/address.ts";
import { type Logger, silentLogger, withoutErrors } from "../platform/logger.ts";
import { checkPlaces, reachedAt } from "./agent-places.ts";
import { type AgentOptions, AgentRuntime, type Storage } from "./agent.ts";
import { Relay } from "./relay.ts";
import { Standby } from "./standby.ts";
import type { MakeGroup, WarmGroup } from "./warm-group.ts";

const checkIntervalMs = 150;
/** With this little of the lease left, the writer has missed a renewal by 200 ms, and a standby starts to prefetch. */
const readEarlyMs = 900;
const warnAgainMs = 60_000;
const deniedPauseMsMax = 5000;
const roomCheckMs = 1000;
/** Loading a state blocks the process, so it can't renew the lease. We extend the lease for that time, by this much per MB. */
const readMsPerMegabyte = 40;

export class Replica {
  readonly credentials: Credentials | undefined;
  /** Where others reach it. */
  address = "";
  readonly #options: AgentOptions;
  readonly #engine: Engine;
  readonly #logger: Logger;
  readonly #watch: HeadWatch;
  readonly #groups: Map<string, MakeGroup>;
  readonly #closing = new AbortController();
  #listen: HostPort = { host: "", port: 0 };
  #relay: Relay | undefined;
  #agent: AgentRuntime | undefined;
  /** Groups that `#agent` must not host, because their recovery is not complete. */
  #unmoved: readonly GroupName[] = [];
  #standby: Standby | undefined;
  /** The latest copy of the files, also while this replica is active. */
  #copy: LocalCopy | undefined;
  #firstLoad: Promise<void> | undefined;
  /** When it last logged that a load failed. */
  #warnedAtMs = -Infinity;
  /** When the database last denied it something, and the pause after that. */
  #denied = { atMs: -Infinity, pauseMs: 0 };
  #isStarted = false;
  #isChecking = false;
  #running: Promise<void> = Promise.resolve();
  /** Ends this replica's turn as the active one. */
  #end: (error?: Error) => void = () => {};
  /** Set while it holds the long lease for loading. */
  #shortenLease: (() => void) | undefined;
  /** The last line about its role, which is not logged twice. */
  #told = "";

  private constructor(options: AgentOptions, engine: Engine, groups: ReadonlyMap<string, MakeGroup>) {
    this.#options = options;
    this.#engine = engine;
    this.#logger = options.logger === undefined ? silentLogger : withoutErrors(options.logger);
    this.#watch = new HeadWatch(engine);
    this.#groups = new Map(groups);
    this.credentials =
      options.keys === undefined ? undefined : agentCredentials(options.keys, memberId, this.#logger);
  }

  /** `dataDir` is the URL. Resolves once it is active, or stands by with a copy of the files. Rejects as the engine and `AgentRuntime.start` do. */
  static async start(
    options: AgentOptions,
    groups: ReadonlyMap<string, MakeGroup> = new Map(),
  ): Promise<Replica> {
    if ([...(options.join ?? []), ...(options.peers ?? [])].length > 0 || options.cluster !== undefined)
      throw badOption("Replicas in a database find each other there.", "Leave out join, peers and cluster.");
    // The agent checks these, too, but only at a takeover. A standby must not fail then.
    checkTuning(options);
    for (const lost of options.lost ?? []) agentId(lost);
    const replica = new Replica(options, await openEngine(options.dataDir), groups);
    const places = checkPlaces(
      agentId(memberId),
      { listen: options.listen ?? "127.0.0.1:0", advertise: options.advertise },
      replica.credentials,
    );
    replica.#relay = new Relay();
    replica.#listen = {
      ...places.listen,
      port: await replica.#relay.listen(places.listen, replica.credentials),
    };
    replica.address = reachedAt(places, replica.#listen.port);
    await new Promise<void>((resolve, reject) => {
      replica.#running = replica.#run(resolve, reject);
    });
    return replica;
  }

  get isActive(): boolean {
    return this.#agent !== undefined;
  }

  /** The folder's cluster. Undefined while we have no copy that names it. */
  readCluster(): Uint8Array | undefined {
    try {
      return this.#copy && readIdentity(this.#copy.path).cluster;
    } catch {
      return undefined;
    }
  }

  /** Hosts a group from now on, whenever this replica is active. Throws as `AgentRuntime.host` does. */
  host(name: string, make: MakeGroup): void {
    if (this.#groups.has(name)) return;
    if (this.#agent !== undefined) this.#hostOn(this.#agent, name, make);
    this.#groups.set(name, make);
    if (this.#agent?.hostsAllStored === true) this.#shortenLease?.();
  }

  /** Releases the lease, so that another replica can take over at once. Idempotent. */
  async close(): Promise<void> {
    this.#closing.abort();
    this.#end();
    // A database that hangs must not hold up the end.
    if (this.#isChecking) await this.#engine.close();
    return this.#running;
  }

  async #run(started: () => void, refused: (error: Error) => void): Promise<void> {
    let failure: Error | undefined;
    const ready = (): void => {
      // A failure ends the first load, too. That must not count as a start.
      if (failure !== undefined) return;
      this.#isStarted = true;
      started();
    };
    const { signal } = this.#closing;
    while (!signal.aborted && failure === undefined) {
      let isDenied = false;
      // oxlint-disable-next-line no-await-in-loop -- one look after the other
      await this.#turn(ready).catch((error: Error) => {
        isDenied = (error as QuorateError).code === "DENIED";
        const isTransient =
          error instanceof QuorateError &&
          (error.code === "DATA_LOCKED" ||
            (this.#isStarted && ["CANNOT_CONNECT", "DENIED", "DISK_FULL"].includes(error.code)));
        if (isTransient) this.#tell("warn", `${error.message} ${error.hint}`);
        // If we ended now, our successor would not know of the loss, and serve the old data (E5).
        else if (this.#isStarted && isStopPending(error))
          this.#tell(
            "warn",
            `${error.message} This replica ends once it has stored that. ${error.cause.message}`,
          );
        else failure = error;
      });
      const { leftMs } = this.#watch;
      const checkMs = leftMs > 0 ? Math.min(checkIntervalMs, Math.ceil(leftMs)) : checkIntervalMs;
      const pauseMs = isDenied ? this.#backOff() : checkMs;
      // oxlint-disable-next-line no-await-in-loop -- and a pause between them
      if (failure === undefined) await sleep(pauseMs, undefined, { signal }).catch(() => {});
    }
    this.#standby?.[Symbol.dispose]();
    await Promise.all([this.#relay?.close(), this.#engine.close()]);
    if (failure === undefined) return;
    if (!this.#isStarted) return refused(failure);
    this.#logger.error(`replica ${this.#options.id} stops: ${failure.message}`);
    this.#options.onFatal?.(failure);
  }

  /** A wrong password or a missing right lasts, and each try costs a login or a takeover. So the pause doubles while refusals go on. */
  #backOff(): number {
    const atMs = performance.now();
    const isRepeated = atMs - this.#denied.atMs < 2 * deniedPauseMsMax;
    const pauseMs = isRepeated ? Math.min(2 * this.#denied.pauseMs, deniedPauseMsMax) : checkIntervalMs;
    this.#denied = { atMs, pauseMs };
    return pauseMs;
  }

  async #turn(ready: () => void): Promise<void> {
    this.credentials?.refresh();
    if (this.#relay === undefined) {
      this.#relay = new Relay();
      await this.#relay.listen(this.#listen, this.credentials);
    }
    if (this.#standby?.copy.isLost !== false) {
      this.#standby?.[Symbol.dispose]();
      this.#copy = await LocalCopy.open(this.#engine);
      this.#standby = new Standby(this.#copy, {
        groups: this.#groups,
        closing: this.#closing.signal,
        failed: (group, error) => this.#warnCold(group, error),
      });
      if (this.#closing.signal.aborted) return;
    }
    const head = await this.#check();
    if (this.#closing.signal.aborted) return;
    if (head?.hasKeys === true && this.credentials === undefined)
      throw badOption(
        `${this.#engine.name} is served with keys, and this replica has none.`,
        "Give it those of agent_1: see docs/database.md.",
      );
    if (head !== undefined && !this.#watch.isFree) {
      const following = this.#follow(this.#standby, head);
      this.#firstLoad ??= following;
      this.#standBy(head);
      // The start waits for one renewal, so that we pass on its first connections. And for the copy, so that a takeover is quick from then on.
      if (this.#watch.hasMoved || this.#watch.unchangedMs > leaseMs - readEarlyMs)
        void Promise.resolve(this.#firstLoad).then(ready);
      return;
    }
    await this.#takeOver(head, this.#standby, ready);
  }

  /** The lease is free. Resolves once this replica is not active, or no longer. */
  async #takeOver(head: Head | undefined, candidate: Standby, ready: () => void): Promise<void> {
    if (head?.stopped === restoring)
      throw notDone(
        "DATA_MISSING",
        `A restore to ${this.#engine.name} was interrupted.`,
        "Repeat `quorate restore`. To start empty instead: quorate recover --data URL --force",
      );
    // After a stall of the database, the former active replica has no copy. It loads one before it asks for the lease, so that a standby
    // with a copy wins. Another stall then costs it nothing that it has loaded.
    if (
      this.#isStarted &&
      head !== undefined &&
      head.generation > 0 &&
      !candidate.copy.loader.hasTried(head)
    ) {
      this.#relay?.passTo(undefined);
      return void candidate.preload(head).catch((error: Error) => this.#warnOfLoad(error));
    }
    const writer = await Writer.take(this.#engine, head, {
      replica: `${this.#options.id} at ${hostname()}`,
      hasKeys: this.credentials !== undefined,
    });
    if (writer === undefined) return;
    using standby = candidate;
    this.#standby = undefined;
    this.#relay?.passTo(undefined);
    await this.#stepDown(writer, await this.#serve(writer, standby, ready).catch((error: Error) => error));
  }

  async #stepDown(writer: Writer, failure: Error | void): Promise<void> {
    // Forget it first: `host` must not use an agent that is closing.
    const agent = this.#agent;
    this.#agent = undefined;
    await agent?.close();
    this.credentials?.forgetListeners();
    const loss = await writer.release();
    this.#watch.remember(writer.head);
    // Losing the folder causes errors that look fatal: the agent ends while it starts, or the files change while we load them.
    if (failure !== undefined) throw loss ?? failure;
  }

  async #check(): Promise<Head | undefined> {
    this.#isChecking = true;
    try {
      return await this.#watch.look();
    } catch (error) {
      if (this.#closing.signal.aborted) return undefined;
      throw error;
    } finally {
      this.#isChecking = false;
    }
  }

  /** Undefined if there is nothing to load now. Never rejects. */
  #follow(standby: Standby, head: Head): Promise<void> | undefined {
    const isLate = this.#watch.leftMs < readEarlyMs;
    // Leave the database to a replica that is taking over.
    if (head.generation === 0 || (head.address === "" && !isLate)) return undefined;
    return standby.follow(head, isLate).catch((error: Error) => this.#warnOfLoad(error));
  }

  #warnOfLoad({ message }: Error): void {
    if (performance.now() - this.#warnedAtMs < warnAgainMs) return;
    this.#warnedAtMs = performance.now();
    this.#logger.warn(`replica ${this.#options.id} can't keep its copy current: ${message}`);
  }

  #standBy({ epoch, replica, address, hasKeys }: Head): void {
    const isNew = this.#tell(
      "info",
      address === this.address
        ? `waits until the lease of epoch ${epoch} is over`
        : `stands by: ${replica} has epoch ${epoch}${address === "" ? "" : `, and serves at ${address}`}`,
    );
    // If the head has our own address, an earlier process wrote it: don't relay to ourselves.
    const mayDial = address !== this.address && isReachable(address, this.credentials);
    // A replica without keys trusts every connection as one of its own machine, but with keys our port may be open to all.
    const wouldExpose = this.credentials !== undefined && !hasKeys;
    const target = mayDial && !wouldExpose ? parseAddress(address) : undefined;
    this.#relay?.passTo(this.#watch.hasMoved ? target : undefined, epoch);
    if (!isNew || address === "" || address === this.address) return;
    if (wouldExpose)
      this.#logger.warn(
        `${replica} has no keys, so this replica passes no connection on to it: stop that one`,
      );
    else if (target === undefined || (isLoopback(target.host) && !replica.endsWith(` at ${hostname()}`)))
      this.#logger.warn(
        `${address} can't be reached from here: replicas on several machines need keys, and an address to listen on`,
      );
    else if (hasKeys) void this.#checkKeys(replica, target);
  }

  /** The relay passes on bytes, so wrong keys would otherwise show only after a takeover. */
  async #checkKeys(active: string, at: HostPort): Promise<void> {
    const asker = { self: agentId(memberId), cluster: anyCluster, credentials: this.credentials };
    const told = await identifyPeer(asker, at, asker.self, this.#closing.signal);
    if (told instanceof QuorateError && told.code === "DENIED")
      this.#logger.warn(
        `replica ${this.#options.id} may refuse the clients of ${active} after a takeover: ${told.message} ${told.hint}`,
      );
  }

  /** Resolves when the replica closes, and rejects if it loses the folder. */
  async #serve(writer: Writer, standby: Standby, ready: () => void): Promise<void> {
    const ended = new Promise<Error | undefined>((resolve) => (this.#end = resolve));
    if (writer.head.generation === 0) {
      using first = await LocalCopy.open(this.#engine);
      first.create();
      await first.store(writer);
    }
    const files = await standby.load(writer);
    if (this.#closing.signal.aborted || (await this.#completeRecovery(writer, standby.copy))) return;
    const megabytes = [...files.byPath.values()].reduce((sum, { end }) => sum + end / 1e6, 0);
    const readMs = Math.ceil(readMsPerMegabyte * megabytes);
    await writer.flush({ leaseMs: leaseMs + readMs });
    using storage = await storageOf(files, (what) => this.#tell("warn", `${this.#engine.name} ${what}`));
    await this.#relay?.close();
    this.#relay = undefined;
    const { gossip = {} } = this.#options;
    const options: AgentOptions & KeyOptions = {
      ...this.#options,
      loadedKeys: this.credentials,
      id: memberId,
      dataDir: standby.copy.path,
      listen: formatAddress(this.#listen),
      advertise: this.address,
      // The only member has nobody to send datagrams to.
      gossip: gossip && { ...gossip, datagrams: false },
      storage,
      onFatal: (error) => this.#agentFailed(error, standby.copy),
    };
    const agent = await AgentRuntime.start(options);
    this.#agent = agent;
    for (const [name, make] of this.#groups) this.#hostOn(agent, name, make, standby.take(name));
    // A program opens its groups right after it starts, so at the first takeover they are loaded later: keep the long lease.
    const hasLoadedGroups = this.#groups.size > 0;
    await writer.flush({ address: this.address, ...(hasLoadedGroups && { leaseMs }) });
    this.#shortenLease = () => {
      this.#shortenLease = undefined;
      writer.flush({ leaseMs }).catch(() => {});
    };
    const later = setTimeout(this.#shortenLease, readMs);
    this.#tell("info", `is active: epoch ${writer.head.epoch} of ${this.#engine.name}, at ${this.address}`);
    ready();
    const error = await Promise.race([ended, writer.lost]);
    clearTimeout(later);
    this.#shortenLease = undefined;
    if (error !== undefined) throw error;
  }

  /** Systems clean their temporary folder. That loses nothing, so we only end this turn, and the next one has a new copy. */
  #agentFailed(error: Error, copy: LocalCopy): void {
    // A cleaner may delete old files and spare the lock, which is all that `isLost` looks at.
    const isCleaned = copy.isLost || !existsSync(join(copy.path, "identity.json"));
    if (isCleaned || (error instanceof DiskError && error.code === "ENOENT")) {
      this.#tell("warn", `files of its copy in ${copy.path} were removed, so it loads another`);
      this.#end();
    } else this.#end(error.cause instanceof QuorateError ? error.cause : error);
  }

  /** `quorate recover` lacks the program's machines, so we move their groups to an unused index (E6). True: we have replaced the files. */
  async #completeRecovery(writer: Writer, copy: LocalCopy): Promise<boolean> {
    this.#unmoved = unmovedGroups(copy.path);
    const names = this.#unmoved.filter((name) => this.#groups.has(name));
    if (names.length === 0) return false;
    this.#tell("info", `completes the recovery of ${names.join(", ")}`);
    await writer.flush({ leaseMs: offlineLeaseMs });
    const machines = new Map(names.map((name) => [name, this.#groups.get(name)!().machines ?? {}]));
    await completeRecovery(copy.path, Date.now(), machines);
    await copy.store(writer);
    return true;
  }

  /** Starts a group with the standby's state, if that fits the log. */
  #hostOn(agent: AgentRuntime, name: string, make: MakeGroup, warm?: WarmGroup): void {
    // Our next takeover completes its recovery.
    if (this.#unmoved.includes(name as GroupName)) return this.#end();
    try {
      agent.host({ ...(warm?.options ?? make()), members: [memberId] }, warm);
    } catch (error) {
      if (warm === undefined || !(error instanceof QuorateError) || error.code !== "BAD_OPTION") throw error;
      this.#warnCold(name, error);
      this.#hostOn(agent, name, make);
    }
  }

  #warnCold(group: string, { message }: Error): void {
    this.#logger.warn(
      `replica ${this.#options.id} can't follow ${group}, so its takeover will be slow or fail: ${message}`,
    );
  }

  /** Logs the line unless it repeats the last one. True: it was logged. */
  #tell(level: "info" | "warn", line: string): boolean {
    if (line === this.#told) return false;
    this.#told = line;
    this.#logger[level](`replica ${this.#options.id}${level === "warn" ? ":" : ""} ${line}`);
    return true;
  }
}

/**
 * Whether the database was rolled back, and we have failed to mark its head as stopped. A later try may work even after a refusal: the
 * restore of a dump brings keys and rights last.
 */
function isStopPending(error: Error): error is QuorateError & { readonly cause: Error } {
  const { code, cause } = error as QuorateError;
  return code === "DIVERGED" && cause instanceof Error;
}

/** Once the next snapshot would not fit, the group refuses writes, but answers reads. */
async function storageOf(files: StoredFiles, warn: (what: string) => void): Promise<Storage & Disposable> {
  const { writer } = files;
  let limit = Infinity;
  /** For the next snapshot, and for commands that were accepted already. */
  let reserveBytes = 0;
  const snapshotBytes = (): number =>
    Math.max(0, ...[...files.byPath].map(([path, { end }]) => (path.startsWith("snapshots/") ? end : 0)));
  const fits = (byteLength: number): boolean => {
    if (writer.writtenBytes + byteLength < limit) return true;
    warn("is near its quota: compact and defragment it, or raise its quota and ?quota=");
    return false;
  };
  const timer = setInterval(() => void look(), roomCheckMs).unref();
  const look = async (): Promise<void> => {
    const { writtenBytes } = writer;
    const room = await writer.engine.room().catch(() => limit - writtenBytes);
    limit = writtenBytes + (room ?? Infinity);
    reserveBytes = snapshotBytes() + 3 * smallJournal.segmentBytes;
    if (room !== undefined) return;
    clearInterval(timer);
    warn("tells its size only to root, so writes are not refused near its quota");
  };
  await look();
  return {
    disks: ({ path, disk, snapshots }) => {
      // The journal opens its files in this same tick.
      requireWhole(path, files);
      return {
        disk: mirroredDisk({
          local: disk,
          files,
          prefix: "journal/",
          syncTimes: disk.syncTimes,
        }),
        snapshots: mirroredDisk({
          local: snapshots,
          files,
          prefix: "snapshots/",
          hasRoom: () => fits(snapshotBytes()),
          // The state may have grown far beyond the last snapshot.
          mayWrite: fits,
        }),
        // We refuse commands, but no segment: the agent would stop if accepted commands needed it.
        journal: { ...smallJournal, isDiskFull: () => !fits(reserveBytes) },
      };
    },
    isCurrent: () => writer.holds,
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
