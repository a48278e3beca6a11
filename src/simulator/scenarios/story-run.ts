/** What the lines of a scenario can do with every mechanism, and how a trace shows what clients ask and what each agent has. */
import type { Trace } from "../tracing/trace.ts";
import type { EventQueue } from "../world/event-queue.ts";
import type { AgentRoles } from "./agent-roles.ts";

export interface Actor {
  readonly name: string;
  readonly index: number;
  readonly condition: "running" | "paused" | "down";
}

/** Without a `value`, the key is absent. `index`: the entry that it is from, if there is a log. */
export interface HeldValue {
  readonly value: string | undefined;
  readonly index?: number;
}

/** Multiplies the delay of messages from and to a slow agent. */
export const slowFactor = 5;

export interface StoryRun {
  readonly roles: AgentRoles;
  readonly leader: Actor | undefined;
  readonly trace: Trace | undefined;
  crash(agent: Actor): void;
  restart(agent: Actor): void;
  pause(agent: Actor): void;
  resume(agent: Actor): void;
  hangDisk(agent: Actor, micros: number): void;
  setSlow(agent: Actor, isSlow: boolean): void;
  /** Cuts each direction for which `linked` returns false, and restores the others. */
  partition(linked: (from: Actor, to: Actor) => boolean): void;
  setLost(from: Actor, to: Actor, isLost: boolean): void;
  heal(): void;
  lie(agent: Actor): void;
  connectClients(): void;
  /** Writes through a client that only uses this agent. */
  putAt(agent: Actor, key: string, value: string): void;
  /** From the agent's own state, which may be stale. Undefined: it gives no answer. */
  valueAt(agent: Actor, key: string): HeldValue | undefined;
}

/** Writes a line whenever an agent has another value for a key that a story uses. */
export class ShownValues<Agent extends Actor> {
  readonly #events: EventQueue;
  readonly #trace: Trace | undefined;
  readonly #agents: readonly Agent[];
  readonly #keys = new Set<string>();

  constructor(events: EventQueue, trace: Trace | undefined, agents: readonly Agent[]) {
    this.#events = events;
    this.#trace = trace;
    this.#agents = agents;
  }

  /** Traces a client's request. Returns a callback that traces the answer. */
  asked(agent: Agent, key: string, value: string, read: (agent: Agent) => HeldValue | undefined): () => void {
    const trace = this.#trace;
    if (!this.#keys.has(key)) this.#watch(key, read);
    trace?.write("ask", agent.name, { key, value });
    return () => trace?.write("told", agent.name, { key, value });
  }

  /** Polls the key. The timer runs without a trace too, so that a run has the same steps either way. */
  #watch(key: string, read: (agent: Agent) => HeldValue | undefined): void {
    this.#keys.add(key);
    const shown = new Map<Agent, string | undefined>();
    this.#events.every(2000, () => {
      if (this.#trace === undefined) return;
      for (const agent of this.#agents) {
        if (agent.condition === "down") continue;
        const held = read(agent);
        if (held?.value !== shown.get(agent)) this.#trace.write("value", agent.name, { key, ...held });
        shown.set(agent, held?.value);
      }
    });
  }
}
