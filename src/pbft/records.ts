/**
 * Durable state changes only by folding records, in live steps as in recovery. So a restarted member has the same
 * state, and repeats the same messages.
 */
import {
  assert,
  limits as fixedLimits,
  microsFromMs,
  never,
  type LogIndex,
  type Micros,
  type RecordNumber,
  type Recovered,
  type Sequence,
  type Term,
} from "../core/index.ts";
import { bytesOf } from "./batches.ts";
import { encodeContent } from "./fields.ts";
import type {
  AcceptedRecord,
  BaseRecord,
  CheckpointContent,
  ExecutedRecord,
  PbftProtocol,
  PbftRecord,
  PreparedRecord,
  StableRecord,
  ViewRecord,
} from "./messages.ts";
import { windowOf } from "./options.ts";
import { RequestNumbers } from "./request-numbers.ts";
import type { PbftState } from "./state.ts";

const { snapshotCheckpointsMax } = fixedLimits;

type Fold<R> = (state: PbftState, record: R, number: RecordNumber) => void;

const folds: { readonly [R in PbftRecord as R["kind"]]: Fold<R> } = {
  standing: foldView,
  accepted: foldAccepted,
  prepared: foldPrepared,
  executed: foldExecuted,
  stable: foldStable,
  base: foldBase,
};

function fold(state: PbftState, record: PbftRecord, number: RecordNumber): void {
  (folds[record.kind] as Fold<PbftRecord>)(state, record, number);
}

function foldView(state: PbftState, record: ViewRecord, number: RecordNumber): void {
  const { view, isActive, numbersThrough } = record;
  assert(view >= state.view, "B3: views never fall");
  assert(
    isActive || view > state.view || !state.isActive,
    "B3: a member never returns to a view that it left",
  );
  assert(numbersThrough >= state.currentView.numbersThrough, "B13: no number is used for two requests");
  state.currentView = record;
  state.viewRecord = number;
}

function foldAccepted(state: PbftState, record: AcceptedRecord, number: RecordNumber): void {
  const { view, sequence, batch, proposed } = record;
  if (sequence <= state.low) return;
  const slot = state.slot(sequence);
  assert(slot.accepted === undefined || slot.accepted.view < view, "B2: one batch for a number in each view");
  slot.accept({ view, batch, digest: state.digests.ofBatch(batch), proposed, record: number });
  slot.firstRecord ??= number;
}

function foldPrepared(state: PbftState, { proof }: PreparedRecord, number: RecordNumber): void {
  if (proof.sequence <= state.low) return;
  const slot = state.slot(proof.sequence);
  const { accepted } = slot;
  if (accepted?.view !== proof.view) {
    // Recovery may start in the middle of records that a later checkpoint covers.
    assert(!state.woken, "B4: only what was accepted in a view is prepared in it");
    return;
  }
  slot.prepared = { proof, record: number };
}

function foldExecuted(state: PbftState, record: ExecutedRecord, number: RecordNumber): void {
  const { decision, stamp, run, content } = record;
  const { sequence, batch } = decision;
  // A journal that starts with batch 1 has a gap, too: it lacks the group's first base.
  if (sequence !== state.executed + 1 || state.logCheckpoints.length === 0) restartAfterGap(state, record);
  if (run !== undefined) state.log.append(run, number, stamp.term);
  for (const [position, request] of batch.requests.entries()) {
    if (!stamp.repeated.includes(position)) state.numbers[request.proposer]!.add(request.number);
  }
  const index = run?.last ?? ((stamp.first - 1) as LogIndex);
  state.executed = sequence;
  state.position = { index, term: stamp.term, time: stamp.time };
  state.sinceSnapshot += run?.bytes.length ?? 0;
  state.executedRecords.push(number);
  if (sequence > state.low) {
    const slot = state.slot(sequence);
    slot.decision = decision;
    slot.firstRecord ??= number;
  }
  // A member that catches up may have no new stable checkpoint for a while. We keep the slots in which it accepted
  // something, so that it never votes for another batch there.
  const settled = (sequence - windowOf(state.limits)) as Sequence;
  if (state.slots.get(settled)?.accepted === undefined) state.slots.delete(settled);
  if (content !== undefined) foldCheckpoint(state, content);
}

/** A checkpoint follows the batch that was just executed. */
function foldCheckpoint(state: PbftState, content: CheckpointContent): void {
  const { sequence, index } = content;
  restoreContent(state, contentAfter(state, content));
  state.logCheckpoints.push({ sequence, index });
  state.checkpoints.set(sequence, { content, digest: undefined });
}

