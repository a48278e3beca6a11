/** Each `start` stands for one process. `test/cli/start.test.ts` has real ones. */
import {
  chownSync,
  existsSync,
  readFileSync,
  readdirSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { cacheFilesMax, CodeCache } from "./code-cache.ts";

let scripts = 0;

/** Returns what the source gives, and whether its code came from the file. */
function start(folder: string, source: string, command = "get"): [unknown, boolean] {
  const cache = new CodeCache(folder, command);
  // With a known name, V8 would take the code from its memory.
  const script = cache.compile(Buffer.from(source), `script-${scripts++}`, String);
  cache.save();
  return [script.runInThisContext(), script.cachedDataRejected === false];
}

const newFolder = (): string => join(temporaryFolder(), "cache");
const fileIn = (folder: string): string => join(folder, readdirSync(folder)[0] ?? "");

test("the second start uses the code of the first, and writes nothing", () => {
  const folder = newFolder();
  expect(start(folder, "1 + 2")).toEqual([3, false]);
  const { ino } = statSync(fileIn(folder));
  expect(start(folder, "1 + 2")).toEqual([3, true]);
  expect(statSync(fileIn(folder)).ino).toBe(ino);
});

test("a module is turned into a script only once, whatever its characters", () => {
  const folder = newFolder();
  const toScript = vi.fn<(module: string) => string>((module) => `"${module} ✔"`);
  for (const isCached of [false, true]) {
    const cache = new CodeCache(folder, "get");
    const script = cache.compile(Buffer.from("größe"), `script-${scripts++}`, toScript);
    cache.save();
    expect([script.runInThisContext(), script.cachedDataRejected === false]).toEqual(["größe ✔", isCached]);
  }
  expect(toScript).toHaveBeenCalledOnce();
});

test("another source of the same length gets its own code, and both stay", () => {
  const folder = newFolder();
  start(folder, "1 + 2");
  expect(start(folder, "1 + 3")).toEqual([4, false]);
  expect(start(folder, "1 + 3")).toEqual([4, true]);
  expect(start(folder, "1 + 2")).toEqual([3, true]);
});

test("damaged code never runs, and is replaced", () => {
  const folder = newFolder();
  start(folder, "1 + 2");
  const whole = readFileSync(fileIn(folder));
  const places = [0, 4, 12, 16, whole.length >> 1, whole.length - 1];
  const flipped = places.map((at) => whole.with(at, whole.readUInt8(at) ^ 1));
  const cut = places.map((at) => whole.subarray(0, at));
  for (const damaged of [...flipped, ...cut, Buffer.alloc(whole.length)]) {
    writeFileSync(fileIn(folder), damaged);
    expect(start(folder, "1 + 2")).toEqual([3, false]);
    expect(start(folder, "1 + 2")).toEqual([3, true]);
  }
});

test("a command that keeps running saves a second after it last loaded something", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const folder = newFolder();
  const cache = new CodeCache(folder, "get");
  vi.advanceTimersByTime(5000);
  cache.compile(Buffer.from("1 + 2"), "running", String);
  vi.advanceTimersByTime(999);
  expect(existsSync(folder)).toBe(false);
  vi.advanceTimersByTime(1);
  expect(start(folder, "1 + 2")).toEqual([3, true]);
});

test("a folder that can't be made only costs time", () => {
  const folder = newFolder();
  writeFileSync(folder, "");
  start(folder, "1 + 2");
  expect(start(folder, "1 + 2")).toEqual([3, false]);
});

test.runIf(process.geteuid?.() === 0)("root leaves nothing in another user's package", () => {
  const installed = temporaryFolder();
  chownSync(installed, 1000, 1000);
  start(join(installed, "cache"), "1 + 2");
  expect(readdirSync(installed)).toEqual([]);
});

test.skipIf(process.platform === "win32")("other users can't change the code, whatever the umask", () => {
  const folder = newFolder();
  const before = process.umask(0);
  start(folder, "1 + 2");
  process.umask(before);
  expect([folder, fileIn(folder)].map((path) => statSync(path).mode & 0o022)).toEqual([0, 0]);
});

test("beyond the limit, the oldest file goes", () => {
  const folder = newFolder();
  start(folder, "1 + 2", "old");
  utimesSync(fileIn(folder), 0, 0);
  for (let count = 1; count < cacheFilesMax; count++) writeFileSync(join(folder, `other-${count}`), "");
  start(folder, "1 + 2");
  expect(readdirSync(folder)).toHaveLength(cacheFilesMax);
  expect(readdirSync(folder).filter((name) => name.startsWith("old"))).toEqual([]);
});
