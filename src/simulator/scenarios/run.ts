/**
 * Runs a scenario: gives its lines access to the cluster and handles their waits. What a scenario leaves open, such as delays and client
 * calls, comes from the seed, so a run can be replayed. All invariants are checked as in other runs, with convergence at the end.
 */
import type { MemberStep } from "../../core/members.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { SimulatedClient } from "../clients/client.ts";
import type { ClusterChecker } from "../watches/cluster-checker.ts";
import type { Faults } from "../faults/faults.ts";
import { leaderOf } from "../faults/fault-schedule.ts";
import type { Stage } from "../stage.ts";
import { Violation } from "../violation.ts";
import { AgentRoles } from "./agent-roles.ts";
import { LocalClients, valueAt, valueText } from "./local-clients.ts";
import { type HeldValue, slowFactor, type StoryRun } from "./story-run.ts";
import type { Trace } from "../tracing/trace.ts";

/** Acts on the cluster, and yields what it waits for. */
export type Script = (run: ScenarioRun) => Generator<Wait, void, undefined>;

export interface Wait {
  readonly seconds: number;
  readonly what: string;
  readonly holds: () => boolean;
  /** `once`: it must become true within that time, and then the scenario continues. `throughout`: it must be true all the time. */
  readonly how: "once" | "throughout";
}

/** It must become true within this time. */
export function within(seconds: number, what: string, holds: () => boolean): Wait {
  return { seconds, what, holds, how: "once" };
}

/** It must be true for this time. We check every millisecond. */
export function throughout(seconds: number, what: string, holds: () => boolean): Wait {
  return { seconds, what, holds, how: "throughout" };
}

export function pass(seconds: number): Wait {
  return throughout(seconds, "time passes", () => true);
}

/** Timeout for the effect of a command. */
const timeoutSeconds = 5;
const checkMicros = 1000;
/** After this many checks an unfinished request is repeated. */
const checksPerRequest = 100;
/** How far an agent that has caught up may lag behind. */
const lagSeconds = 0.1;

export class ScenarioRun implements StoryRun {
  readonly trace: Trace | undefined;
  readonly checker: ClusterChecker;
  readonly faults: Faults;
  readonly roles: AgentRoles;
  /** `cast`, `end` and `insist` are aliases from an earlier release, which scripts written as functions may still use. */
  readonly cast: AgentRoles;
  readonly end: ScenarioRun["crash"] = this.crash.bind(this);
  readonly insist: ScenarioRun["requestUntil"] = this.requestUntil.bind(this);
  readonly #stage: Stage;
  readonly #clients: SimulatedClient[];
  /** The client for `put` and `get` commands. It makes no calls by itself. */
  #client: SimulatedClient | undefined;

  #local: LocalClients | undefined;
  /** How often each agent was paused. Only the timer of its last pause may resume it. */
  readonly #pauses = new Map<SimulatedAgent, number>();
  /** Recent numbers of committed entries and when a check first saw them, with the oldest first. */
  readonly #committed = [{ at: 0, count: 0 }];

  /** `clients`: those of the run. The scenario may add its own. */
  constructor(stage: Stage, faults: Faults, clients: SimulatedClient[]) {
    this.#stage = stage;
    this.#clients = clients;
    this.trace = stage.trace;
    this.checker = stage.checker;
    this.faults = faults;
    this.roles = this.cast = new AgentRoles(stage.agents, () => this.leader);
  }

  /** In seconds since the run began. */
  get now(): number {
    return this.#stage.events.now / 1_000_000;
  }

