/** Uses a journal as an agent does, over several restarts, and checks that it keeps what it must. */
import { thrownMessage } from "../core/arguments.ts";
import { equalBytes, type GroupName, groupName, present, type RecordNumber } from "../core/index.ts";
import type { DriverJournal, JournalCallbacks } from "../driver/index.ts";
import { demand, eventually } from "./cases.ts";
import { inParts } from "./damage.ts";

/** A place that holds one journal: a folder, a device, a bucket. */
export interface JournalPlace {
  /** Opens the journal in this place, or creates it if there is none, as an agent does when it starts. */
  open(callbacks: JournalCallbacks): DriverJournal;
  /**
   * Simulates a crash of the agent. The journals that were opened before are not used again. Records that were not
   * reported durable may be lost. The suite finds more bugs if some really are.
   */
  crash(): void | Promise<void>;
  /** Called after the test, to clean up. */
  remove?(): void | Promise<void>;
}

export const keptGroups: readonly GroupName[] = ["main", "other", "third"].map(groupName);

/** What a group's journal must hold. */
interface ExpectedRecords {
  /** All appended records, by number. */
  readonly appended: Map<number, Uint8Array>;
  /** The last record that was reported durable. */
  durable: number;
  /** The number of the next record. */
  next: number;
  /** The first record that is still needed. */
  neededFrom: number;
  /** How many records the last restart found. */
  found: number;
}

/** Knows every record that was appended and reported durable, and checks the journal against that. */
export class JournalChecker {
  readonly #place: JournalPlace;
  readonly #groups = new Map(
    keptGroups.map((group): [GroupName, ExpectedRecords] => [
      group,
      { appended: new Map(), durable: 0, next: 1, neededFrom: 1, found: 0 },
    ]),
  );
  #journal: DriverJournal | undefined;
  #life = 0;
  #calling = false;
  #failure: string | undefined;

  constructor(place: JournalPlace) {
    this.#place = place;
    this.open();
  }

  get journal(): DriverJournal {
    return present(this.#journal, "the journal is open");
  }

  of(group: GroupName): ExpectedRecords {
    return present(this.#groups.get(group), "the suite uses these groups only");
  }

  /** Number of records that were appended and not reported durable yet. */
  get owed(): number {
    return [...this.#groups.values()].reduce((sum, { next, durable }) => sum + next - 1 - durable, 0);
  }

  open(): void {
    this.#life += 1;
    const life = this.#life;
    const told = (what: () => void): void => {
      if (life !== this.#life) return;
      if (this.#calling) this.#failure ??= "the journal calls back from inside a call";
      what();
    };
    this.#journal = this.#place.open({
      onDurable: (group, through) => told(() => this.#onDurable(group, through)),
      onFailure: (error) => told(() => (this.#failure ??= `the journal failed: ${error.message}`)),
    });
    for (const group of keptGroups) this.#recover(group);
  }

  async crash(): Promise<void> {
    this.#life += 1;
    await this.#place.crash();
    this.open();
  }

  async close(): Promise<void> {
    let isClosed = false;
    this.journal.close((error) => {
      isClosed = true;
      if (error !== undefined) this.#failure ??= `the journal fails to close: ${thrownMessage(error)}`;
    });
    await eventually(() => isClosed, "close calls back");
    this.check();
  }

  append(group: GroupName, bytes: Uint8Array): RecordNumber {
    const kept = this.of(group);
    // Append in parts, like a record of many entries, or without a tail, like a vote. Overwrite the buffers right
    // after: the journal must copy them.
    const head = bytes.slice(0, kept.next % 3 === 0 ? bytes.length : bytes.length >> 1);
    const tail = inParts(bytes.subarray(head.length));
    const number = this.#call(() => this.journal.append(group, { head, tail }));
    for (const part of [head, ...tail]) part.fill(0xee);
    demand(number === kept.next, `the record behind ${kept.next - 1} has the number ${number}`);
    kept.appended.set(number, bytes);
    kept.next += 1;
    return number;
  }

  flush(): void {
    this.#call(() => this.journal.flush());
  }

  async settled(): Promise<void> {
    this.flush();
    await eventually(
      () => this.owed === 0 || this.#failure !== undefined,
      "everything that was flushed is durable",
    );
    this.check();
  }

  check(): void {
    demand(this.#failure === undefined, this.#failure ?? "");
  }

  /** Checks that `read` returns all appended records from this number on. */
  checkRead(group: GroupName, from: number): void {
    let number = from;
    for (const record of this.journal.read(group, from as RecordNumber)) {
      demand(
        record.number === number,
        `reading on from ${from}, record ${record.number} comes where ${number} should`,
      );
      demand(this.#is(group, number, record.bytes), `record ${number} is read with other bytes`);
      number += 1;
    }
    demand(number === this.of(group).next, `reading on from ${from} ends before record ${number}`);
  }

  #onDurable(group: GroupName, through: RecordNumber): void {
    const kept = this.of(group);
    if (through < kept.durable)
      this.#failure ??= `record ${kept.durable} was durable, and now only those up to ${through} are`;
    if (through >= kept.next) this.#failure ??= `record ${through} is durable before it was appended`;
    kept.durable = through;
  }

  #recover(group: GroupName): void {
    const { records, next, damaged } = this.journal.recover(group);
    demand(!damaged, `after a crash ${group} is reported as damaged, though no byte was changed`);
    const found = Array.from(records, (record) => new Uint8Array(record));
    const kept = this.of(group);
    kept.found = found.length;
    const first = next - found.length;
    for (const [at, bytes] of found.entries()) {
      demand(this.#is(group, first + at, bytes), `record ${first + at} came back with other bytes`);
    }
    demand(next > kept.durable, `record ${kept.durable} was durable, and is gone`);
    demand(
      first <= kept.neededFrom,
      `records from ${kept.neededFrom} on are needed, and come back from ${first} on`,
    );
    // Lost record numbers may be used again, for other records.
    for (const number of kept.appended.keys()) if (number >= next) kept.appended.delete(number);
    kept.next = next;
    kept.durable = next - 1;
  }

  release(group: GroupName, neededFrom: number): void {
    this.of(group).neededFrom = neededFrom;
    this.#call(() => this.journal.release(group, neededFrom as RecordNumber));
  }

  /** Restarts the group's journal: once the next record is durable, none of the earlier ones is needed. */
  beginAnew(group: GroupName): void {
    const kept = this.of(group);
    kept.neededFrom = kept.next;
    this.#call(() => this.journal.restart(group));
    // After `restart`, an agent starts the group from what `recover` returns.
    const { records, next } = this.journal.recover(group);
    demand(Array.from(records).length === 0, "right after `restart`, `recover` gives earlier records");
    demand(next === kept.next, "right after `restart`, `recover` gives another next number");
  }

  #is(group: GroupName, number: number, bytes: Uint8Array): boolean {
    const appended = this.of(group).appended.get(number);
    return appended !== undefined && equalBytes(appended, bytes);
  }

  #call<T>(call: () => T): T {
    this.#calling = true;
    try {
      return call();
    } finally {
      this.#calling = false;
    }
  }
}
