/** What stories with PBFT and with gossip have in common. Their worlds are smaller than that of Raft: no driver, and no busy clients. */
import type { SimulatedAgent } from "../agents/agent.ts";
import { AgentRoles } from "../scenarios/agent-roles.ts";
import { type Actor, type HeldValue, ShownValues, type StoryRun } from "../scenarios/story-run.ts";
import type { Trace } from "../tracing/trace.ts";
import type { EventQueue } from "../world/event-queue.ts";

export interface SmallWorld {
  readonly events: EventQueue;
  readonly trace: Trace | undefined;
  readonly agents: readonly Actor[];
  /** Delay between a client and its agent, as in runs with Raft. */
  readonly latencyMicros: number;
}

export abstract class SmallRun implements StoryRun {
  readonly events: EventQueue;
  readonly trace: Trace | undefined;
  readonly agents: readonly Actor[];
  readonly roles: AgentRoles;
  /** Writes that have not reached a running agent yet. */
  protected waitingPuts = 0;
  readonly #shown: ShownValues<Actor>;
  readonly #latencyMicros: number;

  constructor({ events, trace, agents, latencyMicros }: SmallWorld) {
    this.#latencyMicros = latencyMicros;
    this.events = events;
    this.trace = trace;
    this.agents = agents;
    // The parser lets such a story use only commands that take any `Actor`.
    this.roles = new AgentRoles(
      agents as readonly SimulatedAgent[],
      () => this.leader as SimulatedAgent | undefined,
    );
    this.#shown = new ShownValues(events, trace, agents);
  }

  abstract readonly leader: Actor | undefined;
  abstract crash(agent: Actor): void;
  abstract restart(agent: Actor): void;
  abstract pause(agent: Actor): void;
  abstract resume(agent: Actor): void;
  abstract hangDisk(agent: Actor, micros: number): void;
  abstract setSlow(agent: Actor, isSlow: boolean): void;
  abstract setLost(from: Actor, to: Actor, isLost: boolean): void;
  abstract lie(agent: Actor): void;
  abstract valueAt(agent: Actor, key: string): HeldValue | undefined;
  /** Ends all faults, and runs until all agents agree. Throws a `Violation` if they don't. */
  abstract converge(): void;
  protected abstract put(agent: Actor, key: string, value: string, told: () => void): void;

  /** A note for the failure report if the story has more faults than the mechanism tolerates. */
  get excess(): string | undefined {
    return undefined;
  }

  partition(linked: (from: Actor, to: Actor) => boolean): void {
    for (const from of this.agents)
      for (const to of this.agents) if (from !== to) this.setLost(from, to, !linked(from, to));
  }

  heal(): void {
    this.partition(() => true);
  }

  /** There are no sessions to open. */
  connectClients(): void {}

  putAt(agent: Actor, key: string, value: string): void {
    const told = this.#shown.asked(agent, key, value, (each) => this.valueAt(each, key));
    // As a real client would, it waits for an agent that does not run.
    const attempt = (): void => {
      if (agent.condition === "running") {
        this.waitingPuts -= 1;
        this.put(agent, key, value, () => this.events.after(this.#latencyMicros, told));
      } else this.events.after(10_000, attempt);
    };
    this.waitingPuts += 1;
    this.events.after(this.#latencyMicros, attempt);
  }
}
