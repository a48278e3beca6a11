/**
 * An in-memory group of cores, stepped by hand. A test decides which messages arrive, what becomes durable, which agents are
 * paused, and which lose power. The cluster builds its own log from the records, to check what a core reports.
 */
import {
  agentId,
  assert,
  clearOutbox,
  concatBytes,
  createOutbox,
  encodeCommand,
  encodeText,
  membersOf,
  entryLength,
  present,
  Prng,
  stampEntry,
  unknownMembers,
  type AgentId,
  type LogIndex,
  type MemberChange,
  type Members,
  type Micros,
  type Outbox,
  type QuorumSizes,
  type RecordNumber,
  type Run,
  type Send,
  type Term,
} from "../../core/index.ts";
import { encodeMembers } from "../fields.ts";
import type { Append, LogProtocol, LogRecord } from "../messages.ts";
import type { HibernationOptions, LogLimits, Remembered, ThriftOptions } from "../options.ts";
import type { ReplicatedLog } from "../replicated-log.ts";
import { createCore } from "./test-mechanism.ts";
import { digestOf, entriesOf, TestAgent, type Entry, type Envelope, type Word } from "./test-agent.ts";
import { TestSnapshots } from "./test-snapshots.ts";

export { shown, type Entry, type Envelope, type TestAgent, type Word } from "./test-agent.ts";

export interface ClusterOptions {
  readonly voters?: number;
  readonly learners?: number;
  readonly seed?: number;
  readonly limits?: Partial<LogLimits>;
  readonly hibernation?: HibernationOptions;
  /** The priorities of agents 1, 2, …; all others have the default. */
  readonly priorities?: readonly number[];
  /** The agents that read by lease and pledge. Default: none. */
  readonly leases?: readonly boolean[] | "all";
  readonly thrift?: ThriftOptions | undefined;
  /** The key of an agent that starts. Default: it does not know its own. */
  readonly keyOf?: (id: AgentId) => Uint8Array;
  /** Undefined: majorities. */
  readonly quorums?: QuorumSizes;
}

export const electionTimeoutMs = [150, 300] as const;
export const heartbeatMs = 50;

/** Like "+a4 ~a3 -a2": a4 becomes a voter, a3 a learner, a2 is removed. */
export function changeOf(text: string): MemberChange {
  const kinds = { "+": "voter", "~": "learner", "-": "removed" } as const;
  const steps = text.split(" ").map((step) => {
    return { kind: kinds[step[0] as keyof typeof kinds], id: agentId(step.slice(1)) };
  });
  return { steps };
}

export function command(text: string, sequence = 1): Uint8Array {
  return encodeCommand({ kind: "command", session: 7, sequence, unsettled: 0 }, encodeText(text));
}

/** An entry with a command or members. A bare term stands for the command `t<term>i<index>`. */
export type Content = number | readonly [term: number, what: string | Members];

/** Entries as their leaders would have made them. */
export function runOf(first: number, ...contents: readonly Content[]): Run {
  const entries = contents.map((content, position) => {
    const index = first + position;
    const [term, what] = typeof content === "number" ? [content, `t${content}i${index}`] : content;
    const header = { kind: "members", session: 0, sequence: 0, unsettled: 0 } as const;
    const entry = typeof what === "string" ? command(what) : encodeCommand(header, encodeMembers(what));
    stampEntry(entry, 0, index as LogIndex, term as Term, index);
    return entry;
  });
  const last = (first + contents.length - 1) as LogIndex;
  return { first: first as LogIndex, last, bytes: concatBytes(entries) };
}

/** From the leader of `term`. `prev`: index and term of the entry before the runs. */
export function append(
  term: number,
  prev: readonly [number, number],
  commit: number,
  ...runs: readonly Run[]
): Append {
  const [prevIndex, prevTerm] = prev as readonly [LogIndex, Term];
  return { kind: "append", term: term as Term, prevIndex, prevTerm, commit: commit as LogIndex, runs };
}

