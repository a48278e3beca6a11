import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { failure, pretendPlatform, temporaryFolder } from "../../test/support/runtime.ts";
import { DiskError, isDiskFull, type DiskFile } from "../journal/disk.ts";
import { unusable } from "./access.ts";
import { diskError, NodeDisk } from "./node-disk.ts";
import { whileFailing } from "./test-failing.ts";

const bytes = (...values: number[]): Uint8Array => Uint8Array.from(values);

/** The files that this process has open. */
function openFiles(): string[] {
  return readdirSync("/proc/self/fd").flatMap((number) => {
    try {
      return [readlinkSync(`/proc/self/fd/${number}`)];
    } catch {
      // The descriptor that listed the folder is closed again.
      return [];
    }
  });
}

/** Deleted files of a folder that this process still has open. */
function nameless(path: string): string[] {
  return openFiles().filter((file) => file.startsWith(`${path}/`) && file.endsWith(" (deleted)"));
}

/** Resolves once the thread pool has closed all but `left` of them. */
async function freed(path: string, left: number): Promise<void> {
  while (nameless(path).length > left) await new Promise((resolve) => void setImmediate(resolve));
}

async function synced(file: DiskFile): Promise<Error | undefined> {
  return new Promise((resolve) => {
    file.sync((error) => resolve(error));
  });
}

describe("the disk over node:fs", () => {
  test("returns what was written, also past the old end", async () => {
    const path = temporaryFolder();
    mkdirSync(join(path, "journal"));
    const disk = new NodeDisk(join(path, "journal"));
    const file = disk.open("a", "create");
    file.write(0, bytes(1, 2, 3));
    file.write(5, bytes(6));
    expect(file.byteLength()).toBe(6);
    expect(await synced(file)).toBeUndefined();
    disk.close();
    const again = new NodeDisk(join(path, "journal"));
    const into = new Uint8Array(10);
    const found = again.open("a", "existing");
    expect(found.read(0, into)).toBe(6);
    expect([...into.subarray(0, 6)]).toEqual([1, 2, 3, 0, 0, 6]);
    expect(found.read(4, into)).toBe(2);
    expect(found.read(6, into)).toBe(0);
    expect(again.list()).toEqual(["a"]);
    again.close();
  });

  test("a closed file does not reach the file that has its descriptor now", () => {
    const disk = new NodeDisk(temporaryFolder());
    const closed = disk.open("a", "create");
    closed.close();
    disk.open("b", "create");
    expect(() => closed.write(0, bytes(1))).toThrow("a is closed");
    expect(() => closed.read(0, bytes(1))).toThrow("a is closed");
    disk.close();
  });

  test.skipIf(process.platform !== "linux")(
    "keeps the descriptor of a closed file until its sync has ended, so that no other file gets its number",
    async () => {
      const path = temporaryFolder();
      const disk = new NodeDisk(path);
      const file = disk.open("a", "create");
      file.write(0, bytes(1));
      const open = (): boolean => openFiles().includes(join(path, "a"));
      const sync = synced(file);
      file.close();
      expect(open()).toBe(true);
      expect(await sync).toBeUndefined();
      expect(open()).toBe(false);
    },
  );

  test.skipIf(process.platform !== "linux")(
    "J29: deletes files without blocking: frees names at once, and space in the background, one file after the other",
    async () => {
      const path = temporaryFolder();
      const disk = new NodeDisk(path);
      const names = ["a", "b", "c"];
      for (const name of names) disk.open(name, "create").close();
      for (const name of names) disk.remove(name);
      expect(disk.list()).toEqual([]);
      // The pool may have closed the first one. It gets the next one only when this function waits.
      expect(nameless(path).length).toBeGreaterThanOrEqual(2);
      // Their names can be used for new files, which stay.
      disk.open("a", "create").write(0, bytes(7));
      await freed(path, 0);
      expect([...readFileSync(join(path, "a"))]).toEqual([7]);
      disk.close();
    },
  );

  test.skipIf(process.platform !== "linux")(
    "J29: a deleted file stays readable while it is open, and closing it does not block either",
    async () => {
      const path = temporaryFolder();
      const disk = new NodeDisk(path);
      const files = ["a", "b"].map((name) => disk.open(name, "create"));
      for (const file of files) file.write(0, bytes(1, 2));
      for (const { name } of files) disk.remove(name);
      await freed(path, 2);
      for (const file of files) expect(file.read(0, new Uint8Array(2))).toBe(2);
      for (const file of files) file.close();
      expect(nameless(path).length).toBeGreaterThanOrEqual(1);
      await freed(path, 0);
      disk.close();
    },
  );

  test.skipIf(process.platform !== "linux")(
    "closes all files, and waits at most for the one that the thread pool is closing",
    () => {
      const path = temporaryFolder();
      const disk = new NodeDisk(path);
      const names = ["a", "b", "c"];
      for (const name of names) disk.open(name, "create").close();
      for (const name of names) disk.remove(name);
      disk.close();
      expect(nameless(path).length).toBeLessThanOrEqual(1);
    },
  );

  test("in read-only mode, reads files but neither writes nor creates any", async () => {
    const path = temporaryFolder();
    const disk = new NodeDisk(path);
    disk.open("a", "create").write(0, bytes(1, 2, 3));
    disk.close();
    const looking = new NodeDisk(path, "read");
    const file = looking.open("a", "existing");
    const into = new Uint8Array(3);
    expect(file.read(0, into)).toBe(3);
    expect([...into]).toEqual([1, 2, 3]);
    expect((await failure(() => file.write(0, bytes(9)))).code).toBe("EBADF");
    expect((await failure(() => looking.open("b", "create"))).message).toContain("read-only");
    looking.close();
    expect(readdirSync(path)).toEqual(["a"]);
  });

  test("reports the system's error code", async () => {
    const disk = new NodeDisk(temporaryFolder());
    disk.open("a", "create");
    for (const [action, code] of [
      [() => disk.open("a", "create"), "EEXIST"],
      [() => disk.open("b", "existing"), "ENOENT"],
      [() => disk.remove("b"), "ENOENT"],
      [() => disk.rename("b", "c"), "ENOENT"],
    ] as const) {
      const error = await failure(action);
      expect(error).toBeInstanceOf(DiskError);
      expect(error.code).toBe(code);
    }
    disk.close();
  });

  test("reports a full disk, which is not a fatal error", async () => {
    const path = temporaryFolder();
    // Linux has a device that is always full.
    if (!existsSync("/dev/full")) return;
    symlinkSync("/dev/full", join(path, "full"));
    const disk = new NodeDisk(path);
    const error = await failure(() => disk.open("full", "existing").write(0, bytes(1)));
    expect(error.code).toBe("ENOSPC");
    expect(isDiskFull(error)).toBe(true);
    disk.close();
  });

  test("calls back after a sync asynchronously, and reports its error code", async () => {
    const path = temporaryFolder();
    const disk = new NodeDisk(path);
    const file = disk.open("a", "create");
    let answered = false;
    const done = new Promise((resolve) => {
      file.sync((error) => {
        answered = true;
        resolve(error);
      });
    });
    expect(answered).toBe(false);
    expect(await done).toBeUndefined();
    // Only Linux refuses to sync this device.
    if (process.platform !== "linux") return;
    symlinkSync("/dev/null", join(path, "null"));
    const failed = await synced(disk.open("null", "existing"));
    expect(failed).toBeInstanceOf(DiskError);
    expect((failed as DiskError).code).toBe("EINVAL");
    disk.close();
  });

  test("syncs its folder, renames and deletes files", async () => {
    const path = temporaryFolder();
    const disk = new NodeDisk(path);
    disk.open("a", "create").write(0, bytes(9));
    disk.rename("a", "b");
    await new Promise<void>((resolve, reject) => {
      disk.syncDirectory((error) => (error === undefined ? resolve() : reject(error)));
    });
    disk.syncDirectoryNow();
    expect([...readFileSync(join(path, "b"))]).toEqual([9]);
    disk.remove("b");
    expect(disk.list()).toEqual([]);
    disk.close();
  });

  test("waits for a sync when it is closed, and can be closed twice", async () => {
    const disk = new NodeDisk(temporaryFolder());
    const file = disk.open("a", "create");
    file.write(0, bytes(1));
    const done = synced(file);
    disk.close();
    disk.close();
    file.close();
    expect(await done).toBeUndefined();
  });

  test("never creates its folder: if it is missing, the error code says so", async () => {
    const path = temporaryFolder();
    expect((await failure(() => new NodeDisk(join(path, "journal")))).code).toBe("ENOENT");
    expect(readdirSync(path)).toEqual([]);
    writeFileSync(join(path, "file"), "");
    expect((await failure(() => new NodeDisk(join(path, "file", "journal")))).code).toBe("ENOTDIR");
  });
});

