import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs, {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import net, { connect, Socket } from "node:net";
import { hostname, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import timers from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Child } from "../../test/support/child.ts";
import { failure, pretendPlatform, temporaryFolder, until } from "../../test/support/runtime.ts";
import { spyOnSleep } from "../../test/support/spy-on-sleep.ts";
import { createDataFolder, DataFolder } from "./data-folder.ts";
import { FolderLock, LockHolder, lockHolder } from "./folder-lock.ts";
import {
  findSocketPath,
  linkShortPath,
  prepareSocketPath,
  removeSocket,
  socketPathBytesMax,
  throughShortPath,
} from "./socket-path.ts";

const isLinux = process.platform === "linux";

function leftIn(path: string): string[] {
  return readdirSync(path).toSorted();
}

/** A data folder that another process has locked. */
async function heldFolder(): Promise<{ path: string; holder: Child }> {
  const path = join(temporaryFolder(), "agent_1");
  createDataFolder(path, { agent: "agent_1" });
  const holder = new Child("./hold-lock.ts", path);
  expect(await holder.line()).toBe("open");
  return { path, holder };
}

function readOwner(path: string): Record<string, unknown> {
  return JSON.parse(readFileSync(join(path, "owner.1"), "utf8")) as Record<string, unknown>;
}

function changeOwner(path: string, changes: object): void {
  writeFileSync(join(path, "owner.1"), JSON.stringify({ ...readOwner(path), ...changes }));
}

function thisKernel(): string {
  return isLinux ? readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim() : "";
}

describe("the lock of a folder", { timeout: 30_000 }, () => {
  test("prevents the same process from opening the folder twice, and is free after its release", async () => {
    const path = temporaryFolder();
    const lock = await FolderLock.acquire(path);
    const error = await failure(async () => FolderLock.acquire(path));
    expect(error.code).toBe("DATA_LOCKED");
    expect(error.hint).toContain("That is this process");
    expect(error.message).toContain(String(process.pid));
    expect(await lockHolder(path)).toBe(process.pid);
    lock.release();
    lock.release();
    expect(await lockHolder(path)).toBeUndefined();
    (await FolderLock.acquire(path)).release();
  });

  test("leaves only the last owner's file behind, however often it was taken", async () => {
    const path = temporaryFolder();
    for (let round = 0; round < 5; round++) (await FolderLock.acquire(path)).release();
    expect(leftIn(path)).toEqual(["owner.5"]);
  });

  test("goes to exactly one of many concurrent callers", async () => {
    const path = temporaryFolder();
    for (let round = 0; round < 10; round++) {
      const attempts = await Promise.allSettled(
        Array.from({ length: 8 }, async () => FolderLock.acquire(path)),
      );
      const held = attempts.filter((attempt) => attempt.status === "fulfilled");
      expect(held).toHaveLength(1);
      const refusals = attempts.flatMap((attempt) =>
        attempt.status === "rejected" ? [attempt.reason as unknown] : [],
      );
      expect(refusals).toMatchObject(Array.from({ length: 7 }, () => ({ code: "DATA_LOCKED" })));
      held[0]?.value.release();
    }
  });

  test("is tried again if a later owner has already removed our outdated claim", async () => {
    const path = temporaryFolder();
    const overtaken = vi.spyOn(fs, "linkSync").mockImplementationOnce((from) => {
      const owner = JSON.parse(readFileSync(from, "utf8")) as object;
      writeFileSync(join(path, "owner.2"), JSON.stringify({ ...owner, released: true }));
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      overtaken.mockRestore();
      syncBuiltinESMExports();
    });
    (await FolderLock.acquire(path)).release();
    expect(leftIn(path)).toEqual(["owner.3"]);
  });

  test("reports that the folder was deleted or replaced, and leaves the new folder's lock alone", async () => {
    const path = join(temporaryFolder(), "agent_1");
    createDataFolder(path, { agent: "agent_1" });
    const first = await FolderLock.acquire(path);
    expect(first.loss()).toBeUndefined();
    // A slow removal has got this far.
    rmSync(join(path, "owner.1"));
    expect(first.loss()?.code).toBe("DATA_MISSING");
    rmSync(path, { recursive: true });
    expect(first.loss()?.code).toBe("DATA_MISSING");
    createDataFolder(path, { agent: "agent_1" });
    expect(first.loss()?.code).toBe("DATA_FOREIGN");
    const second = await FolderLock.acquire(path);
    expect(first.loss()?.code).toBe("DATA_FOREIGN");
    first.release();
    expect(second.loss()).toBeUndefined();
    expect(await lockHolder(path)).toBe(process.pid);
    second.release();
  });

  test("is not kept by a reused process id", async () => {
    const path = temporaryFolder();
    // An owner with the id of a running process (this one) but another start time.
    const lock = await FolderLock.acquire(path);
    const holder = JSON.parse(readFileSync(join(path, "owner.1"), "utf8")) as Record<string, unknown>;
    lock.release();
    if (holder["world"] === "") return;
    writeFileSync(join(path, "owner.2"), JSON.stringify({ ...holder, startedAt: "1" }));
    expect(await lockHolder(path)).toBeUndefined();
    (await FolderLock.acquire(path)).release();
    expect(leftIn(path)).toEqual(["owner.3"]);
  });

  test("of a process in another pid namespace is held while its socket accepts connections", async () => {
    const { path, holder } = await heldFolder();
    changeOwner(path, { world: `${thisKernel()} pid:[1]`, pid: 1 });
    const error = await failure(async () => FolderLock.acquire(path));
    expect([error.code, error.message]).toEqual(["DATA_LOCKED", expect.stringContaining("process 1 on ")]);
    expect(error.hint).toContain(`rm -f ${path}/owner.1 ${path}/lock-`);
    await holder.kill("SIGKILL");
    (await FolderLock.acquire(path)).release();
  });

  test.runIf(isLinux)(
    "is not mistaken for abandoned by earlier programs, whatever path they use",
    async () => {
      const path = temporaryFolder();
      const lock = await FolderLock.acquire(path);
      const { pid, world, socket } = readOwner(path);
      expect([pid, world]).toEqual([process.pid, expect.stringMatching(/^[0-9a-f-]{36} pid:\[\d+\]$/)]);
      // If earlier programs can't see the process, they connect to this path and treat these two errors as its end.
      const [error] = (await once(connect(String(socket)), "error").catch((thrown: unknown) => [thrown])) as [
        NodeJS.ErrnoException,
      ];
      expect(["ENOENT", "ECONNREFUSED"]).not.toContain(error.code);
      lock.release();
    },
  );

  test("of a process under another kernel is held until its file was not rewritten for ten seconds", async () => {
    const path = temporaryFolder();
    const owner = {
      pid: 1,
      startedAt: "1",
      world: "other pid:[1]",
      kernel: "other",
      host: "mac",
      folder: "/",
    };
    const file = join(path, "owner.3");
    writeFileSync(file, JSON.stringify({ ...owner, socket: "/dev/null/lock-00.sock", released: false }));
    const rewriting = setInterval(() => writeFileSync(file, "{", { flag: "r+" }), 500);
    try {
      expect((await failure(async () => FolderLock.acquire(path))).message).toContain("process 1 on mac");
      expect(await lockHolder(path)).toBe(1);
    } finally {
      clearInterval(rewriting);
    }
    let waitedMs = 0;
    spyOnSleep().mockImplementation(async (ms = 0) => {
      waitedMs += ms;
      return timers.setImmediate();
    });
    (await FolderLock.acquire(path)).release();
    expect(waitedMs).toBeGreaterThanOrEqual(10_000);
    expect(leftIn(path)).toEqual(["owner.4"]);
  });

  test.runIf(isLinux)("of a process that sees no boot id is said to be on this machine", async () => {
    const path = temporaryFolder();
    const lock = await FolderLock.acquire(path);
    onTestFinished(() => lock.release());
    changeOwner(path, { world: "", kernel: hostname(), pid: process.ppid });
    expect((await failure(async () => FolderLock.acquire(path))).hint).toContain("on this machine");
  });

  test.runIf(isLinux)("is held on Windows by a process whose pipe we don't find, until it ends", async () => {
    const path = temporaryFolder();
    const file = join(path, "owner.1");
    const owner = { pid: process.pid, world: "", kernel: thisKernel(), socket: "lock-00.sock" };
    // The kernel's id is read once, and must be the real one.
    (await FolderLock.acquire(temporaryFolder())).release();
    writeFileSync(file, JSON.stringify(owner));
    const rewriting = setInterval(() => writeFileSync(file, "{", { flag: "r+" }), 50);
    onTestFinished(() => clearInterval(rewriting));
    pretendPlatform("win32");
    expect(await lockHolder(path)).toBe(process.pid);
    // Above the highest id of Linux.
    changeOwner(path, { pid: 2 ** 22 + 1 });
    expect(await lockHolder(path)).toBeUndefined();
  });

  test("is rewritten regularly, and its socket is recreated if it was deleted", async () => {
    const path = temporaryFolder();
    const lock = await FolderLock.acquire(path);
    const [name = ""] = leftIn(path).filter((file) => file.endsWith(".sock"));
    const writtenAtMs = statSync(join(path, "owner.1")).mtimeMs;
    rmSync(join(path, name));
    // Until then the process itself is the proof.
    expect(!isLinux || (await lockHolder(path)) === process.pid).toBe(true);
    await until(() => existsSync(join(path, name)), "the socket is back");
    await until(() => statSync(join(path, "owner.1")).mtimeMs > writtenAtMs, "the file is rewritten");
    expect((await failure(async () => FolderLock.acquire(path))).code).toBe("DATA_LOCKED");
    lock.release();
    expect(leftIn(path)).toEqual(["owner.1"]);
  });

  test("that was taken over during a suspension stops the old owner before it writes", async () => {
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    onTestFinished(() => void vi.useRealTimers());
    const path = join(temporaryFolder(), "agent_1");
    createDataFolder(path, { agent: "agent_1" });
    const folder = await DataFolder.open(path);
    const file = folder.disk.open("x", "create");
    file.write(0, new Uint8Array(1));
    // The file as a process under another kernel leaves it after ten seconds of waiting.
    writeFileSync(join(path, "owner.2"), readFileSync(join(path, "owner.1")));
    rmSync(join(path, "owner.1"));
    vi.spyOn(Date, "now").mockReturnValue(Date.now() + 11_000);
    onTestFinished(() => void vi.restoreAllMocks());
    expect((await failure(() => file.write(0, new Uint8Array(1)))).code).toBe("DATA_FOREIGN");
    expect((await failure(() => folder.disk.remove("x"))).code).toBe("DATA_FOREIGN");
    // After a real suspension, the periodic check may run before the first write.
    const checked = new Promise((resolve) => folder.watch(resolve));
    vi.advanceTimersByTime(1000);
    await checked;
    expect((await failure(() => file.write(0, new Uint8Array(1)))).code).toBe("DATA_FOREIGN");
    file.close();
    folder.close();
  });

  test("does not apply to a copy of the folder", async () => {
    const { path, holder } = await heldFolder();
    const copy = `${path}-copy`;
    cpSync(path, copy, { recursive: true, filter: (name) => !name.endsWith(".sock") });
    expect(await LockHolder.of(copy)).toBeUndefined();
    const error = await failure(async () => DataFolder.open(copy));
    expect([error.code, error.message]).toEqual(["DATA_FOREIGN", expect.stringContaining(`copy of ${path}`)]);
    expect(error.message).toContain(`process ${holder.pid}`);
    await holder.kill("SIGKILL");
    (await DataFolder.open(copy)).close();
  });

  test("names its owner, and a signal reaches exactly that process", async () => {
    const path = join(temporaryFolder(), "agent_1");
    createDataFolder(path, { agent: "agent_1" });
    const child = new Child("./hold-lock.ts", path);
    expect(await child.line()).toBe("open");
    const { signal } = new AbortController();
    const file = join(path, "owner.1");
    const text = readFileSync(file, "utf8");
    // In another container, that id belongs to another process.
    writeFileSync(file, JSON.stringify({ ...(JSON.parse(text) as object), world: "elsewhere" }));
    const hidden = await LockHolder.of(path);
    expect(hidden?.isInSight).toBe(false);
    await hidden?.signal("SIGKILL");
    writeFileSync(file, text);
    const holder = await LockHolder.of(path);
    expect([holder?.pid, holder?.isInSight]).toEqual([child.pid, true]);
    expect(await holder?.endsWithin(0, signal)).toBe(false);
    await holder?.signal("SIGTERM");
    expect(await holder?.endsWithin(10_000, signal)).toBe(true);
    await holder?.signal("SIGKILL");
    expect(await LockHolder.of(path)).toBeUndefined();
  });

  test("with a truncated owner file is free, unless a socket in this folder accepts", async () => {
    const { path, holder } = await heldFolder();
    writeFileSync(join(path, "owner.7"), '{"pid":');
    expect((await failure(async () => FolderLock.acquire(path))).code).toBe("DATA_LOCKED");
    await holder.kill("SIGKILL");
    (await FolderLock.acquire(path)).release();
    expect(leftIn(path)).toContain("owner.8");
  });

  test("excludes a second process while its owner is stopped, and ends with kill -9", async () => {
    const path = join(temporaryFolder(), "agent_1");
    createDataFolder(path, { agent: "agent_1" });
    const holder = new Child("./hold-lock.ts", path);
    expect(await holder.line()).toBe("open");
    const error = await failure(async () => DataFolder.open(path));
    expect(error.code).toBe("DATA_LOCKED");
    expect(error.message).toContain(`process ${holder.pid}`);
    holder.signal("SIGSTOP");
    expect((await failure(async () => DataFolder.open(path))).code).toBe("DATA_LOCKED");
    expect(await new Child("./hold-lock.ts", path).line()).toBe("DATA_LOCKED");
    holder.signal("SIGCONT");
    await holder.kill("SIGKILL");
    const folder = await DataFolder.open(path);
    expect(readdirSync(path).filter((name) => name.endsWith(".sock"))).toHaveLength(1);
    folder.close();
  });
});

describe("the lock of a folder on macOS", { timeout: 30_000 }, () => {
  async function heldOnMac(): ReturnType<typeof heldFolder> {
    // The kernel's id is read once, and must be the real one.
    (await FolderLock.acquire(temporaryFolder())).release();
    const held = await heldFolder();
    changeOwner(held.path, { world: "", startedAt: "" });
    pretendPlatform("darwin");
    return held;
  }

  function failConnections(code: string): void {
    const failing = vi
      .spyOn(net, "connect")
      .mockImplementation(() => new Socket().destroy(Object.assign(new Error(code), { code })));
    syncBuiltinESMExports();
    onTestFinished(() => {
      failing.mockRestore();
      syncBuiltinESMExports();
    });
  }

  test("lets a signal reach its owner, and is free once that has ended", async () => {
    const { path, holder: child } = await heldOnMac();
    expect((await failure(async () => FolderLock.acquire(path))).hint).toContain(`kill ${child.pid}`);
    const holder = await LockHolder.of(path);
    expect(holder?.isInSight).toBe(true);
    await holder?.signal("SIGKILL");
    expect(await holder?.endsWithin(10_000, new AbortController().signal)).toBe(true);
    // Linux shows a zombie as soon as the main thread has ended, while other threads keep the socket open.
    await child.kill("SIGKILL");
    (await FolderLock.acquire(path)).release();
  });

  test("stays with a living owner whose socket refuses, as a full one does", async () => {
    const { path } = await heldOnMac();
    failConnections("ECONNREFUSED");
    // The owner no longer rewrites the file that we have changed.
    const rewriting = setInterval(() => writeFileSync(join(path, "owner.1"), "{", { flag: "r+" }), 100);
    onTestFinished(() => clearInterval(rewriting));
    expect((await failure(async () => FolderLock.acquire(path))).code).toBe("DATA_LOCKED");
  });

  test.skipIf(process.platform === "win32")("has no living owner once that is a zombie", async () => {
    const { path, holder: child } = await heldOnMac();
    const holder = await LockHolder.of(path);
    child.signal("SIGKILL");
    // We reap the child only in the next turn of the event loop.
    const script = `until ps -o stat= -p ${child.pid} | grep -q Z; do :; done`;
    spawnSync("sh", ["-c", script], { timeout: 10_000 });
    expect(await holder?.isAlive()).toBe(false);
  });

  test("is held, but its id is not trusted, if a sandbox forbids the connection", async () => {
    const { path } = await heldOnMac();
    failConnections("EPERM");
    expect((await LockHolder.of(path))?.isInSight).toBe(false);
  });

  test.each(["EINVAL", "ENOTSOCK"])(
    "is free after kill -9 if the socket's long path gives %s",
    async (code) => {
      const { path, holder } = await heldOnMac();
      await holder.kill("SIGKILL");
      failConnections(code);
      expect(await lockHolder(path)).toBeUndefined();
    },
  );
});

describe("a socket's path", () => {
  test("is in the folder if it is short enough", () => {
    const path = temporaryFolder();
    expect(prepareSocketPath(path, "agent.sock")).toBe(join(path, "agent.sock"));
    expect(findSocketPath(path, "agent.sock")).toBe(join(path, "agent.sock"));
  });

  test("is in the folder for any length of the folder's path, and short while it is used", async () => {
    const path = join(temporaryFolder(), "x".repeat(120));
    mkdirSync(path);
    const socket = prepareSocketPath(path, "agent.sock");
    expect(findSocketPath(path, "agent.sock")).toBe(socket);
    expect(socket).toBe(join(path, "agent.sock"));
    throughShortPath(socket, (short) => {
      expect(Buffer.byteLength(short)).toBeLessThanOrEqual(socketPathBytesMax);
      writeFileSync(short, "");
    });
    expect(existsSync(socket)).toBe(true);
    removeSocket(path, "agent.sock");
    expect(existsSync(socket)).toBe(false);
    expect(readdirSync(path)).toEqual([]);
    const lock = await FolderLock.acquire(path);
    expect((await failure(async () => FolderLock.acquire(path))).code).toBe("DATA_LOCKED");
    lock.release();
    expect(leftIn(path)).toEqual(["owner.1"]);
  });

  test("follows the pointer file of an owner that used a longer path to the folder", () => {
    const path = temporaryFolder();
    const elsewhere = join(tmpdir(), `quorate-${statSync(path, { bigint: true }).ino}-abcdef`, "agent.sock");
    writeFileSync(join(path, "agent.sock.path"), elsewhere);
    expect(findSocketPath(path, "agent.sock")).toBe(elsewhere);
  });

  test("ignores a pointer file that was copied with the folder", () => {
    const path = join(temporaryFolder(), "x".repeat(120));
    mkdirSync(path);
    const other = join(mkdtempSync(join(tmpdir(), "quorate-1-")), "agent.sock");
    onTestFinished(() => rmSync(dirname(other), { recursive: true }));
    writeFileSync(other, "");
    writeFileSync(join(path, "agent.sock.path"), other);
    expect(findSocketPath(path, "agent.sock")).toBe(join(path, "agent.sock"));
    removeSocket(path, "agent.sock");
    expect([existsSync(other), readdirSync(path)]).toEqual([true, []]);
  });

  test.runIf(isLinux)("leads to a short path even if TMPDIR is long", () => {
    const path = join(temporaryFolder(), "x".repeat(120));
    mkdirSync(path);
    vi.stubEnv("TMPDIR", path);
    onTestFinished(() => void vi.unstubAllEnvs());
    const short = linkShortPath(join(path, "agent.sock"))!;
    expect(short.length).toBeLessThanOrEqual(socketPathBytesMax);
    removeSocket(path, "agent.sock");
    expect(existsSync(dirname(short))).toBe(false);
  });

  test.runIf(isLinux)(
    "has its short path in TMPDIR whenever it fits there, since /tmp may be read-only",
    () => {
      const path = join(temporaryFolder(), "x".repeat(120));
      mkdirSync(path);
      const rest = `/quorate-${statSync(path, { bigint: true }).ino}-XXXXXX/agent.sock`;
      const longest = path.slice(0, socketPathBytesMax - rest.length);
      mkdirSync(longest);
      vi.stubEnv("TMPDIR", longest);
      onTestFinished(() => void vi.unstubAllEnvs());
      linkShortPath(join(path, "agent.sock"));
      const made = readdirSync(longest);
      removeSocket(path, "agent.sock");
      expect([made.length, readdirSync(longest)]).toEqual([1, []]);
    },
  );

  test("is never used to delete files outside of our own short folders", () => {
    const path = join(temporaryFolder(), "x".repeat(120));
    mkdirSync(path);
    const foreign = join(temporaryFolder(), `quorate-${statSync(path, { bigint: true }).ino}-abcdef`);
    mkdirSync(foreign);
    const precious = join(foreign, "precious");
    writeFileSync(precious, "");
    writeFileSync(join(path, "agent.sock.path"), precious);
    removeSocket(path, "agent.sock");
    expect(existsSync(precious)).toBe(true);
  });
});

const hasPython = spawnSync("python3", ["-c", "import ctypes"]).status === 0;

test.runIf(isLinux && hasPython)(
  "a new owner waits for the last thread of a killed one, which keeps its ports",
  async () => {
    // The main thread ends. The other one waits for its input, as if for a slow sync.
    const script = `import ctypes, os, threading
threading.Thread(target=os.read, args=(0, 1)).start()
ctypes.CDLL(None).pthread_exit(None)`;
    const { pid, stdin } = spawn("python3", ["-c", script], { stdio: ["pipe", "ignore", "inherit"] });
    onTestFinished(() => void stdin.destroy());
    const stat = (): string[] => readFileSync(`/proc/${pid}/stat`, "utf8").split(" ");
    await until(() => stat()[2] === "Z", "its main thread has ended");
    const path = temporaryFolder();
    (await FolderLock.acquire(path)).release();
    changeOwner(path, { pid, startedAt: stat()[21], released: false });

    const acquiring = FolderLock.acquire(path);
    // Without a wait, the first call would be through before this one.
    (await FolderLock.acquire(temporaryFolder())).release();
    expect(leftIn(path)).toEqual(["owner.1"]);
    stdin.end();
    (await acquiring).release();
    expect(leftIn(path)).toEqual(["owner.2"]);
  },
);

test.runIf(isLinux)("a lock is released although its files can be neither written nor removed", async () => {
  const path = temporaryFolder();
  const lock = await FolderLock.acquire(path);
  const socket = leftIn(path).find((name) => name.endsWith(".sock"))!;
  // Folders in their places make these calls fail, also for root.
  rmSync(join(path, socket));
  for (const name of [socket, `${socket}.new`]) mkdirSync(join(path, name));
  lock.release();
  expect(await lockHolder(path)).toBeUndefined();
});
