/**
 * Simulates a PBFT group from a seed. Some of its cores may lie, the network delays, loses, repeats and cuts messages, and disks take time.
 * We check the correct members all the time.
 */
import { AssertionError } from "../../core/assert.ts";
import { encodeCommand } from "../../core/entry.ts";
import type { AgentId, GroupName, LogIndex, Ticket } from "../../core/ids.ts";
import { MalformedError } from "../../core/errors.ts";
import { Prng } from "../../core/prng.ts";
import { encodeText } from "../../core/text.ts";
import type { PbftProtocol } from "../../pbft/messages.ts";
import type { PbftLimits, PbftOptions } from "../../pbft/options.ts";
import { PbftState } from "../../pbft/state.ts";
import { EventQueue } from "../world/event-queue.ts";
import { Violation } from "../violation.ts";
import { Checker } from "./checker.ts";
import { ClockWatch } from "./clock-watch.ts";
import { asOnWire, Member, wallStart, type GroupMessage, type TakenSnapshot } from "./member.ts";
import { SimulatedKeys } from "./simulated-keys.ts";
import { RecordWatch } from "./record-watch.ts";
import { SignatureWatch } from "./signature-watch.ts";
import { ViewWatch } from "./view-watch.ts";
import { Trace, type TraceSink } from "../tracing/trace.ts";

export interface ByzantineOptions {
  readonly seed: number;
  readonly members: number;
  /** The log starts after this index. */
  readonly startsBehind: LogIndex;
  readonly limits: Partial<PbftLimits>;
  /** A message takes this long, and `delayMicros` more on average. */
  readonly delayMinMicros: number;
  readonly delayMicros: number;
  /** Probabilities per message. */
  readonly loss: number;
  readonly repetition: number;
  /** Maximum time to apply entries and to take a snapshot, in microseconds. */
  readonly applyMicros: number;
  readonly snapshotMicros: number;
  /** A journal drops this many records at a time. With 1, recovery starts at the first needed record, as the real one does. */
  readonly segmentRecords: number;
  /** Multiplies the timeouts, for slow links. */
  readonly timeoutFactor: number;
  /** Prefix of the members' names. */
  readonly prefix: string;
  readonly trace?: TraceSink | undefined;
}

const usualOptions = {
  startsBehind: 0 as LogIndex,
  limits: {},
  delayMinMicros: 0,
  segmentRecords: 8,
  timeoutFactor: 1,
  prefix: "m",
  delayMicros: 500,
  loss: 0,
  repetition: 0,
  applyMicros: 1,
  snapshotMicros: 3000,
} as const;

/** Replaces a message of a liar to one receiver by any number of others. */
export type Lie = (message: GroupMessage, to: AgentId) => readonly GroupMessage[];

/** How a faulty member behaves. An empty object stands for a member that lost its disk or has a twin. */
export interface Liar {
  readonly lie?: Lie;
  /** Gets each message to the liar, in addition to its core. */
  readonly hears?: (message: GroupMessage) => void;
  /** Changes the snapshots that it sends. */
  readonly forgeSnapshot?: (taken: TakenSnapshot, to: AgentId) => TakenSnapshot;
}

/** Maximum error of a clock that works. */
export const wallErrorMax = 2_000_000;
const storyLinesMax = 60;

export class ByzantineGroup {
  readonly options: ByzantineOptions;
  readonly events: EventQueue = new EventQueue();
  readonly prng: Prng;
  readonly names: readonly AgentId[];
  readonly keys: SimulatedKeys;
  /** All members, with twins at the end. */
  readonly members: Member[];
  readonly liars: Map<AgentId, Liar> = new Map();
  readonly trace: Trace | undefined;
  readonly checker: Checker;
  readonly signatures: SignatureWatch;
  readonly records: RecordWatch;
  readonly views: ViewWatch;
  readonly clocks: ClockWatch = new ClockWatch(this);
  /** Directions that are cut, as "from to". */
  readonly cuts: Set<string> = new Set();
  /** Kinds of messages that a member does not get. */
  readonly deaf: Map<AgentId, ReadonlySet<GroupMessage["kind"]>> = new Map();
  /** Factors for the delay of slow directions, as "from to". */
  readonly slow: Map<string, number> = new Map();
  /** Duration of syncs, in microseconds. */
  readonly syncMicros: Map<AgentId, number> = new Map();
  /** Whether a message can pass between these two, which matters for twins. An undefined message is a snapshot. */
  isLinked: (from: Member, to: Member, message: GroupMessage | undefined) => boolean = () => true;
  loss: number;
  repetition: number;
  /** The random faults have ended. */
  isCalm = false;
  /** Number of messages that cores have sent, including lost ones. What liars add does not count. */
  sent = 0;
  /** By this time, all messages that were sent have arrived. */
  lastArrival = 0;
  /** The latest events, for the report of a failure. */
  readonly story: string[] = [];
  #nextCommand = 1;

