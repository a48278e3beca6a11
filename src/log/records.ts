/**
 * Journal records. Durable state changes only by folding a record into it, both when a record is written and when recovery
 * reads it back. So the state after a restart is the state before it.
 */
import {
  assert,
  changesGroup,
  entryKind,
  entryLength,
  entryPayload,
  isMembersEntry,
  isRulesEntry,
  keepsKeys,
  mayFollow,
  type AgentId,
  type LogIndex,
  type Micros,
  type RecordNumber,
  type Recovered,
  type Run,
  type Term,
} from "../core/index.ts";
import { badOption } from "../core/arguments.ts";
import { decodeMembers, encodeAnchor } from "./fields.ts";
import { mayHaveWrongFounders } from "./founders.ts";
import type { BaseRecord, HardState, LogEnd, LogProtocol, LogRecord } from "./messages.ts";
import { PendingRecords } from "./pending-records.ts";
import type { LogState } from "./state.ts";

function fold(state: LogState, record: LogRecord, number: RecordNumber): void {
  if (record.kind === "entries") foldEntries(state, record.run, number);
  else if (record.kind === "base") foldBase(state, record, number);
  else foldHardState(state, record);
}

/**
 * Keeps the log if it contains the base's entry: then both have the same entries up to there. Also keeps a log that starts
 * after the base, which happens only in recovery, with a base from before the last compaction. Otherwise the log starts again
 * at the base.
 */
function foldBase(state: LogState, record: BaseRecord, number: RecordNumber): void {
  const { log, configurations } = state;
  const { index, term } = record;
  assert(index >= state.base.index, "R30: the base never moves back");
  if (record.hardState !== undefined) foldHardState(state, record.hardState);
  if (index === log.start) {
    log.setStartTerm(term);
  } else if (index > log.start && log.termAt(index) !== term) {
    // Unsynced entries count as durable only up to the commit index, where the snapshot has the same ones.
    state.pending.truncate(state.commitIndex);
    log.reset(index, term, record.time);
    configurations.truncate(index);
  }
  configurations.startAt(index, record.members);
  state.base = record;
  state.baseSnapshot = record.snapshot && { index, ...record.snapshot, anchor: encodeAnchor(record) };
  state.baseRecord = number;
  state.baseEndsLog = log.last === index;
  if (state.commitIndex < index) state.commitIndex = index;
}

function foldHardState(state: LogState, { term, votedFor, pledge, votesFrom }: HardState): void {
  assert(term >= state.term, "R2: terms never fall");
  assert(
    term > state.term || state.votedFor === undefined || state.votedFor === votedFor,
    "R3: one vote a term",
  );
  state.term = term;
  state.votedFor = votedFor;
  state.pledge = pledge ?? (0 as Micros);
  state.votesFrom = votesFrom;
}

function foldEntries(state: LogState, run: Run, number: RecordNumber): void {
  const { log } = state;
  // Recovery may start with entries from before the base. Their terms can't be checked against the hard state yet.
  const isBeforeBase = state.baseRecord === 0;
  if (isBeforeBase && log.last === 0 && run.first > 1) log.startBefore(run.first);
  if (run.first <= log.last) truncate(state, (run.first - 1) as LogIndex);
  log.append(run, number, isBeforeBase ? (Number.POSITIVE_INFINITY as Term) : state.term);
  noteChanges(state, run);
}

function truncate(state: LogState, last: LogIndex): void {
  assert(last >= state.commitIndex, "R9: committed entries are never truncated");
  state.log.truncate(last);
  state.configurations.truncate(last);
  state.pending.truncate(last);
}

/** A configuration takes effect as soon as it is in the log, a rule change only once it is applied. */
function noteChanges(state: LogState, run: Run): void {
  const { bytes } = run;
  if (!changesGroup(bytes)) return;
  let offset = 0;
  for (let index = run.first; index <= run.last; index++) {
    if (isRulesEntry(bytes, offset)) state.hasNewRules = true;
    if (isMembersEntry(bytes, offset)) {
      const members = decodeMembers(entryPayload(bytes, offset));
      // The configuration before this one is unknown until recovery reaches the base.
      const isUnknown = state.baseRecord === 0 || state.base.index < state.log.start;
      const skipsChecks =
        isUnknown || mayHaveWrongFounders(state) || entryKind(bytes, offset) === "forcedMembers";
      assert(
        skipsChecks || mayFollow(state.members, members),
        "R24: majorities of neighbouring configurations share a voter",
      );
      assert(skipsChecks || keepsKeys(state.members, members), "R28: a member's key does not change");
      state.configurations.add(index, members);
    }
    offset += entryLength(bytes, offset);
  }
}

