/**
 * Runs one simulated cluster with its clients and faults from a seed, in two phases (as TigerBeetle's simulator does). While
 * there are faults, no invariant may break. After they end for at least a quorum, all requests must be answered in bounded time.
 */
import { agentId, groupName } from "../core/ids.ts";
import { allMembers, isAtRest } from "../core/members.ts";
import { present } from "../core/assert.ts";
import { withTransfers } from "../driver/transfer-messages.ts";
import { SimulatedAgent } from "./agents/agent.ts";
import { checkLinearizable } from "./checking/linearizable.ts";
import { mapModel } from "./checking/map.ts";
import { ClientCalls } from "./clients/client-calls.ts";
import { SimulatedClient } from "./clients/client.ts";
import { ClusterChecker } from "./watches/cluster-checker.ts";
import { EventQueue } from "./world/event-queue.ts";
import { Faults } from "./faults/faults.ts";
import { FaultyNetwork, type NetworkCounts } from "./world/faulty-network.ts";
import { ClientHistory } from "./clients/history.ts";
import { Holders } from "./holders/holders.ts";
import { type InjectedFault, FaultSchedule } from "./faults/fault-schedule.ts";
import type { SimulationOptions } from "./options.ts";
import { FinalRequests } from "./faults/final-requests.ts";
import { LeaderWatch } from "./watches/leader-watch.ts";
import { LeaseWatch } from "./watches/lease-watch.ts";
import { readLog, watchMap } from "./clients/readers.ts";
import { SecondGroup } from "./agents/second-group.ts";
import { productionParts, type Parts } from "./agents/parts.ts";
import { OldLeaderReads } from "./watches/old-leader-reads.ts";
import { failureOf, type Failure } from "./tracing/failure-report.ts";
import { agentLine } from "./tracing/report.ts";
import { RunningHash } from "./tracing/running-hash.ts";
import { deadEnd } from "./scenarios/dead-ends.ts";
import type { Scenario } from "./scenarios/parser.ts";
import { runScript, ScenarioRun } from "./scenarios/run.ts";
import { SleepWatch } from "./watches/sleep-watch.ts";
import type { Stage } from "./stage.ts";
import { streamOf } from "./world/streams.ts";
import { TimeWatch } from "./watches/time-watch.ts";
import { Trace, type TraceSink } from "./tracing/trace.ts";
import { Violation } from "./violation.ts";

/** How often we check sleeping agents and leaders. */
const watchMicros = 50_000;
/** How often we check for convergence after the faults end. */
const convergeCheckMicros = 100_000;

export interface RunCounts extends NetworkCounts, Readonly<FaultSchedule["counts"]> {
  readonly elections: number;
  /** How often the leader of an idle group let the other members sleep. */
  readonly sleeps: number;
  readonly committed: number;
  /** Snapshots that agents took, and that they received from a peer; states restored from one. */
  readonly snapshots: number;
  readonly arrivals: number;
  readonly restores: number;
  /** Commands and reads that were answered. */
  readonly commands: number;
  readonly reads: number;
  /** Leases granted, writes with an old token that resources rejected, actions behind gates, and tasks done. */
  readonly leases: number;
  readonly fencedOff: number;
  /** Answered `stay` commands, which renew places in the line for a lease. */
  readonly stays: number;
  readonly gated: number;
  readonly tasks: number;
  /** Motions whose outcome was heard. */
  readonly votes: number;
  /** Verdicts on statements that were checked. */
  readonly verdicts: number;
  /** Certificates of statements that were verified. */
  readonly certificates: number;
  /** Histories without a verdict, because the linearizability search took too long. */
  readonly unjudged: number;
  /** Events: deliveries, timers, turns. */
  readonly steps: number;
  readonly simulatedSeconds: number;
}

export interface RunResult {
  readonly seed: number;
  readonly options: SimulationOptions;
  readonly failure: Failure | undefined;
  readonly counts: RunCounts;
  /** The faults that were injected, in order. */
  readonly misfortunes: readonly InjectedFault[];
  /** Covers the inputs and the progress of all agents, in order. */
  readonly hash: string;
}