// Which code Node gives depends on the call.
test.runIf(process.platform !== "win32").each(["UNKNOWN", "Unknown system error -122"])(
  "a used-up quota is a full disk, and another error without a name a failed one: %s",
  (code) => {
    const thrown = (errno: number): Error =>
      Object.assign(new Error(code), { code, errno: -errno, syscall: "write" });
    const { EDQUOT, ESTALE } = constants.errno;
    expect(isDiskFull(diskError(thrown(EDQUOT)))).toBe(true);
    expect(unusable("data", thrown(EDQUOT))).toMatchObject({ code: "DISK_FULL" });
    expect(diskError(thrown(ESTALE))).toMatchObject({ code: "EIO" });
  },
);

test("a sync of the folder counts as under way until it ends, so that a hang is reported", async () => {
  const disk = new NodeDisk(temporaryFolder());
  const syncingMs = (): number => disk.syncTimes.syncingMs(performance.now() + 5000);
  const sync = new Promise((resolve) => disk.syncDirectory(resolve));
  expect(syncingMs()).toBeGreaterThanOrEqual(5000);
  expect(await sync).toBeUndefined();
  expect(syncingMs()).toBe(0);
  disk.close();
});

test.skipIf(process.platform !== "linux")(
  "closes all files of a file system that has shut down, so that it can be unmounted",
  () => {
    const path = temporaryFolder();
    const disk = new NodeDisk(path);
    disk.open("a", "create");
    disk.open("b", "create");
    whileFailing("fstatSync", "EIO", () => disk.close());
    expect(openFiles().filter((file) => file.startsWith(path))).toEqual([]);
  },
);

test("on Windows, a removed file frees its name even while the system keeps the file", () => {
  const disk = new NodeDisk(temporaryFolder());
  pretendPlatform("win32");
  disk.open("a", "create");
  disk.remove("a");
  expect(disk.list()).toEqual([]);
  disk.open("a", "create");
  expect(() => whileFailing("unlinkSync", "EPERM", () => disk.remove("a"))).toThrow("EPERM");
  expect(disk.list()).not.toContain("a");
  disk.close();
});