  constructor(options: Pick<ByzantineOptions, "seed" | "members"> & Partial<ByzantineOptions>) {
    this.options = { ...usualOptions, ...options };
    this.prng = new Prng(options.seed);
    ({ loss: this.loss, repetition: this.repetition } = this.options);
    this.names = Array.from(
      { length: options.members },
      (_, place) => `${this.options.prefix}${place + 1}` as AgentId,
    );
    this.trace = options.trace && new Trace(this.events, options.trace, this.names);
    this.trace?.begin("pbft", options.seed, undefined);
    this.keys = new SimulatedKeys(this.names);
    this.checker = new Checker(this.liars, this.clocks);
    const state = new PbftState(this.optionsOf(this.names[0]!, this.prng));
    this.signatures = new SignatureWatch(state, this.liars);
    this.records = new RecordWatch(state, this.liars);
    this.views = new ViewWatch(state, this.liars);
    this.members = this.names.map((id) => new Member(id, this));
  }

  optionsOf(id: AgentId, prng: Prng): PbftOptions {
    const { timeoutFactor } = this.options;
    return {
      self: id,
      cluster: new Uint8Array(16),
      group: "main" as GroupName,
      members: this.keys.members,
      cryptography: this.keys.of(id),
      prng: prng.fork(),
      patienceMs: [100 * timeoutFactor, 200 * timeoutFactor],
      statusMs: 30 * timeoutFactor,
      startsBehind: this.options.startsBehind,
      limits: this.options.limits,
    };
  }

  /** The correct wall-clock time. */
  get wall(): number {
    return this.events.now + wallStart;
  }

  get correct(): readonly Member[] {
    return this.members.filter(({ id, isLost }) => !isLost && !this.liars.has(id));
  }

  // ── running ──

  start(): void {
    for (const member of this.members) member.start();
  }

  /** Adds a second member with the name and key of an existing one. Both count as liars. */
  addTwin(id: AgentId): Member {
    this.liars.set(id, {});
    const twin = new Member(id, this);
    this.members.push(twin);
    return twin;
  }

  /** Proposes new commands in one request. */
  propose(member: Member, count = 1): void {
    this.proposeNamed(
      member,
      Array.from({ length: count }, (_, at) => `command ${this.#nextCommand + at}`),
    );
  }

  /** Names must be unique in a run. */
  proposeNamed(member: Member, names: readonly string[]): void {
    const first = this.#nextCommand;
    this.#nextCommand += names.length;
    for (const name of names) this.checker.proposed(name, this.events.now);
    const isTaken = member.propose(names.map((name, at) => commandOf(name, first + at)));
    if (isTaken) for (const name of names) this.checker.accepted(name, member);
  }

  /** Returns undefined if the member is down. */
  read(member: Member): Ticket | undefined {
    const ticket = member.read();
    if (ticket !== undefined) this.checker.asked(member, ticket);
    return ticket;
  }

  /** Runs for this long. */
  run(micros: number): void {
    let isOver = false;
    this.events.after(micros, () => {
      isOver = true;
    });
    while (!isOver) this.events.step();
  }

  note(what: string): void {
    this.trace?.write("fault", undefined, { what });
    this.story.push(`${(this.events.now / 1000).toFixed(1)} ms: ${what}`);
    if (this.story.length > storyLinesMax) this.story.shift();
  }

  /** A member's core has reported an event. */
  reported(member: Member, event: PbftProtocol["event"]): void {
    if (event.kind === "readable") this.checker.readable(member, event.ticket);
    if (event.kind === "readRefused") this.checker.refused(member, event.ticket);
    if (this.liars.has(member.id)) return;
    if (event.kind === "lied") this.trace?.write("believe", member.id, { of: event.accused, is: "lying" });
    if (event.kind === "lied") this.signatures.accused(member.id, event.accused, event.evidence);
    if (event.kind === "diverged")
      throw new Violation("equalDigests", `${member.id} is told that its state at ${event.index} is wrong`);
  }

