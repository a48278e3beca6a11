/** Finds the changes in a worktree that no edit tool has made, and who made them, if that is certain. */
import { processExists } from "../platform/process-exists.ts";
import { Timer } from "../platform/timer.ts";
import { inBatches } from "../platform/turns.ts";
import { editMs } from "./edits.ts";
import { committedAfter } from "./git.ts";
import type { FileStamp, Worktree } from "./worktree.ts";

/** File systems take their times from a clock that lags by up to one tick of the kernel. */
const clockLagMs = 10;
const notesMax = 10;
/** A sleep of the machine adds at most this to a call's age. */
const sleepMsMax = 30_000;
/** Finding a file's area takes several synchronous calls to the disk. */
const filesAtOnce = 50;

interface ToolCall {
  readonly session: string;
  /** When it began; 0 if we missed its start. */
  readonly sinceMs: number;
  /** When it ended; Infinity while it runs. */
  untilMs: number;
  /** The areas of an edit tool. Undefined for a shell, which may change anything. */
  readonly areas: readonly string[] | undefined;
  /** Drops it, because its host may never report its end. */
  readonly timer: Timer;
}

export interface AreaEdit {
  readonly area: string;
  /** Undefined unless exactly one session ran a shell at that time. */
  readonly by: string | undefined;
  /** The file is back at its last commit, or was new and is gone. */
  readonly isUndone: boolean;
}

export class ChangeWatch {
  readonly tree: Worktree;
  /** The tool calls that are running, or have ended since git last answered, by their ids. */
  readonly #calls = new Map<string, ToolCall>();
  /** For each session in this worktree: the notes that it gets after its next tool call. */
  readonly #notes = new Map<string, readonly string[]>();
  /** The processes of the sessions' hosts, as far as we see them from here. */
  readonly #hosts = new Map<string, number>();
  #seen: ReadonlyMap<string, FileStamp> | undefined;
  #seenAtMs = 0;
  #hasGitFailed = false;
  #looksBegun = 0;
  #looking: Promise<unknown> = Promise.resolve();

  constructor(tree: Worktree) {
    this.tree = tree;
  }

  /** `pid`: that of its host. If that runs in a container or on another machine, we can't tell when it ends. */
  join(session: string, pid?: number): void {
    if (pid !== undefined && processExists(pid)) this.#hosts.set(session, pid);
    else this.#hosts.delete(session);
    this.#notes.getOrInsert(session, []);
  }

  /** Drops its notes, because the next session may get the same name. */
  leave(session: string): void {
    this.#dropCalls((call) => call.session === session);
    this.#notes.delete(session);
    this.#hosts.delete(session);
  }

  begin(id: string, session: string, areas: ToolCall["areas"], sinceMs: number = Date.now()): void {
    if (this.#calls.has(id)) return;
    const timer = new Timer(editMs, () => this.#drop(id), sleepMsMax);
    this.#calls.set(id, { session, sinceMs, untilMs: Infinity, areas, timer });
  }

  /** Hosts don't report the end of a call that was denied or interrupted. */
  endCallsOf(session: string): void {
    this.#dropCalls((call) => call.session === session && call.untilMs === Infinity);
  }

  /** Passes on what has changed since the last look. `ended`: the id of a call that is over. */
  look(ended: string, handle: (changes: readonly AreaEdit[]) => Promise<void>): Promise<void> {
    const [begun, endedMs] = [this.#looksBegun, Date.now()];
    const end = (): void => {
      const call = this.#calls.get(ended);
      // The next look finds its changes, and must not blame another session's shell for them.
      if (call !== undefined && this.#hasGitFailed) call.untilMs = endedMs;
      else this.#drop(ended);
    };
    const look = this.#looking.then(async () => {
      // A later run of git has covered this call already. So hooks that queue up share one run.
      if (this.#looksBegun > begun) return end();
      this.#looksBegun += 1;
      // A killed host never reports the end of its shell, which would get the blame for all later changes.
      for (const [session, pid] of this.#hosts) if (!processExists(pid)) this.leave(session);
      const [before, beforeMs, nowMs] = [this.#seen, this.#seenAtMs, Date.now()];
      const now = await this.tree.changes(before);
      this.#hasGitFailed = now === undefined;
      if (now === undefined) return end();
      this.#seen = now;
      this.#seenAtMs = nowMs;
      const touched = [...now].filter(([path, stamp]) => {
        const old = before?.get(path);
        return (
          old?.size !== stamp.size || (old.digest ?? old.changedMs) !== (stamp.digest ?? stamp.changedMs)
        );
      });
      // A checkout or rebase after a commit rewrites files, but undoes nothing.
      const isAnyClean = touched.some(([, { isClean }]) => isClean);
      const committed = new Set(isAnyClean ? await committedAfter(this.tree.root, beforeMs) : []);
      const changes = await inBatches(
        touched.filter(([path, { isClean }]) => !isClean || !committed.has(path)),
        filesAtOnce,
        (some) => some.flatMap(([path, stamp]) => this.#changeOf(path, stamp, before === undefined) ?? []),
      );
      end();
      this.#dropCalls(({ untilMs }) => untilMs < Infinity);
      return handle(changes);
    });
    this.#looking = look.catch(() => {});
    return look;
  }

  /** Queues a note for `session`, or for all sessions in this worktree. */
  tell(note: string, session?: string): void {
    for (const [name, notes] of this.#notes)
      if (session === undefined || name === session) this.#notes.set(name, [...notes, note].slice(-notesMax));
  }

  takeNotes(session: string): readonly string[] {
    const notes = this.#notes.get(session) ?? [];
    this.#notes.set(session, []);
    return notes;
  }

  #dropCalls(isMeant: (call: ToolCall) => boolean): void {
    for (const [id, call] of this.#calls) if (isMeant(call)) this.#drop(id);
  }

  #drop(id: string): void {
    this.#calls.get(id)?.timer.clear();
    this.#calls.delete(id);
  }

  #changeOf(
    path: string,
    { changedMs, isLink, isClean }: FileStamp,
    isFirstLook: boolean,
  ): AreaEdit | undefined {
    const area = isLink ? this.tree.areaOfLink(path) : this.tree.areaOf(path);
    const calls = [...this.#calls.values()].filter(({ untilMs }) => changedMs <= untilMs);
    if (area === undefined || calls.some(({ areas }) => areas?.includes(area))) return undefined;
    const latestMs = changedMs < 0 ? this.tree.deletedByMs(path) : changedMs;
    const ranThen = ({ sinceMs }: ToolCall): boolean =>
      isFirstLook && (changedMs < 0 || sinceMs === 0) ? false : latestMs >= sinceMs - clockLagMs;
    // A file may have been deleted after a shell's end, too.
    const whose = ({ session, untilMs }: ToolCall) => (latestMs <= untilMs ? session : undefined);
    const shells = new Set(calls.filter((call) => call.areas === undefined && ranThen(call)).map(whose));
    if (shells.size === 0 && (isFirstLook || isClean)) return undefined;
    return { area, by: shells.size === 1 ? [...shells][0] : undefined, isUndone: isClean };
  }
}
