/**
 * Allocates memory for many small byte strings. An array for each (above 64 bytes they live outside the engine's heap)
 * takes a microsecond, eight times as long as the copy, so we pack them into slabs. The owner reports which bytes it no
 * longer uses. Once more than half of all bytes are wasted, it also moves the rest out of sparse slabs, so that at most
 * three quarters are ever wasted. Strings that were written together are often overwritten together, which empties
 * slabs without any moves.
 *
 * Empty slabs are reused, so a state that is constantly overwritten creates no garbage.
 */
import { assert } from "../core/index.ts";

const slabBytes = 16 * 1024;
/** Longer strings get their own array, whose cost hardly matters. */
const packedBytesMax = slabBytes / 8;
const sparesMax = 64;
/** For slabs over borrowed bytes (a snapshot's pieces), so that they are never reused. */
const noGeneration = -1;
/** This much may always be wasted. */
const wasteBytesMin = 4 * slabBytes;

interface Usage {
  usedBytes: number;
}

export class Slab {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** When this slab was created. Slabs of earlier generations are shared with a snapshot. */
  readonly generation: number;
  /** Its place in `Slabs.byId`, while it is in use. */
  id = 0;
  /** The slots from `#runStart` up to `#runEnd`. Those of a snapshot and of new keys are consecutive, and need no list. */
  #runStart = 0;
  #runEnd = 0;
  /** All other slots. Only the first `#count` are valid. We keep the array's length, because emptying it would free its memory. */
  readonly #slots: number[] = [];
  #count = 0;
  readonly #usage: Usage;
  #filled: number;
  #used = 0;
  /** Position in the list of sparse slabs; -1 if it is not in it. */
  sparseAt = -1;

  /** The first `filled` bytes are never written to. */
  constructor(bytes: Uint8Array, generation: number, usage: Usage, filled = 0) {
    this.#usage = usage;
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.generation = generation;
    this.#filled = filled;
  }

  /** The owner's numbers of the strings stored here. Some may have been replaced since. */
  get slots(): readonly number[] {
    const slots = this.#slots.slice(0, this.#count);
    for (let slot = this.#runStart; slot < this.#runEnd; slot++) slots.push(slot);
    return slots;
  }

  hasRoomFor(byteLength: number): boolean {
    return this.#filled + byteLength <= this.bytes.length;
  }

  /** Copies the bytes into the slab, and returns their offset. */
  add(slot: number, bytes: Uint8Array): number {
    assert(this.hasRoomFor(bytes.length), "a slab has room for what is put in");
    const from = this.#filled;
    this.#filled += bytes.length;
    this.bytes.set(bytes, from);
    this.use(slot, bytes.length);
    return from;
  }

  /** Marks bytes that the slab already contains as used. */
  use(slot: number, byteLength: number): void {
    this.#used += byteLength;
    this.#usage.usedBytes += byteLength;
    if (this.#runStart === this.#runEnd) this.#runStart = this.#runEnd = slot;
    if (slot === this.#runEnd) this.#runEnd += 1;
    else this.#slots[this.#count++] = slot;
  }

  /** Marks bytes as unused, and returns how many are still used. */
  release(byteLength: number): number {
    this.#used -= byteLength;
    this.#usage.usedBytes -= byteLength;
    assert(this.#used >= 0, "only what is used is released");
    return this.#used;
  }

  clear(): void {
    assert(this.#used === 0, "nothing in a slab that is cleared is used");
    this.#filled = 0;
    this.#count = 0;
    this.#runEnd = this.#runStart;
  }
}

/** Slabs by their ids. No slab has the id 0. */
export type SlabsById = readonly (Slab | undefined)[];

export class Slabs {
  /** Owners store ids, because the garbage collector would have to follow a reference for each string. */
  readonly byId: (Slab | undefined)[] = [undefined];
  readonly #freeIds: number[] = [];
  #generation = 0;
  readonly #usage: Usage = { usedBytes: 0 };
  /** Bytes of the current slab and of all others that are in use. */
  heldBytes: number = 0;
  /** The first slab has no room, so that an empty state takes no memory. */
  #current = this.#hold(new Slab(new Uint8Array(0), 0, this.#usage));
  /**
   * Slabs that are at most a quarter used, except for the current one. An array and not a `Set`: with many changes, a
   * `Set` keeps allocating new tables, and an old one that the collector has promoted keeps all later ones alive.
   */
  readonly #sparse: Slab[] = [];
  /** Empty slabs of the current generation. */
  #spares: Slab[] = [];

  /** Starts a new generation: a snapshot now reads the existing slabs, so they must not be reused. Their ids may be. */
  share(): SlabsById {
    this.#generation += 1;
    this.#spares = [];
    return [...this.byId];
  }

  roomFor(byteLength: number): Slab {
    if (byteLength > packedBytesMax)
      return this.#hold(new Slab(new Uint8Array(byteLength), this.#generation, this.#usage));
    if (!this.#current.hasRoomFor(byteLength))
      this.#continueIn(
        this.#spares.pop() ?? new Slab(new Uint8Array(slabBytes), this.#generation, this.#usage),
      );
    return this.#current;
  }

  /** Wraps these bytes in a slab. They are neither copied nor written to. */
  slabOf(bytes: Uint8Array): Slab {
    if (this.#current.bytes !== bytes)
      this.#continueIn(new Slab(bytes, noGeneration, this.#usage, bytes.length));
    return this.#current;
  }

  #continueIn(slab: Slab): void {
    const full = this.#current;
    this.#current = this.#hold(slab);
    // The full slab may be sparse or empty already.
    this.release(full, 0);
  }

  #hold(slab: Slab): Slab {
    this.heldBytes += slab.bytes.length;
    slab.id = this.#freeIds.pop() ?? this.byId.length;
    this.byId[slab.id] = slab;
    return slab;
  }

  release(slab: Slab, byteLength: number): void {
    const used = slab.release(byteLength);
    if (slab === this.#current) return;
    if (used === 0) this.#recycle(slab);
    else if (used <= slab.bytes.length / 4 && slab.sparseAt < 0) {
      slab.sparseAt = this.#sparse.length;
      this.#sparse.push(slab);
    }
  }

  /** A sparse slab whose contents the owner should move, if too much memory is wasted. */
  takeSparse(): Slab | undefined {
    if (this.heldBytes <= 2 * this.#usage.usedBytes + wasteBytesMin) return undefined;
    const slab = this.#sparse.pop();
    if (slab !== undefined) slab.sparseAt = -1;
    return slab;
  }

  #recycle(slab: Slab): void {
    this.heldBytes -= slab.bytes.length;
    this.byId[slab.id] = undefined;
    this.#freeIds.push(slab.id);
    if (slab.sparseAt >= 0) this.#removeSparse(slab);
    const isReusable = slab.bytes.length === slabBytes && slab.generation === this.#generation;
    if (!isReusable || this.#spares.length >= sparesMax) return;
    slab.clear();
    this.#spares.push(slab);
  }

  /** Fills the gap with the last one. */
  #removeSparse(slab: Slab): void {
    const last = this.#sparse.pop();
    if (last !== undefined && last !== slab) {
      this.#sparse[slab.sparseAt] = last;
      last.sparseAt = slab.sparseAt;
    }
    slab.sparseAt = -1;
  }
}
