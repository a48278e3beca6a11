/** A simulated journal. Records become durable with a sync, and old ones are dropped by whole segments. */
import { assert } from "../../core/assert.ts";
import { concatBytes } from "../../core/bytes.ts";
import type { RecordNumber } from "../../core/ids.ts";
import { pbftCodec } from "../../pbft/codec.ts";
import type { PbftRecord } from "../../pbft/messages.ts";
import { Violation } from "../violation.ts";

export class SimulatedJournal {
  #records: PbftRecord[] = [];
  /** Number of dropped records. */
  #dropped = 0;
  #durable = 0;
  /** Numbers of the newest durable view and base. Without them, a crash would make the member forget its promises. */
  readonly #newest = { standing: Infinity, base: Infinity };
  readonly #segmentRecords: number;
  readonly #onDurable: (record: PbftRecord) => void;

  constructor(segmentRecords: number, onDurable: (record: PbftRecord) => void) {
    this.#segmentRecords = segmentRecords;
    this.#onDurable = onDurable;
  }

  /** Number of the last record; 0: none. */
  get last(): number {
    return this.#dropped + this.#records.length;
  }

  get durable(): number {
    return this.#durable;
  }

  push(record: PbftRecord): void {
    this.#records.push(record);
  }

  synced(through: number): void {
    while (this.#durable < through) {
      const record = this.#records[this.#durable - this.#dropped]!;
      this.#durable += 1;
      if (record.kind === "standing" || record.kind === "base") this.#newest[record.kind] = this.#durable;
      this.#onDurable(record);
    }
  }

  from(number: number): PbftRecord[] {
    assert(number > this.#dropped, "dropped records can't be read");
    return this.#records.slice(number - 1 - this.#dropped);
  }

  release(neededFrom: RecordNumber): void {
    if (neededFrom > Math.min(this.#newest.standing, this.#newest.base))
      throw new Violation("recovery", "a member releases its view or base before the next one is on disk");
    const unneeded = neededFrom - 1 - this.#dropped;
    const count = unneeded - (unneeded % this.#segmentRecords);
    if (count === 0) return;
    this.#records = this.#records.slice(count);
    this.#dropped += count;
  }

  /** `surviving`: the share of the unsynced records that survives, from the first on. */
  crash(surviving: number): void {
    this.synced(this.#durable + Math.floor((this.last - this.#durable) * surviving));
    this.#records = this.#records.slice(0, this.#durable - this.#dropped);
  }

  /** The records, encoded and decoded again. */
  recover(): PbftRecord[] {
    this.#records = this.#records.map((record) => {
      const { head, tail } = pbftCodec.encodeRecord(record);
      return pbftCodec.decodeRecord(concatBytes([head, ...tail]));
    });
    return this.#records;
  }
}
