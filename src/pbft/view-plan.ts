/**
 * Computes which batches a new view re-proposes (paper, section 4.4). They follow from the view changes alone, so every
 * member can check the primary.
 */
import { equalBytes, type Sequence } from "../core/index.ts";
import { isSignedBy } from "./agreement.ts";
import { nullBatch } from "./batches.ts";
import { isStableProof } from "./checkpoints.ts";
import { encodeNewView, encodeViewChange } from "./fields.ts";
import type {
  CheckpointProof,
  NewView,
  ReplicaIndex,
  PreparedProof,
  SignedViewChange,
  ViewChange,
} from "./messages.ts";
import { windowOf } from "./options.ts";
import { primaryOf, type PbftState } from "./state.ts";
import type { Vote } from "./votes.ts";

export interface ViewPlan {
  /** The highest stable checkpoint in the view changes. The view starts after it. */
  readonly stable: CheckpointProof;
  /** Digests of the batches after it, without a gap. */
  readonly digests: readonly Uint8Array[];
}

/**
 * For each number from the highest checkpoint to the last prepared one, takes the batch that was prepared in the
 * highest view. If none was prepared, nothing can have been decided, and the null batch takes its place (pitfalls 34
 * and 36).
 */
export function planOf(state: PbftState, changes: readonly SignedViewChange[]): ViewPlan {
  const [first, ...others] = changes.map(({ change }) => change);
  let stable = first!.stable;
  for (const change of others) if (change.stable.sequence > stable.sequence) stable = change.stable;
  const newest = new Map<Sequence, PreparedProof>();
  let last: number = stable.sequence;
  for (const { change } of changes) {
    for (const proof of change.prepared) {
      if (proof.sequence <= stable.sequence) continue;
      const before = newest.get(proof.sequence);
      if (before === undefined || proof.view > before.view) newest.set(proof.sequence, proof);
      last = Math.max(last, proof.sequence);
    }
  }
  const digests: Uint8Array[] = [];
  for (let sequence = stable.sequence + 1; sequence <= last; sequence++) {
    digests.push(newest.get(sequence as Sequence)?.digest ?? state.digests.ofBatch(nullBatch));
  }
  return { stable, digests };
}

// ── verification ──

export function isSignedChange(state: PbftState, place: ReplicaIndex, change: ViewChange): boolean {
  const digest = state.cryptography.hash([encodeViewChange(change)]);
  return state.isSigned(place, "viewChange", change.view, change.stable.sequence, digest, change.signature);
}

/** Whether the view change proves its checkpoint and its prepared batches (pitfalls 34 and 35). */
export function isProvenChange(state: PbftState, { view, stable, prepared }: ViewChange): boolean {
  if (!isStableProof(state, stable)) return false;
  let last: number = stable.sequence;
  const end = stable.sequence + windowOf(state.limits);
  for (const proof of prepared) {
    if (proof.sequence <= last || proof.sequence > end || proof.view >= view) return false;
    if (!isPreparedProof(state, proof)) return false;
    last = proof.sequence;
  }
  return true;
}

function isPreparedProof(state: PbftState, proof: PreparedProof): boolean {
  const { sequence, view, digest, proposed, prepares } = proof;
  const primary = primaryOf(state, view);
  const slot = state.slots.get(sequence);
  // Skip signatures that we have already verified. The bytes must be identical, because all members must agree on whether
  // a proof is valid.
  const isKnown = (before: Pick<Vote, "view" | "digest" | "signature"> | undefined, signature: Uint8Array) =>
    before?.view === view && equalBytes(before.digest, digest) && equalBytes(before.signature, signature);
  const accepted = slot?.accepted && { ...slot.accepted, signature: slot.accepted.proposed };
  const isProposed =
    isKnown(accepted, proposed) || state.isSigned(primary, "prePrepare", view, sequence, digest, proposed);
  return (
    isProposed &&
    prepares.every(({ place }) => place !== primary) &&
    isSignedBy(state, prepares, state.quorum.quorum - 1, (place, signature) => {
      const vote = slot?.votes.prepare.of(place);
      return (
        (vote?.isChecked === true && isKnown(vote, signature)) ||
        state.isSigned(place, "prepare", view, sequence, digest, signature)
      );
    })
  );
}

/** Verifies a new-view message, and returns what its view re-proposes; undefined if the message is invalid. */
export function planOfNewView(state: PbftState, message: NewView): ViewPlan | undefined {
  const { view, changes, proposed } = message;
  const primary = primaryOf(state, view);
  const places = new Set(changes.map(({ place }) => place));
  if (places.size !== changes.length || places.size < state.quorum.quorum) return undefined;
  const areRight = changes.every(
    ({ place, change }) =>
      change.view === view && isSignedChange(state, place, change) && isProvenChange(state, change),
  );
  if (!areRight) return undefined;
  const plan = planOf(state, changes);
  if (proposed.length !== plan.digests.length) return undefined;
  const digestOfAll = state.cryptography.hash([encodeNewView(message)]);
  if (!state.isSigned(primary, "newView", view, plan.stable.sequence, digestOfAll, message.signature)) {
    return undefined;
  }
  const isProposed = plan.digests.every((digest, position) =>
    state.isSigned(
      primary,
      "prePrepare",
      view,
      plan.stable.sequence + 1 + position,
      digest,
      proposed[position]!,
    ),
  );
  return isProposed ? plan : undefined;
}