/**
 * The journal may start with records that recovery does not need, with gaps. The base and every batch after it come
 * after the last gap.
 */
function restartAfterGap(state: PbftState, { decision, stamp }: ExecutedRecord): void {
  assert(!state.woken, "B5: batches are executed in order, without a gap");
  const before = (decision.sequence - 1) as Sequence;
  assert(before >= state.executed, "B5: no batch is executed twice");
  state.log.reset((stamp.first - 1) as LogIndex, 0 as Term, 0);
  state.executedRecords = [];
  state.logCheckpoints = [{ sequence: before, index: state.log.last }];
  state.checkpoints.clear();
}

function restoreContent(state: PbftState, { sinceSnapshot, executed }: CheckpointContent): void {
  state.numbers = executed.map((numbers) => RequestNumbers.decode(numbers));
  state.sinceSnapshot = sinceSnapshot;
}

/** The protocol state with which the next batch continues: the count of bytes restarts once it has reached its limit. */
export function contentAfter(state: PbftState, content: CheckpointContent): CheckpointContent {
  return content.sinceSnapshot >= state.limits.snapshotLogBytes ? { ...content, sinceSnapshot: 0 } : content;
}

/**
 * Batches of reads fill the journal but have no entries, so we also count checkpoints. Such a snapshot must not restart the count of
 * bytes: members sign that count, and those of the first release take no snapshot there.
 */
export function isSnapshotDue(
  { limits }: PbftState,
  { sinceSnapshot, sequence }: CheckpointContent,
): boolean {
  return (
    sinceSnapshot >= limits.snapshotLogBytes ||
    sequence % (limits.checkpointSequences * snapshotCheckpointsMax) === 0
  );
}

function foldStable(state: PbftState, { proof }: StableRecord, number: RecordNumber): void {
  assert(proof.sequence >= state.stable.sequence, "B8: the stable checkpoint never moves back");
  state.stable = proof;
  state.stableRecord = number;
  // Members that receive the snapshot of this checkpoint need its proof.
  const own = state.checkpoints.get(proof.sequence);
  if (own !== undefined && isSnapshotDue(state, own.content)) state.proofs.set(proof.sequence, proof);
  for (const sequence of state.slots.keys()) if (sequence <= proof.sequence) state.slots.delete(sequence);
  for (const sequence of state.stateVotes.checkpoint.keys()) {
    if (sequence <= proof.sequence) state.stateVotes.checkpoint.delete(sequence);
  }
}

/** A log that reaches beyond the base stays: both agree up to there. Otherwise the log restarts after the base. */
function foldBase(state: PbftState, record: BaseRecord, number: RecordNumber): void {
  const { content } = record;
  assert(content.sequence >= state.base.content.sequence, "B17: the base never moves back");
  state.base = record;
  state.baseSnapshot = record.snapshot && {
    index: content.index,
    ...record.snapshot,
    anchor: encodeContent(content),
  };
  state.baseRecord = number;
  if (record.proof !== undefined) {
    state.provenBase = record;
    state.provenRecord = number;
  }
  restoreContent(state, record.latest);
  if (content.sequence > state.executed || state.logCheckpoints.length === 0) {
    const { sequence, index, term, time } = content;
    state.log.reset(index, term, time);
    state.executed = sequence;
    state.position = { index, term, time };
    state.logCheckpoints = [{ sequence, index }];
    state.executedRecords = [];
    state.checkpoints.clear();
  }
}

/** Folds a record and pushes it to the journal. Returns its number. */
export function persist(state: PbftState, record: PbftRecord): RecordNumber {
  flushDeferred(state);
  const number = foldNext(state, record);
  state.out.records.push(record);
  return number;
}

function foldNext(state: PbftState, record: PbftRecord): RecordNumber {
  assert(state.woken, "nothing is written before the first wake");
  const number = state.nextRecord;
  fold(state, record, number);
  state.nextRecord = (number + 1) as RecordNumber;
  return number;
}

/** How many records we defer at most, and for how long. */
const deferredRecordsMax = 8;
const deferredFor = microsFromMs(10);

/**
 * Folds the record of a batch, but writes it later, with the next urgent one. A crash may lose it: the other members know the
 * decision, too, and the votes for it are already on disk. This saves a sync that other writes would have to wait for.
 * `isLast`: a checkpoint follows. Then we write at once, because the vote for the checkpoint must wait for the record (B20).
 */