  /** An error of a correct member ends the run. A liar may fail, and just crashes. */
  failed(member: Member, error: unknown): void {
    if (error instanceof Violation) throw error;
    if (!this.liars.has(member.id)) {
      const detail = error instanceof Error ? error.message : String(error);
      throw new Violation("noCrash", `${member.id}: ${detail}`, { cause: error });
    }
    this.note(`${member.id}, a liar, fails: ${String(error)}`);
    member.crash();
  }

  // ── the network ──

  setCut(from: AgentId, to: AgentId, isCut: boolean): void {
    const link = `${from} ${to}`;
    if (isCut !== this.cuts.has(link)) this.trace?.write(isCut ? "cut" : "mend", from, { to });
    if (isCut) this.cuts.add(link);
    else if (this.cuts.delete(link)) this.#of(to)?.linkChanged(from, true);
  }

  /** Cuts or restores both directions. */
  cut(one: AgentId, other: AgentId, isCut = true): void {
    this.setCut(one, other, isCut);
    this.setCut(other, one, isCut);
  }

  /** Cuts or restores all links of a member. */
  isolate(id: AgentId, isCut = true): void {
    for (const other of this.names) if (other !== id) this.cut(id, other, isCut);
  }

  #of(id: AgentId): Member | undefined {
    return this.members.find((member) => member.id === id);
  }

  send(from: Member, to: AgentId, message: GroupMessage): void {
    this.sent += 1;
    const lie = this.liars.get(from.id)?.lie;
    if (!this.liars.has(from.id)) {
      this.signatures.sent(from.id, message);
      if (message.kind === "status" && message.complains) this.views.complained(from.id, message.view);
    }
    if (lie === undefined) this.#transmit(from, to, message);
    else
      for (const said of lie(message, to)) this.#transmit(from, to, said === message ? said : onWire(said));
  }

  /** Sends a message that the liar's core did not produce. */
  sendAsLiar(from: AgentId, to: AgentId, message: GroupMessage, afterMicros: number): void {
    this.events.after(afterMicros, () => this.#transmit(this.#of(from)!, to, onWire(message)));
  }

  #transmit(from: Member, to: AgentId, message: GroupMessage | undefined): void {
    if (message === undefined) return;
    this.trace?.passed("send", from.id, to, message);
    if (this.liars.has(from.id)) this.#noteRequests(message);
    if (this.cuts.has(`${from.id} ${to}`) || this.deaf.get(to)?.has(message.kind)) return;
    if (this.prng.chance(this.loss)) return;
    const copies = this.repetition > 0 && this.prng.chance(this.repetition) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++)
      this.#later(from, to, message, (member) => member.receive(from.id, message));
    this.liars.get(to)?.hears?.(message);
  }

  #noteRequests(message: GroupMessage): void {
    const requests = message.kind === "request" ? [message.request] : [];
    if (message.kind === "prePrepare") requests.push(...message.batch.requests);
    for (const request of requests) {
      const proposer = this.names[request.proposer];
      if (proposer !== undefined && this.liars.has(proposer)) this.checker.askedByLiar(request);
    }
  }

  /** Sends a snapshot; undefined: it is deleted. */
  transfer(from: Member, to: AgentId, taken: TakenSnapshot | undefined): void {
    const forgeSnapshot = this.liars.get(from.id)?.forgeSnapshot;
    const sent = taken && forgeSnapshot ? forgeSnapshot(taken, to) : taken;
    if (this.cuts.has(`${from.id} ${to}`)) return;
    this.#later(from, to, undefined, (member) => member.offer(from.id, sent));
  }

  #later(from: Member, to: AgentId, message: GroupMessage | undefined, task: (member: Member) => void): void {
    const factor = this.slow.get(`${from.id} ${to}`) ?? 1;
    const delay =
      1 + (this.options.delayMinMicros + this.prng.exponential(this.options.delayMicros)) * factor;
    this.lastArrival = Math.max(this.lastArrival, this.events.now + delay);
    this.events.after(delay, () => {
      for (const member of this.members) {
        if (member.id === to && this.isLinked(from, member, message)) task(member);
      }
    });
  }
}

export function commandOf(name: string, sequence: number): Uint8Array {
  return encodeCommand({ kind: "command", session: 1, sequence, unsettled: 1 }, encodeText(name));
}

/** The message as its receiver decodes it. Undefined: it can't be encoded, or the receiver rejects it as malformed. */
function onWire(message: GroupMessage): GroupMessage | undefined {
  try {
    return asOnWire(message);
  } catch (error) {
    if (error instanceof MalformedError || error instanceof AssertionError) return undefined;
    throw error;
  }
}
