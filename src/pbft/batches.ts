/**
 * Digests of requests and batches, and the log entries of a decided batch. Entries are stamped with index, term and
 * time only after the decision, because a later view may put another batch first. All members then stamp them
 * identically.
 */
import {
  ByteWriter,
  concatBytes,
  encodeCommand,
  emptyBytes,
  entryLength,
  limits,
  stampEntry,
  type Cryptography,
  type LogIndex,
  type RangeChecksum,
  type Run,
  type Sequence,
  type Term,
} from "../core/index.ts";
import type { Batch, ReplicaIndex, Request, Stamp } from "./messages.ts";
import type { RequestNumbers } from "./request-numbers.ts";

/** Fills the numbers for which nothing can have been decided when a view starts. */
export const nullBatch: Batch = { view: 0 as Term, time: 0, setsClock: false, requests: [] };

/** The number of the empty request in a new primary's padding (B32). No other request has it. */
export const paddingNumber = 0;

export class Digests {
  readonly #cryptography: Pick<Cryptography, "hash">;
  readonly #known = new WeakMap<Request | Batch, Uint8Array>();

  constructor(cryptography: Pick<Cryptography, "hash">) {
    this.#cryptography = cryptography;
  }

  /** Covers only the commands: the signed statement contains proposer and number. */
  ofRequest(request: Request): Uint8Array {
    return this.#remembered(request, () => this.#cryptography.hash([request.commands]));
  }

  ofBatch(batch: Batch): Uint8Array {
    return this.#remembered(batch, () => {
      const requests = batch.requests.map((request) => ({ ...request, digest: this.ofRequest(request) }));
      return batchDigest(this.#cryptography, batch, requests);
    });
  }

  #remembered(of: Request | Batch, make: () => Uint8Array): Uint8Array {
    const known = this.#known.get(of);
    if (known !== undefined) return known;
    const made = make();
    this.#known.set(of, made);
    return made;
  }
}

export interface NamedRequest {
  readonly proposer: ReplicaIndex;
  readonly number: number;
  readonly digest: Uint8Array;
}

/** Excludes the signatures: a faulty proposer could make several valid ones for the same request. */
export function batchDigest(
  { hash }: Pick<Cryptography, "hash">,
  { view, time, setsClock }: Pick<Batch, "view" | "time" | "setsClock">,
  requests: readonly NamedRequest[],
): Uint8Array {
  const writer = new ByteWriter()
    .uint53(view)
    .uint53(time)
    .uint8(setsClock ? 1 : 0);
  for (const { proposer, number, digest } of requests) writer.uint8(proposer).uint53(number).raw(digest);
  return hash([writer.finish()]);
}

/** Where the log ends. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: number;
}

/** Computes where the batch goes in the log. `numbers`: the requests executed before, by place. */
export function stampOf(
  batch: Batch,
  { index, term, time }: LogPosition,
  numbers: readonly RequestNumbers[],
  isLast: boolean,
): Stamp {
  const repeated = repeatedIn(batch.requests, numbers);
  const opens = batch.setsClock || batch.view > term;
  const hasCommands = batch.requests.some(
    ({ commands }, position) => commands.length > 0 && !repeated.includes(position),
  );
  return {
    first: (index + 1) as LogIndex,
    term: Math.max(term, batch.view) as Term,
    time: Math.max(time, batch.time),
    opens,
    closes: isLast && !opens && !hasCommands,
    repeated,
  };
}

/**
 * Positions of requests that were already executed, or are repeated in this batch (B14). A faulty member may put
 * numbers a full window apart into one batch: the later one then counts the earlier one as executed.
 */
function repeatedIn(requests: readonly Request[], numbers: readonly RequestNumbers[]): number[] {
  const repeated: number[] = [];
  const seen = new Set<string>();
  const highest: number[] = [];
  for (const [position, { proposer, number }] of requests.entries()) {
    const name = `${proposer} ${number}`;
    const isOld = number <= (highest[proposer] ?? 0) - limits.requestNumbersMax;
    if (isOld || numbers[proposer]!.has(number) || seen.has(name)) repeated.push(position);
    else highest[proposer] = Math.max(highest[proposer] ?? 0, number);
    seen.add(name);
  }
  return repeated;
}

const opening = encodeCommand({ kind: "noop", session: 0, sequence: 0, unsettled: 0 }, emptyBytes);
const closing = encodeCommand({ kind: "checkpoint", session: 0, sequence: 0, unsettled: 0 }, emptyBytes);

/** The batch's log entries; undefined if it has none. */
export function runOfBatch({ requests }: Batch, stamp: Stamp, checksum: RangeChecksum): Run | undefined {
  const { first, term, time, opens, closes, repeated } = stamp;
  const bytes = concatBytes([
    ...(opens ? [opening] : []),
    ...requests.flatMap(({ commands }, position) => (repeated.includes(position) ? [] : [commands])),
    ...(closes ? [closing] : []),
  ]);
  if (bytes.length === 0) return undefined;
  let index: number = first;
  for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
    stampEntry(bytes, offset, index as LogIndex, term, time, checksum);
    index += 1;
  }
  return { first, last: (index - 1) as LogIndex, bytes };
}

/** The size of their commands. */
export function bytesOf(requests: readonly Request[]): number {
  return requests.reduce((bytes, { commands }) => bytes + commands.length, 0);
}

export function isCheckpoint(sequence: Sequence, every: number): boolean {
  return sequence % every === 0;
}
