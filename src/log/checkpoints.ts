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
  if (awaited?.index === index) compare(state, own, awaited);
}

/** Compares the leader's digest, or keeps it until this agent reaches that checkpoint. Later ones do not replace it. */
export function receiveCheckpoint(state: LogState, theirs: Checkpoint): void {
  if (theirs.index > state.delivery.applied) {
    state.awaitedCheckpoint ??= theirs;
    return;
  }
  if (theirs.index <= state.comparedThrough && state.divergedAt === undefined) return;
  const own = state.checkpoints.find(({ index }) => index === theirs.index);
  if (own !== undefined) compare(state, own, theirs);
}

/** A peer's snapshot replaces the state, so its digests no longer count. */
export function forgetDigests(state: LogState): void {
  state.checkpoints.length = 0;
  state.divergedAt = undefined;
}

function compare(state: LogState, own: Checkpoint, theirs: Checkpoint): void {
  const { index } = own;
  const isFirstTime = index > state.comparedThrough;
  if (isFirstTime) state.comparedThrough = index;
  if (equalBytes(own.digest, theirs.digest)) {
    if (state.divergedAt === undefined || index < state.divergedAt) return;
    state.divergedAt = undefined;
    state.out.events.push({ kind: "converged", index });
  } else if (isFirstTime) {
    state.divergedAt = index;
    state.out.events.push({ kind: "diverged", index });
  }
}
