/** Handles one group's orders at this agent: membership changes and leadership transfers. */
import type { Address, AgentId } from "../core/ids.ts";
import { newcomersOf, type MemberChange } from "../core/members.ts";
import type { HostedGroup } from "../driver/hosted.ts";
import type { Order, OrderResult } from "../driver/orders.ts";
import type { Scheduler } from "../driver/world.ts";
import type { OrderOutcome } from "../net/gateway.ts";

export interface OrderOptions {
  /** Where agents listen, this one included, as far as it knows. */
  readonly addresses?: (() => ReadonlyMap<AgentId, Address>) | undefined;
  /**
   * Asks agents for their public keys, and omits those that show none or do not answer. Never rejects. Absent for the groups of
   * `createConsensus`.
   */
  readonly askForKeys?:
    | ((agents: ReadonlyMap<AgentId, Address>) => Promise<ReadonlyMap<AgentId, Uint8Array>>)
    | undefined;
  /** Whether this agent could reach that address. */
  readonly isWithinReach?: ((address: Address) => boolean) | undefined;
  /** Passes an order on to the group's leader, at another agent. */
  readonly forward?:
    | ((leader: AgentId, order: Order, done: (result: OrderOutcome) => void) => void)
    | undefined;
}

export class GroupOrders {
  readonly #hosted: () => HostedGroup | undefined;
  readonly #scheduler: Scheduler;
  readonly #options: OrderOptions;

  /** `hosted` gives the group, or undefined once it has ended here. */
  constructor(hosted: () => HostedGroup | undefined, scheduler: Scheduler, options: OrderOptions) {
    this.#hosted = hosted;
    this.#scheduler = scheduler;
    this.#options = options;
  }

  /** `done` is called later. */
  give(order: Order, done: (result: OrderResult) => void): void {
    const group = this.#hosted();
    if (group === undefined) this.#scheduler.soon(() => done({ kind: "closed" }));
    else if (order.kind !== "members" || group.role !== "leader") group.order(order, done);
    else this.#changeMembers(group, order.change, done);
  }

  /** Like `give`, but forwards to the leader. */
  giveAnywhere(order: Order, done: (result: OrderOutcome) => void): void {
    const { forward } = this.#options;
    this.give(order, (result) => {
      const leader = result.kind === "notLeader" ? result.leader : undefined;
      if (leader === undefined || forward === undefined) done(result);
      else forward(leader, order, done);
    });
  }

  /**
   * Newcomers and members have to find each other, so the leader adds the addresses that it knows. They also have to recognise each other, so it asks
   * newcomers for their keys, and refuses the change if one of them does not answer.
   */
  #changeMembers(group: HostedGroup, wanted: MemberChange, done: (result: OrderResult) => void): void {
    const { addresses: known, askForKeys, isWithinReach = () => true } = this.#options;
    const addresses = new Map([...(known?.() ?? []), ...(wanted.addresses ?? [])]);
    const change = { ...wanted, addresses };
    if (![...(wanted.addresses ?? [])].every(([, address]) => isWithinReach(address))) {
      this.#scheduler.soon(() => done({ kind: "badChange", fault: "beyondReach" }));
      return;
    }
    const newcomers = newcomersOf(group.status().members, wanted);
    if (askForKeys === undefined || newcomers.length === 0) {
      group.order({ kind: "members", change }, done);
      return;
    }
    const asked = new Map([...addresses].filter(([id]) => newcomers.includes(id)));
    void askForKeys(asked).then((keys) => {
      const silent = newcomers.filter((id) => !keys.has(id));
      const still = this.#hosted();
      if (still === undefined) done({ kind: "closed" });
      else if (silent.length > 0) done({ kind: "notReady", agents: silent });
      else still.order({ kind: "members", change: { ...change, keys } }, done);
    });
  }
}
