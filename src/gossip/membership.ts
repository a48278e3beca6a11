/** What one agent knows of its peers, and how claims change that. `probing.ts` decides whom to probe. */
import { equalBytes, limits, never, type Address, type AgentId, type Micros } from "../core/index.ts";
import {
  cardOf,
  compareIncarnations,
  nextGeneration,
  nextIncarnation,
  isThere,
  outranks,
  type Accusation,
  type Card,
  type Claim,
  type Incarnation,
  type MemberState,
} from "./claims.ts";
import type { LocalHealth } from "./health.ts";
import type { AgedDoubt, Exchange, MemberChange } from "./messages.ts";
import { MemberTable } from "./member-table.ts";
import type { Sender } from "./sender.ts";
import { Suspicion, suspicionBounds } from "./suspicion.ts";
import type { Names } from "./names.ts";
import type { GossipTimings } from "./timings.ts";

/** Kept for each member that is not alive. */
interface DoubtTimes {
  readonly since: Micros;
  /** Only for a suspect. */
  readonly suspicion: Suspicion | undefined;
}

export interface MembershipOptions {
  readonly card: Card;
  readonly timings: GossipTimings;
  readonly health: LocalHealth;
  readonly sender: Sender;
  readonly names?: Names | undefined;
}

/**
 * `news`: the claim changed what is known.
 * `stale`: an alive claim that is outranked by what is known.
 * `denied`: an accusation against this agent that it has refuted before.
 */
export type HearResult = "news" | "known" | "stale" | "denied";

/** Up to this many newer claims under our name may come from an earlier life. Further ones come from another agent. */
const nameConflictsMax = 2;
const conflictPauseMs = 10_000;

