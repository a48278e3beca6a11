/**
 * Limits the bytes that a primary has in flight to what its links carry in good time. A batch gets its timestamp when it is proposed, and
 * backups refuse one that has waited for `clockDifferenceMsMax` behind others. So on a slow link, requests must wait before that.
 */
import { limits, microsFromMs, type Micros, type Sequence } from "../core/index.ts";

/** This much may always be in flight: a second at 1 Mbit/s. */
export const paceBytesMin = 131_072;
/** How long the batches in flight should take. */
const flightTime = microsFromMs(limits.clockDifferenceMsMax / 4);

/** What links can carry in `flightTime`, if they took that long for these bytes. */
export function bytesInTime(bytes: number, took: number): number {
  return Math.max(paceBytesMin, (bytes * flightTime) / Math.max(took, 1));
}

/** Scales `bytes` per `flightTime` to `timeout`. Members see no progress until a request or batch has arrived whole. */
export function partWithin(timeout: Micros, bytes: number): number {
  return Math.max(paceBytesMin, (bytes * timeout) / flightTime);
}

interface Flight {
  readonly sequence: Sequence;
  readonly since: Micros;
  readonly bytes: number;
  /** Its own bytes, and those that were in flight before it. */
  readonly bytesThrough: number;
}

export class Pace {
  readonly #flights: Flight[] = [];
  #bytes = 0;
  #bytesMax = paceBytesMin;

  get isIdle(): boolean {
    return this.#flights.length === 0;
  }

  /** The bytes that the next batch may have. */
  get room(): number {
    return Math.min(this.#bytesMax - this.#bytes, limits.batchBytesMax);
  }

  /** The bytes up to which requests may share the next batch. */
  roomWithin(timeout: Micros): number {
    return Math.min(this.room, partWithin(timeout, this.#bytesMax));
  }

  proposed(sequence: Sequence, bytes: number, now: Micros): void {
    this.#bytes += bytes;
    this.#flights.push({ sequence, since: now, bytes, bytesThrough: this.#bytes });
  }

  /** Each executed batch shows a rate that the links have carried. */
  executedThrough(sequence: Sequence, now: Micros): void {
    while (this.#flights[0] !== undefined && this.#flights[0].sequence <= sequence) {
      const { since, bytes, bytesThrough } = this.#flights.shift()!;
      this.#bytes -= bytes;
      this.#bytesMax = bytesInTime(bytesThrough, now - since);
    }
  }
}
