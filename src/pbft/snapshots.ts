/**
 * Snapshots replace the older part of the log. All members take them at the same checkpoints and sign their hashes, so
 * that a lagging member can verify a snapshot that it receives.
 */
import { unlessMalformed } from "../core/errors.ts";
import { assert, equalBytes, present, type Snapshot } from "../core/index.ts";
import { isSignedBy } from "./agreement.ts";
import { isCheckpoint } from "./batches.ts";
import {
  addVote,
  ownCheckpointAt,
  checkpointDigest,
  isStableProof,
  noView,
  receiveCheckpointNews,
  voteOn,
} from "./checkpoints.ts";
import { decodeContent, encodeContent } from "./fields.ts";
import type { ReplicaIndex, SnapshotName, SnapshotProof, StateVote } from "./messages.ts";
import { contentAfter, compact, isSnapshotDue, planRelease, persist } from "./records.ts";
import type { OwnCheckpoint, Peer, PbftState } from "./state.ts";

// ── own snapshots ──

/** The checkpoint at the applied index, if a snapshot is due there. */
export function dueCheckpoint(state: PbftState): OwnCheckpoint | undefined {
  const own = ownCheckpointAt(state, state.delivery.applied);
  const isDue = own?.digest !== undefined && isSnapshotDue(state, own.content);
  return isDue && own.content.sequence > state.base.content.sequence ? own : undefined;
}

/** The protocol state that belongs in a snapshot taken at this point; undefined if none is due. */
export function currentAnchor(state: PbftState): Uint8Array | undefined {
  const own = dueCheckpoint(state);
  return own && encodeContent(own.content);
}

export function snapshotTaken(state: PbftState, snapshot: Snapshot): void {
  const content = decodeContent(snapshot.anchor);
  // A later snapshot from a peer was installed meanwhile.
  if (content.sequence <= state.base.content.sequence) return;
  assert(content.index === snapshot.index, "a snapshot has the anchor of its index");
  persist(state, { kind: "base", content, snapshot: nameOf(snapshot), latest: state.content() });
  forgetOldVotes(state);
  voteForBase(state);
}

/** Votes for a base that is not proven yet. A restart forgets all votes, so it calls this, too. */
export function voteForBase(state: PbftState): void {
  const vote = ownSnapshotVote(state);
  if (vote === undefined || state.base.proof !== undefined) return;
  addVote(state, state.place, vote);
  state.broadcastOnceDurable(vote, "urgent");
}

function nameOf({ digest, byteLength, hash }: Snapshot): SnapshotName {
  return { digest, byteLength, hash: present(hash, "snapshots of PBFT groups are hashed") };
}

// ── proof by other members ──

/** The vote for this member's newest snapshot. */
export function ownSnapshotVote(state: PbftState): StateVote<"snapshot"> | undefined {
  const { content, snapshot } = state.base;
  return snapshot && voteOn(state, "snapshot", content.sequence, snapshot.hash);
}

export function receiveSnapshotVote(state: PbftState, from: ReplicaIndex, vote: StateVote<"snapshot">): void {
  const { sequence } = vote;
  // Others may be slightly ahead. We ignore anything further, so that a faulty member can't fill our memory.
  const isNear = sequence >= state.base.content.sequence && sequence <= state.high;
  if (!isNear || !isCheckpoint(sequence, state.limits.checkpointSequences)) return;
  addVote(state, from, vote);
}

/** Proves the base once enough others have the same snapshot. Only then may the log drop what it covers. */
export function proveBase(state: PbftState): void {
  const { base, quorum } = state;
  const { content, snapshot, proof } = base;
  const checkpoint = state.proofs.get(content.sequence);
  if (snapshot === undefined || proof !== undefined || checkpoint === undefined) return;
  const { hash: digest } = snapshot;
  const signatures = state.stateVotes.snapshot.get(content.sequence)?.proofOf(noView, digest, quorum.weak);
  if (signatures === undefined) return;
  persist(state, { ...base, proof: { checkpoint, digest, signatures }, latest: state.content() });
}

function forgetOldVotes(state: PbftState): void {
  const { sequence } = state.base.content;
  for (const kept of [state.proofs, state.stateVotes.snapshot]) {
    for (const older of kept.keys()) if (older < sequence) kept.delete(older);
  }
}

/** Once the newest base is proven and durable, installs its snapshot if it came from a peer, and compacts the log. */
export function checkBaseDurable(state: PbftState): void {
  const { content, proof } = state.base;
  const { sequence } = content;
  if (proof === undefined || state.baseRecord > state.durableRecord || sequence <= state.durableBase) return;
  state.durableBase = sequence;
  if (state.delivery.isPaused) state.delivery.restore();
  compact(state);
  planRelease(state);
}

// ── snapshots of peers ──

/** A peer offers a snapshot with its proof, because this member lags. */
export function receiveSnapshotNews(state: PbftState, peer: Peer, proof: SnapshotProof): void {
  const { checkpoint } = proof;
  if (checkpoint.sequence <= state.executed || !isProvenSnapshot(state, proof)) return;
  peer.offered = proof;
  receiveCheckpointNews(state, checkpoint);
}

function isProvenSnapshot(state: PbftState, { checkpoint, digest, signatures }: SnapshotProof): boolean {
  const { sequence } = checkpoint;
  return (
    sequence > 0 &&
    isStableProof(state, checkpoint) &&
    isSignedBy(state, signatures, state.quorum.weak, (place, signature) =>
      state.isSigned(place, "snapshot", 0, sequence, digest, signature),
    )
  );
}

/** The proof that a peer offered for this snapshot. Undefined if there is none, or this member has reached that checkpoint. */
export function proofOf(state: PbftState, { index, digest, anchor }: Snapshot): SnapshotProof | undefined {
  const content = unlessMalformed(() => decodeContent(anchor));
  if (content === undefined || content.sequence <= state.executed || content.index !== index)
    return undefined;
  const vouched = checkpointDigest(state, anchor, digest);
  return state.peers
    .map(({ offered }) => (offered?.checkpoint.sequence === content.sequence ? offered : undefined))
    .find((proof) => proof !== undefined && equalBytes(proof.checkpoint.digest, vouched));
}

/** Installs a received snapshot if its hash matches the proof. */
export function snapshotArrived(state: PbftState, snapshot: Snapshot): void {
  const proof = proofOf(state, snapshot);
  if (!state.woken || proof === undefined) return;
  const name = nameOf(snapshot);
  if (!equalBytes(name.hash, proof.digest)) return;
  const content = decodeContent(snapshot.anchor);
  state.delivery.pause();
  persist(state, { kind: "base", content, snapshot: name, proof, latest: contentAfter(state, content) });
  forgetOldVotes(state);
  persist(state, { kind: "stable", proof: proof.checkpoint });
  state.requests.forgetExecuted(state.numbers);
}
