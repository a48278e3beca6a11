/** The leader's side of replication: what each peer gets next, and how its answers advance the commit index. */
import {
  assert,
  jointCommittedIndex,
  limits,
  never,
  present,
  type AgentId,
  type LogIndex,
  type Run,
  sliceRun,
  type Term,
} from "../core/index.ts";
import { entryIn } from "./contradiction.ts";
import type { Append, AppendMatched, AppendRejected } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { sendHeartbeat } from "./reads.ts";
import type { LeaderState, PackedAppend, LogState } from "./state.ts";
import { beEager, deferAppend, noteSentAll } from "./thrift.ts";
import { sendCampaignNow } from "./transfer.ts";

/** If a peer answers this many heartbeats but no append, the append was lost. */
const unansweredBeatsMax = 2;
/** Heartbeats until the leader requests a snapshot transfer again. */
const transferBeats = 20;
/** Applying this many entries takes a follower longer than one more message does. */
const largeCommitEntries = 16;

// ── sending ──

/** Sends each peer as much as its window allows. */
export function replicate(state: LogState, leading: LeaderState): void {
  for (const peer of leading.peers.values()) replicateTo(state, leading, peer);
}

/** Sends the deferred appends and commit indexes that are due. */
export function sendDeferred(state: LogState, leading: LeaderState): void {
  if (state.now.monotonic < leading.deferredUntil) return;
  leading.deferredUntil = never;
  replicate(state, leading);
  for (const peer of leading.peers.values()) sendCommit(state, leading, peer);
}

/** Callers or a leadership transfer wait for that member, so its appends must not be deferred. */
export function stopDeferring(state: LogState, id: AgentId): void {
  const { role } = state;
  if (role.kind !== "leader" || state.deferralMax === 0) return;
  const peer = role.peers.get(id);
  if (peer === undefined) return;
  beEager(state, peer);
  replicateTo(state, role, peer);
  sendCommit(state, role, peer);
}

function replicateTo(state: LogState, leading: LeaderState, peer: Progress): void {
  if (peer.mode === "probe" && !peer.probeSent) probe(state, leading, peer);
  if (peer.mode !== "replicate" || peer.next > state.log.last || deferAppend(state, leading, peer)) return;
  while (peer.next <= state.log.last && peer.windowOpen(state.limits) && peer.load === undefined) {
    if (!sendEntries(state, leading, peer)) return;
  }
}

/** Asks whether the logs match before `next`. Most probes include the entries from there on that are in memory. */
function probe(state: LogState, leading: LeaderState, peer: Progress): void {
  if (state.log.termAt((peer.next - 1) as LogIndex) === undefined) {
    sendSnapshot(state, leading, peer);
    return;
  }
  // A peer that has not matched yet must first compare an entry (R99). We skip that for a new leader, which must commit quickly,
  // and after a snapshot, which leaves no entry to compare.
  const mayCarry = peer.matched > 0 || peer.neededSnapshot || state.commitIndex < leading.firstIndex;
  const packed = mayCarry && peer.next <= state.log.last ? packFrom(state, leading, peer.next) : undefined;
  if (packed === undefined) {
    sendUncounted(state, peer, peer.next, []);
    peer.probeSent = true;
    peer.lastAnswerBeat = leading.beat;
  } else {
    sendPacked(state, leading, peer, packed, "stream");
  }
}

/** False: no append can be sent now. */
function sendEntries(state: LogState, leading: LeaderState, peer: Progress): boolean {
  const packed = packFrom(state, leading, peer.next);
  if (packed === undefined) {
    const first = peer.next;
    const load = state.load(first, state.limits.appendBytesMax, (run) => {
      if (load === peer.load && isStillPeer(state, leading, peer))
        entriesLoaded(state, leading, peer, first, run);
    });
    peer.load = load;
    return false;
  }
  // Appends on a faster connection would overtake those on the bulk connection, and be rejected.
  if (peer.bulk) return false;
  sendPacked(state, leading, peer, packed, "stream");
  return true;
}

