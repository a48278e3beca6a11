/**
 * The records of a store (`map-record.ts`) by key, each with its version and hash.
 *
 * Most of an agent's garbage collection under load would come from one object per write. So everything
 * is stored as numbers in pages and bytes in slabs, which are reused. A frozen view shares both; a later change
 * copies only the page that it touches.
 */
import {
  assert,
  ByteReader,
  ByteWriter,
  emptyBytes,
  encodeText,
  hasAt,
  joinWords,
  limits,
  MalformedError,
  present,
  readUint16,
  readUint32,
  readUint53,
  type Steps,
  writeUint53,
} from "../core/index.ts";
import { requireText } from "../core/text.ts";
import { ChangeHistory } from "./change-history.ts";
import { digestOf, emptyHash, HashSum, hashView } from "./hash.ts";
import { KeyIndex } from "./key-index.ts";
import { compareKeys, KeyOrder } from "./key-order.ts";
import type { HashKey } from "./keyed-hash.ts";
import { checkRecord, keyEnd, keyStart, recordKey } from "./map-record.ts";
import { PieceReader } from "./pieces.ts";
import { type Slab, Slabs, type SlabsById } from "./slabs.ts";

export interface VersionedRecord {
  /** Index of the command that wrote it. */
  readonly version: number;
  /** A view that the next change may overwrite. */
  readonly record: Uint8Array;
}

interface KeyedRecord extends VersionedRecord {
  readonly key: string;
}

/** The data of `pageSlots` consecutive slots. */
interface Page {
  readonly numbers: Int32Array;
  /** When this page was created. Pages of earlier generations are shared with a frozen view. */
  readonly generation: number;
}

/** Fields of a slot. Its record is `bytes[from … from + byteLength)` of the slab with that id (0: free); `a` to `d` are its hash. */
const at = {
  slab: 0,
  from: 1,
  byteLength: 2,
  versionLow: 3,
  versionHigh: 4,
  a: 5,
  b: 6,
  c: 7,
  d: 8,
} as const;
const numbersPerSlot = 9;
const pageBits = 7;
const pageSlots = 1 << pageBits;
const slotMask = pageSlots - 1;
const twoTo32 = 0x1_0000_0000;

/** In snapshots: index of the last change, and number of records. */
const headBytes = 16;
/** Start small: most states are, and a full piece for each would be wasted. */
const pieceBytesAtFirst = 4096;
/** In snapshots, before each record: its version and length. */
const entryHeadBytes = 12;
/** We size the index by the number of records that a snapshot claims, up to this one: a forged number costs 16 MiB at most. */
const trustedCountMax = 2 ** 20;

export class Records {
  readonly hashKey: HashKey;
  readonly history: ChangeHistory = new ChangeHistory();
  /** Index of the last command that changed anything; 0 if there was none. */
  changedAt: number = 0;
  readonly #index: KeyIndex;
  readonly #order = new KeyOrder((slot, bytes, from, to) => this.#compare(slot, bytes, from, to));
  readonly #pages: Page[] = [];
  readonly #slabs = new Slabs();
  readonly #free: number[] = [];
  #slots = 0;
  #generation = 0;
  readonly #hash = emptyHash();
  /** Sum of the hashes of all records with their versions. */
  readonly sum: HashSum = new HashSum();