export function persistExecuted(state: PbftState, record: ExecutedRecord, isLast: boolean): void {
  const bytes = bytesOf(record.decision.batch.requests);
  state.unsyncedBytes += bytes;
  state.onceDurable(foldNext(state, record), () => void (state.unsyncedBytes -= bytes));
  const content = isLast ? state.content() : undefined;
  state.deferredRecords.push(content === undefined ? record : { ...record, content });
  if (content !== undefined) {
    foldCheckpoint(state, content);
    flushDeferred(state);
  } else if (state.flushDue === never) state.flushDue = (state.now.monotonic + deferredFor) as Micros;
}

export function flushIfDue(state: PbftState): void {
  if (state.deferredRecords.length > deferredRecordsMax || state.flushDue <= state.now.monotonic)
    flushDeferred(state);
}

function flushDeferred(state: PbftState): void {
  for (const record of state.deferredRecords.splice(0)) state.out.records.push(record);
  state.flushDue = never;
}

export function persistView(state: PbftState, changed: Partial<Omit<ViewRecord, "kind">>): RecordNumber {
  const { change, ...view } = { ...state.currentView, ...changed };
  // A member that takes part in its view repeats no view change.
  return persist(state, view.isActive || change === undefined ? view : { ...view, change });
}

/** Rebuilds the state from the journal. The last record has the number before `next`. */
export function recover(state: PbftState, recovered: Recovered<PbftProtocol>): void {
  let count = 0;
  for (const record of recovered.records) {
    count += 1;
    fold(state, record, count as RecordNumber);
    state.log.trim(state.limits.logTailBytesMax, state.log.last);
  }
  assert(count === 0 || state.baseRecord > 0, "the journal contains a base");
  assert(count < recovered.next, "records are numbered from 1");
  assert(state.log.start <= state.base.content.index, "B17: the journal has every batch after the base");
  state.recordsBefore = recovered.next - 1 - count;
  state.nextRecord = (count + 1) as RecordNumber;
  state.durableRecord = count as RecordNumber;
  if (state.base.proof !== undefined) state.durableBase = state.base.content.sequence;
  state.delivery.startAt(state.base.content.index);
}

/**
 * Computes from which record on recovery needs the journal. Older records may be released only once all records so far are
 * durable: until then, a crash would bring back the old state.
 */
export function planRelease(state: PbftState): void {
  if (state.isReleasing || !state.woken) return;
  const { baseRecord, provenRecord, viewRecord, stableRecord, executedRecords } = state;
  const needed = [baseRecord, provenRecord, viewRecord, stableRecord, executedRecords[0] ?? 0];
  // The log is cut only at sampled entries, so it may start before its first checkpoint.
  needed.push(state.log.firstRecord ?? 0);
  for (const { firstRecord } of state.slots.values()) if (firstRecord !== undefined) needed.push(firstRecord);
  const from = Math.min(...needed.filter((record) => record > 0)) as RecordNumber;
  if (from <= state.neededFrom) return;
  state.isReleasing = true;
  state.onceDurable((state.nextRecord - 1) as RecordNumber, () => {
    state.neededFrom = from;
    state.isReleasing = false;
  });
}

/**
 * Drops entries before the base except for a tail, in steps of a checkpoint interval. Rewrites the view and the stable
 * checkpoint, so that their old records can go, too.
 */
export function compact(state: PbftState): void {
  const { log, limits, base, logCheckpoints } = state;
  const start = log.startForBytes(limits.logKeptBytesMax, base.content.index);
  const oldest = base.content.sequence - limits.checkpointSequences * snapshotCheckpointsMax;
  const kept = logCheckpoints.findLastIndex(({ index, sequence }) => index <= start || sequence <= oldest);
  if (kept > 0) {
    const { index, sequence } = logCheckpoints[kept]!;
    log.compact(index);
    state.executedRecords = state.executedRecords.slice(sequence - logCheckpoints[0]!.sequence);
    state.logCheckpoints = logCheckpoints.slice(kept);
  }
  persistView(state, {});
  persist(state, { kind: "stable", proof: state.stable });
}

export function foundGroup(state: PbftState): void {
  assert(state.baseRecord === 0 && state.executed === 0, "a group is created only without records");
  persist(state, state.base);
}
