/** A disk in memory, for groups within one process. The data is lost when the process ends. */
import { isZero } from "../core/bytes.ts";
import { DiskError, type Disk, type DiskFile } from "./disk.ts";

const chunkBytes = 64 * 1024;

/** Bytes in chunks. A chunk of zeros takes no memory, because new segments are filled with zeros. */
class MemoryBytes {
  length = 0;
  readonly #chunks: Map<number, Uint8Array> = new Map();

  write(offset: number, bytes: Uint8Array): void {
    this.length = Math.max(this.length, offset + bytes.length);
    for (let from = 0; from < bytes.length;) {
      const number = Math.floor((offset + from) / chunkBytes);
      const within = (offset + from) % chunkBytes;
      const part = bytes.subarray(from, from + chunkBytes - within);
      from += part.length;
      let chunk = this.#chunks.get(number);
      if (chunk === undefined) {
        if (isZero(part)) continue;
        chunk = new Uint8Array(chunkBytes);
        this.#chunks.set(number, chunk);
      }
      chunk.set(part, within);
    }
  }

  read(offset: number, into: Uint8Array): number {
    const there = Math.max(0, Math.min(into.length, this.length - offset));
    for (let from = 0; from < there;) {
      const within = (offset + from) % chunkBytes;
      const count = Math.min(there - from, chunkBytes - within);
      const chunk = this.#chunks.get(Math.floor((offset + from) / chunkBytes));
      if (chunk === undefined) into.fill(0, from, from + count);
      else into.set(chunk.subarray(within, within + count), from);
      from += count;
    }
    return there;
  }
}

export class MemoryDisk implements Disk {
  readonly #soon: (task: () => void) => void;
  readonly #files: Map<string, MemoryBytes> = new Map();

  /** `soon` runs a task after the caller has returned. Syncs call back this way. */
  constructor(options: { readonly soon: (task: () => void) => void }) {
    this.#soon = options.soon;
  }

  list(): readonly string[] {
    return [...this.#files.keys()];
  }

  open(name: string, mode: "create" | "existing"): DiskFile {
    let bytes = this.#files.get(name);
    if (mode === "create") {
      if (bytes !== undefined) throw new DiskError("EEXIST", `${name} exists`);
      bytes = new MemoryBytes();
      this.#files.set(name, bytes);
    }
    if (bytes === undefined) throw new DiskError("ENOENT", `${name} does not exist`);
    const memory = bytes;
    return {
      name,
      byteLength: () => memory.length,
      read: (offset, into) => memory.read(offset, into),
      write: (offset, part) => memory.write(offset, part),
      sync: (done) => this.syncDirectory(done),
      syncNow() {},
      close() {},
    };
  }

  remove(name: string): void {
    if (!this.#files.delete(name)) throw new DiskError("ENOENT", `${name} does not exist`);
  }

  rename(from: string, to: string): void {
    const bytes = this.#files.get(from);
    if (bytes === undefined) throw new DiskError("ENOENT", `${from} does not exist`);
    if (this.#files.has(to)) throw new DiskError("EEXIST", `${to} exists`);
    this.#files.delete(from);
    this.#files.set(to, bytes);
  }

  syncDirectory(done: (error?: Error) => void): void {
    this.#soon(() => done());
  }

  syncDirectoryNow(): void {}
}
