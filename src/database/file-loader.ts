/**
 * Loads a folder's files from the database into a local folder. Each pass reads only the parts that it lacks, so a standby can follow the
 * writer, and has little left to load at a takeover (E7).
 */
import { closeSync, ftruncateSync, mkdirSync, openSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { notDone, type QuorateError } from "../core/errors.ts";
import { writeAll } from "../files/durable-file.ts";
import { snapshotOfFile } from "../journal/snapshot-format.ts";
import { type Engine, type Head, lastNumber, type Part, type PartKey } from "./engine.ts";
import { filesPerGeneration, type LoadedFile, StoredFile, StoredFiles } from "./stored-files.ts";
import type { Writer } from "./writer.ts";

/** With parts of 64 KiB, a page has 16 MiB. */
const pagePartsMax = 256;
const firstPageParts = 16;
/** After a slower page, the next one is no larger. On a slow link, a full page would time out again and again. */
const quickPageMs = 1000;
/** The pause between two passes of a standby. */
const followMs = 1000;
/** Anyone who can write to the database chooses these paths, so we accept only those of a data folder. */
const validPath = /^(?:(?:journal|snapshots)\/\w[\w.@%+-]*|identity\.json|recoveries\.jsonl)$/;

interface Pass {
  /** The head that was seen before it began. */
  readonly head: Head;
  /** It makes sure that the database still has the last part of each file that was loaded before. */
  readonly checks: boolean;
  /** Undefined once it has failed. */
  done?: Promise<void> | undefined;
  endedAtMs?: number;
}

export class FileLoader {
  /** Rises whenever the local files get new contents or names. */
  changes = 0;
  readonly #engine: Engine;
  readonly #folder: string;
  readonly #byPath = new Map<string, LoadedFile>();
  /** The newest pass. Earlier ones stop at their next page. */
  #pass: Pass | undefined;
  #tried: Head | undefined;

  constructor(engine: Engine, folder: string) {
    this.#engine = engine;
    this.#folder = folder;
  }

  /**
   * Loads what is new, unless a pass runs or has just ended. `isLate`: a takeover may be near. A takeover from this very head then has
   * nothing left to load. Resolves to whether it has completed a pass. Rejects as `load` does; a later pass repeats what has failed.
   */
  async follow(head: Head, isLate: boolean): Promise<boolean> {
    const last = this.#pass;
    const pausedMs = last === undefined ? Infinity : performance.now() - (last.endedAtMs ?? Infinity);
    if (pausedMs < (isLate ? 0 : followMs) || this.#checkOf(head) !== undefined) return false;
    return this.#follow({ head, checks: isLate });
  }

  /** Starts the pass that a takeover from this head needs, unless it runs already. Rejects like `follow`. */
  async preload(head: Head): Promise<void> {
    if (this.#checkOf(head) === undefined) await this.#follow({ head, checks: true });
  }

  /** Whether a pass has read all files of this writer, or has failed in a way that another pass would not mend. */
  hasTried(head: Head): boolean {
    return isOneWriter(this.#tried, head);
  }

  /** Completes the local folder for a writer that has just taken over. Rejects with `DATA_CORRUPT`, or an error of engine or disk. */
  async load(writer: Writer): Promise<StoredFiles> {
    const head = headToLoad(writer);
    // Don't wait for an older pass: it may hang on a server that died with the last writer.
    await (this.#checkOf(head) ?? this.#start({ head, checks: true }));
    this.stop();
    return StoredFiles.loaded(writer, this.#byPath.values());
  }

  /** Writes no more to the folder. */
  stop(): void {
    this.#pass = undefined;
  }

  async #follow(pass: Pass): Promise<boolean> {
    const error = await this.#start(pass).catch((cause: QuorateError) => cause);
    if (pass !== this.#pass) return false;
    if (error?.code !== "CANNOT_CONNECT") this.#tried = pass.head;
    if (error !== undefined) throw error;
    return true;
  }

  /** The pass that checks the files as of this head, if there is one. */
  #checkOf(head: Head): Promise<void> | undefined {
    const pass = this.#pass;
    const isOfHead =
      pass?.checks === true && pass.head.number === head.number && isOneWriter(pass.head, head);
    return isOfHead ? pass.done : undefined;
  }

  #start(pass: Pass): Promise<void> {
    // A part never changes while one writer has the folder. The next one may use the numbers of deleted files again.
    const isOutdated = !isOneWriter(this.#pass?.head, pass.head);
    this.#pass = pass;
    const done = this.#run(pass, isOutdated);
    void done.catch(() => (pass.done = undefined)).then(() => (pass.endedAtMs = performance.now()));
    return (pass.done = done);
  }

  async #run(pass: Pass, isOutdated: boolean): Promise<void> {
    if (isOutdated) this.#keepOnly(new Set());
    const first = pass.head.generation * filesPerGeneration;
    const seen = new Set<string>();
    let current: LoadedFile | undefined;
    let after: PartKey = [first, 0];
    const firstCount = 1 + Number(pass.checks);
    let count = firstPageParts;
    const ends = [...this.#byPath.values()]
      .map((loaded) => endOf(loaded, pass))
      .filter((end) => end !== undefined);
    // One request for all known files, not a round trip each. It shows the name that follows each, or the first new parts.
    const probed = await this.#probe(ends.length === 0 ? [] : [after, ...ends], firstCount);
    for (;;) {
      const askedAtMs = performance.now();
      let found = probed.get(after.join());
      // oxlint-disable-next-line no-await-in-loop -- a page begins where the last one ended
      found ??= await this.#page(pass, after, count, firstCount);
      if (pass !== this.#pass) throw new Error("the pass was stopped");
      const page = found.filter(({ file }) => file < first + filesPerGeneration);
      if (current !== undefined && after[1] < current.file.lastPart) {
        const [last] = page.splice(0, 1);
        if (last?.file !== after[0] || last.part !== current.file.lastPart) {
          // The part was covered, or the database has lost it. Load the file again, which may be gone or renamed by now.
          rmSync(join(this.#folder, current.path), { force: true });
          this.#byPath.delete(current.path);
          seen.delete(current.path);
          [current, after] = [undefined, [after[0] - 1, lastNumber]];
          continue;
        }
      }
      if (page.length === 0) return this.#keepOnly(seen);
      after = [page.at(-1)!.file, page.at(-1)!.part];
      // Begin with small pages, since known files may follow.
      const growth = performance.now() - askedAtMs < quickPageMs ? 4 : 1;
      count = Math.min(growth * Math.max(found.length, firstCount), pagePartsMax);
      for (const parts of Map.groupBy(page, ({ file }) => file).values()) {
        if (parts[0]!.part === 0 || parts[0]!.file !== current?.file.number) {
          current = this.#open(parts.shift()!, seen);
          const end = endOf(current, pass);
          if (end !== undefined) {
            [after, count] = [end, firstCount];
            break;
          }
        }
        this.#write(current, parts);
      }
    }
  }

  /** A page may time out, on a slow link or by a limit of the server. Each new pass would fail there too, so we ask for less. */
  async #page(pass: Pass, after: PartKey, count: number, countMin: number): Promise<readonly Part[]> {
    try {
      return (await this.#engine.parts([after], count))[0]!;
    } catch (error) {
      const isTransient = (error as QuorateError).code === "CANNOT_CONNECT";
      if (!isTransient || count <= countMin || pass !== this.#pass) throw error;
      return this.#page(pass, after, countMin, countMin);
    }
  }

  async #probe(keys: readonly PartKey[], count: number): Promise<Map<string, readonly Part[]>> {
    const { operations } = this.#engine.limits;
    const pages: (readonly Part[])[] = [];
    while (pages.length < keys.length)
      // oxlint-disable-next-line no-await-in-loop -- one is enough for most folders
      pages.push(...(await this.#engine.parts(keys.slice(pages.length, pages.length + operations), count)));
    return new Map(keys.map((key, at) => [key.join(), pages[at]!]));
  }

  /** The file that this part names: as far as it was loaded before, or empty. */
  #open({ file: number, part, bytes }: Part, seen: Set<string>): LoadedFile {
    const path = Buffer.from(bytes).toString();
    if (part !== 0 || !validPath.test(path) || seen.has(path))
      throw notDone(
        "DATA_CORRUPT",
        `${this.#engine.name} has a file ${number} without a valid name.`,
        "Restore the database, or a backup of the group.",
      );
    seen.add(path);
    const local = join(this.#folder, path);
    // By its number, because a snapshot gets another name once it is whole.
    const known = [...this.#byPath.values()].find(({ file }) => file.number === number);
    // Systems clean old files out of their temporary folder.
    if (
      known !== undefined &&
      statSync(join(this.#folder, known.path), { throwIfNoEntry: false })?.size === known.file.end
    )
      return known.path === path ? known : this.#rename(known, path);
    mkdirSync(dirname(local), { recursive: true, mode: 0o700 });
    closeSync(openSync(local, "w", 0o600));
    const loaded = { path, file: new StoredFile(number), covered: [] };
    this.#byPath.set(path, loaded);
    return loaded;
  }

  #rename(known: LoadedFile, path: string): LoadedFile {
    renameSync(join(this.#folder, known.path), join(this.#folder, path));
    const renamed = { ...known, path };
    this.#byPath.delete(known.path);
    this.#byPath.set(path, renamed);
    this.changes += 1;
    return renamed;
  }

  #write({ path, file, covered }: LoadedFile, parts: readonly Part[]): void {
    const descriptor = openSync(join(this.#folder, path), "r+");
    try {
      for (const part of parts) {
        // Beyond its end, a file has zeros already.
        const zeros = Math.min(part.at + part.length, file.end) - part.at - part.bytes.length;
        writeAll(
          descriptor,
          zeros > 0 ? Buffer.concat([part.bytes, Buffer.alloc(zeros)]) : part.bytes,
          part.at,
        );
        covered.push(...file.add(part));
        this.changes += 1;
      }
      ftruncateSync(descriptor, file.end);
    } finally {
      closeSync(descriptor);
    }
  }

  #keepOnly(paths: ReadonlySet<string>): void {
    const others = [...this.#byPath.keys()].filter((path) => !paths.has(path));
    // Forget all first, in case a deletion fails.
    for (const path of others) this.#byPath.delete(path);
    for (const path of others) rmSync(join(this.#folder, path), { force: true });
  }
}

/** The key after which a pass goes on in a file. Undefined: it reads the whole file. */
function endOf({ path, file }: LoadedFile, { checks }: Pass): PartKey | undefined {
  // The agent deletes an unfinished snapshot at its start, so a takeover does not wait for one.
  if (checks && snapshotOfFile(path.replace(/^snapshots\//, ""))?.kind === "temporary")
    return [file.number, lastNumber];
  return file.lastPart > 0 ? [file.number, file.lastPart - Number(checks)] : undefined;
}

/** The head whose files a writer starts from, after it has taken over. */
export function headToLoad(writer: Writer): Head {
  return { ...(writer.before ?? writer.head), generation: writer.head.generation };
}

export function isOneWriter(one: Head | undefined, other: Head): boolean {
  return one?.writer === other.writer && one.generation === other.generation;
}
