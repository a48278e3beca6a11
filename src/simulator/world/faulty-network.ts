/**
 * The links between simulated agents. Messages are delayed, lost, repeated and reordered, and single directions are cut or clogged. Most
 * messages are passed on as objects. Some are encoded and decoded, as in production, and all are if one of the agents speaks an earlier version.
 */
import { unreachable } from "../../core/assert.ts";
import { concatBytes } from "../../core/bytes.ts";
import type { GroupName } from "../../core/ids.ts";
import type { Prng } from "../../core/prng.ts";
import { wireVersionMax, type WireVersion } from "../../core/wire-version.ts";
import type { MessageCodec } from "../../driver/transfer-messages.ts";
import type { EventQueue } from "./event-queue.ts";
import type { LinkFaultOptions, NetworkOptions } from "../options.ts";

/** Share of messages that are encoded and decoded. */
const codecShare = 0.01;
const pulseChannel = 0;
const channels = 4;
/** Maximum delay as a multiple of the mean. */
const tailMax = 100;

export interface NetworkCounts {
  sent: number;
  delivered: number;
  lost: number;
  repeated: number;
}

interface Parcel {
  readonly group: GroupName;
  readonly message: object;
}

interface FaultyNetworkOptions {
  readonly events: EventQueue;
  readonly prng: Prng;
  readonly network: NetworkOptions;
  readonly links: LinkFaultOptions;
  readonly agents: number;
  readonly codec: MessageCodec;
  /** The newest wire version of an agent. */
  readonly versionOf: (agent: number) => WireVersion;
  readonly deliver: (from: number, to: number, group: GroupName, message: object) => void;
  /** Called when a pulse arrives. */
  readonly heard: (from: number, to: number) => void;
}

export class FaultyNetwork {
  readonly counts: NetworkCounts = { sent: 0, delivered: 0, lost: 0, repeated: 0 };
  /** By agent: multiplies the delay of messages from and to it. */
  readonly delayFactors: Map<number, number> = new Map();
  readonly #o: FaultyNetworkOptions;
  /** Whether a direction is cut, by `from * agents + to`. */
  readonly #cut: boolean[];
  /** Messages that wait in a clogged direction, by the same key. */
  readonly #clogged = new Map<number, (Parcel | undefined)[]>();
  /** Arrival of the last message in each direction and channel, if links keep the order. */
  readonly #lastArrival: number[];
  /** By term: whether its appends are lost. */
  readonly #lostTerms: boolean[] = [];
  #faults = true;

  constructor(options: FaultyNetworkOptions) {
    this.#o = options;
    this.#cut = new Array<boolean>(options.agents ** 2).fill(false);
    this.#lastArrival = new Array<number>(options.agents ** 2 * channels).fill(0);
  }

  isCut(from: number, to: number): boolean {
    return this.#cut[from * this.#o.agents + to] ?? false;
  }

  setCut(from: number, to: number, cut: boolean): void {
    this.#cut[from * this.#o.agents + to] = cut;
  }

  isClogged(from: number, to: number): boolean {
    return this.#clogged.has(from * this.#o.agents + to);
  }

  /** Whether a message that is sent now can arrive soon. */
  passes(from: number, to: number): boolean {
    return !this.isCut(from, to) && !this.isClogged(from, to);
  }

  /** Lets messages wait instead of arriving, until {@link unclog} delivers them all at once. */
  clog(from: number, to: number): void {
    if (!this.isClogged(from, to)) this.#clogged.set(from * this.#o.agents + to, []);
  }

  unclog(from: number, to: number): void {
    const link = from * this.#o.agents + to;
    const burst = this.#clogged.get(link) ?? [];
    this.#clogged.delete(link);
    for (const parcel of burst) this.#o.events.after(0, () => this.#arrive(from, to, parcel));
  }