  get leader(): SimulatedAgent | undefined {
    return leaderOf(this.#stage.agents);
  }

  /** How many commands and reads of clients have been answered. */
  get answers(): number {
    return this.#clients.reduce((sum, client) => sum + client.commandsAnswered + client.readsAnswered, 0);
  }

  /** How many entries were committed `lagSeconds` ago. */
  get committedEarlier(): number {
    return this.#committed[0]!.count;
  }

  /** Runs before each check of any line, because a condition may look back to a time before its own line. */
  noteCommitted(): void {
    const committed = this.#committed;
    const count = this.checker.committed;
    if (count !== committed.at(-1)!.count) committed.push({ at: this.now, count });
    while (committed.length > 1 && committed[1]!.at <= this.now - lagSeconds) committed.shift();
  }

  get #ownClient(): SimulatedClient {
    return (this.#client ??= this.newClient());
  }

  /** Adds a client that only makes the calls it is given. `home`: the only agent that it uses. */
  newClient(home?: SimulatedAgent): SimulatedClient {
    const client = new SimulatedClient(this.#stage, this.#clients.length, home?.index);
    this.#clients.push(client);
    client.start("scripted");
    return client;
  }

  later(seconds: number, task: () => void): void {
    this.#stage.events.after(seconds * 1_000_000, task);
  }

  crash(agent: SimulatedAgent, how: "kill" | "powerFailure" = "kill"): void {
    this.faults.crash(agent, how);
  }

  restart(agent: SimulatedAgent): void {
    this.faults.restart(agent);
  }

  pause(agent: SimulatedAgent, what: "process" | "machine" = "process"): void {
    this.#pauses.set(agent, (this.#pauses.get(agent) ?? 0) + 1);
    this.faults.pause(agent, what);
  }

  resume(agent: SimulatedAgent): void {
    this.faults.resume(agent);
  }

  hangDisk(agent: SimulatedAgent, micros: number): void {
    this.faults.hangDisk(agent, micros);
  }

  setSlow({ index }: SimulatedAgent, isSlow: boolean): void {
    this.#stage.network.delayFactors.set(index, isSlow ? slowFactor : 1);
  }

  partition(linked: (from: SimulatedAgent, to: SimulatedAgent) => boolean): void {
    this.faults.partition(linked);
  }

  setLost(from: SimulatedAgent, to: SimulatedAgent, isLost: boolean): void {
    this.faults.setLost(from, to, isLost);
  }

  heal(): void {
    this.faults.heal();
  }

  lie(): void {
    throw new Violation("expectation", "only a member of a pbft group can lie");
  }

  connectClients(): LocalClients {
    return (this.#local ??= new LocalClients(
      this.#stage,
      this.#stage.agents.map((agent) => this.newClient(agent)),
    ));
  }

  putAt(agent: SimulatedAgent, key: string, value: string): void {
    this.connectClients().put(agent, key, value);
  }

  valueAt(agent: SimulatedAgent, key: string): HeldValue | undefined {
    return valueAt(agent, key);
  }

  pauseFor(agent: SimulatedAgent, seconds: number): void {
    this.pause(agent);
    const { crashes } = agent;
    const pauses = this.#pauses.get(agent);
    this.later(seconds, () => {
      if (agent.crashes === crashes && this.#pauses.get(agent) === pauses) this.faults.resume(agent);
    });
  }

  /** An undefined value deletes the key. */
  put(key: string, value: string | undefined): Wait {
    let isDecided = false;
    const settled = (): void => {
      isDecided = true;
    };
    const input =
      value === undefined
        ? ({ kind: "delete", key } as const)
        : ({ kind: "put", key, value: JSON.stringify(value) } as const);
    this.#ownClient.run({ input, settled });
    return within(timeoutSeconds, `${key} is set`, () => isDecided);
  }

  *get(key: string, suits: (answer: string | undefined) => boolean): Generator<Wait, void, undefined> {
    let heard: { readonly answer: string | undefined } | undefined;
    this.#ownClient.read(key, (value) => {
      heard = { answer: valueText(value) };
    });
    yield within(timeoutSeconds, `an answer for ${key}`, () => heard !== undefined);
    const answer = heard?.answer;
    if (!suits(answer)) throw new Violation("expectation", `${key} is ${answer ?? "nothing"}`);
  }

  /** Repeats a request until it is done. */
  *requestUntil(what: string, ask: () => void, isDone: () => boolean): Generator<Wait, void, undefined> {
    let looks = 0;
    yield within(timeoutSeconds, what, () => {
      if (isDone()) return true;
      if (looks % checksPerRequest === 0) ask();
      looks += 1;
      return false;
    });
  }

  /** Asks the leader to transfer leadership to this agent, or lets the agent campaign if there is no leader. */
  elect(agent: SimulatedAgent): Generator<Wait, void, undefined> {
    const ask = (): void => {
      if (this.leader === undefined) agent.campaign();
      else this.leader.transferLeadership(agent.name);
    };
    return this.requestUntil(`${agent.name} leads`, ask, () => this.leader === agent);
  }

  /** Starts a change of members, which the cluster then finishes by itself. */
  changeMembers(steps: readonly MemberStep[]): Generator<Wait, void, undefined> {
    let isAccepted = false;
    const answered = (itIs: boolean): void => {
      isAccepted ||= itIs;
    };
    const ask = (): void => this.leader?.changeMembers({ steps }, answered);
    return this.requestUntil("the leader agrees to other members", ask, () => isAccepted);
  }
}

/** Runs a scenario, then calls `done`, unless an expectation is not met. */
export function runScript(
  script: Generator<Wait, void, undefined>,
  { events, fail }: Pick<Stage, "events" | "fail">,
  done: () => void,
  beforeCheck?: () => void,
): void {
  const next = (): void => {
    for (let step = script.next(); step.done !== true; step = script.next())
      if (!check(step.value, events.now + Math.round(step.value.seconds * 1_000_000))) return;
    done();
  };
  /** True if the wait is over. Otherwise it fails the run, or schedules the next check. */
  const check = (wait: Wait, ends: number): boolean => {
    beforeCheck?.();
    const held = wait.holds();
    const late = events.now >= ends;
    if (wait.how === "once" ? held : held && late) return true;
    if (wait.how === "once" ? late : !held) fail(unmet(wait, ends - events.now));
    else
      events.after(checkMicros, () => {
        if (check(wait, ends)) next();
      });
    return false;
  };
  events.after(0, next);
}

function unmet({ how, what, seconds }: Wait, leftMicros: number): Violation {
  if (how === "once") return new Violation("expectation", `not within ${seconds} s: ${what}`);
  const after = (seconds - leftMicros / 1_000_000).toFixed(3);
  return new Violation("expectation", `after ${after} of ${seconds} s no longer: ${what}`);
}