export class TestCluster {
  readonly options: ClusterOptions;
  readonly members: Members;
  readonly agents: TestAgent[] = [];
  readonly now: { monotonic: Micros; wall: Micros; slack?: Micros; paused?: Micros } = {
    monotonic: 1_000_000 as Micros,
    wall: 5_000_000 as Micros,
  };
  readonly prng: Prng;
  /** Starts as in the options. A change takes effect at an agent's next restart. */
  leases: readonly boolean[] | "all";
  /** Messages in flight. */
  wire: Envelope[] = [];
  /** Handles snapshots. */
  readonly snapshots: TestSnapshots = new TestSnapshots(this);
  /** Broken links, as `from>to`. */
  readonly cut: Set<string> = new Set();
  /** Called with every message sent. */
  onSent: (envelope: Envelope) => void = () => {};
  readonly #out: Outbox<LogProtocol> = createOutbox();
  #beforeDelivery: (() => void) | undefined;

  constructor(options: ClusterOptions = {}) {
    const { voters = 3, learners = 0, seed = 1, leases = [] } = options;
    this.options = options;
    const names = Array.from({ length: voters + learners }, (_, position) => agentId(`a${position + 1}`));
    this.members = membersOf(names.slice(0, voters), names.slice(voters), options.quorums);
    this.prng = new Prng(seed);
    this.leases = leases;
    for (const id of names) this.#add(id, this.members);
  }

  #add(id: AgentId, founding: Members, at: number = this.agents.length): TestAgent {
    const agent = new TestAgent(id, founding, this.#core(id, founding, [], 1));
    this.agents[at] = agent;
    return agent;
  }

