/**
 * Submits and receives requests (paper, sections 4.1 and 4.4). A member signs its request and sends it to the primary.
 * If that takes too long, it broadcasts the request, so that all members wait for it and complain if the primary
 * ignores it. Requests use the bulk connection, so that votes do not wait behind them (B25).
 */
import {
  concatBytes,
  encodeCommand,
  entryHeaderBytes,
  limits,
  microsFromMs,
  never,
  type LogIndex,
  type Micros,
  type Refusal,
  type Term,
} from "../core/index.ts";
import type { ReplicaIndex, Request } from "./messages.ts";
import { isAuthentic } from "./ordering.ts";
import { persistView } from "./records.ts";
import type { WaitingRequest } from "./requests.ts";
import { areSigned } from "./rules.ts";
import { primaryOf, type PbftState } from "./state.ts";
import { isLarge } from "./transit.ts";

export type ProposeResult = { kind: "accepted"; count: number; first?: LogIndex } | Refusal;

/** Request numbers reserved at a time. A restart skips all reserved numbers, because it can't know which were used. */
const numbersAhead = 2 ** 20;
/** Number of late requests that are broadcast, oldest first. One is enough to make others complain. */
const lateRequestsMax = 8;
const forwardPauseMax = microsFromMs(limits.statusPauseMsMax);

// ── this member's own requests ──

export function propose(state: PbftState, commands: readonly Uint8Array[]): ProposeResult {
  if (commands.length === 0) return { kind: "accepted", count: 0 };
  const parts = partsOf(commands, state.requestBytesMax);
  const bytes = commands.reduce((sum, { length }) => sum + length, 0);
  const { requests, place } = state;
  if (!state.woken || !requests.hasRoom(place, bytes) || !canSubmit(state, parts.length)) {
    return {
      kind: "overloaded",
      inFlight: requests.bytesOf(place),
      inFlightMax: state.limits.uncommittedBytesMax,
    };
  }
  for (const part of parts) submitRequest(state, concatBytes(part));
  return { kind: "accepted", count: commands.length };
}

/** Splits commands into requests. A large request would look lost on a slow link, since it must arrive whole. */
function partsOf(commands: readonly Uint8Array[], bytesMax: number): Uint8Array[][] {
  const parts: Uint8Array[][] = [];
  let room = 0;
  for (const command of commands) {
    if (parts.length === 0 || command.length > room) {
      parts.push([]);
      room = bytesMax;
    }
    parts.at(-1)!.push(command);
    room -= command.length;
  }
  return parts;
}

/** False if this member's oldest waiting request must be executed before it submits that many more. */
export function canSubmit({ requests, place, nextNumber }: PbftState, count = 1): boolean {
  return requests.isWithinWindow({ proposer: place, number: nextNumber + count - 1 });
}

/** Signs a request and passes it to the primary. A request without commands orders a read. */
export function submitRequest(state: PbftState, commands: Uint8Array): Request {
  const request = state.signRequest(state.nextNumber, commands);
  state.nextNumber += 1;
  if (state.nextNumber + limits.requestNumbersMax > state.currentView.numbersThrough) reserveNumbers(state);
  const waiting = state.requests.add(request, state.now.monotonic);
  if (mayBeSent(state, request)) passToPrimary(state, waiting);
  return request;
}

/** Proposes a rule change. The other members check its signatures themselves. */
export function changeRules(state: PbftState, payload: Uint8Array): { kind: "accepted" } | Refusal {
  if (!state.woken || !state.isPrimary) return { kind: "notLeader" };
  if (!canSubmit(state)) return { kind: "busy", because: "election" };
  // The payload repeats the answers of all members. With a liar's answer in it, no member would accept our batch.
  const fits = entryHeaderBytes + payload.length <= limits.entryBytesMax;
  if (!fits || !areSigned(state, payload)) return { kind: "notReady", agents: [] };
  submitRequest(state, encodeCommand({ kind: "rules", session: 0, sequence: 0, unsettled: 0 }, payload));
  return { kind: "accepted" };
}

/** Reserves request numbers on disk before any of them is sent, so that a restart never reuses one (B13). */
export function reserveNumbers(state: PbftState): void {
  const numbersThrough = state.currentView.numbersThrough + numbersAhead;
  state.onceDurable(persistView(state, { numbersThrough }), () => {
    const { numbersDurable } = state;
    state.numbersDurable = numbersThrough;
    for (const waiting of state.requests.of(state.place)) {
      if (waiting.request.number > numbersDurable) passToPrimary(state, waiting);
    }
  });
}

