/**
 * Detects a leader that lacks committed entries. This never happens unless voters lost what they had promised, for example
 * because an old copy of a data folder was restored. This member may then be the last one with the committed entries. So it
 * keeps its data unchanged and stops taking part, and an operator decides how to go on.
 */
import {
  assert,
  entryTerm,
  entryTime,
  equalBytes,
  never,
  present,
  sliceRun,
  truncateRun,
  type AgentId,
  type Clash,
  type Contradiction,
  type EntryName,
  type LogIndex,
  type Run,
} from "../core/index.ts";
import { notDone } from "../core/errors.ts";
import { recallDivergence } from "./checkpoints.ts";
import type { Append } from "./messages.ts";
import type { Remembered } from "./options.ts";
import type { LogState } from "./state.ts";
import { becomeFollower } from "./transitions.ts";

/** Restores what the host remembers, before the first wake. Throws `DATA_CORRUPT` if the journal has lost its end (R5). */
export function applyRemembered(
  state: LogState,
  { decided, contradiction, diverged }: Remembered = {},
): void {
  const { last } = state.log;
  // A stopped member does not vote anyway, and an operator needs its data.
  if (contradiction === undefined && decided !== undefined && decided.index > last)
    throw notDone(
      "DATA_CORRUPT",
      `The journal ends at entry ${last}, but it had entries up to ${decided.index}.`,
      "Replace the whole folder with a complete copy of its last state. Otherwise restore a backup, or accept the loss with `quorate recover`. That moves all groups of this agent to a new cluster, also the sound ones.",
    );
  state.contradiction = contradiction;
  const known = contradiction?.decided ?? decided;
  if (known !== undefined && state.log.termAt(known.index) === known.term) state.commitThrough(known.index);
  if (diverged !== undefined) recallDivergence(state, diverged);
}

/** Stops this member for good; it only keeps its data. */
export function stopOnContradiction(state: LogState, from: AgentId, clash: Clash): void {
  assert(state.contradiction === undefined, "R99: a stopped member handles no messages");
  const { log, commitIndex: index } = state;
  const term = present(log.termAt(index), "the log reaches back to the commit index");
  const contradiction: Contradiction = { ...clash, from, term: state.term, decided: { term, index } };
  state.contradiction = contradiction;
  becomeFollower(state, undefined);
  for (const { ticket } of state.confirmedReads.splice(0))
    state.out.events.push({ kind: "readRefused", ticket, refusal: { kind: "closed" } });
  state.deadline = never;
  state.out.events.push({ kind: "contradicted", contradiction });
}

/** A leader has another entry at an index that is committed here, or another entry of the same term. */
export function stopOnEntryConflict(
  state: LogState,
  from: AgentId,
  index: LogIndex,
  theirs: EntryName,
): void {
  const held = entryAt(state, index);
  const own = held
    ? nameOf(held)
    : { term: present(state.log.termAt(index), "the compared entry is in the log") };
  stopOnContradiction(state, from, { kind: "entry", index, own, theirs });
}

/**
 * The only answer of a stopped member: its commit index, as the hint of a rejection. A hint above `prevIndex` marks the
 * rejection as an objection (`isObjection`). Otherwise the leader probes further back.
 */
export function sendObjection(state: LogState, from: AgentId, { term, prevIndex }: Append): void {
  const { commitIndex: hintIndex, log } = state;
  const hintTerm = present(log.termAt(hintIndex), "the log reaches back to the commit index");
  state.sendPromise(from, { kind: "appendRejected", term, prevIndex, hintIndex, hintTerm });
}

/**
 * Whether these entries of `from` prove a contradiction: another entry where one is committed here, or a different entry of
 * the same term. `first`: the first entry of the run that the log lacks, or has with another term.
 */
export function provesContradiction(state: LogState, from: AgentId, run: Run, first: LogIndex): boolean {
  const isReplaced = first <= run.last && first <= state.commitIndex;
  const index = isReplaced ? first : ((first - 1) as LogIndex);
  if (!isReplaced && (index < run.first || isSameEntry(state, from, run, index))) return false;
  stopOnEntryConflict(state, from, index, nameOf(entryIn(run, index)));
  return true;
}

/**
 * Index and term identify an entry only if no voter forgot its vote: otherwise two agents may have led in the same term. So
 * compare the bytes, but only those of the last entry that both have: if the logs differ anywhere before, they differ there,
 * too.
 */
function isSameEntry(state: LogState, from: AgentId, run: Run, index: LogIndex): boolean {
  if (index <= state.log.start) return true;
  const theirs = entryIn(run, index);
  const own = entryAt(state, index);
  if (own !== undefined) return equalBytes(own.bytes, theirs.bytes);
  if (!state.isComparing) {
    const kept = { ...theirs, bytes: theirs.bytes.slice() };
    state.load(index, 1, (loaded) => compareLoaded(state, from, kept, loaded));
    state.isComparing = true;
  }
  return true;
}

function compareLoaded(state: LogState, from: AgentId, theirs: Run, run: Run | undefined): void {
  const { log } = state;
  state.isComparing = false;
  const { first: index } = theirs;
  // The log may have been compacted or changed since.
  const own = run && log.matchingPart(run, index);
  const theirName = nameOf(theirs);
  if (own === undefined || log.termAt(index) !== theirName.term || state.contradiction !== undefined) return;
  const ownEntry = entryIn(own, index);
  if (!equalBytes(ownEntry.bytes, theirs.bytes)) {
    const named = { own: nameOf(ownEntry), theirs: theirName };
    stopOnContradiction(state, from, { kind: "entry", index, ...named });
  }
}

/** Undefined if the entry is not in memory. */
function entryAt({ log }: LogState, index: LogIndex): Run | undefined {
  const held = log.runAt(index);
  return held && entryIn(held, index);
}

/** A run with only the entry at `index`. */
export function entryIn(run: Run, index: LogIndex): Run {
  return sliceRun(truncateRun(run, index), index, Number.POSITIVE_INFINITY);
}

function nameOf({ bytes }: Run): EntryName {
  return { term: entryTerm(bytes, 0), time: entryTime(bytes, 0) };
}
