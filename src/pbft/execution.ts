/** Executes decided batches in the order of their numbers, each once, by appending their entries to the log. */
import { assert } from "../core/index.ts";
import { bytesOf, isCheckpoint, paddingNumber, runOfBatch, stampOf } from "./batches.ts";
import { nextDecision } from "./agreement.ts";
import type { Decision } from "./messages.ts";
import { bytesInTime, partWithin } from "./pace.ts";
import { holdsRequests, sendHeldRequests } from "./proposals.ts";
import { persistExecuted } from "./records.ts";
import { bringsRules } from "./rules.ts";
import type { PbftState } from "./state.ts";

/** Progress in a young view keeps a few doublings of the timeout. Otherwise an overloaded group would change views for ever. */
const youngViewTimeouts = 32;
const youngViewDoublings = 3;

/** Executes all decisions up to the first gap. */
export function executeDecided(state: PbftState): void {
  // The snapshot that is being installed covers these batches.
  if (state.delivery.isPaused) return;
  for (let next = nextDecision(state); next !== undefined; next = nextDecision(state)) {
    execute(state, next);
  }
}

export function execute(state: PbftState, decision: Decision): void {
  const { sequence, batch } = decision;
  if (bringsRules(batch)) state.out.events.push({ kind: "rules" });
  assert(sequence === state.executed + 1, "B5: batches are executed in order, without a gap");
  const isLast = isCheckpoint(sequence, state.limits.checkpointSequences);
  const stamp = stampOf(batch, state.position, state.numbers, isLast);
  const run = runOfBatch(batch, stamp, state.checksum);
  const record = { kind: "executed", decision, stamp, ...(run !== undefined && { run }) } as const;
  persistExecuted(state, record, isLast);
  const heldRequests = holdsRequests(state);
  if (batch.requests.some(({ number }, at) => number !== paddingNumber && !stamp.repeated.includes(at))) {
    state.progressAt = state.now.monotonic;
    const isYoung = state.progressAt - state.viewSince < youngViewTimeouts * state.baseViewChangeTimeout;
    state.failedViews = Math.min(state.failedViews, isYoung ? youngViewDoublings : 0);
    state.forwardPause = state.forwardAfter;
  }
  // Waiting requests can't come before the padding, so it restarts their timeout. The timeout keeps its doublings: a large batch
  // may need them.
  if (batch.view === state.view && sequence < state.requestsFrom) state.progressAt = state.now.monotonic;
  const own = batch.requests.filter(({ proposer }) => proposer === state.place);
  // Our later requests only wait their turn, and copies would delay them further (B26).
  const [oldest] = state.requests.of(state.place);
  if (own.some(({ number }) => number === oldest?.request.number)) state.forwardedAt = state.now.monotonic;
  const since = own[0] && state.requests.find(own[0])?.since;
  if (since !== undefined) {
    // Half of it, so that the primary can have two requests in flight.
    const bytes = bytesInTime(bytesOf(own) / 2, state.now.monotonic - since);
    state.requestBytesMax = Math.min(bytes, partWithin(state.forwardAfter, 2 * bytes));
  }
  for (const request of batch.requests) state.requests.executed(request);
  if (isLast) state.requests.forgetExecuted(state.numbers);
  if (heldRequests && !holdsRequests(state)) sendHeldRequests(state);
}
