/**
 * Pre-prepare phase (paper, section 4.2): the primary gives batches their sequence numbers, and the others accept them.
 */
import {
  assert,
  emptyBytes,
  entryLength,
  entryPayload,
  equalBytes,
  isProposable,
  isRulesEntry,
  limits,
  microsFromMs,
  type Sequence,
} from "../core/index.ts";
import { LeaderClock } from "../log/leader-clock.ts";
import { countOnceDurable, signVote } from "./agreement.ts";
import { detectConflictingPrePrepare } from "./equivocation.ts";
import { bytesOf, nullBatch, paddingNumber } from "./batches.ts";
import type { Batch, PrePrepare, Request } from "./messages.ts";
import { persist } from "./records.ts";
import type { WaitingRequest } from "./requests.ts";
import { areSigned, bringsRules } from "./rules.ts";
import type { AcceptedBatch } from "./slots.ts";
import { primaryOf, type PbftState } from "./state.ts";

const clockDifference = microsFromMs(limits.clockDifferenceMsMax);

// ── the primary ──

/** Proposes batches while requests are waiting and the limits allow more in flight. */
export function order(state: PbftState): void {
  if (!state.isPrimary || !hasTakenOver(state)) return;
  const { pace } = state;
  pace.executedThrough(state.executed, state.now.monotonic);
  while (canPropose(state)) {
    const sequence = (state.proposedThrough + 1) as Sequence;
    const requests =
      sequence < state.requestsFrom
        ? padding(state)
        : state.requests.takeBatch(pace.roomWithin(state.forwardAfter), pace.isIdle ? Infinity : pace.room);
    if (requests.length === 0) return;
    state.proposedThrough = sequence;
    pace.proposed(sequence, bytesOf(requests), state.now.monotonic);
    const batch = stamped(state, sequence, requests);
    const digest = state.digests.ofBatch(batch);
    const signature = state.sign("prePrepare", state.view, sequence, digest);
    accept(state, sequence, { view: state.view, batch, digest, proposed: signature });
    const message: PrePrepare = { kind: "prePrepare", view: state.view, sequence, batch, signature };
    state.broadcastOnceDurable(message, "stream");
  }
}

/** Whether this member has every batch that the view re-proposes. Without them, it might order a request twice. */
function hasTakenOver(state: PbftState): boolean {
  for (const sequence of state.planned.keys()) {
    const isKnown = sequence <= state.executed || state.slots.get(sequence)?.accepted?.view === state.view;
    if (!isKnown) return false;
  }
  return state.executed >= state.plannedFrom;
}

function canPropose(state: PbftState): boolean {
  const next = state.proposedThrough + 1;
  // An outdated primary may have installed a snapshot of a later view.
  if (next <= state.executed) return false;
  return next <= state.high && next - state.executed <= state.limits.inFlightBatchesMax;
}

/**
 * The content of a batch that only takes up a number; nothing while no request waits. Backups refuse a batch without requests, so
 * it has an empty one.
 */
function padding(state: PbftState): Request[] {
  return state.requests.isEmpty ? [] : [state.signRequest(paddingNumber, emptyBytes)];
}

function stamped(state: PbftState, sequence: Sequence, requests: readonly Request[]): Batch {
  const { now } = state;
  const mustBeSet = state.clock?.mustBeSet(now) ?? true;
  const clock = (state.clock ??= new LeaderClock(state.position.time, now));
  if (mustBeSet) {
    clock.set(now);
    state.clockSetAt = sequence;
  }
  // Backups refuse a time far ahead of their clocks. If logged time is further ahead, it stands still: it never falls.
  // We limit the clock itself, so that a corrected wall clock causes a no-op (B32).
  clock.limitTo(now.wall + clockDifference / 2, now);
  // A view change may drop the batch that sets the clock, and keep a later one (B32).
  const setsClock = state.executed < state.clockSetAt;
  return { view: state.view, time: clock.stamp(now), setsClock, requests };
}

// ── all members ──

/** Accepts a batch and votes for it. This member accepts no other batch for this number in this view (B2). */
function accept(state: PbftState, sequence: Sequence, accepted: Omit<AcceptedBatch, "record">): void {
  const { view, batch, digest, proposed } = accepted;
  if (bringsRules(batch)) state.out.events.push({ kind: "rules" });
  const record = persist(state, { kind: "accepted", view, sequence, batch, proposed });
  state.requests.noteOrdered(batch, sequence);
  const slot = state.slot(sequence);
  if (primaryOf(state, view) === state.place) {
    // The primary sends no prepare: its pre-prepare counts as its vote.
    countOnceDurable(state, record, slot);
    return;
  }
  state.broadcastOnceDurable(signVote(state, "prepare", slot, digest, record), "urgent");
}

