/** Counts the rounds that an update needs if all agents act in step, as in the formulas of the literature. The production roster selects the peers. */
import { agentId, emptyBytes, type Address, type Prng } from "../../core/index.ts";
import type { MemberState } from "../../gossip/claims.ts";
import { MemberTable } from "../../gossip/member-table.ts";

/** Who sends the update in a call: the caller, the called agent, or either of them. */
export type Calls = "push" | "pull" | "push-pull";

export interface Spread {
  /** Until all agents know the update. */
  readonly rounds: number;
  /** How often it was sent, per agent, including repeats to agents that knew it. */
  readonly sendsPerAgent: number;
}

export function fullRoster(count: number): MemberTable {
  const roster = new MemberTable();
  for (let place = 0; place < count; place++) {
    const address = `${place}` as Address;
    const member = agentId(`agent_${place}`);
    roster.set({ kind: "alive", member, generation: 1, incarnation: 0, address, metadata: emptyBytes });
  }
  return roster;
}

/** One agent starts with the update. In each round all call `fanout` peers, and exchange what they knew before the round. */
export function spreadInRounds(roster: MemberTable, calls: Calls, fanout: number, random: Prng): Spread {
  const agents = roster.all();
  const knowing = new Set<MemberState>([random.pick(agents)]);
  let rounds = 0;
  let sends = 0;
  while (knowing.size < agents.length) {
    const told: MemberState[] = [];
    for (const caller of agents) {
      const callerTells = calls !== "pull" && knowing.has(caller);
      if (calls === "push" && !callerTells) continue;
      for (const called of roster.pick(fanout, random, (other) => other !== caller)) {
        if (callerTells) told.push(called);
        if (calls !== "push" && knowing.has(called)) told.push(caller);
      }
    }
    for (const agent of told) knowing.add(agent);
    sends += told.length;
    rounds += 1;
  }
  return { rounds, sendsPerAgent: sends / agents.length };
}
