/**
 * Repairs agents with damaged disks, which have lost votes and acknowledgements. As in production (`agent/repair.ts`), the group
 * first removes such an agent; then it restarts with an empty log and is added again.
 */
import { present } from "../../core/assert.ts";
import { allMembers, isAtRest, type MemberStep } from "../../core/members.ts";
import type { LogEnd } from "../../log/messages.ts";
import type { SimulatedAgent } from "./agent.ts";
import { leadersOf } from "../faults/fault-schedule.ts";
import type { Stage } from "../stage.ts";

/** Mean time between two attempts. */
const retrySeconds = 0.2;
/** Mean time between finding the wanted members and the request that proves them committed. */
const proofSeconds = 0.002;

interface Repair {
  readonly kind: MemberStep["kind"];
  /** End of the log of a leader that already had the wanted members, with no change in progress. */
  seenAtRest: LogEnd | undefined;
}

export class Repairs {
  readonly #stage: Stage;
  readonly #repairs = new Map<SimulatedAgent, Repair>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  get underWay(): readonly SimulatedAgent[] {
    return [...this.#repairs.keys()];
  }

  begin(agent: SimulatedAgent): void {
    const isNew = !this.#repairs.has(agent);
    this.#setGoal(agent, "removed");
    if (isNew) this.#retryLater(agent);
  }

  #setGoal(agent: SimulatedAgent, kind: MemberStep["kind"]): void {
    this.#repairs.set(agent, { kind, seenAtRest: undefined });
  }

  #retryLater(agent: SimulatedAgent, seconds = retrySeconds): void {
    this.#stage.faultSchedule.after(seconds, () => {
      const repair = this.#repairs.get(agent);
      if (repair === undefined) return;
      if (agent.condition === "running") this.#ask(agent, repair);
      this.#retryLater(agent, repair.seenAtRest !== undefined ? proofSeconds : retrySeconds);
    });
  }

  /**
   * A leader accepts a repeated change only after it is committed. So we ask twice: if it accepts both times, with no change in
   * progress in between, the configuration is committed.
   */
  #ask(agent: SimulatedAgent, repair: Repair): void {
    const leaders = leadersOf(this.#stage.agents);
    if (leaders.length === 0) return;
    const leader = this.#stage.faultSchedule.prng.pick(leaders);
    const { kind } = repair;
    leader.changeMembers({ steps: [{ kind, id: agent.name }] }, (isAccepted) => {
      if (this.#repairs.get(agent) !== repair) return;
      const seen = repair.seenAtRest;
      if (isAccepted && seen !== undefined)
        this.#stage.faultSchedule.after(proofSeconds, () => this.#decided(agent, repair, seen));
      else repair.seenAtRest = isAccepted && isDone(leader, agent, kind) ? endOf(leader) : undefined;
    });
  }

  #decided(agent: SimulatedAgent, repair: Repair, seen: LogEnd): void {
    // The agent may have restarted meanwhile and found the damage again.
    if (this.#repairs.get(agent) !== repair || agent.condition !== "running") return;
    const { trace, faultSchedule } = this.#stage;
    if (repair.kind === "removed") {
      trace?.write("beginAnew", agent.name);
      agent.beginAnew(seen);
      this.#setGoal(agent, "voter");
      return;
    }
    trace?.write("repaired", agent.name);
    // Other damage may have been added since the agent began anew.
    if (agent.damage === "found") agent.damage = "none";
    faultSchedule.counts.repairs += 1;
    this.#repairs.delete(agent);
  }
}

function endOf(leader: SimulatedAgent): LogEnd {
  const { term, lastIndex } = present(leader.core, "a leader has a core");
  return { term, index: lastIndex };
}

/** Whether no change is in progress, and the agent has its wanted role. */
function isDone(leader: SimulatedAgent, { name }: SimulatedAgent, kind: MemberStep["kind"]): boolean {
  const members = leader.core?.status().members;
  if (members === undefined || !isAtRest(members)) return false;
  return kind === "voter" ? members.voters.includes(name) : !allMembers(members).has(name);
}
