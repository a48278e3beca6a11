/**
 * One agent of a simulated cluster: the production driver, journal, core and state with a simulated clock, disk and network.
 * It can crash, restart from its disk, and pause as by SIGSTOP. An agent with a damaged disk does not take part; it starts
 * again with an empty log once the group has removed it.
 */
import { assert, present } from "../../core/assert.ts";
import { crc32 } from "../../core/checksum.ts";
import type { Channel } from "../../core/boundary.ts";
import { entryKind, entrySequence, entrySession } from "../../core/entry.ts";
import { QuorateError } from "../../core/errors.ts";
import { microsFromMs, type AgentId, type GroupName, type Micros } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { membersOf, unknownMembers, type MemberChange } from "../../core/members.ts";
import type { Prng } from "../../core/prng.ts";
import { wireVersionMax, type WireVersion } from "../../core/wire-version.ts";
import { Driver } from "../../driver/driver.ts";
import type {
  AppliedState,
  GroupObserver,
  HostedGroup,
  QueryAnswer,
  SnapshotTaken,
} from "../../driver/hosted.ts";
import { isRulesMessage } from "../../driver/rules-messages.ts";
import { isTransfer } from "../../driver/transfer-messages.ts";
import type { DriverJournal, DriverSnapshots, JournalCallbacks } from "../../driver/world.ts";
import { journalIdBytes } from "../../journal/format.ts";
import { snapshotOfFile } from "../../journal/snapshot-format.ts";
import type { LogEnd, LogMessage, LogPromise, LogProtocol } from "../../log/messages.ts";
import type { LogOptions } from "../../log/options.ts";
import { AgentClock } from "./agent-clock.ts";
import { SimulatedProcess, type ProcessCondition, type Stalled } from "./agent-process.ts";
import { contradictions, earlierVersion, watchedState } from "./agent-state.ts";
import type { SimulatedCore } from "./parts.ts";
import type { SimulatedClient } from "../clients/client.ts";
import { checkKnowledge } from "../watches/leader-checks.ts";
import { MessageWatch } from "../watches/message-watch.ts";
import type { Mirror } from "./mirror.ts";
import type { SecondGroup } from "./second-group.ts";
import type { Stage } from "../stage.ts";
import { SimulatedDisk } from "../world/disk.ts";
import { damageJournal, damageSnapshot, rotJournal, type Damage } from "../faults/fault-atlas.ts";
import type { SimulatedMessage } from "../tracing/message-facts.ts";
import { Violation } from "../violation.ts";
import { inputNumbers, watchCore, watchRecords, type CoreInput } from "./watched.ts";
import { decodeAnswer } from "../../state/answers.ts";
import { encodeQuestion } from "../../state/envelope.ts";

const segmentBytes = 64 * 1024;
const blockBytesMax = 32 * 1024;
/** Mean time between two pieces of a snapshot. */
const snapshotStepMicros = 300;
/** An ordered network keeps the order among channels of the same number. We don't simulate the batching of `lazy`. */
const channelNumbers: Readonly<Record<Channel, number>> = {
  urgent: 0,
  lazy: 0,
  stream: 1,
  bulk: 2,
  datagram: 3,
};
/** Stands for transfer and rules messages in the running hash: the driver handles them, not the core. */
const transferNumber = 14;

/** Why an agent stopped by itself, or stopped hosting its group. */
export type StopReason = "diskFailed" | "damageFound";

export class SimulatedAgent {
  readonly index: number;
  readonly name: AgentId;
  readonly clock: AgentClock;
  /** Holds the journal. */
  readonly disk: SimulatedDisk;
  /** Holds the snapshots. Both disks fail together. */
  readonly snapshots: SimulatedDisk;
  crashes = 0;
  /** Reads in this life that have no answer yet. */
  readsWaiting = 0;
  /** The end of the driver's pause after a peer's snapshot found no room, in simulated time. */
  refusesSnapshotsUntil = 0;
  /** The slack that the driver granted with the last input (R104). */
  slackMicros = 0;
  /** Wire version; the newest after a restart. */
  version: WireVersion;
  /**
   * `hidden`: a disk is damaged, and no read has shown it yet. `found`: the agent found damage at a start and does not host its
   * group. After another crash the damage may no longer show. A successful start or a repair resets this.
   */
  damage: "none" | "hidden" | "found" = "none";
  readonly #stage: Stage;
  readonly #prng: Prng;
  readonly #secondGroup: SecondGroup | undefined;
  readonly #proposers = new Map<number, SimulatedClient>();
  readonly #process: SimulatedProcess;
  #driver: Driver | undefined;
  #group: HostedGroup | undefined;
  #core: SimulatedCore | undefined;
  #applied: AppliedState | undefined;
  /** Checks the messages of the core in this life. */
  #messageWatch: MessageWatch;