/** Folds a record into the state and writes it. Returns its number. */
export function persist(state: LogState, record: LogRecord): RecordNumber {
  assert(state.woken, "no record is written before the first wake");
  const number = state.nextRecord;
  fold(state, record, number);
  state.out.records.push(record);
  state.nextRecord = (number + 1) as RecordNumber;
  state.pending.push(number, state.log.last, state.now.monotonic);
  if (state.hasNewRules) state.out.events.push({ kind: "rules" });
  state.hasNewRules = false;
  return number;
}

/**
 * Frees entries in memory. Delivered entries that all peers have go at once: short-lived objects cost the garbage collector
 * almost nothing. Above `logTailBytesMax`, the oldest of the others go, too, if they are durable and, at a leader, committed.
 */
export function trimTail(state: LogState): void {
  const { log, limits, role } = state;
  if (!log.hasOlderRuns) return;
  let settled = state.delivery.delivered;
  if (role.kind === "leader") {
    for (const { matched } of role.peers.values()) if (matched < settled) settled = matched;
  }
  log.trim(0, settled);
  const durable = state.pending.durableIndex;
  const bound = role.kind === "leader" && state.commitIndex < durable ? state.commitIndex : durable;
  log.trim(limits.logTailBytesMax, bound);
}

/** Restores the state from the journal. The last record has the number before `recovered.next`. */
export function recover(state: LogState, recovered: Recovered<LogProtocol>): void {
  let count = 0;
  for (const record of recovered.records) {
    count += 1;
    fold(state, record, count as RecordNumber);
    state.log.trim(state.limits.logTailBytesMax, state.log.last);
  }
  assert(count === 0 || state.baseRecord > 0, "the journal has a base record");
  assert(count < recovered.next, "records are numbered from 1");
  const { log, base } = state;
  log.resolveStart();
  assert(log.start <= base.index, "R31: the journal has every record that the newest base needs");
  assert(log.lastTerm <= state.term, "R4: no entry has a later term than this agent");
  state.recordsBefore = recovered.next - 1 - count;
  state.nextRecord = (count + 1) as RecordNumber;
  state.pending = new PendingRecords(count, log.last);
  state.durableBase = base.index;
  state.delivery.startAt(base.index);
  if (count > 0) updateNeededFrom(state);
}

/** Delivers only the entries after `applied`. No other leader can replace a sole voter's entries, so they count as committed (R10). */
export function startAfter(state: LogState, { index, term }: LogEnd): void {
  if (!state.isSoleVoter || index < state.base.index || state.log.termAt(index) !== term) {
    throw badOption(
      `The state has the entry ${index} of term ${term}, which is not one of this sole voter's since its snapshot.`,
      "Start with an empty state.",
    );
  }
  state.commitThrough(index);
  state.delivery.startAt(index);
}

/** Writes the first record. An agent that joins a group writes one without members. */
export function foundGroup(state: LogState): void {
  assert(state.baseRecord === 0 && state.log.last === 0, "the first record is written to an empty journal");
  persist(state, state.base);
}

/**
 * Raises `neededFrom` if recovery needs fewer records, after a compaction or once more is durable. Recovery starts at the
 * record of the log's first entry, or at the base if the log ended there when the base was written. If there were entries
 * after the base, later records may depend on them even if all were replaced since, so `neededFrom` stays.
 */
export function updateNeededFrom(state: LogState): void {
  const { log, baseRecord, baseEndsLog } = state;
  // If this base is not durable yet, a crash brings back the previous one, with its records.
  if (baseRecord > state.pending.durableRecord) return;
  const { firstRecord } = log;
  const isInFront = firstRecord !== undefined && firstRecord < baseRecord;
  if (!isInFront && !baseEndsLog) return;
  const needed = isInFront ? firstRecord : baseRecord;
  assert(needed >= state.neededFrom, "R31: neededFrom never falls");
  state.neededFrom = needed;
}

/** Writes a new term, perhaps with a vote. */
export function persistTerm(state: LogState, term: Term, votedFor: AgentId | undefined): RecordNumber {
  state.electionSeenAt = state.now.monotonic;
  return persist(state, { kind: "hardState", ...hardStateOf(state, term, votedFor) });
}

/** The hard state to write, with everything else unchanged. */
export function hardStateOf(
  state: LogState,
  term: Term,
  votedFor: AgentId | undefined,
  pledge: Micros = state.pledge,
): HardState {
  const { votesFrom } = state;
  return {
    term,
    ...(votedFor !== undefined && { votedFor }),
    ...(pledge > 0 && { pledge }),
    ...(votesFrom !== undefined && { votesFrom }),
  };
}
