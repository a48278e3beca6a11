/** The files of a folder as parts in the database: each write is a part, which is deleted soon after later writes have covered it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isZero } from "../core/bytes.ts";
import { lastNumber, type Part, type PartKey } from "./engine.ts";
import type { Writer } from "./writer.ts";

/** The numbers of a generation's files begin at a multiple of this. */
export const filesPerGeneration = 1e10;
const partBytesMax = 64 * 1024;
/** Batch size for deletes: each write to a reused segment covers parts, and deleting makes a transaction three times slower. */
const coveredMax = 64;

/** A part's range, trimmed where later parts overlap its ends. Overlaps in the middle are not tracked. */
interface Extent {
  readonly part: number;
  from: number;
  to: number;
}

export class StoredFile {
  readonly number: number;
  /** The length of the file. */
  end = 0;
  lastPart = 0;
  #extents: Extent[] = [];

  constructor(number: number) {
    this.number = number;
  }

  get partCount(): number {
    return this.#extents.length;
  }

  /** Notes a part. Returns those that it makes obsolete. */
  add({ part, at, length }: Part): readonly number[] {
    const end = at + length;
    const covered: number[] = [];
    for (const extent of at < this.end ? this.#extents : []) {
      if (at <= extent.from) extent.from = Math.max(extent.from, end);
      else if (end >= extent.to) extent.to = Math.min(extent.to, at);
      if (extent.from >= extent.to) covered.push(extent.part);
    }
    if (covered.length > 0) this.#extents = this.#extents.filter(({ from, to }) => from < to);
    this.#extents.push({ part, from: at, to: end });
    this.lastPart = part;
    this.end = Math.max(this.end, end);
    return covered;
  }
}

export interface LoadedFile {
  readonly path: string;
  readonly file: StoredFile;
  /** Parts that later ones have made obsolete. */
  readonly covered: number[];
}

export class StoredFiles {
  readonly writer: Writer;
  readonly byPath: Map<string, StoredFile> = new Map();
  /** Obsolete parts that are still stored. If we stop before we delete them, the next load finds them again. */
  readonly #covered: PartKey[] = [];
  #lastFile: number;

  constructor(writer: Writer, generation: number = writer.head.generation) {
    this.writer = writer;
    this.#lastFile = generation * filesPerGeneration;
  }

  /** Goes on from the files that the database has. */
  static loaded(writer: Writer, all: Iterable<LoadedFile>): StoredFiles {
    const files = new StoredFiles(writer);
    for (const { path, file, covered } of all) {
      files.byPath.set(path, file);
      files.#lastFile = Math.max(files.#lastFile, file.number);
      for (const part of covered) files.#covered.push([file.number, part]);
    }
    files.#deleteCovered();
    // A `replace` may have been killed before it deleted the older generation.
    const first = writer.head.generation * filesPerGeneration;
    if (first > 0) writer.delete([0, 0], [first - 1, lastNumber]);
    return files;
  }

  /** Replaces all stored files by these local ones. The old ones stay valid until the head names the new generation. */
  static async replace(writer: Writer, folder: string, paths: readonly string[]): Promise<void> {
    const generation = writer.head.generation + 1;
    const first = generation * filesPerGeneration;
    const files = new StoredFiles(writer, generation);
    writer.delete([first, 0], [lastNumber, lastNumber]);
    for (const path of paths) {
      files.write(files.create(path), 0, readFileSync(join(folder, path)));
      // oxlint-disable-next-line no-await-in-loop -- one file at a time is in memory
      await writer.flush();
    }
    await writer.flush({ generation, stopped: "" });
    writer.delete([0, 0], [first - 1, lastNumber]);
    await writer.flush();
  }

  create(path: string): StoredFile {
    const file = new StoredFile((this.#lastFile += 1));
    this.#name(file, path);
    return file;
  }

  write(file: StoredFile, offset: number, given: Uint8Array): void {
    let used = isZero(given) ? 0 : given.length;
    while (used > 0 && given[used - 1] === 0) used -= 1;
    for (let from = 0; from < given.length;) {
      const to = Math.max(from, Math.min(from + partBytesMax, used));
      // The last part's length includes the trailing zeros.
      const length = to === used ? given.length - from : to - from;
      const part = {
        file: file.number,
        part: file.lastPart + 1,
        at: offset + from,
        length,
        bytes: Buffer.from(given.subarray(from, to)),
      };
      this.writer.put(part);
      this.#add(file, part);
      from += length;
    }
  }

  rename(from: string, to: string): void {
    const file = this.byPath.get(from)!;
    this.byPath.delete(from);
    this.#name(file, to);
  }

  remove(path: string): void {
    const { number, partCount } = this.byPath.get(path)!;
    this.byPath.delete(path);
    this.writer.delete([number, 0], [number, lastNumber], partCount);
  }

  #name(file: StoredFile, path: string): void {
    this.byPath.set(path, file);
    this.writer.put({ file: file.number, part: 0, at: 0, length: 0, bytes: Buffer.from(path) });
  }

  #add(file: StoredFile, part: Part): void {
    for (const covered of file.add(part)) this.#covered.push([file.number, covered]);
    if (this.#covered.length >= coveredMax) this.#deleteCovered();
  }

  /** Deletes consecutive parts as one range. */
  #deleteCovered(): void {
    const keys = this.#covered.splice(0).toSorted((a, b) => a[0] - b[0] || a[1] - b[1]);
    let first = 0;
    for (const [at, [file, part]] of keys.entries()) {
      const next = keys[at + 1];
      if (next?.[0] === file && next[1] === part + 1) continue;
      this.writer.delete(keys[first]!, [file, part]);
      first = at + 1;
    }
  }
}
