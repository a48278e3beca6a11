/**
 * The real replicated state of a group, and real handles of several clients, in simulated time. Each client has its own
 * clock and connection: a test can pause it, as by SIGSTOP, or cut it off.
 */
import { rulesNumberMax } from "../core/rules.ts";
import { emptyBytes } from "../core/bytes.ts";
import { encodeCommand, entrySequence, entrySession, stampEntry } from "../core/entry.ts";
import type { QuorateError } from "../core/errors.ts";
import { groupName, logIndex, term } from "../core/ids.ts";
import type { AnyStateMachine } from "../core/machine.ts";
import { AskingGateway } from "../net/asking-gateway.ts";
import { GroupClient } from "./group-client.ts";
import type { ChangesResult, GroupStatus, NowResult, QueryResult } from "../net/gateway.ts";
import { ReplicatedState } from "../state/index.ts";
import { FakeClock, settle } from "./test-clock.ts";

export const beginningMs = 1_767_225_600_000;
const changesMax = 1000;
/** The usual delay of a message. */
const travelMs = 1;
const stepMs = 10;

interface Poll {
  readonly filter: Uint8Array;
  readonly from: number;
  readonly done: (result: ChangesResult) => void;
}

export class SmallWorld {
  nowMs = 0;
  readonly state: ReplicatedState;
  readonly #participants: Participant[] = [];
  /** The last sequence of each session. */
  readonly #sessions = new Map<number, number>();
  #aheadMs = 0;
  #events: { readonly atMs: number; readonly task: () => void }[] = [];

  constructor(machines: Readonly<Record<string, AnyStateMachine>>, rules: number = rulesNumberMax) {
    this.state = new ReplicatedState(machines, rules);
  }

  join(name: string): Participant {
    const participant = new Participant(this, name);
    this.#participants.push(participant);
    return participant;
  }

  /** Lets time pass for all clients that are not paused. */
  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    await settle();
    while (this.nowMs < endMs) {
      this.nowMs = Math.min(endMs, this.nowMs + stepMs);
      const due = this.#events.filter(({ atMs }) => atMs <= this.nowMs);
      this.#events = this.#events.filter(({ atMs }) => atMs > this.nowMs);
      for (const { task } of due) task();
      for (const participant of this.#participants) participant.catchUp();
      await settle();
    }
  }

  /** The result of a promise that settles while this much time passes. */
  async during<T>(ms: number, promise: Promise<T>): Promise<T> {
    const [result] = await Promise.allSettled([promise, this.pass(ms)]);
    if (result.status === "rejected") throw result.reason;
    return result.value;
  }

  after(delayMs: number, task: () => void): void {
    this.#events.push({ atMs: this.nowMs + delayMs, task });
  }

