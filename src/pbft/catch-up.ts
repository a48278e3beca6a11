/**
 * Catching up. A member that lacks something broadcasts its status, and members that are ahead send what it lacks: votes
 * within the window, and decisions with their proofs, so that one helper is enough and need not be trusted. Older
 * decisions are read from the journal, and still older ones are replaced by a snapshot.
 */
import { limits, microsFromMs, never, type Micros, type Sequence } from "../core/index.ts";
import { isProven } from "./agreement.ts";
import { bytesOf } from "./batches.ts";
import { voteOn } from "./checkpoints.ts";
import { execute, executeDecided } from "./execution.ts";
import type {
  BatchRequest,
  CheckpointProof,
  Decision,
  PbftRecord,
  ReplicaIndex,
  Status,
} from "./messages.ts";
import type { Slot } from "./slots.ts";
import { broadcastOldestRequest } from "./proposals.ts";
import { ownSnapshotVote } from "./snapshots.ts";
import { peersAhead, primaryOf, takesDecisions, type Peer, type PbftState } from "./state.ts";
import { isLarge } from "./transit.ts";
import { startViewChange, viewChangeDueAt } from "./view-change.ts";

const statusPauseMax = microsFromMs(limits.statusPauseMsMax);
/** A full message of decisions takes this long at 300 kbit/s. */
const answerWaitMax = microsFromMs(30_000);

// ── own status ──

export function statusOf(state: PbftState, asks: boolean): Status {
  const { view, isActive, complains, low, executed } = state;
  return { kind: "status", view, isActive, complains, stable: low, executed, asks };
}

/** Broadcasts this member's status, and asks for that of the others. */
export function broadcastStatus(state: PbftState): void {
  state.broadcast(statusOf(state, true), "urgent");
  if (state.complains) broadcastOldestRequest(state);
  if (state.executed === state.executedAtStatus && state.now.monotonic >= state.answerDue)
    askForDecisions(state, 0);
  const hasMoved = state.executed > state.executedAtStatus;
  state.executedAtStatus = state.executed;
  state.statusPause = hasMoved
    ? state.statusInterval
    : (Math.min(state.statusPause * 2, statusPauseMax) as Micros);
  state.statusDue = (state.now.monotonic + state.statusPause) as Micros;
}

/** Withdraws the complaint about the primary once this member no longer waits for anything overdue. */
export function withdrawComplaint(state: PbftState): void {
  if (!state.complains) return;
  state.requests.forgetExecuted(state.numbers);
  if (viewChangeDueAt(state) <= state.now.monotonic) return;
  state.complains = false;
  state.broadcast(statusOf(state, false), "urgent");
}

/** Schedules a status if this member, or a peer, may lack something. The delay gives normal messages time to arrive. */
export function scheduleStatus(state: PbftState): void {
  if (isUpToDate(state)) {
    state.statusDue = never;
    state.statusPause = state.statusInterval;
  } else if (state.statusDue === never) {
    state.statusDue = (state.now.monotonic + state.statusPause) as Micros;
  }
}

/** Whether nothing is pending here and all peers have reported the same progress. */
function isUpToDate(state: PbftState): boolean {
  if (!state.isActive || state.complains || !state.requests.isEmpty) return false;
  for (const slot of state.slots.values()) {
    if (slot.sequence > state.executed && slot.hasActivity(state.view)) return false;
  }
  return state.others.every(
    ({ status }) => status?.view === state.view && status.isActive && status.executed === state.executed,
  );
}

export function receiveStatus(state: PbftState, peer: Peer, status: Status): void {
  peer.status = status;
  peer.isCutOff = false;
  if (peer.place === primaryOf(state)) state.doubtsPrimary = false;
  if (status.asks) state.send(peer.place, statusOf(state, false), "urgent");
  if (state.now.monotonic - peer.helpedAt < state.statusInterval / 2) return;
  peer.helpedAt = state.now.monotonic;
  sendMissing(state, peer.place, status);
}

// ── helping others ──

