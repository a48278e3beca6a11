/**
 * Follows a membership change to its end: orders it, polls the status until the change is complete, then orders it again. The
 * leader accepts that second, no-op order without writing anything, but only once its configuration is committed.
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
    const seen = this.#wasMember && isMember === false ? this.#gateway.status() : undefined;
    if (seen !== undefined && isDone(seen, this.#change)) done({ kind: "decided", seen });
    else this.#order(done);
    return () => this.#cancel?.();
  }

  #order(done: (step: MemberOrderStep) => void): void {
    this.#awaitsAnswer = true;
    this.#cancel = this.#gateway.order({ kind: "members", change: this.#change }, (result) => {
      this.#awaitsAnswer = false;
      if (result.kind === "accepted") {
        this.isAccepted = true;
        if (this.#completeStatus !== undefined) done({ kind: "decided", seen: this.#completeStatus });
        else this.#check(done);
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
      const isComplete = result.kind === "status" && isDone(result.status, this.#change);
      this.#completeStatus = isComplete ? result.status : undefined;
      if (isComplete) this.#order(done);
      else done({ kind: "again", refusal: undefined });
    });
  }
}

/** No change is in progress, and each member has the requested role. Of several steps for one member, the last counts. */
function isDone(status: GroupStatus, { steps }: MemberChange): boolean {
  if (status.outgoing !== undefined || status.next !== undefined) return false;
  const wanted = new Map(steps.map(({ id, kind }) => [id, kind]));
  return [...wanted].every(([id, kind]) => {
    const isVoter = status.members.includes(id);
    const isLearner = status.learners.includes(id);
    if (kind === "voter") return isVoter;
    return kind === "learner" ? isLearner && !isVoter : !isVoter && !isLearner;
  });
}