  constructor(hashKey: HashKey, expectedCount = 0) {
    this.hashKey = hashKey;
    this.#index = new KeyIndex(
      hashKey,
      (slot, bytes, from, to) => this.#isKeyOf(slot, bytes, from, to),
      expectedCount,
    );
  }

  get size(): number {
    return this.#index.count;
  }

  /** Bytes allocated for records, except for spare slabs: at most four times what they use, plus five slabs. */
  get heldBytes(): number {
    return this.#slabs.heldBytes;
  }

  /** The record of this key, in UTF-8. Throws `MalformedError` if the key is not text. */
  get(key: Uint8Array): VersionedRecord | undefined {
    return this.#find(key, 0, key.length);
  }

  /** The record with the same key as `record`. Throws like {@link get}. */
  getSameKey(record: Uint8Array): VersionedRecord | undefined {
    return this.#find(record, keyStart, keyEnd(record));
  }

  /** Stores a copy of the record under its key. `version`: index of the command. Throws like {@link get}. */
  set(record: Uint8Array, version: number): void {
    const end = keyEnd(record);
    const found = this.#index.find(record, keyStart, end);
    const slot = found < 0 ? this.#newSlot(record, keyStart, end) : found;
    if (found < 0) this.#order.add(slot, record, keyStart, end);
    else this.#release(slot);
    const slab = this.#slabs.roomFor(record.length);
    this.#put(slot, slab, slab.add(slot, record), record.length, version);
    this.#compactSlabs();
  }

  /**
   * Stores the record `bytes[from … from + byteLength)` of a snapshot without a copy, so the bytes must never change. Throws
   * `MalformedError` unless its key sorts after all others.
   */
  keep(bytes: Uint8Array, from: number, byteLength: number, version: number): void {
    checkRecord(bytes, from, from + byteLength);
    const end = keyEnd(bytes, from);
    if (!this.#order.isBehindAll(bytes, from + keyStart, end))
      throw new MalformedError("a snapshot's keys do not rise");
    const slot = this.#newSlot(bytes, from + keyStart, end);
    this.#order.append(slot);
    const slab = this.#slabs.slabOf(bytes);
    slab.use(slot, byteLength);
    this.#put(slot, slab, from, byteLength, version);
  }

  #put(slot: number, slab: Slab, from: number, byteLength: number, version: number): void {
    const { numbers } = this.#ownPage(slot);
    const first = firstOf(slot);
    numbers[first + at.slab] = slab.id;
    numbers[first + at.versionLow] = version;
    numbers[first + at.versionHigh] = version / twoTo32;
    numbers[first + at.from] = from;
    numbers[first + at.byteLength] = byteLength;

    const hash = this.#hash;
    hashView(slab.view, from, from + byteLength, hash, version | 0, Math.floor(version / twoTo32));
    numbers[first + at.a] = hash.a;
    numbers[first + at.b] = hash.b;
    numbers[first + at.c] = hash.c;
    numbers[first + at.d] = hash.d;
    this.sum.add(hash);
    this.changedAt = version;
  }

  /** Deletes the record, after passing it to `use`. Returns false if there was none. Throws like {@link get}. */
  delete(key: Uint8Array, index: number, use: (record: Uint8Array) => void = () => {}): boolean {
    const slot = this.#slotOf(key, 0, key.length);
    if (slot < 0) return false;
    use(this.#recordAt(slot).record);
    this.#index.delete(slot, key, 0, key.length);
    this.#order.delete(slot, key);
    this.#free.push(slot);
    this.#release(slot);
    this.#ownPage(slot).numbers[firstOf(slot) + at.slab] = 0;
    this.changedAt = index;
    this.#compactSlabs();
    return true;
  }

  /** Records from `key` on, in key order. Don't change anything while reading. */
  *from(key: string): Generator<KeyedRecord, void, undefined> {
    for (const slot of this.#order.slotsFrom(encodeText(key))) {
      const { version, record } = this.#recordAt(slot);
      yield { key: recordKey(record), version, record };
    }
  }

  /** The first record whose key begins with these bytes. Cheaper than `from`. */
  firstWith(prefix: Uint8Array): Uint8Array | undefined {
    const slot = this.#order.firstFrom(prefix);
    if (slot === undefined || this.#compare(slot, prefix, 0, prefix.length, prefix.length) !== 0)
      return undefined;
    return this.#recordAt(slot).record;
  }

  /** All records as they are now, in key order, to be read once. Takes time in proportion to the pages and slabs. */
  freeze(): Iterable<VersionedRecord> {
    const slabs = this.#slabs.share();
    this.#generation += 1;
    return recordsAt([...this.#pages], slabs, this.#order.freeze());
  }

  /** Keeps the records, as if the last change was at that index. No history reaches back beyond it. */
  moveTo(index: number): void {
    this.changedAt = index;
    this.history.reset(index + 1);
  }

  /** Covers all records and the index of the last change, which determines what watchers are told after a restore. */
  digest(): Uint8Array {
    const bytes = new Uint8Array(24);
    bytes.set(this.sum.toBytes());
    writeUint53(bytes, 16, this.changedAt);
    return digestOf(bytes);
  }

  snapshot(): Iterable<Uint8Array> {
    return snapshotPieces(this.changedAt, this.size, this.freeze());
  }

  /** Takes time in proportion to the records. */
  checkInvariants(): void {
    this.#order.checkInvariants();
    assert(this.size + this.#free.length === this.#slots, "a slot is used or free");
    let count = 0;
    let before: string | undefined;
    for (const slot of this.#order.slotsFrom(emptyBytes)) {
      count += 1;
      const { record } = this.#recordAt(slot);
      const end = keyEnd(record);
      assert(before === undefined || before < recordKey(record), "keys rise");
      before = recordKey(record);
      assert(this.#index.find(record, keyStart, end) === slot, "a key is found where it lies");
    }
    assert(count === this.size, "every key is in the order");
  }

  #find(bytes: Uint8Array, from: number, to: number): VersionedRecord | undefined {
    const slot = this.#slotOf(bytes, from, to);
    return slot < 0 ? undefined : this.#recordAt(slot);
  }

  /** -1 if there is none. */
  #slotOf(bytes: Uint8Array, from: number, to: number): number {
    const slot = this.#index.find(bytes, from, to);
    // Stored keys are text; others have to be checked.
    if (slot < 0) requireText(bytes, from, to);
    return slot;
  }

  #isKeyOf(slot: number, bytes: Uint8Array, from: number, to: number): boolean {
    const slab = this.#slabAt(slot)!.bytes;
    const start = this.#numberAt(slot, at.from);
    return readUint16(slab, start) === to - from && hasAt(slab, start + keyStart, bytes, from, to);
  }

  /** Compares the slot's key, or its first `bytesMax`, with `bytes[from … to)`. */
  #compare(slot: number, bytes: Uint8Array, from: number, to: number, bytesMax = 0xffff): number {
    const slab = this.#slabAt(slot)!.bytes;
    const record = this.#numberAt(slot, at.from);
    const start = record + keyStart;
    return compareKeys(slab, start, start + Math.min(readUint16(slab, record), bytesMax), bytes, from, to);
  }

  /** Gives the key, which is `bytes[from … to)`, a slot. Throws `MalformedError` if it is not text. */
  #newSlot(bytes: Uint8Array, from: number, to: number): number {
    requireText(bytes, from, to);
    const slot = this.#free.pop() ?? this.#slots++;
    this.#index.add(slot, bytes, from, to);
    return slot;
  }

  /** The slot's page, copied first if a frozen view shares it. */
  #ownPage(slot: number): Page {
    const number = slot >> pageBits;
    const page = this.#pages[number];
    if (page?.generation === this.#generation) return page;
    const own = {
      numbers: page?.numbers.slice() ?? new Int32Array(pageSlots * numbersPerSlot),
      generation: this.#generation,
    };
    assert(number <= this.#pages.length, "pages are added one by one");
    this.#pages[number] = own;
    return own;
  }

  /** Removes the slot's record from the sum and releases its bytes. */
  #release(slot: number): void {
    const { numbers } = this.#pages[slot >> pageBits]!;
    const first = firstOf(slot);
    const hash = this.#hash;
    hash.a = numbers[first + at.a]!;
    hash.b = numbers[first + at.b]!;
    hash.c = numbers[first + at.c]!;
    hash.d = numbers[first + at.d]!;
    this.sum.subtract(hash);
    this.#slabs.release(this.#slabAt(slot)!, numbers[first + at.byteLength]!);
  }

  /** Moves records out of sparse slabs while too much memory is wasted. */
  #compactSlabs(): void {
    for (let slab = this.#slabs.takeSparse(); slab !== undefined; slab = this.#slabs.takeSparse()) {
      for (const slot of slab.slots) if (this.#slabAt(slot) === slab) this.#move(slot, slab);
    }
  }

  #slabAt(slot: number): Slab | undefined {
    return this.#slabs.byId[this.#numberAt(slot, at.slab)];
  }

  #numberAt(slot: number, field: number): number {
    return this.#pages[slot >> pageBits]!.numbers[firstOf(slot) + field]!;
  }

  #recordAt(slot: number): VersionedRecord {
    return recordAt(this.#pages, this.#slabs.byId, slot);
  }

  #move(slot: number, slab: Slab): void {
    const { numbers } = this.#ownPage(slot);
    const first = firstOf(slot);
    const { record } = this.#recordAt(slot);
    const room = this.#slabs.roomFor(record.length);
    numbers[first + at.from] = room.add(slot, record);
    numbers[first + at.slab] = room.id;
    this.#slabs.release(slab, record.length);
  }
}