function sendMissing(state: PbftState, to: ReplicaIndex, status: Status): void {
  sendViewState(state, to, status);
  for (const slot of state.slots.values()) {
    if (slot.sequence > status.executed && slot.sequence > state.executed) resendVotes(state, to, slot);
  }
  // A member that has not reached our stable checkpoint is offered a snapshot instead, maybe of another checkpoint.
  // Our snapshot's checkpoint comes first: a member that skips it can't prove its own snapshot, and keeps its whole log.
  for (const proof of new Set([state.provenBase?.proof?.checkpoint ?? state.stable, state.stable])) {
    if (status.stable < proof.sequence && status.executed >= proof.sequence)
      sendProof(state, to, proof, "urgent");
  }
  for (const { content, digest } of state.checkpoints.values()) {
    const { sequence } = content;
    if (digest === undefined || !state.isInWindow(sequence)) continue;
    state.sendOnceDurable(to, voteOn(state, "checkpoint", sequence, digest), "urgent");
  }
  const vote = ownSnapshotVote(state);
  if (vote !== undefined) state.sendOnceDurable(to, vote, "urgent");
}

/** A proof may contain our own vote, so we send none before the newest is on disk (B20). The receiver asks again. */
function sendProof(
  state: PbftState,
  to: ReplicaIndex,
  proof: CheckpointProof,
  channel: "urgent" | "bulk",
): void {
  if (state.stableRecord > state.durableRecord) return;
  state.send(to, { kind: "checkpointNews", proof }, channel);
}

function sendViewState(state: PbftState, to: ReplicaIndex, status: Status): void {
  const { view, isActive, newView, change } = state.currentView;
  const isThere = status.view > view || (status.view === view && status.isActive);
  if (isThere) return;
  // Don't resend our own new-view message after leaving its view (B3): after a crash, this might be the first time that
  // it is sent.
  const maySay = newView !== undefined && (isActive || primaryOf(state, newView.view) !== state.place);
  if (maySay && newView.view >= status.view) state.sendOnceDurable(to, newView, "stream");
  if (!isActive && change !== undefined) state.sendOnceDurable(to, change, "stream");
}

/** Resends the same bytes as the first time (B2). */
function resendVotes(state: PbftState, to: ReplicaIndex, slot: Slot): void {
  const { sequence, accepted, votes } = slot;
  const { view, place } = state;
  if (accepted?.view !== view) return;
  if (state.isPrimary) {
    const { batch, proposed: signature } = accepted;
    state.sendOnceDurable(to, { kind: "prePrepare", view, sequence, batch, signature }, "stream");
  }
  for (const kind of ["prepare", "commit"] as const) {
    const own = votes[kind].of(place);
    if (own?.view !== view) continue;
    const { digest, signature } = own;
    state.sendOnceDurable(to, { kind, view, sequence, digest, signature }, "urgent");
  }
}

export function receiveBatchRequest(
  state: PbftState,
  from: ReplicaIndex,
  { sequence, digest }: BatchRequest,
): void {
  const batch = state.slots.get(sequence)?.batchWith(digest, state.digests);
  if (batch !== undefined) state.send(from, { kind: "batchAnswer", sequence, batch }, "stream");
}

// ── decisions ──

/**
 * Asks a peer that is ahead for decisions. Asks another one each time, because the last one may be faulty. `wait`: how long
 * to ask no other.
 */
function askForDecisions(state: PbftState, wait: number): void {
  if (!takesDecisions(state)) return;
  const ahead = peersAhead(state).filter(({ isCutOff }) => !isCutOff);
  if (ahead.length === 0) return;
  const next = ahead.find(({ place }) => place > state.askedPlace) ?? ahead[0]!;
  state.askedPlace = next.place;
  state.answerDue = (state.now.monotonic + Math.min(wait, answerWaitMax)) as Micros;
  // Time an answer only if a correct peer could give it, too. Otherwise a liar could make it as late as it likes.
  if (ahead.length >= state.quorum.weak && next.asked?.after !== state.executed)
    next.asked = { after: state.executed, at: state.now.monotonic };
  state.send(next.place, { kind: "decisionsRequest", after: state.executed }, "urgent");
}

