/** Writes one group's events to the agent's log, and passes on those that the agent must store. */
import { thrownMessage } from "../core/arguments.ts";
import type { Contradiction } from "../core/boundary.ts";
import type { QuorateError } from "../core/errors.ts";
import type { AgentId, GroupName, LogIndex } from "../core/ids.ts";
import { allMembers, type Members } from "../core/members.ts";
import type { ContradictionEvent, SnapshotNews } from "../driver/hosted.ts";
import type { Checkpoint } from "../log/messages.ts";
import {
  afterContradiction,
  afterDivergence,
  describeContradiction,
  describeDivergence,
} from "../net/contradiction.ts";
import { silentLogger, type Logger } from "../platform/logger.ts";
import type { HostingOptions } from "./hosting-options.ts";
import { readEvidence } from "./proofs/evidence.ts";
import type { FoundEvidence } from "./proofs/group-proofs.ts";
import { noteSnapshot } from "./snapshot-notes.ts";

export class GroupReporter {
  readonly #group: GroupName;
  readonly #agent: HostingOptions;
  readonly #log: Logger;
  /** Candidates with other founders. They ask again and again, so we report each once. */
  #refused: Set<AgentId> | undefined;

  constructor(group: GroupName, agent: HostingOptions) {
    this.#group = group;
    this.#agent = agent;
    this.#log = agent.logger ?? silentLogger;
  }

  /** There is a new leader, or the same leader in a new term. */
  led(leader: string, term: number): void {
    this.#log.info(`${this.#group}: ${leader} leads in term ${term}`);
  }

  /** The members changed, or were just read from the journal. */
  members(members: Members): void {
    this.#agent.members?.(members.addresses);
    this.#log.info(`${this.#group}: ${describeMembers(members, this.#agent.self)}`);
  }

  /** A configuration is committed. After a restart we get the snapshot's configuration, and all later ones. */
  decided(index: LogIndex, members: Members): void {
    this.#agent.decided?.(this.#group, index, members);
  }

  /** The group is about to store newer rules. */
  rulesComing(): void {
    this.#agent.rulesComing?.();
  }

  /** This agent's state differs from the leader's, although both applied the same entries up to `index`. */
  diverged(index: number, digest?: Uint8Array): void {
    this.#log.error(`${this.#group}: ${describeDivergence(this.#agent.self, index)}. ${afterDivergence}`);
    if (digest !== undefined) this.#remember({ index: index as LogIndex, digest });
  }

  /** Its state is the leader's, or was replaced. */
  converged(): void {
    if (this.#agent.memory?.of(this.#group).diverged === undefined) return;
    this.#log.info(`${this.#group}: the state of this agent no longer differs`);
    this.#remember(undefined);
  }

  /** If this fails, the member still votes: the group may need it. */
  #remember(diverged: Checkpoint | undefined): void {
    try {
      this.#agent.memory?.noteDiverged(this.#group, diverged);
    } catch (error) {
      this.#log.warn(
        `${this.#group}: a restart will not know whether the state differs: ${thrownMessage(error)}`,
      );
    }
  }

  /** Two members have decided different entries, or would. */
  contradicted(event: ContradictionEvent): void {
    if (event.kind === "otherFounders") {
      const { candidate, theirs, own } = event;
      if (this.#refused?.has(candidate) === true) return;
      (this.#refused ??= new Set()).add(candidate);
      this.#log.error(
        `${this.#group}: ${candidate} gets no vote here: it was founded with ${theirs.join(", ")}, and this agent with ${own.join(", ")}. See docs/operations.md, "Other founders"`,
      );
      return;
    }
    if (event.kind === "contradicted") {
      this.#agent.memory?.stop(this.#group, event.contradiction);
      this.stopped(event.contradiction);
      return;
    }
    const { by, index, term } = event;
    const what =
      term === undefined
        ? `${by} has decided entries up to ${index}, which this leader lacks`
        : `${by} has stopped: up to entry ${index}, of term ${term}, its decisions differ from this agent's`;
    this.#log.error(
      `${this.#group}: ${what}. Members forgot decisions: remove nothing, and run quorate doctor`,
    );
  }

  stopped(contradiction: Contradiction): void {
    const { self, addresses } = this.#agent;
    const what = describeContradiction(self, contradiction);
    const address = addresses?.().get(self) ?? "<address of this agent>";
    this.#log.error(
      `${this.#group}: ${self} takes no part any more: ${what}. ${afterContradiction(address, this.#group)}`,
    );
  }

  /** A member is proven to have lied. Called once for each. */
  lied(found: FoundEvidence): void {
    const { did } = readEvidence(found.bytes);
    const path = this.#agent.lied?.(this.#group, found);
    const kept = path === undefined ? "" : `; the proof is in ${path}`;
    this.#log.warn(`${this.#group}: ${found.accused} is proven to have lied: it ${did}${kept}`);
  }

  snapshot(news: SnapshotNews): void {
    noteSnapshot(this.#log, this.#group, news);
  }

  /** The group can't continue at this agent. */
  failed(error: QuorateError): void {
    this.#log.error(`${this.#group}: ends on this agent: ${error.message} ${error.hint}`);
  }
}

function describeMembers(members: Members, self: AgentId): string {
  if (allMembers(members).size === 0) return "waits to be made a member";
  const { voters, outgoing, learners, next } = members;
  const parts = [`its voters are ${voters.join(", ")}`];
  if (outgoing.length > 0) parts.push(`in place of ${outgoing.join(", ")}`);
  if (learners.length > 0) parts.push(`its learners ${learners.join(", ")}`);
  if (next.length > 0) parts.push(`its voters to be ${next.join(", ")}`);
  if (!allMembers(members).has(self)) parts.push(`${self} is not among them`);
  return parts.join("; ");
}