/** Each piece holds whole records, as many as fit. This is the only copy of a record on its way out. */
function* snapshotPieces(
  changedAt: number,
  size: number,
  records: Iterable<VersionedRecord>,
): Generator<Uint8Array, void, undefined> {
  let writer = new ByteWriter(pieceBytesAtFirst).uint53(changedAt).uint53(size);
  for (const { version, record } of records) {
    if (writer.byteLength + entryHeadBytes + record.length > limits.snapshotPieceBytesMax) {
      yield writer.finish();
      writer = new ByteWriter(limits.snapshotPieceBytesMax);
    }
    writer.uint53(version).bytes(record);
  }
  yield writer.finish();
}

/**
 * Reads the records of a snapshot. Throws `MalformedError`.
 *
 * Records stay in the pieces that they came in. One array for the whole snapshot would make a start with a million keys 24 % cheaper
 * (fewer full garbage collections), but one record would keep all of it alive. Arrays of 4 MiB would gain 8 %, a reused read buffer 4 %,
 * and reading records where they lie in the file's pieces 3 %.
 */
export function* readRecords(pieces: Iterable<Uint8Array>, hashKey: HashKey): Steps<Records> {
  const reader = new PieceReader(pieces);
  const head = new ByteReader(reader.take(headBytes));
  const changedAt = head.uint53();
  const size = head.uint53();
  const records = new Records(hashKey, Math.min(size, trustedCountMax));
  for (let count = 0; count < size; count++) {
    const entry = reader.find(entryHeadBytes);
    const version = readUint53(reader.bytes, entry);
    const byteLength = readUint32(reader.bytes, entry + 8);
    const from = reader.find(byteLength);
    if (version < 1 || version > changedAt)
      throw new MalformedError("a record's version is not one of its state's own");
    records.keep(reader.bytes, from, byteLength, version);
    if (reader.shouldPause()) yield;
  }
  reader.end();
  records.moveTo(changedAt);
  return records;
}

function* recordsAt(
  pages: readonly Page[],
  slabs: SlabsById,
  slots: Iterable<number>,
): Generator<VersionedRecord, void, undefined> {
  for (const slot of slots) yield recordAt(pages, slabs, slot);
}

/** Start of the slot's fields in its page. */
function firstOf(slot: number): number {
  return (slot & slotMask) * numbersPerSlot;
}

function recordAt(pages: readonly Page[], slabs: SlabsById, slot: number): VersionedRecord {
  const { numbers } = pages[slot >> pageBits]!;
  const first = firstOf(slot);
  const from = numbers[first + at.from]!;
  const { bytes } = present(slabs[numbers[first + at.slab]!], "a key's slot has its record");
  return {
    version: joinWords(numbers[first + at.versionHigh]!, numbers[first + at.versionLow]! >>> 0),
    record: bytes.subarray(from, from + numbers[first + at.byteLength]!),
  };
}
