/** Claims about members, and one agent that the tests of this folder drive step by step. */
import {
  agentId,
  createOutbox,
  emptyBytes,
  Prng,
  type Address,
  type Channel,
  type Micros,
  type Now,
  type Outbox,
} from "../core/index.ts";
import type { Accusation, Card } from "./claims.ts";
import { Gossip, type GossipOptions } from "./gossip.ts";
import type { GossipEvent, GossipMessage, GossipProtocol, MemberChange } from "./messages.ts";
import { gossipProfiles } from "./timings.ts";

export function addressOf(name: string): Address {
  return `${name}:7400` as Address;
}

/** By default in the member's first life. */
export function aCard(name: string, more: Partial<Omit<Card, "kind" | "member">> = {}): Card {
  return {
    kind: "alive",
    member: agentId(name),
    generation: 1,
    incarnation: 0,
    address: addressOf(name),
    metadata: emptyBytes,
    ...more,
  };
}

/** Members named `n0`, `n1` … */
export function cardsOf(count: number): Card[] {
  return Array.from({ length: count }, (_, place) => aCard(`n${place}`));
}

/** An accusation by `by` against the owner of the card. */
export function accuse(
  { member, generation, incarnation }: Card,
  kind: Accusation["kind"],
  by: string,
): Accusation {
  return { kind, member, generation, incarnation, by: agentId(by) };
}

export function at(ms: number): Micros {
  return Math.round(ms * 1000) as Micros;
}

interface Sent {
  readonly atMs: number;
  readonly to: Address;
  readonly channel: Channel;
  readonly message: GossipMessage;
}

/** One agent named `me`. Its peers say only what the test does. */
export class SteppedAgent {
  readonly core: Gossip;
  readonly sent: Sent[] = [];
  readonly events: GossipEvent[] = [];
  nowMs = 0;
  readonly #out: Outbox<GossipProtocol> = createOutbox<GossipProtocol>();

  constructor(options: Partial<GossipOptions> = {}) {
    this.core = new Gossip(
      {
        self: agentId("me"),
        address: addressOf("me"),
        generation: 1,
        timings: gossipProfiles.lan,
        random: new Prng(7),
        ...options,
      },
      at(0),
    );
  }

  get now(): Now {
    return { monotonic: at(this.nowMs), wall: at(this.nowMs) };
  }

  get changes(): MemberChange["change"][] {
    return this.events.flatMap((event) =>
      event.kind === "members" ? event.changes.map(({ change }) => change) : [],
    );
  }

  /** Messages of that kind that it sent, in order. */
  said<Kind extends GossipMessage["kind"]>(
    kind: Kind,
  ): (Sent & { readonly message: Extract<GossipMessage, { kind: Kind }> })[] {
    const isOfKind = (one: Sent): one is Sent & { message: Extract<GossipMessage, { kind: Kind }> } =>
      one.message.kind === kind;
    return this.sent.filter(isOfKind);
  }

  /** Wakes the agent at each of its deadlines until `untilMs`, or until `isOver`. */
  runTo(untilMs: number, isOver: () => boolean = () => false): void {
    let idleWakes = 0;
    while (!isOver() && this.core.deadline <= at(untilMs)) {
      const before = this.nowMs;
      this.nowMs = Math.max(this.nowMs, Math.ceil(this.core.deadline) / 1000);
      this.wake();
      idleWakes = this.nowMs > before ? 0 : idleWakes + 1;
      if (idleWakes > 100) throw new Error(`at ${this.nowMs} ms it wants to be woken again and again`);
    }
    if (!isOver()) this.nowMs = untilMs;
  }

  wake(): void {
    this.core.wake(this.now, this.#out);
    this.#carryOut();
  }

  hear(from: string, message: GossipMessage): void {
    this.core.receive(addressOf(from), message, this.now, this.#out);
    this.#carryOut();
  }

  act(action: (core: Gossip, now: Now, out: Outbox<GossipProtocol>) => void): void {
    action(this.core, this.now, this.#out);
    this.#carryOut();
  }

  #carryOut(): void {
    const { sends, events } = this.#out;
    for (let place = 0; place < sends.count; place++) {
      const { to, channel, message } = sends.at(place);
      this.sent.push({ atMs: this.nowMs, to: to as Address, channel, message });
    }
    for (let place = 0; place < events.count; place++) this.events.push(events.at(place));
    sends.clear();
    events.clear();
  }
}
