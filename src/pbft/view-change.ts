/**
 * View changes (paper, sections 4.4 and 4.5.2). A member that waits too long *complains* in its status, but keeps
 * voting in its view. It leaves the view for good only once f + 1 members complain, of whom one is correct. So a member
 * that is cut off or faulty can't force a view change, and one that was cut off does not wait alone for a view that
 * never starts.
 */
import { assert, limits, never, present, type Micros, type Sequence, type Term } from "../core/index.ts";
import { restoreOwnVotes } from "./agreement.ts";
import { encodeNewView, encodeViewChange } from "./fields.ts";
import type { NewView, ReplicaIndex, SignedViewChange, ViewChange } from "./messages.ts";
import { windowOf } from "./options.ts";
import { takeOver } from "./ordering.ts";
import { Pace } from "./pace.ts";
import { resubmitRequests } from "./proposals.ts";
import { persistView } from "./records.ts";
import { primaryOf, type PbftState } from "./state.ts";
import { isProvenChange, isSignedChange, planOf, planOfNewView, type ViewPlan } from "./view-plan.ts";

/** A request is starved if it waits this many timeouts while the primary executes others. */
const starvingFactor = 32;

// ── timeouts and complaints ──

/** Doubles with every view that executes nothing, up to a limit, to suit a slow network (pitfall 44). A busy agent adds its slack (D62). */
function viewChangeTimeout({ baseViewChangeTimeout, failedViews, now }: PbftState): Micros {
  const timeout = baseViewChangeTimeout * 2 ** Math.min(failedViews, limits.patienceDoublingsMax);
  return (timeout + (now.slack ?? 0)) as Micros;
}

export function viewChangeDue(state: PbftState): Micros {
  return state.complains ? never : viewChangeDueAt(state);
}

/** When this member has waited too long for the primary; `never` if it is not waiting for one. */
export function viewChangeDueAt(state: PbftState): Micros {
  const { requests, viewSince, progressAt, isActive } = state;
  if (!isActive) return never;
  const oldest = requests.oldest();
  if (oldest === undefined) return never;
  const since = Math.max(oldest.since, viewSince);
  const timeout = viewChangeTimeout(state);
  return Math.min(Math.max(since, progressAt) + timeout, since + starvingFactor * timeout) as Micros;
}

/** Requests have waited without progress for longer than a view change should take: there may be no quorum. */
export function isStalled(state: PbftState): boolean {
  const since = Math.max(state.requests.oldest()?.since ?? never, state.progressAt);
  return state.now.monotonic - since >= 2 * viewChangeTimeout(state);
}

/** Starts a view change once f + 1 members complain, including this one: at least one of them is correct. */
export function checkComplaints(state: PbftState): void {
  const { view, isActive, complains, quorum } = state;
  if (!isActive || !complains) return;
  // A member that left the view complains no more. It still counts, or both of us could wait for ever (B15).
  const hasLeft = (place: ReplicaIndex): boolean => (state.changes[place]?.view ?? 0) > view;
  const others = state.others.filter(
    ({ status, place }) => hasLeft(place) || (status?.view === view && status.isActive && status.complains),
  );
  if (others.length + 1 >= quorum.weak) startViewChange(state, (view + 1) as Term);
}

// ── leaving a view ──

/** Starts a view change to `view`. This member never votes in an earlier view again (B3). */
export function startViewChange(state: PbftState, view: Term): void {
  assert(view > state.view, "B3: views never fall");
  const prepared = [...state.slots.values()]
    .filter((slot) => slot.prepared !== undefined)
    .map((slot) => slot.prepared!.proof)
    .toSorted((one, other) => one.sequence - other.sequence);
  const unsigned = { kind: "viewChange", view, stable: state.stable, prepared } as const;
  const digest = state.cryptography.hash([encodeViewChange(unsigned)]);
  const change = { ...unsigned, signature: state.sign("viewChange", view, state.low, digest) };
  persistView(state, { view, isActive: false, change });
  state.viewSince = state.now.monotonic;
  state.failedViews += 1;
  state.complains = false;
  state.newViewDue = never;
  state.planned = new Map();
  state.requests.clearOrdered();
  state.changes[state.place] = change;
  state.broadcastOnceDurable(change, "stream");
  checkViewChanges(state);
}

export function receiveViewChange(state: PbftState, from: ReplicaIndex, change: ViewChange): void {
  const { view } = change;
  if (view < state.view || (view === state.view && state.isActive)) return;
  const primary = primaryOf(state);
  const isNext = state.isActive && view === state.view + 1;
  const signer = (isNext ? [from, primary] : [from]).find(
    (place) => (state.changes[place]?.view ?? 0) < view && isSignedChange(state, place, change),
  );
  if (signer === undefined) return;
  state.changes[signer] = change;
  if (isNext && signer === primary) {
    // The primary resigns. Forward its message: a faulty primary may have sent it only to us, and we would wait alone.
    state.broadcastOnceDurable(change, "stream");
    startViewChange(state, view);
  } else joinViewChange(state);
  checkViewChanges(state);
}

