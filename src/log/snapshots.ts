/**
 * Snapshots replace the older part of the log. The core knows a snapshot's name and *anchor*: the term and members as of
 * its last entry, and a logged time no earlier than that entry's. The newest snapshot is the base, from which the state starts
 * after a restart. The log starts at the base or before it (`compaction.ts`).
 */
import { assert, present, type AgentId, type Snapshot } from "../core/index.ts";
import { stopOnEntryConflict } from "./contradiction.ts";
import { decodeAnchor, encodeAnchor, type Anchor } from "./fields.ts";
import { wakeUp } from "./hibernation.ts";
import { forgetDigests } from "./checkpoints.ts";
import { compact } from "./compaction.ts";
import { hardStateOf, updateNeededFrom, persist } from "./records.ts";
import type { LogState } from "./state.ts";
import { enterTerm, becomeFollower } from "./transitions.ts";

// ── the base ──

/** The anchor for a snapshot of the current state. */
export function anchorNow(state: LogState): Uint8Array {
  const { log, configurations } = state;
  const { applied } = state.delivery;
  assert(applied >= state.base.index, "R33: no snapshot is taken while the state is being replaced");
  const term = present(log.termAt(applied), "the applied entry has a term");
  return encodeAnchor({ term, time: log.lastTime(), members: configurations.at(applied) });
}

function hasNoMembers({ members }: Anchor): boolean {
  return members.voters.length === 0;
}

function persistBase(
  state: LogState,
  { index, digest, byteLength }: Snapshot,
  { term, time, members }: Anchor,
): void {
  const hardState = hardStateOf(state, state.term, state.votedFor);
  const snapshot = { digest, byteLength };
  persist(state, { kind: "base", index, term, time, members, snapshot, hardState });
}

/** Runs after each sync. Once the newest base is durable, replaces the state if needed, and compacts the log. */
export function baseMayBeDurable(state: LogState): void {
  const isNew = state.durableBase < state.base.index && state.baseRecord <= state.pending.durableRecord;
  if (isNew) {
    state.durableBase = state.base.index;
    if (state.delivery.isPaused) {
      state.delivery.restore();
      forgetDigests(state);
    }
    compact(state);
  }
  updateNeededFrom(state);
}

// ── taken by this agent ──

export function snapshotTaken(state: LogState, snapshot: Snapshot): void {
  const { index } = snapshot;
  // A newer one arrived from a peer.
  if (index <= state.base.index) return;
  assert(index <= state.delivery.applied, "R30: a snapshot contains only applied entries");
  const anchor = present(decodeAnchor(snapshot.anchor), "a snapshot of this agent has a valid anchor");
  assert(anchor.term === state.log.termAt(index), "R30: the last entry of a snapshot is in the log");
  // This agent is joining and has not reached the entry that adds it. A base without members would be wrong.
  if (hasNoMembers(anchor)) return;
  persistBase(state, snapshot, anchor);
}

// ── received from a peer ──

export function snapshotArrived(state: LogState, from: AgentId, snapshot: Snapshot): void {
  // A leader has every committed entry, so it needs no snapshot.
  if (!state.woken || state.role.kind === "leader" || state.contradiction !== undefined) return;
  const anchor = decodeAnchor(snapshot.anchor);
  if (anchor === undefined || hasNoMembers(anchor)) return;
  const { index } = snapshot;
  const ownTerm = state.log.termAt(index);
  if (ownTerm === anchor.term) {
    // The log has the entry by now. Entries in a snapshot are committed.
    state.commitThrough(index);
    // One of them may remove this agent, or replace a member whose vote it has counted (R102).
    if (state.role.kind !== "follower") becomeFollower(state, undefined);
  } else if (index > state.commitIndex) {
    install(state, snapshot, anchor);
  } else if (ownTerm !== undefined) {
    stopOnEntryConflict(state, from, index, { term: anchor.term });
    return;
  }
  // Every leader has what is committed here. Tell the current one, which may not be the sender.
  const leader = state.role.kind === "follower" ? state.role.leader : undefined;
  state.sendPromise(leader ?? from, { kind: "appendMatched", term: state.term, matched: state.commitIndex });
}

function install(state: LogState, snapshot: Snapshot, anchor: Anchor): void {
  wakeUp(state, "other");
  if (anchor.term > state.term) enterTerm(state, anchor.term, undefined);
  persistBase(state, snapshot, anchor);
  state.delivery.pause();
  // The candidacy was for another log, and perhaps another configuration.
  if (state.role.kind !== "follower") becomeFollower(state, undefined);
}
