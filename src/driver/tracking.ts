/**
 * Reports the progress of commands whose proposers asked for it, as seen from this agent. It looks for these commands in the
 * entries of all runs, whatever the mechanism. While none is tracked, it skips the runs.
 */
import { canFollow, type DecisionState, type ProgressState } from "../core/decision.ts";
import { entryLength, entrySequence, entrySession, entryUnsettled, type Run } from "../core/entry.ts";
import type { LogIndex, RecordNumber } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { GroupObserver } from "./hosted.ts";

interface TrackedCommand {
  readonly session: number;
  readonly sequence: number;
  /** The last state reported; `decided` once tracking has ended. */
  state: DecisionState;
  isWritten: boolean;
}

/** A tracked entry in a record that may not be on disk yet. */
interface TrackedEntry {
  readonly tracked: TrackedCommand;
  readonly index: LogIndex;
  readonly record: RecordNumber;
}

export class Tracking {
  readonly #observer: Pick<GroupObserver, "progressed">;
  readonly #trackedMax: number;
  /** Session → sequence → command. */
  readonly #sessions = new Map<number, Map<number, TrackedCommand>>();
  #count = 0;
  /** In log order, which is also the order of the records. */
  readonly #written: TrackedEntry[] = [];

  constructor(observer: Pick<GroupObserver, "progressed">, trackedMax: number = limits.trackedCommandsMax) {
    this.#observer = observer;
    this.#trackedMax = trackedMax;
  }

  /** Whether any command is tracked. */
  get isWatching(): boolean {
    return this.#count > 0;
  }

  /** Tracks more commands, up to the limit. Commands that are tracked already keep their state. */
  add(commands: readonly Uint8Array[]): void {
    for (const command of commands) {
      if (this.#count >= this.#trackedMax) return;
      const session = entrySession(command, 0);
      const sequence = entrySequence(command, 0);
      const ofSession = this.#sessions.get(session) ?? new Map<number, TrackedCommand>();
      if (ofSession.has(sequence)) continue;
      this.#sessions.set(session, ofSession);
      ofSession.set(sequence, { session, sequence, state: "pending", isWritten: false });
      this.#count += 1;
    }
  }

  /** A record was pushed. Its run replaces all log entries from its first index on. */
  pushed(run: Run, record: RecordNumber): void {
    this.#truncate(run.first);
    let index = run.first;
    for (let offset = 0; offset < run.bytes.length; offset += entryLength(run.bytes, offset)) {
      const tracked = this.#find(entrySession(run.bytes, offset), entrySequence(run.bytes, offset));
      // A command proposed twice is in the log twice. The first entry counts.
      if (tracked !== undefined && !tracked.isWritten) {
        tracked.isWritten = true;
        this.#written.push({ tracked, index, record });
        this.#report(tracked, "proposed");
      }
      index = (index + 1) as LogIndex;
    }
  }

  /** Records up to `through` are on disk. */
  durable(through: number): void {
    if (this.#written.length === 0) return;
    const later = this.#written.findIndex(({ record }) => record > through);
    for (const { tracked } of this.#written.splice(0, later < 0 ? this.#written.length : later)) {
      tracked.isWritten = false;
      this.#report(tracked, "prepare");
    }
  }

  /** The run is committed. Tracking of its commands ends, since the answer follows. */
  committed(run: Run): void {
    for (let offset = 0; offset < run.bytes.length; offset += entryLength(run.bytes, offset)) {
      const session = entrySession(run.bytes, offset);
      if (!this.#sessions.has(session)) continue;
      const sequence = entrySequence(run.bytes, offset);
      const tracked = this.#find(session, sequence);
      if (tracked !== undefined) {
        this.#report(tracked, "commit");
        this.drop(session, sequence);
      }
      this.#dropSettled(session, sequence - entryUnsettled(run.bytes, offset));
    }
  }

  drop(session: number, sequence: number): void {
    const ofSession = this.#sessions.get(session);
    const tracked = ofSession?.get(sequence);
    if (ofSession === undefined || tracked === undefined) return;
    tracked.state = "decided";
    ofSession.delete(sequence);
    this.#count -= 1;
    if (ofSession.size === 0) this.#sessions.delete(session);
  }

  dropSession(session: number): void {
    for (const sequence of this.#sessions.get(session)?.keys() ?? []) this.drop(session, sequence);
  }

  /**
   * The session's owner has the answers up to `through`. Stop tracking the commands among them that never appeared here,
   * because another agent proposed them after ours was lost.
   */
  #dropSettled(session: number, through: number): void {
    for (const sequence of this.#sessions.get(session)?.keys() ?? []) {
      // The map is roughly in sequence order.
      if (sequence > through) return;
      this.drop(session, sequence);
    }
  }

  /** Entries from `first` on were replaced. They are reported again only if they return to the log. */
  #truncate(first: LogIndex): void {
    const kept = this.#written.findLastIndex(({ index }) => index < first) + 1;
    for (const { tracked } of this.#written.splice(kept)) tracked.isWritten = false;
  }

  #find(session: number, sequence: number): TrackedCommand | undefined {
    return this.#sessions.get(session)?.get(sequence);
  }

  #report(tracked: TrackedCommand, state: ProgressState): void {
    if (!canFollow(tracked.state, state)) return;
    tracked.state = state;
    this.#observer.progressed(tracked.session, tracked.sequence, state);
  }
}
