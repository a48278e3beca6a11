/** Handles of groups, on agents and clients alike, and `connect`: a client of agents in other processes. */
import { badOption } from "../core/arguments.ts";
import type { QuorateError } from "../core/errors.ts";
import { groupDefault, groupName, type GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { withHintIfUnreachable, type ClientOptions, ClientPool, silentAgent } from "../client/client-pool.ts";
import { dialTurn } from "../client/dial-turns.ts";
import {
  agentSocketsIn,
  credentialsIn,
  findDataFolder,
  runningSocketsIn,
  strangersNotice,
} from "../client/find-socket.ts";
import { SharedGateway } from "../client/shared-gateway.ts";
import { Siblings } from "../faces/siblings.ts";
import type { AskingGateway } from "../net/asking-gateway.ts";
import type { FleetGateway } from "../net/fleet-gateway.ts";
import type { RemoteFleet } from "../client/remote-fleet.ts";
import { Attempts, type Attempt } from "../faces/session/attempts.ts";
import { closedError } from "../faces/call.ts";
import { nodeFaceClock } from "../platform/face-clock.ts";
import { FleetClient } from "../faces/shared/fleet-client.ts";
import { GossipHandle, type GossipHandleOptions } from "../faces/shared/gossip-face.ts";
import { GroupClient } from "../faces/group-client.ts";
import {
  checkConnect,
  checkSpec,
  type CheckedConnect,
  type CheckedGossip,
  type CheckedSpec,
  type ConnectOptions,
  type GroupSpec,
} from "./host-options.ts";
import { makeLogHandle, type PbftHandleOptions } from "../faces/pbft-face.ts";
import {
  standardState,
  type KindsOf,
  type NoState,
  type BuiltInState,
  type StateKinds,
} from "../faces/state-kinds.ts";
import type { Log, Mechanism, Mechanisms } from "../faces/types.ts";
import { Waiters } from "../faces/waiters.ts";
import type { Signer } from "../platform/cryptography.ts";
import type { Finder } from "../database/finder.ts";
import { isDatabaseUrl } from "../database/url.ts";

/** A running agent or a connected client. Both give handles of groups in the same way. */
export interface Host extends AsyncDisposable {
  /**
   * A handle of the named group, returned at once and without I/O. On an agent, the first call for a group starts its
   * local member.
   */
  group<M extends Mechanism, S extends KindsOf<S> = NoState>(
    name: string,
    spec: GroupSpec<M, S>,
  ): Mechanisms<S>[M];
  /**
   * A group like those of `quorate up`: Raft, with all built-in states (map, leases, gates, queues …) in `state`. Without a
   * name: `main`, the group that `quorate up` creates.
   */
  group(name?: string): Log<BuiltInState>;
  /** Closes all handles and connections; an agent also stops its members. Idempotent. */
  close(): Promise<void>;
}

type AnySpec = GroupSpec<Mechanism, unknown>;

/** What a gossip handle needs from its host. */
export type FleetAccess = Pick<GossipHandleOptions<StateKinds>, "report"> & {
  readonly gateway: FleetGateway;
};

/** What a log handle needs from its host. */
export interface LogAccess extends Pick<PbftHandleOptions<StateKinds>, "isMember" | "proofs"> {
  readonly openGateway: () => AskingGateway;
  readonly proposer: string;
  readonly signer?: Signer | undefined;
}

interface OpenGroup {
  readonly shared: SharedGateway;
  readonly siblings: Siblings;
}

let standardSpec: CheckedSpec | CheckedGossip | undefined;

/** What agents and clients share: they track their open handles, and close them on `close`. */
export abstract class GroupHost implements Host {
  readonly #groups = new Map<GroupName, OpenGroup>();
  readonly #clients = new Set<WeakRef<GroupClient>>();
  /**
   * Cleans up after handles that were garbage-collected without `close`. Their sessions stay open in the group, because a
   * request id may still refer to one.
   */
  readonly #dropped = new FinalizationRegistry<() => void>((end) => end());
  readonly #fleets = new Set<WeakRef<FleetClient>>();
  #isClosed = false;

  /** Opens a gateway to a group with a log. `isChosen`: the caller gave a specification, so an existing group must match it. */
  protected abstract openLog(group: GroupName, spec: CheckedSpec, isChosen: boolean): LogAccess;
  protected abstract openFleet(): FleetAccess;
  protected abstract end(): Promise<void>;

  group<M extends Mechanism, S extends KindsOf<S> = NoState>(
    name: string,
    spec: GroupSpec<M, S>,
  ): Mechanisms<S>[M];
  group(name?: string): Log<BuiltInState>;
  group(name?: string, spec?: AnySpec): unknown {
    const isChosen = spec !== undefined;
    const group = groupName(isChosen ? name : (name ?? groupDefault));
    const checked = isChosen
      ? checkSpec(spec)
      : (standardSpec ??= checkSpec({ mechanism: "raft", state: standardState }));
    if (this.#isClosed) throw closedError();
    if (checked.mechanism === "gossip") return this.#fleetHandle(group, checked);
    const { openGateway, proposer, signer, ...access } = this.openLog(group, checked, isChosen);
    const { shared, siblings } = this.#share(group, openGateway);
    const gateway = shared.view();
    const { mechanism, kinds } = checked;
    // No closure here may mention `client`: they share one scope, so all of them would keep it alive.
    const onClose = (): void => {
      this.#clients.delete(weak);
      gateway.close();
    };
    const client = new GroupClient({ gateway, proposer, signer, siblings, onClose });
    const { weak } = client;
    this.#clients.add(weak);
    this.#dropped.register(client, onClose);
    return makeLogHandle({ client, name: group, mechanism, kinds, ...access });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const fleet of this.#fleets) fleet.deref()?.close();
    await Promise.all(Array.from(this.#clients, async (client) => client.deref()?.closeGracefully()));
    await this.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #share(group: GroupName, openGateway: () => AskingGateway): OpenGroup {
    const known = this.#groups.get(group);
    if (known?.shared.takesHandles === true) return known;
    const shared = new SharedGateway(openGateway(), () => {
      if (this.#groups.get(group) === opened) this.#groups.delete(group);
    });
    const opened: OpenGroup = { shared, siblings: new Siblings(nodeFaceClock.unique()) };
    this.#groups.set(group, opened);
    return opened;
  }

  /** The name only separates its shared values from those of other groups: all agents take part. */
  #fleetHandle(name: string, { kinds }: CheckedGossip): GossipHandle {
    const { gateway, report } = this.openFleet();
    const client = new FleetClient(gateway);
    const weak = new WeakRef(client);
    const forget = (): void => void this.#fleets.delete(weak);
    this.#fleets.add(weak);
    this.#dropped.register(client, forget);
    return new GossipHandle({ client, name, kinds, report, onClose: async () => forget() });
  }
}

export class ClientHost extends GroupHost {
  readonly #pool: ClientPool;
  readonly #name: string;
  readonly #signer: Signer | undefined;
  readonly #endMore: (() => Promise<void>) | undefined;
  /** Made for the first gossip handle, then shared by all of them. */
  #fleet: RemoteFleet | undefined;

  /** `endMore`: closes any other resources of this host. */
  constructor(pool: ClientPool, name: string, signer: Signer | undefined, endMore?: () => Promise<void>) {
    super();
    this.#endMore = endMore;
    this.#pool = pool;
    this.#name = name;
    this.#signer = signer;
  }

  protected override openFleet(): FleetAccess {
    this.#fleet ??= this.#pool.fleet();
    return { gateway: this.#fleet, report: () => undefined };
  }

  protected override openLog(group: GroupName, _spec: CheckedSpec): LogAccess {
    return {
      openGateway: () => this.#pool.gateway(group),
      proposer: this.#name,
      signer: this.#signer,
      isMember: false,
    };
  }

  protected override async end(): Promise<void> {
    this.#pool.close();
    await this.#endMore?.();
  }
}

/**
 * Connects to agents in other processes. Resolves once one of them has answered. Rejects with `CANNOT_CONNECT`,
 * `DATA_MISSING` (there is no `.quorate/` folder here or above), `PROTOCOL` or `DENIED`. With `timeoutMs`, it first waits
 * that long for an agent to start. Emits a warning if the agents that it finds belong to another project.
 */
export async function connect(options: ConnectOptions = {}): Promise<Host> {
  const checked = checkConnect(options);
  // Before the timeout begins: the wait behind this process's other handshakes says nothing about the agents.
  if (checked.keys !== undefined) await dialTurn();
  const host = await openHost(checked, options.timeoutMs === undefined ? "fail" : "wait");
  const notice = options.agents === undefined && options.data === undefined ? strangersNotice() : undefined;
  if (notice !== undefined) process.emitWarning(notice);
  return host;
}

/** Where the command line has found its `agents`. */
interface Origin extends Pick<ClientOptions, "listedBy"> {
  /** Further agents may start there later. */
  readonly folder?: string | undefined;
}

type HostWanted = CheckedConnect & { readonly origin?: Origin };

/**
 * Like `connect`, but fails at once if no agent runs, even with `timeoutMs`. With a database, it waits for a replica. For the
 * command line.
 */
export async function connectNow(options: ConnectOptions, origin: Origin = {}): Promise<Host> {
  return openHost({ ...checkConnect(options), origin }, "fail");
}

/** The longest retry delay for replicas in a database: a longer one would prolong the outage of a takeover. */
export const takeoverRetryMs = 150;
/** A replica that has lost its database keeps running, but closes every connection. So it looks as if none ran. */
const noReplicaHint = "If replicas run, their logs say why they can't use the database. Otherwise start one.";

/** `ifNone`: what to do while no agent runs. */
async function openHost(options: HostWanted, ifNone: "wait" | "fail"): Promise<Host> {
  const { name = `client-${nodeFaceClock.unique()}`, timeoutMs } = options;
  // Not shared between calls: its timer outlives the call, and may be a fake one of a user's test that never fires.
  const attempts = new Attempts(nodeFaceClock, new Waiters(nodeFaceClock));
  // We retry after a failure that comes later than this: an agent may run, and it or this process has only stalled.
  const failFastUntilMs = nodeFaceClock.nowMs() + 0.9 * Math.min(timeoutMs, limits.handshakeMsMax);
  return attempts.attempt((attempt: Attempt<Host>) => {
    let finder: Finder | undefined;
    const failed = (error: QuorateError): void => {
      const isNone = error.code === "CANNOT_CONNECT" || error.code === "DATA_MISSING";
      // In a database, another replica may be about to take over.
      const waits = ifNone === "wait" || finder !== undefined || nodeFaceClock.nowMs() > failFastUntilMs;
      if (!isNone || !waits) return attempt.fail(error);
      attempt.whenLate = () => withHintIfUnreachable(error, finder && noReplicaHint);
      attempt.again(undefined);
    };
    let [isWanted, close] = [true, (): void => {}];
    const open = async (): Promise<void> => {
      const data = options.agents === undefined ? (options.data ?? process.env["QUORATE_DATA"]) : undefined;
      finder = isDatabaseUrl(data)
        ? await (
            await import("../database/finder.ts")
          ).Finder.open(data, 0.9 * (attempt.deadlineMs - nodeFaceClock.nowMs()), options.signal)
        : undefined;
      close = () => void finder?.close();
      const pool = poolFor(options, name, finder);
      const host = new ClientHost(pool, name, options.signingKey, async () => finder?.close());
      close = () => void host.close();
      if (!isWanted) return close();
      const { whenLate = () => silentAgent(pool.targets().join(", "), timeoutMs) } = attempt;
      attempt.whenLate = () => pool.denial ?? whenLate();
      await (finder?.unlessMoved(pool.open()) ?? pool.open());
      close = () => {};
      attempt.succeed(host);
    };
    open().catch((error: QuorateError) => {
      close();
      failed(error);
    });
    return () => {
      isWanted = false;
      close();
    };
  }, options);
}

function poolFor(
  { agents, data, origin, keys, token, timeoutMs, cluster, pin }: HostWanted,
  name: string,
  finder: Finder | undefined,
): ClientPool {
  if (agents !== undefined && data !== undefined)
    throw badOption(
      "Both `agents` and `data` are given.",
      "Give addresses, or the folder of agents on this machine.",
    );
  const common = { token, name, connectTimeoutMs: timeoutMs, cluster, pin };
  if (finder !== undefined) {
    const others = (): string[] => {
      finder.refresh();
      return [finder.address];
    };
    const pool = new ClientPool({
      ...common,
      agents: [finder.address],
      others,
      acceptsNewClusterAt: (address) => finder.hasNewClusterAt(address),
      hintIfUnreachable: () =>
        finder.failure === undefined
          ? noReplicaHint
          : `This client can't look for another replica. ${finder.failure.message} ${finder.failure.hint}`,
      credentials: keys,
      retryMsMax: takeoverRetryMs,
    });
    finder.onDiverged = (error) => pool.close(error);
    return pool;
  }
  const folder = agents === undefined ? (data ?? findDataFolder()) : origin?.folder;
  return new ClientPool({
    agents: agents ?? runningSocketsIn(folder),
    listedBy: origin?.listedBy,
    others: folder === undefined ? undefined : () => agentSocketsIn(folder),
    credentials: keys ?? (folder === undefined ? undefined : credentialsIn(folder)),
    ...common,
  });
}
