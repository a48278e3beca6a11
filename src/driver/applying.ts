/**
 * Applies committed entries to the state, in slices, so that a long backlog (after a restart or a burst) does not delay heartbeats.
 *
 * A sole voter could apply entries during their sync, and hold back the answers. One caller would get a tenth more writes and a sixth
 * more locks, and 64 callers nothing. But the state would be ahead of the disk, so every read would have to wait for the sync.
 */
import { assert } from "../core/assert.ts";
import type { Commit } from "../core/boundary.ts";
import { entryIndex, entryLength, type Run } from "../core/entry.ts";
import type { LogIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { Queue } from "../core/queue.ts";
import { firstPosition } from "../core/search.ts";
import type { AppliedState, GroupObserver } from "./hosted.ts";
import { stepSlice } from "./time-slice.ts";
import type { Clock } from "./world.ts";

export class Applying {
  applied: LogIndex;
  /** Bytes of all entries applied since the snapshot that the group started from. */
  appliedBytes = 0;
  /** A new command of a client was applied. The driver resets it. */
  hasAnswered = false;
  readonly #state: AppliedState;
  readonly #observer: GroupObserver;
  readonly #lastAtStart: LogIndex;
  readonly #commits = new Queue<Commit>();
  readonly #recent = new Queue<Run>();
  #recentBytes = 0;
  /** The value of `appliedBytes` at the last request for recent entries. */
  #requestedAtBytes = 0;
  /** Offset of the next entry in the first commit. */
  #offset = 0;
  #queued: LogIndex;
  #entriesLeft = 0;
  #bytesLeft = 0;
  #isTimeOver = (): boolean => false;

  constructor(state: AppliedState, observer: GroupObserver, applied: LogIndex, last: LogIndex) {
    this.#lastAtStart = last;
    this.#state = state;
    this.#observer = observer;
    this.applied = applied;
    this.#queued = applied;
  }

  /** Entries that the log had at the start are not all applied yet. */
  get isReplaying(): boolean {
    return this.applied < this.#lastAtStart;
  }

  get hasCommits(): boolean {
    return this.#commits.count > 0;
  }

  get budgetLeft(): boolean {
    return this.#entriesLeft > 0 && this.#bytesLeft > 0;
  }

  add(commit: Commit): void {
    assert(commit.run.first === this.#queued + 1, "commits come in order, without a gap");
    assert(commit.run.last >= commit.run.first, "a commit holds an entry");
    this.#queued = commit.run.last;
    this.#commits.push(commit);
  }

  /** Drops waiting commits, because the state is about to be replaced. */
  dropCommits(): void {
    while (this.#commits.count > 0) this.#commits.take();
    this.#offset = 0;
    this.#queued = this.applied;
  }

  /** The state was replaced by that of this index. The next entry follows it. */
  restart(index: LogIndex): void {
    assert(this.#commits.count === 0, "nothing is decided between a restore and its end");
    assert(index > this.applied, "a state is replaced by a later one");
    this.applied = index;
    this.#queued = index;
    this.#forgetRecent();
  }

  /** Starts the slice of a new turn. */
  refill(clock: Clock): void {
    this.#isTimeOver = stepSlice(clock);
    this.#entriesLeft = limits.applySliceEntriesMax;
    this.#bytesLeft = limits.applySliceBytesMax;
  }

  /** Applies one commit, or as much of it as the slice allows. True: the commit is complete and the core wants the state's digest. */
  applySome(): boolean {
    const { run, digestAfter } = this.#commits.peek();
    let offset = this.#offset;
    while (this.budgetLeft && offset < run.bytes.length) {
      const index = entryIndex(run.bytes, offset);
      assert(index === this.applied + 1, "entries are applied in order, each once");
      const answer = this.#state.apply(run.bytes, offset);
      if (answer.length > 0 && !this.isReplaying) this.hasAnswered = true;
      this.applied = index;
      this.#observer.applied(run.bytes, offset, answer);
      const length = entryLength(run.bytes, offset);
      offset += length;
      this.#entriesLeft -= 1;
      if (this.#isTimeOver()) this.#entriesLeft = 0;
      this.#bytesLeft -= length;
      this.appliedBytes += length;
    }
    this.#offset = offset;
    if (offset < run.bytes.length) return false;
    assert(this.applied === run.last, "a run ends with its last entry");
    this.#commits.take();
    this.#offset = 0;
    this.#remember(run);
    return digestAfter;
  }

  /** The applied run in memory that holds `index`, if any. */
  recent(index: LogIndex): Run | undefined {
    this.#requestedAtBytes = this.appliedBytes;
    const position = firstPosition(0, this.#recent.count, (at) => this.#recent.at(at).last >= index);
    const run = position < this.#recent.count ? this.#recent.at(position) : undefined;
    return run !== undefined && run.first <= index ? run : undefined;
  }

  /** Keeps runs only while a reader follows the log. Otherwise they would cause full garbage collections for nothing. */
  #remember(run: Run): void {
    // A reader that is up to date asks once per slice, and needs all of that slice.
    const expectedBytes = limits.recentEntriesBytesMax + limits.applySliceBytesMax;
    if (this.appliedBytes - this.#requestedAtBytes > expectedBytes) {
      this.#forgetRecent();
      return;
    }
    this.#recent.push(run);
    this.#recentBytes += run.bytes.length;
    while (this.#recent.count > 1 && this.#recentBytes > limits.recentEntriesBytesMax) {
      this.#recentBytes -= this.#recent.take().bytes.length;
    }
  }

  #forgetRecent(): void {
    while (this.#recent.count > 0) this.#recent.take();
    this.#recentBytes = 0;
  }
}