function sendPacked(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  packed: PackedAppend,
  channel: "stream" | "bulk",
): void {
  if (peer.window.count === 0) peer.lastAnswerBeat = leading.beat;
  state.send(peer.id, packed.message, channel);
  peer.sent(packed.last, packed.byteLength);
  if (packed.last === state.log.last) noteSentAll(state, peer);
  if (channel === "bulk") peer.bulkThrough = packed.last;
  noteCommitSent(state, peer, packed.last);
}

/** Sends an append outside of the window: one entry to compare, or an empty probe before `first`. */
function sendUncounted(state: LogState, { id, bulk }: Progress, first: LogIndex, runs: readonly Run[]): void {
  state.send(id, appendFrom(state, first, runs), bulk ? "bulk" : "stream");
}

function appendFrom({ log, term, commitIndex }: LogState, first: LogIndex, runs: readonly Run[]): Append {
  const prevIndex = (first - 1) as LogIndex;
  const prevTerm = present(log.termAt(prevIndex), "the entry before an append has a term");
  return { kind: "append", term, prevIndex, prevTerm, commit: commitIndex, runs };
}

/** The runs from `first` on that fit into one message. Empty if they are not in memory. */
export function runsFrom({ log, limits: { appendBytesMax } }: LogState, first: LogIndex): readonly Run[] {
  const runs: Run[] = [];
  let next = first;
  let byteLength = 0;
  while (next <= log.last && runs.length < limits.appendRunsMax) {
    const held = log.runAt(next);
    if (held === undefined) break;
    const room = appendBytesMax - byteLength;
    const run =
      held.first === next && held.bytes.length <= room ? held : sliceRun(held, next, Math.max(room, 0));
    if (runs.length > 0 && run.bytes.length > room) break;
    runs.push(run);
    byteLength += run.bytes.length;
    next = (run.last + 1) as LogIndex;
  }
  return runs;
}

/** The append with the entries from `first` on. Peers with the same progress share it. */
function packFrom(state: LogState, leading: LeaderState, first: LogIndex): PackedAppend | undefined {
  const { log, commitIndex } = state;
  const before = leading.lastAppend;
  if (
    before !== undefined &&
    before.message.prevIndex === first - 1 &&
    before.message.commit === commitIndex &&
    before.logLast === log.last
  ) {
    return before;
  }
  const runs = runsFrom(state, first);
  if (runs.length === 0) return undefined;
  const packed = pack(state, first, runs);
  leading.lastAppend = packed;
  return packed;
}

function pack(state: LogState, first: LogIndex, runs: readonly Run[]): PackedAppend {
  return {
    message: appendFrom(state, first, runs),
    last: present(runs.at(-1), "a packed append has entries").last,
    byteLength: runs.reduce((sum, { bytes }) => sum + bytes.length, 0),
    logLast: state.log.last,
  };
}

/** Requests a transfer of the newest snapshot, or of the one in transfer if the log still continues from it. Rate limited. */
function sendSnapshot(state: LogState, leading: LeaderState, peer: Progress): void {
  if (peer.mode !== "snapshot") peer.snapshotNeeded();
  // A removed member gets entries for a while, but no snapshot.
  if (!state.isMember(peer.id)) return;
  if (leading.beat - peer.transferBeat < transferBeats) return;
  const { base, log } = state;
  assert(base.snapshot !== undefined, "a compacted log has a snapshot");
  if (peer.transfer === undefined || peer.transfer < log.start) peer.transfer = base.index;
  peer.transferBeat = leading.beat;
  state.out.transfers.push({ to: peer.id, index: peer.transfer });
}

function noteCommitSent(state: LogState, peer: Progress, reaches: LogIndex): void {
  const told = reaches < state.commitIndex ? reaches : state.commitIndex;
  if (peer.commitSent < told) peer.commitSent = told;
}

