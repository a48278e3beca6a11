import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { MemoryEngine } from "../../test/support/database-place.ts";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { notDone } from "../core/errors.ts";
import { groupName, logIndex } from "../core/ids.ts";
import { FolderLock } from "../files/folder-lock.ts";
import { snapshotFileName } from "../journal/snapshot-format.ts";
import { LocalCopy } from "./local-copy.ts";
import { StoredFiles } from "./stored-files.ts";
import { Writer } from "./writer.ts";

afterEach(() => void vi.restoreAllMocks().unstubAllEnvs());

/** An active replica's files, and a standby's copy of them. */
class Stage {
  readonly engine = new MemoryEngine();
  copy!: LocalCopy;
  files!: StoredFiles;

  static async start(): Promise<Stage> {
    const stage = new Stage();
    stage.copy = await LocalCopy.open(stage.engine);
    onTestFinished(() => stage.end());
    stage.files = new StoredFiles(await stage.#take());
    return stage;
  }

  end(): void {
    this.files.writer.close();
    this.copy[Symbol.dispose]();
  }

  /** Appends each text as a part of its own. */
  async append(path: string, ...texts: string[]): Promise<void> {
    const file = this.files.byPath.get(path) ?? this.files.create(path);
    for (const text of texts) this.files.write(file, file.end, Buffer.from(text));
    await this.files.writer.flush();
  }

  /** Lets the standby's pause pass, and one pass over the files. Resolves to the number of parts read. */
  async follow(): Promise<number> {
    const nowMs = performance.now() + 6000;
    vi.spyOn(performance, "now").mockReturnValue(nowMs);
    return this.partsReadBy(async () => this.copy.loader.follow(this.engine.stored!, false));
  }

  async partsReadBy(action: () => Promise<unknown>): Promise<number> {
    const asked = vi.spyOn(this.engine, "parts");
    await action();
    const count = asked.mock.settledResults.map(({ value }): unknown => value).flat(2).length;
    asked.mockRestore();
    return count;
  }

  /** Resolves to the texts of the new writer's files. */
  async takeOver(copy = this.copy): Promise<Record<string, string>> {
    this.files.writer.close();
    this.files = await copy.loader.load(await this.#take());
    return textsIn(copy.path);
  }

  async #take(): Promise<Writer> {
    return (await Writer.take(this.engine, this.engine.stored, {})) ?? this.#take();
  }
}

function textsIn(folder: string): Record<string, string> {
  const paths = existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: "utf8" }) : [];
  const files = paths.filter((path) => statSync(join(folder, path)).isFile());
  return Object.fromEntries(files.map((path) => [path, readFileSync(join(folder, path), "latin1")]));
}

const many = (count: number): string[] => Array.from({ length: count }, () => "x");

test("E7: a standby that has followed any changes takes over with the same files as a new replica", async () => {
  const step = fc.tuple(fc.nat(7), fc.constantFrom("a", "b", "c"), fc.nat(20), fc.nat(9), fc.nat(9));
  const property = fc.property(fc.array(step, { maxLength: 60 }), async (steps) => {
    const stage = await Stage.start();
    const { engine, files, copy } = stage;
    // Pages arrive between the writer's transactions.
    const parts = engine.parts.bind(engine);
    engine.parts = async (after, count) => nextTurn(await parts(after, Math.min(count, 3)));
    for (const [at, [kind, name, offset, filled, zeros]] of steps.entries()) {
      const [path, other] = [`journal/${name}`, `journal/${"abc"[offset % 3]}`];
      const file = files.byPath.get(path);
      if (kind === 0) await stage.follow();
      else if (kind === 1) copy.loader.follow(engine.stored!, offset % 2 === 0).catch(() => {});
      else if (kind === 2 && file !== undefined) files.remove(path);
      else if (kind === 3 && file !== undefined && !files.byPath.has(other)) files.rename(path, other);
      else
        files.write(
          file ?? files.create(path),
          offset,
          new Uint8Array(filled + zeros + 1).fill(at + 1, 0, filled),
        );
      await files.writer.flush();
    }
    const followed = await stage.takeOver();
    using fresh = await LocalCopy.open(engine);
    expect(followed).toEqual(await stage.takeOver(fresh));
    stage.end();
  });
  await fc.assert(property, { numRuns: 60 });
});

