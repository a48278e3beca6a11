/** `Agent`: runs an agent in this process. */
import { makeMachines } from "../faces/make-machines.ts";
import { badOption } from "../core/arguments.ts";
import { areSameNames } from "../core/members.ts";
import { type AgentId, type GroupName } from "../core/ids.ts";
import type { AgentRuntime } from "../agent/agent.ts";
import { createDataFolder } from "../files/data-folder.ts";
import type { GroupStatus } from "../net/gateway.ts";
import { clusterIdText } from "../files/cluster-id.ts";
import { mismatchError } from "../faces/call.ts";
import {
  checkAgentOptions,
  checkInit,
  type AgentInit,
  type AgentOptions,
  type CheckedSpec,
} from "./host-options.ts";
import { serveHttp } from "../http/entry.ts";
import type { Mechanism } from "../faces/types.ts";
import { GroupHost, type FleetAccess, type Host, type LogAccess } from "./connect.ts";
import { isDatabaseUrl } from "../database/url.ts";

export { connect, type Host } from "./connect.ts";

/** An agent that runs in this process. */
export interface RunningAgent extends Host {
  readonly id: string;
  /** Where others reach it: `advertise` if given, otherwise the address that it listens on, with the actual port. */
  readonly address: string;
}

class AgentHost extends GroupHost implements RunningAgent {
  readonly id: string;
  readonly address: string;
  readonly #runtime: AgentRuntime;
  /** The `members` with which each group was opened. They stay valid for later calls when the group's members change. */
  readonly #founders = new Map<string, readonly AgentId[]>();

  constructor(runtime: AgentRuntime) {
    super();
    this.id = runtime.id;
    this.address = runtime.address;
    this.#runtime = runtime;
  }

  protected override openFleet(): FleetAccess {
    const { fleet } = this.#runtime;
    if (fleet !== undefined) return { gateway: fleet.direct, report: () => fleet.report() };
    throw badOption(`Agent ${this.id} does not gossip.`, "Start it without `gossip: false`.");
  }

  protected override openLog(group: GroupName, spec: CheckedSpec, isChosen: boolean): LogAccess {
    if (isChosen) requireMechanism(group, spec.mechanism, this.#runtime.hub(group)?.status("brief"));
    this.#bringUp(group, spec);
    const found = this.#runtime.hub(group)?.proofs;
    return {
      openGateway: () => this.#runtime.gateway(group),
      proposer: this.id,
      isMember: true,
      proofs: found && { signers: () => found.roster, found: () => found },
    };
  }

  protected override async end(): Promise<void> {
    await this.#runtime.close();
  }

  #bringUp(name: string, { mechanism, kinds, members, joining, quorums }: CheckedSpec): void {
    const hub = this.#runtime.hub(name);
    if (hub !== undefined) {
      if (members !== undefined && !areSameNames(members, this.#founders.get(name) ?? []))
        requireMembers(name, members, hub.status("brief")?.members ?? members);
      return;
    }
    if (members === undefined && !joining) {
      throw badOption(
        this.#runtime.failedGroups.includes(name)
          ? `An error has ended the group ${name} at agent ${this.id}, so it must be opened anew.`
          : `Agent ${this.id} does not host a group ${name} yet.`,
        "Give its `members`, this agent among them, or `joining: true` where the group is there already.",
      );
    }
    if (mechanism === "pbft" && !joining) {
      throw badOption(
        "An agent of Agent.start can't found a pbft group: it lacks the keys of the other members.",
        "Run `quorate up --mechanism pbft --agents 4` and use connect(). For members in one process, use createConsensus.",
      );
    }
    this.#runtime.host({
      name,
      mechanism,
      members: members ?? [],
      joining,
      machines: makeMachines(kinds),
      ...quorums,
    });
    this.#founders.set(name, members ?? []);
  }
}

/** Throws `GROUP_MISMATCH` unless both lists hold the same members, in any order. */
function requireMembers(name: string, given: readonly AgentId[], has: readonly string[]): void {
  if (areSameNames(given, has)) return;
  throw mismatchError(
    `The group ${name} has other members: ${has.join(", ")}.`,
    "Name the same members, or none, or give this group another name.",
  );
}

/** Throws `GROUP_MISMATCH` if the group exists with another mechanism. */
function requireMechanism(name: string, given: Mechanism, has: GroupStatus | undefined): void {
  if (has === undefined || has.mechanism === given) return;
  throw mismatchError(
    `The group ${name} decides by ${has.mechanism}.`,
    "Name that mechanism, or give this group another name.",
  );
}

/** The type of {@link Agent}. */
export interface AgentStarter {
  /**
   * Creates an agent's data folder, with a new key pair. Returns the id of its cluster: pass it on when you create the
   * folders of the other agents. Throws `DATA_EXISTS` if the folder has data already: an agent's journal is never
   * overwritten.
   */
  init(options: AgentInit): { readonly cluster: string };
  /**
   * Starts the agent: opens its data folder, listens, and connects to its peers. Rejects with `DATA_*`,
   * `ADDRESS_IN_USE`, `DENIED`, `BAD_NAME` or `BAD_OPTION`.
   */
  start(options: AgentOptions): Promise<RunningAgent>;
}

/**
 * Runs an agent in this process. An agent has a data folder and an address, and is a member of any number of groups.
 */
export const Agent: AgentStarter = {
  init(options) {
    const { id, dataDir, cluster } = checkInit(options);
    const identity = createDataFolder(dataDir, { agent: id, ...(cluster !== undefined && { cluster }) });
    return { cluster: clusterIdText(identity.cluster) };
  },
  async start(options) {
    const checked = checkAgentOptions(options);
    if (isDatabaseUrl(checked.dataDir))
      return (await import("./replica-host.ts")).ReplicaHost.start({ ...checked, http: serveHttp() });
    // Imported late: clients don't need the agent, and it takes longer to load than all the rest.
    const runtime = await import("../agent/agent.ts");
    return new AgentHost(await runtime.AgentRuntime.start({ ...checked, http: serveHttp() }));
  },
};
