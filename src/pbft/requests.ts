/**
 * Requests that are not executed yet, in order of arrival. Limits are per member, so that none can crowd out the
 * others.
 */
import { assert, limits, type Micros, type Sequence } from "../core/index.ts";
import type { Batch, ReplicaIndex, Request } from "./messages.ts";
import type { RequestNumbers } from "./request-numbers.ts";

export interface WaitingRequest {
  readonly request: Request;
  readonly since: Micros;
  /** Sequence number of the batch with this request that was accepted in the current view. */
  ordered: Sequence | undefined;
}

export class Requests {
  /** By place, then by number. */
  readonly #waiting: readonly Map<number, WaitingRequest>[];
  readonly #bytes: number[];
  readonly #bytesMax: number;
  /** At the primary: requests without a sequence number, in order of arrival. */
  #queue: WaitingRequest[] = [];

  constructor(places: number, bytesMax: number) {
    this.#waiting = Array.from({ length: places }, () => new Map<number, WaitingRequest>());
    this.#bytes = Array.from({ length: places }, () => 0);
    this.#bytesMax = bytesMax;
  }

  bytesOf(place: ReplicaIndex): number {
    return this.#bytes[place]!;
  }

  /**
   * Whether the request's number is close to that of the member's oldest waiting request. Numbers a full window behind
   * the newest count as executed (`RequestNumbers`). Without this limit, a primary could suppress a request by ordering
   * all later ones.
   */
  isWithinWindow({ proposer, number }: Pick<Request, "proposer" | "number">): boolean {
    const [oldest] = this.#waiting[proposer]!.values();
    return oldest === undefined || number - oldest.request.number < limits.requestNumbersMax / 2;
  }

  hasRoom(place: ReplicaIndex, bytes: number): boolean {
    const waiting = this.#waiting[place]!;
    const fits = this.bytesOf(place) === 0 || this.bytesOf(place) + bytes <= this.#bytesMax;
    return fits && waiting.size < limits.requestNumbersMax / 2;
  }

  find({ proposer, number }: Request): WaitingRequest | undefined {
    return this.#waiting[proposer]!.get(number);
  }

  add(request: Request, since: Micros): WaitingRequest {
    const { proposer, number, commands } = request;
    const waiting: WaitingRequest = { request, since, ordered: undefined };
    assert(!this.#waiting[proposer]!.has(number), "a request is added only once");
    this.#waiting[proposer]!.set(number, waiting);
    this.#bytes[proposer]! += commands.length;
    return waiting;
  }

  enqueue(waiting: WaitingRequest): void {
    this.#queue.push(waiting);
  }

  /** Takes the next requests for a batch: up to `bytesMax`, or a single one up to `firstBytesMax`. */
  takeBatch(bytesMax: number = limits.batchBytesMax, firstBytesMax: number = Infinity): Request[] {
    const taken: Request[] = [];
    let bytes = 0;
    let passed = 0;
    for (const waiting of this.#queue) {
      const { request } = waiting;
      const isDone = waiting.ordered !== undefined || this.find(request) !== waiting;
      if (!isDone) {
        bytes += request.commands.length;
        if (bytes > (taken.length > 0 ? bytesMax : firstBytesMax)) break;
        if (taken.length === limits.requestsPerBatchMax) break;
        taken.push(request);
      }
      passed += 1;
    }
    this.#queue = this.#queue.slice(passed);
    return taken;
  }

  noteOrdered({ requests }: Batch, sequence: Sequence): void {
    for (const request of requests) {
      const waiting = this.find(request);
      if (waiting !== undefined) waiting.ordered = sequence;
    }
  }

  executed(request: Request): void {
    const waiting = this.#waiting[request.proposer]!;
    const found = waiting.get(request.number);
    if (found === undefined) return;
    waiting.delete(request.number);
    this.#bytes[request.proposer]! -= found.request.commands.length;
  }

  clearOrdered(): void {
    this.#queue = [];
    for (const waiting of this.all()) waiting.ordered = undefined;
  }

  /** That member's oldest request without a sequence number. */
  unordered(place: ReplicaIndex): WaitingRequest | undefined {
    for (const waiting of this.of(place)) if (waiting.ordered === undefined) return waiting;
    return undefined;
  }

  *all(): Generator<WaitingRequest> {
    for (const waiting of this.#waiting) yield* waiting.values();
  }

  *of(place: ReplicaIndex): Generator<WaitingRequest> {
    yield* this.#waiting[place]!.values();
  }

  get isEmpty(): boolean {
    return this.#waiting.every((waiting) => waiting.size === 0);
  }

  oldest(): WaitingRequest | undefined {
    let oldest: WaitingRequest | undefined;
    for (const waiting of this.#waiting) {
      const [first] = waiting.values();
      if (first !== undefined && (oldest === undefined || first.since < oldest.since)) oldest = first;
    }
    return oldest;
  }

  /** Removes requests that were executed or count as executed. `numbers`: by place. */
  forgetExecuted(numbers: readonly RequestNumbers[]): void {
    for (const { request } of this.all()) {
      if (numbers[request.proposer]!.has(request.number)) this.executed(request);
    }
  }
}
