import { assert } from "../core/assert.ts";
import { readUint32 } from "../core/bytes.ts";
import type { Checksum } from "../core/checksum.ts";
import { MalformedError } from "../core/errors.ts";
import { DiskError, type Disk, type DiskFile } from "./disk.ts";
import {
  decodeHeader,
  pieceCount,
  PieceFormat,
  pieceHeadBytes,
  pieceLength,
  snapshotFileName,
  type FiledSnapshot,
  type HeaderFound,
  type SnapshotFileName,
} from "./snapshot-format.ts";

/** A piece of a snapshot whose checksum is right. */
export interface SnapshotPiece {
  readonly bytes: Uint8Array;
  readonly checksum: number;
}

/** The file does not have the bytes that were written. */
export class DamagedSnapshotError extends MalformedError {}

type OnClose = (reader: SnapshotReader) => void;

/** Reads a complete snapshot file, or one that has arrived in part. */
export class SnapshotReader {
  readonly snapshot: FiledSnapshot;
  readonly file: DiskFile;
  readonly #format: PieceFormat;
  readonly #onClose: OnClose | undefined;
  #closed = false;

  constructor(snapshot: FiledSnapshot, file: DiskFile, checksum: Checksum, onClose?: OnClose) {
    this.snapshot = snapshot;
    this.file = file;
    this.#onClose = onClose;
    this.#format = new PieceFormat(snapshot, checksum);
  }

  get pieceCount(): number {
    return pieceCount(this.snapshot);
  }

  /** Length of the file beyond that of the complete snapshot; negative if it is truncated. */
  get surplusBytes(): number {
    const headsBytes = this.#format.offset(0) + this.pieceCount * pieceHeadBytes;
    return this.file.byteLength() - headsBytes - this.snapshot.byteLength;
  }

  /** The piece with this number. Undefined if it is damaged. */
  piece(number: number): SnapshotPiece | undefined {
    assert(!this.#closed, "a file that is closed is not read");
    const bytes = new Uint8Array(pieceHeadBytes + pieceLength(this.snapshot, number));
    if (!this.#fill(this.#format.offset(number), bytes)) return undefined;
    const checksum = readUint32(bytes, 0);
    const piece = bytes.subarray(pieceHeadBytes);
    return this.#format.checksum(number, piece) === checksum ? { bytes: piece, checksum } : undefined;
  }

  /** All pieces, in order. Throws {@link DamagedSnapshotError} if one is damaged, or if they do not match as a whole. */
  *pieces(): Generator<Uint8Array, void, undefined> {
    let contents = 0;
    for (let number = 0; number < this.pieceCount; number++) {
      const piece = this.piece(number);
      if (piece === undefined) throw new DamagedSnapshotError(`piece ${number} of a snapshot is damaged`);
      contents = this.#format.contents(contents, piece.checksum);
      yield piece.bytes;
    }
    if (contents !== this.snapshot.contents)
      throw new DamagedSnapshotError("the pieces do not match the snapshot's checksum");
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.file.close();
    this.#onClose?.(this);
  }

  /** An unreadable sector counts as damage. */
  #fill(offset: number, bytes: Uint8Array): boolean {
    try {
      return this.file.read(offset, bytes) === bytes.length;
    } catch (error) {
      if (error instanceof DiskError) return false;
      throw error;
    }
  }
}

/** `damaged`: the header is wrong, or contradicts the file's name. Pieces are checked when they are read. */
export type OpenedSnapshot =
  | { readonly kind: "found"; readonly reader: SnapshotReader }
  | { readonly kind: "missing" }
  | (Exclude<HeaderFound, { readonly kind: "found" }> & { readonly bytes: number });

/** Opens a snapshot of a data folder, whose header must agree with its name. */
export function openSnapshot(
  disk: Disk,
  { group, index, kind }: SnapshotFileName,
  checksum: Checksum,
  onClose?: OnClose,
): OpenedSnapshot {
  const found = openSnapshotFile(disk, snapshotFileName(group, index, kind), checksum, onClose);
  if (found.kind !== "found") return found;
  const { reader } = found;
  if (reader.snapshot.group === group && reader.snapshot.index === index) return found;
  try {
    return { kind: "damaged", bytes: reader.file.byteLength() };
  } finally {
    reader.close();
  }
}

/** Opens a file of any name and reads its header. Throws `DiskError` if the disk fails. */
export function openSnapshotFile(
  disk: Disk,
  name: string,
  checksum: Checksum,
  onClose?: OnClose,
): OpenedSnapshot {
  let file: DiskFile;
  try {
    file = disk.open(name, "existing");
  } catch (error) {
    if (error instanceof DiskError && error.code === "ENOENT") return { kind: "missing" };
    throw error;
  }
  let reader: SnapshotReader | undefined;
  try {
    const found = decodeHeader((byteLength) => {
      const bytes = new Uint8Array(byteLength);
      return bytes.subarray(0, file.read(0, bytes));
    }, checksum);
    if (found.kind !== "found") return { ...found, bytes: file.byteLength() };
    reader = new SnapshotReader(found.snapshot, file, checksum, onClose);
    return { kind: "found", reader };
  } finally {
    if (reader === undefined) file.close();
  }
}
