/**
 * Simulates a gossip fleet from a seed: the production cores of all agents on a network that loses, repeats and delays messages. It has no
 * journal and no driver, so ten thousand agents fit into one process.
 */
import {
  createOutbox,
  limits,
  microsFromMs,
  Prng,
  type Address,
  type AgentId,
  type Micros,
  type Now,
  type Outbox,
} from "../../core/index.ts";
import { runToEnd, type Steps } from "../../core/steps.ts";
import {
  decodeGossip,
  encodeGossip,
  Gossip,
  Names,
  type Card,
  type GossipEvent,
  type GossipMessage,
  type GossipProtocol,
  type GossipTimings,
} from "../../gossip/index.ts";
import { EventQueue, type Scheduled } from "../world/event-queue.ts";
import { Trace, type TraceSink } from "../tracing/trace.ts";

export interface SimulatedFleetOptions {
  readonly seed: number;
  readonly count: number;
  readonly timings: GossipTimings;
  /** Delay range of a message in one direction. Default 1 to 2 ms. */
  readonly latencyMs?: readonly [number, number];
  /** Share of datagrams that are lost. Streams lose nothing, and take no longer for it. */
  readonly loss?: number;
  /** Share of datagrams that arrive twice. */
  readonly repetition?: number;
  /** Share of messages that are encoded and decoded, which also checks their size. Default 0.01. */
  readonly encoded?: number;
  /**
   * If set, a cut treats all messages as streams, as for agents with keys: the stream retransmits with exponential backoff, and
   * later messages queue up. After this much silence it is replaced and its data lost. If absent, a cut loses messages.
   */
  readonly streamSilenceMsMax?: number;
  /** Whether all agents know each other at the start. Otherwise they join through the first. Default true. */
  readonly knowEachOther?: boolean;
  /** Prefix of the agents' names. Default `agent_`. */
  readonly prefix?: string;
  readonly trace?: TraceSink | undefined;
  readonly onEvent?: (agent: FleetAgent, event: GossipEvent, now: Micros) => void;
  readonly onSend?: (agent: FleetAgent, message: GossipMessage, now: Micros) => void;
}

export class FleetAgent {
  readonly id: AgentId;
  readonly place: number;
  core: Gossip;
  isUp = true;
  /** Multiplies the delay of messages from and to it. */
  delayFactor = 1;
  /** How far its wall clock is ahead. */
  clockErrorMs = 0;
  /** The next wake-up, which may be earlier than the core's deadline. */
  wake: Scheduled | undefined;
  /** Until then it does nothing. It handles its inputs afterwards. */
  stalledUntil: Micros = 0 as Micros;
  /** Until then its messages wait in both directions, while the agent itself works. */
  overloadedUntil: Micros = 0 as Micros;

  constructor(id: AgentId, place: number, core: Gossip) {
    this.id = id;
    this.place = place;
    this.core = core;
  }

  get address(): Address {
    return this.core.membership.card.address;
  }

  /** Whether it takes part in the fleet. */
  get isPresent(): boolean {
    return this.isUp && !this.core.membership.isLeaving;
  }
}

/** Has the addresses too, because an agent may move while the packet is on its way. */
interface Packet {
  readonly from: FleetAgent;
  readonly to: FleetAgent;
  readonly source: Address;
  readonly target: Address;
  readonly message: GossipMessage;
}

/** A stream's initial retransmission timeout. */
const firstWaitMicros = 200_000;

const start = microsFromMs(1_000_000);
const wallStart = microsFromMs(1_760_000_000_000);