test("reads each part once, and then only the names", async () => {
  const stage = await Stage.start();
  await stage.append("journal/a", ...many(300));
  await stage.append("journal/b", ...many(300));
  expect(await stage.follow()).toBe(602);
  expect(await stage.follow()).toBe(2);
  await stage.append("journal/b", ...many(50));
  expect(await stage.follow()).toBe(52);
  expect(await stage.partsReadBy(async () => stage.takeOver())).toBeLessThan(10);
});

test("a takeover asks for all known files at once", async () => {
  const stage = await Stage.start();
  const files = 5 * stage.engine.limits.operations - 1;
  for (let file = 0; file < files; file++) await stage.append(`journal/${file}`, "one", "two");
  await stage.follow();
  const asked = vi.spyOn(stage.engine, "parts");
  await stage.takeOver();
  expect(asked).toHaveBeenCalledTimes(5);
});

test("a new copy deletes those of killed processes, and none that is in use", async () => {
  using used = await LocalCopy.open(new MemoryEngine());
  const left = mkdtempSync(join(tmpdir(), "quorate-mirror-"));
  (await FolderLock.acquire(left)).release();
  using next = await LocalCopy.open(new MemoryEngine());
  expect([existsSync(left), used.isLost, next.isLost]).toEqual([false, false, false]);
  vi.stubEnv("TMPDIR", join(import.meta.filename, "below-a-file"));
  await expect(LocalCopy.open(new MemoryEngine())).rejects.toHaveProperty(
    "hint",
    expect.stringContaining("TMPDIR"),
  );
});

test("a new copy does not delete itself if the file system's clock is behind", async () => {
  vi.stubEnv("TMPDIR", temporaryFolder());
  vi.spyOn(Date, "now").mockReturnValue(Date.now() + 90_000);
  using copy = await LocalCopy.open(new MemoryEngine());
  expect(copy.isLost).toBe(false);
});

test("E7: a takeover reads nothing more only if nothing was written since the prefetch", async () => {
  for (const later of [[], ["new"]]) {
    const stage = await Stage.start();
    await stage.append("journal/a", "old");
    await stage.copy.loader.follow(stage.engine.stored!, true);
    if (later.length > 0) await stage.append("journal/a", ...later);
    expect((await stage.partsReadBy(async () => stage.takeOver())) > 0).toBe(later.length > 0);
    expect(textsIn(stage.copy.path)).toEqual({ "journal/a": ["old", ...later].join("") });
  }
});

test("E7: does not mix the files of two writers that used the same number", async () => {
  const stage = await Stage.start();
  await stage.append("journal/a", "old");
  await stage.follow();
  stage.files.remove("journal/a");
  await stage.files.writer.flush();
  using other = await LocalCopy.open(stage.engine);
  await stage.takeOver(other);
  await stage.append("journal/a", "new", "er");
  expect(await stage.takeOver()).toEqual({ "journal/a": "newer" });
});

test("E7: drops parts that the database has lost", async () => {
  const stage = await Stage.start();
  const { engine } = stage;
  await stage.append("journal/a", "kept");
  const { stored, rows } = engine;
  await stage.append("journal/a", "lost");
  await stage.follow();
  Object.assign(engine, { stored, rows });
  expect(await stage.takeOver()).toEqual({ "journal/a": "kept" });
});

test("loads again what was cleaned out of the temporary folder, or what a failed pass has missed", async () => {
  const stage = await Stage.start();
  await stage.append("journal/a", "one");
  await stage.follow();
  rmSync(stage.copy.path, { recursive: true });
  vi.spyOn(stage.engine, "parts").mockRejectedValueOnce(new Error("broken"));
  await expect(stage.copy.loader.follow(stage.engine.stored!, true)).rejects.toThrow("broken");
  expect(await stage.takeOver()).toEqual({ "journal/a": "one" });
});

const [draft = "", whole = ""] = (["temporary", "whole"] as const).map(
  (kind) => `snapshots/${snapshotFileName(groupName("main"), logIndex(7), kind)}`,
);

test("a takeover skips an unfinished snapshot", async () => {
  const stage = await Stage.start();
  await stage.append(draft, ...many(600));
  await stage.append("journal/a", "one");
  expect(await stage.partsReadBy(async () => stage.takeOver())).toBeLessThan(300);
  expect(textsIn(stage.copy.path)).toEqual({ [draft]: "", "journal/a": "one" });
});

