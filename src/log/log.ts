/**
 * The index of the log: the term of each entry, the journal record that holds it, and the newest entries in memory. Entries
 * stay in the runs in which they arrived, with the same bytes everywhere.
 */
import {
  assert,
  entryLength,
  entryTerm,
  entryTime,
  limits,
  present,
  Queue,
  sliceRun,
  truncateRun,
  type LogIndex,
  type RecordNumber,
  type Run,
  type Term,
} from "../core/index.ts";
import { firstPosition } from "../core/search.ts";

/** Bytes of entries between two sampled points. */
export const pointDistanceBytes = 4096;
/** Recovery may read entries before it knows the term of the entry before them. */
const unknownTerm = -1 as Term;

interface HeldRun {
  readonly run: Run;
  /** Bytes appended up to its end. */
  readonly end: number;
}

/** Entries from `first` on have this term. */
interface TermStart {
  readonly first: LogIndex;
  readonly term: Term;
}

/** A sampled entry. Those after it are in the same record or a later one. */
interface Point {
  readonly first: LogIndex;
  readonly record: RecordNumber;
  /** Bytes appended before it. */
  readonly before: number;
}

export class Log {
  readonly #pointDistance: number;
  /** The log starts after this index. The entries up to here are in a snapshot. 0: there were none. */
  #start = 0 as LogIndex;
  #startTerm = 0 as Term;
  /** The logged time that `reset` was given. It counts while the log is empty. */
  #startTime = 0;
  #last = 0 as LogIndex;

  /** The newest runs, consecutive. Has at least the last run, unless the log is empty. */
  #runs = new Queue<HeldRun>();
  #tailBytes = 0;
  #bytesAppended = 0;
  /** Ascending, like the points. */
  #terms: TermStart[] = [];
  #points: Point[] = [];
  #bytesSincePoint = 0;

  /** `keptBytesMax`: how much of the log is kept behind a snapshot. A small limit needs denser samples. */
  constructor(keptBytesMax: number = limits.logKeptBytesMax) {
    this.#pointDistance = Math.min(keptBytesMax / 4, pointDistanceBytes);
  }

  get start(): LogIndex {
    return this.#start;
  }

  get last(): LogIndex {
    return this.#last;
  }

  get lastTerm(): Term {
    return this.#terms.at(-1)?.term ?? this.#startTerm;
  }

  get tailBytes(): number {
    return this.#tailBytes;
  }

  /** Whether memory has more than the last run, which always stays. */
  get hasOlderRuns(): boolean {
    return this.#runs.count > 1;
  }

  /** Bytes appended since the start of the process, minus truncated ones. Use only differences. */
  get bytesAppended(): number {
    return this.#bytesAppended;
  }

  /** Empties the log. It then starts after `index`. */
  reset(index: LogIndex, term: Term, time: number): void {
    this.#start = index;
    this.#startTerm = term;
    this.#startTime = time;
    this.#last = index;
    this.#runs = new Queue();
    this.#tailBytes = 0;
    this.#terms = [];
    this.#points = [];
  }

