/** Checks what agents know about each other, all the time and once the fleet is quiet. */
import { equalBytes, type AgentId, type Micros } from "../../core/index.ts";
import type { Incarnation, MemberState } from "../../gossip/claims.ts";
import type { Gossip, GossipEvent, GossipMessage, GossipTimings } from "../../gossip/index.ts";
import type { Rumour } from "../../gossip/messages.ts";
import { Violation } from "../violation.ts";
import type { SimulatedFleet, FleetAgent } from "./fleet.ts";

// We repeat the rules here, so that an error in the code under test can't hide itself.

/** Positive if `a` is the newer claim of the member itself. */
function compareClaims(a: Incarnation, b: Incarnation): number {
  return a.generation === b.generation ? a.incarnation - b.incarnation : a.generation - b.generation;
}

const worse: readonly MemberState["kind"][] = ["alive", "suspect", "dead", "left"];

/** Positive if `a` replaces `b`. */
function compareStates(a: MemberState, b: MemberState): number {
  return compareClaims(a, b) || worse.indexOf(a.kind) - worse.indexOf(b.kind);
}

/** What we know about one life of an agent. */
interface AgentMemory {
  readonly known: Map<AgentId, MemberState>;
  readonly forgotten: Map<AgentId, MemberState>;
  readonly told: Map<Rumour, number>;
}

export class MemberWatch {
  readonly #memories = new WeakMap<Gossip, AgentMemory>();
  /** The newest claim of each member about itself. */
  readonly #said = new Map<AgentId, Incarnation>();
  readonly #sendsMax: number;
  /** When an agent last sent a message only for its updates. */
  newsAt = 0 as Micros;

  constructor(timings: GossipTimings, count: number) {
    this.#sendsMax = timings.retransmitFactor * Math.ceil(Math.log10(count + 1));
  }

  /** Records the agent's current claim about itself. Call this before it crashes or restarts. */
  recordOwnClaim({ core }: FleetAgent): void {
    const { card } = core.membership;
    const before = this.#said.get(card.member);
    if (before === undefined || compareClaims(card, before) > 0) this.#said.set(card.member, card);
  }

  /** For `SimulatedFleetOptions.onEvent`. */
  event(agent: FleetAgent, event: GossipEvent, owners: SimulatedFleet): void {
    if (event.kind !== "members") return;
    const { core } = agent;
    const { known, forgotten } = this.#memoryOf(core);
    for (const { change, card } of event.changes) {
      const { member } = card;
      const [now, before, buried] = [
        core.membership.roster.get(member),
        known.get(member),
        forgotten.get(member),
      ];
      if (now === undefined) {
        if (change === "forgotten" && before !== undefined) forgotten.set(member, before);
        continue;
      }
      if (before !== undefined && compareStates(before, now) > 0) {
        throw new Violation(
          "claimsOnlyRise",
          `${core.membership.card.member} replaced ${claimText(before)} by the older ${claimText(now)}`,
        );
      }
      if (buried !== undefined && compareStates(now, buried) <= 0) {
        throw new Violation(
          "claimsOnlyRise",
          `${core.membership.card.member} has learned ${claimText(now)} again after it forgot it`,
        );
      }
      known.set(member, now);
      this.#checkOwner(now, owners);
    }
  }

  /** For `SimulatedFleetOptions.onSend`. */
  send({ core, id }: FleetAgent, message: GossipMessage, now: Micros): void {
    if (message.kind === "news") this.newsAt = now;
    if (!("news" in message)) return;
    const { told } = this.#memoryOf(core);
    for (const rumour of message.news) {
      const times = (told.get(rumour) ?? 0) + 1;
      told.set(rumour, times);
      if (times > this.#sendsMax)
        throw new Violation("newsEnd", `${id} sends ${rumour.kind} for the ${times}th time`);
    }
  }

  #memoryOf(core: Gossip): AgentMemory {
    let memory = this.#memories.get(core);
    if (memory === undefined) {
      memory = { known: new Map(), forgotten: new Map(), told: new Map() };
      this.#memories.set(core, memory);
    }
    return memory;
  }

  #checkOwner(known: MemberState, { agents }: SimulatedFleet): void {
    for (const agent of agents)
      if (agent.core.membership.card.member === known.member) this.recordOwnClaim(agent);
    const said = this.#said.get(known.member);
    if (said === undefined || compareClaims(known, said) > 0) {
      throw new Violation(
        "wordIsOwn",
        `${claimText(known)} is known, but the member itself claimed ${said === undefined ? "nothing" : claimText(said)}`,
      );
    }
  }
}

/** A few are enough for a report; a large fleet may have a million. */
const disagreementsMax = 5;

/**
 * What the agents disagree about; empty: nothing. Each present agent must list all other present ones as alive, with their
 * newest claims, and no absent one as alive or suspect.
 */
export function disagreements({ agents }: SimulatedFleet): readonly string[] {
  const found: string[] = [];
  for (const agent of agents.filter(({ isPresent }) => isPresent)) {
    for (const other of agents) {
      if (other === agent) continue;
      const { card } = other.core.membership;
      const known = agent.core.membership.roster.get(card.member);
      const isRight = other.isPresent
        ? known?.kind === "alive" &&
          compareClaims(known, card) === 0 &&
          known.address === card.address &&
          equalBytes(known.metadata, card.metadata)
        : known?.kind !== "alive" && known?.kind !== "suspect";
      if (isRight) continue;
      const word = known === undefined ? "nothing" : claimText(known);
      found.push(`${agent.id} knows ${word}, but there ${other.isPresent ? "is" : "was"} ${claimText(card)}`);
      if (found.length >= disagreementsMax) return found;
    }
  }
  return found;
}

function claimText({ member, generation, incarnation, ...rest }: Incarnation): string {
  const kind = "kind" in rest ? ` ${String(rest.kind)}` : "";
  const at = "address" in rest ? ` at ${String(rest.address)}` : "";
  return `${member}${kind} ${generation}.${incarnation}${at}`;
}
