/**
 * What a replica keeps while it stands by: a copy of the files, and the state that each group would have after a start from them. So a
 * takeover restores no snapshot and replays no log (E9). We load and apply in turns, because a load may rewrite the files that we apply from.
 */
import { existsSync, readdirSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type GroupName, groupName, type LogIndex } from "../core/ids.ts";
import type { Steps } from "../core/steps.ts";
import type { Head } from "../database/engine.ts";
import { headToLoad, isOneWriter } from "../database/file-loader.ts";
import type { LocalCopy } from "../database/local-copy.ts";
import type { StoredFiles } from "../database/stored-files.ts";
import type { Writer } from "../database/writer.ts";
import { journalFolderOf, readIdentity, snapshotFolderOf } from "../files/data-folder.ts";
import { NodeDisk } from "../files/node-disk.ts";
import { recoverJournal } from "../journal/recovery.ts";
import { type SnapshotFileName, snapshotOfFile } from "../journal/snapshot-format.ts";
import { openSnapshot } from "../journal/snapshot-reader.ts";
import { checksum } from "../platform/checksum.ts";
import { type MakeGroup, WarmGroup } from "./warm-group.ts";

/** We apply for this long at a time: the process also passes connections on, and may have to renew a lease. */
const sliceMs = 5;
/** The pause before we rebuild a group's state after a failure. Long, because each attempt may take seconds. */
const retryMs = 60_000;

export interface StandbyOptions {
  /** May get more groups later. */
  readonly groups: ReadonlyMap<string, MakeGroup>;
  /** Ends the applying. The states are of no use after that. */
  readonly closing: AbortSignal;
  /** We have no state of that group, and try again later. */
  readonly failed: (group: string, error: Error) => void;
}

export class Standby implements Disposable {
  readonly copy: LocalCopy;
  readonly #options: StandbyOptions;
  /** Replaced, not cleared, when we drop all states. That ends the applying, too. */
  #groups = new Map<string, WarmGroup>();
  readonly #failedAtMs = new Map<string, number>();
  /** A head of the writer whose entries the states have. */
  #head: Head | undefined;
  /** The loader's count when we last applied. */
  #changes = 0;
  /** The segment with the last block that we read. Each segment begins with a directory of all groups, so it shows what we lack before it. */
  #fromSegment = 0;
  #applying: Promise<void> | undefined;
  #isFollowing = true;

  constructor(copy: LocalCopy, options: StandbyOptions) {
    this.copy = copy;
    this.#options = options;
  }

