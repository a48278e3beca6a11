/**
 * Keeps V8's compiled code of one command in a file, for the command's next start. If the file can't be read or written, we compile as
 * usual, and say nothing.
 */
import {
  accessSync,
  constants,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { cachedDataVersionTag } from "node:v8";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";

/** Compiled code by the checksum of its source. V8 itself compares only the source's length. */
type CompiledCode = Map<number, Buffer>;

/** In the file, each code follows its key, its checksum and its size. V8 has no checksum, and would run damaged code. */
const headerSize = 12;
/** Each version of Node adds files of about 1 MB. The oldest go. */
export const cacheFilesMax = 64;
/** V8 compiles a function at its first call. By this time, a command has called most of those that it needs. */
const saveAfterMs = 1000;

export class CodeCache {
  /** Stands for V8's version and flags. V8 rejects code that was saved with others. */
  readonly #engine = cachedDataVersionTag();
  readonly #file: string;
  #stored: CompiledCode | undefined;
  readonly #unsaved = new Map<number, Script>();
  readonly #timer = setTimeout(() => this.save(), saveAfterMs).unref();

  /** Anyone who can write to `folder` can run code as this user. */
  constructor(folder: string, command: string) {
    this.#file = join(folder, `${command}-${process.version}-${process.arch}-${this.#engine}`);
  }

  compile(source: string, filename: string): Script {
    this.#stored ??= read(this.#file);
    const key = crc32(source);
    const script = new Script(source, { filename, cachedData: this.#stored.get(key) });
    if (script.cachedDataRejected !== false) this.#unsaved.set(key, script);
    this.#timer.refresh();
    return script;
  }

  /** Adds what the file lacked, and frees our copy of it. */
  save(): void {
    try {
      if (this.#unsaved.size > 0 && cachedDataVersionTag() === this.#engine) add(this.#file, this.#unsaved);
    } catch {
      // For example, the disk is full or read-only.
    }
    this.#unsaved.clear();
    this.#stored = undefined;
  }
}

function read(file: string): CompiledCode {
  const records: CompiledCode = new Map();
  try {
    for (let rest = readFileSync(file); rest.length >= headerSize;) {
      const key = rest.readUInt32LE(0);
      const code = rest.subarray(headerSize, headerSize + rest.readUInt32LE(8));
      if (code.length === 0 || crc32(code, key) !== rest.readUInt32LE(4)) break;
      records.set(key, code);
      rest = rest.subarray(headerSize + code.length);
    }
  } catch {
    // The first start.
  }
  return records;
}

function add(file: string, scripts: ReadonlyMap<number, Script>): void {
  const folder = dirname(file);
  // Under `sudo`, we would leave a folder that the package's owner can't remove.
  if (process.geteuid !== undefined && process.geteuid() !== statSync(dirname(folder)).uid) return;
  mkdirSync(folder, { recursive: true, mode: 0o755 });
  accessSync(folder, constants.W_OK);
  const records = read(file);
  for (const [key, script] of scripts) records.set(key, script.createCachedData());
  const bytes = Buffer.concat([...records].flatMap(([key, code]) => [headerOf(key, code), code]));
  // Other processes may read the file now.
  const temporary = `${file}.${process.pid}`;
  try {
    writeFileSync(temporary, bytes, { mode: 0o644 });
    renameSync(temporary, file);
  } finally {
    rmSync(temporary, { force: true });
  }
  removeOldest(folder);
}

function headerOf(key: number, code: Buffer): Buffer {
  const header = Buffer.alloc(headerSize);
  header.writeUInt32LE(key, 0);
  header.writeUInt32LE(crc32(code, key), 4);
  header.writeUInt32LE(code.length, 8);
  return header;
}

function removeOldest(folder: string): void {
  const newestFirst = readdirSync(folder)
    .map((name) => ({ name, savedAt: statSync(join(folder, name)).mtimeMs }))
    .toSorted((one, other) => other.savedAt - one.savedAt);
  for (const { name } of newestFirst.slice(cacheFilesMax)) rmSync(join(folder, name));
}
