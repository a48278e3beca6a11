/**
 * The failure detector (SWIM, section 3.1, with Lifeguard). It probes one member at a time, round robin. After the
 * probe timeout it asks other members for indirect probes, and pings the target over a stream, in case only datagrams
 * are lost.
 */
import { limits, never, type Address, type AgentId, type Micros, type Prng } from "../core/index.ts";
import { cardOf, isThere, type Incarnation, type MemberState } from "./claims.ts";
import type { LocalHealth } from "./health.ts";
import type { Membership } from "./membership.ts";
import type { MemberChange } from "./messages.ts";
import { RoundRobin } from "./round-robin.ts";
import { nextIntervalStart, type GossipTimings } from "./timings.ts";
import type { Sender } from "./sender.ts";

interface Probe {
  /** The incarnation that was probed. Suspecting it has no effect if the member has announced a newer one meanwhile. */
  readonly target: Incarnation;
  readonly address: Address;
  readonly sequence: number;
  /** When the indirect probes start; after that, equal to `endsAt`. */
  nextStepAt: Micros;
  endsAt: Micros;
  /** Helpers without a `nack`; at least 1 once they are asked. If they are silent, this agent may be cut off. */
  missingNacks: number;
}

/** A probe on behalf of another member. */
interface RelayedProbe {
  readonly requester: Address;
  readonly sequence: number;
  endsAt: Micros;
}

export interface ProbingOptions {
  readonly membership: Membership;
  readonly timings: GossipTimings;
  readonly health: LocalHealth;
  readonly random: Prng;
  readonly sender: Sender;
  readonly versions: () => number;
}

export class Probing {
  readonly #options: ProbingOptions;
  readonly #rounds = new RoundRobin();
  /** By the sequence of our ping. All have the same timeout, so they expire in this order. */
  readonly #relayed = new Map<number, RelayedProbe>();
  /** Probed before the next member in turn. */
  readonly #soon = new Set<AgentId>();
  #probe: Probe | undefined;
  #nextProbeAt: Micros;
  #sequence = 0;

  /** 80 % of the time that the prober has left, so that a `nack` reaches it in time (Lifeguard). */
  readonly #relayMicros: number;

  constructor(options: ProbingOptions, now: Micros) {
    this.#options = options;
    const { random, timings } = options;
    const { probeIntervalMs, probeTimeoutMs } = timings;
    this.#relayMicros = 800 * Math.min(probeTimeoutMs, probeIntervalMs - probeTimeoutMs);
    // A random start, so that agents which start together do not probe together.
    this.#nextProbeAt = (now + random.unit() * timings.probeIntervalMs * 1000) as Micros;
  }

  get deadline(): Micros {
    const isAlone = this.#options.membership.roster.thereCount === 0;
    const probeAt = this.#probe?.nextStepAt ?? (isAlone ? never : this.#nextProbeAt);
    const [relayed] = this.#relayed.values();
    return Math.min(probeAt, relayed?.endsAt ?? never) as Micros;
  }

