/**
 * Checkpoints (paper, section 4.3). At fixed intervals of batches, each member signs a digest of its state. A
 * checkpoint is *stable* once a quorum signed the same digest: the window then advances, and agreement no longer needs
 * the batches before it.
 */
import { assert, ByteWriter, equalBytes, type LogIndex, type Sequence, type Term } from "../core/index.ts";
import { isSignedBy } from "./agreement.ts";
import { isCheckpoint } from "./batches.ts";
import { encodeContent } from "./fields.ts";
import type { CheckpointProof, ReplicaIndex, StateVote } from "./messages.ts";
import { takeOver } from "./ordering.ts";
import { planRelease, persist } from "./records.ts";
import { takesDecisions, type OwnCheckpoint, type PbftState } from "./state.ts";

/** Votes on states belong to no view. */
export const noView = 0 as Term;

// ── reaching a checkpoint ──

/** The digest that members sign: of the protocol state and the application state. */
export function checkpointDigest(state: PbftState, content: Uint8Array, stateDigest: Uint8Array): Uint8Array {
  return state.cryptography.hash([new ByteWriter().bytes(content).bytes(stateDigest).finish()]);
}

/** The checkpoint whose last entry is at `index`, if it is one. */
export function ownCheckpointAt({ checkpoints }: PbftState, index: LogIndex): OwnCheckpoint | undefined {
  for (const own of checkpoints.values()) if (own.content.index === index) return own;
  return undefined;
}

export function checkpointReached(state: PbftState, index: LogIndex, stateDigest: Uint8Array): void {
  const own = ownCheckpointAt(state, index);
  if (own === undefined) {
    assert(index <= state.base.content.index, "B8: digests are taken at checkpoints");
    // An installed snapshot has replaced this state meanwhile.
    return;
  }
  const digest = checkpointDigest(state, encodeContent(own.content), stateDigest);
  own.digest = digest;
  const { sequence } = own.content;
  forgetOldCheckpoints(state);
  if (sequence === state.stable.sequence) detectDivergence(state, state.stable);
  if (sequence === state.targetCheckpoint?.sequence) makeStable(state, state.targetCheckpoint);
  if (!state.isInWindow(sequence)) return;
  const vote = voteOn(state, "checkpoint", sequence, digest);
  addVote(state, state.place, vote);
  state.broadcastOnceDurable(vote, "urgent");
  checkStable(state, sequence);
}

/** After a restart, the state is that of a snapshot. Vote for its checkpoint again, which may not be stable yet. */
export function resumeCheckpoint(state: PbftState): void {
  const { content, snapshot, proof } = state.base;
  // A crash may have kept the base of a peer's snapshot, and lost the `stable` record after it.
  if (proof !== undefined) makeStable(state, proof.checkpoint);
  if (snapshot === undefined || !state.checkpoints.has(content.sequence)) return;
  checkpointReached(state, content.index, snapshot.digest);
}

export function receiveCheckpoint(state: PbftState, from: ReplicaIndex, vote: StateVote<"checkpoint">): void {
  const { sequence } = vote;
  if (!state.isInWindow(sequence) || !isCheckpoint(sequence, state.limits.checkpointSequences)) return;
  // We missed a batch. Ask one peer now: by our next status, a busy group would have left our window.
  const isBehind = sequence > state.executed + state.limits.inFlightBatchesMax;
  if (isBehind && from === state.askedPlace && takesDecisions(state))
    state.send(from, { kind: "decisionsRequest", after: state.executed }, "urgent");
  addVote(state, from, vote);
  checkStable(state, sequence);
}

/** Signs this member's vote. The same vote always has the same bytes. */
export function voteOn<K extends StateVote["kind"]>(
  state: PbftState,
  kind: K,
  sequence: Sequence,
  digest: Uint8Array,
): StateVote<K> {
  return { kind, sequence, digest, signature: state.sign(kind, noView, sequence, digest) };
}

export function addVote(state: PbftState, place: ReplicaIndex, vote: StateVote): void {
  const { kind, sequence, digest, signature } = vote;
  const votes = state.stateVotes[kind].get(sequence) ?? state.votesOn(kind, sequence);
  state.stateVotes[kind].set(sequence, votes);
  votes.add(place, { view: noView, digest, signature, isChecked: place === state.place });
}

// ── stable checkpoints ──

function checkStable(state: PbftState, sequence: Sequence): void {
  const agreed = state.stateVotes.checkpoint.get(sequence)?.agreed(state.quorum.quorum);
  if (agreed === undefined) return;
  makeStable(state, { sequence, digest: agreed.vote.digest, signatures: agreed.proof });
}

/** The window advances only to checkpoints that this member has reached itself (B8). */
function makeStable(state: PbftState, proof: CheckpointProof): void {
  if (proof.sequence <= state.stable.sequence) return;
  const own = state.checkpoints.get(proof.sequence);
  if (own?.digest === undefined && !isInBase(state, proof.sequence)) return;
  persist(state, { kind: "stable", proof });
  detectDivergence(state, proof);
  forgetOldCheckpoints(state);
  planRelease(state);
  // The view may re-propose batches that were beyond our window.
  takeOver(state);
}

function forgetOldCheckpoints(state: PbftState): void {
  for (const [sequence, { content }] of state.checkpoints) {
    if (sequence >= state.low || content.index >= state.delivery.applied) return;
    state.checkpoints.delete(sequence);
  }
}

/** Whether our snapshot has this checkpoint's state or a later one. After a restart, we have no digests of those checkpoints. */
function isInBase({ base: { content, snapshot }, delivery }: PbftState, sequence: Sequence): boolean {
  return snapshot !== undefined && content.sequence >= sequence && delivery.applied >= content.index;
}

/**
 * Reports that our digest differs from the quorum's: our state machine is not deterministic, or our memory is corrupt.
 */
function detectDivergence(state: PbftState, { sequence, digest }: CheckpointProof): void {
  const own = state.checkpoints.get(sequence);
  if (own?.digest !== undefined && !equalBytes(own.digest, digest)) {
    state.out.events.push({ kind: "diverged", index: own.content.index });
  }
}

/** Handles proof of a stable checkpoint, which this member may have yet to reach. */
export function receiveCheckpointNews(state: PbftState, proof: CheckpointProof): void {
  if (proof.sequence <= Math.max(state.low, state.targetCheckpoint?.sequence ?? 0)) return;
  if (!isStableProof(state, proof)) return;
  state.targetCheckpoint = proof;
  makeStable(state, proof);
}

export function isStableProof(state: PbftState, { sequence, digest, signatures }: CheckpointProof): boolean {
  if (sequence === 0) return signatures.length === 0;
  return (
    isCheckpoint(sequence, state.limits.checkpointSequences) &&
    isSignedBy(state, signatures, state.quorum.quorum, (place, signature) =>
      state.isSigned(place, "checkpoint", 0, sequence, digest, signature),
    )
  );
}
