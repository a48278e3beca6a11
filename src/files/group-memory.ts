/**
 * Stores what an agent knows of its groups but their journals lack: the last entry known to be committed, which the log
 * must still have after a restart; the kinds of their states; unfinished repairs; states that differ from the leader's;
 * and why a group or the whole agent has stopped, which only an operator can resolve.
 */
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Contradiction } from "../core/boundary.ts";
import { notDone } from "../core/errors.ts";
import type { GroupName, LogIndex } from "../core/ids.ts";
import type { Checkpoint, LogEnd } from "../log/messages.ts";
import type { Remembered } from "../log/options.ts";
import { count } from "../platform/numbers.ts";
import { corrupt, readJsonFile, readOrEmpty, writeJsonFile } from "./cluster-file.ts";
import { writeFileDurably } from "./durable-file.ts";
import { KindsFile } from "./kinds-file.ts";
import { RepairsFile } from "./repairs-file.ts";

const decidedFile = "decided.json";
const stoppedFile = "stopped.json";
const divergedFile = "diverged.json";
const lossFile = "lost-entries.txt";

interface WrittenCheckpoint {
  readonly index: LogIndex;
  /** In hexadecimal digits. */
  readonly digest: string;
}

export class GroupMemory {
  readonly kinds: KindsFile;
  readonly repairs: RepairsFile;
  readonly #decidedPath: string;
  readonly #stoppedPath: string;
  readonly #divergedPath: string;
  readonly #lossPath: string;
  readonly #decided: Map<string, LogEnd>;
  readonly #stopped: Map<string, Contradiction>;
  readonly #diverged: Map<string, WrittenCheckpoint>;

  /** Throws `DATA_CORRUPT` if the list of stopped groups can't be read, and after `noteLoss`. */
  constructor(dataFolder: string) {
    refuseAfterLoss(dataFolder);
    this.#lossPath = join(dataFolder, lossFile);
    this.#decidedPath = join(dataFolder, decidedFile);
    this.#stoppedPath = join(dataFolder, stoppedFile);
    this.#divergedPath = join(dataFolder, divergedFile);
    this.#decided = readDecided(dataFolder);
    this.#diverged = readDiverged(dataFolder);
    this.kinds = new KindsFile(dataFolder);
    this.repairs = new RepairsFile(dataFolder);
    const stopped = existsSync(this.#stoppedPath) ? readJsonFile(this.#stoppedPath, "list of groups") : {};
    this.#stopped = new Map(Object.entries(stopped as Record<string, Contradiction>));
    for (const why of this.#stopped.values())
      if (!hasIndex((why as Contradiction | null)?.decided)) throw corrupt(this.#stoppedPath, undefined);
  }

  of(group: GroupName): Remembered {
    const own = this.#diverged.get(group);
    return {
      decided: this.#decided.get(group),
      contradiction: this.#stopped.get(group),
      diverged: own && { index: own.index, digest: Uint8Array.fromHex(own.digest) },
    };
  }

  /** The last stored committed index. */
  decidedIn(group: GroupName): number {
    return this.#decided.get(group)?.index ?? 0;
  }

  /**
   * Undefined: the group starts again with an empty log. Not synced: if a power failure loses it, a leader or a journal without the
   * committed entries may go undetected.
   */
  noteDecided(ends: ReadonlyMap<GroupName, LogEnd | undefined>): void {
    if (ends.size === 0) return;
    for (const [group, end] of ends) {
      if (end === undefined) this.#decided.delete(group);
      else this.#decided.set(group, end);
    }
    writeFileSync(`${this.#decidedPath}.new`, `${JSON.stringify(Object.fromEntries(this.#decided))}\n`);
    renameSync(`${this.#decidedPath}.new`, this.#decidedPath);
  }

  /**
   * Prevents later starts. Only one leader knew that acknowledged entries are missing: the next one would let this agent vote. All
   * groups share the journal, so all are affected. We don't repair it, because that would erase what may be the last copy.
   */
  noteLoss(why: string): void {
    writeFileDurably(this.#lossPath, `${why}\n`, 0o644);
  }

  stop(group: GroupName, contradiction: Contradiction): void {
    this.#stopped.set(group, contradiction);
    writeJsonFile(this.#stoppedPath, Object.fromEntries(this.#stopped));
  }

  /** Undefined: its state no longer differs. */
  noteDiverged(group: GroupName, own: Checkpoint | undefined): void {
    if (own === undefined) this.#diverged.delete(group);
    else this.#diverged.set(group, { index: own.index, digest: own.digest.toHex() });
    writeJsonFile(this.#divergedPath, Object.fromEntries(this.#diverged));
  }
}

function readDecided(dataFolder: string): Map<string, LogEnd> {
  return readOrEmpty<LogEnd>(join(dataFolder, decidedFile), hasIndex);
}

function readDiverged(dataFolder: string): Map<string, WrittenCheckpoint> {
  const isSound = (own: WrittenCheckpoint): boolean =>
    hasIndex(own) && typeof own.digest === "string" && /^(?:[0-9a-f]{2})*$/.test(own.digest);
  return readOrEmpty(join(dataFolder, divergedFile), isSound);
}

function hasIndex(place: { readonly index: LogIndex } | undefined): boolean {
  return Number.isSafeInteger(place?.index);
}

/** Throws `DATA_CORRUPT` after {@link GroupMemory.noteLoss}. */
export function refuseAfterLoss(dataFolder: string): void {
  const path = join(dataFolder, lossFile);
  if (!existsSync(path)) return;
  throw notDone(
    "DATA_CORRUPT",
    `${dataFolder} lacks entries that its agent has acknowledged, so it must not vote again.`,
    `Put the folder back as it last was (no older copy), which has no ${lossFile}. Otherwise treat the agent as one whose disk is lost: docs/operations.md.`,
  );
}

/** A sentence for each group whose log has lost its end. `lastOf`: the last entry of a group in the journal. */
export function lostEnds(
  dataFolder: string,
  lastOf: (group: string) => number | undefined,
): readonly string[] {
  return [...readDecided(dataFolder)].flatMap(([group, { index }]) => {
    const last = lastOf(group) ?? 0;
    return last < index
      ? [`The journal has ${group} up to entry ${count(last)}, but it had entries up to ${count(index)}.`]
      : [];
  });
}

/** The groups whose state differed from their leader's when the agent last ran. */
export function divergedGroups(dataFolder: string): readonly string[] {
  return [...readDiverged(dataFolder).keys()];
}

/** Called when an operator has chosen this agent's history as the valid one. */
export function clearStoppedGroups(dataFolder: string): void {
  for (const name of [decidedFile, stoppedFile, divergedFile, lossFile])
    rmSync(join(dataFolder, name), { force: true });
}
