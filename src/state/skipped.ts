import type { ByteReader, ByteWriter } from "../core/bytes.ts";
import { limits, Queue } from "../core/index.ts";

/**
 * Remembers which log entries had no effect, such as repeats and commands out of order, so that streams of decided
 * values can skip them. Agents that applied the same entries remember the same ones. Very old ones are dropped.
 */
export class SkippedEntries {
  readonly #indices = new Set<number>();
  readonly #inLogOrder = new Queue<number>();

  add(index: number): void {
    this.#indices.add(index);
    this.#inLogOrder.push(index);
    if (this.#inLogOrder.count > limits.skippedEntriesMax) this.#indices.delete(this.#inLogOrder.take());
  }

  after(start: number): number[] {
    return this.#inLogOrder.toArray().filter((index) => index > start);
  }

  has(index: number): boolean {
    return this.#indices.has(index);
  }
}

const blockBytesMax = 255;
/** After a longer gap, a new block is smaller than the zeros. */
const gapMax = 72;

/** Writes rising indices as blocks of `[first index][length][bitmap]`, because retries come in crowds. */
export function writeIndices(writer: ByteWriter, indices: readonly number[]): void {
  const bits = new Uint8Array(blockBytesMax);
  let first: number | undefined;
  for (const [at, index] of indices.entries()) {
    first ??= index;
    const bit = index - first;
    bits[bit >> 3]! |= 1 << (bit % 8);
    const next = indices[at + 1] ?? Infinity;
    if (next - index <= gapMax && next - first < 8 * blockBytesMax) continue;
    const bitmap = bits.subarray(0, (bit >> 3) + 1);
    writer.uint53(first).uint8(bitmap.length).raw(bitmap);
    bitmap.fill(0);
    first = undefined;
  }
}

/** Reads such blocks up to the reader's end. */
export function readIndices(reader: ByteReader): number[] {
  const indices: number[] = [];
  while (reader.remaining > 0) {
    const first = reader.uint53();
    const bitmap = reader.raw(reader.uint8());
    for (let bit = 0; bit < 8 * bitmap.length; bit++)
      if ((bitmap[bit >> 3]! & (1 << (bit % 8))) !== 0) indices.push(first + bit);
  }
  return indices;
}
