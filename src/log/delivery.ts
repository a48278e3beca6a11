/**
 * Delivers committed entries to the state machine: in order, each once, only what is durable here, and only as much as fits into
 * the apply window. Runs end at checkpoints, where the state's digest is needed. Entries that are no longer in memory are read
 * from the journal.
 */
import {
  assert,
  limits,
  present,
  sliceRun,
  truncateRun,
  type LogIndex,
  type Run,
  type Ticket,
} from "../core/index.ts";
import type { MemberState } from "./member-state.ts";
import { Window } from "./window.ts";

export class Delivery {
  readonly #member: MemberState;
  readonly #applyBytesMax: number;
  /** Runs that were delivered and are not applied yet. */
  readonly window: Window = new Window(limits.applyRunsMax);
  /** The last entry given to the state machine. */
  delivered = 0 as LogIndex;
  /** The last entry that the state machine has applied. Never above `delivered`. */
  applied = 0 as LogIndex;
  /** Everything up to here is committed and durable. */
  #bound = 0 as LogIndex;
  /** The open journal read for the next entries. */
  #load: Ticket | undefined;
  /** A peer's snapshot will replace the state once it is durable. Earlier runs may still be applied and reported. */
  isPaused = false;
  /** The driver is replacing the state by the snapshot at `delivered`, and reports that index next. */
  isRestoring = false;

  constructor(member: MemberState, applyBytesMax: number) {
    this.#member = member;
    this.#applyBytesMax = applyBytesMax;
  }

  /** After a restart, the state has the entries up to `index`. */
  startAt(index: LogIndex): void {
    this.delivered = index;
    this.applied = index;
  }

  pause(): void {
    this.isPaused = true;
    this.#load = undefined;
  }

  /** The peer's snapshot is the durable base now. Has the driver replace the state by it. */
  restore(): void {
    const snapshot = present(this.#member.baseSnapshot, "an installed base has a snapshot");
    this.isPaused = false;
    this.isRestoring = true;
    this.delivered = snapshot.index;
    this.#member.out.events.push({ kind: "restore", snapshot });
  }

  /** Delivers entries up to `bound`, which are committed and durable, as far as the window allows. */
  deliverThrough(bound: LogIndex): void {
    this.#bound = bound;
    if (this.isPaused || this.isRestoring) return;
    while (this.delivered < bound) {
      const first = (this.delivered + 1) as LogIndex;
      const held = this.#member.log.runAt(first);
      if (held === undefined) {
        this.#read(first);
        return;
      }
      if (!this.#deliverFrom(held, bound)) return;
    }
  }

  /** Loads one run at a time, and only when the window is empty, so that the result always fits. */
  #read(first: LogIndex): void {
    if (this.#load !== undefined || this.window.count > 0) return;
    const bytesMax = Math.min(limits.batchBytesMax, this.#applyBytesMax);
    const load = this.#member.load(first, bytesMax, (run) => {
      if (load === this.#load) this.#loaded(run);
    });
    this.#load = load;
  }

  #loaded(run: Run | undefined): void {
    this.#load = undefined;
    const read = present(run, "R10: the journal has every committed entry above the base");
    const agreeing = this.#member.log.matchingPart(read, (this.delivered + 1) as LogIndex);
    const committed = present(agreeing, "R10: the journal returns the committed entries unchanged");
    this.#deliverFrom(committed, this.#bound);
  }

  /** Delivers a run up to `bound`, mostly in one piece. False: the window is full. */
  #deliverFrom(run: Run, bound: LogIndex): boolean {
    const { window } = this;
    while (!window.full) {
      const first = (this.delivered + 1) as LogIndex;
      const checkpoint = this.#member.checkpointFrom(first);
      const end = checkpoint !== undefined && checkpoint < bound ? checkpoint : bound;
      const piece = this.#pieceOf(run, first, end);
      if (window.count > 0 && window.bytes + piece.bytes.length > this.#applyBytesMax) return false;
      assert(piece.first === first, "R10: committed entries are delivered in order, each once");
      assert(piece.last <= bound, "R10: only committed and durable entries are delivered");
      this.delivered = piece.last;
      window.push(piece.last, piece.bytes.length);
      this.#member.out.commits.push({ run: piece, digestAfter: piece.last === checkpoint });
      if (piece.last === run.last || piece.last === bound) return true;
    }
    return false;
  }

  #pieceOf(run: Run, first: LogIndex, end: LogIndex): Run {
    if (run.first === first && run.last <= end && run.bytes.length <= this.#applyBytesMax) return run;
    return sliceRun(run.last > end ? truncateRun(run, end) : run, first, this.#applyBytesMax);
  }

  /** The state machine has applied everything up to `through`. */
  appliedThrough(through: LogIndex): void {
    assert(through >= this.applied, "the applied index never falls");
    assert(through <= this.delivered, "only delivered entries are applied");
    if (this.isRestoring) {
      assert(through === this.delivered, "R33: after a restore, the applied index is that of the snapshot");
      this.isRestoring = false;
    }
    this.applied = through;
    this.window.settle(through);
  }
}
