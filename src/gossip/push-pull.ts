/**
 * Push/pull: full exchanges of membership state (memberlist). An agent exchanges with a random member from time to
 * time, with its seeds to join, and with dead members in case they are alive.
 */
import {
  limits,
  microsFromMs,
  never,
  type Address,
  type AgentId,
  type Micros,
  type Prng,
} from "../core/index.ts";
import { cardOf, type MemberState } from "./claims.ts";
import type { Membership } from "./membership.ts";
import { exchangeMs, nextIntervalStart, type GossipTimings } from "./timings.ts";
import type { Sender } from "./sender.ts";

export interface PushPullOptions {
  readonly membership: Membership;
  readonly timings: GossipTimings;
  readonly random: Prng;
  readonly sender: Sender;
  readonly seeds: readonly Address[];
}

/** How often the seeds are asked while no member is known. */
const joinMicros = 1_000_000;
/**
 * Seeds that have not answered after this time count as down, or after the timeout of a probe if that is longer: with TLS, the
 * answer takes four round trips. Both are well below the default timeout of a call.
 */
const seedsAnswerMs = 2000;
/** Dead members that one agent tries at a time. */
const triesMax = 8;

export class PushPull {
  readonly #options: PushPullOptions;
  #seeds: readonly Address[];
  #exchangeAt: Micros;
  #reconnectAt: Micros;
  #joinAt: Micros;
  #joiningUntil = 0;
  /** One answer is not enough: that seed may be as new as this agent. */
  #answersNeeded = 0;
  /** A seed may answer twice, and under another address than we gave it. */
  readonly #answered = new Set<Address>();

  constructor(options: PushPullOptions, now: Micros) {
    const { seeds, random, timings } = options;
    this.#options = options;
    this.#seeds = seeds;
    this.#exchangeAt = (now + random.unit() * timings.exchangeIntervalMs * 1000) as Micros;
    this.#reconnectAt = (now + random.unit() * timings.reconnectIntervalMs * 1000) as Micros;
    this.#joinAt = now;
    this.#expectAnswers(seeds, now);
  }

  /** A seed may be about to answer, so the members that this agent knows may be far from all. */
  isJoining(now: Micros): boolean {
    return this.#answered.size < this.#answersNeeded && now < this.#joiningUntil;
  }

  #expectAnswers(seeds: readonly Address[], now: Micros): void {
    this.#answersNeeded = seeds.filter((seed) => seed !== this.#options.membership.card.address).length;
    this.#answered.clear();
    this.#joiningUntil = now + microsFromMs(Math.max(seedsAnswerMs, this.#options.timings.probeTimeoutMs));
  }

  get deadline(): Micros {
    const joinAt = this.#isAlone ? this.#joinAt : never;
    return Math.min(this.#exchangeAt, this.#reconnectAt, joinAt) as Micros;
  }

  /** True if a regular exchange was due. */
  wake(now: Micros): boolean {
    const isDue = now >= this.#exchangeAt;
    if (isDue) this.#exchangeWithOne(now);
    if (now >= this.#reconnectAt) this.#reconnect(now);
    if (this.#isAlone && now >= this.#joinAt) this.#askSeeds(this.#seeds, now);
    return isDue;
  }

  /** After a quick restart without seeds, peers go on probing this agent, and do not notice that it knows nobody. */
  exchangeIfNew(prober: Address, now: Micros): void {
    if (this.#options.membership.roster.count === 0) this.#exchange(prober, "wantsAnswer", now);
  }

  /** Moves the next regular exchange to a second from now. */
  exchangeSoon(now: Micros): void {
    this.#exchangeAt = (now + joinMicros) as Micros;
  }

  /** The member may be back. */
  exchangeIfDead(member: AgentId, now: Micros): void {
    const state = this.#options.membership.roster.get(member);
    if (state?.kind === "dead") this.#exchange(state.card.address, "wantsAnswer", now);
  }

  join(seeds: readonly Address[], now: Micros): void {
    this.#seeds = [...new Set([...this.#seeds, ...seeds])];
    this.#expectAnswers(seeds, now);
    this.#askSeeds(seeds, now);
  }

  /** A peer has sent its state, and may want ours. */
  answer(from: Address, wantsAnswer: boolean, now: Micros): void {
    // Answer before we merge: a sender that we take for dead must hear so to refute it.
    if (wantsAnswer) this.#exchange(from, "answer", now);
    else if (this.isJoining(now)) this.#answered.add(from);
    // When a whole fleet starts, the first peer may know as little as we do. Ask another one soon.
    const { roster } = this.#options.membership;
    if (roster.thereCount === 0) this.exchangeSoon(now);
  }

  get #isAlone(): boolean {
    const { roster, isLeaving } = this.#options.membership;
    return this.#seeds.length > 0 && roster.thereCount === 0 && !isLeaving;
  }

  #exchangeWithOne(now: Micros): void {
    const { timings, random, membership } = this.#options;
    const { roster, thereCount } = membership;
    this.#exchangeAt = (now + exchangeMs(timings.exchangeIntervalMs, thereCount) * 1000) as Micros;
    const [other] = roster.pick(1, random, ({ kind }) => kind === "alive");
    if (other !== undefined) this.#exchange(cardOf(other).address, "wantsAnswer", now);
  }

  /**
   * Two halves of a fleet that take each other for dead do not probe each other, so without this they would never merge
   * again. All agents together try each dead member about once per interval, and sometimes a seed. If few agents are
   * left, each tries several.
   */
  #reconnect(now: Micros): void {
    const { timings, random, membership } = this.#options;
    const { roster, thereCount } = membership;
    this.#reconnectAt = nextIntervalStart(this.#reconnectAt, timings.reconnectIntervalMs, now);
    const goneCount = roster.count - roster.thereCount;
    const share = goneCount / thereCount;
    const tries = Math.min(triesMax, Math.floor(share) + (random.chance(share % 1) ? 1 : 0));
    // An agent that is alone also tries members that left: they may be back, and alone as well.
    const isWorthATry = ({ kind }: MemberState): boolean =>
      kind === "dead" || (kind === "left" && thereCount === 1);
    for (const gone of roster.pick(tries, random, isWorthATry)) {
      this.#exchange(cardOf(gone).address, "wantsAnswer", now);
    }
    // Count only the agents that can ask: those that are gone may be thousands.
    if (this.#seeds.length > 0 && random.chance(Math.min(1, this.#seeds.length / thereCount))) {
      this.#exchange(random.pick(this.#seeds), "wantsAnswer", now);
    }
  }

  #askSeeds(seeds: readonly Address[], now: Micros): void {
    this.#joinAt = (now + joinMicros) as Micros;
    for (const seed of seeds) this.#exchange(seed, "wantsAnswer", now);
  }

  #exchange(to: Address, why: "wantsAnswer" | "answer", now: Micros): void {
    const { membership, sender } = this.#options;
    const from = membership.card;
    if (to === from.address || membership.isLeaving) return;
    const { cards, doubts } = membership.share(now);
    const size = limits.exchangeMembersMax;
    let at = 0;
    do {
      const wantsAnswer = why === "wantsAnswer" && at === 0;
      const part = { cards: cards.slice(at, at + size), doubts: doubts.slice(at, at + size) };
      sender.send(to, { kind: "exchange", from, wantsAnswer, ...part }, "stream");
      at += size;
    } while (at < Math.max(cards.length, doubts.length));
  }
}