/** False for an own request whose number is not reserved on disk yet. It gets no sequence number either (B13). */
function mayBeSent(state: PbftState, { proposer, number }: Request): boolean {
  if (proposer !== state.place) return true;
  return number <= state.numbersDurable;
}

/** During a view change, new requests wait for the next primary. */
export function holdsRequests({ isActive, progressAt, viewSince }: PbftState): boolean {
  return !isActive && progressAt <= viewSince;
}

/** The others go on without us, so the next primary may never come (B27). */
export function sendHeldRequests(state: PbftState): void {
  for (const waiting of state.requests.of(state.place)) {
    if (waiting.since >= state.viewSince && mayBeSent(state, waiting.request)) passToPrimary(state, waiting);
  }
}

function passToPrimary(state: PbftState, waiting: WaitingRequest): void {
  if (holdsRequests(state)) return;
  // If the others have decided more since we left their view, they may still be in it: send to its primary (B27).
  const primary = primaryOf(state, state.isActive ? state.view : ((state.view - 1) as Term));
  if (state.isPrimary) state.requests.enqueue(waiting);
  else if (primary !== state.place)
    state.send(primary, { kind: "request", request: waiting.request }, "bulk");
}

/** Resubmits waiting requests in a new view, except those that the view re-proposes. */
export function resubmitRequests(state: PbftState): void {
  if (state.isPrimary) {
    for (const waiting of state.requests.all())
      if (mayBeSent(state, waiting.request)) state.requests.enqueue(waiting);
    return;
  }
  for (const waiting of state.requests.of(state.place)) {
    if (waiting.ordered === undefined && mayBeSent(state, waiting.request)) passToPrimary(state, waiting);
  }
}

/** Broadcasts this member's late requests, at growing intervals because messages can get lost. */
export function broadcastLateRequests(state: PbftState): void {
  if (forwardDue(state) > state.now.monotonic) return;
  state.forwardedAt = state.now.monotonic;
  state.forwardPause = Math.min(state.forwardPause * 2, forwardPauseMax) as Micros;
  // A primary's requests wait for its own `Pace`. Others need them only if nothing is executed any more.
  if (state.isPrimary && !state.complains) return;
  let told = 0;
  for (const { request, ordered } of state.requests.of(state.place)) {
    if (told === lateRequestsMax) return;
    if (ordered !== undefined || !mayBeSent(state, request)) continue;
    told += 1;
    state.broadcast({ kind: "request", request }, "bulk");
    // It may only wait behind our earlier ones on a slow link, which further copies would fill.
    if (isLarge([request])) return;
  }
}

/**
 * When to broadcast next; `never` if all own requests have a sequence number. Also applies during a view change: if this member
 * left its view alone, the others still order its requests.
 */
export function forwardDue(state: PbftState): Micros {
  const { requests, place, viewSince, forwardAfter, forwardedAt, forwardPause } = state;
  const oldest = requests.unordered(place);
  if (oldest === undefined) return never;
  const since = Math.max(oldest.since, viewSince) + forwardAfter;
  return Math.max(since, forwardedAt + forwardPause) as Micros;
}

/**
 * Broadcasts the request that causes this member's complaint, because no other member may be waiting for it: the proposer may be
 * gone, or the request is in a batch, and members that accepted the batch do not wait for it. `broadcastLateRequests` covers our
 * own requests without a number.
 */
export function broadcastOldestRequest(state: PbftState): void {
  const oldest = state.requests.oldest();
  if (oldest === undefined) return;
  const { request, ordered } = oldest;
  if (request.proposer === state.place && ordered === undefined) return;
  state.broadcast({ kind: "request", request }, "bulk");
}

// ── requests of other members ──

export function receiveRequest(state: PbftState, from: ReplicaIndex, request: Request): void {
  const { proposer, number, commands } = request;
  const { requests, numbers } = state;
  if (proposer === state.place || numbers[proposer]?.has(number) !== false) return;
  const known = requests.find(request);
  if (known === undefined) {
    if (!requests.hasRoom(proposer, commands.length) || !isAuthentic(state, request)) return;
    const waiting = requests.add(request, state.now.monotonic);
    if (state.isPrimary) requests.enqueue(waiting);
  }
  // The proposer broadcasts its request, so it may be unable to reach the primary: forward it.
  if (from === proposer && known?.ordered === undefined && state.isActive && !state.isPrimary) {
    state.send(primaryOf(state), { kind: "request", request }, "bulk");
  }
}
