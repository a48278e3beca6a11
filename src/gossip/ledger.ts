/**
 * Everything that one member wrote in one life: the newest entry of each key. Only the writer appends. Others copy all
 * of it, or all since their version, so a copy always equals the ledger at some version (G6) and nothing has to be
 * merged.
 */
import { assert, type AgentId } from "../core/index.ts";
import { Newest, type Numbered } from "./newest.ts";

/** `sequence` numbers the writer's entries: 1, 2, 3 … */
export interface Entry extends Numbered {
  /** Undefined: the writer has withdrawn the entry, which the value no longer depends on. */
  readonly content: Uint8Array | undefined;
}

/** Which part of a ledger an agent has. */
export interface Version {
  readonly writer: AgentId;
  /** Identifies one life of the writer. Unlike the generation of a `Card` it is random, so it does not order the lives. */
  readonly generation: number;
  /** The copy has all entries up to this sequence. */
  readonly through: number;
  /** Withdrawals up to this sequence are forgotten. A copy that ends before it needs the whole ledger. */
  readonly floor: number;
}

/** All changes of a ledger after `from`, up to `through`. From 0: the whole ledger. */
export interface Delta extends Version {
  readonly kind: "delta";
  readonly from: number;
  /** An agent whose copy passes this sequence sends a receipt to the writer. */
  readonly receiptAt: number;
  /** By sequence, only the newest of each key. */
  readonly entries: readonly Entry[];
}

/** The changed keys. `gap`: the delta starts after the end of our copy, or relies on withdrawals that we missed. */
export type DeltaResult = readonly string[] | "known" | "gap";

export class Ledger implements Version {
  readonly writer: AgentId;
  readonly generation: number;
  readonly #newest = new Newest<Entry>();
  through: number = 0;
  floor: number = 0;
  /** As in {@link Delta}. */
  receiptAt: number = 0;
  /** Total size of keys and contents. */
  byteLength: number = 0;

  constructor(writer: AgentId, generation: number) {
    this.writer = writer;
    this.generation = generation;
  }

  get count(): number {
    return this.#newest.count;
  }

  get(key: string): Entry | undefined {
    return this.#newest.get(key);
  }

  /** A snapshot, so callers may write while they iterate. */
  entries(): readonly Entry[] {
    return [...this.#newest.values()];
  }

  // ── for the writer ──

  write(key: string, content: Uint8Array | undefined): Entry {
    const entry = { key, sequence: this.through + 1, content };
    this.#put(entry);
    this.through = entry.sequence;
    return entry;
  }

  wantReceipts(): void {
    this.receiptAt = this.through;
  }

  /** Forgets withdrawals up to that sequence. */
  raiseFloor(floor: number): void {
    assert(floor <= this.through, "the floor is not beyond the last entry");
    if (floor <= this.floor) return;
    this.floor = floor;
    for (const { key, sequence, content } of this.#newest.values()) {
      if (content === undefined && sequence <= floor) this.#remove(key);
    }
  }

  // ── for copies ──

  /** What an agent with a copy up to `from` lacks. */
  since(from: number): Delta {
    const begin = from < this.floor ? 0 : from;
    const { writer, generation, through, floor } = this;
    return {
      kind: "delta",
      writer,
      generation,
      from: begin,
      through,
      floor,
      receiptAt: this.receiptAt,
      entries: [...this.#newest.since(begin)],
    };
  }

  /** As {@link since}, but undefined if keys and contents alone exceed `bytesMax`. Quick, however large the ledger is. */
  shortSince(from: number, bytesMax: number): Delta | undefined {
    let room = bytesMax;
    for (const entry of this.#newest.since(from < this.floor ? 0 : from)) {
      room -= sizeOf(entry) - entryBytes;
      if (room < 0) return undefined;
    }
    return this.since(from);
  }

  /** Applies a delta completely or not at all. */
  apply(delta: Delta): DeltaResult {
    if (delta.through <= this.through && delta.floor <= this.floor) return "known";
    const isWhole = delta.from === 0;
    if (!isWhole && (delta.from > this.through || delta.floor > this.through)) return "gap";
    const changed = new Set<string>();
    // The copy missed withdrawals that are forgotten by now: drop every key that the whole ledger lacks.
    if (delta.floor > this.through) {
      const kept = new Set(delta.entries.map(({ key }) => key));
      for (const { key } of this.#newest.values()) {
        if (kept.has(key)) continue;
        this.#remove(key);
        changed.add(key);
      }
    }
    for (const entry of delta.entries) {
      if (entry.sequence <= this.through) continue;
      this.#put(entry);
      changed.add(entry.key);
    }
    this.through = Math.max(this.through, delta.through);
    this.receiptAt = Math.max(this.receiptAt, delta.receiptAt);
    this.raiseFloor(delta.floor);
    return [...changed];
  }

  #put(entry: Entry): void {
    this.#remove(entry.key);
    this.#newest.add(entry);
    this.byteLength += sizeOf(entry);
  }

  #remove(key: string): void {
    const entry = this.#newest.get(key);
    if (entry === undefined) return;
    this.#newest.delete(key);
    this.byteLength -= sizeOf(entry);
  }
}

/** Overhead of an entry, beside its key and content. */
const entryBytes = 16;

function sizeOf({ key, content }: Entry): number {
  return entryBytes + key.length + (content?.length ?? 0);
}
