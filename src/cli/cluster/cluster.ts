/** All agents of one folder, each in its own process: starts, watches and stops them. */
import { CommandFailure, failureFrom, interruption } from "../failure.ts";
import { AgentProcess } from "./agent-process.ts";
import type { AgentRow } from "./agents-table.ts";
import type { AgentFolder } from "./cluster-folder.ts";

export interface ClusterStart {
  /** The agents may run on without this process. */
  readonly outlives?: boolean;
  /** The command for an agent that is to misbehave; undefined for a normal one. */
  readonly commandOf?: (id: string) => readonly string[] | undefined;
}

/** At least `count` of these `voters` must run. */
interface Quorum {
  readonly count: number;
  readonly voters: readonly string[];
  /** The group has more voters, elsewhere. */
  readonly hasOthers?: boolean;
}

/** Which agents must start. */
export type AgentsNeeded = "all" | Quorum;

const everyAgent: Quorum = { count: Infinity, voters: [] };

export class Cluster {
  readonly #agents = new Map<string, AgentProcess>();
  readonly #options: ClusterStart;
  #needed: Quorum = everyAgent;
  /** Called whenever an agent's state or status changes. */
  onChange: () => void = () => {};

  constructor(places: readonly AgentFolder[], options: ClusterStart = {}) {
    this.#options = options;
    for (const place of places) this.add(place);
  }

  get agents(): readonly AgentProcess[] {
    return [...this.#agents.values()];
  }

  agent(id: string): AgentProcess | undefined {
    return this.#agents.get(id);
  }

  /** Adds an agent without starting it, unless it is known. */
  add(place: AgentFolder): void {
    if (this.#agents.has(place.id)) return;
    const { outlives, commandOf } = this.#options;
    const command = commandOf?.(place.id);
    const onChange = (): void => this.onChange();
    this.#agents.set(place.id, new AgentProcess({ ...place, outlives, command, onChange }));
  }

  /**
   * Resolves once all agents listen; agents that run elsewhere are left alone. If one fails, or after Ctrl-C, it stops the others and rejects.
   * Unless all are needed, agents that fail just stay down as long as enough others start.
   */
  async start(needed: AgentsNeeded, interrupts: AbortSignal): Promise<void> {
    // An agent that does not listen yet can be killed without harm.
    const giveUp = (): void => {
      for (const agent of this.agents) if (agent.state === "starting") void agent.kill();
    };
    interrupts.addEventListener("abort", giveUp);
    const started = await Promise.allSettled(this.agents.map(async (agent) => agent.start()));
    interrupts.removeEventListener("abort", giveUp);
    this.#needed = needed === "all" ? everyAgent : needed;
    const { count, voters } = this.#needed;
    if (started.every((result) => result.status === "fulfilled")) return;
    if (interrupts.aborted || this.agents.some((agent) => agent.wasInterrupted)) {
      await this.stop();
      throw interruption(
        "Interrupted before all agents were running.",
        "Run the command again to start them.",
      );
    }
    const all = this.agents;
    const failures = started.flatMap((result): unknown[] =>
      result.status === "rejected" ? [result.reason] : [],
    );
    const isAnyUp = all.some((agent) => agent.state === "running" && !agent.isElsewhere);
    const up = all.filter(({ id }, at) => voters.includes(id) && started[at]?.status === "fulfilled").length;
    if (isAnyUp && up >= count) return;
    await this.stop();
    if (needed === "all" || all.length === 1) throw failures[0];
    throw tooFew(
      failures,
      `${up} of ${voters.length} agents run, but ${count} ${count === 1 ? "is" : "are"} needed.`,
    );
  }

  /** Resolves once fewer voters run than `start` needed. Never if voters elsewhere may make up for them. */
  async untilTooFew(): Promise<void> {
    const { count, voters, hasOthers = false } = this.#needed;
    const left = (): number => voters.filter((id) => this.agent(id)?.state === "running").length;
    await new Promise<void>((resolve) => {
      if (hasOthers) return;
      for (const agent of this.agents) void agent.untilEnded().then(() => left() < count && resolve());
    });
  }

  /** Stops all agents; resolves once no process is left. */
  async stop(): Promise<void> {
    await Promise.all(this.agents.map(async (agent) => agent.stop()));
  }

  /** Lets all agents run on without this process. */
  async letGo(): Promise<void> {
    await Promise.all(this.agents.map(async (agent) => agent.letGo()));
  }

  /** The rows of the table. */
  rows(): AgentRow[] {
    return this.agents.map(({ id, address, pid, status, isSilent, state, note }) => ({
      id,
      address,
      pid,
      status: state === "running" && !isSilent ? status : undefined,
      state: state === "running" ? (isSilent ? "silent" : "starting") : state,
      note,
    }));
  }
}

/** Lists every agent's failure, with the hint of the first. */
function tooFew(errors: readonly unknown[], summary: string): CommandFailure {
  const failures = errors.map(failureFrom);
  const each = failures.map(({ message }) => message).join(" ");
  return new CommandFailure({
    ...(failures[0] ?? failureFrom(undefined)),
    message: `${summary} ${each}`,
  });
}