  /** `secondGroup`: another group that it hosts. */
  constructor(stage: Stage, index: number, secondGroup: SecondGroup | undefined) {
    this.#stage = stage;
    this.#secondGroup = secondGroup;
    this.index = index;
    this.name = present(stage.names[index], "every agent has a name");
    this.#prng = stage.prng.fork();
    this.#process = new SimulatedProcess(stage.events);
    const drift = stage.options.clockDriftMillionths / 1_000_000;
    const clock = {
      rate: 1 + (this.#prng.unit() * 2 - 1) * drift,
      origin: this.#prng.between(0, 1_000_000_000),
      wallOffset: this.#prng.between(-1_000_000, 1_000_000),
    };
    this.clock = new AgentClock(stage.events, clock, this.#process);
    this.disk = this.#newDisk(this.#prng.fork());
    this.version = index < stage.options.earlierAgents ? earlierVersion(index) : wireVersionMax;
    this.snapshots = this.#newDisk(this.#prng.fork());
    this.#messageWatch = this.#newWatch();
  }

  /** The agent's state according to its records. */
  get mirror(): Mirror {
    return present(this.#stage.checker.mirrors[this.index], "every agent has a mirror");
  }

  get disks(): readonly SimulatedDisk[] {
    return [this.disk, this.snapshots];
  }

  get condition(): ProcessCondition {
    return this.#process.condition;
  }

  get core(): SimulatedCore | undefined {
    return this.#core;
  }

  get applied(): number {
    return this.#group?.applied ?? 0;
  }

  digest(): Uint8Array | undefined {
    return this.#group?.digest();
  }

  /** The reply of a machine in its own state, which may be stale. Undefined: it is down, or the machine gives none. */
  queryLocally(machine: string, question: Uint8Array): Uint8Array | undefined {
    const bytes = this.#group && this.#applied?.query(encodeQuestion(machine, question));
    const answer = bytes && decodeAnswer(bytes);
    return answer?.kind === "answered" ? answer.bytes : undefined;
  }

  /** For log readers and watchers of a state machine. Undefined: it does not answer. */
  get group(): Pick<HostedGroup, "entries" | "changes"> | undefined {
    return this.condition === "running" ? this.#group : undefined;
  }

  leads(): boolean {
    return this.#core?.role === "leader";
  }

  // ── lifecycle ──

  start(): void {
    this.#process.start();
    // After this downtime the page cache is gone: the agent reads what the disks have.
    if (this.damage !== "none") for (const disk of this.disks) disk.evict();
    try {
      this.#driver = this.#makeDriver();
      this.#secondGroup?.host(this.index, this.#driver);
      // A disk error may have stopped the agent while it opened its journal.
      if (this.#driver !== undefined) this.#bringUp(undefined);
      this.damage = "none";
    } catch (error) {
      this.#failed(error instanceof Error ? error : new Error("not an error", { cause: error }));
    }
  }

  /**
   * Starts with an empty log after the group has removed this agent, in a log that ended at `removedAt`: the votes and
   * acknowledgements that it lost no longer count. It takes part again once it is added as a member.
   */
  beginAnew(removedAt: LogEnd): void {
    assert(this.condition === "running", "only a running agent begins anew");
    assert(this.#group === undefined, "an agent that hosts its group can't begin anew");
    this.#stage.checker.beginsAnew(this.index, removedAt);
    this.#bringUp(removedAt);
  }

  #bringUp(removedAt: LogEnd | undefined): void {
    this.#stage.history.restarted(this.index);
    const { life } = this.#process;
    const group = this.#host(present(this.#driver, "a running agent has a driver"), removedAt);
    // A disk error may have stopped the agent meanwhile.
    if (life === this.#process.life) this.#group = group;
  }

  #makeDriver(): Driver {
    return new Driver({
      self: this.name,
      clock: this.clock,
      scheduler: {
        soon: (task) => this.#process.turn(this.#turnDelay(), task),
        at: (instant, task) => this.#at(instant, task),
      },
      network: {
        send: (to, group, channel, message) =>
          this.#send(to as AgentId, group, channel, message as SimulatedMessage),
        pulse: (to) => {
          const peer = this.#stage.names.indexOf(to);
          this.#process.output(() => this.#stage.network.pulse(this.index, peer));
        },
        versionOf: (to) => this.#stage.network.versionBetween(this.index, this.#stage.names.indexOf(to)),
        flush: () => {},
      },
      journal: (callbacks) => this.#openJournal(callbacks),
      snapshots: (callbacks) => this.#openSnapshots(callbacks),
      onFailure: (error) => this.#failed(error),
    });
  }

  /**
   * Ends the process at any point. `kill`: all that it wrote stays, synced or not. `powerFailure`: a random part of the
   * unsynced bytes stays.
   */
  crash(how: "kill" | "powerFailure"): void {
    this.crashes += 1;
    this.readsWaiting = 0;
    this.version = wireVersionMax;
    this.#process.end();
    this.clock.resume();
    this.#driver = undefined;
    this.#group = undefined;
    this.#secondGroup?.ended(this.index);
    this.#core = undefined;
    this.#proposers.clear();
    for (const disk of this.disks) {
      if (how === "kill") disk.kill();
      else disk.crash();
    }
    this.#process.releaseDisk();
  }

  /** Pauses the process, or suspends the machine; after a suspension only the wall clock shows how long it took. */
  pause(what: "process" | "machine"): void {
    this.#process.pause();
    if (what === "machine") this.clock.suspend();
  }

  resume(): void {
    this.clock.resume();
    this.#process.resume();
  }

  /** Makes the next turn, or the next steps of the state machine, take this long. */
  stall(micros: number, what: Stalled = "turn"): void {
    this.#process.stall(micros, what);
  }

  /** Damages the journal or a snapshot, within the limits of `fault-atlas.ts`. `now`: the next read shows the damage. */
  injectDamage(what: "journal" | "snapshot", prng: Prng, shows: "now" | "later"): Damage {
    const disk = what === "journal" ? this.disk : this.snapshots;
    const damage =
      what === "journal" ? damageJournal(disk, this.#journalId, prng) : damageSnapshot(disk, prng);
    if (damage === undefined) return undefined;
    this.damage = "hidden";
    if (shows === "now") disk.evict();
    return damage;
  }

  /** Flips a byte of the journal such that the next start finds the damage. */
  rot(): void {
    rotJournal(this.disk, this.#journalId);
    this.damage = "hidden";
  }

  #failed(error: Error): void {
    const code = error instanceof QuorateError ? error.code : error.name;
    if (code === "DATA_CORRUPT" && this.damage !== "none") {
      this.#damageFound();
      return;
    }
    if (code !== "DiskError" && code !== "DISK_FULL") {
      this.#stage.fail(error);
      return;
    }
    this.crash(this.#prng.chance(0.5) ? "kill" : "powerFailure");
    this.#stage.ended(this, "diskFailed");
  }

  /** Damage found at a start: the agent runs on without the group. Damage found by a later read ends the process first. */
  #damageFound(): void {
    if (this.#group !== undefined) {
      this.crash("kill");
      this.#stage.ended(this, "diskFailed");
      return;
    }
    this.damage = "found";
    this.#core = undefined;
    this.#stage.ended(this, "damageFound");
  }

  // ── inputs ──

  receive(from: AgentId, group: GroupName, message: object): void {
    this.#process.input(() => {
      const isDrivers = isTransfer(message) || isRulesMessage(message);
      if (group === this.#stage.group && isDrivers) this.#noteInput(transferNumber, from, message);
      this.#driver?.receive(from, group, message);
    });
  }

  heard(from: AgentId): void {
    this.#process.input(() => this.#driver?.heard(from));
  }

  linkChanged(peer: AgentId, up: boolean): void {
    this.#process.input(() => this.#driver?.linkChanged(peer, up));
  }

  propose(proposer: SimulatedClient, commands: readonly Uint8Array[], onlyAsLeader: boolean): void {
    this.#process.input(() => {
      for (const command of commands) this.#proposers.set(entrySession(command, 0), proposer);
      this.#group?.propose(commands, { onlyAsLeader });
    });
  }

  campaign(): void {
    this.#process.input(() => this.#group?.campaign());
  }

  transferLeadership(to: AgentId | undefined): void {
    this.#process.input(() => this.#group?.order({ kind: "transfer", to }, () => {}));
  }

  /** `done` is not called if the agent ends before it has an answer. */
  changeMembers(change: MemberChange, done: (isAccepted: boolean) => void): void {
    this.#process.input(() =>
      this.#group?.order({ kind: "members", change }, (result) => done(result.kind === "accepted")),
    );
  }

  takeSnapshot(done: (outcome: SnapshotTaken["kind"]) => void = () => {}): void {
    this.#process.input(() => this.#group?.takeSnapshot(({ kind }) => done(kind)));
  }

  query(question: Uint8Array, done: (answer: QueryAnswer) => void): void {
    this.#process.input(() => {
      if (this.#group === undefined) return;
      const { committed } = this.#stage.checker;
      this.readsWaiting += 1;
      this.#group.query(question, "linearizable", (answer) => {
        this.readsWaiting -= 1;
        if (answer.kind === "reply" && this.applied < committed)
          throw new Violation(
            "linearizable",
            `${this.name} answers a read from its state at ${this.applied}, though ${committed} was committed before the read`,
          );
        if (answer.kind === "reply") this.#process.step();
        this.#process.output(() => done(answer));
      });
    });
  }

  // ── its environment ──

  #turnDelay(): number {
    const { turnDelayMicros } = this.#stage.options;
    return turnDelayMicros === 0 ? 0 : this.#prng.exponential(turnDelayMicros);
  }

  #at(instant: Micros, task: () => void): () => void {
    let cancelled = false;
    const event = this.#process.turn(this.clock.delayUntil(instant), () => {
      if (!cancelled) task();
    });
    return () => {
      cancelled = true;
      this.#stage.events.cancel(event);
    };
  }

  #noteInput(inputNumber: number, from: AgentId | undefined, message: SimulatedMessage | undefined): void {
    const { hash, events, names, trace } = this.#stage;
    hash.add(events.now);
    hash.add(this.index * 16 + inputNumber);
    if (from !== undefined) hash.add(names.indexOf(from));
    if (message === undefined) return;
    hash.addAll(message);
    if (from !== undefined && this.#core !== undefined) trace?.received(from, this.name, message, this.#core);
  }

  #send(to: AgentId, group: GroupName, channel: Channel, message: SimulatedMessage): void {
    const stage = this.#stage;
    if (group === stage.group) this.#noteOutput(to, message);
    const peer = stage.names.indexOf(to);
    const send = (): void => stage.network.send(this.index, peer, channelNumbers[channel], group, message);
    this.#process.output(send);
  }

  #noteOutput(to: AgentId, message: SimulatedMessage): void {
    const { checker, trace } = this.#stage;
    checker.sent(this.index, to, message);
    this.#messageWatch.sent(message, this.#core?.term ?? 0);
    trace?.sent(this.name, to, message, present(this.#core, "only an agent with a core sends"));
  }

  #newWatch(): MessageWatch {
    return new MessageWatch(this, this.#stage.options.log.electionTimeoutMs[0] * 1000);
  }

  get #journalId(): Uint8Array {
    return new Uint8Array(journalIdBytes).fill(this.index + 1);
  }

  /** A disk that checks that a snapshot gets its final name only once it is durable. */
  #newDisk(prng: Prng): SimulatedDisk {
    const { events, options, stateChanged } = this.#stage;
    const { syncMeanMicros, crashSectorBytes } = options.disk;
    return new SimulatedDisk({
      prng,
      after: (micros, task) => void events.after(micros, () => this.#process.diskAnswers(task)),
      syncMicrosMin: Math.ceil(syncMeanMicros / 2),
      syncMicrosMean: syncMeanMicros / 2,
      crashSectorBytes,
      afterFailedSync: options.diskFaults.afterFailedSync,
      renamed: (name, isDurable) => {
        if (!isDurable && snapshotOfFile(name)?.kind === "whole")
          throw new Violation(
            "snapshotDurability",
            `${this.name} has a snapshot ${name} that is not all on its disk`,
          );
        stateChanged(this);
      },
    });
  }

  #openJournal(callbacks: JournalCallbacks): DriverJournal {
    const { checker, parts, timeWatch } = this.#stage;
    const life = this.#process.life;
    const journal = parts.openJournal({
      disk: this.disk,
      id: this.#journalId,
      checksum: crc32,
      schedule: (task) => this.#process.later(1, task),
      segmentBytes,
      blockBytesMax,
      onDurable: (group: GroupName, through) => {
        if (life !== this.#process.life) return;
        if (group === this.#stage.group) checker.reportedDurable(this.index, through);
        else this.#secondGroup?.reportedDurable(this.index, through);
        callbacks.onDurable(group, through);
      },
      onFailure: (error) => {
        if (life === this.#process.life) callbacks.onFailure(error);
      },
    });
    return watchRecords(journal, this.#stage.group, {
      pushed: (record, number, checksum) => {
        if (record.kind === "entries") timeWatch.written(this.name, record.run, this.clock);
        checker.recordPushed(this.index, record, number, checksum);
      },
      recovered: (records, checksums, next) => checker.recovered(this.index, records, checksums, next),
    });
  }

  #openSnapshots(callbacks: Pick<JournalCallbacks, "onFailure">): DriverSnapshots {
    const life = this.#process.life;
    return this.#stage.parts.openSnapshots({
      disk: this.snapshots,
      checksum: crc32,
      schedule: (task) => this.#process.later(this.#prng.exponential(snapshotStepMicros), task),
      pieceBytes: this.#stage.options.snapshots.pieceBytes,
      onFailure: (error) => {
        if (life === this.#process.life) callbacks.onFailure(error);
      },
    });
  }

  #host(driver: Driver, removedAt: LogEnd | undefined): HostedGroup {
    this.#applied = watchedState(this.#stage, this.index);
    const { options, parts, names, group } = this.#stage;
    const founders = names.slice(0, names.length - options.joiners);
    return driver.host<LogProtocol>({
      name: group,
      mechanism: options.mechanism,
      codec: parts.codec,
      create: (recovered) => {
        const core = parts.createCore(
          options.mechanism,
          {
            self: this.name,
            members:
              founders.includes(this.name) && removedAt === undefined
                ? membersOf(founders, [], options.quorums)
                : unknownMembers,
            beginsAnew: removedAt,
            prng: this.#prng.fork(),
            ...options.log,
            ...this.#settings(),
          },
          recovered,
        );
        this.#core = core;
        this.#messageWatch = this.#newWatch();
        this.#stage.checker.restarted(this.index, core);
        this.#stage.trace?.started(this.name, core);
        return watchCore(core, this.#beforeInput, (now) => this.#afterInput(core, now.slack));
      },
      anew: removedAt !== undefined,
      state: this.#applied,
      observer: this.#observer(),
      snapshotLogBytes: options.snapshots.logBytes,
      snapshotsEarly: options.snapshots.early,
      snapshotPatience: () => 1 + this.#prng.unit() * (options.snapshots.patienceMax - 1),
    });
  }

  /** The agent's priority and lease setting in this life. */
  #settings(): Pick<LogOptions, "priority" | "leaseReads"> {
    const { priorities, leases, settingsChange, agents } = this.#stage.options;
    const part = settingsChange ? (this.index + this.crashes) % agents : this.index;
    return { priority: priorities[part], leaseReads: leases[part] };
  }

  readonly #beforeInput = (
    input: CoreInput,
    from: AgentId | undefined,
    message: LogMessage | LogPromise | undefined,
  ): void => {
    this.#messageWatch.beforeInput(message, this.#core?.term ?? 0);
    this.#noteInput(inputNumbers[input], from, message);
  };

  #afterInput(core: SimulatedCore, slackMicros = 0): void {
    this.slackMicros = slackMicros;
    this.#messageWatch.afterInput(core.term);
    const { checker, names } = this.#stage;
    const hasStepped = checker.stepped(this.index, core);
    if (hasStepped || this.#messageWatch.isOfPastTerm)
      checkKnowledge(this.index, core, names, checker.mirrors);
    if (hasStepped) {
      const { hash } = this.#stage;
      hash.add(core.term);
      hash.add(core.commitIndex);
      // All role names differ in length.
      hash.add(core.role.length);
      this.#stage.stepped();
    }
    this.#stage.trace?.stepped(this.name, core);
  }

  #observer(): GroupObserver {
    return {
      applied: (bytes, offset, answer) => {
        this.#process.step();
        const kind = entryKind(bytes, offset);
        if (kind !== "command" && kind !== "openSession") return;
        const session = entrySession(bytes, offset);
        const proposer = this.#proposers.get(session);
        if (proposer === undefined) return;
        const sequence = entrySequence(bytes, offset);
        const kept = this.#process.inLongTurn ? answer.slice() : answer;
        this.#process.output(() => proposer.answered(session, sequence, kept));
      },
      refused: (session, _sequence, refusal) => {
        const leader = refusal.kind === "notLeader" ? refusal.leader : undefined;
        this.#process.output(() => this.#proposers.get(session)?.refused(session, leader));
      },
      // No simulated client uses it.
      progressed: () => {},
      statusChanged: () => this.#stage.stateChanged(this),
      membersChanged: () => this.#stage.stateChanged(this),
      restored: () => this.#stage.stateChanged(this),
      snapshotNews: (news) => {
        if (news.kind === "notReceived" && news.because === "noRoom")
          this.refusesSnapshotsUntil = this.#stage.events.now + microsFromMs(limits.snapshotPausedMsMax);
        this.#stage.checker.snapshotNews(news);
        this.#stage.stateChanged(this);
      },
      // We fail the agent after this turn.
      failed: (error) => void this.#process.later(0, () => this.#failed(error)),
      ...contradictions(this.name),
    };
  }
}
