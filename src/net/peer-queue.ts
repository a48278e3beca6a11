/**
 * The frames that wait for a connection to a peer, in two queues: urgent frames overtake the stream. Both queues are bounded and drop their
 * oldest frames: the sender repeats what matters, and newer messages say more.
 */
import { limits } from "../core/limits.ts";
import { Queue } from "../core/queue.ts";
import type { FrameSource } from "./connection.ts";
import type { OutgoingFrame } from "./frame.ts";

class FrameQueue {
  byteLength = 0;
  readonly #bytesMax: number;
  #frames = new Queue<OutgoingFrame>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns how many older frames were dropped for it. */
  push(frame: OutgoingFrame): number {
    this.#frames.push(frame);
    this.byteLength += frame.byteLength;
    let dropped = 0;
    for (; this.byteLength > this.#bytesMax && this.#frames.count > 1; dropped++) this.shift();
    return dropped;
  }

  shift(): OutgoingFrame | undefined {
    if (this.#frames.count === 0) return undefined;
    const frame = this.#frames.take();
    this.byteLength -= frame.byteLength;
    return frame;
  }

  clear(): void {
    this.#frames = new Queue();
    this.byteLength = 0;
  }
}

export class PeerQueue implements FrameSource {
  readonly #urgent = new FrameQueue(limits.urgentQueueBytesMax);
  readonly #stream: FrameQueue;
  /** Frames dropped so far: for lack of room or of a connection, or because the peer's version does not know them. */
  dropped = 0;

  constructor(streamBytesMax: number = limits.linkQueueBytesMax) {
    this.#stream = new FrameQueue(streamBytesMax);
  }

  get byteLength(): number {
    return this.#urgent.byteLength + this.#stream.byteLength;
  }

  push(frame: OutgoingFrame, urgent: boolean): void {
    this.dropped += (urgent ? this.#urgent : this.#stream).push(frame);
  }

  take(bytesMax: number): readonly Uint8Array[] {
    const pieces: Uint8Array[] = [];
    let total = 0;
    while (total < bytesMax) {
      const frame = this.#urgent.shift() ?? this.#stream.shift();
      if (frame === undefined) break;
      for (const part of frame.parts) pieces.push(part);
      total += frame.byteLength;
    }
    return pieces;
  }

  clear(): void {
    this.#urgent.clear();
    this.#stream.clear();
  }
}
