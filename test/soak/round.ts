/** One round: a new cluster with clients, the faults of its seed, and then a phase without faults. In the end all clients must be served, all agents must agree, and the clients' history must be linearizable. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { remotePlace } from "../../src/client/diagnosis/agent-place.ts";
import { queryAgent } from "../../src/client/diagnosis/query-agents.ts";
import { Prng } from "../../src/core/prng.ts";
import { Credentials } from "../../src/net/tls/credentials.ts";
import { freePort } from "../support/ports.ts";
import { Agents, type Agent } from "./agents.ts";
import { judge } from "./judge.ts";
import { Record, RecordingClient } from "./clients.ts";
import { Nemesis } from "./nemesis.ts";
import { CommittedEntries, Observer } from "./observers.ts";
import { drawPlan, type FaultKind, type Plan } from "./plan.ts";

export interface RoundOptions {
  readonly seed: number;
  readonly durationMs: number;
  /** The program of the agents. */
  readonly script: string;
  readonly say: (line: string) => void;
  /** Ends the round early. What happened until then is still checked. */
  readonly signal: AbortSignal;
}

export interface RoundResult {
  readonly plan: Plan;
  readonly record: Record;
  readonly faults: ReadonlyMap<FaultKind, number>;
  /** The errors that were found. */
  readonly findings: readonly string[];
  /** The agents' logs, if there were errors. */
  readonly logs: ReadonlyMap<string, string>;
}

/** Everything must work again this long after the last fault. */
const recoveryMsMax = 30_000;
const checkIntervalMs = 50;

export async function playRound(options: RoundOptions): Promise<RoundResult> {
  const prng = new Prng(options.seed);
  const plan = drawPlan(options.seed, options.durationMs, prng.fork());
  const first = await freePort(plan.settings.length);
  const ports = plan.settings.map((_, at) => first + at);
  const agents = await Agents.start(options.script, plan, ports, prng.fork());
  const round = new Round(options, plan, agents, prng);
  try {
    await round.play();
    return round.result();
  } finally {
    await round.close();
    await agents.close();
  }
}

class Round {
  readonly #o: RoundOptions;
  readonly #plan: Plan;
  readonly #agents: Agents;
  readonly #prng: Prng;
  readonly #record = new Record();
  readonly #findings: string[] = [];
  readonly #failed = (what: string): void => this.#fail(what);
  readonly #decided = new CommittedEntries(this.#failed);
  readonly #nemesis: Nemesis;
  #observers: readonly Observer[] = [];
  #clients: readonly RecordingClient[] = [];

  constructor(options: RoundOptions, plan: Plan, agents: Agents, prng: Prng) {
    this.#o = options;
    this.#plan = plan;
    this.#agents = agents;
    this.#prng = prng;
    this.#nemesis = new Nemesis({
      agents,
      plan,
      leader: () => this.#leader(),
      transferTo: (to) => this.#handOver(to),
      say: options.say,
      failed: this.#failed,
    });
  }

  async play(): Promise<void> {
    const { signal } = this.#o;
    this.#observers = await Promise.all(
      this.#agents.all.map(async (agent) =>
        Observer.start(agent, this.#agents.keys, this.#decided, this.#failed),
      ),
    );
    this.#clients = this.#startClients();
    // Faults would show nothing while the clients are still connecting.
    await this.#expectAnswers("after the start");
    await this.#nemesis.run(signal);
    const calmFromMs = this.#record.nowMs;
    if (!signal.aborted)
      await Promise.all([this.#recover(calmFromMs), this.#expectAnswers("after the last fault")]);
    await Promise.all(this.#clients.map(async (client) => client.stop()));
    if (!signal.aborted) await this.#agree(calmFromMs);
    this.#findings.push(...judge(this.#record, this.#decided, signal.aborted ? "inTheMiddle" : "complete"));
  }

  result(): RoundResult {
    return {
      plan: this.#plan,
      record: this.#record,
      faults: this.#nemesis.counts,
      findings: this.#findings,
      logs: new Map(
        this.#findings.length === 0
          ? []
          : this.#agents.all.map((agent) => [agent.id, readFileSync(this.#agents.logOf(agent), "utf8")]),
      ),
    };
  }

  async close(): Promise<void> {
    this.#nemesis.close();
    await Promise.all(this.#observers.map(async (observer) => observer.close()));
  }

  #fail(what: string): void {
    this.#findings.push(what);
    this.#o.say(`  ✖ ${what}`);
  }

  /** Two clients that go to the leader over a healthy network, and one for each agent over a faulty one. */
  #startClients(): RecordingClient[] {
    const { all } = this.#agents;
    const everywhere = all.map(({ address }) => address);
    const ways = [
      { agents: everywhere, pin: false },
      { agents: everywhere, pin: false },
      ...all.map(({ faultyAddress }) => ({ agents: [faultyAddress], pin: true })),
    ];
    return ways.map(
      (way, number) =>
        new RecordingClient({
          ...way,
          keys: this.#agents.keys,
          number,
          record: this.#record,
          prng: this.#prng.fork(),
          failed: this.#failed,
        }),
    );
  }

  /** The agent with the highest term that considers itself the leader. */
  #leader(): string | undefined {
    const leading = this.#observers
      .map((observer) => observer.status())
      .filter(({ role }) => role === "leader");
    return leading.toSorted((a, b) => b.term - a.term)[0]?.self;
  }

  #handOver(to: Agent): void {
    // The transfer may fail, which is fine. It must not break anything.
    this.#observers[0]?.group.transferLeadership(to.id, { timeoutMs: 2000 }).catch(() => {});
  }

  async #expectAnswers(when: string): Promise<void> {
    await Promise.all(
      this.#clients.map(async (one) => one.expectAnswer(recoveryMsMax, when, this.#o.signal)),
    );
  }

  /** Each agent must serve a client again. */
  async #recover(sinceMs: number): Promise<void> {
    await Promise.all(
      this.#observers.map(async ({ agent, group }) => {
        const leftMs = recoveryMsMax - (this.#record.nowMs - sinceMs);
        try {
          await group.ready({ timeoutMs: Math.max(1, leftMs) });
        } catch (error) {
          this.#fail(`${agent} serves no client ${recoveryMsMax} ms after the last fault: ${String(error)}`);
        }
      }),
    );
  }

  /** All agents must reach the same state, and report the same complete history. */
  async #agree(sinceMs: number): Promise<void> {
    const { keys } = this.#agents;
    const credentials = keys === undefined ? undefined : new Credentials(keys);
    let states: readonly string[];
    do {
      states = await Promise.all(this.#agents.all.map(async (agent) => stateOf(agent, credentials)));
      const haveTold = this.#observers.every((observer) => observer.isUpToDate());
      if (new Set(states).size === 1 && haveTold) return;
      await sleep(checkIntervalMs);
    } while (this.#record.nowMs - sinceMs < recoveryMsMax);
    const silent = this.#observers.filter((observer) => !observer.isUpToDate()).map(({ agent }) => agent);
    this.#fail(
      `the agents do not agree ${recoveryMsMax} ms after the last fault: ${states.join(", ")}` +
        (silent.length > 0 ? `; entries are missing from ${silent.join(" and ")}` : ""),
    );
  }
}

/** The agent's applied index and digest. */
async function stateOf({ id, address }: Agent, credentials: Credentials | undefined): Promise<string> {
  const { groups } = await queryAgent(remotePlace(id, address, credentials), 1000, "main");
  const status = groups.get("main");
  return status === undefined ? `${id} does not answer` : `${status.applied} ${status.digest}`;
}