  /** Loads and applies what is new. Takes the arguments of `FileLoader.follow`, and rejects like it. */
  async follow(head: Head, isLate: boolean): Promise<void> {
    this.#noteWriter(head);
    if (this.#applying !== undefined) return;
    const isLoaded = await this.copy.loader.follow(head, isLate);
    if (isLoaded && this.#isFollowing && isOneWriter(this.#head, head))
      await this.#catchUp([...this.#options.groups.keys()]);
  }

  /** Loads the files that a takeover from this head needs, and applies nothing. Rejects like `follow`. */
  async preload(head: Head): Promise<void> {
    this.#noteWriter(head);
    if (this.#applying === undefined) await this.copy.loader.preload(head);
  }

  /** Completes the copy and the states for a writer that has just taken over. Rejects like `LocalCopy.load`. */
  async load(writer: Writer): Promise<StoredFiles> {
    this.#isFollowing = false;
    this.#noteWriter(headToLoad(writer));
    await this.#applying;
    const files = await this.copy.load(writer);
    await this.#catchUp([...this.#groups.keys()]);
    return files;
  }

  /** Hands over a group after `load`. Undefined: it has to start from its files. */
  take(name: string): WarmGroup | undefined {
    const group = this.#groups.get(name);
    this.#groups.delete(name);
    return group?.isUsable === true ? group : undefined;
  }

  [Symbol.dispose](): void {
    this.#isFollowing = false;
    this.#groups = new Map();
    this.copy[Symbol.dispose]();
  }

  /** A new writer may have found fewer entries than we applied. */
  #noteWriter(head: Head): void {
    if (isOneWriter(this.#head, head)) return;
    this.#head = head;
    this.#groups = new Map();
    this.#failedAtMs.clear();
  }

  async #catchUp(names: readonly string[]): Promise<void> {
    const hasChanged = this.copy.loader.changes > this.#changes;
    this.#changes = this.copy.loader.changes;
    const due = names.filter((name) =>
      this.#groups.has(name)
        ? hasChanged
        : performance.now() - (this.#failedAtMs.get(name) ?? -Infinity) >= retryMs,
    );
    if (due.length === 0) return;
    this.#applying = this.#inSlices(this.#applyingSteps(due))
      .catch((error: Error) => due.forEach((name) => this.#fail(name, error)))
      .finally(() => (this.#applying = undefined));
    await this.#applying;
  }

  async #inSlices(steps: Steps<void>): Promise<void> {
    const groups = this.#groups;
    let pauseAtMs = 0;
    for (const _ of steps) {
      if (performance.now() < pauseAtMs) continue;
      // oxlint-disable-next-line no-await-in-loop -- the process does other work between two slices
      await nextTurn();
      if (groups !== this.#groups || this.#options.closing.aborted) return;
      pauseAtMs = performance.now() + sliceMs;
    }
  }

  *#applyingSteps(names: readonly string[]): Steps<void> {
    const { path } = this.copy;
    const { journal: id, cluster } = readIdentity(path);
    const snapshots = snapshotsIn(path);
    using disk = new NodeDisk(journalFolderOf(path), "read");
    const end = recoverJournal(disk, id, checksum, this.#fromSegment);
    let whole = this.#fromSegment === 0 ? end : undefined;
    this.#fromSegment = end.blocks.at(-1)?.segment.number ?? 0;
    for (const name of names.map(groupName)) {
      yield;
      const own = snapshots.filter(({ group }) => group === name);
      const applying = (group: WarmGroup): Steps<void> => {
        const journal = group.continuesIn(end.groups.get(name))
          ? end
          : (whole ??= recoverJournal(disk, id, checksum));
        return group.applying(
          journal.groups.get(name),
          own.map(({ index }) => index),
        );
      };
      try {
        const known = this.#groups.get(name);
        if (known !== undefined) yield* applying(known);
        const group = yield* this.#startingFrom(
          own.findLast(({ kind }) => kind === "whole")?.index,
          name,
          cluster,
        );
        if (group !== known) yield* applying(group);
      } catch (error) {
        this.#fail(name, error as Error);
      }
    }
  }

  /** Only a snapshot shows whether our machines are those of the active replica. So we reload from a new one, unless our state has matched it. */
  *#startingFrom(snapshot: LogIndex | undefined, name: GroupName, cluster: Uint8Array): Steps<WarmGroup> {
    const known = this.#groups.get(name);
    if (snapshot === undefined || snapshot <= (known?.base ?? 0)) return known ?? this.#begin(name, cluster);
    using disk = new NodeDisk(snapshotFolderOf(this.copy.path), "read");
    const found = openSnapshot(disk, { group: name, index: snapshot, kind: "whole" }, checksum);
    // It has no header if it was deleted while we loaded it. A newer one follows.
    if (found.kind !== "found") return known ?? this.#begin(name, cluster);
    if (known?.adopt(found.reader.snapshot) === true) return known;
    const group = this.#begin(name, cluster);
    yield* group.restoring(found.reader);
    return group;
  }

  #begin(name: GroupName, cluster: Uint8Array): WarmGroup {
    const group = new WarmGroup(this.#options.groups.get(name)!(), cluster);
    this.#groups.set(name, group);
    return group;
  }

  #fail(name: string, error: Error): void {
    this.#groups.delete(name);
    this.#failedAtMs.set(name, performance.now());
    this.#options.failed(name, error);
  }
}

/** The snapshots of a data folder, oldest first, with those that are being written. */
function snapshotsIn(path: string): readonly SnapshotFileName[] {
  const folder = snapshotFolderOf(path);
  const files = (existsSync(folder) ? readdirSync(folder) : []).flatMap((name) => snapshotOfFile(name) ?? []);
  return files.toSorted((a, b) => a.index - b.index);
}
