/**
 * Prepare and commit phases (paper, section 4.2). A batch is *prepared* once a quorum accepted it: later views
 * can then re-propose it. It is *decided* once a quorum committed it. Votes for later views are kept, and count once this
 * member enters those views.
 */
import { type Micros, type RecordNumber, type Sequence } from "../core/index.ts";
import { reportConflictingVotes, sendConflictingPrePrepare } from "./equivocation.ts";
import type { Commit, Decision, ReplicaIndex, Prepare, SequenceVote } from "./messages.ts";
import { persist } from "./records.ts";
import type { Slot } from "./slots.ts";
import { peersAhead, primaryOf, type PbftState } from "./state.ts";

export function receivePrepare(state: PbftState, from: ReplicaIndex, message: Prepare): void {
  const { view, sequence } = message;
  // The primary's vote is its pre-prepare, so it can't vote again with a prepare (B4).
  if (!state.isInWindow(sequence) || primaryOf(state, view) === from) return;
  const slot = takeVote(state, from, message);
  sendConflictingPrePrepare(state, from, slot, message);
  checkPrepared(state, slot);
}

export function receiveCommit(state: PbftState, from: ReplicaIndex, message: Commit): void {
  if (state.isInWindow(message.sequence)) checkDecided(state, takeVote(state, from, message));
}

/** Counts a vote, and reports a member that has voted for another batch. */
function takeVote(state: PbftState, from: ReplicaIndex, message: Prepare | Commit): Slot {
  const { kind, view, sequence, digest, signature } = message;
  const slot = state.slot(sequence);
  const vote = { view, digest, signature, isChecked: false };
  const before = slot.votes[kind].add(from, vote);
  if (before !== undefined) reportConflictingVotes(state, from, kind, sequence, [before, vote]);
  return slot;
}

/** Signs this member's vote for a batch in its view. It counts once `record` is durable. */
export function signVote<K extends "prepare" | "commit">(
  state: PbftState,
  kind: K,
  slot: Slot,
  digest: Uint8Array,
  record: RecordNumber,
): SequenceVote<K> {
  const { view } = state;
  const { sequence } = slot;
  const signature = state.sign(kind, view, sequence, digest);
  const vote = { view, digest, signature, isChecked: true };
  countOnceDurable(state, record, slot, () => void slot.votes[kind].add(state.place, vote));
  return { kind, view, sequence, digest, signature };
}

/** Counts this member's own vote once its record is durable. A primary passes no `count`: its pre-prepare is its vote. */
export function countOnceDurable(
  state: PbftState,
  record: RecordNumber,
  slot: Slot,
  count?: () => void,
): void {
  state.onceDurable(record, () => {
    // A checkpoint may have removed the slot meanwhile.
    if (state.slots.get(slot.sequence) !== slot) return;
    count?.();
    checkPrepared(state, slot);
    checkDecided(state, slot);
  });
}

/** After a restart, restores this member's votes in its view. They count after the next durable write. */
export function restoreOwnVotes(state: PbftState, slot: Slot): void {
  const { accepted, prepared } = slot;
  if (accepted?.view !== state.view) return;
  const { digest, record } = accepted;
  if (state.isPrimary) countOnceDurable(state, record, slot);
  else signVote(state, "prepare", slot, digest, record);
  if (prepared?.proof.view === state.view) signVote(state, "commit", slot, digest, prepared.record);
}

/** A batch is prepared with the prepares of a quorum minus one. The pre-prepare is the primary's vote. */
function checkPrepared(state: PbftState, slot: Slot): void {
  const { accepted, sequence } = slot;
  const { view, isActive, quorum } = state;
  if (!isActive || accepted?.view !== view || accepted.record > state.durableRecord) return;
  if (slot.prepared?.proof.view === view) return;
  const { digest, proposed } = accepted;
  const prepares = slot.votes.prepare.proofOf(view, digest, quorum.quorum - 1);
  if (prepares === undefined) return;
  const proof = { sequence, view, digest, proposed, prepares };
  const record = persist(state, { kind: "prepared", proof });
  state.broadcastOnceDurable(signVote(state, "commit", slot, digest, record), "urgent");
}

/** A quorum of commits for one batch in one view decides it (pitfall 33), whatever this member accepted. */
function checkDecided(state: PbftState, slot: Slot): void {
  if (slot.decision !== undefined) return;
  const agreed = slot.votes.commit.agreed(state.quorum.quorum);
  if (agreed === undefined) return;
  const { view, digest } = agreed.vote;
  const batch = slot.batchWith(digest, state.digests);
  if (batch !== undefined) slot.decision = { sequence: slot.sequence, view, batch, commits: agreed.proof };
  else if (!state.isActive && slot.sequence > state.executed) sendStatusSoon(state);
}

/** We may have left our view alone, and then accept no batch. Only our status gets us the decision (B33). */
function sendStatusSoon(state: PbftState): void {
  // Once we know whom to ask, the answer may be on a slow link, and each status would ask for another copy.
  if (peersAhead(state).length >= state.quorum.weak) return;
  state.statusPause = state.statusInterval;
  state.statusDue = Math.min(state.statusDue, state.now.monotonic + state.statusInterval) as Micros;
}

export function isProven(state: PbftState, { sequence, view, batch, commits }: Decision): boolean {
  const digest = state.digests.ofBatch(batch);
  return isSignedBy(state, commits, state.quorum.quorum, (place, signature) =>
    state.isSigned(place, "commit", view, sequence, digest, signature),
  );
}

/** Whether at least `needed` different members signed, and all signatures are valid. */
export function isSignedBy(
  { members }: Pick<PbftState, "members">,
  signatures: Decision["commits"],
  needed: number,
  isRight: (place: ReplicaIndex, signature: Uint8Array) => boolean,
): boolean {
  const places = new Set(signatures.map(({ place }) => place));
  if (places.size !== signatures.length || places.size < needed) return false;
  return signatures.every(({ place, signature }) => place < members.length && isRight(place, signature));
}

export function nextDecision(state: PbftState): Decision | undefined {
  return state.slots.get((state.executed + 1) as Sequence)?.decision;
}
