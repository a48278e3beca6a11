/**
 * Cuts the bytes of one connection into frames, however they were fragmented. A frame within one chunk is passed on
 * as views of that chunk. Only a frame that spans several chunks is copied.
 */
import { concatBytes, emptyBytes } from "../core/bytes.ts";
import { decodeFrame, frameLength, type Frame } from "./frame.ts";

const lengthFieldBytes = 4;

export class FrameReader {
  /** Longer frames are malformed. Raised once the other side is known. */
  frameBytesMax: number;
  /** Room for a frame that has not fully arrived, and how much of it is there. */
  #partial: Uint8Array | undefined;
  #have = 0;
  /** A part of a length field. */
  #scrap: Uint8Array = emptyBytes;

  constructor(frameBytesMax: number) {
    this.frameBytesMax = frameBytesMax;
  }

  /** The beginning of a frame has arrived, and the rest has not. */
  get isWithinFrame(): boolean {
    return this.#partial !== undefined;
  }

  /**
   * Hands the frames in `bytes` to `take`, in order, until it returns false (the connection is given up). The bytes must
   * never change after. Throws `MalformedError` at the first invalid frame; the reader is then unusable.
   */
  push(bytes: Uint8Array, take: (frame: Frame) => boolean): void {
    let offset = 0;
    if (this.#partial !== undefined) {
      const whole = this.#partial;
      offset = Math.min(whole.length - this.#have, bytes.length);
      whole.set(bytes.subarray(0, offset), this.#have);
      this.#have += offset;
      if (this.#have < whole.length) return;
      this.#partial = undefined;
      if (!take(decodeFrame(whole, 0, whole.length))) return;
    }
    const all = this.#scrap.length === 0 ? bytes : concatBytes([this.#scrap, bytes]);
    this.#scrap = emptyBytes;
    while (all.length - offset >= lengthFieldBytes) {
      const length = frameLength(all, offset, this.frameBytesMax);
      if (all.length - offset < length) {
        this.#keep(all.subarray(offset), length);
        return;
      }
      if (!take(decodeFrame(all, offset, length))) return;
      offset += length;
    }
    if (offset < all.length) this.#scrap = all.slice(offset);
  }

  #keep(beginning: Uint8Array, length: number): void {
    // Not zeroed: it is read only once it is full.
    this.#partial = new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
    this.#partial.set(beginning);
    this.#have = beginning.length;
  }
}
