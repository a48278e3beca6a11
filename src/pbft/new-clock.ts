/**
 * Makes an idle group start a new primary's clock (B31). Deadlines count none of the time before that primary's first batch, and
 * members replace a dead primary only while a request waits. So without an empty request, deadlines would stand still.
 */
import { emptyBytes, microsFromMs, never, type Micros } from "../core/index.ts";
import { canSubmit, submitRequest } from "./proposals.ts";
import type { PbftState } from "./state.ts";

/** Links break and return one after the other. A request in between would replace a healthy primary, which moves all deadlines. */
const linksSettleMicros = microsFromMs(2000);

export function startClock(state: PbftState): void {
  const isDue = state.isPrimary ? state.clock === undefined : probeAt(state) <= state.now.monotonic;
  // An empty log has no deadlines.
  if (!isDue || state.executed === 0 || state.requests.oldest() !== undefined) return;
  // Wait for a quorum: members that start much later would refuse the batch as too old.
  const present = state.others.filter(({ status, isCutOff }) => status !== undefined && !isCutOff);
  if (present.length + 1 < state.quorum.quorum || !canSubmit(state)) return;
  state.doubtsPrimary = false;
  submitRequest(state, emptyBytes);
}

/** When to wake for `startClock`. After that time, it waits for other inputs. */
export function probeDue(state: PbftState): Micros {
  const at = probeAt(state);
  return at > state.now.monotonic ? at : never;
}

function probeAt({ doubtsPrimary, isActive, isPrimary, executed, linkChangedAt }: PbftState): Micros {
  const isNeeded = doubtsPrimary && isActive && !isPrimary && executed > 0;
  return isNeeded ? ((linkChangedAt + linksSettleMicros) as Micros) : never;
}