/** No answer comes over a broken link, so wait for none (B24). */
export function linkBroke(state: PbftState, peer: Peer): void {
  peer.isCutOff = true;
  if (peer.place === primaryOf(state)) state.doubtsPrimary = true;
  if (peer.place === state.askedPlace) state.answerDue = state.now.monotonic;
}

export function receiveDecisionsRequest(state: PbftState, from: ReplicaIndex, after: Sequence): void {
  if (after >= state.executed) return;
  const decisions: Decision[] = [];
  for (let sequence = after + 1; sequence <= state.executed; sequence++) {
    const decision = state.slots.get(sequence as Sequence)?.decision;
    if (decision === undefined) break;
    decisions.push(decision);
  }
  if (decisions.length > 0) sendDecisions(state, from, decisions);
  else recallDecisions(state, from, after);
}

/** Reads decisions from the journal, or offers a snapshot if the journal no longer has them. */
function recallDecisions(state: PbftState, from: ReplicaIndex, after: Sequence): void {
  const { recalls } = state;
  const record = state.executedRecord(after + 1);
  if (record === undefined) {
    offerSnapshot(state, from);
    return;
  }
  if (recalls.has(from)) return;
  const ticket = state.newTicket();
  recalls.set(from, { ticket, after });
  state.out.recalls.push({ ticket, from: state.inJournal(record), bytesMax: limits.batchBytesMax });
}

export function recalled(state: PbftState, ticket: number, records: readonly PbftRecord[]): void {
  for (const [place, asked] of state.recalls) {
    if (asked.ticket !== ticket) continue;
    state.recalls.delete(place);
    const decisions = records.flatMap((record) =>
      record.kind === "executed" && record.decision.sequence > asked.after ? [record.decision] : [],
    );
    if (decisions[0]?.sequence === asked.after + 1) sendDecisions(state, place, decisions);
    return;
  }
}

/** Sends as many as fit into a message, but at least one. */
function sendDecisions(state: PbftState, to: ReplicaIndex, decisions: readonly Decision[]): void {
  let bytes = 0;
  let count = 0;
  for (const { batch } of decisions) {
    bytes += bytesOf(batch.requests);
    if (count > 0 && (bytes > limits.batchBytesMax || count === limits.decisionsPerMessageMax)) break;
    count += 1;
  }
  const sent = decisions.slice(0, count);
  state.send(to, { kind: "decisions", decisions: sent }, "bulk");
  // Send the proof now: by the receiver's next status a busy group has a later checkpoint, and its window would never advance.
  if (sent.some(({ sequence }) => sequence === state.low)) sendProof(state, to, state.stable, "bulk");
}

/** Offers a snapshot to a member that needs decisions from before our log. */
function offerSnapshot(state: PbftState, to: ReplicaIndex): void {
  const { content, proof } = state.provenBase ?? state.base;
  if (proof === undefined || state.provenRecord > state.durableRecord) return;
  state.send(to, { kind: "snapshotNews", proof }, "urgent");
  state.out.transfers.push({ to: state.members[to]!.id, index: content.index });
}

/** Executes proven decisions in order, whichever member sent them. */
export function receiveDecisions(state: PbftState, { asked }: Peer, decisions: readonly Decision[]): void {
  if (!takesDecisions(state)) return;
  const before = state.executed;
  for (const decision of decisions) {
    if (decision.sequence !== state.executed + 1) continue;
    if (!isProven(state, decision)) return;
    execute(state, decision);
    // A later view has started: ask for its new-view message, and accept nothing in that view without it. So for every view with
    // a decision, some correct member can show what the view re-proposed, which identifies faulty members.
    if (decision.view > state.view) startViewChange(state, decision.view);
  }
  executeDecided(state);
  if (state.executed === before) return;
  // On a slow link the next answer takes as long as this one. If we asked others meanwhile, their copies would fill the link.
  const isMeasured = asked?.after === before && isLarge(decisions.flatMap(({ batch }) => batch.requests));
  askForDecisions(state, isMeasured ? 2 * (state.now.monotonic - asked.at) : 0);
}
