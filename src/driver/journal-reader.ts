/** Reads entries back from the journal. Records are replayed as at a restart: a later run replaces everything from its first index on. */
import { concatBytes } from "../core/bytes.ts";
import { sliceRun, truncateRun, type Run } from "../core/entry.ts";
import type { LogIndex, RecordNumber } from "../core/ids.ts";

/** The entries in a record, if any: by convention in a field `run`. */
export function runOf(record: object): Run | undefined {
  return (record as { readonly run?: Run }).run;
}

export interface NumberedRecord {
  readonly number: RecordNumber;
  readonly record: object;
}

interface RecordPlaces {
  /** The record that holds the entry at `index`, or an earlier one near it. */
  recordOf(index: LogIndex): RecordNumber | undefined;
}

/**
 * The current entries from `first` on, within `bytesMax` but at least one. Undefined: the journal no longer has it. A later
 * record may replace entries of an earlier one, so we read on until nothing gathered can be replaced.
 */
export function readRun(
  places: RecordPlaces,
  recordsFrom: (from: RecordNumber) => Iterable<NumberedRecord>,
  first: LogIndex,
  bytesMax: number,
): Run | undefined {
  const from = places.recordOf(first);
  if (from === undefined) return undefined;
  const collector = new RunCollector(first, bytesMax);
  let readTo = Number.POSITIVE_INFINITY;
  let readToFor: LogIndex | undefined;
  for (const { number, record } of recordsFrom(from)) {
    const run = runOf(record);
    if (run !== undefined) collector.add(run);
    const last = collector.enoughUpTo;
    if (last !== readToFor) {
      readToFor = last;
      readTo = last === undefined ? Number.POSITIVE_INFINITY : finalRecordFor(places, last);
    }
    if (number >= readTo) break;
  }
  return collector.finish();
}

/**
 * A record after which no entry up to `last` is replaced. The core's index of records is sparse, so we take the next record
 * that it knows. If there is none, everything must be read.
 */
function finalRecordFor(places: RecordPlaces, last: LogIndex): number {
  const near = places.recordOf(last) ?? Number.POSITIVE_INFINITY;
  for (let step = 1; near < Number.POSITIVE_INFINITY; step *= 2) {
    const further = places.recordOf((last + step) as LogIndex) ?? Number.POSITIVE_INFINITY;
    if (further > near) return further;
  }
  return near;
}

/** Collects consecutive entries from `first` on out of a series of records. */
export class RunCollector {
  readonly #first: LogIndex;
  readonly #bytesMax: number;
  #pieces: Run[] = [];
  #bytes = 0;

  constructor(first: LogIndex, bytesMax: number) {
    this.#first = first;
    this.#bytesMax = bytesMax;
  }

  /** The last entry collected, once `bytesMax` is reached. */
  get enoughUpTo(): LogIndex | undefined {
    return this.#bytes >= this.#bytesMax ? this.#pieces.at(-1)?.last : undefined;
  }

  /** Adds the next record's entries. */
  add(run: Run): void {
    this.#truncate(run.first);
    if (this.#bytes >= this.#bytesMax) return;
    const next = this.#pieces.at(-1)?.last ?? this.#first - 1;
    if (run.last <= next || run.first > next + 1) return;
    const piece = sliceRun(run, (next + 1) as LogIndex, Number.POSITIVE_INFINITY);
    this.#pieces.push(piece);
    this.#bytes += piece.bytes.length;
  }

  /** The collected entries, within `bytesMax` but at least one. Undefined: the entry at `first` was not found. */
  finish(): Run | undefined {
    const head = this.#pieces[0];
    const tail = this.#pieces.at(-1);
    if (head === undefined || tail === undefined) return undefined;
    const bytes =
      this.#pieces.length === 1 ? head.bytes : concatBytes(this.#pieces.map((piece) => piece.bytes));
    return sliceRun({ first: head.first, last: tail.last, bytes }, this.#first, this.#bytesMax);
  }

  /** Removes the entries from `from` on: a later record replaces them. */
  #truncate(from: LogIndex): void {
    for (
      let piece = this.#pieces.at(-1);
      piece !== undefined && piece.last >= from;
      piece = this.#pieces.at(-1)
    ) {
      this.#pieces.pop();
      this.#bytes -= piece.bytes.length;
      if (piece.first >= from) continue;
      const kept = truncateRun(piece, (from - 1) as LogIndex);
      this.#pieces.push(kept);
      this.#bytes += kept.bytes.length;
    }
  }
}
