/**
 * Detects states that differ after the same commands. Each member takes a digest of its state at every checkpoint, and
 * heartbeats carry the leader's newest one. A follower whose digest differs reports it, and answers no clients while another
 * member leads (`problemOf`). We can't repair a state: the state machine is not deterministic, or memory is faulty.
 *
 * The leader's state may be the wrong one. So a follower that reports sends its own digest back, and if a majority of the voters
 * has the same, that one counts, also against the leader (R108).
 */
import { assert, equalBytes, limits, majority, type LogIndex } from "../core/index.ts";
import type { Checkpoint } from "./messages.ts";
import type { Progress } from "./progress.ts";
import type { LeaderState, LogState } from "./state.ts";

/** The state machine has applied everything up to `index`. `digest`: of its state, if `index` is a checkpoint. */
export function noteApplied(state: LogState, index: LogIndex, digest: Uint8Array | undefined): void {
  const { checkpoints, awaitedCheckpoint: awaited } = state;
  // The digest at a checkpoint inside a snapshot will never be known here.
  if (awaited !== undefined && awaited.index <= index) state.awaitedCheckpoint = undefined;
  if (digest === undefined) return;
  assert(index === state.checkpointFrom(index), "R21: digests are taken at checkpoints");
  const own: Checkpoint = { index, digest };
  checkpoints.push(own);
  if (checkpoints.length > limits.checkpointsKeptMax) checkpoints.shift();
  const before = state.divergedBefore;
  if (before?.index === index) {
    if (equalBytes(before.digest, digest)) diverge(state, own);
    else converge(state);
  }
  if (awaited?.index === index) compare(state, own, awaited);
}

/** Compares the leader's digest, or keeps it until this agent reaches that checkpoint. Later ones do not replace it. */
export function receiveCheckpoint(state: LogState, theirs: Checkpoint): void {
  if (theirs.index > state.delivery.applied) {
    state.awaitedCheckpoint ??= theirs;
    return;
  }
  const own = ownCheckpoint(state, theirs.index);
  if (own !== undefined) compare(state, own, theirs);
}

/** For heartbeats. A leader that doubts its own state must not accuse others with it. */
export function trustedCheckpoint(state: LogState, leading: LeaderState): Checkpoint | undefined {
  return state.mayHaveDiverged ? leading.majorityCheckpoint : state.checkpoints.at(-1);
}

/** Counts the digest in a heartbeat answer. If a majority of the voters has it, the leader compares its own with it. */
export function countCheckpoint(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  theirs: Checkpoint | undefined,
): void {
  peer.checkpoint = theirs;
  if (theirs === undefined) return;
  const own = ownCheckpoint(state, theirs.index);
  const { voters } = state.members;
  const agreeing = voters.filter((id) => {
    const other = id === state.self ? own : leading.peers.get(id)?.checkpoint;
    return other?.index === theirs.index && equalBytes(other.digest, theirs.digest);
  });
  // Not a quorum: a flexible one may be smaller, so two digests could have one each.
  if (agreeing.length < majority(voters.length)) return;
  leading.majorityCheckpoint = theirs;
  if (own !== undefined) compare(state, own, theirs);
}

function ownCheckpoint(state: LogState, index: LogIndex): Checkpoint | undefined {
  return state.checkpoints.findLast((own) => own.index === index);
}

function compare(state: LogState, own: Checkpoint, theirs: Checkpoint): void {
  // A late message must not undo the result of a later checkpoint.
  if (own.index < state.comparedThrough) return;
  state.comparedThrough = own.index;
  if (!equalBytes(own.digest, theirs.digest)) {
    if (state.diverged?.index !== own.index) diverge(state, own);
  } else if (state.diverged !== undefined) converge(state);
}

function diverge(state: LogState, own: Checkpoint): void {
  state.comparedThrough = own.index;
  state.diverged = own;
  state.divergedBefore = undefined;
  state.out.events.push({ kind: "diverged", index: own.index });
}

/** Ends the report of a state that differs, if there is one. */
export function converge(state: LogState): void {
  if (!state.mayHaveDiverged) return;
  state.diverged = state.divergedBefore = undefined;
  state.out.events.push({ kind: "converged" });
}

/** At a restart. A snapshot from that checkpoint on has the state that differed. With an earlier one, the replay will tell. */
export function recallDivergence(state: LogState, own: Checkpoint): void {
  if (own.index > state.base.index || state.isSoleVoter) state.divergedBefore = own;
  else {
    state.diverged = own;
    state.checkpoints.push(own);
  }
}

/** A peer's snapshot replaces the state, so our digests no longer count. */
export function forgetDigests(state: LogState): void {
  state.checkpoints.length = 0;
  state.diverged = state.divergedBefore = undefined;
}
