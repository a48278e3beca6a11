/**
 * A member with a damaged journal or snapshot has forgotten some of its promises, so it must neither vote nor acknowledge. The
 * others remove it from the group, which voids those promises once it is committed. Then it starts empty, rejoins as a learner,
 * and gets its former part back when it has caught up.
 */
import type { Address, AgentId, GroupName, LogIndex, Term } from "../core/ids.ts";
import type { MemberChange } from "../core/members.ts";
import type { Part, RepairsFile } from "../files/repairs-file.ts";
import type { LogEnd } from "../log/messages.ts";
import { BackOff } from "../platform/back-off.ts";
import { ClientPool } from "../client/client-pool.ts";
import type { RemoteGateway } from "../client/remote-gateway.ts";
import { publicKeyFrom, publicKeyText } from "../files/cluster-file.ts";
import { keyKnownAs, type StatusReport } from "../net/client-wire.ts";
import { type Cancel, type GroupStatus, takesPart } from "../net/gateway.ts";
import type { Logger } from "../platform/logger.ts";
import { MemberOrder, type MemberOrderStep } from "../client/member-order.ts";
import type { Asker } from "../net/identify-peer.ts";
import { clientNameOf } from "./client-guard.ts";

export interface RepairOptions extends Asker {
  /** This agent's address. */
  readonly address: () => string;
  /** That of this agent's data folder. */
  readonly publicKey: Uint8Array;
  /** Whether this agent knows that peer by another key. */
  readonly refuses: (peer: AgentId, key: Uint8Array) => boolean;
  readonly group: GroupName;
  /** Where the others listen. At least one. */
  readonly peers: () => readonly string[];
  readonly file: RepairsFile;
  readonly logger: Logger;
  /**
   * Called once the removal is committed, with the end of a log that holds the removal. The member may then start empty.
   * Absent if the member has already started empty.
   */
  readonly out?: (removedAt: LogEnd) => void;
  /** Called once the member has its part again, or another agent has its name. */
  readonly done: () => void;
}

const repairedAs: Readonly<Record<Part, string>> = {
  voter: "votes again",
  learner: "is a learner again",
  removed: "was no member, and stays out until `quorate members add`",
};

/** We wait without end for a member that answers, and for a leader. After this time we say so. */
const unansweredMs = 5000;

export class Repair {
  readonly #options: RepairOptions;
  readonly #pool: ClientPool;
  readonly #gateway: RemoteGateway;
  readonly #backOff = new BackOff();
  #cancel: Cancel | undefined;
  #timer: NodeJS.Timeout | undefined;
  #complaint = "";
  /** The leader's status when it began to report another key for our name. */
  #firstTaken: GroupStatus | undefined;
  #leaderSeenAtMs = performance.now();
  #closed = false;