  wake(now: Micros, changes: MemberChange[]): void {
    this.#sendNacks(now);
    const probe = this.#probe;
    if (probe !== undefined && now >= probe.endsAt) this.#fail(probe, now, changes);
    else if (probe !== undefined && now >= probe.nextStepAt) this.#probeIndirectly(probe);
    if (this.#probe === undefined && now >= this.#nextProbeAt) this.#begin(now);
  }

  /** The target has answered this agent or a helper. */
  acknowledged(sequence: number): void {
    const relayed = this.#relayed.get(sequence);
    if (relayed !== undefined) {
      this.#relayed.delete(sequence);
      const { sender } = this.#options;
      sender.send(relayed.requester, { kind: "ack", sequence: relayed.sequence, news: sender.news() });
    } else if (this.#probe?.sequence === sequence) {
      const { address, nextStepAt, endsAt } = this.#probe;
      this.#options.sender.noteAnswer(address, nextStepAt === endsAt ? "late" : "inTime");
      this.#probe = undefined;
      this.#options.health.change(-1);
    }
  }

  /** A helper could not reach the target either. */
  nacked(sequence: number): void {
    const probe = this.#probe;
    if (probe?.sequence === sequence && probe.missingNacks > 0) probe.missingNacks -= 1;
  }

  /** Probes a known member for another one. With other targets, a stranger could aim this agent anywhere (G11). */
  probeFor(requester: Address, sequence: number, target: AgentId, now: Micros): void {
    const known = this.#options.membership.roster.get(target);
    if (known === undefined || this.#relayed.size >= limits.probeErrandsMax) return;
    const own = this.#nextSequence();
    this.#relayed.set(own, { requester, sequence, endsAt: (now + this.#relayMicros) as Micros });
    this.#ping(target, cardOf(known).address, own);
  }

  /** The member may be gone: probe it next. */
  probeSoon(member: AgentId): void {
    const known = this.#options.membership.roster.get(member);
    if (known?.kind === "alive") this.#soon.add(member);
  }

  /** This agent was suspended. Extend all deadlines, since answers may be waiting. */
  postpone(duration: number): void {
    const probe = this.#probe;
    if (probe !== undefined) {
      probe.nextStepAt = (probe.nextStepAt + duration) as Micros;
      probe.endsAt = (probe.endsAt + duration) as Micros;
    }
    for (const relayed of this.#relayed.values()) relayed.endsAt = (relayed.endsAt + duration) as Micros;
  }

  #begin(now: Micros): void {
    const { timings, health } = this.#options;
    this.#nextProbeAt = nextIntervalStart(this.#nextProbeAt, timings.probeIntervalMs, now);
    const target = this.#nextTarget();
    if (target === undefined) return;
    const { address } = cardOf(target);
    const sequence = this.#nextSequence();
    this.#probe = {
      target,
      address,
      sequence,
      nextStepAt: (now + timings.probeTimeoutMs * 1000) as Micros,
      endsAt: (now + health.stretched(timings.probeIntervalMs * 1000)) as Micros,
      missingNacks: 0,
    };
    this.#ping(target.member, address, sequence);
  }

  #nextTarget(): MemberState | undefined {
    const { membership, random } = this.#options;
    const { roster } = membership;
    if (roster.thereCount === 0) return undefined;
    for (const member of this.#soon) {
      this.#soon.delete(member);
      const state = roster.get(member);
      if (state !== undefined && isThere(state)) return state;
    }
    for (let tries = 0; tries < roster.placeCount * 2; tries++) {
      const state = roster.at(this.#rounds.next(roster.placeCount, random));
      if (state !== undefined && isThere(state)) return state;
    }
    return undefined;
  }

  #probeIndirectly(probe: Probe): void {
    const { membership, timings, random, sender } = this.#options;
    const isHelper = (state: MemberState): boolean =>
      state.kind === "alive" && state.member !== probe.target.member;
    const helpers = membership.roster.pick(timings.indirectProbes, random, isHelper);
    for (const helper of helpers) {
      const { target, sequence } = probe;
      const request = { kind: "pingRequest", sequence, target: target.member } as const;
      sender.send(cardOf(helper).address, { ...request, news: sender.news() });
    }
    this.#ping(probe.target.member, probe.address, probe.sequence, "stream");
    probe.missingNacks = Math.max(1, helpers.length);
    probe.nextStepAt = probe.endsAt;
  }

  #fail(probe: Probe, now: Micros, changes: MemberChange[]): void {
    this.#probe = undefined;
    this.#options.health.change(probe.missingNacks);
    this.#options.membership.suspect(probe.target, now, changes);
  }

  #sendNacks(now: Micros): void {
    for (const [own, { requester, sequence, endsAt }] of this.#relayed) {
      if (endsAt > now) return;
      this.#relayed.delete(own);
      this.#options.sender.send(requester, { kind: "nack", sequence });
    }
  }

  /** A ping to a suspect carries the accusation, so that it can refute at once (Lifeguard, "buddy system"). */
  #ping(to: AgentId, address: Address, sequence: number, channel: "datagram" | "stream" = "datagram"): void {
    const { membership, sender, versions } = this.#options;
    const news = sender.news(membership.accusationOf(to));
    const isOverStream = channel === "stream";
    sender.send(address, { kind: "ping", sequence, to, versions: versions(), isOverStream, news }, channel);
  }

  #nextSequence(): number {
    this.#sequence = (this.#sequence + 1) % 0x1_0000_0000;
    return this.#sequence;
  }
}
