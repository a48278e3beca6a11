import { assert } from "../core/assert.ts";
import { writeUint32 } from "../core/bytes.ts";
import { limits } from "../core/limits.ts";
import { Draft, type Drafts } from "./draft.ts";
import {
  encodeHeader,
  isSameSnapshot,
  pieceCount,
  PieceFormat,
  pieceHeadBytes,
  pieceLength,
  snapshotFileName,
  type FiledSnapshot,
} from "./snapshot-format.ts";
import { openSnapshotFile, type SnapshotReader } from "./snapshot-reader.ts";

/** The result for a received piece. `full`: the disk has no room, and the snapshot was deleted. */
export type PieceResult = "taken" | "known" | "refused" | "full";

export type ArrivalResult =
  /** It is on disk under its final name, and equals the sender's. */
  | { readonly kind: "stored" }
  /** The disk had no room, and the snapshot was deleted. */
  | { readonly kind: "full"; readonly error: Error }
  /** Each piece is valid, but together they are not this snapshot. It was deleted. */
  | { readonly kind: "mixed" };

/**
 * A snapshot that a peer sends, in pieces of any order. The pieces on disk survive a restart: a later arrival of the same
 * snapshot checks them and continues with the first missing one.
 */
export class Arrival {
  readonly snapshot: FiledSnapshot;
  /** Total number of pieces. */
  readonly pieces: number;
  readonly draft: Draft;
  /** Undefined until it has ended. */
  result: ArrivalResult | undefined;
  readonly #drafts: Drafts;
  readonly #changed: () => void;
  readonly #format: PieceFormat;
  /** The checksum of each piece on disk. */
  readonly #checksums: Uint32Array;
  /** All pieces before this one are here … */
  #next = 0;
  /** … and these after it. */
  readonly #beyond = new Set<number>();
  #state: "checking" | "open" | "over" = "checking";

  /**
   * `changed` is called after the existing pieces were checked, after each sync, and when there is a result; perhaps within
   * `add`. Throws `DiskError` if the file can't be created.
   */
  constructor(drafts: Drafts, snapshot: FiledSnapshot, changed: () => void) {
    this.snapshot = snapshot;
    this.pieces = pieceCount(snapshot);
    this.#drafts = drafts;
    this.#changed = changed;
    this.#format = new PieceFormat(snapshot, drafts.checksum);
    this.#checksums = new Uint32Array(this.pieces);
    const name = snapshotFileName(snapshot.group, snapshot.index, "arriving");
    const full = (error: Error): void => this.#endWith({ kind: "full", error });
    const there = openSnapshotFile(drafts.disk, name, drafts.checksum);
    if (there.kind === "found" && isSameSnapshot(there.reader.snapshot, snapshot)) {
      this.draft = new Draft(drafts, name, there.reader.file, full);
      this.#start(() => this.#check(there.reader));
      return;
    }
    if (there.kind === "found") there.reader.close();
    if (there.kind !== "missing") drafts.disk.remove(name);
    this.draft = new Draft(drafts, name, drafts.disk.open(name, "create"), full);
    this.#start(() => this.#opened());
  }

  /** Writes the header, unless the arrival has ended or the disk has no room. */
  #start(then: () => void): void {
    this.#drafts.schedule(() => {
      if (this.#state !== "checking") return;
      if (this.draft.write(0, encodeHeader(this.snapshot, this.#drafts.checksum))) then();
    });
  }

  /** Whether it accepts pieces. False while it checks existing ones. */
  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** The first missing piece. */
  get next(): number {
    return this.#next;
  }

  get isWhole(): boolean {
    return this.isOpen && this.#next === this.pieces;
  }

  /** Backpressure: too many bytes wait for a sync, so request no more pieces. */
  get isBehind(): boolean {
    return this.draft.unsyncedBytes >= 2 * limits.pieceBytesMax;
  }

  has(number: number): boolean {
    return number < this.#next || this.#beyond.has(number);
  }

  /** Checks a piece and writes it to its place. */
  add(number: number, bytes: Uint8Array, checksum: number): PieceResult {
    assert(this.isOpen, "pieces are given to an arrival that is open");
    if (number >= this.pieces || bytes.length !== pieceLength(this.snapshot, number)) return "refused";
    if (this.has(number)) return "known";
    if (this.#format.checksum(number, bytes) !== checksum) return "refused";
    return this.#write(number, bytes, checksum) ? "taken" : "full";
  }

  #write(number: number, bytes: Uint8Array, checksum: number): boolean {
    const piece = new Uint8Array(pieceHeadBytes + bytes.length);
    writeUint32(piece, 0, checksum);
    piece.set(bytes, pieceHeadBytes);
    if (!this.draft.write(this.#format.offset(number), piece)) return false;
    this.#markPresent(number, checksum);
    this.#syncIfDue();
    return true;
  }

  /** Call it once all pieces are here: makes the snapshot durable under its final name. */
  finish(): void {
    assert(this.isWhole, "an arrival ends with its last piece");
    this.#state = "over";
    let contents = 0;
    for (const checksum of this.#checksums) contents = this.#format.contents(contents, checksum);
    if (contents !== this.snapshot.contents) {
      this.draft.end("remove");
      this.#drafts.schedule(() => this.#endWith({ kind: "mixed" }));
      return;
    }
    if (!this.draft.waits) this.#publish();
  }

  /** `keep`: a later arrival may continue with the pieces. */
  end(how: "keep" | "remove"): void {
    this.#state = "over";
    this.draft.end(how);
  }

  /**
   * Checks one existing piece per step, up to the first invalid one. Each is written again: if a sync failed before the
   * restart, the piece may be only in the page cache, and no later sync would write it.
   */
  #check(reader: SnapshotReader): void {
    if (this.#state !== "checking") return;
    const piece = this.#next < this.pieces ? reader.piece(this.#next) : undefined;
    if (piece === undefined) {
      this.#opened();
      return;
    }
    if (!this.#write(this.#next, piece.bytes, piece.checksum)) return;
    this.#drafts.schedule(() => this.#check(reader));
  }

  #opened(): void {
    this.#state = "open";
    this.#changed();
  }

  #markPresent(number: number, checksum: number): void {
    this.#checksums[number] = checksum;
    this.#beyond.add(number);
    while (this.#beyond.delete(this.#next)) this.#next += 1;
  }

  #syncIfDue(): void {
    if (this.draft.waits || this.draft.unsyncedBytes < limits.pieceBytesMax) return;
    this.draft.sync(() => {
      if (this.#state === "over") {
        this.#publish();
        return;
      }
      this.#syncIfDue();
      this.#changed();
    });
  }

  #publish(): void {
    const { group, index } = this.snapshot;
    this.draft.publish(snapshotFileName(group, index, "whole"), (file) => {
      file.close();
      this.#endWith({ kind: "stored" });
    });
  }

  #endWith(result: ArrivalResult): void {
    this.#state = "over";
    this.result = result;
    this.#changed();
  }
}
