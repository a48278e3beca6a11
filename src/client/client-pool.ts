/** A client's links, one per agent and shared by its groups, and the agents' addresses. */
import { badOption } from "../core/arguments.ts";
import { equalBytes } from "../core/bytes.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { groupName } from "../core/ids.ts";
import { dialAddress, formatAddress, isReachable, requireReach, type HostPort } from "../platform/address.ts";
import { ClientLink } from "./client-link.ts";
import type { StatusReport } from "../net/client-wire.ts";
import { foreignAgent, silenceHint } from "../net/dial.ts";
import { type GroupStatus, takesPart } from "../net/gateway.ts";
import { anyCluster, clusterIdText, ofAnotherCluster } from "../files/cluster-id.ts";
import { dialTurn } from "./dial-turns.ts";
import { RemoteFleet } from "./remote-fleet.ts";
import { RemoteGateway } from "./remote-gateway.ts";
import { answerTimer } from "../platform/timer.ts";
import type { Credentials } from "../net/tls/credentials.ts";

export interface ClientOptions {
  /** At least one. Each is `host:port`, or the path of a Unix socket (anything with a slash). */
  readonly agents: readonly string[];
  /** Returns more addresses, on every search for an agent: a client that was away for long may have missed new ones. */
  readonly others?: (() => readonly string[]) | undefined;
  /** Keys for TLS. Without them, the client connects only within this machine. */
  readonly credentials?: Credentials | undefined;
  /** Proves the client's name, instead of a certificate. */
  readonly token?: Uint8Array | undefined;
  /** Stay with the first agent that answers instead of following the leader. */
  readonly pin?: boolean;
  /** Accept only agents of this cluster. Default: any cluster at the given addresses, and only the pool's own at reported ones. */
  readonly cluster?: Uint8Array | undefined;
  /** The cluster whose files list the `host:port` addresses, if the user did not give them. They count as reported ones. */
  readonly listedBy?: Uint8Array | undefined;
  /** Whether another cluster than `own` may answer at this address. Default: only at `agents` and `others`. */
  readonly acceptsNewClusterAt?: (address: string, own: Uint8Array) => boolean;
  /** Replaces the hint of `CANNOT_CONNECT`. */
  readonly hintIfUnreachable?: () => string;
  /** For the agents' logs. */
  readonly name?: string;
  /** How long `connect` looks for an agent that answers. Default 5,000 ms. */
  readonly connectTimeoutMs?: number;
  /** The longest pause while no agent answers. Default 1,000 ms. */
  readonly retryMsMax?: number;
}

/** A user of a link, or one that waits for it. */
export interface LinkWatcher {
  opened(link: ClientLink): void;
  lost(error: QuorateError): void;
}

export interface WantedCluster {
  /** Default: the pool's. */
  readonly own?: Uint8Array | undefined;
  /** Whether another cluster at a given address will do. */
  readonly mayChange: boolean;
}

interface SharedLink {
  readonly link: ClientLink;
  readonly watchers: Set<LinkWatcher>;
}

const ownOrNext: WantedCluster = { mayChange: true };
const defaultConnectTimeoutMs = 5000;
/** If an agent is silent for this long, we also try the next one. */
const silenceMs = 200;
const learntClustersMax = 16;

export class ClientPool {
  readonly pin: boolean;
  readonly retryMsMax: number | undefined;
  /** The address at which `open` got an answer. Gateways try it first, so that they don't wait again for an agent that hangs. */
  found: string | undefined;
  /** The round trip to that agent; 0 until then. Not from a later `find`, whose link may be open already, or busy. */
  roundTripMs = 0;
  /** A `DENIED` that the last `find` has heard. It says more than the silence of the agents that `find` still waits for. */
  denial: QuorateError | undefined;
  readonly #options: ClientOptions;
  readonly #links = new Map<string, SharedLink>();
  readonly #turns = new Map<string, Promise<unknown>>();
  readonly #gateways = new Set<RemoteGateway | RemoteFleet>();
  /** The addresses that agents have reported: by cluster, then by agent. Other clusters have the same names. */
  readonly #learnt = new Map<string, Map<string, string>>();
  #others: readonly string[] = [];
  /** Our own cluster: that of the first agent that has answered, until another one replaces it. */
  #cluster: Uint8Array;
  #closed = false;
  #closeError: QuorateError | undefined;

