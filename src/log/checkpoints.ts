/**
 * Detects states that differ after the same commands. Each member takes a digest of its state at every checkpoint, and
 * heartbeats carry the leader's newest one. A follower whose digest differs reports it, and answers no clients while another
 * member leads (`problemOf`). It can't tell which state is wrong, nor repair it: the state machine is not deterministic, or
 * memory is faulty. So it keeps comparing: the next leader may have the same state.
 */
import { assert, equalBytes, limits, type LogIndex } from "../core/index.ts";
import type { Checkpoint } from "./messages.ts";
import type { LogState } from "./state.ts";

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
  if (theirs.index <= state.comparedThrough && state.diverged === undefined) return;
  const own = state.checkpoints.find(({ index }) => index === theirs.index);
  if (own !== undefined) compare(state, own, theirs);
}

function compare(state: LogState, own: Checkpoint, theirs: Checkpoint): void {
  const isFirstTime = own.index > state.comparedThrough;
  if (isFirstTime) state.comparedThrough = own.index;
  if (!equalBytes(own.digest, theirs.digest)) {
    if (isFirstTime) diverge(state, own);
  } else if (state.diverged !== undefined && own.index >= state.diverged.index) converge(state);
}

function diverge(state: LogState, own: Checkpoint): void {
  state.diverged = own;
  state.divergedBefore = undefined;
  state.out.events.push({ kind: "diverged", index: own.index });
}

/** Ends the report of a state that differs, if there is one. */
export function converge(state: LogState): void {
  if ((state.diverged ?? state.divergedBefore) === undefined) return;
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
