/** Caches a group handle for each HTTP client, so that its requests run under its name and rights. */
import type { AgentRuntime } from "../agent/agent.ts";
import { badOption } from "../core/arguments.ts";
import type { StockKind } from "../platform/stock-machines.ts";
import { notDone } from "../core/errors.ts";
import { groupName } from "../core/ids.ts";
import { allMembers } from "../core/members.ts";
import { FleetClient } from "../faces/shared/fleet-client.ts";
import { GroupClient } from "../faces/group-client.ts";
import type { LogHandle } from "../faces/log-face.ts";
import { makeLogHandle } from "../faces/pbft-face.ts";
import { type AnySharedKind, prefixOf, spaceOf } from "../faces/shared/shared-kinds.ts";
import { SharedSpace } from "../faces/shared/shared-space.ts";
import { standardState, type BuiltInState } from "../faces/state-kinds.ts";
import { TableClient } from "../faces/table-client.ts";
import type { HostedMechanism } from "../driver/group-options.ts";
import { HttpError } from "./problem.ts";
import type { ClientId } from "../state/access.ts";
import type { GroupHub } from "../agent/group-hub.ts";
import type { AreaHolder } from "../state/areas.ts";
import { gateTable } from "../faces/gates/gate-face.ts";
import type { GateState } from "../state/index.ts";

/** Limits the cache, which would otherwise keep the handles of clients that are gone. */
const openMax = 1000;

export interface CallerGroup {
  /** Requests in progress. */
  requests: number;
  readonly hub: GroupHub;
  readonly client: GroupClient;
  readonly log: LogHandle<BuiltInState>;
  readonly leases: TableClient;
  readonly areas: TableClient<AreaHolder>;
  readonly gates: TableClient<GateState>;
  readonly queues: TableClient;
  readonly motions: TableClient;
}

/** A `merged` kind needs its function in the agent's process. */
export type SharedKindName = Exclude<AnySharedKind["kind"], "merged">;

export interface SharedValues {
  readonly client: FleetClient;
  readonly values: SharedSpace;
  /** The key prefix to add when using `client` directly. */
  readonly space: string;
}

/** Throws `NOT_READY` if the agent is not a member. A removed one still knows a leader, but hears of no more decisions. */
export function checkMember({ id }: AgentRuntime, { name, members }: GroupHub): void {
  if (members === undefined || allMembers(members).has(id)) return;
  throw notDone("NOT_READY", `Agent ${id} is not a member of ${name}.`, "Ask another agent.");
}

/** HTTP reaches only the states that are named after their kinds. */
export function hasState({ kinds }: GroupHub, kind: StockKind): boolean {
  return kinds.get(kind) === kind;
}

export function checkState(hub: GroupHub, kind: StockKind): void {
  if (hasState(hub, kind)) return;
  throw badOption(
    `The group ${hub.name} has no built-in state named "${kind}".`,
    `Give its members \`state: { ${kind}: ${kind}() }\`.`,
  );
}

/** The handles that one request uses. The cache evicts none of them before `release`. */
export class PinnedGroups {
  readonly #groups: CallerGroup[] = [];
  #isReleased = false;

  add(group: CallerGroup): CallerGroup {
    // Work that outlives its request would pin the handle for ever.
    if (this.#isReleased) return group;
    this.#groups.push(group);
    group.requests += 1;
    return group;
  }

  release(): void {
    this.#isReleased = true;
    for (const group of this.#groups) group.requests -= 1;
  }
}

export class Callers {
  readonly #agent: AgentRuntime;
  /** Least recently used first. */
  readonly #open = new Map<string, CallerGroup>();
  #last: { name: string; id: ClientId; proposer: string; group: CallerGroup } | undefined;
  #fleet: FleetClient | undefined;

  constructor(agent: AgentRuntime) {
    this.#agent = agent;
  }

  /** `proposer`: the name in which the client acts. */
  group(name: string, id: ClientId, proposer: string): CallerGroup {
    const last = this.#last;
    if (last?.name === name && last.id === id && last.proposer === proposer) return last.group;
    const key = JSON.stringify([name, id, proposer]);
    const group = this.#open.get(key) ?? this.#make(name, id, proposer, key);
    this.#open.delete(key);
    this.#open.set(key, group);
    this.#last = { name, id, proposer, group };
    if (this.#open.size > openMax) this.#closeOldest(group);
    return group;
  }

  /**
   * Skips handles with requests in progress, whose streams would end. The connection limit bounds their number. A handle that only undoes a
   * claim in the background may be closed, since nothing bounds those: the claim then expires.
   */
  #closeOldest(newest: CallerGroup): void {
    for (const group of this.#open.values())
      if (group.requests === 0 && group !== newest) return void group.log.close();
  }

  #make(name: string, id: ClientId, proposer: string, key: string): CallerGroup {
    const agent = this.#agent;
    const hub = agent.hub(name);
    const mechanism = hub?.status("brief")?.mechanism as HostedMechanism | undefined;
    if (hub === undefined || mechanism === undefined) {
      // A client would take 404 for a missing key.
      if (agent.remembers(name))
        throw notDone(
          "NOT_READY",
          `Agent ${agent.id} has not opened its group ${name}.`,
          "Try again, or ask another agent.",
        );
      const hint = `It has ${agent.groups.join(", ") || "none"}: name one with ?group=.`;
      throw new HttpError("NOT_FOUND", `Agent ${agent.id} has no group ${name}.`, hint);
    }
    const onClose = (): void => {
      this.#open.delete(key);
      this.#last = undefined;
    };
    const client = new GroupClient({ gateway: agent.gateway(name, id), proposer, onClose });
    return {
      requests: 0,
      hub,
      client,
      log: makeLogHandle({ client, name, mechanism, kinds: standardState, isMember: true }),
      leases: new TableClient(client, "leases", { of: "lease" }),
      areas: new TableClient(client, "areas", { of: "area" }),
      gates: gateTable(client, "gates"),
      queues: new TableClient(client, "queues", { of: "queue" }),
      motions: new TableClient(client, "motions", { of: "motion" }),
    };
  }

  /** `name`: the group that the values belong to. `state`: as in the option `state` of a gossip group. */
  shared(name: string, kind: SharedKindName, state: string | undefined): SharedValues {
    const { fleet, id } = this.#agent;
    if (fleet === undefined)
      throw new HttpError("NOT_FOUND", `Agent ${id} does not gossip.`, "Start it without `--gossip off`.");
    if (kind !== "shared" && state === undefined)
      throw badOption(`A state of ${kind} needs a name.`, "Add one, like ?state=visits.");
    const client = (this.#fleet ??= new FleetClient(fleet));
    const space = prefixOf(kind, spaceOf(groupName(name), state));
    return { client, values: new SharedSpace(client, space), space };
  }
}
