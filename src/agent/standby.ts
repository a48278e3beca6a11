/**
 * What a replica keeps while it stands by: a copy of the files, and the state of each group as of the last entry in that copy. So a takeover
 * restores no snapshot and replays no log (E9). We load and apply in turns, because a load may rewrite the files that we apply from.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { groupName } from "../core/ids.ts";
import type { Steps } from "../core/steps.ts";
import type { Head } from "../database/engine.ts";
import type { LocalCopy } from "../database/local-copy.ts";
import type { StoredFiles } from "../database/stored-files.ts";
import type { Writer } from "../database/writer.ts";
import { journalFolderOf, readIdentity } from "../files/data-folder.ts";
import { NodeDisk } from "../files/node-disk.ts";
import { recoverJournal } from "../journal/recovery.ts";
import { checksum } from "../platform/checksum.ts";
import { type MakeGroup, WarmGroup } from "./warm-group.ts";

export class Standby implements Disposable {
  readonly copy: LocalCopy;
  readonly #makers: ReadonlyMap<string, MakeGroup>;
  readonly #failed: (group: string, error: Error) => void;
  readonly #groups = new Map<string, WarmGroup>();
  /** Not tried again with this writer's files, because each try may take seconds. */
  readonly #givenUp = new Set<string>();
  /** The loader's counts when we last applied. */
  #seen = { restarts: 0, parts: 0 };
  /** The segment with the last block that we read. Earlier ones have nothing new. */
  #fromSegment = 0;
  #applying: Promise<void> | undefined;
  #mode: "following" | "takingOver" | "closed" = "following";

  /** `makers` may get more groups later. `failed`: that group will start from its files. */
  constructor(
    copy: LocalCopy,
    makers: ReadonlyMap<string, MakeGroup>,
    failed: (group: string, error: Error) => void,
  ) {
    this.copy = copy;
    this.#makers = makers;
    this.#failed = failed;
  }

  /** Loads and applies what is new. Takes the arguments of `FileLoader.follow`, and rejects like it. */
  async follow(head: Head, isLate: boolean): Promise<void> {
    if (this.#applying !== undefined) return;
    const isLoaded = await this.copy.loader.follow(head, isLate);
    if (isLoaded && this.#mode === "following") await this.#catchUp([...this.#makers.keys()]);
  }

  /** Completes the copy and the states for a writer that has just taken over. Rejects like `LocalCopy.load`. */
  async load(writer: Writer): Promise<StoredFiles> {
    this.#mode = "takingOver";
    await this.#applying;
    const files = await this.copy.load(writer);
    this.#forgetOtherWriter();
    await this.#catchUp([...this.#groups.keys()]);
    return files;
  }

  /** Hands over a group after `load`. Undefined if we have applied nothing of it. */
  take(name: string): WarmGroup | undefined {
    const group = this.#groups.get(name);
    this.#groups.delete(name);
    return group?.applied.index === 0 ? undefined : group;
  }

  [Symbol.dispose](): void {
    this.#mode = "closed";
    this.copy[Symbol.dispose]();
  }

  /** A new writer may have found fewer entries than we applied. */
  #forgetOtherWriter(): void {
    if (this.copy.loader.counts.restarts === this.#seen.restarts) return;
    this.#groups.clear();
    this.#givenUp.clear();
  }

  async #catchUp(all: readonly string[]): Promise<void> {
    this.#forgetOtherWriter();
    const { counts } = this.copy.loader;
    const hasNews = counts.parts > this.#seen.parts;
    this.#seen = { ...counts };
    const names = all.filter((name) => !this.#givenUp.has(name) && (hasNews || !this.#groups.has(name)));
    if (names.length === 0) return;
    this.#applying = this.#run(this.#steps(names))
      .catch((error: Error) => names.forEach((name) => this.#giveUp(name, error)))
      .finally(() => (this.#applying = undefined));
    await this.#applying;
  }

  async #run(steps: Steps<void>): Promise<void> {
    for (const _ of steps) {
      // oxlint-disable-next-line no-await-in-loop -- the process does other work between two steps
      await nextTurn();
      if (this.#mode === "closed") return;
    }
  }

  *#steps(names: readonly string[]): Steps<void> {
    const { path } = this.copy;
    const { journal: id, cluster } = readIdentity(path);
    const disk = new NodeDisk(journalFolderOf(path), "read");
    try {
      let journal = recoverJournal(disk, id, checksum, this.#fromSegment);
      const isEnough = names.every((name) =>
        this.#groups.get(name)?.continuesIn(journal.groups.get(groupName(name))),
      );
      if (!isEnough && this.#fromSegment > 0) journal = recoverJournal(disk, id, checksum);
      this.#fromSegment = journal.blocks.at(-1)?.segment.number ?? 0;
      for (const name of names) {
        try {
          const group = this.#groups.get(name) ?? new WarmGroup(this.#makers.get(name)!(), path, cluster);
          this.#groups.set(name, group);
          yield* group.follow(journal.groups.get(groupName(name)));
        } catch (error) {
          this.#giveUp(name, error as Error);
        }
      }
    } finally {
      disk.close();
    }
  }

  #giveUp(name: string, error: Error): void {
    this.#groups.delete(name);
    this.#givenUp.add(name);
    this.#failed(name, error);
  }
}
