import { assert } from "../core/assert.ts";
import type { Checksum } from "../core/checksum.ts";
import { isDiskFull, type Disk, type DiskFile } from "./disk.ts";

export interface DraftsOptions {
  readonly disk: Disk;
  readonly checksum: Checksum;
  /** Runs a task soon, after waiting ones. */
  readonly schedule: (task: () => void) => void;
}

/** The drafts of one store, and the disk operations that it waits for before it closes its files. */
export class Drafts {
  readonly disk: Disk;
  readonly checksum: Checksum;
  /** The disk is broken, so the agent must stop. */
  readonly fail: (error: unknown) => void;
  readonly #schedule: (task: () => void) => void;
  /** Drafts whose file is open. */
  readonly open: Set<Draft> = new Set();
  #pending = 0;
  #isOver = false;
  #onIdle: (() => void) | undefined;

  constructor({ disk, checksum, schedule }: DraftsOptions, fail: (error: unknown) => void) {
    this.disk = disk;
    this.checksum = checksum;
    this.fail = fail;
    this.#schedule = schedule;
  }

  /** Runs a task soon, unless the drafts have ended. */
  schedule(task: () => void): void {
    this.#schedule(() => {
      if (!this.#isOver) task();
    });
  }

  /** Starts an asynchronous operation. */
  await(start: (done: (error?: Error) => void) => void, then: (error?: Error) => void): void {
    start((error) => {
      this.#pending -= 1;
      // A disk may pass our callback to `node:fs`, which reports success as null.
      then(error ?? undefined);
      this.#tellIfIdle();
    });
    this.#pending += 1;
  }

  /** Ends all drafts, and keeps their files. */
  end(): void {
    this.#isOver = true;
    for (const draft of this.open) draft.end("keep");
  }

  /** Calls `done` once no operation is in progress. */
  whenIdle(done: () => void): void {
    assert(this.#onIdle === undefined, "a store is closed once");
    this.#onIdle = done;
    this.#tellIfIdle();
  }

  #tellIfIdle(): void {
    const done = this.#onIdle;
    if (done === undefined || this.#pending > 0) return;
    this.#onIdle = () => {};
    done();
  }
}

/**
 * An unfinished file. It has a temporary name until all of it is on disk. If the disk has no room, the file is deleted and
 * its owner is told. Any other error stops the agent.
 */
export class Draft {
  readonly #drafts: Drafts;
  readonly #file: DiskFile;
  readonly #onFull: (error: Error) => void;
  #name: string;
  // Only the draft changes these.
  /** Written since the last sync began. */
  unsyncedBytes = 0;
  /** An asynchronous operation is in progress. */
  waits = false;
  isOver = false;

  constructor(drafts: Drafts, name: string, file: DiskFile, onFull: (error: Error) => void) {
    this.#drafts = drafts;
    this.#name = name;
    this.#file = file;
    this.#onFull = onFull;
    drafts.open.add(this);
  }

  /** False: the disk had no room, and the draft has ended. */
  write(offset: number, bytes: Uint8Array): boolean {
    assert(!this.isOver, "nothing is written to a draft that has ended");
    return this.#attempt(() => {
      this.#file.write(offset, bytes);
      this.unsyncedBytes += bytes.length;
    });
  }

  /** Calls `then` once everything written so far is durable, unless the draft has ended. */
  sync(then: () => void): void {
    this.unsyncedBytes = 0;
    this.#await((done) => this.#file.sync(done), then);
  }

  /** Syncs the file, renames it durably, and hands it over to `then`, which closes it. */
  publish(name: string, then: (file: DiskFile) => void): void {
    this.sync(() => this.rename(name, then));
  }

  /** The same without a sync, for a file that is on disk already. */
  rename(name: string, then: (file: DiskFile) => void): void {
    const isNamed = this.#attempt(() => this.#drafts.disk.rename(this.#name, name));
    if (!isNamed) return;
    this.#name = name;
    this.#await(
      (done) => this.#drafts.disk.syncDirectory(done),
      () => {
        this.isOver = true;
        this.#drafts.open.delete(this);
        then(this.#file);
      },
    );
  }

  /** Ends the draft at any point: its file is deleted, or kept for a later attempt. */
  end(how: "keep" | "remove"): void {
    if (this.isOver) return;
    this.isOver = true;
    if (how === "remove") this.#remove();
    // A file must not be closed during its sync.
    if (!this.waits) this.#close();
  }

  #await(start: (done: (error?: Error) => void) => void, then: () => void): void {
    assert(!this.waits, "a draft has one asynchronous operation at a time");
    this.#attempt(() => {
      this.#drafts.await(start, (error) => {
        this.waits = false;
        if (this.isOver) this.#close();
        else if (error === undefined) then();
        else this.#handleError(error);
      });
      this.waits = true;
    });
  }

  #attempt(step: () => void): boolean {
    try {
      step();
      return true;
    } catch (error) {
      this.#handleError(error);
      return false;
    }
  }

  #handleError(error: unknown): void {
    const isFull = isDiskFull(error);
    this.end(isFull ? "remove" : "keep");
    if (isFull) this.#onFull(error as Error);
    else this.#drafts.fail(error);
  }

  #close(): void {
    this.#file.close();
    this.#drafts.open.delete(this);
  }

  #remove(): void {
    try {
      this.#drafts.disk.remove(this.#name);
    } catch (error) {
      // Some disks need free space to delete a file. It is deleted at the next start, or when its name is needed again.
      if (!isDiskFull(error)) this.#drafts.fail(error);
    }
  }
}
