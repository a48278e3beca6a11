/** A running hash of what happens in a run. */
import { crc32 } from "../../core/checksum.ts";
import { emptyHash, type Hash128, hashView } from "../../state/hash.ts";

/** Two runs of the same seed must have the same one. It is not cryptographic. */
export class RunningHash {
  /** Numbers that are not in the hash yet. */
  readonly #numbers = new Float64Array(256);
  readonly #view = new DataView(this.#numbers.buffer);
  #count = 0;
  #hash = emptyHash();

  add(value: number): void {
    this.#numbers[this.#count] = value;
    this.#count += 1;
    if (this.#count < this.#numbers.length) return;
    this.#hash = this.#folded();
    this.#count = 0;
  }

  #folded(): Hash128 {
    const hash = { ...this.#hash };
    if (this.#count > 0)
      hashView(this.#view, 0, this.#count * Float64Array.BYTES_PER_ELEMENT, hash, hash.a, hash.b);
    return hash;
  }

  /** Adds everything in plain data, such as a message. */
  addAll(data: unknown): void {
    if (typeof data === "number") this.add(data);
    else if (typeof data === "boolean") this.add(Number(data));
    else if (typeof data === "string") for (let at = 0; at < data.length; at++) this.add(data.charCodeAt(at));
    else if (data instanceof Uint8Array) this.add(crc32(data));
    else if (typeof data !== "object" || data === null) return;
    else if (isIterable(data)) for (const part of data) this.addAll(part);
    // oxlint-disable-next-line guard-for-in -- plain data inherits nothing, and `Object.values` is slow
    else for (const key in data) this.addAll(data[key as keyof object]);
  }

  /** 16 hexadecimal digits. */
  digest(): string {
    const { a, b } = this.#folded();
    return [a, b].map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
  }
}

function isIterable(data: object): data is Iterable<unknown> {
  return Symbol.iterator in data;
}