  /** Closes all sessions, as a group does with the least active ones when it has too many. */
  closeSessions(): void {
    const last = [...this.#sessions];
    for (const [session, sequence] of last) {
      const header = {
        kind: "closeSession",
        session,
        sequence: sequence + 1,
        unsettled: sequence + 1,
      } as const;
      this.decide(encodeCommand(header, emptyBytes));
    }
    this.#sessions.clear();
  }

  /** A new leader begins with an entry without a command. */
  changeLeader(): void {
    this.setClockForward(0);
  }

  /** Sets the leader's clock forward. Like a real leader, it first appends an entry without a command. */
  setClockForward(ms: number): void {
    this.#aheadMs += ms;
    this.decide(encodeCommand({ kind: "noop", session: 0, sequence: 0, unsettled: 0 }, emptyBytes));
  }

  /** Decides a command and returns its answer. */
  decide(command: Uint8Array): Uint8Array {
    if (entrySequence(command, 0) > 0)
      this.#sessions.set(entrySession(command, 0), entrySequence(command, 0));
    const entry = command.slice();
    const time = (beginningMs + this.nowMs + this.#aheadMs) * 1000;
    stampEntry(entry, 0, logIndex(this.state.applied + 1), term(1), time);
    const answer = this.state.apply(entry, 0).slice();
    for (const participant of this.#participants) participant.connection.look();
    return answer;
  }
}

export class Participant {
  readonly clock: FakeClock;
  readonly client: GroupClient;
  readonly connection: Connection;
  isStopped = false;
  readonly #world: SmallWorld;

  constructor(world: SmallWorld, name: string) {
    this.#world = world;
    // Sessions get random numbers, so each client needs a seed of its own.
    this.clock = new FakeClock(
      Array.from(name).reduce((seed, letter) => seed * 31 + letter.charCodeAt(0), 7),
    );
    const { clock } = this;
    // Claims must have different names in different processes.
    const unique = (): string => `${name}-${FakeClock.prototype.unique.call(clock)}`;
    this.connection = new Connection(world, this);
    this.client = new GroupClient({
      gateway: this.connection,
      proposer: name,
      clock: Object.assign(clock, { unique }),
    });
  }

  /** Advances the client's clock to the world's time. Timers that were due in the meantime run now, in order. */
  catchUp(): void {
    if (!this.isStopped) this.clock.advance(this.#world.nowMs - this.clock.passedMs());
  }

  /** Resumes the client as if its machine had slept since it was paused: its timers did not advance. */
  wake(): void {
    this.clock.sleep(this.#world.nowMs - this.clock.passedMs());
    this.isStopped = false;
  }
}

class Connection extends AskingGateway {
  readonly group = groupName("small");
  isCut = false;
  /** How long a request travels. */
  requestMs: number = travelMs;
  #isLeaderless = false;
  readonly #world: SmallWorld;
  readonly #owner: Participant;
  readonly #polls = new Set<Poll>();

  constructor(world: SmallWorld, owner: Participant) {
    super();
    this.#world = world;
    this.#owner = owner;
  }

  propose(commands: readonly Uint8Array[]): void {
    const copies = commands.map((command) => command.slice());
    if (this.#isLeaderless)
      for (const command of copies)
        this.refused(entrySession(command, 0), entrySequence(command, 0), { kind: "notLeader" });
    this.#send(() => {
      for (const command of copies) {
        const answer = this.#world.decide(command);
        const [session, sequence] = [entrySession(command, 0), entrySequence(command, 0)];
        this.#bring(() => this.answered(session, sequence, answer));
      }
    });
  }

  override query(question: Uint8Array, _at: string, done: (result: QueryResult) => void): () => void {
    this.#send(() => {
      const bytes = this.#world.state.query(question).slice();
      this.#bring(() => done({ kind: "reply", bytes }));
    });
    return () => {};
  }

  override changes(filter: Uint8Array, from: number, done: (result: ChangesResult) => void): () => void {
    const poll = { filter, from, done };
    this.#polls.add(poll);
    this.#send(() => this.look());
    return () => this.#polls.delete(poll);
  }

  ask(kind: string): never {
    throw new Error(`this group takes no requests of kind ${kind}`);
  }

  /** Answers the pending polls that have new changes. */
  look(): void {
    for (const poll of this.#polls) {
      const result = this.#world.state.changes(poll.filter, poll.from, changesMax);
      if (result.kind === "changes" && result.changes.length === 0) continue;
      if (this.isCut) continue;
      this.#polls.delete(poll);
      this.#bring(() => poll.done(result));
    }
  }

  cut(): void {
    this.isCut = true;
  }

  /** Like `cut`, but the agent refuses all commands from now on. */
  loseLeader(): void {
    this.isCut = true;
    this.#isLeaderless = true;
  }

  mend(): void {
    this.isCut = false;
    this.#isLeaderless = false;
    this.interrupted();
    this.look();
  }

  now(done: (result: NowResult) => void): () => void {
    this.#send(() => this.#bring(() => done({ kind: "now", index: this.#world.state.applied })));
    return () => {};
  }

  status(): GroupStatus | undefined {
    return undefined;
  }

  problem(): QuorateError | undefined {
    return undefined;
  }

  close(): void {
    this.#polls.clear();
  }

  refreshStatus(): () => void {
    return () => {};
  }

  /** Sends a request. */
  #send(arrive: () => void): void {
    if (!this.isCut) this.#world.after(this.requestMs, arrive);
  }

  /** Sends an answer back. While the client is paused, the answer waits. */
  #bring(arrive: () => void): void {
    if (this.isCut) return;
    this.#world.after(travelMs, () => {
      if (this.#owner.isStopped) this.#bring(arrive);
      else arrive();
    });
  }
}
