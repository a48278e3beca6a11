/**
 * Holds back copies of large messages. A member that waits asks again and again for what it lacks. On a slow link the first copy is still
 * on its way then, and each further one delays all that follows. Holding one back is safe, since any message may be lost.
 *
 * Holding back copies of new-view messages too shortened a view change at 30 kB/s by only a sixth: a longer timeout is what helps there.
 */
import type { Micros } from "../core/index.ts";
import { bytesOf } from "./batches.ts";
import type { Batch, PbftMessage, PbftPromise, ReplicaIndex, Request } from "./messages.ts";

/** Messages with up to this many bytes of commands are always sent. */
const smallBytesMax = 16 * 1024;

export class Transit {
  readonly #pause: Micros;
  /** When each large batch or request was last sent, by kind of message and receiver. */
  #sentAt = new WeakMap<Batch | Request, Map<string, Micros>>();
  /** When the last first copy was sent, by the same keys. Messages that were sent together arrive one after the other. */
  readonly #newestAt = new Map<string, Micros>();

  /** `pause`: how long a link may take for a large message. */
  constructor(pause: Micros) {
    this.#pause = pause;
  }

  /** Whether to send the message now. If so, it counts as sent. */
  admits(to: ReplicaIndex, message: PbftMessage | PbftPromise, now: Micros): boolean {
    const payload = largePayloadOf(message);
    if (payload === undefined) return true;
    const sentAt = this.#sentAt.get(payload) ?? new Map<string, Micros>();
    const key = `${message.kind} ${to}`;
    const before = sentAt.get(key);
    if (before === undefined) this.#newestAt.set(key, now);
    else if (now - Math.max(before, this.#newestAt.get(key)!) < this.#pause) return false;
    this.#sentAt.set(payload, sentAt.set(key, now));
    return true;
  }

  /** Call this when a link is back: what was on its way is lost. */
  clear(): void {
    this.#sentAt = new WeakMap();
  }
}

function largePayloadOf(message: PbftMessage | PbftPromise): Batch | Request | undefined {
  if (message.kind === "request") return isLarge([message.request]) ? message.request : undefined;
  if (message.kind === "decisions")
    return message.decisions.find(({ batch }) => isLarge(batch.requests))?.batch;
  return (message.kind === "prePrepare" || message.kind === "batchAnswer") && isLarge(message.batch.requests)
    ? message.batch
    : undefined;
}

export function isLarge(requests: readonly Request[]): boolean {
  return bytesOf(requests) > smallBytesMax;
}