export class Membership {
  readonly roster: MemberTable;
  readonly #options: MembershipOptions;
  readonly #doubted = new Map<AgentId, DoubtTimes>();
  /** Tombstones: the last incarnation of each forgotten member. Only a newer one brings it back (G5). */
  readonly #tombstones = new Map<AgentId, Incarnation>();
  /** This agent's own claim to be alive. */
  card: Card;
  isLeaving: boolean = false;
  /** When {@link sweep} is due. */
  deadline: Micros = never;
  #nameConflicts = 0;
  #nameConflictAt = 0 as Micros;
  #nextConflictReportAt = 0 as Micros;
  /** When a peer first placed the current life of this agent at another address. */
  #otherAddressSince: Micros | undefined;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.card = options.card;
    this.roster = new MemberTable(options.names);
  }

  /** Members that are alive or suspect, this agent included. */
  get thereCount(): number {
    return this.roster.thereCount + 1;
  }

  /** For monitoring. */
  get suspectCount(): number {
    let count = 0;
    for (const { suspicion } of this.#doubted.values()) if (suspicion !== undefined) count += 1;
    return count;
  }

  /** Applies a claim, from whatever source. */
  hear(claim: Claim, now: Micros, changes: MemberChange[]): HearResult {
    if (claim.member === this.card.member) return this.#hearAboutSelf(claim, now);
    const known = this.roster.get(claim.member);
    if (known === undefined) return this.#hearAboutUnknown(claim, changes);
    if (!outranks(claim, known)) {
      if (claim.kind === "suspect" && known.kind === "suspect") return this.#confirm(claim, known);
      if (claim.kind !== "alive" || known.kind === "alive") return "known";
      // The accusation overtook the member's card, which may hold a new address.
      if (compareIncarnations(claim, known.card) > 0) this.roster.set({ ...known, card: claim });
      if (isThere(known) && claim.generation > known.card.generation)
        changes.push({ change: "restarted", card: claim });
      return "stale";
    }
    if (claim.kind === "suspect" && !isThere(known)) changes.push({ change: "joined", card: cardOf(known) });
    if (claim.kind === "alive") this.#markAlive(claim, known, changes);
    else this.#markAccused(claim, cardOf(known), now, now, changes);
    this.#tell(claim);
    return "news";
  }

  /** Our own probe of the member has failed. */
  suspect(incarnation: Incarnation, now: Micros, changes: MemberChange[]): void {
    this.hear(this.#accusation("suspect", incarnation), now, changes);
  }

  /** Applies a peer's state. Returns members that are alive there and forgotten here: tell them, so they can refute. */
  merge({ from, cards, doubts }: Exchange, now: Micros, changes: MemberChange[]): readonly Card[] {
    this.hear(from, now, changes);
    const forgotten: Card[] = [];
    for (const card of cards) {
      // A shortcut: most cards are known, and agents of one process share the object.
      const known = this.roster.get(card.member);
      if (known === card) continue;
      if (known?.kind === "alive") this.#compareCards(card, known);
      if (this.hear(card, now, changes) === "stale" && this.#tombstones.has(card.member))
        forgotten.push(card);
    }
    for (const doubt of doubts) this.#mergeDoubt(doubt, now, changes);
    return forgotten;
  }

  /** All that this agent knows, for a peer to {@link merge}. */
  share(now: Micros): Pick<Exchange, "cards" | "doubts"> {
    const cards: Card[] = [];
    const doubts: AgedDoubt[] = [];
    for (let place = 0; place < this.roster.placeCount; place++) {
      const state = this.roster.at(place);
      if (state === undefined) continue;
      if (state.kind === "alive") cards.push(state);
      else doubts.push({ doubt: state, ageMs: this.ageMs(state.member, now) });
    }
    return { cards, doubts };
  }

  /** For how long the member has not been alive; 0 if it is. */
  ageMs(member: AgentId, now: Micros): number {
    const since = this.#doubted.get(member)?.since;
    return since === undefined ? 0 : Math.max(0, Math.round((now - since) / 1000));
  }

  /** The claim that a member has to refute when it says that it is alive here. Undefined if there is none. */
  accusationOf(member: AgentId): Accusation | undefined {
    const known = this.roster.get(member);
    if (known?.kind === "alive") return undefined;
    if (known !== undefined) {
      // Keep the original accuser: repeating its claim must not count as a confirmation by this agent.
      const { kind, generation, incarnation, by } = known;
      return { kind, member, generation, incarnation, by };
    }
    const tombstone = this.#tombstones.get(member);
    return tombstone && this.#accusation("dead", tombstone);
  }

  /** A member that we take for suspect or dead must hear so to refute it (G3). The rumours about it may have ended. */
  sendAccusation(to: Address, member: AgentId): void {
    const accusation = this.accusationOf(member);
    if (accusation !== undefined) this.#options.sender.send(to, { kind: "news", news: [accusation] });
  }

  /** Declares suspects dead whose time is up, and forgets members that have been gone for `forgetMs`. */
  sweep(now: Micros, changes: MemberChange[]): void {
    const forgetMicros = this.#options.timings.forgetMs * 1000;
    let next = Number.POSITIVE_INFINITY;
    for (const [member, { since, suspicion }] of this.#doubted) {
      const due = suspicion?.deadline ?? since + forgetMicros;
      if (due > now) next = Math.min(next, due, this.#remind(member, suspicion, now));
      else if (suspicion === undefined) this.#forget(member, changes);
      else this.#declareDead(member, now, changes);
    }
    this.deadline = next as Micros;
    // Members just declared dead have to be forgotten later.
    if (this.#doubted.size > 0) this.#sweepBy((now + forgetMicros) as Micros);
  }

  /** This agent was suspended for `duration`: suspects get that time back, since their refutations could not arrive. */
  postpone(duration: number): void {
    for (const { suspicion } of this.#doubted.values()) suspicion?.postpone(duration);
  }

  describe(metadata: Uint8Array): void {
    if (this.isLeaving) return;
    this.#raiseIncarnation({ ...this.card, metadata }, this.card);
  }

  /** An earlier life had the same generation: both began from one copy of a disk, and their clocks were behind (G13). */
  raiseGeneration(): void {
    const next = nextGeneration(this.card);
    if (this.isLeaving || next === undefined) return;
    this.card = { ...this.card, ...next };
    this.#tell(this.card);
  }

  /** Final for this life: the agent can't come back without a restart. */
  leave(): void {
    if (this.isLeaving) return;
    this.isLeaving = true;
    this.#tell(this.farewell());
  }

  /** The claim that this agent has left. */
  farewell(): Accusation {
    return this.#accusation("left", this.card);
  }

  #hearAboutSelf(claim: Claim, now: Micros): HearResult {
    const order = compareIncarnations(claim, this.card);
    if (this.isLeaving) return "known";
    if (order < 0) {
      if (claim.kind !== "alive") return "denied";
      this.#checkOldAddress(claim, now);
      return "known";
    }
    if (claim.kind === "alive") {
      const isHere = claim.address === this.card.address;
      if (order === 0 && saysSame(claim, this.card)) return "known";
      if (!isHere && this.#pausesRefuting(now)) return "known";
      // This life never made that claim: an earlier life did, or another agent uses the name.
      if (!isHere || order > 0) this.#noteNameConflict(claim.address, now);
    } else {
      // Peers did not hear this agent, so it may be slow itself (Lifeguard).
      this.#options.health.change(1);
    }
    this.#raiseIncarnation(this.card, claim);
    return "news";
  }

  /** Peers that run Go's memberlist keep the first address of a name. If they go on reporting another than ours, our name is taken. */
  #checkOldAddress({ generation, address }: Card, now: Micros): void {
    if (generation !== this.card.generation || address === this.card.address) return;
    this.#otherAddressSince ??= now;
    if (now - this.#otherAddressSince > conflictPauseMs * 1000) this.#reportNameConflict(address, now);
  }

  /** Raises the incarnation above that of `outranked`, so that peers accept the card (G3). */
  #raiseIncarnation(card: Card, outranked: Incarnation): void {
    // An earlier life had a faster clock. Go beyond its generation, or the values that ended with it would be back (G13).
    const isOtherLife = outranked.generation > card.generation;
    const next = isOtherLife
      ? nextGeneration(outranked)
      : nextIncarnation(compareIncarnations(outranked, card) > 0 ? outranked : card);
    if (next === undefined) return;
    this.card = { ...card, ...next };
    this.#tell(this.card);
  }

  /** Two agents of one name would refute each other forever. After a few times we pause. */
  #pausesRefuting(now: Micros): boolean {
    return this.#nameConflicts >= nameConflictsMax && now - this.#nameConflictAt < conflictPauseMs * 1000;
  }

  /** The first conflicts may come from an earlier life. After those, report that another agent is running. */
  #noteNameConflict(address: Address, now: Micros): void {
    this.#nameConflicts += 1;
    this.#nameConflictAt = now;
    const harmlessMax = address === this.card.address ? nameConflictsMax : 1;
    if (this.#nameConflicts > harmlessMax) this.#reportNameConflict(address, now);
  }

  #reportNameConflict(address: Address, now: Micros): void {
    if (now < this.#nextConflictReportAt) return;
    this.#nextConflictReportAt = (now + conflictPauseMs * 1000) as Micros;
    this.#options.sender.out.events.push({ kind: "nameTaken", address });
  }

  /** Whether the claim is no newer than what we knew when we forgot its member. */
  #isForgotten(claim: Claim): boolean {
    const tombstone = this.#tombstones.get(claim.member);
    return tombstone !== undefined && compareIncarnations(claim, tombstone) <= 0;
  }

  #hearAboutUnknown(claim: Claim, changes: MemberChange[]): HearResult {
    if (claim.kind !== "alive") return "known";
    if (this.#isForgotten(claim)) return "stale";
    if (this.roster.count >= limits.fleetMembersMax) return "known";
    this.#tombstones.delete(claim.member);
    this.roster.set(claim);
    changes.push({ change: "joined", card: claim });
    this.#tell(claim);
    return "news";
  }

  #markAlive(card: Card, known: MemberState, changes: MemberChange[]): void {
    const before = cardOf(known);
    this.roster.set(card);
    this.#doubted.delete(card.member);
    // Only this message reaches the old address, where another agent of the same name may listen: it must learn of the conflict.
    if (card.address !== before.address && card.generation === before.generation)
      this.#sendCard(before.address, card);
    if (known.kind === "dead" || known.kind === "left") changes.push({ change: "joined", card });
    // The very next generation suggests a refutation by another agent of that name: a restart skips ahead, unless its clock is behind.
    else if (card.generation === before.generation + 1 && card.address !== before.address)
      changes.push({ change: "restarted", card, rival: before.address });
    else if (card.generation > before.generation) changes.push({ change: "restarted", card });
    else if (known.kind === "suspect") changes.push({ change: "cleared", card });
    else if (!saysSame(card, before)) changes.push({ change: "updated", card });
  }

  #markAccused(claim: Accusation, card: Card, since: Micros, now: Micros, changes: MemberChange[]): void {
    const { timings } = this.#options;
    const bounds = suspicionBounds(timings, this.thereCount);
    const suspicion = claim.kind === "suspect" ? new Suspicion(claim.by, bounds, now) : undefined;
    const { kind, member, generation, incarnation, by } = claim;
    if (this.roster.get(member)?.kind !== kind) changes.push({ change: changeNames[kind], card });
    this.roster.set({ kind, member, generation, incarnation, by, card });
    this.#doubted.set(member, { since, suspicion });
    const due = suspicion?.deadline ?? since + timings.forgetMs * 1000;
    this.#sweepBy(Math.min(due, suspicion?.reminderAt ?? never) as Micros);
  }

  /**
   * Two lives of a member may have made different cards with one incarnation. Only the member can outrank both, so we tell it.
   * We don't do this for rumours: if another agent has that address by now, it would pass the card on in a circle.
   */
  #compareCards(card: Card, known: Card): void {
    if (compareIncarnations(card, known) === 0 && !saysSame(card, known)) this.#sendCard(known.address, card);
  }

  /** We send a copy, so that the check of G10 does not count it as a retransmission. */
  #sendCard(to: Address, card: Card): void {
    this.#options.sender.send(to, { kind: "news", news: [{ ...card }] });
  }

  /** A further accuser shortens the suspicion timeout, so the claim is worth passing on. */
  #confirm(claim: Accusation, known: MemberState): HearResult {
    const suspicion = this.#doubted.get(claim.member)?.suspicion;
    if (suspicion === undefined || compareIncarnations(claim, known) < 0) return "known";
    if (!suspicion.confirm(claim.by)) return "known";
    this.#sweepBy(suspicion.deadline);
    this.#tell(claim);
    return "news";
  }

  /** A member that is dead in a peer's state becomes a suspect here: it must have time to refute (G4). */
  #mergeDoubt({ doubt, ageMs }: AgedDoubt, now: Micros, changes: MemberChange[]): void {
    const { member, card } = doubt;
    const known = this.roster.get(member);
    const isThereHere = member === this.card.member || (known !== undefined && isThere(known));
    if (!isThereHere && doubt.kind !== "suspect") {
      this.#mergeGone(doubt, ageMs, now, changes);
      return;
    }
    this.hear(card, now, changes);
    // Keep the original accuser: agents that pass its claim on do not confirm it.
    const claim = doubt.kind === "left" ? doubt : { ...doubt, kind: "suspect" as const };
    this.hear(claim, now, changes);
  }

  /** Unknown or already gone here. The peer's age makes all agents forget the member at the same time. */
  #mergeGone(claim: AgedDoubt["doubt"], ageMs: number, now: Micros, changes: MemberChange[]): void {
    const known = this.roster.get(claim.member);
    const isNews =
      known === undefined
        ? !this.#isForgotten(claim) && this.roster.count < limits.fleetMembersMax
        : outranks(claim, known);
    if (!isNews || ageMs >= this.#options.timings.forgetMs) return;
    this.#tombstones.delete(claim.member);
    this.#markAccused(claim, claim.card, (now - ageMs * 1000) as Micros, now, changes);
  }

  /** Returns when the next reminder is due. */
  #remind(member: AgentId, suspicion: Suspicion | undefined, now: Micros): Micros {
    if (suspicion === undefined) return never;
    if (suspicion.reminderAt <= now) {
      suspicion.reminded();
      const known = this.roster.get(member);
      if (known !== undefined) this.sendAccusation(cardOf(known).address, member);
    }
    return suspicion.reminderAt;
  }

  #declareDead(member: AgentId, now: Micros, changes: MemberChange[]): void {
    const known = this.roster.get(member);
    if (known !== undefined) this.hear(this.#accusation("dead", known), now, changes);
  }

  #forget(member: AgentId, changes: MemberChange[]): void {
    const known = this.roster.get(member);
    this.#doubted.delete(member);
    if (known === undefined) return;
    this.roster.forget(member);
    const { generation, incarnation } = known;
    this.#tombstones.set(member, { member, generation, incarnation });
    for (const oldest of this.#tombstones.keys()) {
      if (this.#tombstones.size <= limits.buriedMembersMax) break;
      this.#tombstones.delete(oldest);
    }
    changes.push({ change: "forgotten", card: cardOf(known) });
  }

  #accusation(kind: Accusation["kind"], { member, generation, incarnation }: Incarnation): Accusation {
    return { kind, member, generation, incarnation, by: this.card.member };
  }

  /** Passes on a claim that changed what is known here. */
  #tell(claim: Claim): void {
    this.#options.sender.addClaim(claim, this.roster.count);
  }

  #sweepBy(instant: Micros): void {
    if (instant < this.deadline) this.deadline = instant;
  }
}

function saysSame(one: Card, other: Card): boolean {
  return one.address === other.address && equalBytes(one.metadata, other.metadata);
}

const changeNames = { suspect: "suspected", dead: "failed", left: "left" } as const;
