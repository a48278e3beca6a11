/** Checks that a leader with no quorum or a hanging disk steps down soon (R90), and bounds its uncommitted entries (R16). */
import { entryHeaderBytes } from "../../core/entry.ts";
import { jointVoteResult } from "../../core/quorum.ts";
import type { AgentId } from "../../core/ids.ts";
import { pointDistanceBytes } from "../../log/log.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import type { Mirror } from "../agents/mirror.ts";
import type { SimulationOptions } from "../options.ts";
import type { Stage } from "../stage.ts";
import { Violation } from "../violation.ts";

/** At every heartbeat a leader checks that a quorum answered within its longest election timeout; we allow some slack. */
const timeoutsMax = 3;
/** Entries of the leader itself, such as configurations, don't count towards the limit. */
const ownEntriesMax = 3;
/** A log samples the sizes of entries that have left memory, so a new leader may miss this many in its count. */
const overlookedEntriesMax = Math.ceil(pointDistanceBytes / entryHeaderBytes);
/** How late a message may arrive that was sent before a link broke. Only very few repeats take longer. */
export function lateMessageMicros({ links }: SimulationOptions): number {
  return 2_000_000 + 6 * links.repeatDelayMicros;
}

/** Why a leader can't commit anything, and since when. */
interface Problem {
  readonly what: string;
  readonly since: number;
  /** Extra time because the group hibernated meanwhile, or had slack. */
  readonly extraMicros: number;
}

/** The last term in which we saw an agent lead. */
interface Leadership {
  readonly term: number;
  /** Its last index at that time. */
  readonly from: number;
  /** Set while the leader is over its limit: its last index and the commit index when it got there. */
  full: { readonly committed: number; readonly last: number } | undefined;
}

export class LeaderWatch {
  readonly #stage: Stage;
  readonly #unanswered: (Problem | undefined)[] = [];
  readonly #diskStuck: (Problem | undefined)[] = [];
  readonly #leaderships: (Leadership | undefined)[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  check(agent: SimulatedAgent): void {
    const { index, mirror } = agent;
    const leads = agent.condition === "running" && agent.leads();
    // An agent whose clock has stopped can't know how long anything takes.
    const canKnow = leads && !agent.clock.isStalled;
    const isAlone = canKnow && !this.#hasQuorum(agent, mirror);
    // The only voter keeps leading with a slow disk, since nobody could replace it (R90).
    const { voters, outgoing } = mirror.pushed.configuration.members;
    const isSoleVoter = voters.length === 1 && voters[0] === agent.name && outgoing.length === 0;
    const waitsFor =
      canKnow && !isSoleVoter && mirror.hasPending
        ? `its disk has not taken record ${mirror.durableThrough + 1}`
        : undefined;
    this.#unanswered[index] = this.#since(
      agent,
      this.#unanswered[index],
      isAlone ? "no quorum can answer it" : undefined,
    );
    this.#diskStuck[index] = this.#since(agent, this.#diskStuck[index], waitsFor);
    if (leads) this.#checkUndecided(agent);
  }

  /**
   * One batch may exceed the limit; after that the leader must accept nothing until some entries are committed. It may overlook a
   * partly committed run, and a few entries from before its election. We count each entry as a bare header, its minimum size.
   */
  #checkUndecided({ index, name, core }: SimulatedAgent): void {
    const { checker, options } = this.#stage;
    const { committed } = checker;
    const { term = 0, lastIndex = 0 } = core ?? {};
    let leadership = this.#leaderships[index];
    if (leadership?.term !== term)
      leadership = this.#leaderships[index] = { term, from: lastIndex, full: undefined };
    const { uncommittedBytesMax, appendBytesMax } = options.log.limits;
    const overlooked = Math.min(Math.max(0, leadership.from - committed), overlookedEntriesMax);
    const count = lastIndex - committed - overlooked;
    if (count * entryHeaderBytes <= uncommittedBytesMax + appendBytesMax) leadership.full = undefined;
    else if (leadership.full?.committed !== committed) leadership.full = { committed, last: lastIndex };
    else if (lastIndex > leadership.full.last + ownEntriesMax)
      throw new Violation("waitingIsBounded", `${name} has ${count} uncommitted entries, and accepts more`);
  }

  /** Updates a problem: it continues, begins or is over. Throws if it has lasted too long. */
  #since(agent: SimulatedAgent, before: Problem | undefined, what: string | undefined): Problem | undefined {
    if (what === undefined) return undefined;
    const { now } = this.#stage.events;
    // While a group hibernates, agents notice silence only from pulse to pulse: one pulse starts the count, and another one ends it.
    const sleep = agent.core?.hibernation;
    const asleep = sleep === undefined ? 0 : sleep.silence + 2 * sleep.pulseInterval;
    const extra = asleep + agent.slackMicros;
    if (before?.what !== what) return { what, since: now, extraMicros: extra };
    const extraMicros = Math.max(before.extraMicros, extra);
    const { options } = this.#stage;
    const [, timeoutMs] = options.log.electionTimeoutMs;
    if (now - before.since > timeoutsMax * timeoutMs * 1000 + extraMicros + lateMessageMicros(options))
      throw new Violation("officeIsKept", `${agent.name} still leads, although ${what} for long`);
    return { ...before, extraMicros };
  }

  #hasQuorum(agent: SimulatedAgent, { pushed }: Mirror): boolean {
    const { network, names } = this.#stage;
    const answers = (id: AgentId): boolean => {
      const other = this.#stage.agents[names.indexOf(id)];
      if (other === undefined || other === agent) return other === agent;
      const isLinked = network.passes(agent.index, other.index) && network.passes(other.index, agent.index);
      return other.condition === "running" && isLinked;
    };
    return jointVoteResult(pushed.configuration.members, answers, "replication") === "won";
  }
}