/**
 * Sends a peer the new commit index, unless an append just did. Under load this waits for the next append (`lazy`), to save
 * messages. It is urgent if the peer forwarded commands that are now committed, since its callers wait. So is a large commit for
 * a peer of the quorum: if it came with the next append, applying it would delay the acknowledgement. That gives 6 to 13 %
 * more locks a second with three agents and 64 callers. Two alternatives were measured: an urgent commit for the spare peer gains
 * nothing, and peers that acknowledge first and apply afterwards cost a tenth of the throughput on two CPU cores.
 */
function sendCommit(state: LogState, leading: LeaderState, peer: Progress): void {
  const commit = peer.matched < state.commitIndex ? peer.matched : state.commitIndex;
  if (commit <= peer.commitSent) return;
  const isLarge = !peer.isSpare && commit - peer.commitSent >= largeCommitEntries;
  const channel = isLarge || peer.forwardedThrough > peer.commitSent ? "urgent" : "lazy";
  if (channel === "lazy" && deferAppend(state, leading, peer)) return;
  peer.commitSent = commit;
  state.send(peer.id, { kind: "commit", term: state.term, commit }, channel);
}

// ── committing ──

/**
 * Called when more is durable here or at a peer. By counting, only entries of the leader's own term are committed (paper,
 * section 5.4.2). Tells the peers about newly committed entries.
 */
export function advanceCommitIndex(state: LogState, leading: LeaderState): void {
  const index = jointCommittedIndex(state.members, leading.matchedOf);
  if (index <= state.commitIndex || index < leading.firstIndex) return;
  assert(state.log.termAt(index) === state.term, "R7: counting commits only entries of the own term");
  state.commitThrough(index);
  leading.committedBytes = state.log.bytesThrough(index);
  for (const peer of leading.peers.values()) {
    replicateTo(state, leading, peer);
    sendCommit(state, leading, peer);
  }
}

// ── answers ──

export function receiveMatched(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  message: AppendMatched,
): void {
  const { last, start } = state.log;
  if (message.matched > last) return noteObjection(state, peer, message.matched);
  // The peer's log started beyond our end, so it has compared no entry. Now ours reaches that far: probe there (R99).
  if (message.matched === peer.objectsAt && message.matched > peer.matched)
    return peer.probeFrom((message.matched + 1) as LogIndex);
  peer.heard(state.now.monotonic);
  peer.lastAnswerBeat = leading.beat;
  // The answer may be to an earlier probe.
  const probed = peer.mode === "probe" ? (Math.min(peer.next - 1, message.matched) as LogIndex) : undefined;
  if (!peer.acknowledged(message.matched, start)) return;
  if (probed !== undefined && peer.mode === "replicate") sendEntryToCompare(state, leading, peer, probed);
  peer.isSpare = peer.matched <= state.commitIndex;
  if (!peer.isSpare) advanceCommitIndex(state, leading);
  replicateTo(state, leading, peer);
  sendCommit(state, leading, peer);
  if (leading.transfer?.to === peer.id) sendCampaignNow(state, leading, peer);
}

/**
 * The logs match by index and term. If two leaders ever had the same term, the entries may still differ, so the leader sends
 * the peer this one entry to compare (R99). Once after each probe, and before new entries: a later probe would match at one of those.
 */
function sendEntryToCompare(state: LogState, leading: LeaderState, peer: Progress, index: LogIndex): void {
  if (index <= state.log.start) return;
  const held = state.log.runAt(index);
  if (held !== undefined) {
    sendUncounted(state, peer, index, [entryIn(held, index)]);
    return;
  }
  const load = state.load(index, 1, (run) => {
    if (load !== peer.load || !isStillPeer(state, leading, peer)) return;
    peer.load = undefined;
    // The log may have been compacted since.
    if (run !== undefined && index > state.log.start)
      sendUncounted(state, peer, index, [entryIn(run, index)]);
    replicateTo(state, leading, peer);
  });
  peer.load = load;
}

/**
 * Whether the peer has committed an entry that the leader lacks, which breaks R18. A hint above `prevIndex` names a committed entry. Late
 * rejections of an earlier term can have such hints, too, but then the leader has the entry, or has compacted it.
 */
