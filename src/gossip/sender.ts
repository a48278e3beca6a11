/**
 * All that one agent sends: messages, through the outbox of the current input, and rumours about members and values,
 * which piggyback on them.
 */
import { limits, present, type Address, type AgentId, type Channel, type Outbox } from "../core/index.ts";
import type { Claim } from "./claims.ts";
import type { Ledger } from "./ledger.ts";
import type { GossipMessage, GossipProtocol, Note, Rumour } from "./messages.ts";
import { RetransmitQueue } from "./retransmit-queue.ts";

export interface SenderOptions {
  /** Encoded length of a rumour. */
  readonly bytesOf: (rumour: Rumour) => number;
  /** How often each rumour is sent, for the current size of the fleet. */
  readonly sendsMax: () => number;
}

export class Sender {
  readonly #options: SenderOptions;
  readonly #claims = new RetransmitQueue();
  readonly #writes = new RetransmitQueue();
  /** Members that answered their last probe only indirectly or over a stream, oldest first. */
  readonly #lossy = new Set<Address>();
  #out: Outbox<GossipProtocol> | undefined;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Call it at the start of each input. */
  useOutbox(out: Outbox<GossipProtocol>): void {
    this.#out = out;
  }

  get out(): Outbox<GossipProtocol> {
    return present(this.#out, "messages are sent only while an input is handled");
  }

  /** Dropped if the outbox is full, as when thousands of writers want receipts. The protocol repeats what gets lost. */
  send(to: Address, message: GossipMessage, channel: Channel = "datagram"): void {
    if (this.out.sends.count < limits.laneEffectsMax) this.out.sends.push({ to, channel, message });
  }

  /** A probe was answered. `late`: only after we asked helpers and pinged over a stream. */
  noteAnswer(from: Address, when: "inTime" | "late"): void {
    this.#lossy.delete(from);
    if (when === "late") this.#lossy.add(from);
    const [oldest] = this.#lossy;
    if (oldest !== undefined && this.#lossy.size > limits.gossipStreamsMax) this.#lossy.delete(oldest);
  }

  /** For short messages about values. A member that gets no datagrams stays alive by streams, so its values must use them, too (G14). */
  channelTo(to: Address): Channel {
    return this.#lossy.has(to) ? "stream" : "datagram";
  }

  // ── rumours ──

  /** Rumours that are still sent. */
  get rumourCount(): number {
    return this.#claims.count + this.#writes.count;
  }

  /** Whether a claim about that member is still queued. */
  hasClaimAbout(member: AgentId): boolean {
    return this.#claims.get(member) !== undefined;
  }

  /** What to piggyback on one message. `first` is always included. */
  news(first?: Rumour): readonly Rumour[] {
    if (first === undefined) return this.#takeWithin(limits.newsBytesMax);
    return [first, ...this.#takeWithin(limits.newsBytesMax - this.#options.bytesOf(first))];
  }

  /** In a large fleet, many members may change at a time. */
  addClaim(claim: Claim, memberCount: number): void {
    const countMax = Math.max(limits.rumoursMax, 2 * memberCount);
    this.#claims.add(claim.member, claim, this.#options.bytesOf(claim), countMax);
  }

  addNote(note: Note): void {
    this.#writes.add(`note ${note.topic}`, note, this.#options.bytesOf(note), limits.rumoursMax);
  }

  /**
   * Adds a ledger's entries after `from`. If they are short, the delta also repeats those queued before, so that an
   * agent which missed the previous rumour can apply it.
   */
  addWrites(ledger: Ledger, from: number): void {
    const { bytesOf } = this.#options;
    const subject = `${ledger.writer} ${ledger.generation}`;
    const before = this.#writes.get(subject);
    const whole = before?.kind === "delta" ? ledger.shortSince(before.from, limits.newsBytesMax) : undefined;
    const isShort = whole !== undefined && bytesOf(whole) <= limits.newsBytesMax / 4;
    const delta = isShort ? whole : ledger.shortSince(from, limits.newsBytesMax);
    // A longer delta travels by anti-entropy, over a stream.
    if (delta === undefined) return;
    const byteLength = bytesOf(delta);
    if (byteLength <= limits.newsBytesMax) this.#writes.add(subject, delta, byteLength, limits.rumoursMax);
  }

  /** Claims about members come first, but leave room for values. */
  #takeWithin(room: number): readonly Rumour[] {
    const times = this.#options.sendsMax();
    const claims = this.#claims.take(this.#writes.count === 0 ? room : room * 0.75, times);
    if (this.#writes.count === 0) return claims;
    const left = room - claims.reduce((bytes, claim) => bytes + this.#options.bytesOf(claim), 0);
    return [...claims, ...this.#writes.take(left, times)];
  }
}