test("loads a snapshot while it is written, and not again when it is whole", async () => {
  const stage = await Stage.start();
  await stage.append(draft, ...many(600));
  await stage.append("journal/a", "one");
  await stage.follow();
  await stage.append(draft, "end");
  stage.files.rename(draft, whole);
  await stage.files.writer.flush();
  expect(await stage.follow()).toBeLessThan(10);
  expect(await stage.takeOver()).toEqual({ [whole]: `${"x".repeat(600)}end`, "journal/a": "one" });
});

test("writes nothing once the copy is deleted, and nothing outside of it", async () => {
  const stage = await Stage.start();
  await stage.append("journal/a", "one");
  const copy = await LocalCopy.open(stage.engine);
  const loading = copy.loader.follow(stage.engine.stored!, true);
  copy[Symbol.dispose]();
  await loading;
  expect(existsSync(copy.path)).toBe(false);
  await stage.append("journal/../../escaped");
  await expect(stage.takeOver()).rejects.toMatchObject({ code: "DATA_CORRUPT" });
});

test("pages do not grow on a slow link", async () => {
  const stage = await Stage.start();
  await stage.append("journal/a", ..."x".repeat(100).split(""));
  let nowMs = performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => (nowMs += 2000));
  const asked = vi.spyOn(stage.engine, "parts");
  await stage.copy.loader.follow(stage.engine.stored!, false);
  expect(Math.max(...asked.mock.calls.map(([, limit]) => limit))).toBe(16);
  expect(textsIn(stage.copy.path)).toEqual({ "journal/a": "x".repeat(100) });
});

test("a page that times out is asked for in smaller ones, but a refusal ends the pass", async () => {
  const stage = await Stage.start();
  await stage.append("journal/a", ...many(100));
  let failure = notDone("DENIED", "no right", "");
  const parts = stage.engine.parts.bind(stage.engine);
  stage.engine.parts = async (after, count) => {
    if (count <= 8) return parts(after, count);
    throw failure;
  };
  await expect(stage.takeOver()).rejects.toThrow("no right");
  failure = notDone("CANNOT_CONNECT", "no answer", "");
  expect(await stage.takeOver()).toEqual({ "journal/a": "x".repeat(100) });
});

test("a takeover deletes the generation that a killed restore left behind", async () => {
  const stage = await Stage.start();
  await stage.append("journal/a", "old");
  await stage.files.writer.flush({ generation: stage.files.writer.head.generation + 1 });
  await stage.takeOver();
  await stage.files.writer.flush();
  expect(await stage.engine.parts([[0, 0]], 10)).toEqual([[]]);
});

test.each(["removed", "renamed"])(
  "E7: a file that is %s during a check leaves no copy behind",
  async (fate) => {
    const stage = await Stage.start();
    const { engine, files, copy } = stage;
    await stage.append("journal/a", "old");
    await stage.follow();
    // The pass finds the file's name, but not the last part that it knows.
    const parts = engine.parts.bind(engine);
    vi.spyOn(engine, "parts").mockImplementationOnce(async ([first, ...others], count) => {
      const names = await parts([first!], count);
      if (fate === "removed") files.remove("journal/a");
      else {
        files.rename("journal/a", "journal/b");
        for (const _ of many(64)) files.write(files.byPath.get("journal/b")!, 0, Buffer.from("new"));
      }
      await files.writer.flush();
      return [...names, ...(await parts(others, count))];
    });
    await copy.loader.follow(engine.stored!, true);
    expect(await stage.takeOver()).toEqual(fate === "removed" ? {} : { "journal/b": "new" });
  },
);

test("files with very many parts are deleted in several transactions, so that each renews the lease in time", async () => {
  const { files, engine } = await Stage.start();
  const paths = ["journal/a", "journal/b", "journal/c"];
  for (const path of paths) files.create(path);
  await files.writer.flush();
  using commit = vi.spyOn(engine, "commit");
  for (const path of paths) {
    vi.spyOn(files.byPath.get(path)!, "partCount", "get").mockReturnValue(15_000);
    files.remove(path);
  }
  await files.writer.flush();
  expect(commit.mock.calls.map(([, { deletes }]) => deletes.length).filter(Boolean)).toEqual([2, 1]);
});