  /** Ends loss, repetition, clogs, spikes and slow agents. Cut directions stay cut. */
  calm(): void {
    this.#faults = false;
    this.delayFactors.clear();
    for (const link of this.#clogged.keys())
      this.unclog(Math.floor(link / this.#o.agents), link % this.#o.agents);
  }

  versionBetween(one: number, other: number): WireVersion {
    return Math.min(this.#o.versionOf(one), this.#o.versionOf(other)) as WireVersion;
  }

  send(from: number, to: number, channel: number, group: GroupName, message: object): void {
    if (this.#loses(from, to)) return;
    const passed = this.#isOfLostTerm(message) ? undefined : this.#asRead(from, to, message);
    if (passed === undefined) this.counts.lost += 1;
    else this.#pass(from, to, channel, { group, message: passed });
  }

  /** Sends a pulse, which can get lost or late like any urgent message. */
  pulse(from: number, to: number): void {
    if (!this.#loses(from, to)) this.#pass(from, to, pulseChannel, undefined);
  }

  #loses(from: number, to: number): boolean {
    this.counts.sent += 1;
    const { lossRate } = this.#o.network;
    const isLost = this.isCut(from, to) || (this.#faults && lossRate > 0 && this.#o.prng.chance(lossRate));
    if (isLost) this.counts.lost += 1;
    return isLost;
  }

  #isOfLostTerm(message: { readonly kind?: string; readonly term?: number }): boolean {
    const { lostTermShare = 0 } = this.#o.links;
    if (lostTermShare === 0 || !this.#faults || message.kind !== "append") return false;
    return (this.#lostTerms[message.term ?? 0] ??= this.#o.prng.chance(lostTermShare));
  }

  /** An undefined parcel is a pulse. */
  #pass(from: number, to: number, channel: number, parcel: Parcel | undefined): void {
    this.#schedule(from, to, channel, parcel);
    const { repeatRate } = this.#o.network;
    if (this.#faults && repeatRate > 0 && this.#o.prng.chance(repeatRate)) {
      this.counts.repeated += 1;
      const { repeatDelayMicros: mean } = this.#o.links;
      this.#schedule(from, to, channel, parcel, mean > 0 ? this.#o.prng.exponential(mean) : 0);
    }
  }

  /** `lateMicros`: additional delay, if links don't keep the order. */
  #schedule(from: number, to: number, channel: number, parcel: Parcel | undefined, lateMicros = 0): void {
    const { delayMinMicros, spikeRate, spikeMicros, ordered } = this.#o.network;
    let delay = Math.ceil(delayMinMicros + this.#delay());
    const factors = this.delayFactors;
    if (factors.size > 0) delay *= Math.max(factors.get(from) ?? 1, factors.get(to) ?? 1);
    if (this.#faults && spikeRate > 0 && this.#o.prng.chance(spikeRate)) delay += spikeMicros;
    if (ordered) {
      const link = (from * this.#o.agents + to) * channels + channel;
      const arrival = Math.max(this.#o.events.now + delay, this.#lastArrival[link] ?? 0);
      this.#lastArrival[link] = arrival;
      delay = arrival - this.#o.events.now;
    } else delay += Math.ceil(lateMicros);
    this.#o.events.after(delay, () => this.#arrive(from, to, parcel));
  }

  #delay(): number {
    const { delayMeanMicros: mean } = this.#o.network;
    switch (this.#o.links.delays) {
      case "exponential":
        return this.#o.prng.exponential(mean);
      case "constant":
        return mean;
      case "uniform":
        return this.#o.prng.unit() * 2 * mean;
      case "heavyTailed":
        // A Lomax distribution of shape 2, which has unbounded variance.
        return Math.min(mean * (1 / Math.sqrt(1 - this.#o.prng.unit()) - 1), mean * tailMax);
      default:
        return unreachable(this.#o.links.delays);
    }
  }

  #arrive(from: number, to: number, parcel: Parcel | undefined): void {
    const clogged = this.#clogged.get(from * this.#o.agents + to);
    if (clogged !== undefined) clogged.push(parcel);
    else if (this.isCut(from, to)) this.counts.lost += 1;
    else {
      this.counts.delivered += 1;
      if (parcel === undefined) this.#o.heard(from, to);
      else this.#o.deliver(from, to, parcel.group, parcel.message);
    }
  }

  /** The message as its receiver decodes it. Undefined: the wire version between the two has no such message. */
  #asRead(from: number, to: number, message: object): object | undefined {
    const version = this.versionBetween(from, to);
    if (version === wireVersionMax && !this.#o.prng.chance(codecShare)) return message;
    const encoded = this.#o.codec.encodeMessage(message, version);
    if (encoded === undefined) return undefined;
    return this.#o.codec.decodeMessage(encoded.head.slice(), concatBytes(encoded.tail), version);
  }
}
