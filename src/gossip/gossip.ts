/** The gossip core of one agent: SWIM membership with Lifeguard, and shared values. SPEC.md has the rules. */
import {
  assert,
  limits,
  microsFromMs,
  never,
  unreachable,
  type Address,
  type AgentId,
  type Core,
  type Json,
  type Micros,
  type Now,
  type Outbox,
  type Prng,
} from "../core/index.ts";
import { pushAll } from "../core/push-all.ts";
import { cardOf, isThere, type Card, type Claim, type MemberState } from "./claims.ts";
import { deltaBytes, rumourBytes } from "./codec.ts";
import { AntiEntropy } from "./anti-entropy.ts";
import { LocalHealth } from "./health.ts";
import { guarded, stockKinds, type Kind } from "./kinds.ts";
import type { Ledger, Version } from "./ledger.ts";
import { Membership } from "./membership.ts";
import type { GossipMessage, GossipProtocol, MemberChange, Note, Rumour } from "./messages.ts";
import { PushPull } from "./push-pull.ts";
import type { Names } from "./names.ts";
import { Probing } from "./probing.ts";
import { Receipts, type SeenBy } from "./receipts.ts";
import { nextIntervalStart, sendsMax, type GossipTimings } from "./timings.ts";
import { Values, type Presence, type WriteError } from "./values.ts";
import { Sender } from "./sender.ts";

export interface GossipOptions {
  readonly self: AgentId;
  /** Where peers reach this agent. */
  readonly address: Address;
  /** Higher than in every earlier life of this agent. */
  readonly generation: number;
  readonly metadata?: Uint8Array | undefined;
  readonly timings: GossipTimings;
  readonly random: Prng;
  /** Addresses of some agents of the fleet. One that answers is enough. */
  readonly seeds?: readonly Address[] | undefined;
  /** Members known from before. They are taken as alive, and no `joined` event is emitted. */
  readonly known?: readonly Card[] | undefined;
  /** Further kinds of shared values, beside the built-in ones. */
  readonly kinds?: readonly Kind[] | undefined;
  /** The member behind a connection, for a `from` that names a connection and not a member's address. */
  readonly speakerOf?: ((from: Address) => AgentId | undefined) | undefined;
  /** One table for all agents of a process, to save memory where there are thousands. */
  readonly names?: Names | undefined;
  /** Encoded length of a rumour. Default: that of our own wire format. */
  readonly bytesOf?: ((rumour: Rumour) => number) | undefined;
}

/** An agent woken later than this was suspended. It extends its timeouts, since it could not hear any answers. */
const lateMicrosMax = 100_000;
/**
 * After a longer suspension, peers have closed their streams, and may take this agent for dead. An exchange tells it so. We wait a
 * moment with that, because a message on a stream that we have not yet seen closed is lost.
 */
const linkSilenceMicrosMax = microsFromMs(limits.linkSilenceMsMax);
/** Members that are asked for a receipt at a time. */
const receiptsAskedMax = 16;
/** An agent that leaves gives its ledger to so many peers, since some may leave before they have passed it on. */
const heirsMax = 8;

export class Gossip implements Core<GossipProtocol> {
  readonly membership: Membership;
  readonly values: Values;
  readonly health: LocalHealth = new LocalHealth();
  readonly #options: GossipOptions;
  readonly #sender: Sender;
  readonly #probing: Probing;
  readonly #antiEntropy: AntiEntropy;
  readonly #receipts = new Receipts();
  readonly #pushPull: PushPull;
  /** Rumours leave only at these instants, so the message rate does not grow with the number of rumours. */
  #gossipAt: Micros;
  /** When a ping last showed that a peer has the same versions. */
  #inSyncAt: Micros;
  /** When the queue of rumours was last empty. */
  #queueEmptyAt: Micros;
  #lastInputAt: Micros;
  /** Member changes and changed keys of the current input, reported when it ends. */
  #changes: MemberChange[] = [];
  #keys: string[] = [];
  /** When the next shared value ends by the clock. */
  #endAt: Micros = never;
  /** Since this agent began to leave, these peers have confirmed its ledger up to that sequence. */
  readonly #handedOver = new Map<AgentId, number>();
  /** This agent started without members, and not all seeds have answered. The first seed to answer may be as new as this agent. */
  #isNew: boolean;