/** Handles a pre-prepare, received from the primary or forwarded by another member. */
export function receivePrePrepare(state: PbftState, message: PrePrepare): void {
  const { view, sequence, batch, signature } = message;
  detectConflictingPrePrepare(state, message);
  if (!state.isActive || view !== state.view || state.isPrimary || !state.isInWindow(sequence)) return;
  if (state.slots.get(sequence)?.accepted?.view === view) return;
  const digest = state.digests.ofBatch(batch);
  if (isClosed(state, sequence, digest)) return;
  const planned = state.planned.get(sequence);
  if (planned !== undefined) {
    if (equalBytes(planned.digest, digest)) acceptPlanned(state, sequence, batch);
    return;
  }
  if (!state.isSigned(primaryOf(state), "prePrepare", view, sequence, digest, signature)) return;
  if (!isAcceptable(state, batch)) return;
  accept(state, sequence, { view, batch, digest, proposed: signature });
}

/**
 * True if this member must not accept the batch for this number. Either the view started after a checkpoint that covers
 * the number, even if this member has yet to reach it (B6). Or this member has executed another batch there, and would
 * contradict itself (B2).
 */
function isClosed(state: PbftState, sequence: Sequence, digest: Uint8Array): boolean {
  if (sequence <= state.plannedFrom) return true;
  if (sequence > state.executed) return false;
  const decided = state.slots.get(sequence)?.decision;
  return decided === undefined || !equalBytes(state.digests.ofBatch(decided.batch), digest);
}

/** Accepts the batch that the new view re-proposes. Enough members validated it when it was first proposed (B6). */
function acceptPlanned(state: PbftState, sequence: Sequence, batch: Batch): void {
  const planned = state.planned.get(sequence);
  assert(planned !== undefined, "B6: only re-proposed batches are accepted without validation");
  const { digest, proposed } = planned;
  accept(state, sequence, { view: state.view, batch, digest, proposed });
}

export function receiveBatch(state: PbftState, sequence: Sequence, batch: Batch): void {
  const planned = state.planned.get(sequence);
  if (!state.isActive || planned === undefined || !state.isInWindow(sequence)) return;
  if (state.slot(sequence).accepted?.view === state.view) return;
  if (equalBytes(state.digests.ofBatch(batch), planned.digest)) acceptPlanned(state, sequence, batch);
}

/** Accepts the batches that the new view re-proposes, and asks for those that this member never saw. */
export function takeOver(state: PbftState): void {
  for (const [sequence, { digest }] of state.planned) {
    if (!state.isInWindow(sequence)) continue;
    const slot = state.slot(sequence);
    if (slot.accepted?.view === state.view) continue;
    const isNull = equalBytes(state.digests.ofBatch(nullBatch), digest);
    const known = isNull ? nullBatch : slot.batchWith(digest, state.digests);
    if (known !== undefined) acceptPlanned(state, sequence, known);
    else state.askForBatch(sequence, digest);
  }
}

// ── validation ──

/** Validates a batch that this view's primary proposes for the first time. */
function isAcceptable(state: PbftState, batch: Batch): boolean {
  const { view, requests } = batch;
  if (view !== state.view || requests.length === 0) return false;
  const primary = primaryOf(state);
  // The primary's signature on the pre-prepare covers its own requests, too.
  const areValid = requests.every((request) =>
    request.proposer === primary ? isAllowed(state, request) : isAuthentic(state, request),
  );
  // In this order: only the requests of members can be looked up.
  return areValid && isTimely(state, batch);
}

/**
 * The time must be close to this member's clock, or not after logged time: earlier versions stamp that if it is ahead. If we accepted
 * old times, logged time could stand still and leases would never expire. But a large batch may be long on its way, so
 * its age counts from when this member first saw the newest of its requests (B22).
 */
function isTimely(state: PbftState, { time, requests }: Batch): boolean {
  const { wall, monotonic } = state.now;
  const since = Math.max(...requests.map((request) => waitingCopy(state, request)?.since ?? monotonic));
  const seen = wall - (monotonic - since);
  return time >= seen - clockDifference && time <= Math.max(wall + clockDifference, state.position.time);
}

/** The same request with the same commands, if it waits here. */
function waitingCopy({ requests, digests }: PbftState, request: Request): WaitingRequest | undefined {
  const known = requests.find(request);
  return known && equalBytes(digests.ofRequest(known.request), digests.ofRequest(request))
    ? known
    : undefined;
}

/** True if the proposer signed the request and may make it. */
export function isAuthentic(state: PbftState, request: Request): boolean {
  const { proposer, number, signature } = request;
  if (proposer >= state.members.length) return false;
  if (waitingCopy(state, request) !== undefined) return true;
  const digest = state.digests.ofRequest(request);
  return (
    isAllowed(state, request) && state.isSigned(proposer, "request", proposer, number, digest, signature)
  );
}

/** True if the request holds only entries that clients may propose, and rule changes that every member supports. */
function isAllowed(state: PbftState, { commands }: Request): boolean {
  for (let offset = 0; offset < commands.length; offset += entryLength(commands, offset)) {
    if (isProposable(commands, offset)) continue;
    if (!isRulesEntry(commands, offset) || !areSigned(state, entryPayload(commands, offset))) return false;
  }
  return true;
}