export interface SimulationExtras {
  readonly parts?: Parts;
  /** Its script replaces the phase with random faults. */
  readonly scenario?: Scenario | undefined;
  readonly trace?: TraceSink | undefined;
  /** Names of the random faults to inject; undefined: all of them. */
  readonly kept?: readonly string[] | undefined;
  /** Ends the run after this many steps, without checking convergence. */
  readonly stepsMax?: number | undefined;
}

export class Simulation {
  readonly #stage: Stage;
  readonly #agents: SimulatedAgent[] = [];
  readonly #clients: SimulatedClient[];
  readonly #holders: Holders;
  readonly #faults: Faults;
  readonly #secondGroup: SecondGroup | undefined;
  readonly #sleepWatch: SleepWatch;
  readonly #leaderWatch: LeaderWatch;
  readonly #leaseWatch: LeaseWatch;
  readonly #oldLeaderReads: OldLeaderReads;
  readonly #finalRequests: FinalRequests;
  readonly #hash = new RunningHash();
  readonly #scenario: Scenario | undefined;
  readonly #stepsMax: number;
  #isOver = false;
  #idleUntil = 0;
  #healthy: readonly SimulatedAgent[] = [];
  #failure: Failure | undefined;

  constructor(options: SimulationOptions, extras: SimulationExtras = {}) {
    const prng = streamOf(options.seed, "world");
    const events = new EventQueue();
    // Scenarios and their traces use short names.
    const prefix = extras.scenario === undefined ? "agent-" : "a";
    const names = Array.from({ length: options.agents }, (_, at) => agentId(`${prefix}${at + 1}`));
    const checker = new ClusterChecker(names, options.joiners, options.quorums);
    const parts = extras.parts ?? productionParts;
    this.#scenario = extras.scenario;
    this.#stepsMax = extras.stepsMax ?? Number.POSITIVE_INFINITY;
    const network = new FaultyNetwork({
      events,
      prng: prng.fork(),
      network: options.network,
      links: options.links,
      agents: options.agents,
      codec: withTransfers(parts.codec),
      versionOf: (agent) => this.#agent(agent).version,
      deliver: (from, to, group, message) => this.#agent(to).receive(this.#agent(from).name, group, message),
      heard: (from, to) => this.#agent(to).heard(this.#agent(from).name),
    });
    this.#stage = {
      options,
      parts,
      names,
      agents: this.#agents,
      group: groupName("simulated"),
      events,
      prng,
      network,
      checker,
      timeWatch: new TimeWatch(),
      history: new ClientHistory(checker, options.agents),
      calls: new ClientCalls(events, "oneMap", (calls) => checkLinearizable(mapModel, calls)),
      hash: this.#hash,
      isIdle: () => events.now < this.#idleUntil,
      faultSchedule: new FaultSchedule(
        events,
        this.#agents,
        streamOf(options.seed, "misfortunes"),
        extras.kept,
      ),
      trace: extras.trace === undefined ? undefined : new Trace(events, extras.trace, checker.members.voters),
      stateChanged: (agent) => this.#faults.stateChanged(agent),
      ended: (agent, why) => this.#faults.ended(agent, why),
      stepped: () => {
        this.#leaseWatch.check();
        this.#oldLeaderReads.check();
      },
      fail: (error) => this.#fail(error),
    };
    if (options.hasNeighbour)
      this.#secondGroup = new SecondGroup(this.#stage, streamOf(options.seed, "neighbour").fork());
    for (const at of names.keys()) this.#agents.push(new SimulatedAgent(this.#stage, at, this.#secondGroup));
    this.#clients = Array.from(
      { length: options.clients.count },
      (_, at) => new SimulatedClient(this.#stage, at),
    );
    this.#holders = new Holders(this.#stage);
    this.#faults = new Faults(this.#stage);
    this.#sleepWatch = new SleepWatch(this.#stage);
    this.#leaderWatch = new LeaderWatch(this.#stage);
    this.#leaseWatch = new LeaseWatch(this.#stage);
    this.#oldLeaderReads = new OldLeaderReads(this.#stage);
    this.#finalRequests = new FinalRequests(this.#agents);
    this.#begin();
  }

  get over(): boolean {
    return this.#isOver;
  }

  get simulatedSeconds(): number {
    return this.#stage.events.now / 1_000_000;
  }

  /** Runs up to `steps` events. Returns false once the run is over. */
  advance(steps: number): boolean {
    const { events } = this.#stage;
    for (let count = 0; count < steps && !this.over; count++) {
      try {
        events.step();
      } catch (error) {
        this.#fail(error);
      }
      if (events.happened >= this.#stepsMax) this.#end();
    }
    return !this.over;
  }

  run(): RunResult {
    while (this.advance(1_000_000));
    return this.result();
  }

  result(): RunResult {
    const { options, network, checker, events } = this.#stage;
    return {
      seed: options.seed,
      options,
      failure: this.#failure,
      hash: this.#hash.digest(),
      misfortunes: this.#stage.faultSchedule.injected,
      counts: {
        ...network.counts,
        ...this.#stage.faultSchedule.counts,
        elections: checker.elections,
        sleeps: this.#sleepWatch.sleeps,
        snapshots: checker.snapshots,
        arrivals: checker.arrivals,
        restores: checker.restores,
        committed: checker.committed,
        commands: this.#sum((client) => client.commandsAnswered),
        reads: this.#sum((client) => client.readsAnswered),
        leases: this.#holders.ledger.grants,
        fencedOff: this.#holders.ledger.fencedOff + this.#holders.tasks.holdings.fencedOff,
        stays: this.#holders.ledger.stays,
        gated: this.#holders.actions.done,
        tasks: this.#holders.tasks.done,
        votes: this.#holders.votes.closed,
        verdicts: this.#holders.statements.verdicts,
        certificates: this.#holders.statements.certificates,
        unjudged: this.#histories.filter(({ isUnjudged }) => isUnjudged).length,
        steps: events.happened,
        simulatedSeconds: this.simulatedSeconds,
      },
    };
  }

  get #histories(): readonly Pick<Holders["calls"], "isUnjudged" | "violation">[] {
    return [this.#stage.calls, this.#holders.calls];
  }

  #sum(of: (client: SimulatedClient) => number): number {
    return this.#clients.reduce((total, client) => total + of(client), 0);
  }

  // ── the phases ──

  #begin(): void {
    const { options, events, trace } = this.#stage;
    trace?.begin(options.mechanism, options.seed, this.#scenario?.name);
    for (const agent of this.#agents) agent.start();
    for (const client of this.#clients) client.start("random");
    this.#faults.start();
    this.#holders.start();
    const { faultSchedule } = this.#stage;
    faultSchedule.recur("idleTimes", options.idleTimes, () => {
      const { lastsSeconds } = options.idleTimes;
      this.#idleUntil = events.now + faultSchedule.prng.exponential(lastsSeconds * 1_000_000);
    });
    events.every(watchMicros, () => {
      for (const watch of [this.#sleepWatch, this.#leaderWatch])
        for (const agent of this.#agents) watch.check(agent);
      this.#leaseWatch.check();
    });
    readLog(this.#stage);
    watchMap(this.#stage);
    this.#secondGroup?.start();
    if (this.#scenario !== undefined) {
      const run = new ScenarioRun(this.#stage, this.#faults, this.#clients);
      const done = (): void => {
        for (const { disks } of this.#agents) for (const disk of disks) disk.mend();
        this.#converge();
      };
      runScript(this.#scenario.script(run), this.#stage, done, () => run.noteCommitted());
    } else events.after(options.faultSeconds * 1_000_000, () => this.#converge());
  }

  #converge(): void {
    const { options, events, trace } = this.#stage;
    this.#healthy = this.#faults.end();
    this.#idleUntil = 0;
    trace?.write("faultsEnd", undefined, {
      well: this.#healthy.map((agent) => agent.name),
      cut: this.#faults.links.cutDirections,
    });
    for (const client of this.#clients) client.askLast();
    this.#holders.end();
    // An agent refuses snapshots for a while after a full disk. Scenarios have little time to converge, so we add that pause.
    const pausedUntil = Math.max(events.now, ...this.#healthy.map((agent) => agent.refusesSnapshotsUntil));
    const pauseSeconds = this.#scenario === undefined ? 0 : Math.ceil((pausedUntil - events.now) / 1_000_000);
    const seconds = options.convergeSeconds + pauseSeconds;
    const latest = events.now + seconds * 1_000_000;
    const look = (): void => {
      const unanswered = this.#unanswered();
      const waiting = unanswered === undefined ? this.#holders.waiting : undefined;
      const missing = unanswered ?? waiting ?? this.#missing();
      if (missing === undefined) this.#end();
      else if (events.now >= latest) {
        const cause = this.#scenario && deadEnd(this.#stage, this.#healthy, this.#clients);
        if (cause !== undefined) throw new Violation("tolerance", `the scenario asks too much: ${cause}`);
        const invariant = waiting === undefined ? "convergence" : "waitingEnds";
        throw new Violation(invariant, `${seconds} s after the faults ended, ${missing}`);
      } else events.after(convergeCheckMicros, look);
    };
    events.after(convergeCheckMicros, look);
  }

  #unanswered(): string | undefined {
    const waiting = this.#clients.filter((client) => !client.hasAllAnswers);
    if (waiting.length === 0) return undefined;
    return `${waiting.length} of ${this.#clients.length} clients wait for answers`;
  }

  /** What the healthy agents still need to converge, as text; undefined: nothing. */
  #missing(): string | undefined {
    // We accept a leader outside the promised quorum if it happens to be healthy.
    if (!this.#agents.some((agent) => agent.leads())) return "there is no leader";
    const { committed: last, members } = this.#stage.checker;
    if (!isAtRest(members)) return "a change of members is not at its end";
    const memberNames = allMembers(members);
    const { underRepair } = this.#faults;
    if (underRepair.length > 0)
      return `${underRepair.map((agent) => agent.name).join(", ")} have not come back after their disks were damaged`;
    const healthyMembers = this.#healthy.filter((agent) => memberNames.has(agent.name));
    const behind = healthyMembers.filter((agent) => agent.applied !== last);
    if (behind.length > 0)
      return `${behind.map((agent) => agent.name).join(", ")} have not applied entry ${last}`;
    const busy = this.#healthy.find((agent) => agent.readsWaiting > 0);
    if (busy !== undefined) return `${busy.name} has not answered all who read from it`;
    for (const agent of healthyMembers) {
      this.#stage.history.digest(agent.index, last, present(agent.digest(), "it has applied entries"));
    }
    const healthy = this.#healthy.map(({ index }) => index);
    // Not every agent can become leader while some speak an earlier version, or while only the hub reaches all.
    const { earlierAgents, healing } = this.#stage.options;
    const canAllLead = earlierAgents === 0 && healing !== "hub";
    return (
      this.#secondGroup?.missing(healthy) ??
      (canAllLead ? this.#finalRequests.missing(healthyMembers, members) : undefined) ??
      this.#secondGroup?.stalled(healthy)
    );
  }

  #end(): void {
    if (this.#isOver) return;
    if (this.#failure === undefined) {
      const [violation] = this.#histories.flatMap((calls) => calls.violation() ?? []);
      if (violation !== undefined) {
        this.#fail(violation);
        return;
      }
    }
    this.#isOver = true;
    const { trace } = this.#stage;
    trace?.end(this.#hash.digest(), this.#failure);
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined) return;
    this.#failure = failureOf(error, this.#agents.map(agentLine));
    this.#end();
  }

  #agent(index: number): SimulatedAgent {
    return present(this.#agents[index], "the network knows the agents");
  }
}
