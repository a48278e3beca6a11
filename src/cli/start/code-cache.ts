/**
 * Keeps the scripts of one command and V8's compiled code for them in a file, for the command's next start. If the file can't be read or
 * written, we compile as usual, and say nothing.
 */
import { hash } from "node:crypto";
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

/**
 * A record holds the size of a script's text, that text, and its code. The key is the checksum of the script's module, because V8
 * itself compares only lengths.
 */
type Records = Map<number, Buffer>;

/** In the file, each record follows its key, its checksum and its size. V8 has no checksum, and would run damaged code. */
const headerSize = 12;
/** Each version of Node adds files of 1 to 4 MB. The oldest go. */
export const cacheFilesMax = 64;
/** V8 compiles a function at its first call. By this time, a command has called most of those that it needs. */
const saveAfterMs = 1000;

interface Compiled {
  readonly text: string;
  readonly script: Script;
}

export class CodeCache {
  /** Stands for V8's version and flags. V8 rejects code that was saved with others. */
  readonly #engine = cachedDataVersionTag();
  readonly #file: string;
  #stored: Records | undefined;
  readonly #unsaved = new Map<number, Compiled>();
  readonly #timer = setTimeout(() => this.save(), saveAfterMs).unref();

  /** Anyone who can write to `folder` can run code as this user. */
  constructor(folder: string, command: string) {
    this.#file = join(folder, `${command}-${process.version}-${process.arch}-${this.#engine}`);
  }

  /** Calls `toScript` only for a new module. For all modules of `quorate get`, that takes about 8 ms. */
  compile(module: Buffer, filename: string, toScript: (module: string) => string): Script {
    this.#stored ??= read(this.#file);
    const key = checksum(module);
    const record = this.#stored.get(key);
    const codeStart = 4 + (record?.readUInt32LE(0) ?? 0);
    const text = record?.toString("utf8", 4, codeStart) ?? toScript(module.toString());
    const script = new Script(text, { filename, cachedData: record?.subarray(codeStart) });
    if (script.cachedDataRejected !== false) this.#unsaved.set(key, { text, script });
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

function read(file: string): Records {
  const records: Records = new Map();
  try {
    for (let rest = readFileSync(file); rest.length >= headerSize;) {
      const key = rest.readUInt32LE(0);
      const record = rest.subarray(headerSize, headerSize + rest.readUInt32LE(8));
      if (record.length === 0 || checksum(record, key) !== rest.readUInt32LE(4)) break;
      records.set(key, record);
      rest = rest.subarray(headerSize + record.length);
    }
  } catch {
    // The first start.
  }
  return records;
}

function add(file: string, scripts: ReadonlyMap<number, Compiled>): void {
  const folder = dirname(file);
  // Under `sudo`, we would leave a folder that the package's owner can't remove.
  if (process.geteuid !== undefined && process.geteuid() !== statSync(dirname(folder)).uid) return;
  mkdirSync(folder, { recursive: true, mode: 0o755 });
  accessSync(folder, constants.W_OK);
  const records = read(file);
  for (const [key, { text, script }] of scripts) {
    const parts = [numbers(Buffer.byteLength(text)), Buffer.from(text), script.createCachedData()];
    records.set(key, Buffer.concat(parts));
  }
  const bytes = Buffer.concat(
    [...records].flatMap(([key, record]) => [numbers(key, checksum(record, key), record.length), record]),
  );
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

/** Not zlib's CRC, because loading `node:zlib` takes longer than hashing the whole file. */
function checksum(bytes: Buffer, key = 0): number {
  return (hash("sha256", bytes, "buffer").readUInt32LE(0) ^ key) >>> 0;
}

function numbers(...values: number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) bytes.writeUInt32LE(value, 4 * at);
  return bytes;
}

function removeOldest(folder: string): void {
  const newestFirst = readdirSync(folder)
    .map((name) => ({ name, savedAt: statSync(join(folder, name)).mtimeMs }))
    .toSorted((one, other) => other.savedAt - one.savedAt);
  for (const { name } of newestFirst.slice(cacheFilesMax)) rmSync(join(folder, name));
}
