/** `Agent.start` for a data folder in a database. Its handles are clients of its own port, so they survive takeovers. */
import type { AgentOptions } from "../agent/agent.ts";
import { Replica } from "../agent/replica.ts";
import { ClientPool } from "../client/client-pool.ts";
import { badOption } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import { makeMachines } from "../faces/make-machines.ts";
import { tokenOfEnvironment } from "../net/token.ts";
import { ClientHost, type LogAccess, takeoverRetryMs } from "./connect.ts";
import type { CheckedSpec } from "./host-options.ts";

export class ReplicaHost extends ClientHost {
  readonly id: string;
  readonly address: string;
  readonly #replica: Replica;

  private constructor(id: string, replica: Replica, pool: ClientPool) {
    super(pool, id, undefined, async () => replica.close());
    this.id = id;
    this.address = replica.address;
    this.#replica = replica;
  }

  static async start(options: AgentOptions): Promise<ReplicaHost> {
    // This may throw, so it comes first: the caller could not close a replica that has started.
    const token = tokenOfEnvironment();
    // Never called before the start has finished, so `pool` is set.
    const onFatal = (error: Error): void => {
      pool.close(error instanceof QuorateError ? error : undefined);
      options.onFatal?.(error);
    };
    const replica = await Replica.start({ ...options, onFatal });
    const { address, credentials } = replica;
    const pool: ClientPool = new ClientPool({
      agents: [address],
      // A standby passes us on to the port of the last active replica, which a stranger may have by now (E8).
      listedBy: replica.readCluster(),
      acceptsNewClusterAt: (_address, own) => {
        const cluster = replica.readCluster();
        return cluster !== undefined && pool.isForeign(cluster, own);
      },
      credentials,
      token,
      name: options.id,
      pin: true,
      retryMsMax: takeoverRetryMs,
    });
    return new ReplicaHost(options.id, replica, pool);
  }

  protected override openLog(name: GroupName, spec: CheckedSpec): LogAccess {
    const { mechanism, kinds, members = [], joining } = spec;
    if (mechanism === "pbft" || members.length > 1 || joining)
      throw badOption(
        "A group in a database has one member, and its mechanism is raft or paxos.",
        "Leave out `members` and `joining`.",
      );
    this.#replica.host(name, () => ({ name, mechanism, machines: makeMachines(kinds) }));
    return super.openLog(name, spec);
  }
}