export class SimulatedFleet {
  readonly agents: FleetAgent[] = [];
  readonly queue: EventQueue = new EventQueue();
  readonly trace: Trace | undefined;
  readonly random: Prng;
  /** Number of sent datagrams and stream messages, whether or not they arrive. */
  sent = 0;
  /** Current state of the network, initially from the options. */
  loss: number;
  repetition: number;
  latencyMs: readonly [number, number];
  readonly #options: SimulatedFleetOptions;
  readonly #names = new Names();
  readonly #byAddress = new Map<Address, FleetAgent>();
  /** Messages that wait in a stream because of a cut, by direction. */
  readonly #held = new Map<string, (() => void)[]>();
  readonly #out: Outbox<GossipProtocol> = createOutbox<GossipProtocol>();
  /** Directions that are cut. */
  readonly #cuts = new Set<string>();
  readonly #now = { monotonic: start, wall: wallStart };
  #generation = 1;

  constructor(options: SimulatedFleetOptions) {
    this.#options = options;
    this.loss = options.loss ?? 0;
    this.repetition = options.repetition ?? 0;
    this.latencyMs = options.latencyMs ?? [1, 2];
    this.random = new Prng(options.seed);
    const cards = Array.from({ length: options.count }, (_, place) => this.#cardOf(place));
    this.trace =
      options.trace &&
      new Trace(
        this.queue,
        options.trace,
        cards.map(({ member }) => member),
      );
    this.trace?.begin("gossip", options.seed, undefined);
    const known = options.knowEachOther === false ? [] : cards;
    for (const [place, card] of cards.entries()) {
      const agent = new FleetAgent(card.member, place, this.#coreOf(card, known));
      this.agents.push(agent);
      this.#byAddress.set(card.address, agent);
      this.#schedule(agent);
    }
  }

  /** Milliseconds since the start. */
  get nowMs(): number {
    return this.queue.now / 1000;
  }

  get now(): Now {
    return this.nowAt({ clockErrorMs: 0 });
  }

  /** What an agent's clocks show. The next call overwrites the result. */
  nowAt({ clockErrorMs }: Pick<FleetAgent, "clockErrorMs">): Now {
    this.#now.monotonic = (start + this.queue.now) as Micros;
    this.#now.wall = (wallStart + this.queue.now + clockErrorMs * 1000) as Micros;
    return this.#now;
  }

  /** Runs until `untilMs`, in milliseconds since the start, or until `isOver` returns true after an event. */
  run(untilMs: number, isOver?: () => boolean): boolean {
    return runToEnd(this.running(untilMs, isOver));
  }

  /** Like `run`, in steps of a thousand events. */
  *running(untilMs: number, isOver: () => boolean = () => false): Steps<boolean> {
    let isDue = false;
    this.queue.after(Math.max(0, untilMs * 1000 - this.queue.now), () => {
      isDue = true;
    });
    for (let count = 1; !isDue; count++) {
      this.queue.step();
      if (isOver()) return true;
      if (count % 1000 === 0) yield;
    }
    return false;
  }

  /** Calls an agent's core as the program would. */
  act<T>(agent: FleetAgent, action: (core: Gossip, now: Now, out: Outbox<GossipProtocol>) => T): T {
    const result = action(agent.core, this.nowAt(agent), this.#out);
    this.#carryOut(agent);
    return result;
  }

  crash(agent: FleetAgent): void {
    this.trace?.write("crash", agent.id);
    agent.isUp = false;
    this.#cancelWake(agent);
  }

  /** Restarts an agent, which then only knows the address of `seed`. `more` changes its card: an old generation, another agent's name, or another address. */
  restart(
    agent: FleetAgent,
    seed: FleetAgent,
    more: Partial<Pick<Card, "generation" | "member" | "address">> = {},
  ): void {
    const card = { ...this.#cardOf(agent.place), ...more };
    this.#byAddress.set(card.address, agent);
    agent.core = this.#coreOf(card, [], [seed.address]);
    this.trace?.write("start", agent.id);
    agent.isUp = true;
    this.#schedule(agent);
  }

  /** Lets the agent hang for this long, unless it already hangs for longer. It then handles all inputs at once. */
  stall(agent: FleetAgent, durationMs: number): void {
    this.trace?.write("pause", agent.id);
    agent.stalledUntil = this.#later(agent.stalledUntil, durationMs);
    this.#schedule(agent);
  }

  /** Ends a stall early. Waiting messages still arrive only at its original end. */
  resume(agent: FleetAgent): void {
    agent.stalledUntil = 0 as Micros;
    this.trace?.write("resume", agent.id);
    this.#schedule(agent);
  }

  /** Delays the agent's messages in both directions for this long, while its timers run, as on an overloaded machine. */
  overload(agent: FleetAgent, durationMs: number): void {
    agent.overloadedUntil = this.#later(agent.overloadedUntil, durationMs);
  }

  #later(until: Micros, durationMs: number): Micros {
    return Math.max(until, this.now.monotonic + durationMs * 1000) as Micros;
  }

  /** Cuts the links from some agents to others, in one direction or in both. */
  cut(some: readonly FleetAgent[], others: readonly FleetAgent[], ways: "oneWay" | "bothWays"): void {
    for (const one of some) {
      for (const other of others) {
        this.setCut(one, other, true);
        if (ways === "bothWays") this.setCut(other, one, true);
      }
    }
  }

  setCut(from: FleetAgent, to: FleetAgent, isCut: boolean): void {
    const link = `${from.place} ${to.place}`;
    if (isCut !== this.#cuts.has(link)) this.trace?.write(isCut ? "cut" : "mend", from.id, { to: to.id });
    if (isCut) this.#cuts.add(link);
    else this.#cuts.delete(link);
  }

  heal(): void {
    this.trace?.write("heal", undefined);
    this.#cuts.clear();
  }

  #cardOf(place: number): Card {
    const member = `${this.#options.prefix ?? "agent_"}${place + 1}` as AgentId;
    const generation = this.#generation;
    this.#generation += 1;
    const address = `10.0.${place >> 8}.${place & 0xff}:7400` as Address;
    return { kind: "alive", member, generation, incarnation: 0, address, metadata: noMetadata };
  }

  #coreOf(card: Card, known: readonly Card[], seeds?: readonly Address[]): Gossip {
    const first = "10.0.0.0:7400" as Address;
    return new Gossip(
      {
        self: card.member,
        address: card.address,
        generation: card.generation,
        timings: this.#options.timings,
        random: this.random.fork(),
        names: this.#names,
        known,
        seeds: seeds ?? (known.length > 0 ? [] : [first]),
      },
      this.now.monotonic,
    );
  }

  #deliver(packet: Packet): void {
    const { from, to, source, target, message } = packet;
    const now = this.nowAt(to);
    const waitMicros = Math.max(to.stalledUntil, to.overloadedUntil) - now.monotonic;
    if (waitMicros > 0) {
      this.queue.after(waitMicros, () => this.#deliver(packet));
      return;
    }
    if (!to.isUp || to.address !== target) return;
    this.trace?.passed("receive", from.id, to.id, message);
    to.core.receive(source, message, now, this.#out);
    this.#carryOut(to);
  }

  /** When its core is due. After a stall the agent first reads its messages. */
  #dueAt({ core, stalledUntil }: FleetAgent): number {
    return Math.max(core.deadline, stalledUntil + 1) - start;
  }

  /** Keeps a wake-up that is too early instead of rescheduling it: deadlines mostly move later. */
  #schedule(agent: FleetAgent): void {
    const dueAt = this.#dueAt(agent);
    if (agent.wake !== undefined && agent.wake.time <= dueAt) return;
    this.#cancelWake(agent);
    agent.wake = this.queue.after(Math.max(0, dueAt - this.queue.now), () => this.#wake(agent));
  }

  #cancelWake(agent: FleetAgent): void {
    if (agent.wake !== undefined) this.queue.cancel(agent.wake);
    agent.wake = undefined;
  }

  #wake(agent: FleetAgent): void {
    agent.wake = undefined;
    if (agent.stalledUntil + 1 === this.now.monotonic) this.trace?.write("resume", agent.id);
    if (this.#dueAt(agent) <= this.queue.now) agent.core.wake(this.nowAt(agent), this.#out);
    this.#carryOut(agent);
  }

  #carryOut(agent: FleetAgent): void {
    const out = this.#out;
    const { onEvent, onSend } = this.#options;
    for (let at = 0; at < out.sends.count; at++) {
      const { to, channel, message } = out.sends.at(at);
      onSend?.(agent, message, this.#now.monotonic);
      this.#post(agent, to as Address, channel === "datagram", message);
    }
    out.sends.clear();
    if (onEvent !== undefined) {
      for (let at = 0; at < out.events.count; at++) onEvent(agent, out.events.at(at), this.#now.monotonic);
    }
    if (this.trace !== undefined) for (const event of out.events.toArray()) show(this.trace, agent, event);
    out.events.clear();
    this.#schedule(agent);
  }

  /** Whether the message does not arrive now. It waits in a stream, to arrive later, or is lost. */
  #isHeldUp(link: string, arrive: () => void): boolean {
    const isCut = this.#cuts.has(link);
    if (this.#options.streamSilenceMsMax === undefined) return isCut;
    const held = this.#held.get(link);
    if (held !== undefined) held.push(arrive);
    else if (isCut) {
      this.#held.set(link, [arrive]);
      const givenUpAt = this.queue.now + this.#options.streamSilenceMsMax * 1000;
      this.#sendAgain(link, firstWaitMicros, givenUpAt);
    }
    return held !== undefined || isCut;
  }

  /** Retransmits with exponential backoff, until the link heals or the stream times out. */
  #sendAgain(link: string, waitMicros: number, givenUpAt: number): void {
    this.queue.after(Math.min(waitMicros, givenUpAt - this.queue.now), () => {
      const isCut = this.#cuts.has(link);
      if (isCut && this.queue.now < givenUpAt) {
        this.#sendAgain(link, waitMicros * 2, givenUpAt);
        return;
      }
      const held = this.#held.get(link) ?? [];
      this.#held.delete(link);
      if (!isCut) for (const arrive of held) arrive();
    });
  }

  #post(from: FleetAgent, address: Address, isDatagram: boolean, message: GossipMessage): void {
    this.sent += 1;
    const { encoded = 0.01 } = this.#options;
    const { random, loss, repetition, latencyMs } = this;
    const to = this.#byAddress.get(address);
    if (to === undefined) return;
    this.trace?.passed("send", from.id, to.id, message);
    const copy = encoded > 0 && random.chance(encoded) ? decoded(message, isDatagram) : message;
    const packet = { from, to, source: from.address, target: address, message: copy };
    const arrive = (): void => this.#deliver(packet);
    const mayWait = this.#cuts.size + this.#held.size > 0;
    if (mayWait && this.#isHeldUp(`${from.place} ${to.place}`, arrive)) return;
    if (isDatagram && loss > 0 && random.chance(loss)) return;
    const copies = isDatagram && repetition > 0 && random.chance(repetition) ? 2 : 1;
    const heldMicros = Math.max(0, from.overloadedUntil - this.now.monotonic);
    for (let count = 0; count < copies; count++) {
      const delayMs = latencyMs[0] + random.unit() * (latencyMs[1] - latencyMs[0]);
      this.queue.after(
        heldMicros + Math.round(delayMs * 1000) * Math.max(from.delayFactor, to.delayFactor),
        arrive,
      );
    }
  }
}

const beliefs: Readonly<Record<string, string>> = { suspected: "suspect", failed: "dead", left: "gone" };

function show(trace: Trace, { id }: FleetAgent, event: GossipEvent): void {
  for (const { change, card } of event.kind === "members" ? event.changes : [])
    trace.write("believe", id, { of: card.member, is: beliefs[change] ?? "alive" });
}

const noMetadata = new Uint8Array(0);

/** The message as its receiver decodes it. Throws if a datagram is too long. */
function decoded(message: GossipMessage, isDatagram: boolean): GossipMessage {
  const bytes = encodeGossip(message);
  if (isDatagram && bytes.length > limits.datagramBytesMax) throw new Error("a datagram is too long");
  return decodeGossip(bytes);
}