  constructor(options: RepairOptions) {
    this.#options = options;
    const { peers, cluster, credentials, self, group } = options;
    this.#pool = new ClientPool({
      agents: peers(),
      others: peers,
      cluster,
      credentials,
      name: clientNameOf(self),
    });
    this.#gateway = this.#pool.gateway(group);
  }

  start(): void {
    const { out, file, group } = this.#options;
    if (out !== undefined)
      this.#become("removed", ({ term, last }) => {
        out({ term: term as Term, index: last as LogIndex });
        this.#comeBack();
      });
    // The file lacks our former part if we were already added again, or if this repair began under the first release.
    else if (file.partIn(group) === undefined)
      this.#findLeader((status) => {
        this.#notePart(status, "voter");
        this.#comeBack();
      });
    else this.#comeBack();
  }

  /** Idempotent. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#cancel?.();
    this.#pool.close();
  }

  /** Takes our part from the leader's status, because our own log is unreadable and that of a follower may be old. */
  #notePart({ members, next = members, learners }: GroupStatus, ifUnknown: Part): void {
    const { self, group, file } = this.#options;
    const part = next.includes(self) ? "voter" : learners.includes(self) ? "learner" : undefined;
    // This repair, or an interrupted one, may have removed us already.
    file.note(group, part ?? file.partIn(group) ?? ifUnknown);
  }

  #comeBack(): void {
    const { group, file, logger, done } = this.#options;
    const part = file.partIn(group)!;
    const end = (): void => {
      logger.info(`${group}: repaired; this agent ${repairedAs[part]}`);
      this.close();
      done();
    };
    // Keep the record: a founder with an empty log would ask to vote at its next start.
    if (part === "removed") return end();
    this.#become(part, () => {
      file.note(group, undefined);
      end();
    });
  }

  /** Retries the change until the others have committed it. */
  #become(kind: Part, then: (seen: GroupStatus) => void): void {
    const { self, address } = this.#options;
    const change: MemberChange = {
      steps: [{ kind, id: self }],
      ...(kind === "removed" ? {} : { addresses: new Map([[self, address() as Address]]) }),
    };
    const order = new MemberOrder(this.#gateway, change);
    const attempt = (status: GroupStatus): void => {
      // Each time, because an operator may take back a plan that leaves us out.
      if (kind === "removed") this.#notePart(status, "removed");
      this.#cancel = order.attempt((step) => {
        if (this.#closed) return;
        if (step.kind !== "decided") return this.#retryLater(whyNot(step), () => this.#findLeader(attempt));
        this.#backOff.reset();
        then(step.seen);
      });
    };
    this.#findLeader(attempt);
  }

  /** Runs before every order, because an order has only our name. Neither we nor the leader may know the other by another key (R106). */
  #findLeader(then: (status: GroupStatus) => void): void {
    const { group, logger } = this.#options;
    const again = (why?: string): void => this.#retryLater(why, () => this.#findLeader(then));
    this.#timer = setTimeout(() => {
      const problem = this.#gateway.problem()?.message ?? "";
      logger.warn(
        `${group}: this agent reaches no member that could repair it. If addresses have changed, start it with --join. ${problem}`,
      );
    }, unansweredMs);
    this.#cancel = this.#gateway.refreshStatus((result) => {
      clearTimeout(this.#timer);
      if (this.#closed) return;
      if (result.kind !== "status") return again();
      const { status } = result;
      if (status.leader !== undefined) this.#leaderSeenAtMs = performance.now();
      // Our own return causes a short election.
      const isLeaderless = performance.now() - this.#leaderSeenAtMs > unansweredMs;
      if (status.role !== "leader") return again(isLeaderless ? noLeader : undefined);
      this.#cancel = this.#gateway.askAgentReport((report) => {
        if (this.#closed) return;
        if (report === undefined) again();
        // We keep asking: the group may have replaced that member while we were away, and `Inquiry` finds that out.
        else if (this.#refuses(report)) again(unknownLeader(report.agent));
        else if (!this.#isNameTaken(status, report)) {
          this.#firstTaken = undefined;
          then(status);
        } else if (this.#hasAppliedMembers(status)) this.#giveUp();
        else again();
      });
    });
  }

  /** Earlier programs report no keys. */
  #refuses({ agent, key }: StatusReport): boolean {
    const { self, refuses } = this.#options;
    return agent !== self && key !== undefined && refuses(agent as AgentId, publicKeyFrom(key));
  }

  #isNameTaken(status: GroupStatus, report: StatusReport): boolean {
    const { self, publicKey } = this.#options;
    // While the name is free, the leader expects the key of any agent that has shown it one, such as an old folder that still runs.
    if (!takesPart({ ...status, self }) && report.added?.includes(self) !== true) return false;
    const expected = keyKnownAs(report, self);
    return expected !== undefined && expected !== publicKeyText(publicKey);
  }

  /** Until the leader applies the entry that adds us, it may report the key of an earlier folder. So we ask until it has applied that far. */
  #hasAppliedMembers(status: GroupStatus): boolean {
    if (this.#firstTaken?.term !== status.term) this.#firstTaken = status;
    return status.applied >= this.#firstTaken.last;
  }

  /** We don't wait, because we would take the name as soon as it is free, even during the other agent's own repair. */
  #giveUp(): void {
    const { self, group, logger, done } = this.#options;
    logger.error(
      `${group}: the group has another ${self}, with another data folder, so this one is not repaired. Stop it, and move its folder away, unless the other one is a mistake.`,
    );
    this.close();
    done();
  }

  /** Logs a reason once, however often it repeats. */
  #retryLater(why: string | undefined, task: () => void): void {
    const { group, logger } = this.#options;
    if (why !== undefined && why !== this.#complaint) {
      this.#complaint = why;
      logger.warn(`${group}: the others can't repair this agent yet: ${why}`);
    }
    this.#timer = setTimeout(task, this.#backOff.next());
  }
}

const noLeader = "they have no leader, and need a quorum without this agent to elect one";

function unknownLeader(id: string): string {
  return `the ${id} that leads has another data folder than the one that this agent knows. If that lasts, the group may have two histories: see docs/operations.md`;
}

/** Undefined while the change is under way. */
function whyNot(step: Exclude<MemberOrderStep, { readonly kind: "decided" }>): string | undefined {
  if (step.kind === "tooOld") return "their program is too old";
  if (step.kind === "denied") return "they don't know it as an agent";
  if (step.kind === "takenBack") return "another change of members has undone its own";
  const { refusal } = step;
  // `#findLeader` reports a missing leader.
  if (refusal === undefined || refusal.kind === "busy" || refusal.kind === "notLeader") return undefined;
  return refusal.kind === "notReady"
    ? `the leader does not reach ${refusal.agents.join(", ")}, or that program is too old`
    : `the leader refuses (${refusal.kind === "badChange" ? refusal.fault : refusal.kind})`;
}