  /** Does no I/O. Throws `BAD_OPTION` for an invalid address, and `DENIED` for another machine's address without keys. */
  constructor(options: ClientOptions) {
    if (options.agents.length === 0)
      throw badOption("There is no agent to connect to.", "Give at least one address, like 127.0.0.1:7400.");
    const agents = options.agents.map((agent) => {
      const target = targetOf(agent);
      if (typeof target === "string") return target;
      requireReach(target, options.credentials, "address of an agent");
      return formatAddress(target);
    });
    this.#options = { ...options, agents };
    this.#cluster = options.cluster ?? options.listedBy ?? anyCluster;
    this.pin = options.pin ?? false;
    this.retryMsMax = options.retryMsMax;
  }

  /** Resolves once an agent answers. Otherwise rejects with any agent's `DENIED`, or the last failure: `CANNOT_CONNECT`, `PROTOCOL` … */
  static async connect(options: ClientOptions): Promise<{ pool: ClientPool; report: StatusReport }> {
    const pool = new ClientPool(options);
    return { pool, report: await pool.open() };
  }

  /** Like `connect`, for an existing pool. May never settle if the pool is closed meanwhile. */
  async open(): Promise<StatusReport> {
    try {
      const { target, report } = await this.find();
      this.found = target;
      return report;
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /**
   * Tries the agents in turn until one answers. Moves on after a failure or a short silence, because a suspended process
   * accepts connections but never answers. While it waits for such an agent, it retries those that failed. Rejects like `connect`.
   * The cluster that answers becomes ours.
   */
  async find(
    wanted: WantedCluster = ownOrNext,
  ): Promise<{ readonly target: string; readonly report: StatusReport }> {
    const { connectTimeoutMs: timeoutMs = defaultConnectTimeoutMs } = this.#options;
    const agents = this.targets();
    const endsAt = performance.now() + timeoutMs;
    return new Promise((resolve, reject) => {
      let asked = 0;
      let isOver = false;
      /** By position in `agents`. */
      const errors = new Map<number, QuorateError>();
      let timer: NodeJS.Timeout | undefined;
      const end = (settle: () => void): void => {
        isOver = true;
        clearTimeout(timer);
        settle();
      };
      const ask = (at: number): void => {
        const target = agents[at]!;
        if (isOver || this.#closed) return;
        this.#reportFrom(target, Math.max(1, endsAt - performance.now()), wanted).then(
          ({ report, cluster, roundTripMs }) => {
            // A slower answer must not change the cluster again.
            if (!isOver) this.adopt(cluster);
            if (!isOver && this.found === undefined) this.roundTripMs = roundTripMs;
            this.learn(report, cluster);
            end(() => resolve({ target, report }));
          },
          (error: QuorateError) => {
            errors.set(at, error);
            const all = [...errors.values()];
            const denial = all.findLast(({ code }) => code === "DENIED");
            this.denial = denial;
            // An overloaded agent proves that our cluster is still there. Report that, so that the caller does not move to
            // another cluster.
            const overload = wanted.mayChange ? undefined : all.find(({ code }) => code === "OVERLOADED");
            if (errors.size === agents.length) return end(() => reject(denial ?? overload ?? error));
            if (error.code === "CANNOT_CONNECT") setTimeout(() => ask(at), silenceMs).unref();
            return askNext();
          },
        );
      };
      const askNext = (): void => {
        clearTimeout(timer);
        if (isOver || this.#closed || asked === agents.length) return;
        const at = asked++;
        // Otherwise each client of a crowd would make a TLS handshake with every agent.
        const isAtWork = (): boolean =>
          this.isJustSecured(agents[at]!) && endsAt - performance.now() > 0.75 * timeoutMs;
        if (asked < agents.length)
          timer = setTimeout(() => (isAtWork() ? timer?.refresh() : askNext()), silenceMs);
        ask(at);
      };
      askNext();
    });
  }

  /** Addresses at which to try that cluster, those given first. */
  targets(cluster: Uint8Array = this.#cluster): readonly string[] {
    const { agents, others } = this.#options;
    if (this.pin) return agents;
    this.#others = others?.() ?? [];
    return [...new Set([...agents, ...this.#addressesOf(cluster).values(), ...this.#others])];
  }

  /** The addresses of known agents that are no members in this status, like those that were replaced. */
  outsiders(status: GroupStatus, cluster: Uint8Array = this.#cluster): ReadonlySet<string> {
    const known = [...this.#addressesOf(cluster)];
    const addresses = new Set(known.map(([, address]) => address));
    for (const [self, address] of known) if (takesPart({ ...status, self })) addresses.delete(address);
    return addresses;
  }

  /** That cluster has replaced ours. We keep the old addresses: some groups may still be served there. */
  adopt(cluster: Uint8Array): void {
    this.#cluster = cluster;
  }

  /** Whether this is another cluster than `own`. False until we know of one. */
  isForeign(cluster: Uint8Array, own: Uint8Array = this.#cluster): boolean {
    return !equalBytes(cluster, own) && !equalBytes(own, anyCluster);
  }

  /** Where that agent listens, if that is known. */
  addressOf(agent: string, cluster: Uint8Array = this.#cluster): string | undefined {
    return this.#addressesOf(cluster).get(agent);
  }

  /** Remembers the addresses that an agent of that cluster reports, if this client may dial them. */
  learn(report: StatusReport, cluster: Uint8Array = this.#cluster): void {
    if (!this.isForeign(cluster)) this.#cluster = cluster;
    const addresses = this.#addressesOf(cluster);
    for (const { id, address } of report.agents) {
      if (isReachable(address, this.#options.credentials)) addresses.set(id, address);
    }
    // Move this cluster to the end of the map, so that we evict the one that has been silent for longest.
    const key = clusterIdText(cluster);
    this.#learnt.delete(key);
    this.#learnt.set(key, addresses);
    const [oldest] = this.#learnt.keys();
    if (this.#learnt.size > learntClustersMax) this.#learnt.delete(oldest!);
  }

  #addressesOf(cluster: Uint8Array): Map<string, string> {
    return this.#learnt.get(clusterIdText(cluster)) ?? new Map<string, string>();
  }

  /** A new pool with the same options, which starts at that address of that cluster and follows the leader. */
  at(address: string, cluster: Uint8Array = this.#cluster): ClientPool {
    return new ClientPool({ ...this.#options, agents: [address], cluster, pin: false });
  }

  /** A new gateway to a group, closed with the pool. Throws `BAD_NAME`. */
  gateway(group: string): RemoteGateway {
    const gateway = new RemoteGateway(this, groupName(group), () => this.#gateways.delete(gateway));
    this.#gateways.add(gateway);
    // Deferred, so that the caller can listen first.
    if (this.#closed) queueMicrotask(() => gateway.close(this.#closeError));
    return gateway;
  }

  /** A new gateway to the fleet, closed with the pool. */
  fleet(): RemoteFleet {
    const fleet = new RemoteFleet(this);
    this.#gateways.add(fleet);
    if (this.#closed) fleet.close(this.#closeError);
    return fleet;
  }

  /** What to wait for before `watch`, if that may begin a TLS handshake. Our groups share the turn, as they share the link. */
  turnToDial(target: string): Promise<unknown> | undefined {
    if (this.#options.credentials === undefined || this.#links.has(target)) return undefined;
    return this.#turns.getOrInsertComputed(target, async () =>
      dialTurn().then(() => this.#turns.delete(target)),
    );
  }

  /** See `ClientLink.isJustSecured`. */
  isJustSecured(target: string): boolean {
    return this.#links.get(target)?.link.isJustSecured === true;
  }

  /** Shares the link to that address, dialling if needed. Returns a function that releases it; the last release closes it. */
  watch(target: string, watcher: LinkWatcher, wanted: WantedCluster = ownOrNext): () => void {
    const shared = this.#links.get(target) ?? this.#dial(target, wanted);
    shared.watchers.add(watcher);
    if (shared.link.isOpen) setImmediate(() => shared.watchers.has(watcher) && watcher.opened(shared.link));
    return () => {
      if (!shared.watchers.delete(watcher) || shared.watchers.size > 0) return;
      if (this.#links.get(target) === shared) this.#links.delete(target);
      shared.link.close("it is no longer needed");
    };
  }

  /** Idempotent. Calls fail with `error`, now and later. */
  close(error?: QuorateError): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#closeError = error;
    for (const gateway of this.#gateways) gateway.close(error);
    for (const { link } of this.#links.values()) link.close("the client closes");
    this.#links.clear();
  }

  #dial(target: string, { own = this.#cluster, mayChange }: WantedCluster): SharedLink {
    this.#options.credentials?.refresh();
    const { agents, cluster, listedBy, acceptsNewClusterAt, hintIfUnreachable } = this.#options;
    const to = targetOf(target);
    const isFromUser = listedBy === undefined ? agents.includes(target) : typeof to === "string";
    // A reported address may have passed to another cluster, such as that of the next project on this machine.
    const isGiven = acceptsNewClusterAt?.(target, own) ?? (isFromUser || this.#others.includes(target));
    const isOwnOnly = !isGiven || (!mayChange && cluster === undefined);
    const watchers = new Set<LinkWatcher>();
    const link = new ClientLink({
      to,
      credentials: this.#options.credentials,
      token: this.#options.token,
      cluster: isOwnOnly ? own : (cluster ?? anyCluster),
      name: this.#options.name ?? "",
      opened: () => {
        // Deferred, so that the link finishes opening first.
        setImmediate(() => {
          for (const watcher of watchers) if (link.isOpen) watcher.opened(link);
        });
      },
      closed: (error) => {
        if (this.#links.get(target) === shared) this.#links.delete(target);
        const left = [...watchers];
        watchers.clear();
        const told = withHintIfUnreachable(error, hintIfUnreachable?.());
        for (const watcher of left) watcher.lost(isOwnOnly ? unlessForeign(told) : told);
      },
    });
    const shared: SharedLink = { link, watchers };
    this.#links.set(target, shared);
    return shared;
  }

  async #reportFrom(
    target: string,
    timeoutMs: number,
    wanted: WantedCluster,
  ): Promise<{ readonly report: StatusReport; readonly cluster: Uint8Array; readonly roundTripMs: number }> {
    return new Promise((resolve, reject) => {
      const settle = (action: () => void): void => {
        timer.clear();
        action();
        // Keep the link for two turns: the caller's gateway looks for one in the next, and would otherwise dial again.
        setImmediate(() => setImmediate(stop));
      };
      const fail = (error: QuorateError): void => settle(() => reject(error));
      const dialledAtMs = performance.now();
      const watcher: LinkWatcher = {
        opened: (link) => {
          if (!wanted.mayChange && this.isForeign(link.cluster)) return fail(foreignAgent(target));
          const askedAtMs = performance.now();
          link.ask("status", "", false, (report) => {
            if (report === undefined) return;
            // A slow link delays both the handshake and the answer. A pause of either process delays only one.
            const roundTripMs = Math.min(askedAtMs - dialledAtMs, performance.now() - askedAtMs);
            settle(() => resolve({ report, cluster: link.cluster, roundTripMs }));
          });
        },
        lost: fail,
      };
      const stop = this.watch(target, watcher, wanted);
      const timer = answerTimer(timeoutMs, () => fail(silentAgent(target, timeoutMs)));
    });
  }
}

/** A path has a slash in it (or, on Windows, a backslash), an address has none; a URL is neither. */
function targetOf(agent: string): string | HostPort {
  const isPath = /[/\\]/.test(agent) && !/^[a-z]{2,}:\/\//i.test(agent);
  return isPath ? agent : dialAddress(agent, "address of an agent");
}

/** Turns the denial by an agent of another cluster into `CANNOT_CONNECT`: our own agent may come back to that address. */
function unlessForeign(error: QuorateError): QuorateError {
  if (!error.message.includes(ofAnotherCluster)) return error;
  return notDone("CANNOT_CONNECT", error.message, "Start the agents of this client's cluster.", error);
}

/** Gives `CANNOT_CONNECT` this hint, if there is one. Other errors stay as they are. */
export function withHintIfUnreachable(error: QuorateError, hint: string | undefined): QuorateError {
  if (hint === undefined || error.code !== "CANNOT_CONNECT") return error;
  return notDone(error.code, error.message, hint, error);
}

export function silentAgent(target: string, timeoutMs: number): QuorateError {
  return notDone(
    "CANNOT_CONNECT",
    `No agent answers at ${target} within ${Math.ceil(timeoutMs)} ms.`,
    silenceHint,
  );
}
