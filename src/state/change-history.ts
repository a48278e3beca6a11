/**
 * The latest changes of a map, for watchers. Stored as bytes in a ring buffer, because an object for each change would
 * burden the garbage collector for as long as it is kept. The ring grows to its limit, then overwrites the oldest
 * changes. Not part of the replicated state: an agent that restored a snapshot has fewer.
 *
 * After a failover, thousands of watchers search the same changes for different prefixes. So we sort the keys of a block of
 * changes once it is read often, and skip the block if none has the prefix.
 */
import {
  assert,
  type Changes,
  limits,
  type MachineChange,
  Queue,
  readUint32,
  writeUint32,
} from "../core/index.ts";
import { firstPosition } from "../core/search.ts";
import { compareKeys } from "./key-order.ts";
import { keyEnd, keyStart } from "./map-record.ts";

const ringBytesAtFirst = 1024;
/** Each change is preceded by its length. */
const headBytes = 4;
const changesPerBlock = 512;
/** Sorting a block costs about as much as this many scans. */
const scansBeforeSorting = 16;

interface Block {
  scans: number;
  /** The positions of its changes within the block, ordered by key. */
  byKey?: Uint16Array;
}

export class ChangeHistory {
  readonly #changesMax: number;
  readonly #bytesMax: number;
  #ring: Uint8Array;
  /** Offsets of the changes, oldest first. No change wraps around the end of the ring. */
  #starts = new Queue<number>();
  /** Their versions. Not in the ring, where reading that of the oldest change would miss the cache. */
  #versions = new Queue<number>();
  #end = 0;
  /** The history is complete from this index on. */
  #earliest = 1;
  /** The number of changes before the oldest. Blocks count from the first change ever. */
  #dropped = 0;
  /** The blocks that were read and still have all their changes, by number. */
  readonly #blocks = new Map<number, Block>();

  constructor(changesMax: number = limits.watchHistoryMax, bytesMax: number = limits.watchHistoryBytesMax) {
    this.#changesMax = changesMax;
    this.#bytesMax = bytesMax;
    this.#ring = new Uint8Array(Math.min(ringBytesAtFirst, bytesMax));
  }

