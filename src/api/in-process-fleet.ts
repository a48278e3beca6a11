/**
 * Gossip groups whose agents all run in this process. Each has the same core as an agent elsewhere, and an in-memory
 * network connects them. When the last open handle is closed, all agents stop.
 */
import { badOption, shown } from "../core/arguments.ts";
import { areSameNames } from "../core/members.ts";
import { emptyBytes } from "../core/bytes.ts";
import { notDone } from "../core/errors.ts";
import type { Address, AgentId, GroupName } from "../core/ids.ts";
import type { Card, GossipMessage } from "../gossip/index.ts";
import { systemClock } from "../platform/clock.ts";
import { Fleet } from "../agent/gossip/fleet.ts";
import { timingsOf } from "../agent/gossip/tuning.ts";
import { withoutErrors, silentLogger, type Logger } from "../platform/logger.ts";
import type { MemoryNetwork, MemoryPort } from "../net/memory-network.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { closedError, mismatchError } from "../faces/call.ts";
import { FleetClient } from "../faces/shared/fleet-client.ts";
import { GossipHandle } from "../faces/shared/gossip-face.ts";
import { sameKinds, type StateKinds } from "../faces/state-kinds.ts";
import { findOrMake, type GroupsOf } from "./in-process.ts";

export interface InProcessFleetOptions {
  readonly members: readonly AgentId[];
  readonly network: MemoryNetwork;
  readonly kinds: StateKinds;
  readonly gossipIntervalMs: number | undefined;
  readonly logger: Logger | undefined;
}

interface Member {
  readonly card: Card;
  readonly fleet: Fleet;
  readonly port: MemoryPort;
  handle: GossipHandle | undefined;
  isLeaving: boolean;
}

/** The memory network addresses messages to groups. All messages here go to this one. */
const groupOfGossip = "gossip" as GroupName;
const leaveMsMax = 500;

const fleetsOf: GroupsOf<InProcessFleet> = new WeakMap();

/** Returns the fleet of these agents, or starts it. Throws `GROUP_MISMATCH`. */
export function inProcessFleet(options: InProcessFleetOptions): InProcessFleet {
  return findOrMake(fleetsOf, options, (onGone) => new InProcessFleet(options, onGone));
}

class InProcessFleet {
  readonly #options: InProcessFleetOptions;
  readonly #scheduler = new LoopScheduler("held");
  /** The running agents. One that was closed starts again when a handle of it is requested. */
  readonly #members = new Map<AgentId, Member>();
  readonly #onGone: () => void;
  readonly #leaving = new Set<Promise<void>>();
  #isGone = false;

  constructor(options: InProcessFleetOptions, onGone: () => void) {
    this.#options = options;
    this.#onGone = onGone;
    const cards = options.members.map((member) => cardOf(member));
    try {
      for (const card of cards) this.#members.set(card.member, this.#launch(card, cards));
    } catch (error) {
      this.#stop();
      throw error;
    }
  }

  /** Throws `GROUP_MISMATCH` unless these options fit this fleet. */
  checkSame(_member: AgentId, { members, kinds, gossipIntervalMs }: InProcessFleetOptions): void {
    const ids = this.#options.members;
    const isThis = areSameNames(members, ids);
    const isAlike =
      (Object.keys(kinds).length === 0 || sameKinds(kinds, this.#options.kinds)) &&
      (gossipIntervalMs === undefined || gossipIntervalMs === this.#options.gossipIntervalMs);
    if (isThis && isAlike) return;
    throw mismatchError(
      isThis
        ? `The fleet of ${ids.length} agents runs with other options.`
        : `Some of these agents belong to another fleet in this process: ${ids.slice(0, 10).join(", ")}.`,
      "Name the same agents and options, close that fleet's handles first, or give this one a network of its own.",
    );
  }

  handle(id: AgentId): GossipHandle {
    if (this.#isGone && this.#leaving.size === 0) throw closedError();
    const member = this.#isGone ? undefined : (this.#members.get(id) ?? this.#bringBack(id));
    if (member === undefined || member.isLeaving) {
      throw notDone("BUSY", `The agent ${id} is just leaving.`, "Wait until its `close()` has resolved.");
    }
    member.handle ??= new GossipHandle({
      client: new FleetClient(member.fleet.direct, () => this.#scheduler.hold()),
      name: "shared",
      kinds: this.#options.kinds,
      report: () => member.fleet.report(),
      peer: (other) => this.handle(other as AgentId),
      onClose: async () => this.#closed(member),
    });
    return member.handle;
  }

  #bringBack(id: AgentId): Member {
    if (!this.#options.members.includes(id)) {
      throw badOption(`${shown(id)} is not a member of this fleet.`, "Name one that it was made with.");
    }
    const member = this.#launch(
      cardOf(id),
      [...this.#members.values()].map(({ card }) => card),
    );
    this.#members.set(id, member);
    member.fleet.join([...this.#members.values()].slice(0, 1).map(({ card }) => card.address));
    return member;
  }

  #launch(card: Card, known: readonly Card[]): Member {
    const { network, gossipIntervalMs, logger } = this.#options;
    const port = network.join(card.member, this.#scheduler, {
      receive: (from, group, message) => {
        // Members of other groups on this network greet every peer.
        if (group === groupOfGossip) fleet.host.receive(from as string as Address, message as GossipMessage);
      },
      linkChanged: (peer, up) => fleet.linkChanged(peer, up),
      heard: () => {},
    });
    const fleet = new Fleet({
      self: card.member,
      address: card.address,
      generation: card.generation,
      timings: timingsOf({ intervalMs: gossipIntervalMs }),
      known,
      clock: systemClock,
      scheduler: this.#scheduler,
      logger: logger === undefined ? silentLogger : withoutErrors(logger),
      hasDatagrams: () => true,
      wire: { send: (to, message, channel) => port.send(to, groupOfGossip, channel, message) },
    });
    return { card, fleet, port, handle: undefined, isLeaving: false };
  }

  /**
   * The agent tells the others that it leaves. If it was the last with an open handle, all agents stop, once those that
   * are leaving have left.
   */
  async #closed(member: Member): Promise<void> {
    member.handle = undefined;
    const isLast = [...this.#members.values()].every(({ handle }) => handle === undefined);
    if (isLast) {
      this.#isGone = true;
      // Await only if an agent is leaving, so that the names are free at once even if the caller does not await `close`.
      if (this.#leaving.size > 0) await Promise.all(this.#leaving);
      this.#stop();
      return;
    }
    const left = this.#leave(member);
    this.#leaving.add(left);
    await left;
    this.#leaving.delete(left);
  }

  async #leave(member: Member): Promise<void> {
    const { card, fleet, port } = member;
    member.isLeaving = true;
    const release = this.#scheduler.hold();
    await fleet.leave(leaveMsMax);
    release();
    this.#members.delete(card.member);
    fleet.close();
    port.close();
  }

  #stop(): void {
    this.#isGone = true;
    this.#onGone();
    for (const { fleet, port } of this.#members.values()) {
      fleet.close();
      port.close();
    }
    this.#scheduler.close();
  }
}

function cardOf(member: AgentId): Card {
  const address = member as string as Address;
  return { kind: "alive", member, generation: Date.now(), incarnation: 0, address, metadata: emptyBytes };
}
