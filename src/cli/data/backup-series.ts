/** `quorate backup FOLDER --every 1d --keep 7`: takes backups on a schedule, and keeps the newest. */
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

import type { BackupReport } from "../../files/backup/backup-file.ts";
import { finalNameOf, isAbandoned, makeFolderDurably } from "../../files/durable-file.ts";
import type { CommandContext } from "../context.ts";
import { failureFrom, showFailure, usageFailure } from "../failure.ts";
import { age } from "../../platform/numbers.ts";

export interface SeriesOptions {
  readonly everyMs: number | undefined;
  /** Undefined: all. */
  readonly keep: number | undefined;
}

/** A group to back up. */
export interface Source {
  /** Prefix of the file names. It differs by group and cluster, so several can share a folder. */
  readonly name: string;
  readonly backUpTo: (file: string) => Promise<BackupReport>;
}

const retryMs = 10_000;
/** How often to check the wall clock, so that a backup follows soon after the machine wakes up. */
const checkIntervalMs = 60_000;
/** Errors that are retried even at the start. Any other is the user's mistake, and the user is still there to see it. */
const transientCodes: ReadonlySet<string> = new Set(["CANNOT_CONNECT", "NO_QUORUM", "TIMEOUT", "OVERLOADED"]);

/** Takes backups until Ctrl-C, or a single one without `everyMs`. `find` is called anew each time, because agents come and go. */
export async function backUpInto(
  folder: string,
  { everyMs, keep }: SeriesOptions,
  context: CommandContext,
  find: () => Promise<Source>,
  tell: (file: string, report: BackupReport) => void,
): Promise<void> {
  if (existsSync(folder) && !statSync(folder).isDirectory())
    throw usageFailure(`${folder} is a file.`, "With --every or --keep, name a folder for the backups.");
  makeFolderDurably(folder, 0o700);
  const { interrupts, printers } = context;
  let complaint = "";
  let hasBegun = false;
  let dueMs = 0;
  do {
    try {
      // oxlint-disable-next-line no-await-in-loop -- one backup after the other
      const { name, backUpTo } = await find();
      const files = new Series(folder, name);
      // After a restart, the schedule continues from the newest file.
      dueMs = everyMs === undefined ? 0 : files.newestMs() + everyMs;
      if (dueMs <= Date.now()) {
        const file = files.next();
        // oxlint-disable-next-line no-await-in-loop -- one backup after the other
        tell(join(folder, file), await backUpTo(join(folder, file)));
        files.prune(file, keep);
        if (everyMs === undefined) return;
        dueMs = files.newestMs() + everyMs;
      } else if (!hasBegun && !context.json) {
        printers.out.line(`The newest backup is ${age(Date.now() - files.newestMs())} old.`);
      }
      hasBegun = true;
      complaint = "";
    } catch (error) {
      const failure = failureFrom(error);
      // Once the series has begun, we retry after any error: a database also says `DENIED` while its passwords change.
      if (everyMs === undefined || (!hasBegun && !transientCodes.has(failure.code))) throw error;
      if (!interrupts.aborted && failure.message !== complaint)
        showFailure({ ...failure, hint: `${failure.hint} It is tried again.` }, printers.err, context.json);
      complaint = failure.message;
      dueMs = Date.now() + Math.min(retryMs, everyMs);
    }
    // oxlint-disable-next-line no-await-in-loop -- until the next one
    await untilClock(dueMs, interrupts);
  } while (!interrupts.aborted);
}

/** The files of one group in a folder, named after the time at which each was begun. No other file is touched. */
class Series {
  readonly #folder: string;
  readonly #name: string;

  constructor(folder: string, name: string) {
    this.#folder = folder;
    this.#name = name;
  }

  next(): string {
    return `${this.#name}-${new Date().toISOString().replaceAll(":", "-")}.snapshot`;
  }

  /** 0 if there is none. */
  newestMs(): number {
    const [newest] = this.#backups();
    return newest === undefined ? 0 : this.#timeOf(newest);
  }

  /**
   * Keeps `taken` and the newest others, `keep` in all. Also removes partial files that a killed process has left. We never remove a
   * newer backup, because two commands at once would remove each other's and leave none.
   */
  prune(taken: string, keep: number = Infinity): void {
    const old = this.#backups()
      .filter((file) => file !== taken)
      .slice(keep - 1)
      .filter((file) => file < taken);
    const drafts = readdirSync(this.#folder).filter(
      (file) => this.#isBackup(finalNameOf(file) ?? "") && isAbandoned(join(this.#folder, file)),
    );
    for (const file of [...old, ...drafts]) rmSync(join(this.#folder, file), { force: true });
  }

  /** The newest first. */
  #backups(): string[] {
    return readdirSync(this.#folder)
      .filter((file) => this.#isBackup(file))
      .toSorted()
      .toReversed();
  }

  /** False for files dated in the future: after the clock was set back, they would hold up or push out new ones. */
  #isBackup(file: string): boolean {
    const rest = /^-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z\.snapshot$/;
    return (
      file.startsWith(this.#name) &&
      rest.test(file.slice(this.#name.length)) &&
      this.#timeOf(file) <= Date.now()
    );
  }

  /** The time in `NAME-2026-12-23T05-29-02.123Z.snapshot`. */
  #timeOf(file: string): number {
    const text = file.slice(this.#name.length + 1);
    return Date.parse(text.replace(/T(\d\d)-(\d\d)-(.*)\.snapshot$/, "T$1:$2:$3"));
  }
}

/** Waits by the wall clock, which keeps running while the machine sleeps. Ends early if the clock is set back to before the wait. */
async function untilClock(atMs: number, signal: AbortSignal): Promise<void> {
  const sinceMs = Date.now();
  while (!signal.aborted && Date.now() >= sinceMs && Date.now() < atMs) {
    // oxlint-disable-next-line no-await-in-loop -- one look after the other
    await setTimeout(Math.min(atMs - Date.now(), checkIntervalMs), undefined, { signal }).catch(() => {});
  }
}