  /** `deleted` takes a record without a value. `decodeMapChange` reads the bytes. */
  push(kind: "written" | "deleted", version: number, record: Uint8Array): void {
    // First, because the usual limit is a power of two: one change more would double both queues.
    if (this.#starts.count === this.#changesMax) this.#forgetOldest();
    const byteLength = 1 + record.length;
    const start = this.#roomFor(headBytes + byteLength);
    writeUint32(this.#ring, start, byteLength);
    this.#ring[start + headBytes] = kind === "written" ? 1 : 0;
    this.#ring.set(record, start + headBytes + 1);
    this.#starts.push(start);
    this.#versions.push(version);
    this.#end = start + headBytes + byteLength;
  }

  /** Drops all changes. The next one is at `earliest` or later. */
  reset(earliest: number): void {
    this.#starts = new Queue();
    this.#versions = new Queue();
    this.#end = 0;
    this.#earliest = earliest;
    this.#blocks.clear();
  }

  /**
   * Changes of keys that start with `prefix`, in UTF-8. All changes of one index are returned together, even if that
   * exceeds `changesMax`, because a watcher continues with the next index. `expand` gives a change as watchers get it, if it is stored
   * in a shorter form.
   */
  read(
    prefix: Uint8Array,
    from: number,
    changesMax: number,
    expand?: (change: Uint8Array) => Uint8Array,
  ): Changes {
    if (from < this.#earliest) {
      // Index 0 means all changes, which may still be complete.
      if (from !== 0 || this.#earliest !== 1) return { kind: "compacted", earliest: this.#earliest };
    }
    const changes: MachineChange[] = [];
    let byteLength = 0;
    const { count } = this.#starts;
    const first = firstPosition(0, count, (place) => this.#versions.at(place) >= from);
    for (let place = this.#find(prefix, first); place < count; place = this.#find(prefix, place + 1)) {
      const bytes = expand?.(this.#at(place)) ?? this.#at(place);
      const index = this.#versions.at(place);
      byteLength += bytes.length;
      const isFull =
        changes.length >= changesMax || (changes.length > 0 && byteLength > limits.mapRangeBytesMax);
      if (isFull && changes.at(-1)?.index !== index) return { kind: "changes", changes, through: index - 1 };
      changes.push({ index, bytes: bytes.slice() });
    }
    const through = first < count ? this.#versions.at(count - 1) : Math.max(from - 1, 0);
    return { kind: "changes", changes, through };
  }

  /** The first place from `first` on whose key has the prefix, or the end. */
  #find(prefix: Uint8Array, first: number): number {
    let place = first;
    while (place < this.#starts.count && this.#compare(place, prefix, 0, prefix.length, prefix.length) !== 0)
      place += this.#maySkipBlock(place, prefix) ? changesPerBlock : 1;
    return place;
  }

  /** Whether a whole block begins at this place, and we know that none of its keys has the prefix. */
  #maySkipBlock(place: number, prefix: Uint8Array): boolean {
    const position = this.#dropped + place;
    if (position % changesPerBlock !== 0 || place + changesPerBlock > this.#starts.count) return false;
    const block = this.#blocks.get(position / changesPerBlock) ?? { scans: 0 };
    this.#blocks.set(position / changesPerBlock, block);
    if (++block.scans <= scansBeforeSorting) return false;
    const byKey = (block.byKey ??= this.#sortBlock(place));
    const compare = (at: number): number =>
      this.#compare(place + byKey[at]!, prefix, 0, prefix.length, prefix.length);
    const found = firstPosition(0, changesPerBlock, (at) => compare(at) >= 0);
    return found === changesPerBlock || compare(found) !== 0;
  }

  #sortBlock(place: number): Uint16Array {
    return Uint16Array.from({ length: changesPerBlock }, (_, at) => at).sort((one, other) => {
      const record = this.#recordAt(place + other);
      return this.#compare(place + one, this.#ring, record + keyStart, keyEnd(this.#ring, record));
    });
  }

  /** Compares the key at this place, or its first `bytesMax`, with `bytes[from … to)`. */
  #compare(place: number, bytes: Uint8Array, from: number, to: number, bytesMax = 0xffff): number {
    const record = this.#recordAt(place);
    const end = Math.min(keyEnd(this.#ring, record), record + keyStart + bytesMax);
    return compareKeys(this.#ring, record + keyStart, end, bytes, from, to);
  }

  #recordAt(place: number): number {
    return this.#starts.at(place) + headBytes + 1;
  }

  #at(place: number): Uint8Array {
    const from = this.#starts.at(place) + headBytes;
    return this.#ring.subarray(from, from + readUint32(this.#ring, from - headBytes));
  }

  /** Other changes of the same index count as dropped, too: watchers get all of an index or nothing. */
  #forgetOldest(): void {
    this.#earliest = this.#versions.take() + 1;
    this.#starts.take();
    if (this.#dropped % changesPerBlock === 0) this.#blocks.delete(this.#dropped / changesPerBlock);
    this.#dropped += 1;
  }

  /** Finds space: the ring grows up to its limit, then the oldest changes are dropped. */
  #roomFor(byteLength: number): number {
    assert(byteLength <= this.#bytesMax, "the history has room for the largest change");
    for (;;) {
      const start = this.#free(byteLength);
      if (start !== undefined) return start;
      if (this.#ring.length < this.#bytesMax) this.#grow();
      else this.#forgetOldest();
    }
  }

  #free(byteLength: number): number | undefined {
    if (this.#starts.count === 0) return byteLength <= this.#ring.length ? 0 : undefined;
    const oldest = this.#starts.peek();
    // Used bytes are between the oldest change and the end or, after wrapping around, outside of that.
    const hasWrapped = this.#end <= oldest;
    if (this.#end + byteLength <= (hasWrapped ? oldest : this.#ring.length)) return this.#end;
    return !hasWrapped && byteLength <= oldest ? 0 : undefined;
  }

  /** Doubles the ring, and moves all changes to its start. */
  #grow(): void {
    const grown = new Uint8Array(Math.min(this.#ring.length * 2, this.#bytesMax));
    const starts = new Queue<number>();
    let end = 0;
    for (let place = 0; place < this.#starts.count; place++) {
      const bytes = this.#at(place);
      const head = this.#starts.at(place);
      grown.set(this.#ring.subarray(head, head + headBytes + bytes.length), end);
      starts.push(end);
      end += headBytes + bytes.length;
    }
    this.#ring = grown;
    this.#starts = starts;
    this.#end = end;
  }
}
