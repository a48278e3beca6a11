/** Records the calls of `node:fs` for the files of a folder. The system executes them too, but every other read or write only handles half of the bytes, as systems may do. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { dirname, relative } from "node:path";

/** Paths are relative to the folder. `file` and `begun` are numbers of the calls that opened the file and started the sync. */
export type FileCall =
  | { readonly kind: "open"; readonly path: string; readonly truncates: boolean }
  | { readonly kind: "write"; readonly file: number; readonly offset: number; readonly bytes: Uint8Array }
  | { readonly kind: "sync"; readonly file: number }
  | { readonly kind: "synced"; readonly begun: number }
  | { readonly kind: "makeFolder" | "remove"; readonly path: string }
  | { readonly kind: "rename" | "link"; readonly from: string; readonly to: string };

type Done = (error: NodeJS.ErrnoException | null) => void;
type Data = string | Uint8Array;

const real = { ...fs };

export class FileRecorder {
  readonly calls: FileCall[] = [];
  readonly #root: string;
  /** By descriptor. */
  readonly #open = new Map<number, { readonly file: number; position: number }>();
  readonly #recording: object;
  #isShort = false;

  /** Records all calls of `node:fs` until `stop`. */
  constructor(root: string) {
    this.#root = root;
    this.#recording = { ...this.#filesOpened(), ...this.#bytes(), ...this.#syncs(), ...this.#names() };
    replace(this.#recording);
  }

  stop(): void {
    replace(Object.fromEntries(Object.entries(real).filter(([name]) => name in this.#recording)));
  }

  /** Returns the number of the call. */
  #note(call: FileCall): number {
    return this.calls.push(call) - 1;
  }

  /** The relative path; undefined for a file elsewhere. */
  #placeOf(path: string | URL): string | undefined {
    // Node loads modules by URL through the same functions.
    if (typeof path !== "string") return undefined;
    const place = relative(this.#root, path);
    return place.startsWith("..") ? undefined : place;
  }

  #filesOpened(): object {
    const openSync = (path: string, flags: string | number = "r", mode?: number): number => {
      const descriptor = real.openSync(path, flags, mode);
      const place = this.#placeOf(path);
      const truncates = typeof flags === "string" && flags.startsWith("w");
      if (place !== undefined)
        this.#open.set(descriptor, {
          file: this.#note({ kind: "open", path: place, truncates }),
          position: 0,
        });
      return descriptor;
    };
    const closeSync = (descriptor: number): void => {
      this.#open.delete(descriptor);
      real.closeSync(descriptor);
    };
    const close = (descriptor: number, done: Done): void => {
      this.#open.delete(descriptor);
      real.close(descriptor, done);
    };
    return { openSync, closeSync, close };
  }

  #bytes(): object {
    const writeSync = (
      descriptor: number,
      bytes: Uint8Array,
      from = 0,
      length?: number,
      at?: number,
    ): number => {
      const end = from + this.#part(length ?? bytes.length - from);
      const open = this.#open.get(descriptor);
      const offset = at ?? open?.position ?? 0;
      const count = real.writeSync(descriptor, bytes, from, end - from, open === undefined ? at : offset);
      if (open === undefined) return count;
      const written = bytes.slice(from, from + count);
      this.#note({ kind: "write", file: open.file, offset, bytes: written });
      if (at === undefined) open.position += count;
      return count;
    };
    const readSync = (
      descriptor: number,
      into: Uint8Array,
      from: number,
      length: number,
      at: number,
    ): number => real.readSync(descriptor, into, from, this.#part(length), at);
    // Like Node's own, this loops until all bytes are written.
    const write = (to: string | number, data: Data, flags: string, mode?: number): void => {
      const descriptor = typeof to === "number" ? to : fs.openSync(to, flags, mode);
      const open = this.#open.get(descriptor);
      if (flags === "a" && open !== undefined) open.position = real.fstatSync(descriptor).size;
      const bytes = Buffer.from(data);
      for (let written = 0; written < bytes.length;) written += writeSync(descriptor, bytes, written);
      if (typeof to !== "number") fs.closeSync(descriptor);
    };
    return {
      writeSync,
      readSync,
      writeFileSync: (to: string | number, data: Data, options?: { mode?: number }) =>
        write(to, data, "w", options?.mode),
      appendFileSync: (to: string | number, data: Data) => write(to, data, "a"),
    };
  }

  #part(length: number): number {
    this.#isShort = !this.#isShort;
    return this.#isShort ? Math.ceil(length / 2) : length;
  }

  #syncs(): object {
    const now = (sync: (descriptor: number) => void) => (descriptor: number) => {
      const done = this.#syncing(descriptor);
      sync(descriptor);
      done();
    };
    const later = (sync: (descriptor: number, done: Done) => void) => (descriptor: number, done: Done) => {
      const synced = this.#syncing(descriptor);
      sync(descriptor, (error) => {
        if (error === null) synced();
        done(error);
      });
    };
    return {
      fsyncSync: now(real.fsyncSync),
      fdatasyncSync: now(real.fdatasyncSync),
      fsync: later(real.fsync),
      fdatasync: later(real.fdatasync),
    };
  }

  #syncing(descriptor: number): () => void {
    const open = this.#open.get(descriptor);
    if (open === undefined) return () => {};
    const begun = this.#note({ kind: "sync", file: open.file });
    return () => this.#note({ kind: "synced", begun });
  }

  #names(): object {
    const removed = (path: string): void => {
      const place = this.#placeOf(path);
      if (place !== undefined) this.#note({ kind: "remove", path: place });
    };
    const named = (kind: "rename" | "link", from: string, to: string): void => {
      const [before, after] = [this.#placeOf(from), this.#placeOf(to)];
      if (before !== undefined && after !== undefined) this.#note({ kind, from: before, to: after });
    };
    return {
      mkdirSync: (path: string, options?: fs.MakeDirectoryOptions) => {
        const missing: string[] = [];
        for (let at = path; !real.existsSync(at); at = dirname(at)) missing.unshift(at);
        const first = real.mkdirSync(path, options);
        for (const made of missing) this.#note({ kind: "makeFolder", path: relative(this.#root, made) });
        return first;
      },
      renameSync: (from: string, to: string) => {
        real.renameSync(from, to);
        named("rename", from, to);
      },
      linkSync: (from: string, to: string) => {
        real.linkSync(from, to);
        named("link", from, to);
      },
      unlinkSync: (path: string) => {
        real.unlinkSync(path);
        removed(path);
      },
      rmSync: (path: string, options?: fs.RmOptions) => {
        const isThere = real.existsSync(path);
        real.rmSync(path, options);
        if (isThere) removed(path);
      },
    };
  }
}

function replace(functions: object): void {
  Object.assign(fs, functions);
  syncBuiltinESMExports();
}

/** The calls that `work` made for files of this folder. */
export function recorded(root: string, work: () => void): readonly FileCall[] {
  const recorder = new FileRecorder(root);
  try {
    work();
  } finally {
    recorder.stop();
  }
  return recorder.calls;
}
