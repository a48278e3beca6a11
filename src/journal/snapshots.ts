/** The snapshots of an agent's groups: one file each, in a separate folder. SPEC.md has format and rules. */
import { assert } from "../core/assert.ts";
import type { Checksum } from "../core/checksum.ts";
import type { GroupName, LogIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { Arrival } from "./arrival.ts";
import { isDiskFull, type Disk } from "./disk.ts";
import { Drafts } from "./draft.ts";
import {
  snapshotOfFile,
  type FiledSnapshot,
  type SnapshotFileName,
  type SnapshotName,
} from "./snapshot-format.ts";
import { openSnapshot, type OpenedSnapshot, type SnapshotReader } from "./snapshot-reader.ts";
import { SnapshotWriter, type TakeResult } from "./snapshot-writer.ts";

export interface SnapshotStoreOptions {
  /** A folder without other files. */
  readonly disk: Disk;
  readonly checksum: Checksum;
  /** Runs a task soon, after waiting ones. Pieces are written and read one by one. */
  readonly schedule: (task: () => void) => void;
  /** Piece length of snapshots taken here. Default `limits.snapshotPieceBytesMax`. */
  readonly pieceBytes?: number;
  /** The disk is broken, or an assertion failed. Called once; after it nothing continues, and the agent must stop. */
  readonly onFailure: (error: Error) => void;
}

/** The result of opening a snapshot. `damaged`: the header or the length is wrong. Pieces are checked when they are read. */
export type SnapshotFound = OpenedSnapshot | { readonly kind: "damaged" };

export class SnapshotStore {
  readonly #o: SnapshotStoreOptions;
  readonly #drafts: Drafts;
  readonly #readers = new Set<SnapshotReader>();
  #state: "open" | "closing" | "failed" = "open";

  /** Deletes snapshots that were being taken before the restart. Partly received ones stay. Throws `DiskError`. */
  constructor(options: SnapshotStoreOptions) {
    this.#o = options;
    this.#drafts = new Drafts(options, (error) => this.#fail(error));
    for (const name of options.disk.list()) {
      if (snapshotOfFile(name)?.kind === "temporary") options.disk.remove(name);
    }
  }

  /**
   * Writes a snapshot in the background, from a frozen view of the state. Never calls `done` synchronously or after `close`.
   * Deletes an existing snapshot of that index first, so the group must not need that one.
   */
  take(
    name: SnapshotName,
    parts: Iterable<Uint8Array>,
    done: (result: TakeResult) => void,
  ): SnapshotWriter | undefined {
    return this.#attempt(
      () => {
        this.#removeFile(name.group, name.index, "whole");
        this.#removeFile(name.group, name.index, "temporary");
        const pieceBytes = this.#o.pieceBytes ?? limits.snapshotPieceBytesMax;
        const empty = { ...name, pieceBytes, byteLength: 0, contents: 0 };
        return new SnapshotWriter(this.#drafts, empty, parts, done);
      },
      (error) => this.#drafts.schedule(() => done({ kind: "failed", error })),
    );
  }

  /**
   * Starts to receive a snapshot from a peer, or continues with its existing pieces. Deletes those of another snapshot.
   * Undefined: the disk has no room. `changed`: see {@link Arrival}.
   */
  receive(snapshot: FiledSnapshot, changed: () => void): Arrival | undefined {
    return this.#attempt(
      () => {
        this.#removeFile(snapshot.group, snapshot.index, "whole");
        this.#removeAll((file) => {
          return file.group === snapshot.group && file.kind === "arriving" && file.index !== snapshot.index;
        });
        return new Arrival(this.#drafts, snapshot, changed);
      },
      () => {},
    );
  }

  /** Throws `DiskError` if the disk fails. */
  read(group: GroupName, index: LogIndex): SnapshotFound {
    const { disk, checksum } = this.#o;
    const found = openSnapshot(disk, { group, index, kind: "whole" }, checksum, (closed) =>
      this.#readers.delete(closed),
    );
    if (found.kind !== "found") return found;
    const { reader } = found;
    if (reader.surplusBytes !== 0) {
      reader.close();
      return { kind: "damaged" };
    }
    this.#readers.add(reader);
    return found;
  }

  /**
   * Deletes the group's complete snapshots except these. Also deletes a partly received snapshot that is older than all of these;
   * a newer one may still be resumed.
   */
  keepOnly(group: GroupName, indices: ReadonlySet<LogIndex>): void {
    const isUnneeded = ({ kind, index }: SnapshotFileName): boolean =>
      kind === "whole" ? !indices.has(index) : kind === "arriving" && index < Math.min(...indices);
    this.#attempt(
      () => this.#removeAll((file) => file.group === group && isUnneeded(file)),
      // A copy-on-write file system needs space even to delete. The next call tries again.
      () => {},
    );
  }

  /** Stops all work, waits for pending disk operations, closes all files, then calls `done`. */
  close(done: () => void): void {
    if (this.#state === "open") this.#stop("closing");
    this.#drafts.whenIdle(() => this.#o.schedule(done));
  }

  #stop(state: "closing" | "failed"): void {
    this.#state = state;
    this.#drafts.end();
    for (const reader of this.#readers) reader.close();
  }

  #removeFile(group: GroupName, index: LogIndex, kind: SnapshotFileName["kind"]): void {
    this.#removeAll((file) => file.group === group && file.index === index && file.kind === kind);
  }

  #removeAll(isMeant: (file: SnapshotFileName) => boolean): void {
    const { disk } = this.#o;
    for (const name of disk.list()) {
      const file = snapshotOfFile(name);
      if (file !== undefined && isMeant(file)) disk.remove(name);
    }
  }

  #attempt<T>(step: () => T, full: (error: Error) => void): T | undefined {
    assert(this.#state !== "closing", "a store that is closed takes nothing more");
    if (this.#state === "failed") return undefined;
    try {
      return step();
    } catch (error) {
      if (isDiskFull(error)) full(error as Error);
      else this.#fail(error);
      return undefined;
    }
  }

  #fail(error: unknown): void {
    if (this.#state !== "open") return;
    this.#stop("failed");
    this.#o.onFailure(
      error instanceof Error ? error : new Error("the disk threw something", { cause: error }),
    );
  }
}
