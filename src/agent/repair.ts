/**
 * A member with a damaged journal or snapshot has forgotten some of its promises, so it must neither vote nor acknowledge. The
 * others remove it from the group, which voids those promises once it is committed. Then it starts empty, rejoins as a learner,
 * and gets its former part back when it has caught up.
 */
import type { Address, GroupName, LogIndex, Term } from "../core/ids.ts";
import type { MemberChange } from "../core/members.ts";
import type { Part, RepairsFile } from "../files/repairs-file.ts";
import type { LogEnd } from "../log/messages.ts";
import { BackOff } from "../platform/back-off.ts";
import { ClientPool } from "../client/client-pool.ts";
import type { Cancel, Gateway, GroupStatus } from "../net/gateway.ts";
import type { Logger } from "../platform/logger.ts";
import { MemberOrder, type MemberOrderStep } from "../client/member-order.ts";
import type { Asker } from "../net/identify-peer.ts";
import { clientNameOf } from "./client-guard.ts";

export interface RepairOptions extends Asker {
  /** This agent's address. */
  readonly address: () => string;
  readonly group: GroupName;
  /** Where the others listen. At least one. */
  readonly peers: () => readonly string[];
  readonly file: RepairsFile;
  readonly logger: Logger;
  /**
   * Called once the removal is committed, with the end of a log that holds it. The member may then start empty. Absent if it
   * already has.
   */
  readonly out?: (removedAt: LogEnd) => void;
  /** Called once the member has its part again. */
  readonly done: () => void;
}

const repairedAs: Readonly<Record<Part, string>> = {
  voter: "votes again",
  learner: "is a learner again",
  removed: "was no member, and stays out until `quorate members add`",
};

/** A call waits without end for a member that answers. After this time we say so. */
const unansweredMs = 5000;

export class Repair {
  readonly #options: RepairOptions;
  readonly #pool: ClientPool;
  readonly #gateway: Gateway;
  readonly #backOff = new BackOff();
  #cancel: Cancel | undefined;
  #retry: NodeJS.Timeout | undefined;
  #complaint = "";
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
      this.#notePart("removed", () =>
        this.#become("removed", ({ term, last }) => {
          out({ term: term as Term, index: last as LogIndex });
          this.#comeBack();
        }),
      );
    // Without a record, we were added again already, or the first release began the repair.
    else if (file.partIn(group) === undefined) this.#notePart("voter", () => this.#comeBack());
    else this.#comeBack();
  }

  /** Idempotent. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#retry);
    this.#cancel?.();
    this.#pool.close();
  }

  /** Asks the leader for our part, because our own log is unreadable and that of a follower may be old. */
  #notePart(ifUnknown: Part, then: () => void): void {
    const { self, group, file, logger } = this.#options;
    this.#retry = setTimeout(() => {
      const problem = this.#gateway.problem()?.message ?? "";
      logger.warn(
        `${group}: this agent reaches no member that could repair it. If addresses have changed, start it with --join. ${problem}`,
      );
    }, unansweredMs);
    this.#cancel = this.#gateway.refreshStatus((result) => {
      clearTimeout(this.#retry);
      if (this.#closed) return;
      if (result.kind !== "status" || result.status.role !== "leader") {
        if (result.kind === "status" && result.status.leader === undefined)
          this.#complain({ kind: "again", refusal: { kind: "notLeader" } });
        this.#retry = setTimeout(() => this.#notePart(ifUnknown, then), this.#backOff.next());
        return;
      }
      const { members, next = members, learners } = result.status;
      const part = next.includes(self) ? "voter" : learners.includes(self) ? "learner" : undefined;
      // An interrupted repair may have removed us already.
      file.note(group, part ?? file.partIn(group) ?? ifUnknown);
      then();
    });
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
    const attempt = (): void => {
      this.#cancel = order.attempt((step) => {
        if (this.#closed) return;
        if (step.kind === "decided") {
          this.#backOff.reset();
          then(step.seen);
          return;
        }
        this.#complain(step);
        this.#retry = setTimeout(attempt, this.#backOff.next());
      });
    };
    attempt();
  }

  /** Logs a reason once, however often it repeats. */
  #complain(step: Exclude<MemberOrderStep, { readonly kind: "decided" }>): void {
    const whys = { tooOld: "their program is too old", denied: "they don't know it as an agent" };
    const why = step.kind === "again" ? (step.refusal?.kind ?? "") : whys[step.kind];
    if (why === "" || why === "busy" || why === this.#complaint) return;
    this.#complaint = why;
    this.#options.logger.warn(`${this.#options.group}: the others can't repair this agent yet (${why})`);
  }
}
