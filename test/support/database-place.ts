/** A disk in a database for the acceptance tests, and an engine in memory that can fail. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { assert } from "../../src/core/assert.ts";
import { notDone } from "../../src/core/errors.ts";
import { NodeDisk } from "../../src/files/node-disk.ts";
import type { Disk } from "../../src/journal/disk.ts";
import { journalOn, type JournalSubject } from "../../src/testing/journals.ts";
import type { Engine, Head, Part, PartKey, Transaction } from "../../src/database/engine.ts";
import { mirroredDisk } from "../../src/database/mirrored-disk.ts";
import { FileLoader } from "../../src/database/file-loader.ts";
import { Writer } from "../../src/database/writer.ts";

const compare = ({ file, part }: Part, key: PartKey): number => file - key[0] || part - key[1];

export class MemoryEngine implements Engine {
  readonly name = "memory://";
  readonly limits: Engine["limits"] = { bytes: 100_000, operations: 5 };
  stored: Head | undefined;
  rows: Part[] = [];
  /** Faults for the next transactions, in order. */
  readonly fates: ("lost" | "answerLost")[] = [];

  async head(): Promise<Head | undefined> {
    return this.stored;
  }

  async commit(expected: Head | "none" | "any", { head, puts, deletes }: Transaction): Promise<boolean> {
    await nextTurn();
    const isDeleted = (row: Part): boolean =>
      deletes.some(([first, last]) => compare(row, first) >= 0 && compare(row, last) <= 0);
    assert(puts.length + deletes.length <= this.limits.operations, "a transaction keeps the limits");
    assert(
      !puts.some(isDeleted) && new Set(puts.map(({ file, part }) => `${file} ${part}`)).size === puts.length,
      "a part is changed once",
    );
    const fate = this.fates.shift();
    const fits = expected === "any" || JSON.stringify(expected) === JSON.stringify(this.stored ?? "none");
    if (fits && fate !== "lost") {
      const kept = this.rows.filter(
        (row) => !isDeleted(row) && !puts.some(({ file, part }) => compare(row, [file, part]) === 0),
      );
      [this.stored, this.rows] = [head, [...kept, ...puts].toSorted((a, b) => compare(a, [b.file, b.part]))];
    }
    if (fate !== undefined) throw notDone("CANNOT_CONNECT", "The connection broke.", "");
    return fits;
  }

  async parts(after: readonly PartKey[], count: number): Promise<readonly (readonly Part[])[]> {
    assert(after.length <= this.limits.operations, "a read keeps the limits");
    return after.map((key) => this.rows.filter((row) => compare(row, key) > 0).slice(0, count));
  }

  async room(): Promise<number> {
    return Infinity;
  }

  async close(): Promise<void> {}
}

export class DatabasePlace {
  readonly #engine: Engine;
  readonly #folder = mkdtempSync(join(tmpdir(), "quorate-place-"));
  #opened: { readonly writer: Writer; readonly local: NodeDisk; readonly disk: Disk } | undefined;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  open(): Disk {
    return this.#opened!.disk;
  }

  /** Takes over, with nothing but what the database has. */
  async crash(): Promise<void> {
    const before = this.#opened;
    before?.writer.close();
    let writer: Writer | undefined;
    // The previous writer's last transaction may still commit.
    while (writer === undefined) writer = await Writer.take(this.#engine, await this.#engine.head(), {});
    const folder = mkdtempSync(join(this.#folder, "copy-"));
    mkdirSync(join(folder, "journal"));
    const files = await new FileLoader(this.#engine, folder).load(writer);
    const local = new NodeDisk(join(folder, "journal"));
    this.#opened = { writer, local, disk: mirroredDisk({ local, files, prefix: "journal/" }) };
    before?.local.close();
  }

  async remove(): Promise<void> {
    await this.#opened?.writer.release();
    this.#opened?.local.close();
    await this.#engine.close();
    rmSync(this.#folder, { recursive: true });
  }
}

/** `open` returns an engine with an empty data folder. */
export function journalIn(open: () => Promise<Engine>): JournalSubject {
  return {
    seeds: 1,
    createPlace: async () => {
      const place = new DatabasePlace(await open());
      await place.crash();
      return journalOn(() => place).createPlace();
    },
  };
}
