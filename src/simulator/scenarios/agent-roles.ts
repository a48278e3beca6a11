/** The agents of a scenario, by name and by role. */
import { present } from "../../core/assert.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { Violation } from "../violation.ts";

export class AgentRoles {
  readonly all: readonly SimulatedAgent[];
  readonly #leaderNow: () => SimulatedAgent | undefined;
  #oldLeader: SimulatedAgent | undefined;
  #follower: SimulatedAgent | undefined;
  /** Agents that the current line has named. */
  #named = new Set<SimulatedAgent>();
  /** Aliases from an earlier release, which scripts may still use. */
  readonly befalls = (): void => this.noteAffected();
  readonly leaderGoes = (): void => this.noteLeaderChange();

  constructor(agents: readonly SimulatedAgent[], leaderNow: () => SimulatedAgent | undefined) {
    this.all = agents;
    this.#leaderNow = leaderNow;
  }

  /** Starts a new line. */
  begin(): void {
    this.#named = new Set();
  }

  /** A command is about to affect the agents that it names. If the leader is among them, it becomes the old leader. */
  noteAffected(): void {
    const leader = this.#leaderNow();
    if (leader !== undefined && this.#named.has(leader)) this.#oldLeader = leader;
  }

  /** The leader will be replaced, although the line did not name it. */
  noteLeaderChange(): void {
    this.#oldLeader = this.#leaderNow() ?? this.#oldLeader;
  }

  /** The n-th agent, from 1. */
  numbered(number: number): SimulatedAgent {
    return this.#name(present(this.all[number - 1], "a scenario only names existing agents"));
  }

  leader(): SimulatedAgent {
    return this.#name(this.#leaderNow() ?? noSuchAgent("there is no leader"));
  }

  oldLeader(): SimulatedAgent {
    return this.#name(this.#oldLeader ?? noSuchAgent("nothing has happened to any leader yet"));
  }

  isNew(leader: SimulatedAgent | undefined): boolean {
    return leader !== undefined && leader !== this.#oldLeader;
  }

  /** An agent that does not lead: the same one each time, until it becomes leader. */
  follower(): SimulatedAgent {
    const leader = this.#leaderNow();
    if (this.#follower === undefined || this.#follower === leader) {
      const others = this.all.filter((agent) => agent !== leader && agent.condition === "running");
      this.#follower = others[0] ?? noSuchAgent("no other agent runs");
    }
    return this.#name(this.#follower);
  }

  followers(): readonly SimulatedAgent[] {
    const leader = this.#leaderNow() ?? noSuchAgent("there is no leader");
    return this.all.filter((agent) => agent !== leader).map((agent) => this.#name(agent));
  }

  /** All agents that this line has not named yet. */
  others(): readonly SimulatedAgent[] {
    return this.all.filter((agent) => !this.#named.has(agent));
  }

  #name(agent: SimulatedAgent): SimulatedAgent {
    this.#named.add(agent);
    return agent;
  }
}

function noSuchAgent(what: string): never {
  throw new Violation("expectation", what);
}