/**
 * Once f + 1 members left for later views, one of them correct, follows them to the lowest of those views. Counts
 * members, not views (pitfall 45).
 */
function joinViewChange(state: PbftState): void {
  const later = state.changes.filter((change) => change !== undefined && change.view > state.view);
  if (later.length < state.quorum.weak) return;
  const views = later.map((change) => change!.view);
  startViewChange(state, Math.min(...views) as Term);
}

/**
 * Once a quorum asked for this view or a later one, its primary must start it by `newViewDue`. Later views count, too:
 * else those members and this one could wait for each other.
 */
function checkViewChanges(state: PbftState): void {
  const { view, quorum, changes } = state;
  if (state.isActive) return;
  const left = changes.filter((change) => change !== undefined && change.view >= view);
  if (left.length < quorum.quorum) return;
  if (state.newViewDue === never)
    state.newViewDue = (state.now.monotonic + viewChangeTimeout(state)) as Micros;
  if (primaryOf(state) !== state.place) return;
  const places = changes.flatMap((change, place) => (change?.view === view ? [place] : []));
  const proven = places.filter((place) => isProvenChange(state, changes[place]!));
  if (proven.length < quorum.quorum) return;
  const chosen = proven.slice(0, quorum.quorum).map((place) => ({ place, change: changes[place]! }));
  sendNewView(state, chosen);
}

// ── entering a view ──

function sendNewView(state: PbftState, changes: readonly SignedViewChange[]): void {
  const { view } = state;
  const plan = planOf(state, changes);
  const { sequence } = plan.stable;
  const proposed = plan.digests.map((digest, position) =>
    state.sign("prePrepare", view, sequence + 1 + position, digest),
  );
  const unsigned = { kind: "newView", view, changes, proposed } as const;
  const digest = state.cryptography.hash([encodeNewView(unsigned)]);
  const message: NewView = { ...unsigned, signature: state.sign("newView", view, sequence, digest) };
  enterView(state, message, plan);
  state.broadcastOnceDurable(message, "stream");
}

export function receiveNewView(state: PbftState, message: NewView): void {
  const { view } = message;
  if (view < state.view || (view === state.view && state.isActive)) return;
  const plan = planOfNewView(state, message);
  if (plan !== undefined) enterView(state, message, plan);
}

function enterView(state: PbftState, newView: NewView, plan: ViewPlan): void {
  persistView(state, { view: newView.view, isActive: true, newView });
  state.viewSince = state.now.monotonic;
  state.complains = false;
  state.newViewDue = never;
  state.clock = undefined;
  state.pace = new Pace();
  state.forwardPause = state.forwardAfter;
  state.requests.clearOrdered();
  adoptPlan(state, newView, plan);
  takeOver(state);
  resubmitRequests(state);
}

function adoptPlan(state: PbftState, { proposed }: NewView, { stable, digests }: ViewPlan): void {
  const { sequence: before } = stable;
  state.plannedFrom = before;
  state.planned = new Map(
    digests.map((digest, position) => [
      (before + 1 + position) as Sequence,
      { digest, proposed: proposed[position]! },
    ]),
  );
  state.proposedThrough = (before + digests.length) as Sequence;
  // Earlier primaries executed nothing beyond the plan, so their batches in flight end here.
  const inFlight = Math.min(state.limits.inFlightBatchesMax, windowOf(state.limits));
  state.requestsFrom = (state.proposedThrough + inFlight) as Sequence;
}

/** After a restart, continues in the same view and restores the votes that this member sent in it. */
export function resumeView(state: PbftState): void {
  const { newView, change, view, isActive } = state.currentView;
  state.viewSince = state.now.monotonic;
  if (!isActive) {
    state.changes[state.place] = present(change, "a member that left a view has its view change");
    // A group of one gets no messages that would trigger this.
    checkViewChanges(state);
    return;
  }
  if (newView?.view === view) adoptPlan(state, newView, planOf(state, newView.changes));
  for (const slot of state.slots.values()) {
    const { sequence, accepted } = slot;
    if (accepted?.view !== view) continue;
    restoreOwnVotes(state, slot);
    state.requests.noteOrdered(accepted.batch, sequence);
    if (sequence > state.proposedThrough) state.proposedThrough = sequence;
  }
  state.proposedThrough = Math.max(state.proposedThrough, state.executed, state.low) as Sequence;
  takeOver(state);
}
