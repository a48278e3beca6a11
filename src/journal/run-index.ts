import { assert } from "../core/assert.ts";
import { firstPosition } from "../core/search.ts";
import type { Segment } from "./segment.ts";

/** Location of a valid block. */
export interface BlockPlace {
  readonly segment: Segment;
  readonly at: number;
  readonly length: number;
  readonly number: number;
}

/** Location of consecutive records of one group: one entry per run in a block, none per record. */
export interface RunPlace {
  readonly block: BlockPlace;
  /** Offset in the block of the run's first record. */
  readonly at: number;
  readonly byteLength: number;
  /** Number of the record at `at`. */
  readonly base: number;
  /** The valid records of the run. The others were released, or have a later copy. */
  readonly first: number;
  readonly last: number;
}

interface WholeRun extends Pick<RunPlace, "at" | "byteLength" | "first"> {
  readonly count: number;
}

/** Finds a group's records by number. Also counts, for each segment, the runs that are still needed. */
export class RunIndex {
  // Invariant: from #head on, ordered by number, no two overlap.
  #runs: RunPlace[] = [];
  #head = 0;
  /** Records below are released, even if their run is still needed for others. */
  #needed = 1;

  get count(): number {
    return this.#runs.length - this.#head;
  }

  /** Adds a whole run of a block. */
  add(block: BlockPlace, { first, count, at, byteLength }: WholeRun): void {
    this.place({ block, at, byteLength, base: first, first, last: first + count - 1 });
  }

  /** Adds a run. It replaces older copies of its records. */
  place(run: RunPlace): void {
    assert(run.first <= run.last, "a run has a record");
    assert(run.base <= run.first, "a run's records begin at its base");
    // Released before it was written.
    if (run.last < this.#needed) return;
    run.block.segment.addRun(run.byteLength);
    const newest = this.#runs.at(-1);
    if (this.count === 0 || newest === undefined || newest.last < run.first) {
      this.#runs.push(run);
      return;
    }
    const from = this.#positionOf(run.first);
    let to = from;
    while (to < this.#runs.length && this.#runs[to]!.first <= run.last) to += 1;
    const kept = [run];
    for (const old of this.#runs.slice(from, to)) {
      if (old.first < run.first && this.#needed < run.first) kept.unshift({ ...old, last: run.first - 1 });
      if (old.last > run.last) kept.push({ ...old, first: run.last + 1 });
      old.block.segment.removeRun(old.byteLength);
    }
    for (const rest of kept) if (rest !== run) rest.block.segment.addRun(rest.byteLength);
    this.#runs.splice(from, to - from, ...kept);
  }

  /** Removes the runs whose records are all below `needed`. */
  dropBelow(needed: number): void {
    this.#needed = Math.max(this.#needed, needed);
    while (this.#head < this.#runs.length && this.#runs[this.#head]!.last < needed) {
      const run = this.#runs[this.#head]!;
      run.block.segment.removeRun(run.byteLength);
      this.#head += 1;
    }
    if (this.#head > 64 && this.#head * 2 > this.#runs.length) {
      this.#runs = this.#runs.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Runs with records from `number` on, in order. */
  *from(number: number): Generator<RunPlace> {
    for (let due = number; ;) {
      const run = this.#runs[this.#positionOf(due)];
      if (run === undefined) return;
      yield run;
      due = run.last + 1;
    }
  }

  within(segment: Segment): RunPlace[] {
    const found: RunPlace[] = [];
    for (let position = this.#head; position < this.#runs.length; position++) {
      if (this.#runs[position]!.block.segment === segment) found.push(this.#runs[position]!);
    }
    return found;
  }

  /** Whether all records from `first` to `last` are present. */
  holds(first: number, last: number): boolean {
    let due = first;
    for (let position = this.#positionOf(first); due <= last; position++) {
      const run = this.#runs[position];
      if (run === undefined || run.first > due) return false;
      due = run.last + 1;
    }
    return true;
  }

  /** Position of the first run that ends at `number` or later. */
  #positionOf(number: number): number {
    return firstPosition(this.#head, this.#runs.length, (position) => this.#runs[position]!.last >= number);
  }
}
