/**
 * Linearizable reads: an empty request is ordered like any other, after everything acknowledged before. Only one is in
 * flight at a time, and reads that arrive meanwhile share the next one.
 */
import { emptyBytes, type Ticket } from "../core/index.ts";
import { releaseReads } from "../log/member-state.ts";
import { submitRequest, canSubmit } from "./proposals.ts";
import type { PbftState } from "./state.ts";

export function read(state: PbftState): Ticket {
  const ticket = (state.gatheringReads ??= state.newTicket());
  orderReads(state);
  return ticket;
}

/** Submits a request for the gathered reads, if none is in flight. Request numbers are reserved at the first wake. */
function orderReads(state: PbftState): void {
  const { gatheringReads: ticket, orderingReads } = state;
  if (!state.woken || ticket === undefined || orderingReads !== undefined || !canSubmit(state)) return;
  state.gatheringReads = undefined;
  state.orderingReads = { ticket, number: submitRequest(state, emptyBytes).number };
}

/** Answers reads once their request is executed and the state machine has reached it. */
export function advanceReads(state: PbftState): void {
  const { orderingReads: ordered, numbers, place, position } = state;
  if (ordered !== undefined && numbers[place]!.has(ordered.number)) {
    state.confirmedReads.push({ ticket: ordered.ticket, index: position.index });
    state.orderingReads = undefined;
  }
  orderReads(state);
  releaseReads(state);
}

/** Refuses the reads that wait for the next request. Those of the request in flight stay: on a slow link, a retry would be as slow. */
export function refuseReads(state: PbftState): void {
  const { gatheringReads: ticket } = state;
  if (ticket === undefined) return;
  state.gatheringReads = undefined;
  state.out.events.push({ kind: "readRefused", ticket, refusal: { kind: "notLeader" } });
}
