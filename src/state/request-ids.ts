/**
 * First answers by request id. A client that lost its session, or restarted, repeats its request under the same id and
 * gets the first answer. Ids and bytes are limited. The oldest in the log is dropped first, on every agent.
 */
import { assert, emptyBytes, encodeText, limits, MalformedError, Queue } from "../core/index.ts";
import { optional, struct, text, type Layout } from "../log/layout.ts";
import { answerIndex, answerLayout } from "./answers.ts";
import { emptyHash, type Hash128, hashBytes, hashRange, HashSum, writeHash } from "./hash.ts";
import { rest } from "./layouts.ts";
import type { LearnedBytes } from "./proposals.ts";
import { answerOverheadBytes } from "./sessions.ts";

/** The end of the message that rejects another command under a used request id. */
export const idIsTaken = "was used before, for another command.";

export interface RequestRecord {
  readonly id: string;
  readonly machine: string;
  /** Hash of the machine's name and the command, to detect another command under the same id. */
  readonly commandHash: Readonly<Hash128>;
  /** The answer envelope, with the index of the entry. */
  readonly answer: Uint8Array;
  /** For plain decided values: the values, because the log drops them sooner. */
  readonly command?: Uint8Array;
}

export class RequestIds {
  readonly #byId = new Map<string, RequestRecord>();
  readonly #inLogOrder = new Queue<RequestRecord>();
  #bytes = 0;
  readonly #sum = new HashSum();

  get count(): number {
    return this.#byId.size;
  }

  find(id: string): RequestRecord | undefined {
    return this.#byId.get(id);
  }

  remember(record: RequestRecord): void {
    assert(!this.#byId.has(record.id), "S5: only the first answer is kept under an id");
    this.#byId.set(record.id, record);
    this.#inLogOrder.push(record);
    this.#sum.add(hashOf(record));
    this.#bytes += costOf(record);
    while (
      this.#inLogOrder.count > limits.requestIdsMax ||
      (this.#bytes > limits.answersBytesMax && this.#inLogOrder.count > 1)
    ) {
      this.#forgetOldest();
    }
  }

  learn(id: string): LearnedBytes {
    const record = this.#byId.get(id);
    if (record === undefined) return { kind: "unknown" };
    if (record.command === undefined)
      return { kind: "applied", machine: record.machine, answer: record.answer };
    return { kind: "decided", index: answerIndex(record.answer), command: record.command };
  }

  digest(): Uint8Array {
    return this.#sum.toBytes();
  }

  freeze(): RequestRecord[] {
    return this.#inLogOrder.toArray();
  }

  /** Appends a record from a snapshot. Throws {@link MalformedError} if no valid table could contain it. */
  restore(record: RequestRecord): void {
    const { count } = this.#inLogOrder;
    if (count >= limits.requestIdsMax) throw new MalformedError("there are too many request ids");
    if (this.#byId.has(record.id)) throw new MalformedError("a request id is there twice");
    if (count > 0 && answerIndex(this.#inLogOrder.at(count - 1).answer) >= answerIndex(record.answer)) {
      throw new MalformedError("request ids are out of order");
    }
    if (count > 0 && this.#bytes + costOf(record) > limits.answersBytesMax) {
      throw new MalformedError("request ids hold too many bytes");
    }
    this.remember(record);
  }

  #forgetOldest(): void {
    const record = this.#inLogOrder.take();
    this.#byId.delete(record.id);
    this.#sum.subtract(hashOf(record));
    this.#bytes -= costOf(record);
  }
}

function costOf(record: RequestRecord): number {
  return record.answer.length + (record.command?.length ?? 0) + answerOverheadBytes;
}

const scratch = new Uint8Array(64);

function hashOf(record: RequestRecord): Hash128 {
  const hash = emptyHash();
  const { commandHash, answer, command } = record;
  const names = encodeText(`${record.id}\0${record.machine}`);
  hashRange(names, 0, names.length, hash, 1);
  writeHash(scratch, 0, hash);
  writeHash(scratch, 16, commandHash);
  hashRange(answer, 0, answer.length, hash, 2);
  writeHash(scratch, 32, hash);
  // The seed distinguishes no command from an empty one.
  hashRange(command ?? emptyBytes, 0, command?.length ?? 0, hash, command === undefined ? 3 : 4);
  writeHash(scratch, 48, hash);
  hashRange(scratch, 0, 64, hash, record.id.length);
  return hash;
}

const hashLayout: Layout<Readonly<Hash128>> = {
  write: (hash, head) => head.raw(hashBytes(hash)),
  read: (head) => ({
    a: head.uint32() | 0,
    b: head.uint32() | 0,
    c: head.uint32() | 0,
    d: head.uint32() | 0,
  }),
};

export const requestLayout: Layout<RequestRecord> = struct({
  id: text,
  machine: text,
  commandHash: hashLayout,
  answer: answerLayout,
  command: optional(rest),
});
