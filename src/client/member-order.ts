/**
 * Follows a membership change to its end: orders it, polls the status until the change is complete, then orders it again. The
 * leader accepts that second, no-op order without writing anything, but only once its configuration is committed.
 *
 * We don't repeat the order while the status shows its plan, or once that is committed, because that would undo a later change. An
 * election may drop a plan that is not committed: then we order it again.
 */
import type { Refusal } from "../core/boundary.ts";
import type { MemberChange } from "../core/members.ts";
import type { Cancel, Gateway, GroupStatus } from "../net/gateway.ts";
import type { QuorateError } from "../core/errors.ts";

/** `again`: not yet; try again a little later. */
export type MemberOrderStep =
  /** `seen`: the status of an agent whose log holds the whole change. */
  | { readonly kind: "decided"; readonly seen: GroupStatus }
  | { readonly kind: "again"; readonly refusal: Refusal | undefined }
  | { readonly kind: "denied"; readonly error: QuorateError }
  /** A later change has undone it. Another attempt orders it anew. */
  | { readonly kind: "takenBack" }
  | { readonly kind: "tooOld" };

export class MemberOrder {
  /** The change has begun for certain. */
  isAccepted = false;
  /** An order got no answer, and never will. */
  #wasLost = false;
  /** The last order has no answer yet. */
  #awaitsAnswer = false;
  readonly #gateway: Gateway;
  readonly #change: MemberChange;
  /** The status of an agent in whose log the change is complete. */
  #completeStatus: GroupStatus | undefined;
  /** The log holds the plan at or before this index. Undefined until a status shows it. */
  #plan: { readonly through: number; readonly isCommitted: boolean } | undefined;
  /** The term that we knew at our last order. As long as it lasts, no election has dropped the plan. */
  #orderedInTerm: number | undefined;
  /** Our agent has been a member. Without that, we could not tell a removed agent from one that has yet to join. */
  #wasMember = false;
  #cancel: Cancel | undefined;

  constructor(gateway: Gateway, change: MemberChange) {
    this.#gateway = gateway;
    this.#change = change;
  }

  get mayHaveBegun(): boolean {
    return this.isAccepted || this.#wasLost || this.#awaitsAnswer;
  }

  /** One attempt. Calls `done` once, unless it is cancelled. */
  attempt(done: (step: MemberOrderStep) => void): Cancel {
    const isMember = this.#gateway.isMember?.();
    this.#wasMember ||= isMember === true;
    // No leader takes orders from a removed agent. But that agent has seen the end of the change committed.
    const seen = this.#wasMember && isMember === false ? this.#gateway.status("brief") : undefined;
    if (seen !== undefined && isDone(seen, this.#change)) done({ kind: "decided", seen });
    else if (this.#plan === undefined) this.#order(done);
    else this.#check(done);
    return () => this.#cancel?.();
  }

  #order(done: (step: MemberOrderStep) => void): void {
    this.#awaitsAnswer = true;
    this.#orderedInTerm = this.#gateway.status("brief")?.term;
    this.#cancel = this.#gateway.order({ kind: "members", change: this.#change }, (result) => {
      this.#awaitsAnswer = false;
      if (result.kind === "accepted") {
        this.isAccepted = true;
        if (this.#completeStatus === undefined) this.#check(done);
        else if (this.#plan?.isCommitted === true) done({ kind: "decided", seen: this.#completeStatus });
        // Our agent may have an entry that a new leader lacks. That leader has then accepted a new change.
        else done({ kind: "again", refusal: undefined });
        return;
      }
      this.#completeStatus = undefined;
      if (result.kind === "lost" && result.denied !== undefined)
        return done({ kind: "denied", error: result.denied });
      if (result.kind === "lost") this.#wasLost = true;
      if (result.kind === "tooOld") done(result);
      else done({ kind: "again", refusal: result.kind === "lost" ? undefined : result });
    });
  }

  #check(done: (step: MemberOrderStep) => void): void {
    this.#cancel = this.#gateway.refreshStatus((result) => {
      const status = result.kind === "status" ? result.status : undefined;
      this.#completeStatus = status && isDone(status, this.#change) ? status : undefined;
      if (this.#followPlan(status) === "takenBack") done({ kind: "takenBack" });
      else if (this.#completeStatus !== undefined) this.#order(done);
      else done({ kind: "again", refusal: undefined });
    });
  }

  #followPlan(status: GroupStatus | undefined): "takenBack" | undefined {
    const plan = this.#plan;
    if (status !== undefined && isPlanned(status, this.#change)) {
      // A new leader's log may be shorter.
      const through = Math.min(plan?.through ?? Infinity, status.last);
      this.#plan = { through, isCommitted: plan?.isCommitted === true || status.committed >= through };
      return undefined;
    }
    // Our agent is gone, or has yet to get the plan.
    if (plan?.isCommitted === true && (status?.committed ?? 0) < plan.through) return undefined;
    this.#plan = undefined;
    if (plan === undefined || status === undefined) return undefined;
    const isSameTerm = status.term === this.#orderedInTerm && status.last > plan.through;
    return plan.isCommitted || isSameTerm ? "takenBack" : undefined;
  }
}

/** Each member has the requested role, and keeps it. A plan for other members may still wait. */
function isDone(status: GroupStatus, change: MemberChange): boolean {
  return (
    status.outgoing === undefined &&
    isPlanned(status, change) &&
    hasRoles(status.members, status.learners, change)
  );
}

function isPlanned({ members, next = members, learners }: GroupStatus, change: MemberChange): boolean {
  return hasRoles(next, learners, change);
}

/** Of several steps for one member, the last counts. */
function hasRoles(voters: readonly string[], learners: readonly string[], { steps }: MemberChange): boolean {
  const wanted = new Map(steps.map(({ id, kind }) => [id, kind]));
  return [...wanted].every(([id, kind]) => {
    const isVoter = voters.includes(id);
    const isLearner = learners.includes(id);
    if (kind === "voter") return isVoter;
    return kind === "learner" ? isLearner && !isVoter : !isVoter && !isLearner;
  });
}
