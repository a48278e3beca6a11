import { AssertionError } from "../core/assert.ts";
import { partOf, writeUint32 } from "../core/bytes.ts";
import { limits } from "../core/limits.ts";
import { Draft, type Drafts } from "./draft.ts";
import {
  encodeHeader,
  isAcceptable,
  pieceCount,
  PieceFormat,
  pieceHeadBytes,
  snapshotFileName,
  type FiledSnapshot,
} from "./snapshot-format.ts";

export type TakeResult =
  /** It is on disk under its final name. */
  | { readonly kind: "stored"; readonly snapshot: FiledSnapshot }
  /** The disk had no room, or the state could not be written. No file remains. */
  | { readonly kind: "failed"; readonly error: Error };

/** Writes a frozen state: one piece per step, and at most `limits.pieceBytesMax` ahead of the disk. */
export class SnapshotWriter {
  readonly #drafts: Drafts;
  readonly #draft: Draft;
  readonly #format: PieceFormat;
  readonly #source: Iterator<Uint8Array, void>;
  readonly #done: (result: TakeResult) => void;
  /** What was written so far. */
  #snapshot: FiledSnapshot;

  /** `snapshot`: without content. Throws `DiskError` if the file can't be created. */
  constructor(
    drafts: Drafts,
    snapshot: FiledSnapshot,
    parts: Iterable<Uint8Array>,
    done: (result: TakeResult) => void,
  ) {
    this.#drafts = drafts;
    this.#snapshot = snapshot;
    this.#format = new PieceFormat(snapshot, drafts.checksum);
    this.#source = inPieces(parts, snapshot.pieceBytes);
    this.#done = done;
    const temporary = snapshotFileName(snapshot.group, snapshot.index, "temporary");
    const file = drafts.disk.open(temporary, "create");
    this.#draft = new Draft(drafts, temporary, file, (error) => this.#failed(error));
    drafts.schedule(() => this.#step());
  }

  /** Written so far. */
  get byteLength(): number {
    return this.#snapshot.byteLength;
  }

  /** Aborts without calling `done`. */
  end(): void {
    this.#draft.end("remove");
    this.#closeSource();
  }

  #step(): void {
    if (this.#draft.isOver) return;
    let next: IteratorResult<Uint8Array, void>;
    try {
      next = this.#source.next();
    } catch (thrown) {
      this.#stateThrew(thrown);
      return;
    }
    if (next.done === true) this.#finish();
    else if (!this.#write(next.value)) return;
    else if (this.#draft.unsyncedBytes < limits.pieceBytesMax) this.#drafts.schedule(() => this.#step());
    else this.#draft.sync(() => this.#drafts.schedule(() => this.#step()));
  }

  /** A user's state machine may fail to write its state. The group continues without the snapshot. */
  #stateThrew(thrown: unknown): void {
    if (thrown instanceof AssertionError) {
      this.#drafts.fail(thrown);
      return;
    }
    this.end();
    this.#failed(
      thrown instanceof Error ? thrown : new Error("the state threw something", { cause: thrown }),
    );
  }

  /** `piece` begins with space for its checksum. */
  #write(piece: Uint8Array): boolean {
    const { byteLength, contents } = this.#snapshot;
    const number = pieceCount(this.#snapshot);
    const checksum = this.#format.checksum(number, piece.subarray(pieceHeadBytes));
    writeUint32(piece, 0, checksum);
    this.#snapshot = {
      ...this.#snapshot,
      byteLength: byteLength + piece.length - pieceHeadBytes,
      contents: this.#format.contents(contents, checksum),
    };
    if (isAcceptable(this.#snapshot)) return this.#draft.write(this.#format.offset(number), piece);
    this.end();
    this.#failed(new Error(`the state has more than ${limits.snapshotPiecesMax} pieces`));
    return false;
  }

  #finish(): void {
    const snapshot = this.#snapshot;
    if (!this.#draft.write(0, encodeHeader(snapshot, this.#drafts.checksum))) return;
    this.#draft.publish(snapshotFileName(snapshot.group, snapshot.index, "whole"), (file) => {
      file.close();
      this.#done({ kind: "stored", snapshot });
    });
  }

  #failed(error: Error): void {
    this.#closeSource();
    this.#done({ kind: "failed", error });
  }

  /** Runs the `finally` of a state machine's `snapshot`, which may release its frozen view. */
  #closeSource(): void {
    try {
      this.#source.return?.();
    } catch {
      // The snapshot is abandoned already.
    }
  }
}

/** Re-chunks the parts into pieces of that length, each with space for its checksum in front. Reuses one buffer. */
function* inPieces(parts: Iterable<Uint8Array>, pieceBytes: number): Generator<Uint8Array, void> {
  const piece = new Uint8Array(pieceHeadBytes + pieceBytes);
  let filled = pieceHeadBytes;
  for (const part of parts) {
    for (let at = 0; at < part.length;) {
      const taken = partOf(part, at, at + piece.length - filled);
      piece.set(taken, filled);
      filled += taken.length;
      at += taken.length;
      if (filled < piece.length) continue;
      yield piece;
      filled = pieceHeadBytes;
    }
  }
  if (filled > pieceHeadBytes) yield piece.subarray(0, filled);
}
