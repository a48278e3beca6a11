/**
 * Requests to the recovered cluster: a snapshot of each member, and a leadership transfer. They reveal leftover state whose only
 * effect is to block later requests.
 */
import type { Members } from "../../core/members.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { leaderOf } from "./fault-schedule.ts";

interface SnapshotRequest {
  /** The agent's number of crashes when it was asked. */
  readonly crashes: number;
  outcome: string;
}

export class FinalRequests {
  readonly #agents: readonly SimulatedAgent[];
  readonly #snapshots = new Map<SimulatedAgent, SnapshotRequest>();
  #successor: SimulatedAgent | undefined;
  #hasLed = false;

  constructor(agents: readonly SimulatedAgent[]) {
    this.#agents = agents;
  }

  /** What the healthy members have not done yet, as text. Asks for it again if needed. */
  missing(healthy: readonly SimulatedAgent[], { voters }: Members): string | undefined {
    const waiting = healthy.filter((agent) => !this.#hasSnapshot(agent));
    if (waiting.length > 0) return `${waiting.map(({ name }) => name).join(", ")} took no snapshot`;
    const leader = leaderOf(this.#agents);
    this.#successor ??= healthy.find((agent) => agent !== leader && voters.includes(agent.name));
    // There may be no other voter.
    if (this.#successor === undefined) return undefined;
    this.#hasLed ||= leader === this.#successor;
    if (this.#hasLed) return undefined;
    leader?.transferLeadership(this.#successor.name);
    return `${this.#successor.name} has not taken over the leadership`;
  }

  #hasSnapshot(agent: SimulatedAgent): boolean {
    const { crashes } = agent;
    const asked = this.#snapshots.get(agent);
    // "nothing": without clients, we may have asked before the first entry was applied.
    if (asked?.crashes === crashes && asked.outcome !== "failed" && asked.outcome !== "nothing")
      return asked.outcome === "taken";
    const asking: SnapshotRequest = { crashes, outcome: "none yet" };
    this.#snapshots.set(agent, asking);
    agent.takeSnapshot((outcome) => {
      asking.outcome = outcome;
    });
    return false;
  }
}
