/**
 * Cuts snapshots into pieces and reads them back. A snapshot is a stream of bytes, and may be cut differently when it
 * is read than when it was written. It contains *frames* (`[u32 length][bytes]`), which survive this unchanged.
 */
import { concatBytes, limits, MalformedError, readUint32, writeUint32 } from "../core/index.ts";

/** Cuts bytes into pieces of exactly `limits.snapshotPieceBytesMax`, except for the last. */
export function* inPieces(bytes: Uint8Array): Generator<Uint8Array, void, undefined> {
  const pieceBytes = limits.snapshotPieceBytesMax;
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}

/** The head of a frame. The frame's bytes follow as a separate part, so that they are copied only once. */
export function frameHead(byteLength: number): Uint8Array {
  const head = new Uint8Array(4);
  writeUint32(head, 0, byteLength);
  return head;
}

/** Reads frames from pieces, wherever they were cut. Throws {@link MalformedError} if the pieces end too early. */
export class PieceReader {
  /** The array that the offset from the last `find` points into. */
  bytes: Uint8Array = new Uint8Array(0);
  readonly #pieces: Iterator<Uint8Array>;
  #piece: Uint8Array = new Uint8Array(0);
  #at = 0;
  #steps = 0;
  #pieceCount = 0;

  constructor(pieces: Iterable<Uint8Array>) {
    this.#pieces = pieces[Symbol.iterator]();
  }

  /** The next frame; a view if it lies within one piece. */
  frame(): Uint8Array {
    return this.take(readUint32(this.take(4), 0));
  }

  take(byteLength: number): Uint8Array {
    const from = this.find(byteLength);
    return this.bytes.subarray(from, from + byteLength);
  }

  /** Like `take`, without the cost of a view: returns where the next bytes start in `bytes`. */
  find(byteLength: number): number {
    const from = this.#at;
    if (this.#piece.length - from >= byteLength) {
      this.bytes = this.#piece;
      this.#at += byteLength;
      return from;
    }
    // Collect the parts before allocating the whole, so that a forged length costs no memory.
    const parts: Uint8Array[] = [];
    let missing = byteLength;
    while (missing > 0) {
      if (this.#at === this.#piece.length && !this.#next()) {
        throw new MalformedError("a snapshot ends in the middle");
      }
      const part = this.#piece.subarray(this.#at, this.#at + missing);
      parts.push(part);
      this.#at += part.length;
      missing -= part.length;
    }
    this.bytes = concatBytes(parts);
    return 0;
  }

  /** Call after each item. Returns true if the caller should pause, so that other work gets a turn. */
  shouldPause(): boolean {
    this.#steps += 1;
    if (this.#steps < limits.restoreSliceEntriesMax && this.#pieceCount === 0) return false;
    this.#steps = 0;
    this.#pieceCount = 0;
    return true;
  }

  end(): void {
    while (this.#at === this.#piece.length) if (!this.#next()) return;
    throw new MalformedError("bytes left over behind a snapshot");
  }

  #next(): boolean {
    const next = this.#pieces.next();
    if (next.done === true) return false;
    this.#piece = next.value;
    this.#at = 0;
    this.#pieceCount += 1;
    return true;
  }
}
