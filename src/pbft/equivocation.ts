/** Reports members that signed contradicting statements, each only once between restarts: one proof is enough. */
import { equalBytes, type Sequence, type Term } from "../core/index.ts";
import { encodeEvidence, type Evidence, type SignedStatement, type UniqueStatementKind } from "./evidence.ts";
import type { ReplicaIndex, PrePrepare } from "./messages.ts";
import type { Slot } from "./slots.ts";
import { primaryOf, type PbftState } from "./state.ts";
import type { Vote } from "./votes.ts";

function reportLie(state: PbftState, evidence: Evidence): void {
  const { place } = evidence;
  if (state.accused.has(place)) return;
  state.accused.add(place);
  const accused = state.members[place]!.id;
  state.out.events.push({ kind: "lied", accused, evidence: encodeEvidence(evidence) });
}

export function reportConflictingVotes(
  state: PbftState,
  place: ReplicaIndex,
  said: UniqueStatementKind,
  sequence: Sequence,
  votes: readonly [Vote, Vote],
): void {
  const statement = ({ digest, signature }: Vote): SignedStatement => ({ sequence, digest, signature });
  const [one, other] = votes;
  reportLie(state, {
    kind: "twoWords",
    place,
    said,
    view: one.view,
    statements: [statement(one), statement(other)],
  });
}

/** Checks a forwarded pre-prepare: did the primary sign another batch for this number than the one we accepted? */
export function detectConflictingPrePrepare(
  state: PbftState,
  { view, sequence, batch, signature }: PrePrepare,
): void {
  const accepted = state.slots.get(sequence)?.accepted;
  const place = primaryOf(state, view);
  if (accepted?.view !== view || state.accused.has(place)) return;
  const digest = state.digests.ofBatch(batch);
  if (equalBytes(digest, accepted.digest)) return;
  if (!state.isSigned(place, "prePrepare", view, sequence, digest, signature)) return;
  const statements = [
    { sequence, digest: accepted.digest, signature: accepted.proposed },
    { sequence, digest, signature },
  ] as const;
  reportLie(state, { kind: "twoWords", place, said: "prePrepare", view, statements });
}

/** Sends our pre-prepare to a member that voted for another batch, so that it can prove the primary's equivocation. */
export function sendConflictingPrePrepare(
  state: PbftState,
  to: ReplicaIndex,
  { sequence, accepted }: Slot,
  { view, digest }: { readonly view: Term; readonly digest: Uint8Array },
): void {
  if (accepted?.view !== view || equalBytes(accepted.digest, digest)) return;
  const { batch, proposed: signature } = accepted;
  state.sendOnceDurable(to, { kind: "prePrepare", view, sequence, batch, signature }, "stream");
}