  /** Empties the log, which then starts before `first`. The term of the entry there may follow later; see `resolveStart`. */
  startBefore(first: LogIndex): void {
    assert(this.#last === 0, "only an empty log can start at a later entry");
    this.reset((first - 1) as LogIndex, unknownTerm, 0);
  }

  /** Sets the term of the entry before the first one. */
  setStartTerm(term: Term): void {
    assert(
      this.#startTerm === unknownTerm || this.#startTerm === term,
      "the term of an entry does not change",
    );
    this.#startTerm = term;
  }

  /** If the term of the entry before the log is still unknown, drops the first entry, whose term is known. */
  resolveStart(): void {
    if (this.#startTerm !== unknownTerm) return;
    assert(this.#last > this.#start, "a log with an unknown start has an entry");
    this.#start = (this.#start + 1) as LogIndex;
    this.#startTerm = this.#terms[0]!.term;
  }

  /** Removes entries up to `through`, but only whole records, and never the last one. */
  compact(through: LogIndex): void {
    const point = positionOf(this.#points, through + 1);
    const start = ((this.#points[point]?.first ?? 0) - 1) as LogIndex;
    if (start <= this.#start) return;
    this.#startTerm = present(this.termAt(start), "the compacted entry has a term");
    this.#start = start;
    this.#terms = this.#terms.slice(positionOf(this.#terms, start + 1));
    this.#points = this.#points.slice(point);
    while (this.#runs.count > 0 && this.#runs.peek().run.last <= start) this.#dropOldest();
  }

  /** Where to start the log so that it keeps at most about `bytesMax` before `through`. */
  startForBytes(bytesMax: number, through: LogIndex): LogIndex {
    const points = this.#points;
    const end = points[positionOf(points, through + 1)];
    if (end === undefined) return this.#start;
    const kept = firstPosition(0, points.length, (at) => points[at]!.before >= end.before - bytesMax);
    return Math.max(this.#start, points[kept]!.first - 1) as LogIndex;
  }

  /** Appends a run from `record`. If its first entry has `currentTerm`, the highest possible one, all have. */
  append(run: Run, record: RecordNumber, currentTerm: Term): void {
    assert(run.first === this.#last + 1, "a run is appended at the end of the log");
    assert(run.last >= run.first, "a run is not empty");
    this.#noteTerms(run, currentTerm);
    this.#notePoint(run, record);
    this.#last = run.last;
    this.#hold(run);
  }

  #noteTerms(run: Run, currentTerm: Term): void {
    let newest = this.lastTerm;
    let offset = 0;
    for (let index: number = run.first; index <= run.last; index++) {
      const term = entryTerm(run.bytes, offset);
      assert(term >= newest, "terms do not fall along the log");
      assert(term <= currentTerm, "no entry has a term above the current one");
      if (term > newest || this.#terms.length === 0) this.#terms.push({ first: index as LogIndex, term });
      newest = term;
      if (term === currentTerm) return;
      offset += entryLength(run.bytes, offset);
    }
  }

  #notePoint({ first, bytes }: Run, record: RecordNumber): void {
    const newest = this.#points.at(-1);
    assert(newest === undefined || record >= newest.record, "records are appended in order");
    if (newest === undefined || this.#bytesSincePoint >= this.#pointDistance) {
      this.#points.push({ first, record, before: this.#bytesAppended });
      this.#bytesSincePoint = 0;
    }
    this.#bytesSincePoint += bytes.length;
  }

  #hold(run: Run): void {
    this.#tailBytes += run.bytes.length;
    this.#bytesAppended += run.bytes.length;
    this.#runs.push({ run, end: this.#bytesAppended });
  }

  /** Removes all entries after `last`. */
  truncate(last: LogIndex): void {
    assert(last >= this.#start, "entries in a snapshot are never truncated");
    if (last >= this.#last) return;
    this.#last = last;
    this.#terms.length = positionOf(this.#terms, last) + 1;
    this.#points.length = positionOf(this.#points, last) + 1;
    const runs = this.#runs.toArray();
    this.#runs = new Queue();
    this.#bytesAppended -= this.#tailBytes;
    this.#tailBytes = 0;
    for (const { run } of runs) if (run.first <= last) this.#hold(truncateRun(run, min(run.last, last)));
  }

  /** The term of the entry at `index`; undefined outside of the log. */
  termAt(index: LogIndex): Term | undefined {
    if (index > this.#last || index < this.#start) return undefined;
    if (index === this.#start) return this.#startTerm === unknownTerm ? undefined : this.#startTerm;
    return this.#terms[positionOf(this.#terms, index)]!.term;
  }

  /**
   * The highest index up to `index` whose term is at most `term`. A log with the entry (`index`, `term`) can't match this one
   * at a higher index. One below the start if no entry qualifies.
   */
  lastOfTermAtMost(term: Term, index: LogIndex): LogIndex {
    const from = min(index, this.#last);
    if (from < this.#start || this.#startTerm > term) return (this.#start - 1) as LogIndex;
    const following = this.#terms.find((later) => later.term > term)?.first ?? Number.POSITIVE_INFINITY;
    return Math.max(Math.min(from, following - 1), this.#start) as LogIndex;
  }

  /** The run in memory that holds the entry at `index`, if any. */
  runAt(index: LogIndex): Run | undefined {
    return index > this.#last ? undefined : this.#heldAt(index)?.run;
  }

  /**
   * Bytes appended up to the end of the run that holds `index`. For a run that is no longer in memory, an upper bound: the bytes
   * before the next point or the oldest run in memory.
   */
  bytesThrough(index: LogIndex): number {
    const held = this.#heldAt(index);
    if (held !== undefined) return held.end;
    const next = this.#points[positionOf(this.#points, index) + 1];
    return Math.min(next?.before ?? Infinity, this.#bytesAppended - this.#tailBytes);
  }

  #heldAt(index: LogIndex): HeldRun | undefined {
    const runs = this.#runs;
    const after = firstPosition(0, runs.count, (at) => runs.at(at).run.first > index);
    return after === 0 ? undefined : runs.at(after - 1);
  }

  /** The latest logged time. */
  lastTime(): number {
    if (this.#runs.count === 0) return this.#startTime;
    const { run } = this.#runs.at(this.#runs.count - 1);
    return entryTime(sliceRun(run, run.last, 0).bytes, 0);
  }

  /** Drops the oldest runs until the rest is within `bytesMax`. Keeps the last run, and all that reach beyond `through`. */
  trim(bytesMax: number, through: LogIndex): void {
    while (this.#tailBytes > bytesMax && this.hasOlderRuns && this.#runs.peek().run.last <= through)
      this.#dropOldest();
  }

  #dropOldest(): void {
    this.#tailBytes -= this.#runs.take().run.bytes.length;
  }

  /** The record that holds the entry at `index`, or one shortly before it. Undefined: the log has no such entry. */
  recordOf(index: LogIndex): RecordNumber | undefined {
    if (index <= this.#start || index > this.#last) return undefined;
    return this.#points[positionOf(this.#points, index)]?.record;
  }

  /** All entries are in this record or later ones. Undefined: there are none. */
  get firstRecord(): RecordNumber | undefined {
    return this.#points[0]?.record;
  }

  /** The first entry of `run` that the log lacks or has with another term; `run.last + 1` if none. Compacted entries match. */
  firstDifference(run: Run): LogIndex {
    let offset = 0;
    let index: number = run.first;
    while (index <= run.last) {
      const isKnown = index < this.#start || this.termAt(index as LogIndex) === entryTerm(run.bytes, offset);
      if (!isKnown) break;
      offset += entryLength(run.bytes, offset);
      index += 1;
    }
    return index as LogIndex;
  }

  /** The part of `run`, from `first` on, that is also in the log. Undefined: not even `first` is. Scans the run. */
  matchingPart(run: Run, first: LogIndex): Run | undefined {
    if (first < run.first || first > run.last) return undefined;
    const part = sliceRun(run, first, Number.POSITIVE_INFINITY);
    const agreed = (this.firstDifference(part) - 1) as LogIndex;
    return agreed < first ? undefined : truncateRun(part, agreed);
  }
}

function min(one: LogIndex, other: LogIndex): LogIndex {
  return one < other ? one : other;
}

/** The position of the last item that starts at `index` or before it; -1 if there is none. */
function positionOf(items: readonly { readonly first: LogIndex }[], index: number): number {
  return firstPosition(0, items.length, (at) => items[at]!.first > index) - 1;
}
