/**
 * A change of members, followed to its end: ordered, looked at until nothing of it is under way any more, and ordered once
 * more. The leader accepts what is so already without writing anything, and only once its configuration is decided.
 */
import type { Refusal } from "../core/boundary.ts";
import type { MemberChange } from "../core/members.ts";
import type { Cancel, Gateway, GroupStatus } from "../net/gateway.ts";
import type { QuorateError } from "../core/errors.ts";

/** `again`: not yet; try again a little later. */
export type MemberOrderStep =
  /** `seen`: what an agent said whose log has all of it. */
  | { readonly kind: "decided"; readonly seen: GroupStatus }
  | { readonly kind: "again"; readonly refusal: Refusal | undefined }
  | { readonly kind: "denied"; readonly error: QuorateError }
  | { readonly kind: "tooOld" };

export class MemberOrder {
  /** It may have begun. */
  begun = false;
  /** The last order has no answer yet. */
  isOut = false;
  readonly #gateway: Gateway;
  readonly #change: MemberChange;
  /** What an agent said in whose log nothing of it is under way any more. */
  #seenAtRest: GroupStatus | undefined;
  #cancel: Cancel | undefined;

  constructor(gateway: Gateway, change: MemberChange) {
    this.#gateway = gateway;
    this.#change = change;
  }

  /** One attempt; `done` is called once, unless it is taken back. */
  attempt(done: (step: MemberOrderStep) => void): Cancel {
    this.#order(done);
    return () => this.#cancel?.();
  }

  #order(done: (step: MemberOrderStep) => void): void {
    this.isOut = true;
    this.#cancel = this.#gateway.order({ kind: "members", change: this.#change }, (result) => {
      this.isOut = false;
      if (result.kind === "accepted") {
        this.begun = true;
        if (this.#seenAtRest !== undefined) done({ kind: "decided", seen: this.#seenAtRest });
        else this.#look(done);
        return;
      }
      this.#seenAtRest = undefined;
      if (result.kind === "lost" && result.denied !== undefined)
        return done({ kind: "denied", error: result.denied });
      if (result.kind === "lost") this.begun = true;
      if (result.kind === "tooOld") done(result);
      else done({ kind: "again", refusal: result.kind === "lost" ? undefined : result });
    });
  }

  #look(done: (step: MemberOrderStep) => void): void {
    this.#cancel = this.#gateway.refreshStatus((result) => {
      const isAtRest = result.kind === "status" && isDone(result.status, this.#change);
      this.#seenAtRest = isAtRest ? result.status : undefined;
      if (isAtRest) this.#order(done);
      else done({ kind: "again", refusal: undefined });
    });
  }
}

/** No change is under way, and each member is what the change says; of several steps for one member, the last counts. */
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