  constructor(options: GossipOptions, now: Micros) {
    this.#options = options;
    const { self, address, generation, timings, random, names } = options;
    const metadata = options.metadata ?? new Uint8Array(0);
    assert(metadata.length <= limits.metadataBytesMax, "a member's metadata is within its limit");
    const { retransmitFactor } = timings;
    const sender = new Sender({
      bytesOf: options.bytesOf ?? rumourBytes,
      sendsMax: () => sendsMax(retransmitFactor, this.membership.thereCount),
    });
    this.#sender = sender;
    this.membership = new Membership({
      card: { kind: "alive", member: self, generation, incarnation: 0, address, metadata },
      timings,
      health: this.health,
      names,
      sender,
    });
    for (const card of options.known ?? []) if (card.member !== self) this.membership.roster.set(card);
    this.#isNew = this.membership.roster.count === 0;
    this.values = new Values({
      self,
      random,
      kinds: [...stockKinds, ...(options.kinds ?? []).map(guarded)],
      presenceOf: (writer) => this.#presenceOf(writer),
      generationOf: (writer) => this.#generationOf(writer),
      forgetMs: timings.forgetMs,
      tell: (ledger, from) => this.#spreadWrites(ledger, from),
      clockIsAhead: (member) => sender.out.events.push({ kind: "clockAhead", member }),
    });
    this.#antiEntropy = new AntiEntropy(this.values, sender, random);
    const { membership, health } = this;
    const versions = (): number => this.values.ledgers.tree.hash;
    this.#probing = new Probing({ membership, timings, health, random, sender, versions }, now);
    this.#gossipAt = (now + random.unit() * timings.gossipIntervalMs * 1000) as Micros;
    this.#pushPull = new PushPull({ membership, timings, random, sender, seeds: options.seeds ?? [] }, now);
    this.#lastInputAt = now;
    this.#inSyncAt = now;
    this.#queueEmptyAt = now;
  }

  get deadline(): Micros {
    return Math.min(
      this.#probing.deadline,
      this.membership.deadline,
      this.#hasNews ? this.#gossipAt : never,
      this.#pushPull.deadline,
      this.#endAt,
    ) as Micros;
  }