function isObjection({ log }: LogState, { prevIndex, hintIndex, hintTerm }: AppendRejected): boolean {
  if (hintIndex <= prevIndex || hintIndex < log.start) return false;
  return log.termAt(hintIndex) !== hintTerm;
}

/** The peer has another history, so it does not count as heard. */
function noteObjection(state: LogState, peer: Progress, index: LogIndex, term?: Term): void {
  if (peer.objectsAt !== undefined) return;
  peer.objectsAt = index;
  state.out.events.push({ kind: "objected", by: peer.id, index, term });
}

export function receiveRejected(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  message: AppendRejected,
): void {
  if (isObjection(state, message)) return noteObjection(state, peer, message.hintIndex, message.hintTerm);
  peer.heard(state.now.monotonic);
  peer.lastAnswerBeat = leading.beat;
  const agreeing = state.log.lastOfTermAtMost(message.hintTerm, message.hintIndex);
  if (peer.rejected(message.prevIndex, agreeing)) replicateTo(state, leading, peer);
}

/** If the peer answers heartbeats but not an append, the append was lost (pitfall 22). */
export function noteHeartbeatAnswered(state: LogState, leading: LeaderState, peer: Progress): void {
  if (peer.mode === "snapshot") {
    sendSnapshot(state, leading, peer);
    return;
  }
  if (leading.beat - peer.lastAnswerBeat < unansweredBeatsMax) return;
  peer.lastAnswerBeat = leading.beat;
  if (peer.mode === "probe") {
    peer.probeSent = false;
    replicateTo(state, leading, peer);
  } else if (peer.matched < peer.next - 1) {
    sendUncounted(state, peer, peer.next, []);
  }
}

// ── links, loads and snapshots ──

/** Down: messages in flight are lost, so wait for the peer. Up: probe at once. */
export function peerLinkChanged(state: LogState, leading: LeaderState, peer: Progress, up: boolean): void {
  const { last, start } = state.log;
  // If the log was compacted beyond `matched`, only the peer can tell what it has. A new member must first hear of a log end
  // that includes it as a member, before it gets any entry (R97).
  const behind = peer.matched === 0 || peer.matched < start ? last : peer.matched;
  if (peer.mode !== "snapshot") peer.probeFrom((behind + 1) as LogIndex);
  peer.probeSent = !up;
  // Abandon the transfer and accept commands again. The successor may still win if it got the request.
  if (!up && leading.transfer?.to === peer.id) leading.transfer = undefined;
  // There are no entries to probe with. The answer to this heartbeat triggers a new snapshot offer.
  if (up && peer.mode === "snapshot") sendHeartbeat(state, leading, peer);
  else replicateTo(state, leading, peer);
}

/** Whether neither the leader's role nor the peer has changed, so that a journal read for that peer still counts. */
function isStillPeer(state: LogState, leading: LeaderState, peer: Progress): boolean {
  return state.role === leading && leading.peers.get(peer.id) === peer;
}

/** The journal's answer: the entries from `first` on. */
function entriesLoaded(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  first: LogIndex,
  run: Run | undefined,
): void {
  const { log } = state;
  peer.load = undefined;
  // The log may have been compacted since, once the peer had acknowledged the entry.
  assert(run !== undefined || first <= log.start, "the journal has every entry of the log");
  if (run !== undefined && peer.next <= run.last) {
    const piece = present(log.matchingPart(run, peer.next), "the journal returns the leader's own entries");
    sendPacked(state, leading, peer, pack(state, piece.first, [piece]), "bulk");
  }
  replicateTo(state, leading, peer);
}

/** A snapshot transfer ended. After a failure, a later heartbeat starts it again. */
export function snapshotTransferEnded(
  state: LogState,
  leading: LeaderState,
  peer: Progress,
  index: LogIndex,
  outcome: "stored" | "failed",
): void {
  if (peer.transfer !== index) return;
  if (outcome === "failed") {
    peer.transfer = undefined;
    return;
  }
  peer.probeFrom((peer.neededAfter + 1) as LogIndex);
  replicateTo(state, leading, peer);
}
