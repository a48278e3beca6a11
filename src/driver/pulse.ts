/**
 * Watches the peers of hibernating groups. Two agents that have such groups in common exchange a pulse at short intervals,
 * which replaces the heartbeats of all those groups. If a peer is silent for longer than a group allows, the group is told.
 *
 * Silence is counted in the intervals between this agent's own pulses. While this agent is stopped or stalled it counts
 * nothing, so it does not mistake its own pause for the silence of others.
 *
 * For an idle agent, waking up is the main cost. So agents synchronise their pulses: an agent that receives one sends its
 * own if half of its interval has passed. After two intervals all agents send at the same moment.
 */
import { assert } from "../core/assert.ts";
import type { Hibernation } from "../core/boundary.ts";
import { never, type AgentId, type Micros } from "../core/ids.ts";

/** One peer, and the hibernating groups that rely on it. */
interface Watch<Group> {
  /** The groups, keyed by the longest silence that they allow. */
  readonly groups: Map<Micros, Set<Group>>;
  /** Groups that know of the current silence. */
  readonly informed: Set<Group>;
  /** Whether it was heard since the last pulse. */
  heard: boolean;
  silentFor: Micros;
}

export interface PulseEvents<Group> {
  /** Sends a pulse to the peer. */
  send(peer: AgentId): void;
  fellSilent(group: Group, peer: AgentId): void;
}

export class Pulse<Group> {
  /** When the next pulse is due; {@link never} while no group relies on a peer. */
  deadline: Micros = never;
  readonly #events: PulseEvents<Group>;
  readonly #watches = new Map<AgentId, Watch<Group>>();
  /** Number of hibernating groups per interval. There are as many intervals as different settings. */
  readonly #intervals = new Map<Micros, number>();
  #interval: Micros = never;
  /** The last pulse, or the time when the first group began to rely on a peer. */
  #beatAt = 0 as Micros;

  constructor(events: PulseEvents<Group>) {
    this.#events = events;
  }

  /** A group fell asleep (`after`), woke (`before`), or relies on other peers than before (both). */
  replace(group: Group, before: Hibernation | undefined, after: Hibernation | undefined, now: Micros): void {
    if (before !== undefined) this.#leave(group, before);
    if (after !== undefined) this.#enter(group, after);
    // Delete unused watches only after entering the new ones, to keep the silence counted so far.
    for (const peer of before?.present ?? [])
      if (this.#watches.get(peer)?.groups.size === 0) this.#watches.delete(peer);
    this.#interval = Math.min(never, ...this.#intervals.keys()) as Micros;
    if (this.deadline === never) this.#beatAt = now;
    if (this.#interval === never) this.deadline = never;
    else if (now + this.#interval < this.deadline) this.deadline = (now + this.#interval) as Micros;
  }

  /** Any message came from that agent. */
  heard(peer: AgentId): void {
    const watch = this.#watches.get(peer);
    if (watch === undefined) return;
    watch.heard = true;
    watch.informed.clear();
  }

  /** A pulse was received at `now`. True: we send ours at once, to synchronise. */
  synchronise(now: Micros): boolean {
    if (now - this.#beatAt < this.#interval / 2) return false;
    this.deadline = Math.min(this.deadline, now) as Micros;
    return true;
  }

  /** Whether nothing was heard from that agent for `silence`. */
  isSilent(peer: AgentId, silence: Micros): boolean {
    const watch = this.#watches.get(peer);
    return watch !== undefined && !watch.heard && watch.silentFor >= silence;
  }

  /** Sends the pulses that are due, perhaps late. */
  beat(now: Micros): void {
    // If this agent is late itself, it counts no silence: messages of the others may still wait to be read.
    const counts = now - this.deadline <= this.#interval ? Math.min(now - this.#beatAt, this.#interval) : 0;
    this.#beatAt = now;
    for (const [peer, watch] of this.#watches) {
      watch.silentFor = (watch.heard ? 0 : watch.silentFor + counts) as Micros;
      watch.heard = false;
      for (const [silence, groups] of watch.groups) {
        if (silence <= watch.silentFor) this.#inform(peer, watch, groups);
      }
      this.#events.send(peer);
    }
    this.deadline = (now + this.#interval) as Micros;
  }

  #inform(peer: AgentId, { informed }: Watch<Group>, groups: ReadonlySet<Group>): void {
    for (const group of groups) {
      if (informed.has(group)) continue;
      informed.add(group);
      this.#events.fellSilent(group, peer);
    }
  }

  #enter(group: Group, { present, pulseInterval, silence }: Hibernation): void {
    for (const peer of present) {
      const { groups } = this.#watchOf(peer);
      const alike = groups.get(silence);
      if (alike === undefined) groups.set(silence, new Set([group]));
      else alike.add(group);
    }
    if (present.length > 0) this.#intervals.set(pulseInterval, (this.#intervals.get(pulseInterval) ?? 0) + 1);
  }

  #leave(group: Group, { present, pulseInterval, silence }: Hibernation): void {
    for (const peer of present) {
      const { groups, informed } = this.#watchOf(peer);
      informed.delete(group);
      const alike = groups.get(silence);
      alike?.delete(group);
      if (alike?.size === 0) groups.delete(silence);
    }
    if (present.length === 0) return;
    const count = this.#intervals.get(pulseInterval);
    assert(count !== undefined, "a group that wakes was hibernating");
    if (count === 1) this.#intervals.delete(pulseInterval);
    else this.#intervals.set(pulseInterval, count - 1);
  }

  #watchOf(peer: AgentId): Watch<Group> {
    const known = this.#watches.get(peer);
    if (known !== undefined) return known;
    const watch = {
      groups: new Map<Micros, Set<Group>>(),
      informed: new Set<Group>(),
      heard: false,
      silentFor: 0 as Micros,
    };
    this.#watches.set(peer, watch);
    return watch;
  }
}