  #core(
    self: AgentId,
    members: Members,
    records: readonly LogRecord[],
    next: number,
    remembers?: Remembered,
  ): ReplicatedLog {
    const { limits = {}, hibernation, priorities = [] } = this.options;
    const position = Number(self.slice(1)) - 1;
    const leaseReads = this.leases === "all" || this.leases[position];
    const timings = { electionTimeoutMs, heartbeatMs, hibernation };
    const own = {
      self,
      members,
      remembers,
      publicKey: this.options.keyOf?.(self),
      prng: this.prng.fork(),
      priority: priorities[position],
      leaseReads,
      thrift: this.options.thrift,
    };
    return createCore({ ...own, ...timings, limits }, { records, next: next as RecordNumber });
  }

  /** By number from 1: agent 1 is "a1". */
  agent(number: number): TestAgent {
    return present(this.agents[number - 1], "a cluster has that agent");
  }

  find(id: AgentId): TestAgent {
    return this.agent(Number(id.slice(1)));
  }

  get leader(): TestAgent | undefined {
    return this.agents.findLast((agent) => agent.running && agent.core.role === "leader");
  }

  // ── single steps ──

  /** Gives one input to one core, and handles its outbox. */
  step<T>(agent: TestAgent, input: (core: ReplicatedLog, out: Outbox<LogProtocol>) => T): T {
    assert(!agent.down, "a crashed agent takes no input");
    const result = this.#attempt(() => input(agent.core, this.#out));
    this.#drain(agent);
    agent.core.checkInvariants();
    return result;
  }

  /** An input that throws sends nothing. */
  #attempt<T>(input: () => T): T {
    try {
      return input();
    } catch (error) {
      clearOutbox(this.#out);
      throw error;
    }
  }

  #drain(agent: TestAgent): void {
    const out = this.#out;
    for (const send of out.sends.toArray()) this.#send(agent, send);
    agent.write(out.records.toArray());
    for (const send of out.sendsOnceDurable.toArray()) {
      agent.promises.push({ after: agent.records.length, envelope: envelope(agent.id, send) });
    }
    assert(out.commits.count === 0 || agent.restoring === undefined, "R33: no entries during a restore");
    agent.commits.push(...out.commits.toArray());
    agent.loads.push(...out.loads.toArray());
    agent.transfers.push(...out.transfers.toArray());
    for (const event of out.events.toArray()) {
      agent.events.push(event);
      if (event.kind !== "restore") continue;
      agent.restoring = event.snapshot;
      agent.commits = [];
    }
    clearOutbox(out);
    this.#noteNeeded(agent);
    this.#release(agent);
  }

  #noteNeeded(agent: TestAgent): void {
    const { neededFrom } = agent.core;
    const before = agent.needed.at(-1) ?? 1;
    if (neededFrom === before) return;
    assert(neededFrom > before, "R31: neededFrom never falls");
    assert(neededFrom <= agent.durable + 1, "R31: only durable records replace older ones");
    agent.needed.push(neededFrom);
  }

  #send(agent: TestAgent, send: Send<Word>): void {
    const sent = envelope(agent.id, send);
    const { message } = sent;
    if (message.kind === "preVoteRequest" || message.kind === "ballotRequest") agent.preVote = message;
    this.onSent(sent);
    this.wire.push(sent);
  }

  #release(agent: TestAgent): void {
    while (agent.promises[0] !== undefined && agent.promises[0].after <= agent.durable) {
      const { envelope: sent } = agent.promises.shift()!;
      this.onSent(sent);
      this.wire.push(sent);
    }
  }

  wake(agent: TestAgent): void {
    this.step(agent, (core, out) => core.wake(this.now, out));
    assert(agent.core.deadline > this.now.monotonic, "after a wake the deadline is later");
  }

  /** The disk completes all records up to `through`. */
  sync(agent: TestAgent, through: number = agent.records.length): void {
    if (agent.down || through <= agent.durable) return;
    agent.durable = through;
    this.#release(agent);
    this.step(agent, (core, out) => core.durable(through as RecordNumber, this.now, out));
  }

  /** Delivers a message, unless its receiver is down or the link is broken. */
  deliver({ from, to, message }: Envelope): void {
    const receiver = this.agents.find(({ id }) => id === to);
    if (receiver === undefined || !receiver.running || this.cut.has(`${from}>${to}`)) return;
    this.step(receiver, (core, out) => core.receive(from, message, this.now, out));
  }

  /** Sends a message from an agent that may not be a member. */
  tell(to: TestAgent, from: string, message: Word): void {
    this.step(to, (core, out) => core.receive(agentId(from), message, this.now, out));
  }

  /** Reports a link change to an agent. */
  tellLink(agent: TestAgent, peer: TestAgent, up: boolean): void {
    this.step(agent, (core, out) => core.linkChanged(peer.id, up, this.now, out));
  }

  apply(agent: TestAgent): void {
    const commit = agent.running ? agent.commits.shift() : undefined;
    if (commit === undefined) return;
    const { run } = commit;
    assert(run.first === agent.applied + 1, "R10: runs come in order");
    agent.committed.push(...entriesOf(run));
    agent.applied = run.last;
    const digest = commit.digestAfter
      ? digestOf(agent.committed, agent.wrongState ? ", or so" : "")
      : undefined;
    this.step(agent, (core, out) => core.applied(run.last, digest, this.now, out));
  }

  /** Answers the oldest journal load, by folding records as a driver does. */
  load(agent: TestAgent): void {
    const asked = agent.running ? agent.loads.shift() : undefined;
    if (asked === undefined) return;
    const run = this.readJournal(agent, asked.first, asked.bytesMax);
    this.step(agent, (core, out) => core.loaded(asked.ticket, run, this.now, out));
  }

  readJournal(agent: TestAgent, first: LogIndex, bytesMax: number): Run | undefined {
    const from = agent.core.recordOf(first);
    if (from === undefined) return undefined;
    assert(from >= agent.core.neededFrom, "R31: loads need no record below neededFrom");
    const held: Uint8Array[] = [];
    for (const record of agent.records.slice(from - 1)) {
      if (record.kind !== "entries") continue;
      const { run } = record;
      held.length = Math.min(held.length, Math.max(0, run.first - first));
      let index: number = run.first;
      for (let offset = 0; offset < run.bytes.byteLength; index++) {
        const end = offset + entryLength(run.bytes, offset);
        if (index === first + held.length) held.push(run.bytes.subarray(offset, end));
        offset = end;
      }
    }
    let byteLength = 0;
    const chosen = held.filter((bytes, position) => {
      byteLength += bytes.byteLength;
      return position === 0 || byteLength <= bytesMax;
    });
    if (chosen.length === 0) return undefined;
    return { first, last: (first + chosen.length - 1) as LogIndex, bytes: concatBytes(chosen) };
  }

  // ── faults ──

  /** Cuts the power. The first `surviving` unsynced records survive. */
  crash(agent: TestAgent, surviving = 0): void {
    agent.down = true;
    agent.keepRecords(agent.durable + surviving);
    agent.durable = agent.records.length;
    agent.promises = [];
    agent.commits = [];
    agent.loads = [];
    agent.transfers = [];
    agent.restoring = undefined;
    agent.events = [];
    agent.committed = [];
    agent.applied = 0 as LogIndex;
  }

  /** `from`: the first record that the journal returns; see `TestAgent.needed`. `remembers`: what its host remembers. */
  restart(agent: TestAgent, from: number = agent.needed.at(-1) ?? 1, remembers?: Remembered): void {
    const { records } = agent;
    const held = records.slice(from - 1);
    agent.core = this.#core(agent.id, agent.founding, held, records.length + 1, remembers);
    agent.needed = [agent.core.neededFrom];
    assert(agent.core.neededFrom >= from, "R31: recovery needs nothing that it did not get");
    const { base } = agent.core;
    if (base !== undefined) this.snapshots.become(agent, base);
    agent.down = false;
    agent.asleep = false;
    this.wake(agent);
  }

  /** Breaks all links of this agent. */
  isolate(agent: TestAgent): void {
    for (const other of this.agents) {
      if (other === agent) continue;
      this.cut.add(`${agent.id}>${other.id}`);
      this.cut.add(`${other.id}>${agent.id}`);
    }
  }

  heal(): void {
    this.cut.clear();
  }

  // ── larger steps ──

  /** Delivers, syncs, applies and loads until nothing is left to do. Time stands still. */
  settle(): void {
    for (let rounds = 0; rounds < 10_000; rounds++) {
      let busy = false;
      this.#beforeDelivery?.();
      const arriving = this.wire;
      this.wire = [];
      for (const sent of arriving) {
        busy = true;
        this.deliver(sent);
      }
      for (const agent of this.agents) {
        if (!agent.running) continue;
        if (!agent.diskHangs && agent.durable < agent.records.length) {
          busy = true;
          this.sync(agent);
        }
        for (; agent.commits.length > 0; busy = true) this.apply(agent);
        for (; agent.loads.length > 0; busy = true) this.load(agent);
        for (; this.snapshots.flow && agent.transfers.length > 0; busy = true) this.snapshots.ship(agent);
        for (; agent.restoring !== undefined; busy = true) this.snapshots.restore(agent);
      }
      for (; this.snapshots.flow && this.snapshots.underWay.length > 0; busy = true) this.snapshots.land();
      if (!busy) return;
    }
    assert(false, "the cluster settles");
  }

  /** Advances time in steps of a millisecond. Everything else happens at once. */
  run(milliseconds: number): void {
    for (let passed = 0; passed < milliseconds; passed++) {
      this.pass(1);
      for (const agent of this.agents) {
        if (agent.running && agent.core.deadline <= this.now.monotonic) this.wake(agent);
      }
      this.settle();
    }
  }

  /** Advances the clocks without waking any agent. */
  pass(milliseconds: number): void {
    this.now.monotonic = (this.now.monotonic + milliseconds * 1000) as Micros;
    this.now.wall = (this.now.wall + milliseconds * 1000) as Micros;
  }

  /** Wakes all agents, and lets agent 1 win the election. */
  start(): this {
    for (const agent of this.agents) this.wake(agent);
    this.settle();
    this.elect(this.agent(1));
    return this;
  }

  elect(agent: TestAgent): void {
    this.step(agent, (core, out) => core.campaign(this.now, out));
    this.settle();
  }

  /** Adds an agent that is about to join and knows nothing of the group. `founding`: it takes itself for a founder. */
  join(founding?: Members): TestAgent {
    const agent = this.joinUnwoken(founding);
    this.wake(agent);
    return agent;
  }

  /** The same, before its first wake. */
  joinUnwoken(founding: Members = unknownMembers): TestAgent {
    return this.#add(agentId(`a${this.agents.length + 1}`), founding);
  }

  /** Replaces an agent with a lost disk by a new one of the same name. */
  replace(number: number, founding: Members = unknownMembers): TestAgent {
    const agent = this.#add(this.agent(number).id, founding, number - 1);
    this.wake(agent);
    return agent;
  }

  change(agent: TestAgent, text: string): ReturnType<ReplicatedLog["changeMembers"]> {
    return this.step(agent, (core, out) => core.changeMembers(changeOf(text), this.now, out));
  }

  propose(agent: TestAgent, ...values: string[]): ReturnType<ReplicatedLog["propose"]> {
    const commands = values.map((text, position) => command(text, position + 1));
    return this.step(agent, (core, out) => core.propose(commands, this.now, out));
  }

  /** Transfers leadership to agent `to`, or to the best one. */
  transfer(agent: TestAgent, to?: number): ReturnType<ReplicatedLog["transferLeadership"]> {
    const target = to === undefined ? undefined : this.agent(to).id;
    return this.step(agent, (core, out) => core.transferLeadership(target, this.now, out));
  }

  read(agent: TestAgent): ReturnType<ReplicatedLog["read"]> {
    return this.step(agent, (core, out) => core.read(this.now, out));
  }

  /** Holds back the matching messages while `steps` settle the cluster, and returns them. */
  delay(fits: (sent: Envelope) => boolean, steps: () => void): Envelope[] {
    const held: Envelope[] = [];
    this.#beforeDelivery = () => held.push(...this.take(fits));
    steps();
    this.#beforeDelivery = undefined;
    return held;
  }

  /** Removes the matching messages in flight and returns them. */
  take(fits: (sent: Envelope) => boolean): Envelope[] {
    const taken = this.wire.filter((sent) => fits(sent));
    this.wire = this.wire.filter((sent) => !fits(sent));
    return taken;
  }
}

function envelope(from: AgentId, send: Send<Word>): Envelope {
  return { from, to: send.to as AgentId, channel: send.channel, message: send.message };
}

export function is(kind: string): (sent: Envelope) => boolean {
  return (sent) => sent.message.kind === kind;
}

export const leads = (agent: TestAgent): boolean => agent.core.role === "leader";

/** After the first wakes, before any election. */
export function woken(options: ClusterOptions = {}): TestCluster {
  const cluster = new TestCluster(options);
  for (const agent of cluster.agents) cluster.wake(agent);
  cluster.settle();
  return cluster;
}

/** The commands in a log, without the leader's own entries. */
export function texts(log: readonly Entry[]): string[] {
  return log.map(({ text }) => text).filter((text) => text !== "" && !text.startsWith("members "));
}

/** The configurations in a log. */
export function configurations(log: readonly Entry[]): string[] {
  return log
    .filter(({ text }) => text.startsWith("members "))
    .map(({ text }) => text.slice("members ".length));
}