  /** Enough peers have heard that this agent leaves, and have all its writes. */
  get hasLeft(): boolean {
    const { isLeaving, card, roster } = this.membership;
    if (this.#isHandingOver) return false;
    return isLeaving && (roster.thereCount === 0 || !this.#sender.hasClaimAbout(card.member));
  }

  /** A seed may be about to answer, so the members that this agent knows may be far from all. */
  isJoining(now: Micros): boolean {
    return this.#pushPull.isJoining(now);
  }

  /** It has written something, and knows nobody to give it to until a seed answers. */
  get awaitsSeeds(): boolean {
    const isAlone = this.membership.roster.thereCount === 0;
    return this.values.own !== undefined && isAlone && this.#pushPull.isJoining(this.#lastInputAt);
  }

  wake(now: Now, out: Outbox<GossipProtocol>): void {
    this.#begin(now, out);
    const { monotonic } = now;
    this.#probing.wake(monotonic, this.#changes);
    if (monotonic >= this.membership.deadline) this.membership.sweep(monotonic, this.#changes);
    if (monotonic >= this.#gossipAt) this.#gossip(monotonic);
    if (this.#pushPull.wake(monotonic))
      this.values.tidy(now, (member) => this.membership.ageMs(member, monotonic));
    this.#emitEvents(now, out);
  }

  receive(from: AgentId | Address, message: GossipMessage, now: Now, out: Outbox<GossipProtocol>): void {
    this.#begin(now, out);
    const { generation } = this.membership.card;
    this.#handle(from as Address, message, now);
    this.#settleGeneration(generation, this.#keys, now);
    this.#emitEvents(now, out);
  }

  /** When a link breaks, probe the peer at once. When one comes up, exchange states with a peer that is dead here. */
  linkChanged(peer: AgentId, up: boolean, now?: Now, out?: Outbox<GossipProtocol>): void {
    if (!up) this.#probing.probeSoon(peer);
    if (!up || now === undefined || out === undefined) return;
    this.#begin(now, out);
    this.#pushPull.exchangeIfDead(peer, now.monotonic);
  }

  /** Asks the seeds for their members. */
  join(seeds: readonly Address[], now: Now, out: Outbox<GossipProtocol>): void {
    this.#begin(now, out);
    this.#pushPull.join(seeds, now.monotonic);
  }

  /** Tells many peers at once, since there may be no time for more. Keep waking the core until {@link hasLeft}. */
  leave(now: Now, out: Outbox<GossipProtocol>): void {
    this.#begin(now, out);
    // Copy the deletions of members that left before us: they are forgotten first, and our old values would return.
    this.values.tidy(now);
    this.membership.leave();
    const times = sendsMax(this.#options.timings.retransmitFactor, this.membership.thereCount);
    for (let time = 0; time < times && !this.hasLeft; time++) this.#gossipToSome(now.monotonic);
    this.#handOver();
  }

  /** Replaces this agent's metadata. */
  describe(metadata: Uint8Array, now: Now, out: Outbox<GossipProtocol>): void {
    this.#begin(now, out);
    assert(metadata.length <= limits.metadataBytesMax, "a member's metadata is within its limit");
    this.membership.describe(metadata);
  }

  /** Spreads a note. Each agent that receives it decides whether to pass it on. */
  note(note: Note, now: Now, out: Outbox<GossipProtocol>): void {
    this.#begin(now, out);
    this.#sender.addNote(note);
  }

  /** Writes this agent's state of a key. Returns the entry's sequence in its ledger. */
  write(key: string, state: Json, now: Now, out: Outbox<GossipProtocol>): number | WriteError {
    this.#begin(now, out);
    const sequence = this.values.write(key, state, now);
    if (typeof sequence === "number") this.#keys.push(key);
    this.#emitEvents(now, out);
    return sequence;
  }

  /** Emits a `seen` event once a majority, or all members, have this agent's ledger up to `sequence`. */
  awaitReceipts(sequence: number, by: SeenBy, now: Now, out: Outbox<GossipProtocol>): void {
    this.#begin(now, out);
    const { own } = this.values;
    assert(own !== undefined && sequence <= own.through, "receipts are for existing entries");
    own.wantReceipts();
    this.#spreadWrites(own, sequence - 1);
    this.#receipts.want(sequence, by);
    this.#settleReceipts();
  }

  /** The caller no longer waits for these receipts. */
  stopAwaiting(sequence: number, by: SeenBy): void {
    this.#receipts.unwant(sequence, by);
  }

  /** For monitoring: queued rumours, how long there have been any, and when a peer last had the same versions. */
  convergence(now: Micros): { rumours: number; rumourAgeMs: number; convergenceLagMs: number } {
    const rumours = this.#sender.rumourCount;
    return {
      rumours,
      rumourAgeMs: rumours === 0 ? 0 : Math.round((now - this.#queueEmptyAt) / 1000),
      convergenceLagMs:
        this.membership.roster.thereCount === 0 ? 0 : Math.round((now - this.#inSyncAt) / 1000),
    };
  }

  checkInvariants(): void {
    const { card, roster } = this.membership;
    assert(roster.get(card.member) === undefined, "an agent is not on its own roster");
    assert(this.health.score <= limits.healthScoreMax, "the health score is within its bounds");
  }

  // ── receiving ──

  #handle(from: Address, message: GossipMessage, now: Now): void {
    const { monotonic } = now;
    if ("news" in message) this.#handleNews(from, message.news, now);
    switch (message.kind) {
      case "ping":
        if (message.to !== this.#options.self) return;
        this.#sender.send(
          from,
          { kind: "ack", sequence: message.sequence, news: this.#sender.news() },
          message.isOverStream ? "stream" : "datagram",
        );
        this.#pushPull.exchangeIfNew(from, monotonic);
        if (message.versions === this.values.ledgers.tree.hash) this.#inSyncAt = monotonic;
        else this.#antiEntropy.begin(from);
        return;
      case "ack":
        this.#probing.acknowledged(message.sequence);
        return;
      case "nack":
        this.#probing.nacked(message.sequence);
        return;
      case "pingRequest":
        this.#probing.probeFor(from, message.sequence, message.target, monotonic);
        return;
      case "news":
        return;
      case "exchange":
        this.#pushPull.answer(from, message.wantsAnswer, monotonic);
        for (const { address, member } of this.membership.merge(message, monotonic, this.#changes)) {
          this.membership.sendAccusation(address, member);
        }
        // The sender may be forgotten here: then the answer above did not mention it, so it has to be told.
        this.membership.sendAccusation(from, message.from.member);
        // Don't wait for a ping: in a rolling restart, the peers that have the values leave next (G16).
        if (this.#isNew) this.#antiEntropy.begin(from);
        this.#isNew &&= this.#pushPull.isJoining(monotonic);
        return;
      case "compare":
        this.#antiEntropy.compare(from, message);
        return;
      case "versions":
        this.#antiEntropy.versions(from, message);
        return;
      case "deltas":
        pushAll(
          this.#keys,
          message.deltas.flatMap((delta) => keysIn(this.values.take(delta, now))),
        );
        if (message.wantsReceipt) for (const delta of message.deltas) this.#sendReceipt(delta);
        return;
      case "receipt":
        if (message.generation !== this.values.own?.generation) return;
        if (this.membership.isLeaving) this.#noteHandedOver(message.from, message.through);
        this.#receipts.note(message.from, message.through);
        this.#settleReceipts();
        return;
      default:
        unreachable(message);
    }
  }

  #handleNews(from: Address, news: readonly Rumour[], now: Now): void {
    for (const rumour of news) {
      switch (rumour.kind) {
        case "delta":
          pushAll(this.#keys, keysIn(this.values.take(rumour, now)));
          break;
        case "note":
          this.#sender.out.events.push({ kind: "note", note: rumour });
          break;
        case "alive":
        case "suspect":
        case "dead":
        case "left":
          this.#handleClaim(from, rumour, now.monotonic);
          break;
        default:
          unreachable(rumour);
      }
    }
  }

  #handleClaim(from: Address, claim: Claim, now: Micros): void {
    const result = this.membership.hear(claim, now, this.#changes);
    if (result === "news" && claim.member === this.#options.self) {
      // Send the refutation to the accuser directly: it may be no member that we know.
      this.#sender.send(from, { kind: "news", news: this.#sender.news() });
    } else if (result === "denied") {
      // The accuser has missed our refutation. We send a copy, so that the check of G10 does not count it as a retransmission.
      this.#sender.send(from, { kind: "news", news: [{ ...this.membership.card }] });
    } else if (result === "stale" && claim.kind === "alive" && this.#isFromMember(claim, from)) {
      this.membership.sendAccusation(from, claim.member);
    }
  }

  /**
   * Raises our generation if an earlier life had the same one, so that its `endsWithAgent` values end. After any rise, writes our own such
   * values again with the new generation (G13).
   */
  #settleGeneration(before: number, keys: readonly string[], now: Now): void {
    if (keys.some((key) => this.values.outlastsItsLife(key))) this.membership.raiseGeneration();
    const { generation } = this.membership.card;
    if (generation === before) return;
    pushAll(this.#keys, this.values.renew(now));
    // Another earlier life may have had the new generation, and its values may be here already.
    this.#settleGeneration(generation, [...this.values.keys()], now);
  }

  /** Whether the card came from the member that it describes. */
  #isFromMember({ member, address }: Card, from: Address): boolean {
    return address === from || this.#options.speakerOf?.(from) === member;
  }

  // ── sending ──

  get #hasNews(): boolean {
    return this.#sender.rumourCount > 0 || this.#receipts.isWaiting || this.#isHandingOver;
  }

  get #isHandingOver(): boolean {
    const { isLeaving, roster } = this.membership;
    if (!isLeaving || this.values.own === undefined) return false;
    const heirs = [...this.#handedOver.keys()].filter((member) => this.#isHeir(member));
    return heirs.length < Math.min(heirsMax, roster.thereCount);
  }

  #isHeir(member: AgentId): boolean {
    return this.#presenceOf(member) === "there" && this.#handedOver.get(member) === this.values.own?.through;
  }

  #noteHandedOver(member: AgentId, through: number): void {
    if (through <= (this.#handedOver.get(member) ?? 0)) return;
    this.#handedOver.set(member, through);
    // Go on even if that peer has left meanwhile: the next round of gossip may be too late.
    if (through === this.values.own?.through) this.#handOver();
  }

  /** Rumours carry only the last few writes, and an agent that leaves has no time for anti-entropy. */
  #handOver(): void {
    const { own } = this.values;
    if (own === undefined || !this.#isHandingOver) return;
    const { roster, card } = this.membership;
    const lacks = (state: MemberState): boolean => isThere(state) && !this.#isHeir(state.member);
    for (const state of roster.pick(1, this.#options.random, lacks)) {
      const { address } = cardOf(state);
      // The peer drops the ledger of a writer that it has not heard of.
      this.#sender.send(address, { kind: "news", news: [{ ...card }, this.membership.farewell()] });
      this.#antiEntropy.give(address, [own.since(0)], "forReceipt");
    }
  }

  /** Also sends a receipt if the writer wants one. */
  #spreadWrites(ledger: Ledger, from: number): void {
    this.#sender.addWrites(ledger, from);
    if (ledger.receiptAt > from) this.#sendReceipt(ledger);
  }

  #gossip(now: Micros): void {
    const { gossipIntervalMs, probeIntervalMs } = this.#options.timings;
    this.#gossipAt = nextIntervalStart(this.#gossipAt, gossipIntervalMs, now);
    if (this.#receipts.isWaiting) this.#askForReceipts();
    this.#handOver();
    if (!this.#hasNews || this.#gossipToSome(now) || this.#receipts.isWaiting) return;
    // No peer is alive: try again at the slower pace of probes.
    this.#gossipAt = nextIntervalStart(this.#gossipAt, probeIntervalMs, now);
  }

  /** False if there is no peer to tell. */
  #gossipToSome(now: Micros): boolean {
    const { timings, random } = this.#options;
    const { gossipFanout, gossipToDeadMs } = timings;
    const { roster } = this.membership;
    const wantsNews = (state: MemberState): boolean =>
      isThere(state) || (state.kind === "dead" && this.membership.ageMs(state.member, now) < gossipToDeadMs);
    const listeners = roster.pick(gossipFanout, random, wantsNews);
    for (const state of listeners) {
      const news = this.#sender.news();
      if (news.length > 0) this.#sender.send(cardOf(state).address, { kind: "news", news });
    }
    return listeners.length > 0;
  }

  // ── receipts ──

  #presenceOf(member: AgentId): Presence {
    if (member === this.#options.self) return "there";
    const state = this.membership.roster.get(member);
    if (state === undefined) return "unknown";
    return isThere(state) ? "there" : "gone";
  }

  #generationOf(member: AgentId): number | undefined {
    const { card, roster } = this.membership;
    const state = member === card.member ? card : roster.get(member);
    return state !== undefined && isThere(state) ? state.generation : undefined;
  }

  #settleReceipts(): void {
    if (!this.#receipts.isWaiting || this.#pushPull.isJoining(this.#lastInputAt)) return;
    const others = this.membership.roster.all().filter(isThere);
    for (const { sequence, by } of this.#receipts.settle(others.map(({ member }) => member))) {
      this.#sender.out.events.push({ kind: "seen", sequence, by });
    }
  }

  /** Sends our latest writes directly to members whose receipt is missing: they may have missed the rumour. */
  #askForReceipts(): void {
    const own = this.values.own;
    if (own === undefined) return;
    this.#settleReceipts();
    const newest = this.#receipts.newest;
    const isMissing = (state: MemberState): boolean =>
      isThere(state) && (this.#receipts.throughOf(state.member) ?? 0) < newest;
    for (const state of this.membership.roster.pick(receiptsAskedMax, this.#options.random, isMissing)) {
      const lacking = own.shortSince(
        this.#receipts.throughOf(state.member) ?? newest - 1,
        limits.newsBytesMax,
      );
      // A longer delta travels by anti-entropy. An empty one still asks how far the member is.
      const isShort = lacking !== undefined && deltaBytes(lacking) <= limits.newsBytesMax;
      const delta = isShort ? lacking : own.since(own.through);
      this.#antiEntropy.give(cardOf(state).address, [delta], "forReceipt");
    }
  }

  #sendReceipt({ writer, generation }: Pick<Version, "writer" | "generation">): void {
    const known = this.membership.roster.get(writer);
    if (known === undefined) return;
    const { address } = cardOf(known);
    const { through } = this.values.ledgers.get({ writer, generation }) ?? { through: 0 };
    const receipt = { kind: "receipt", from: this.#options.self, generation, through } as const;
    this.#sender.send(address, receipt, this.#sender.channelTo(address));
  }

  // ── start and end of an input ──

  #begin(now: Now, out: Outbox<GossipProtocol>): void {
    this.#sender.useOutbox(out);
    // Any input can detect a suspension. Lateness counts from the last input at most, so no delay is counted twice.
    const late = now.monotonic - Math.max(this.deadline, this.#lastInputAt);
    this.#lastInputAt = now.monotonic;
    if (late > lateMicrosMax) this.#extendTimeouts(late);
    if (late > linkSilenceMicrosMax) this.#pushPull.exchangeSoon(now.monotonic);
    if (this.#hasNews) return;
    this.#queueEmptyAt = now.monotonic;
    if (this.#gossipAt > now.monotonic) return;
    // Skip the gossip intervals in which there was nothing to send.
    this.#gossipAt = nextIntervalStart(this.#gossipAt, this.#options.timings.gossipIntervalMs, now.monotonic);
  }

  /** This agent was suspended. That it heard nothing meanwhile says nothing about its peers. */
  #extendTimeouts(duration: number): void {
    this.health.change(1);
    this.#probing.postpone(duration + lateMicrosMax);
    this.membership.postpone(duration + lateMicrosMax);
  }

  #emitEvents({ monotonic, wall }: Now, out: Outbox<GossipProtocol>): void {
    if (this.#changes.length > 0 || monotonic >= this.#endAt || wall < this.values.lastEndMs * 1000)
      pushAll(this.#keys, this.values.takeEndedOrRevived(wall));
    if (this.#changes.length > 0) {
      const changes = this.#changes;
      this.#changes = [];
      for (const { change, card } of changes) {
        // A member that restarted has lost the ledgers it had.
        const hasForgotten = change === "joined" || change === "restarted";
        if (hasForgotten || change === "forgotten") this.#receipts.forget(card.member);
        if (change === "forgotten") pushAll(this.#keys, this.values.forget(card.member));
      }
      out.events.push({ kind: "members", changes });
    }
    this.#endAt = (monotonic + this.values.nextEndMs * 1000 - wall) as Micros;
    if (this.#keys.length === 0) return;
    out.events.push({ kind: "values", keys: [...new Set(this.#keys)] });
    this.#keys = [];
  }
}

function keysIn(taken: readonly string[] | string): readonly string[] {
  return typeof taken === "string" ? [] : taken;
}
