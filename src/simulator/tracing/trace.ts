/**
 * Writes a run as lines of JSON, one for each transition of an agent and each message, in order. A model checker can compare them with a
 * specification of Raft. docs/simulation.md has the schema.
 */
import type { EventQueue } from "../world/event-queue.ts";
import { messageFacts, type SimulatedMessage } from "./message-facts.ts";
import type { SimulatedCore } from "../agents/parts.ts";
import type { Failure } from "./failure-report.ts";

export const traceVersion = 1;

/** Gets one line at a time, without line end. */
export type TraceSink = (line: string) => void;

export class Trace {
  readonly #events: EventQueue;
  readonly #sink: TraceSink;
  readonly #founders: readonly string[];
  /** Each agent's state after its last input. */
  readonly #shown = new Map<string, CoreFacts>();

  constructor(events: EventQueue, sink: TraceSink, founders: readonly string[]) {
    this.#events = events;
    this.#sink = sink;
    this.#founders = founders;
  }

  /** The first line describes the run. */
  begin(mechanism: string, seed: number, scenario: string | undefined): void {
    this.write("begin", undefined, {
      version: traceVersion,
      mechanism,
      seed,
      ...(scenario !== undefined && { scenario }),
      members: this.#founders,
    });
  }

  /** An agent has started a core from its journal. */
  started(agent: string, core: SimulatedCore): void {
    const now = factsOf(core);
    this.#shown.set(agent, now);
    this.write("start", agent, now);
  }

  sent(from: string, to: string, message: SimulatedMessage, core: SimulatedCore): void {
    this.write("send", from, { ...factsOf(core), message: { from, to, ...messageFacts(message) } });
  }

  /** Call this before the core handles the message, so the line has the state before. */
  received(from: string, to: string, message: SimulatedMessage, core: SimulatedCore): void {
    this.write("receive", to, { ...factsOf(core), message: { from, to, ...messageFacts(message) } });
  }

  /** Call this after each input of a core. Writes a line for each change. */
  stepped(agent: string, core: SimulatedCore): void {
    const shown = this.#shown.get(agent);
    if (shown === undefined) return;
    const now = factsOf(core);
    if (now.role !== shown.role || now.term !== shown.term) this.write(nameOf(now.role), agent, now);
    else if (now.vote !== shown.vote) this.write("vote", agent, now);
    if (now.last > shown.last) this.write(now.role === "leader" ? "replicate" : "append", agent, now);
    if (now.last < shown.last) this.write("truncate", agent, now);
    if (now.commit !== shown.commit) this.write("commit", agent, now);
    this.#shown.set(agent, now);
  }

  /** Traces a message of PBFT or gossip, with its primitive fields only. */
  passed(name: "send" | "receive", from: string, to: string, message: object): void {
    const facts = Object.entries(message).filter(
      ([, value]) => typeof value !== "object" && value !== undefined,
    );
    this.write(name, name === "send" ? from : to, { message: { ...Object.fromEntries(facts), from, to } });
  }

  applied(agent: string, index: number, term: number, session: number, sequence: number): void {
    this.write("apply", agent, { index, term, session, sequence });
  }

  /** An agent has restored a snapshot, at a start or from a peer. */
  restored(agent: string, index: number): void {
    this.write("restore", agent, { index });
  }

  end(hash: string, failure: Omit<Failure, "error"> | undefined): void {
    this.write("end", undefined, {
      hash,
      ...(failure && { violated: failure.invariant, detail: failure.detail }),
    });
  }

  /** Any other line: a fault, the end of one, or a step of a story. */
  write(name: string, agent: string | undefined, facts: Readonly<Record<string, unknown>> = {}): void {
    this.#sink(
      JSON.stringify({ time: this.#events.now, name, ...(agent !== undefined && { agent }), ...facts }),
    );
  }
}

type CoreFacts = ReturnType<typeof factsOf>;

/** An agent's state, with the names of docs/simulation.md. */
function factsOf(core: SimulatedCore) {
  return {
    role: core.role,
    term: core.term,
    vote: core.votedFor ?? null,
    commit: core.commitIndex,
    last: core.lastIndex,
    lastTerm: core.termAt(core.lastIndex) ?? 0,
    members: core.status().members.voters,
  };
}

export function nameOf(role: string): string {
  return `become${role.charAt(0).toUpperCase()}${role.slice(1)}`;
}
