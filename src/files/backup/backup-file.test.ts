/** A backup's file is complete or absent, never replaces another one by accident, and any damage is detected before it is used. */
import { equal } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { Counter } from "../../../test/support/counter.ts";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { QuorateError } from "../../core/errors.ts";
import { mapMachine } from "../../state/index.ts";
import { openBackup, readBackup, type BackupReport } from "./backup-file.ts";
import { refuseExisting } from "../durable-file.ts";
import { BackupWriter } from "./backup-writer.ts";
import type { ProgressListener } from "./progress.ts";
import { sample, write } from "./test-backups.ts";

const known = { map: mapMachine() };
const taken = sample();
let folder: string;
let path: string;

beforeEach(() => {
  folder = temporaryFolder();
  path = join(folder, "backup");
});

async function codeOf(action: () => unknown): Promise<string> {
  try {
    await action();
    return "none";
  } catch (error) {
    return error instanceof QuorateError ? error.code : String(error);
  }
}

async function checkBackup(...given: Parameters<typeof readBackup>): Promise<BackupReport> {
  return (await readBackup(...given)).report;
}

describe("writing", () => {
  test("creates a file with the final name only once it is complete, and no other files", async () => {
    const writer = new BackupWriter(path, taken.snapshot);
    for (const piece of taken.pieces) writer.write(piece);
    expect(readdirSync(folder)).toEqual([expect.stringMatching(/^backup\.part-/)]);
    writer.complete();
    writer.keep("keep");
    writer.discard();
    expect(readdirSync(folder)).toEqual(["backup"]);
    expect(await checkBackup(path, known)).toMatchObject({ snapshot: taken.snapshot, proven: "state" });
  });

  test("leaves no file if it is aborted, and accepts only the next piece", async () => {
    const [first, second] = taken.pieces as [(typeof taken.pieces)[0], (typeof taken.pieces)[0]];
    const flipped = { ...first, bytes: first.bytes.map((byte, at) => (at === 3 ? byte ^ 1 : byte)) };
    for (const wrong of [second, flipped, { ...first, checksum: first.checksum ^ 1 }]) {
      const writer = new BackupWriter(path, taken.snapshot);
      expect(await codeOf(() => writer.write(wrong))).toBe("DATA_CORRUPT");
      writer.discard();
    }
    const early = new BackupWriter(path, taken.snapshot);
    early.write(first);
    expect(await codeOf(() => early.complete())).toBe("DATA_CORRUPT");
    early.discard();
    expect(readdirSync(folder)).toEqual([]);
  });

  test("rejects an impossible snapshot", async () => {
    for (const wrong of [{ pieceBytes: 0 }, { digest: new Uint8Array(100) }, { byteLength: 2 ** 50 }]) {
      expect(await codeOf(() => new BackupWriter(path, { ...taken.snapshot, ...wrong }))).toBe(
        "DATA_CORRUPT",
      );
    }
    expect(readdirSync(folder)).toEqual([]);
  });

  test("replaces an existing file only on request", async () => {
    writeFileSync(path, "precious");
    expect(await codeOf(() => refuseExisting(path))).toBe("DATA_EXISTS");
    const writer = new BackupWriter(path, taken.snapshot);
    for (const piece of taken.pieces) writer.write(piece);
    writer.complete();
    expect(await codeOf(() => writer.keep("keep"))).toBe("DATA_EXISTS");
    expect(readFileSync(path, "utf8")).toBe("precious");
    writer.keep("replace");
    expect((await checkBackup(path, known)).proven).toBe("state");
    expect(readdirSync(folder)).toEqual(["backup"]);
  });

  test("reports a path that can't be written", async () => {
    expect(await codeOf(() => new BackupWriter(join(folder, "nowhere", "backup"), taken.snapshot))).toBe(
      "DENIED",
    );
  });
});

describe("reading", () => {
  test("lists the contents", async () => {
    write(path, taken);
    const { snapshot, machines, proven, byteLength } = await checkBackup(path, known);
    expect(snapshot).toEqual(taken.snapshot);
    expect({ machines, proven, byteLength }).toEqual({
      machines: ["map"],
      proven: "state",
      byteLength: readFileSync(path).length,
    });
  });

  test("proves only the bytes of unknown state machines", async () => {
    write(path, sample(3, { known: { map: mapMachine(), own: new Counter() } }));
    expect(await checkBackup(path, known)).toMatchObject({ machines: ["map", "own"], proven: "bytes" });
    expect((await checkBackup(path, { ...known, own: new Counter() })).proven).toBe("state");
  });

  test("reports its progress, and can be aborted at any piece", async () => {
    write(path, taken);
    const whole: string[] = [];
    const { signal } = new AbortController();
    const onProgress: ProgressListener["onProgress"] = (purpose, bytes, total) => {
      if (bytes === total) whole.push(purpose);
    };
    await checkBackup(path, known, { signal, onProgress });
    expect(whole).toEqual(["reading", "checking"]);
    for (const until of ["reading", "checking"]) {
      const giveUp = new AbortController();
      const listener: ProgressListener = {
        signal: giveUp.signal,
        onProgress: (purpose) => purpose === until && giveUp.abort(),
      };
      expect(await codeOf(async () => checkBackup(path, known, listener))).toBe("ABORTED");
    }
  });

  test("rejects a file that is truncated anywhere, or too long", async () => {
    write(path, taken);
    const whole = readFileSync(path);
    for (let length = whole.length - 1; length >= 0; length--) {
      truncateSync(path, length);
      equal(await codeOf(() => openBackup(path)), "DATA_CORRUPT", `cut at ${length}`);
    }
    writeFileSync(path, Buffer.concat([whole, Buffer.alloc(1)]));
    expect(await codeOf(() => openBackup(path))).toBe("DATA_CORRUPT");
  });

  test("rejects a file with any flipped bit", async () => {
    write(path, sample(3));
    const whole = readFileSync(path);
    for (let at = 0; at < whole.length; at++) {
      const flipped = Buffer.from(whole);
      flipped[at] = (flipped[at] ?? 0) ^ (1 << (at % 8));
      // In place: ext4 flushes a file that was truncated and written again.
      writeFileSync(path, flipped, { flag: "r+" });
      expect({ at, code: await codeOf(() => checkBackup(path, known)) }).toEqual({
        at,
        code: "DATA_CORRUPT",
      });
    }
  });

  test.skipIf(process.platform === "win32")("names a pipe, and does not wait for its writer", () => {
    execFileSync("mkfifo", [path]);
    expect(() => openBackup(path)).toThrow("is a pipe");
  });

  test("names a file that is missing or no backup", async () => {
    expect(await codeOf(() => openBackup(path))).toBe("DATA_MISSING");
    writeFileSync(path, "{}");
    expect(await codeOf(() => openBackup(path))).toBe("DATA_CORRUPT");
    mkdirSync(join(folder, "a-folder"));
    expect(await codeOf(() => openBackup(join(folder, "a-folder")))).toBe("DENIED");
  });
});

test("a backup opens even under the name of another snapshot", () => {
  path = join(folder, "00000000000001@other.snapshot");
  write(path, sample());
  expect(() => openBackup(path).close()).not.toThrow();
});
