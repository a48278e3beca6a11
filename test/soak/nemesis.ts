/** Injects the faults of a plan. Except for blackouts, they hit a minority of the agents at a time. Others may still be restarting. */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { unreachable } from "../../src/core/assert.ts";
import type { Agent, Agents } from "./agents.ts";
import { faultKinds, type Fault, type FaultKind, type Plan } from "./plan.ts";
import { healthyNetwork } from "./proxy.ts";

/** Delay until an agent that ended by itself is restarted, as by a service manager. */
const supervisorMs = 300;

export interface NemesisOptions {
  readonly agents: Agents;
  readonly plan: Plan;
  /** The leader, if known. */
  readonly leader: () => string | undefined;
  readonly transferTo: (to: Agent) => void;
  readonly say: (line: string) => void;
  readonly failed: (what: string) => void;
}

/** Ends a fault. */
type Undo = () => void | Promise<void>;

export class Nemesis {
  readonly #o: NemesisOptions;
  #startedMs = 0;
  /** By agent: the number of its current faults. */
  readonly #victims = new Map<Agent, number>();
  readonly #underWay = new Set<Promise<void>>();
  readonly #ending = new AbortController();
  readonly #supervisor: NodeJS.Timeout;
  readonly counts = new Map<FaultKind, number>();

  constructor(options: NemesisOptions) {
    this.#o = options;
    // Every current fault listens to this signal.
    setMaxListeners(0, this.#ending.signal);
    this.#supervisor = setInterval(() => this.#restartEnded(), supervisorMs);
  }

  /** Resolves when the last fault is over, or at once if `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    this.#startedMs = performance.now();
    const end = (): void => this.#ending.abort();
    signal.addEventListener("abort", end, { once: true });
    for (const fault of this.#o.plan.faults) {
      await this.#wait(fault.atMs - (performance.now() - this.#startedMs));
      if (signal.aborted) break;
      const fate = this.#inject(fault).finally(() => this.#underWay.delete(fate));
      this.#underWay.add(fate);
    }
    await Promise.all(this.#underWay);
    signal.removeEventListener("abort", end);
  }

  close(): void {
    clearInterval(this.#supervisor);
  }

  async #wait(ms: number): Promise<void> {
    if (ms > 0) await sleep(ms, undefined, { signal: this.#ending.signal }).catch(() => {});
  }

  async #inject(fault: Fault): Promise<void> {
    const victim = this.#choose(fault);
    this.#victims.set(victim, (this.#victims.get(victim) ?? 0) + 1);
    this.counts.set(fault.kind, (this.counts.get(fault.kind) ?? 0) + 1);
    const seconds = ((performance.now() - this.#startedMs) / 1000).toFixed(1);
    const leads = this.#o.leader() === victim.id ? " (leads)" : "";
    this.#o.say(
      `${seconds.padStart(6)} s  ${victim.id}${leads} ${faultKinds[fault.kind]}, ${Math.round(fault.forMs)} ms`,
    );
    const undo = await this.#begin(fault, victim);
    await this.#wait(fault.forMs);
    await undo();
    const left = (this.#victims.get(victim) ?? 1) - 1;
    if (left === 0) this.#victims.delete(victim);
    else this.#victims.set(victim, left);
  }

  /** Chooses an agent that already has a fault if another one would no longer be a minority. */
  #choose({ which, prefersLeader }: Fault): Agent {
    const { agents, leader } = this.#o;
    const minority = Math.floor((agents.all.length - 1) / 2);
    const candidates = this.#victims.size < minority ? agents.all : [...this.#victims.keys()];
    const leading = prefersLeader ? candidates.find(({ id }) => id === leader()) : undefined;
    const drawn = leading ?? candidates[Math.floor(which * candidates.length)];
    if (drawn === undefined) throw new Error("there is no agent to choose from");
    return drawn;
  }

  async #begin(fault: Fault, victim: Agent): Promise<Undo> {
    const { agents, transferTo: handOver } = this.#o;
    switch (fault.kind) {
      case "powerFailure":
        return this.#end([victim], "SIGKILL");
      case "restart":
        return this.#end([victim], "SIGTERM");
      case "blackout":
        return this.#end(agents.all, "SIGKILL");
      case "pause":
        agents.signal(victim, "SIGSTOP");
        return () => agents.signal(victim, "SIGCONT");
      case "cutOff":
        return this.#holdLinks(victim, this.#others(victim), "both");
      case "deaf":
        return this.#holdLinks(victim, this.#others(victim), "from");
      case "mute":
        return this.#holdLinks(victim, this.#others(victim), "to");
      case "loneLink":
        return this.#holdLinks(victim, this.#others(victim).slice(0, 1), "both");
      case "slowLinks":
        return this.#slow(victim, fault);
      case "connectionsCut":
        agents.connections(victim, "cut");
        return () => {};
      case "connectionsForgotten":
        agents.connections(victim, "forget");
        return () => {};
      case "clientsCutOff":
        agents.changeForClients(victim, { isHeld: true });
        return () => agents.changeForClients(victim, healthyNetwork);
      case "handOver":
        handOver(victim);
        return () => {};
      case "diskHangs":
      case "diskFails":
      case "diskFull":
      case "diskSlow":
        return this.#breakDisk(victim, fault.kind);
      default:
        return unreachable(fault.kind);
    }
  }

  async #end(victims: readonly Agent[], signal: "SIGKILL" | "SIGTERM"): Promise<Undo> {
    const { agents } = this.#o;
    await Promise.all(victims.map(async (victim) => agents.end(victim, signal)));
    return () => {
      for (const victim of victims) if (victim.life === undefined) agents.start(victim);
    };
  }

  #others(victim: Agent): readonly Agent[] {
    return this.#o.agents.all.filter((agent) => agent !== victim);
  }

  #holdLinks(victim: Agent, others: readonly Agent[], direction: "to" | "from" | "both"): Undo {
    const { agents } = this.#o;
    const hold = (isHeld: boolean): void => {
      for (const other of others) {
        if (direction !== "from") agents.change(victim, other, { isHeld });
        if (direction !== "to") agents.change(other, victim, { isHeld });
      }
    };
    hold(true);
    return () => hold(false);
  }

  #slow(victim: Agent, { which }: Fault): Undo {
    const { agents } = this.#o;
    const slow = { delayMs: 100 * which, jitterMs: 100 * which, bytesPerSecond: 20_000 + 1_000_000 * which };
    const change = (state: typeof slow): void => {
      for (const other of this.#others(victim)) {
        agents.change(victim, other, state);
        agents.change(other, victim, state);
      }
    };
    change(slow);
    const { delayMs, jitterMs, bytesPerSecond } = healthyNetwork;
    return () => change({ delayMs, jitterMs, bytesPerSecond });
  }

  #breakDisk(victim: Agent, kind: "diskHangs" | "diskFails" | "diskFull" | "diskSlow"): Undo {
    const { agents } = this.#o;
    const states = {
      diskHangs: { syncs: "hang" },
      diskFails: { syncs: "fail" },
      diskFull: { isFull: true },
      diskSlow: { syncMs: 50 },
    } as const;
    agents.setDisk(victim, states[kind]);
    return () => agents.setDisk(victim, {});
  }

  #restartEnded(): void {
    const { agents, failed } = this.#o;
    for (const agent of agents.all) {
      if (agent.endedByItself === undefined) continue;
      if (agent.endedByItself === "unexpectedly") {
        failed(`${agent.id} has ended by itself. Its last words:\n${agents.logTail(agent)}`);
      }
      agent.endedByItself = undefined;
      if (agent.life === undefined) agents.start(agent);
    }
  }
}
