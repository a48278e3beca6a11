/**
 * Checks the signatures of correct members. They sign one value for each sequence number in a view, and nothing new in a view that they have
 * left, even across crashes. So no evidence against them can exist.
 */
import { unreachable } from "../../core/assert.ts";
import { equalBytes } from "../../core/bytes.ts";
import type { AgentId, Term } from "../../core/ids.ts";
import { decodeEvidence, isProof } from "../../pbft/evidence.ts";
import type { NewView, ReplicaIndex } from "../../pbft/messages.ts";
import { primaryOf, type PbftState } from "../../pbft/state.ts";
import { isSignedChange, planOf } from "../../pbft/view-plan.ts";
import { Violation } from "../violation.ts";
import type { GroupMessage } from "./member.ts";

export class SignatureWatch {
  /** Knows the members and verifies their signatures. */
  readonly #state: PbftState;
  readonly #liars: Pick<ReadonlySet<AgentId>, "has">;
  readonly #signed = new Map<string, Uint8Array>();
  /** By member: the highest view for which it has sent a view change. */
  readonly #left = new Map<AgentId, Term>();
  /** A member sends one message to all others, which we check once. */
  #last: GroupMessage | undefined;

  constructor(state: PbftState, liars: Pick<ReadonlySet<AgentId>, "has">) {
    this.#state = state;
    this.#liars = liars;
  }

  /** Checks an outgoing message. Those without a signature of their own only forward what others signed. */
  sent(from: AgentId, message: GroupMessage): void {
    if (message === this.#last || (message.kind !== "request" && !("signature" in message))) return;
    this.#last = message;
    const state = this.#state;
    const place = state.placeOf(from);
    switch (message.kind) {
      case "prepare":
      case "commit":
        this.#once(from, message.kind, message.view, message.sequence, message.digest);
        return;
      case "prePrepare":
        if (primaryOf(state, message.view) !== place) return;
        this.#once(from, "prePrepare", message.view, message.sequence, state.digests.ofBatch(message.batch));
        return;
      case "request": {
        const { proposer, number } = message.request;
        if (proposer !== place) return;
        this.#once(from, "request", undefined, number, state.digests.ofRequest(message.request));
        return;
      }
      case "checkpoint":
      case "snapshot":
        this.#once(from, message.kind, undefined, message.sequence, message.digest);
        return;
      case "newView":
        this.#begins(from, place, message);
        return;
      case "viewChange":
        if (message.view > (this.#left.get(from) ?? 0) && isSignedChange(state, place, message)) {
          this.#left.set(from, message.view);
        }
        return;
      default:
        unreachable(message);
    }
  }

  /** With a new view, its primary also proposes the batches that the view takes over. */
  #begins(from: AgentId, place: ReplicaIndex, { view, changes }: NewView): void {
    const state = this.#state;
    const about = `${from} newView ${view}`;
    if (primaryOf(state, view) !== place || this.#signed.has(about)) return;
    const { stable, digests } = planOf(state, changes);
    this.#signed.set(about, stable.digest);
    for (const [at, digest] of digests.entries()) {
      this.#once(from, "prePrepare", view, stable.sequence + 1 + at, digest);
    }
  }

  #once(from: AgentId, kind: string, view: Term | undefined, number: number, digest: Uint8Array): void {
    const about = `${from} ${kind} ${view ?? "any"} ${number}`;
    const before = this.#signed.get(about);
    if (before === undefined) {
      this.#signed.set(about, digest);
      const left = this.#left.get(from);
      if (view === undefined || left === undefined || view >= left) return;
      throw new Violation(
        "oneWord",
        `${from} has left for view ${left}, but signs a ${kind} of ${number} in view ${view}`,
      );
    }
    if (equalBytes(before, digest)) return;
    throw new Violation(
      "oneWord",
      `${from} signs two values as its ${kind} of ${number} in view ${view ?? "any"}`,
    );
  }

  /** Only liars may be accused, and only with a valid proof. */
  accused(by: AgentId, accused: AgentId, evidence: Uint8Array): void {
    if (!this.#liars.has(accused))
      throw new Violation("justAccusation", `${by} accuses ${accused}, which never lied`);
    if (isProof(this.#state, decodeEvidence(evidence))) return;
    throw new Violation("justAccusation", `${by} accuses ${accused}, without a proof`);
  }
}
