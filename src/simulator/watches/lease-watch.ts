/**
 * Checks leaders that answer reads by lease. No later term may have a leader, and a quorum of voters must have pledged its votes
 * for as long as the lease lasts (R43, R44). Without these checks a broken lease shows only if a client happens to read a stale state.
 */
import { present } from "../../core/assert.ts";
import { never, type AgentId, type LogIndex } from "../../core/ids.ts";
import { jointCommittedIndex } from "../../core/quorum.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { leadersOf, termOf } from "../faults/fault-schedule.ts";
import type { Stage } from "../stage.ts";
import { Violation } from "../violation.ts";

/** Instants of both clocks are rounded. */
const roundingMicros = 4;

export class LeaseWatch {
  readonly #stage: Stage;
  readonly #hasLeases: boolean;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#hasLeases = stage.options.leases.some(Boolean);
  }

  check(): void {
    if (!this.#hasLeases) return;
    const leaders = leadersOf(this.#stage.agents);
    const newest = Math.max(...leaders.map(termOf));
    for (const leader of leaders) {
      if (!holdsLease(leader, 0)) continue;
      if (termOf(leader) < newest) throw notExclusive(leader, `term ${newest} has a leader`);
      this.#checkPledges(leader);
      const pledgedMicros = this.#pledgedMicros(leader);
      if (pledgedMicros === never || !holdsLease(leader, pledgedMicros + roundingMicros)) continue;
      throw notExclusive(
        leader,
        `still will when, in ${pledgedMicros} µs, enough voters may elect another one`,
      );
    }
  }

  /** No voter that the lease counts on may be free to vote before the lease ends, even if the others would suffice. */
  #checkPledges(leader: SimulatedAgent): void {
    for (const id of this.#stage.names) {
      const pledgedMicros = this.#pledgedMicrosOf(id, leader);
      if (pledgedMicros === never) continue;
      if (leader.core?.countsOn(id, leader.clock.after(pledgedMicros + roundingMicros)) !== true) continue;
      throw notExclusive(
        leader,
        `still counts on ${id} when, in ${pledgedMicros} µs, that may vote for another one`,
      );
    }
  }

  /** Minimum time for which a quorum of the leader's voters votes for no other candidate. */
  #pledgedMicros(leader: SimulatedAgent): number {
    const { members } = present(leader.core, "a leader has a core").status();
    // The function is meant for indexes, but times have the same order.
    return jointCommittedIndex(members, (id) => this.#pledgedMicrosOf(id, leader) as LogIndex);
  }

  #pledgedMicrosOf(id: AgentId, leader: SimulatedAgent): number {
    const voter = this.#stage.agents[this.#stage.names.indexOf(id)];
    // Agents that are down or have just started don't vote. We check them again later.
    if (voter === leader || voter?.condition !== "running" || voter.core === undefined) return never;
    const { core, clock } = voter;
    return core.deadline <= clock.monotonic() ? never : clock.delayUntil(core.pledgedUntil);
  }
}

function holdsLease({ clock, core }: SimulatedAgent, afterMicros: number): boolean {
  return core?.holdsLease(clock.after(afterMicros)) === true;
}

function notExclusive({ name }: SimulatedAgent, though: string): Violation {
  return new Violation("leaseIsExclusive", `${name} answers reads by its lease, and ${though}`);
}
